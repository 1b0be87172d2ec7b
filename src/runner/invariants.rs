//! Judges a case's invariants at each event.

use std::sync::{Arc, Mutex};

use tokio_util::sync::CancellationToken;

use crate::event::{Bus, Entry, Event, INVARIANTS, Judgement, State, Verdict};
use crate::expect::{Invariance, Invariant, Invariants};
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
    /// Cancelled by a signal. A violation after that is reported, but may be caused by the signal and does not fail the case.
    signal: CancellationToken,
    /// Cancelled when a violation ends the case's ordinary tasks.
    part: Option<CancellationToken>,
    /// Does the workflow list known failures?
    known: bool,
    /// The first violated invariant.
    broken: Option<String>,
    /// The first violated invariant that ended ordinary tasks.
    ends_by: Option<String>,
    /// Violations that a known failure may explain; their verdicts are published when the case ends.
    held: Vec<(Invariant, Judgement)>,
}

impl Watch {
    /// Judges from now on. `learners`: how many etcd accepts at a time. With `failFast`, a violation cancels `part`.
    pub(super) fn begin(which: &Invariants, learners: usize, events: &Bus, stop: &Stop, part: &Stop, known: bool) -> Self {
        let judge = Arc::new(Mutex::new(Judge {
            all: Some(Invariance::new(which, learners)),
            signal: stop.soft.clone(),
            part: which.fail_fast.then(|| part.soft.clone()),
            known,
            broken: None,
            ends_by: None,
            held: Vec::new(),
        }));
        if which.on().next().is_some() {
            let judge = judge.clone();
            events.watch(Box::new(move |entry, state| lock(&judge).apply(entry, state)));
        }
        Self { events: events.clone(), judge }
    }

    /// Does a violation fail the case?
    pub(super) fn is_broken(&self) -> bool {
        lock(&self.judge).broken.is_some()
    }

    /// Why only forced tasks still run.
    pub(super) fn ends_by(&self) -> Option<String> {
        lock(&self.judge).ends_by.as_ref().map(|name| format!("{name} does not hold"))
    }

    /// Publishes the verdicts that were open until now; returns the first violated invariant. `known`: the case failed in a known way.
    pub(super) fn end(self, known: bool) -> Option<String> {
        let (all, held) = {
            let mut judge = lock(&self.judge);
            (judge.all.take(), std::mem::take(&mut judge.held))
        };
        let verdict = if known { Verdict::Known } else { Verdict::Fail };
        let held = held.into_iter().map(|(one, judgement)| (one, Judgement { verdict, ..judgement }));
        let mut judgements: Vec<(Invariant, Judgement)> = held.collect();
        judgements.extend(all.into_iter().flat_map(|all| self.events.state(|state| all.end(&state.cluster))));
        for (one, judgement) in judgements {
            let event = lock(&self.judge).judged(one, judgement);
            self.events.publish(event);
        }
        lock(&self.judge).broken.take()
    }
}

impl Judge {
    fn apply(&mut self, entry: &Entry, state: &State) -> Option<Vec<Event>> {
        let broken = self.all.as_mut()?.apply(entry, &state.cluster);
        Some(broken.into_iter().filter_map(|(one, judgement)| self.broken(one, judgement)).collect())
    }

    fn broken(&mut self, one: Invariant, judgement: Judgement) -> Option<Event> {
        if self.known && one.about().known_with_join {
            self.held.push((one, judgement));
            return None;
        }
        if let Some(part) = self.part.as_ref().filter(|part| !part.is_cancelled() && one.about().ends_tasks) {
            // set before the cancellation, so that the next task can give the reason
            self.ends_by.get_or_insert_with(|| judgement.name.clone());
            part.cancel();
        }
        Some(self.judged(one, judgement))
    }

    fn judged(&mut self, one: Invariant, judgement: Judgement) -> Event {
        // objects that cleanup leaves behind have their own exit code
        if judgement.verdict == Verdict::Fail && one != Invariant::NothingLeft && !self.signal.is_cancelled() {
            self.broken.get_or_insert_with(|| judgement.name.clone());
        }
        Event::Judged { index: 0, task: INVARIANTS.to_owned(), judgement }
    }
}
