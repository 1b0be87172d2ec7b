//! Judges a case's invariants at each event.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use tokio_util::sync::CancellationToken;

use super::case_facts::CaseFacts;
use joinder_model::event::{
    Event, EventRecord, INVARIANTS_TASK, INVARIANTS_TASK_INDEX, Judgement, Verdict,
};
use joinder_model::state::{Bus, RunState};
use joinder_system::lock;
use joinder_system::stop::Stop;
use joinder_tasks::expect::KnownBad;
use joinder_tasks::invariant::{InvariantChecker, InvariantVerdict, Invariants};
use joinder_tasks::plan::Plan;

pub(super) fn invariant_event(judgement: Judgement) -> Event {
    Event::Judged {
        task_index: INVARIANTS_TASK_INDEX,
        task_name: INVARIANTS_TASK.to_owned(),
        judgement,
    }
}

/// Checks the invariants against each event while a case runs.
pub(super) struct InvariantMonitor {
    bus: Bus,
    shared: Arc<Mutex<MonitorState>>,
}

/// What the monitor shares with its callback on the event bus.
struct MonitorState {
    /// The invariants that still hold; `None` once the case has ended.
    checker: Option<InvariantChecker>,
    /// Cancelled by a signal. A violation after that is reported, but may be caused by the signal.
    signal_token: CancellationToken,
    /// Ends the case's tasks, except those with `force: true`.
    tasks_token: CancellationToken,
    settings: Invariants,
    /// The indexes of the tasks in which a user's command runs kubeadm.
    tasks_with_own_kubeadm: BTreeSet<usize>,
    running_tasks: BTreeSet<usize>,
    known_bugs: Vec<KnownBad>,
    /// The invariants that were reported as violated before any signal.
    violations_during_tasks: Vec<InvariantVerdict>,
    /// The invariant whose violation has stopped the tasks.
    fatal_violation: Option<String>,
    /// Violations that a known failure may explain; their verdicts are published when the case ends.
    postponed_verdicts: Vec<InvariantVerdict>,
}

impl InvariantMonitor {
    /// Starts to check the plan's invariants, the conditions that must hold at every moment,
    /// against each event on the bus.
    ///
    /// If the workflow has `failFast`, a violation ends the running tasks through `tasks_stop`.
    /// `run_stop` is only read, to notice a signal such as Ctrl-C.
    pub(super) fn start(plan: &Plan, events: &Bus, run_stop: &Stop, tasks_stop: &Stop) -> Self {
        let shared = Arc::new(Mutex::new(MonitorState::new(plan, run_stop, tasks_stop)));

        let has_invariants = plan.invariants.enabled().next().is_some();
        if has_invariants {
            let shared = shared.clone();
            events.add_watcher(Box::new(move |entry, state| {
                lock(&shared).check_event(entry, state)
            }));
        }
        Self {
            bus: events.clone(),
            shared,
        }
    }

    /// The name of the invariant whose violation has stopped the case's tasks, if any.
    pub(super) fn fatal_violation(&self) -> Option<String> {
        lock(&self.shared).fatal_violation.clone()
    }

    pub(super) fn has_violation(&self) -> bool {
        !lock(&self.shared).violations_during_tasks.is_empty()
    }

    /// Stops checking events, and gives the final verdict on each invariant that has not been
    /// reported yet. The verdicts and the violations are written into `facts`.
    pub(super) fn finish(self, facts: &mut CaseFacts) {
        let mut shared = lock(&self.shared);
        let checker = shared.checker.take();
        facts.violations_during_tasks = std::mem::take(&mut shared.violations_during_tasks);
        facts.invariant_verdicts = std::mem::take(&mut shared.postponed_verdicts);
        // The bus locks `shared` while it holds its own lock. Taking the two in the opposite order could deadlock.
        drop(shared);

        if let Some(checker) = checker {
            let verdicts = self.bus.read_state(|state| checker.finish(&state.cluster));
            facts.invariant_verdicts.extend(verdicts);
        }
    }
}

impl MonitorState {
    /// `run_stop` tells of a signal such as Ctrl-C, and `tasks_stop` is the means to end the case's tasks. Of each,
    /// `soft` is the request to stop that still lets the cleanup run.
    fn new(plan: &Plan, run_stop: &Stop, tasks_stop: &Stop) -> Self {
        let installers = plan.all_tasks().filter(|task| task.watches_kubeadm());
        let mut settings = plan.invariants.clone();
        // A command that is stopped would not delete its cluster.
        if plan.watch.is_some() {
            settings.fail_fast.get_or_insert(false);
        }

        Self {
            checker: Some(InvariantChecker::new(&plan.invariants, plan.case_setup())),
            signal_token: run_stop.soft.clone(),
            tasks_token: tasks_stop.soft.clone(),
            settings,
            tasks_with_own_kubeadm: installers.map(|task| task.index).collect(),
            running_tasks: BTreeSet::new(),
            known_bugs: plan.known_bad.clone(),
            violations_during_tasks: Vec::new(),
            fatal_violation: None,
            postponed_verdicts: Vec::new(),
        }
    }

    /// Checks the invariants against one event, and returns the events that report new violations.
    /// Returns `None` once the case has ended, which makes the bus drop this callback.
    fn check_event(&mut self, entry: &EventRecord, state: &RunState) -> Option<Vec<Event>> {
        // The checker is taken away when the case ends.
        let checker = self.checker.as_mut()?;
        let violations = checker.apply(entry, &state.cluster);
        self.track_running_tasks(&entry.event);

        let mut events = Vec::new();
        for violation in violations {
            // It is no failure if the workflow expects it, or only watches the cluster.
            if violation.judgement.verdict != Verdict::Fail {
                events.push(invariant_event(violation.judgement));
            } else if self.may_be_known_bug(&violation) {
                // Whether a known bug explains it can only be decided at the end of the case.
                self.postponed_verdicts.push(violation);
            } else {
                self.record_violation(&violation);
                events.push(invariant_event(violation.judgement));
            }
        }
        Some(events)
    }

    fn may_be_known_bug(&self, violation: &InvariantVerdict) -> bool {
        let damage = violation.judgement.damage();
        self.known_bugs.iter().any(|bug| {
            violation.invariant.info().excused_by_known_join_failure
                || damage.is_some_and(|kind| bug.names_damage(kind))
        })
    }

    fn track_running_tasks(&mut self, event: &Event) {
        match event {
            Event::TaskStarted { index, .. } => self.running_tasks.insert(*index),
            Event::TaskFinished { index, .. } => self.running_tasks.remove(index),
            _ => return,
        };
    }

    /// Remembers a violation, and ends the running tasks if `failFast` says so.
    fn record_violation(&mut self, violation: &InvariantVerdict) {
        // A violation after a signal such as Ctrl-C may be caused by it, and must not fail the
        // case.
        let has_seen_signal = self.signal_token.is_cancelled();
        if !has_seen_signal {
            self.violations_during_tasks.push(violation.clone());
        }

        let is_installer_running = !self.running_tasks.is_disjoint(&self.tasks_with_own_kubeadm);
        let stops_tasks = self
            .settings
            .stops_tasks_after(violation.invariant, is_installer_running);
        if stops_tasks && !self.tasks_token.is_cancelled() {
            // Store the name before cancelling, so that skipped tasks can give it as their reason.
            self.fatal_violation = Some(violation.judgement.name.to_string());
            self.tasks_token.cancel();
        }
    }
}
