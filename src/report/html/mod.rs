//! `report.html`: a case on one self-contained page; `index.html` for several cases, and `compare.html` for two runs.
//!
//! `view` gathers the data of a page from the files next to it, so that the templates contain no logic; `render` fills them in.
//! Text from files and nodes is escaped by the template engine.

mod badge;
mod compare;
mod findings;
mod highlights;
mod index;
mod lanes;
#[cfg(test)]
mod markup_checks;
mod outcome;
mod plots;
mod render;
mod scale;
mod spans;
#[cfg(test)]
mod stress_tests;
#[cfg(test)]
mod tests;
mod timeline;
mod view;
mod write_gap;

pub(super) use compare::{COMPARISON_FILE, CaseState, render_comparison};
pub(super) use index::render_index;
pub(super) use view::render_page;

pub(super) const PAGE_FILE: &str = "report.html";
pub(super) const INDEX_FILE: &str = "index.html";
