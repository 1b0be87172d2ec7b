//! Collects errors, each with its position in the file.

use super::{Node, Path, Problem};

/// Collects the errors that checks find in a file.
pub(crate) struct Findings<'a> {
    root: &'a Node,
    problems: &'a mut Vec<Problem>,
}

impl<'a> Findings<'a> {
    pub(crate) fn new(root: &'a Node, problems: &'a mut Vec<Problem>) -> Self {
        Self { root, problems }
    }

    /// Reports an error at a path.
    // RENAME: report
    pub(crate) fn wrong(&mut self, path: &Path, message: impl Into<String>) {
        self.problems
            .push(Problem::at(self.root.find(path), message));
    }

    /// Reports an error at a path, with advice.
    // RENAME: report_with_help
    pub(crate) fn wrong_with(
        &mut self,
        path: &Path,
        message: impl Into<String>,
        help: impl Into<String>,
    ) {
        self.problems
            .push(Problem::at(self.root.find(path), message).help(help));
    }

    /// Whether the value at a path comes from an imported file.
    pub(crate) fn is_imported(&self, path: &Path) -> bool {
        self.root.find(path).file != self.root.place.file
    }
}
