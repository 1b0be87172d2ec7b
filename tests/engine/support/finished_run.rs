//! What a run over the fake engine has produced, and the questions that tests ask about it.

use std::time::Duration;

use joinder_checks::judge::CaseResult;
use joinder_frontend::Exit;
use joinder_model::event::{CheckId, Event, EventRecord, Judgement, Outcome};

/// The result and the events of a run.
pub(crate) struct FinishedRun {
    pub(crate) result: CaseResult,
    /// Why the environment is unusable, if the run has ended for that.
    pub(crate) abort_reason: Option<String>,
    pub(crate) events: Vec<Event>,
    /// The same events with their numbers and times.
    pub(crate) records: Vec<EventRecord>,
    /// In virtual time.
    pub(crate) duration: Duration,
    /// What still carries the run's label in the engine some time later: `container NAME`, `network NAME`, `volume NAME`.
    pub(crate) leftovers: Vec<String>,
    /// The kubeconfig among the artifacts, if it is there at the end.
    pub(crate) kubeconfig: Option<String>,
}

impl FinishedRun {
    /// Asserts that nothing failed, was inconclusive, was stopped or was reported as left over.
    #[track_caller]
    pub(crate) fn assert_passed(&self) {
        assert_eq!(self.result, CaseResult::default(), "{}", self.summary());
    }

    /// Asserts that nothing failed. The run may be inconclusive or stopped.
    #[track_caller]
    pub(crate) fn assert_no_failure(&self) {
        assert_eq!(self.result.first_failure, None, "{}", self.summary());
    }

    /// Asserts the name of the task or invariant that failed first.
    #[track_caller]
    pub(crate) fn assert_first_failure(&self, name: &str) {
        assert_eq!(
            self.result.first_failure.as_deref(),
            Some(name),
            "{}",
            self.summary()
        );
    }

    /// Asserts that the run has ended without a verdict because its environment is unusable, and returns the reason.
    #[track_caller]
    pub(crate) fn assert_aborted(&self) -> &str {
        self.assert_no_failure();
        let reason = self.abort_reason.as_deref();
        reason.unwrap_or_else(|| panic!("it was not aborted: {}", self.summary()))
    }

    pub(crate) fn has_failed_or_aborted(&self) -> bool {
        self.result.first_failure.is_some() || self.abort_reason.is_some()
    }

    /// Asserts that the engine has nothing of this run any more.
    #[track_caller]
    pub(crate) fn assert_nothing_left(&self) {
        assert_eq!(self.leftovers, Vec::<String>::new(), "{}", self.summary());
    }

    /// The exit code that `joinder run` would have.
    pub(crate) fn exit_code(&self) -> u8 {
        Exit::of_case(&self.result, None).code()
    }

    fn summary(&self) -> String {
        format!("{:?}\n{}", self.outcomes(), self.messages())
    }

    /// How each task ended, in the order in which they ended.
    pub(crate) fn outcomes(&self) -> Vec<Outcome> {
        let mut outcomes = Vec::new();
        for event in &self.events {
            if let Event::TaskFinished { outcome, .. } = event {
                outcomes.push(outcome.clone());
            }
        }
        outcomes
    }

    /// How the task of this name ended.
    pub(crate) fn outcome(&self, task: &str) -> Outcome {
        for event in &self.events {
            if let Event::TaskFinished { name, outcome, .. } = event
                && name == task
            {
                return outcome.clone();
            }
        }
        panic!("there is no task {task}")
    }

    /// The reason of the first task that failed; empty if none did.
    pub(crate) fn failure_reason(&self) -> String {
        for outcome in self.outcomes() {
            if let Outcome::Failed { reason } = outcome {
                return reason;
            }
        }
        String::new()
    }

    /// The judgements of all expectations, faults, known bugs and invariants.
    pub(crate) fn judgements(&self) -> Vec<&Judgement> {
        let mut judgements = Vec::new();
        for event in &self.events {
            if let Event::Judged { judgement, .. } = event {
                judgements.push(judgement);
            }
        }
        judgements
    }

    /// The first judgement with this name, which must exist.
    #[track_caller]
    pub(crate) fn judgement(&self, name: &str) -> &Judgement {
        self.judgements()
            .into_iter()
            .find(|judgement| judgement.name == CheckId::parse(name))
            .unwrap_or_else(|| panic!("{name} was not judged: {}", self.summary()))
    }

    /// The index in `events` of the first event that matches, which must exist.
    #[track_caller]
    pub(crate) fn position(&self, matches: impl Fn(&Event) -> bool) -> usize {
        self.events.iter().position(matches).expect("such an event")
    }

    /// The index in `events` of the last event that matches, which must exist.
    #[track_caller]
    pub(crate) fn last_position(&self, matches: impl Fn(&Event) -> bool) -> usize {
        self.events
            .iter()
            .rposition(matches)
            .expect("such an event")
    }

    /// The index in `events` of the end of this task.
    #[track_caller]
    pub(crate) fn position_of_task_end(&self, task: &str) -> usize {
        self.position(|event| matches!(event, Event::TaskFinished { name, .. } if name == task))
    }

    /// How many events match.
    pub(crate) fn count(&self, matches: impl Fn(&Event) -> bool) -> usize {
        self.events.iter().filter(|event| matches(event)).count()
    }

    /// The nodes on which `kubeadm reset` was started, in that order.
    pub(crate) fn reset_nodes(&self) -> Vec<&str> {
        let mut nodes = Vec::new();
        for event in &self.events {
            if let Event::KubeadmStarted { node, argv, .. } = event
                && argv[1] == "reset"
            {
                nodes.push(node.as_str());
            }
        }
        nodes
    }

    /// Notes and warnings, one a line.
    pub(crate) fn messages(&self) -> String {
        let mut lines = Vec::new();
        for event in &self.events {
            if let Event::Note { text } | Event::Warning { text } = event {
                lines.push(text.as_str());
            }
        }
        lines.join("\n")
    }

    /// The output of commands: `NODE: LINE`, or `NODE! LINE` for standard error. `NODE` is empty for a command on the host.
    pub(crate) fn output(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for event in &self.events {
            if let Event::Output {
                node,
                is_stderr,
                line,
                ..
            } = event
            {
                let separator = if *is_stderr { '!' } else { ':' };
                lines.push(format!("{node}{separator} {line}"));
            }
        }
        lines
    }

    /// What the last clean-up reported that it could not remove.
    pub(crate) fn reported_leftovers(&self) -> Vec<String> {
        for event in self.events.iter().rev() {
            if let Event::Cleaned { leftovers, .. } = event {
                return leftovers.clone();
            }
        }
        Vec::new()
    }
}
