//! Collects errors, each with its position in the file.

use super::{Node, Path, Problem};

/// Collects the errors that checks find in a file.
pub(crate) struct Findings<'a> {
    root: &'a Node,
    problems: &'a mut Vec<Problem>,
}

impl<'a> Findings<'a> {
    /// An empty collection.
    pub(crate) fn new(root: &'a Node, problems: &'a mut Vec<Problem>) -> Self {
        Self { root, problems }
    }

    /// Reports an error at a path.
    pub(crate) fn wrong(&mut self, path: &Path, what: impl Into<String>) {
        self.problems.push(Problem::at(self.root.find(path), what));
    }

    /// Reports an error at a path, with advice.
    pub(crate) fn wrong_with(
        &mut self,
        path: &Path,
        what: impl Into<String>,
        help: impl Into<String>,
    ) {
        self.problems
            .push(Problem::at(self.root.find(path), what).help(help));
    }

    /// Whether the value at a path comes from an imported file.
    pub(crate) fn is_imported(&self, path: &Path) -> bool {
        self.root.find(path).file != self.root.place.file
    }
}
