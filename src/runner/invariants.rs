//! Judges a case's invariants at each event.

use std::sync::{Arc, Mutex};

use tokio_util::sync::CancellationToken;

use super::facts::CaseFacts;
use crate::event::{Entry, Event, INVARIANTS};
use crate::invariant::{Invariance, InvariantVerdict};
use crate::plan::Plan;
use crate::state::{Bus, State};
use crate::sys::lock;
use crate::sys::stop::Stop;

/// Judges while a case runs.
pub(super) struct Watch {
    events: Bus,
    judge: Arc<Mutex<Judge>>,
}

struct Judge {
    /// The invariants that still hold; `None` once the case has ended.
    all: Option<Invariance>,
    /// Cancelled by a signal. A violation after that is reported, but may be caused by the signal.
    signal: CancellationToken,
    /// Cancelled when a violation ends the case's ordinary tasks.
    ordinary: Option<CancellationToken>,
    /// Does the workflow list known failures?
    has_known_failures: bool,
    /// The first invariant that was reported as violated before any signal.
    first_violation: Option<String>,
    /// The first violated invariant that ended ordinary tasks.
    ends_by: Option<String>,
    /// Violations that a known failure may explain; their verdicts are published when the case ends.
    postponed: Vec<InvariantVerdict>,
}

impl Watch {
    /// Judges from now on. With `failFast`, a violation stops the `ordinary` tasks.
    pub(super) fn begin(plan: &Plan, events: &Bus, stop: &Stop, ordinary: &Stop) -> Self {
        let judge = Arc::new(Mutex::new(Judge {
            all: Some(Invariance::new(&plan.invariants, plan.setup())),
            signal: stop.soft.clone(),
            ordinary: plan.invariants.fail_fast.then(|| ordinary.soft.clone()),
            has_known_failures: !plan.known_bad.is_empty(),
            first_violation: None,
            ends_by: None,
            postponed: Vec::new(),
        }));
        if plan.invariants.on().next().is_some() {
            let judge = judge.clone();
            events.watch(Box::new(move |entry, state| {
                lock(&judge).apply(entry, state)
            }));
        }
        Self {
            events: events.clone(),
            judge,
        }
    }

    /// Why only forced tasks still run.
    pub(super) fn ends_by(&self) -> Option<String> {
        lock(&self.judge)
            .ends_by
            .as_ref()
            .map(|name| format!("{name} does not hold"))
    }

    /// Ends the judging, and adds its results to the facts of the case.
    pub(super) fn end(self, facts: &mut CaseFacts) {
        let mut judge = lock(&self.judge);
        let unbroken = judge.all.take();
        facts.first_violation = judge.first_violation.take();
        facts.invariants = std::mem::take(&mut judge.postponed);
        // the bus locks the judge while it is locked itself
        drop(judge);

        if let Some(unbroken) = unbroken {
            facts
                .invariants
                .extend(self.events.state(|state| unbroken.end(&state.cluster)));
        }
    }
}

impl Judge {
    fn apply(&mut self, entry: &Entry, state: &State) -> Option<Vec<Event>> {
        let violations = self.all.as_mut()?.apply(entry, &state.cluster);
        Some(
            violations
                .into_iter()
                .filter_map(|violation| self.report(violation))
                .collect(),
        )
    }

    /// The event that reports a violation; `None` if that has to wait for the end of the case.
    fn report(&mut self, violation: InvariantVerdict) -> Option<Event> {
        let about = violation.invariant.about();
        if self.has_known_failures && about.known_with_join {
            self.postponed.push(violation);
            return None;
        }

        let judgement = violation.judgement;
        if !self.signal.is_cancelled() {
            self.first_violation
                .get_or_insert_with(|| judgement.name.clone());
        }
        if let Some(ordinary) = self
            .ordinary
            .as_ref()
            .filter(|ordinary| !ordinary.is_cancelled() && about.ends_tasks)
        {
            // set before the cancellation, so that the next task can give the reason
            self.ends_by.get_or_insert_with(|| judgement.name.clone());
            ordinary.cancel();
        }
        Some(Event::Judged {
            index: 0,
            task: INVARIANTS.to_owned(),
            judgement,
        })
    }
}
