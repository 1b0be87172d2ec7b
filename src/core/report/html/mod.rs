//! `report.html`: a case on one self-contained page, and `index.html` for several cases.
//!
//! `case_page` gathers the data of a page from the files next to it, so that the templates contain no logic; `templates` fills them in.
//! Text from files and nodes is escaped by the template engine.
//!
//! The page shows text from nodes and logs, so it may load nothing, and run nothing but `timeline.js`. That only zooms: the page is
//! complete without it.

mod badge;
mod case_outcome;
mod case_page;
mod cluster_lanes;
mod comparison_plots;
mod css_class;
mod findings;
mod highlights;
mod index_page;
mod join_spans;
mod lanes;
mod log_links;
#[cfg(test)]
mod markup_checks;
mod plots;
mod search_page;
#[cfg(test)]
mod stress_tests;
mod templates;
#[cfg(test)]
mod tests;
mod time_axis;
mod timeline;
mod write_gap;

pub(super) use case_page::render_page;
pub(super) use index_page::render_index;
pub use search_page::{GridCell, GridRow, PageFinding, SearchPage, UnretriedCall};

pub(super) const CASE_PAGE_FILE: &str = "report.html";
pub(super) const INDEX_FILE: &str = "index.html";
