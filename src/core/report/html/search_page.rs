//! `explore.html`: what a search has found, and a grid of its trials. All paths are below the page's folder.

use std::io;

use serde::Serialize;

use super::templates::render_template;
use joinder_model::text::Account;

#[derive(Serialize)]
pub struct SearchPage {
    pub title: String,
    pub sentence: String,
    pub findings: Vec<PageFinding>,
    /// The columns of the grid.
    pub faults: Vec<&'static str>,
    pub rows: Vec<GridRow>,
}

#[derive(Serialize)]
pub struct PageFinding {
    pub title: String,
    pub novelty: String,
    pub class: &'static str,
    /// Of the run that shows it.
    pub account: Option<Account>,
    pub details: Vec<String>,
    pub unretried_calls: Vec<UnretriedCall>,
    pub workflow: String,
    pub issue: String,
    /// The folder of a run that shows it.
    pub run: String,
}

#[derive(Serialize)]
pub struct UnretriedCall {
    pub call: String,
    pub faults: String,
    pub error: String,
    /// The workflow of a known bug.
    pub known_as: Option<String>,
}

#[derive(Serialize)]
pub struct GridRow {
    pub point: String,
    /// `None` where a fault does not apply to the point.
    pub cells: Vec<Option<GridCell>>,
}

#[derive(Serialize)]
pub struct GridCell {
    pub class: &'static str,
    pub word: String,
    pub reason: String,
    /// The folder of its run, if it was tried.
    pub run: Option<String>,
    /// The same number for all trials that have shared a run of kubeadm.
    pub shared_run: Option<usize>,
}

impl SearchPage {
    pub fn render(&self) -> io::Result<Vec<u8>> {
        render_template("search.html", self)
    }
}
