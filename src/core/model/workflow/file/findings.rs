//! Collects errors, each with its position in the file.

use std::fmt::Display;

use super::tree::BlockStyle;
use super::tree::GENERATED_ID;
use super::{KeyPath, Position, Problem, Sources, YamlNode};

/// Collects the errors that checks find in a file.
pub struct Findings<'a> {
    root: &'a YamlNode,
    sources: &'a Sources,
    problems: &'a mut Vec<Problem>,
    warnings: Vec<(Position, String)>,
}

impl<'a> Findings<'a> {
    pub fn new(root: &'a YamlNode, sources: &'a Sources, problems: &'a mut Vec<Problem>) -> Self {
        Self {
            root,
            sources,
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

    /// Reports a syntax error in the YAML that the text at a path holds. `line` counts from the start of that text.
    pub fn report_embedded_yaml(&mut self, path: &KeyPath, line: usize, message: String) {
        let node = self.root.node_at(path);
        let block = node.and_then(|node| node.as_scalar()?.block);
        if block == Some(BlockStyle::Folded) {
            self.report_with_help(
                path,
                message,
                "write `|` in place of `>`, which joins the lines",
            );
        } else if let Some(position) = node.and_then(|node| self.locate_line(node, line)) {
            self.problems.push(Problem::at(position, message));
        } else {
            self.report_with_help(path, message, format!("see line {line} of this text"));
        }
    }

    fn locate_line(&self, node: &YamlNode, line: usize) -> Option<Position> {
        let position = self
            .sources
            .locate_line(&node.as_scalar()?.text, node.position, line)?;
        let content = &self.sources.text(position.file)[position.start..position.end];
        // The line will be printed, and a secret is only masked next to its key.
        content.contains(':').then_some(position)
    }

    /// Parses the YAML documents that the text at a path holds, with their positions in the file. The list is empty if there is no
    /// such text, or if it is not YAML.
    pub fn parse_embedded_yaml(&self, path: &KeyPath) -> Vec<YamlNode> {
        let Some(node) = self.root.node_at(path) else {
            return Vec::new();
        };
        let Some(scalar) = node.as_scalar() else {
            return Vec::new();
        };
        // The text already counts towards the size of the file, so a copy is charged for it.
        let mut sources = self.sources.clone();
        sources
            .parse_embedded(&scalar.text, node.position)
            .unwrap_or_default()
    }

    pub fn has_errors(&self) -> bool {
        !self.problems.is_empty()
    }

    pub fn add_errors(&mut self, errors: Vec<Problem>) {
        self.problems.extend(errors);
    }

    pub fn add_warnings(&mut self, warnings: Vec<Problem>) {
        for warning in warnings {
            let message = match warning.help {
                Some(help) => format!("{}; {help}", warning.message),
                None => warning.message,
            };
            self.warnings
                .push((warning.position.unwrap_or(self.root.position), message));
        }
    }

    /// Notes a likely mistake that does not keep the workflow from running.
    pub fn warn(&mut self, path: &KeyPath, message: impl Into<String>) {
        self.warnings
            .push((self.root.position_of(path), message.into()));
    }

    /// Each begins with `FILE:LINE`.
    pub fn format_warnings(&self) -> Vec<String> {
        let warnings = self.warnings.iter();
        warnings
            .map(|(position, message)| {
                format!("{}: {message}", self.sources.format_line(*position))
            })
            .collect()
    }

    /// `FILE:LINE` of the value at a path.
    pub fn format_line(&self, path: &KeyPath) -> String {
        self.sources.format_line(self.root.position_of(path))
    }

    /// Reports the errors of another file, which the value at a path names.
    pub fn report_named_file(&mut self, path: &KeyPath, errors: &impl Display) {
        self.problems.push(Problem {
            errors_in_named_file: Some(errors.to_string().into()),
            ..Problem::at(self.root.position_of(path), "this file cannot be used")
        });
    }

    /// Whether joinder has added the value at a path.
    pub fn is_generated(&self, path: &KeyPath) -> bool {
        let node = self.root.node_at(path);
        node.is_some_and(|node| node.id == GENERATED_ID)
    }

    /// Whether the value at a path comes from an imported file.
    pub fn is_imported(&self, path: &KeyPath) -> bool {
        self.root.position_of(path).file != self.root.position.file
    }
}
