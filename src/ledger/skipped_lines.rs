//! The lines of a ledger that do not count, and the warnings about them.

use std::mem::discriminant;
use std::path::Path;

use thiserror::Error;

#[derive(Debug, Error)]
pub(super) enum SkipReason {
    #[error("not a valid round: {cause}")]
    Invalid { cause: String },
    #[error("the last line is incomplete")]
    Incomplete,
    #[error("newer format; use the joinder version that wrote them")]
    NewerFormat,
    #[error("round already counted")]
    Repeated,
    #[error("round already counted with another result; the worse one counts")]
    Contradicted,
}

/// The skipped lines of one file, grouped by the kind of reason, so that a large file gives few warnings.
#[derive(Debug, Default)]
pub(super) struct SkippedLines {
    groups: Vec<Group>,
}

#[derive(Debug)]
struct Group {
    first_reason: SkipReason,
    first_line: usize,
    last_line: usize,
    count: usize,
}

impl SkippedLines {
    /// Counts the line with this number as skipped, together with earlier lines that had the same kind of reason. A line that is added again
    /// for that kind, because it holds several rounds, counts once.
    pub(super) fn add(&mut self, line: usize, reason: SkipReason) {
        let existing = self
            .groups
            .iter_mut()
            .find(|group| discriminant(&group.first_reason) == discriminant(&reason));
        match existing {
            Some(group) if group.last_line == line => {}
            Some(group) => {
                group.last_line = line;
                group.count += 1;
            }
            None => self.groups.push(Group {
                first_reason: reason,
                first_line: line,
                last_line: line,
                count: 1,
            }),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.groups.is_empty()
    }

    /// Describes the first line that was not a valid round, as evidence that the file is no ledger. Returns `None` if there is no such line,
    /// or if some line has a newer format, which shows that the file is a ledger after all.
    pub(super) fn first_invalid_line(&self) -> Option<String> {
        let mut description = None;
        for group in &self.groups {
            match &group.first_reason {
                SkipReason::NewerFormat => return None,
                SkipReason::Invalid { cause } => {
                    description = Some(format!("line {}: {cause}", group.first_line));
                }
                _ => {}
            }
        }
        description
    }

    /// One warning for each kind of reason for which lines of `file` were skipped.
    pub(super) fn warnings(&self, file: &Path) -> Vec<String> {
        self.groups
            .iter()
            .map(|group| {
                format!(
                    "{}: {}: {}",
                    file.display(),
                    group.describe_lines(),
                    group.first_reason
                )
            })
            .collect()
    }
}

impl Group {
    fn describe_lines(&self) -> String {
        match self.count {
            1 => format!("line {} skipped", self.first_line),
            count => format!(
                "{count} lines skipped, of which the first is line {}",
                self.first_line
            ),
        }
    }
}
