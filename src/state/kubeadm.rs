//! The kubeadm commands of a node: their phases, output and results.

use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use crate::event::SpanKind;
use crate::event::upstream::etcd::Refusal;
use crate::event::upstream::kubeadm;
use crate::sys::clock::Stamp;

/// Last lines that are kept of a failed command.
const TAIL: usize = 15;

/// Moments in the life of a node; those of its member are in `Life`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// A kubeadm command began.
    KubeadmStarted,
    /// It ended.
    KubeadmFinished,
    /// The kubelet has its certificate.
    KubeletCertificate,
    /// The Node object exists.
    Registered,
    /// It is Ready.
    Ready,
}

/// One kubeadm command on a node.
#[derive(Clone, Debug, Default)]
pub struct KubeadmRun {
    /// `init`, `join`.
    pub command: String,
    /// When it began.
    pub began: Stamp,
    /// When it ended.
    pub ended: Option<Stamp>,
    /// Its exit code; `None` while it runs, and when it was killed.
    pub code: Option<i32>,
    /// Its error message.
    pub error: Option<String>,
    /// How long it ran.
    pub took: Duration,
    /// Number of the event that shows its end.
    pub seq: u64,
    /// The phases that it announced.
    pub phases: Vec<(String, Stamp)>,
    /// When the learner slot was first refused to it, and how often.
    pub refused: Option<(Stamp, u32)>,
    /// The parts of a join that its lines have shown, each with the time of the last such line.
    pub marks: BTreeMap<SpanKind, Stamp>,
    /// When it first set out to add its etcd member.
    pub first_add: Option<Stamp>,
    /// Whether etcd has refused to add its member, according to etcd's words in any line, or to the proxy.
    pub add_was_refused: bool,
    /// Its last lines; empty if it passed.
    pub tail: VecDeque<String>,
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
        self.ended.filter(|_| self.command == "join")
    }

    /// Whether it succeeded.
    pub fn passed(&self) -> bool {
        self.code == Some(0)
    }

    /// The phase that its error names, or else the last one that it announced.
    pub fn phase(&self) -> Option<&str> {
        let announced = self.phases.last().map(|(phase, _)| phase.as_str());
        self.error
            .as_deref()
            .and_then(kubeadm::failed_phase)
            .or(announced)
    }

    pub(super) fn line(&mut self, seen: Stamp, line: &str) {
        self.note_progress(seen, line);
        // the etcd client's JSON lines between kubeadm's lines only repeat what those say
        if line.starts_with('{') {
            return;
        }
        if Refusal::in_text(line) == Some(Refusal::TooManyLearners) {
            self.refused.get_or_insert((seen, 0)).1 += 1;
        }
        // After an error kubeadm prints the stack: functions and files, which have no spaces.
        if line.contains('.') && !line.contains(' ') {
            return;
        }
        if self.tail.len() == TAIL {
            self.tail.pop_front();
        }
        self.tail.push_back(line.to_owned());
    }

    fn note_progress(&mut self, seen: Stamp, line: &str) {
        if let Some(part) = kubeadm::part(line) {
            self.marks.insert(part, seen);
        }
        if line.contains(kubeadm::ADDING_MEMBER) {
            self.first_add.get_or_insert(seen);
        }

        let refusal = Refusal::in_text(line);
        self.add_was_refused |= matches!(
            refusal,
            Some(Refusal::TooManyLearners | Refusal::UnhealthyCluster | Refusal::NotEnoughStarted)
        );
    }

    /// Why it failed; `None` while it runs, and if it passed.
    pub fn failure(&self) -> Option<Cow<'_, str>> {
        self.ended?;
        match (&self.error, self.code) {
            (_, Some(0)) => None,
            (Some(error), _) => Some(error.into()),
            (None, Some(code)) => Some(format!("exit code {code} without an error message").into()),
            (None, None) => Some("its result was not recorded".into()),
        }
    }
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
            run.line(Stamp::default(), line);
        }
        assert_eq!(run.tail, errors);
    }

    #[test]
    fn the_phase_of_a_failure_is_the_one_that_kubeadm_names() {
        let mut run = KubeadmRun {
            phases: vec![("kubelet-start".into(), Stamp::default())],
            ..KubeadmRun::default()
        };
        assert_eq!(run.phase(), Some("kubelet-start"));

        run.error = Some("error execution phase etcd-join: too many learner members".into());
        assert_eq!(run.phase(), Some("etcd-join"));
    }
}
