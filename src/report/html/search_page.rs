//! `explore.html`: what a search has found, and a grid of its trials. All paths are below the page's folder.

use std::io;

use serde::Serialize;

use super::templates::render_template;

#[derive(Serialize)]
pub(crate) struct SearchPage {
    pub(crate) title: String,
    pub(crate) sentence: String,
    pub(crate) findings: Vec<PageFinding>,
    /// The columns of the grid.
    pub(crate) faults: Vec<&'static str>,
    pub(crate) rows: Vec<GridRow>,
}

#[derive(Serialize)]
pub(crate) struct PageFinding {
    pub(crate) title: String,
    pub(crate) novelty: String,
    pub(crate) class: &'static str,
    pub(crate) details: Vec<String>,
    pub(crate) workflow: String,
    pub(crate) issue: String,
    /// The folder of a run that shows it.
    pub(crate) run: String,
}

#[derive(Serialize)]
pub(crate) struct GridRow {
    pub(crate) point: String,
    /// `None` where a fault does not apply to the point.
    pub(crate) cells: Vec<Option<GridCell>>,
}

#[derive(Serialize)]
pub(crate) struct GridCell {
    pub(crate) class: &'static str,
    pub(crate) word: String,
    pub(crate) reason: String,
    /// The folder of its run, if it was tried.
    pub(crate) run: Option<String>,
}

impl SearchPage {
    pub(crate) fn render(&self) -> io::Result<Vec<u8>> {
        render_template("search.html", self)
    }
}
