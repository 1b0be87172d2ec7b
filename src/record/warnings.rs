//! What is wrong with a record that can still be used.

use super::error::{DamagedLine, NoEventReason};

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
    /// One sentence for each kind of defect that was found in the record. `has_run_ended` says whether it has the run's last event.
    pub(crate) fn messages(&self, has_run_ended: bool) -> Vec<String> {
        let mut messages = Vec::new();

        match self.unknown_events {
            0 => {}
            1 => messages
                .push("1 event is of a kind that this version does not know; skipped".into()),
            count => messages.push(format!(
                "{count} events are of kinds that this version does not know; skipped"
            )),
        }
        if let Some(first) = &self.first_damaged_line {
            messages.push(describe_events(
                self.damaged_lines,
                &format!("damaged; skipped ({first})"),
            ));
        }

        // unknown and damaged events also leave gaps in the numbers, and are reported above
        let missing_events = self
            .skipped_numbers
            .saturating_sub(self.unknown_events + self.damaged_lines);
        if missing_events > 0 {
            messages.push(describe_events(
                missing_events,
                "missing; the report is incomplete",
            ));
        }
        if self.out_of_order_events > 0 {
            messages.push(describe_events(
                self.out_of_order_events,
                "repeated or out of order; the report may be wrong",
            ));
        }

        if self.is_last_line_incomplete {
            messages
                .push("the last line is incomplete: the run was killed, or is still going".into());
        }
        if !has_run_ended {
            messages.push("the run has no end: it was killed, or is still going".into());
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

fn describe_events(count: usize, problem: &str) -> String {
    if count == 1 {
        format!("1 event is {problem}")
    } else {
        format!("{count} events are {problem}")
    }
}
