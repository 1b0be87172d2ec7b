//! The state of one task: its progress, verdicts and last output.

use std::collections::VecDeque;
use std::time::Duration;

use super::bounded_queue::push_bounded;
use super::{ExplainedVerdict, OpenTimeRange, PlaybookLog};
use crate::event::old_text::find_nodes;
use crate::event::upstream::kubeadm::is_source_location;
use crate::event::{Outcome, StepFailure, TaskPlan, Verdict};
use joinder_system::clock::Stamp;

const MAX_LAST_LINES: usize = 20;

#[derive(Clone, Debug)]
pub struct TaskRecord {
    pub plan: TaskPlan,
    /// Counts from 1. Each attempt has a record of its own, with the same index.
    pub attempt: u32,
    pub state: TaskState,
    /// The verdicts on its expectations.
    pub verdicts: Vec<ExplainedVerdict>,
    /// The end of its output.
    pub last_lines: VecDeque<String>,
    /// What has failed, if its output is Ansible's.
    pub playbook: PlaybookLog,
    /// When it began and ended, if known.
    pub run_time: Option<OpenTimeRange>,
    /// The nodes on which its step has failed.
    pub failed_nodes: Vec<String>,
    has_recorded_step_failure: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TaskState {
    Waiting,
    Running {
        began: Stamp,
    },
    Ended {
        outcome: Outcome,
        /// Whether this makes the case fail.
        counts_as_failure: bool,
        duration: Duration,
    },
}

impl TaskRecord {
    pub(super) fn new(plan: TaskPlan, attempt: u32) -> Self {
        Self {
            plan,
            attempt,
            state: TaskState::Waiting,
            verdicts: Vec::new(),
            last_lines: VecDeque::new(),
            playbook: PlaybookLog::default(),
            run_time: None,
            failed_nodes: Vec::new(),
            has_recorded_step_failure: false,
        }
    }

    /// Whether it makes the case fail.
    pub fn failed(&self) -> bool {
        matches!(
            self.state,
            TaskState::Ended {
                counts_as_failure: true,
                ..
            }
        )
    }

    /// Whether it was stopped before its end, or has not ended.
    pub fn is_unfinished(&self) -> bool {
        match &self.state {
            TaskState::Waiting | TaskState::Running { .. } => true,
            TaskState::Ended { outcome, .. } => *outcome == Outcome::Stopped,
        }
    }

    /// Whether it has ended without making the case fail, whatever its verdicts are.
    pub fn ignores_failures(&self) -> bool {
        matches!(
            self.state,
            TaskState::Ended {
                counts_as_failure: false,
                ..
            }
        )
    }

    /// Why its step failed, if it did.
    pub fn step_error(&self) -> Option<String> {
        let TaskState::Ended { outcome, .. } = &self.state else {
            return None;
        };
        match outcome {
            Outcome::NotStarted { reason } => Some(format!("it could not be started: {reason}")),
            _ => outcome.reason(),
        }
    }

    pub(super) fn start(&mut self, time: Stamp) {
        self.state = TaskState::Running { began: time };
        self.run_time = Some(OpenTimeRange::starting_at(time));
    }

    pub(super) fn record_step_failures(&mut self, failures: &[StepFailure]) {
        self.has_recorded_step_failure = !failures.is_empty();
        for node in failures.iter().flat_map(|failure| &failure.places) {
            if !self.failed_nodes.contains(node) {
                self.failed_nodes.push(node.clone());
            }
        }
    }

    pub(super) fn finish(
        &mut self,
        time: Stamp,
        outcome: Outcome,
        counts_as_failure: bool,
        duration: Duration,
    ) {
        // Records of joinder 0.2.0 and older have only the reason.
        if !self.has_recorded_step_failure {
            self.failed_nodes = find_nodes(&outcome.reason().unwrap_or_default());
        }

        self.state = TaskState::Ended {
            outcome,
            counts_as_failure,
            duration,
        };
        if let Some(run_time) = &mut self.run_time {
            run_time.end = Some(time);
        }
    }

    /// Keeps a line of the task's output, prefixed with the node that wrote it. `node` is empty for a process on this machine.
    pub(super) fn record_output(&mut self, node: &str, line: &str) {
        self.playbook.record_line(line);

        // A stack trace would push out kubeadm's error. Each of its locations follows the name of a function.
        if is_source_location(line) {
            if let Some(function) = self
                .last_lines
                .iter()
                .rposition(|kept| kept.starts_with(node))
            {
                self.last_lines.remove(function);
            }
            return;
        }

        let line = if node.is_empty() {
            line.to_owned()
        } else {
            format!("{node}: {line}")
        };
        push_bounded(&mut self.last_lines, line, MAX_LAST_LINES);
    }

    /// Adds a verdict. If it is a failure and the task has already ended, the task now counts as failed.
    pub(super) fn record_verdict(&mut self, verdict: ExplainedVerdict) {
        let is_failure = verdict.judgement.verdict == Verdict::Fail;
        // a fault can outlast its task, and is only judged when it is healed
        if is_failure
            && let TaskState::Ended {
                counts_as_failure, ..
            } = &mut self.state
        {
            *counts_as_failure = true;
        }
        self.verdicts.push(verdict);
    }
}
