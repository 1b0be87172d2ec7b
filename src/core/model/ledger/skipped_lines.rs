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

impl SkipReason {
    fn is_same_kind(&self, other: &Self) -> bool {
        discriminant(self) == discriminant(other)
    }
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
    /// Records a skipped line. Lines with the same kind of reason form a group, for which the user gets one warning.
    pub(super) fn add(&mut self, line_number: usize, reason: SkipReason) {
        let matching_group = self
            .groups
            .iter_mut()
            .find(|group| group.first_reason.is_same_kind(&reason));
        let Some(group) = matching_group else {
            self.groups.push(Group {
                first_reason: reason,
                first_line: line_number,
                last_line: line_number,
                count: 1,
            });
            return;
        };

        // A damaged line can be reported several times in a row, but counts once.
        if group.last_line != line_number {
            group.last_line = line_number;
            group.count += 1;
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.groups.is_empty()
    }

    /// Describes the first invalid line of a file, as evidence that the user has named the wrong kind of file. Returns
    /// `None` if the skipped lines do not show that.
    pub(super) fn why_not_a_ledger(&self) -> Option<String> {
        let is_ledger_of_newer_joinder = self
            .groups
            .iter()
            .any(|group| matches!(group.first_reason, SkipReason::NewerFormat));
        if is_ledger_of_newer_joinder {
            return None;
        }

        for group in &self.groups {
            if let SkipReason::Invalid { cause } = &group.first_reason {
                return Some(format!("line {}: {cause}", group.first_line));
            }
        }
        None
    }

    /// One warning for each group of lines that were skipped for the same kind of reason, such as
    /// `rounds.jsonl: line 7 skipped: round already counted`.
    pub(super) fn warnings(&self, file: &Path) -> Vec<String> {
        let mut warnings = Vec::new();
        for group in &self.groups {
            let lines = group.describe_lines();
            let reason = &group.first_reason;
            warnings.push(format!("{}: {lines}: {reason}", file.display()));
        }
        warnings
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
