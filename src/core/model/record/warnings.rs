//! What is wrong with a record that can still be used.

use super::error::{DamagedLine, NoEventReason};

/// Whether a record has the event that ends its run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EndEvent {
    Present,
    Missing,
}

impl EndEvent {
    /// `end` is a value that only the end event provides, such as the run's exit code.
    pub fn present_if_some<T: Copy>(end: Option<T>) -> Self {
        match end {
            Some(_) => Self::Present,
            None => Self::Missing,
        }
    }
}

#[derive(Debug, Default)]
pub struct ReadWarnings {
    pub(super) unknown_events: usize,
    pub(super) damaged_lines: usize,
    pub(super) first_damaged_line: Option<DamagedLine>,
    pub(super) is_last_line_incomplete: bool,
    /// Gaps in the sequence numbers, also those of unknown and damaged events.
    pub(super) skipped_numbers: usize,
    pub(super) out_of_order_events: usize,
}

impl ReadWarnings {
    /// One sentence for each kind of defect that was found in a run's file of events.
    pub fn messages(&self, end_event: EndEvent) -> Vec<String> {
        let mut messages = self.describe_skipped_lines();
        messages.extend(self.describe_sequence_defects());

        if self.is_last_line_incomplete {
            messages
                .push("the last line is incomplete: the run was killed, or is still going".into());
        }
        if end_event == EndEvent::Missing {
            messages.push("the run has no end: it was killed, or is still going".into());
        }
        messages
    }

    /// The warnings about lines that could not be read as events: those of an unknown kind, and damaged ones.
    fn describe_skipped_lines(&self) -> Vec<String> {
        let mut messages = Vec::new();
        match self.unknown_events {
            0 => {}
            1 => messages
                .push("1 event is of a kind that this version does not know; skipped".into()),
            count => messages.push(format!(
                "{count} events are of kinds that this version does not know; skipped"
            )),
        }
        if let Some(first_line) = &self.first_damaged_line {
            let problem = format!("damaged; skipped ({first_line})");
            messages.push(describe_events(self.damaged_lines, &problem));
        }
        messages
    }

    /// The warnings about events that are missing, repeated or out of order, as their sequence numbers show.
    fn describe_sequence_defects(&self) -> Vec<String> {
        // Unreadable lines also leave gaps in the numbers, but have their own warnings.
        let unreadable_lines = self.unknown_events + self.damaged_lines;
        let missing_events = self.skipped_numbers.saturating_sub(unreadable_lines);

        let mut messages = Vec::new();
        if missing_events > 0 {
            let problem = "missing; the report is incomplete";
            messages.push(describe_events(missing_events, problem));
        }
        if self.out_of_order_events > 0 {
            let problem = "repeated or out of order; the report may be wrong";
            messages.push(describe_events(self.out_of_order_events, problem));
        }
        messages
    }

    /// Explains why no event at all could be read.
    pub(super) fn into_no_event_reason(self) -> NoEventReason {
        match self.first_damaged_line {
            Some(line) => NoEventReason::Damaged(line),
            None if self.unknown_events > 0 => NoEventReason::UnknownKinds,
            None if self.is_last_line_incomplete => NoEventReason::IncompleteLine,
            None => NoEventReason::EmptyFile,
        }
    }
}

/// Sums up the warnings about a record for the files that are made from it. `None` without a warning.
pub fn describe_damage(warnings: &[String]) -> Option<String> {
    if warnings.is_empty() {
        return None;
    }
    Some(format!(
        "The record is damaged or incomplete, and may hide a failure: {}.",
        warnings.join("; ")
    ))
}

fn describe_events(count: usize, problem: &str) -> String {
    if count == 1 {
        format!("1 event is {problem}")
    } else {
        format!("{count} events are {problem}")
    }
}
