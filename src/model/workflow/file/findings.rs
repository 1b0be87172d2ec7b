//! Collects errors, each with its position in the file.

use std::fmt::Display;

use super::{KeyPath, Position, Problem, Sources, YamlNode};

/// Collects the errors that checks find in a file.
pub struct Findings<'a> {
    root: &'a YamlNode,
    problems: &'a mut Vec<Problem>,
    warnings: Vec<(Position, String)>,
}

impl<'a> Findings<'a> {
    pub fn new(root: &'a YamlNode, problems: &'a mut Vec<Problem>) -> Self {
        Self {
            root,
            problems,
            warnings: Vec::new(),
        }
    }

    /// Reports an error at a path.
    pub fn report(&mut self, path: &KeyPath, message: impl Into<String>) {
        self.problems
            .push(Problem::at(self.root.position_of(path), message));
    }

    /// Reports an error at a path, with advice.
    pub fn report_with_help(
        &mut self,
        path: &KeyPath,
        message: impl Into<String>,
        help: impl Into<String>,
    ) {
        self.problems
            .push(Problem::at(self.root.position_of(path), message).with_help(help));
    }

    /// Notes a likely mistake that does not keep the workflow from running.
    pub fn warn(&mut self, path: &KeyPath, message: impl Into<String>) {
        self.warnings
            .push((self.root.position_of(path), message.into()));
    }

    /// Each begins with `FILE:LINE`.
    pub fn format_warnings(&self, sources: &Sources) -> Vec<String> {
        let warnings = self.warnings.iter();
        warnings
            .map(|(position, message)| format!("{}: {message}", sources.format_line(*position)))
            .collect()
    }

    /// `FILE:LINE` of the value at a path.
    pub fn format_line(&self, path: &KeyPath, sources: &Sources) -> String {
        sources.format_line(self.root.position_of(path))
    }

    /// Reports the errors of another file, which the value at a path names.
    pub fn report_named_file(&mut self, path: &KeyPath, errors: &impl Display) {
        self.problems.push(Problem {
            errors_in_named_file: Some(errors.to_string().into()),
            ..Problem::at(self.root.position_of(path), "this file cannot be used")
        });
    }

    /// Whether the value at a path comes from an imported file.
    pub fn is_imported(&self, path: &KeyPath) -> bool {
        self.root.position_of(path).file != self.root.position.file
    }
}
