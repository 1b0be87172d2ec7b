//! Judges a case's invariants at each event.

use std::sync::{Arc, Mutex};

use tokio_util::sync::CancellationToken;

use super::facts::CaseFacts;
use crate::event::{Event, EventRecord, INVARIANTS_TASK, Judgement};
use crate::invariant::{InvariantChecker, InvariantVerdict};
use crate::plan::Plan;
use crate::state::{Bus, RunState};
use crate::sys::lock;
use crate::sys::stop::Stop;

/// The index of the task in the event with an invariant's verdict. Real tasks are counted from 1.
pub(super) const INVARIANT_TASK_INDEX: usize = 0;

pub(super) fn invariant_event(judgement: Judgement) -> Event {
    Event::Judged {
        task_index: INVARIANT_TASK_INDEX,
        task_name: INVARIANTS_TASK.to_owned(),
        judgement,
    }
}

/// Judges while a case runs.
pub(super) struct InvariantMonitor {
    events: Bus,
    judge: Arc<Mutex<Judge>>,
}

struct Judge {
    /// The invariants that still hold; `None` once the case has ended.
    checker: Option<InvariantChecker>,
    /// Cancelled by a signal. A violation after that is reported, but may be caused by the signal.
    signal: CancellationToken,
    /// Ends the case's ordinary tasks; `None` without `failFast`.
    ordinary_tasks: Option<CancellationToken>,
    /// Does the workflow list known failures?
    has_known_failures: bool,
    /// The first invariant that was reported as violated before any signal.
    first_violation: Option<String>,
    /// The violated invariant that ended the ordinary tasks.
    fatal_violation: Option<String>,
    /// Violations that a known failure may explain; their verdicts are published when the case ends.
    postponed: Vec<InvariantVerdict>,
}

impl InvariantMonitor {
    /// Judges from now on. With `failFast`, a violation requests `ordinary_stop`.
    pub(super) fn start(plan: &Plan, events: &Bus, stop: &Stop, ordinary_stop: &Stop) -> Self {
        let ordinary_tasks = if plan.invariants.fail_fast {
            Some(ordinary_stop.soft.clone())
        } else {
            None
        };
        let judge = Arc::new(Mutex::new(Judge {
            checker: Some(InvariantChecker::new(&plan.invariants, plan.case_setup())),
            signal: stop.soft.clone(),
            ordinary_tasks,
            has_known_failures: !plan.known_bad.is_empty(),
            first_violation: None,
            fatal_violation: None,
            postponed: Vec::new(),
        }));

        let has_invariants = plan.invariants.enabled().next().is_some();
        if has_invariants {
            let judge = judge.clone();
            events.add_watcher(Box::new(move |entry, state| {
                lock(&judge).apply(entry, state)
            }));
        }
        Self {
            events: events.clone(),
            judge,
        }
    }

    /// The name of the invariant whose violation has ended the ordinary tasks.
    pub(super) fn fatal_violation(&self) -> Option<String> {
        lock(&self.judge).fatal_violation.clone()
    }

    /// Ends the judging, and adds its results to the facts of the case.
    pub(super) fn finish(self, facts: &mut CaseFacts) {
        let mut judge = lock(&self.judge);
        let checker = judge.checker.take();
        facts.first_violation = judge.first_violation.take();
        facts.invariants = std::mem::take(&mut judge.postponed);
        // the bus locks the judge while it is locked itself
        drop(judge);

        if let Some(checker) = checker {
            let verdicts = self
                .events
                .read_state(|state| checker.finish(&state.cluster));
            facts.invariants.extend(verdicts);
        }
    }
}

impl Judge {
    /// The events that report new violations; `None` once the case has ended.
    fn apply(&mut self, entry: &EventRecord, state: &RunState) -> Option<Vec<Event>> {
        let violations = self.checker.as_mut()?.apply(entry, &state.cluster);

        let mut events = Vec::new();
        for violation in violations {
            if self.has_known_failures && violation.invariant.info().excused_by_known_join_failure {
                self.postponed.push(violation);
            } else {
                self.record_violation(&violation);
                events.push(invariant_event(violation.judgement));
            }
        }
        Some(events)
    }

    fn record_violation(&mut self, violation: &InvariantVerdict) {
        let name = &violation.judgement.name;
        if !self.signal.is_cancelled() {
            self.first_violation.get_or_insert_with(|| name.clone());
        }

        if let Some(ordinary_tasks) = &self.ordinary_tasks
            && !ordinary_tasks.is_cancelled()
            && violation.invariant.info().ends_tasks
        {
            // set before the cancellation, so that the next task can give the reason
            self.fatal_violation.get_or_insert_with(|| name.clone());
            ordinary_tasks.cancel();
        }
    }
}
