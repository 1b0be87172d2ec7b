//! The kubeadm commands of a node: their phases, output and results.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::time::Duration;

use crate::event::upstream::etcd::Refusal;
use crate::event::upstream::kubeadm;
use crate::event::upstream::kubeadm_args::KubeadmArgs;
use crate::event::{EventRecord, SpanKind};
use joinder_system::clock::Stamp;
use joinder_system::repeated_lines::FoldedLog;

/// Last lines that are kept of a failed command.
const MAX_LAST_LINES: usize = 15;

/// A phase of a kubeadm command, as its output shows it.
#[derive(Clone, Debug)]
pub struct AnnouncedPhase {
    pub name: String,
    pub began: Stamp,
}

/// One kubeadm command on a node.
#[derive(Clone, Debug, Default)]
pub struct KubeadmRun {
    /// `init`, `join`.
    pub command: String,
    /// Set if joinder has not started it itself.
    pub pid: Option<u32>,
    /// Whether it deletes the data or the manifest of the node's etcd member.
    pub wipes_member: bool,
    pub began: Stamp,
    pub ended: Option<Stamp>,
    /// Its exit code; `None` while it runs, and when it was killed.
    pub exit_code: Option<i32>,
    pub error: Option<String>,
    pub duration: Duration,
    /// Number of the event that shows its end.
    pub end_seq: u64,
    /// The phases that it announced.
    pub phases: Vec<AnnouncedPhase>,
    /// `None` if etcd never refused its member because of other learners.
    pub slot_refusals: Option<SlotRefusals>,
    /// The parts of a join that its lines have shown, each with the time of the last such line.
    pub span_marks: BTreeMap<SpanKind, Stamp>,
    /// When it first set out to add its etcd member.
    pub first_add_attempt: Option<Stamp>,
    /// Whether etcd has refused to add its member, according to etcd's words in any line, or to the proxy.
    pub add_was_refused: bool,
    /// Its last lines; empty if it passed.
    pub last_lines: FoldedLog,
}

/// A kubeadm that may have run without being recorded.
#[derive(Clone, Debug)]
pub struct UnseenKubeadm {
    pub noticed: Stamp,
    /// A sentence with the node and the reason.
    pub description: String,
}

/// etcd's refusals to add a member while it has as many learners as it allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SlotRefusals {
    /// When kubeadm reported the first one.
    pub first: Stamp,
    pub count: u32,
}

impl KubeadmRun {
    /// A command that has just begun.
    pub fn new(command: &str, began: Stamp) -> Self {
        Self {
            command: command.to_owned(),
            began,
            ..Self::default()
        }
    }

    /// When it ended, if it is a `kubeadm join`.
    pub fn join_ended(&self) -> Option<Stamp> {
        if self.command == "join" {
            self.ended
        } else {
            None
        }
    }

    /// An installer also runs commands such as `kubeadm version`, which are no progress of their node.
    pub fn is_milestone(&self) -> bool {
        self.pid.is_none() || matches!(self.command.as_str(), "init" | "join" | "reset" | "upgrade")
    }

    pub fn passed(&self) -> bool {
        self.exit_code == Some(0)
    }

    /// Whether neither an exit code nor an error was recorded, as when it was stopped or the node's agent was lost.
    pub fn lacks_result(&self) -> bool {
        self.exit_code.is_none() && self.error.is_none()
    }

    /// The phase that its error names, or else the last one that it announced.
    pub fn phase(&self) -> Option<&str> {
        let failed = self.error.as_deref().and_then(kubeadm::failed_phase);
        let last_announced = self.phases.last().map(|phase| phase.name.as_str());
        failed.or(last_announced)
    }

    /// When the command ended. While it runs, this is when its current phase began, or else when the command began.
    pub(super) fn last_change(&self) -> Stamp {
        if let Some(ended) = self.ended {
            return ended;
        }
        match self.phases.last() {
            Some(phase) => phase.began,
            None => self.began,
        }
    }

    /// Records the end of the command. `entry` is the event that reports it.
    pub(super) fn finish(
        &mut self,
        entry: &EventRecord,
        exit_code: Option<i32>,
        error: Option<String>,
        duration: Duration,
    ) {
        self.ended = Some(entry.time);
        self.end_seq = entry.seq;
        self.exit_code = exit_code;
        self.error = error;
        self.duration = duration;

        // the last lines are only needed to explain a failure
        if self.passed() {
            self.last_lines = FoldedLog::default();
        }
    }

    /// Records a line of the command's output.
    pub(super) fn record_line(&mut self, time: Stamp, line: &str) {
        self.track_progress(time, line);

        // the etcd client's JSON lines only repeat what kubeadm's own lines say
        let is_json = line.starts_with('{');
        if is_json {
            return;
        }

        if Refusal::find_in(line) == Some(Refusal::TooManyLearners) {
            self.count_too_many_learners_refusal(time);
        }
        if !is_stack_trace_line(line) {
            self.last_lines.push(line, MAX_LAST_LINES);
        }
    }

    fn count_too_many_learners_refusal(&mut self, time: Stamp) {
        let refusals = self.slot_refusals.get_or_insert(SlotRefusals {
            first: time,
            count: 0,
        });
        refusals.count += 1;
    }

    /// Notes what a line of kubeadm shows about a join: which part of it begins, and whether kubeadm tries to add its etcd member or was
    /// refused.
    fn track_progress(&mut self, time: Stamp, line: &str) {
        if let Some(kind) = kubeadm::span_begun_by(line) {
            self.span_marks.insert(kind, time);
        }
        if line.contains(kubeadm::ADDING_MEMBER) {
            self.first_add_attempt.get_or_insert(time);
        }
        if shows_refusal_to_add_member(line) {
            self.add_was_refused = true;
        }
    }

    /// Why it failed; `None` while it runs, and if it passed.
    pub fn failure(&self) -> Option<Cow<'_, str>> {
        if self.ended.is_none() || self.passed() {
            return None;
        }

        if let Some(error) = &self.error {
            return Some(error.into());
        }

        match self.exit_code {
            Some(code) => Some(format!("exit code {code} without an error message").into()),
            None => Some("its result was not recorded".into()),
        }
    }
}

/// The name of a [`KubeadmRun`]: `join` for `kubeadm join --config …`. An installer's `kubeadm join --help` is not a join, whereas a
/// step's join is one with any arguments.
pub(super) fn name_command(argv: &[String], pid: Option<u32>) -> String {
    let args = KubeadmArgs::parse(argv);
    let subcommand = args.subcommand().unwrap_or("kubeadm");
    match args.flag_without_effect() {
        Some(flag) if pid.is_some() => format!("{subcommand} --{flag}"),
        _ => subcommand.to_owned(),
    }
}

fn shows_refusal_to_add_member(line: &str) -> bool {
    matches!(
        Refusal::find_in(line),
        Some(Refusal::TooManyLearners | Refusal::UnhealthyCluster | Refusal::NotEnoughStarted)
    )
}

/// After an error, kubeadm prints its stack as names of functions and files, such as `runtime.main`.
fn is_stack_trace_line(line: &str) -> bool {
    line.contains('.') && !line.contains(' ')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_lines_have_the_errors_and_not_the_stack() {
        let errors = [
            "\t[ERROR Port-10250]: Port 10250 is in use",
            "error execution phase preflight",
        ];
        let stack = [
            "k8s.io/kubernetes/cmd/kubeadm/app.Run",
            "\tcmd/kubeadm/app/kubeadm.go:47",
            "main.main",
        ];
        let mut run = KubeadmRun::default();
        for line in errors.into_iter().chain(stack) {
            run.record_line(Stamp::default(), line);
        }
        assert_eq!(run.last_lines.to_texts(), errors);
    }

    #[test]
    fn the_phase_of_a_failure_is_the_one_that_kubeadm_names() {
        let mut run = KubeadmRun {
            phases: vec![AnnouncedPhase {
                name: "kubelet-start".into(),
                began: Stamp::default(),
            }],
            ..KubeadmRun::default()
        };
        assert_eq!(run.phase(), Some("kubelet-start"));

        run.error = Some("error execution phase etcd-join: too many learner members".into());
        assert_eq!(run.phase(), Some("etcd-join"));
    }
}
