//! `report.html`: a case on one self-contained page.
//!
//! `view`, `short`, `timeline` and `plots` prepare the data so that the templates contain no logic; `render` fills them in.
//! Text from files and nodes is escaped by the template engine.

mod compare;
mod highlights;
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

pub(super) use compare::{COMPARISON, CaseState, compare};
pub(super) use render::{FILE, INDEX, index, page};
