//! Lets the judge follow a running case, and publishes its verdicts.

use std::sync::{Arc, Mutex};

use super::case_facts::{CaseFacts, CustomPrograms};
use super::case_judge::{Judge, invariant_event};
use super::decided_task::TaskDecision;
use super::decision::CaseResult;
use crate::expect::Assessment;
use crate::plan::{Plan, Task};
use joinder_model::event::{Event, Judgement, Outcome};
use joinder_model::state::{Bus, ClusterState};
use joinder_system::lock;
use joinder_system::stop::Stop;

/// Dropping it ends its watch of the bus.
pub struct LiveJudge {
    judge: Arc<Mutex<Judge>>,
    tasks_stop: Arc<Mutex<Stop>>,
    events: Bus,
}

impl LiveJudge {
    pub fn start(plan: &Plan, programs: CustomPrograms, events: &Bus, run_stop: &Stop) -> Self {
        let judge = Arc::new(Mutex::new(Judge::new(plan.clone(), programs)));
        let tasks_stop = Arc::new(Mutex::new(run_stop.child()));

        let (watching_judge, watching_stop) = (Arc::downgrade(&judge), tasks_stop.clone());
        let run_stop = run_stop.clone();
        events.add_watcher(Box::new(move |entry, state| {
            let judge = watching_judge.upgrade()?;
            let mut judge = lock(&judge);
            let events = judge.apply(entry, &state.cluster);
            if matches!(entry.event, Event::Resumed { .. }) {
                *lock(&watching_stop) = run_stop.child();
            }
            if judge.facts.fatal_violation.is_some() {
                lock(&watching_stop).end_as_failed();
            }
            Some(events)
        }));
        Self {
            judge,
            tasks_stop,
            events: events.clone(),
        }
    }

    /// Requested by a signal, or by a violation that ends the tasks but not the cleanup. After a pause there is a new one.
    pub fn tasks_stop(&self) -> Stop {
        lock(&self.tasks_stop).clone()
    }

    /// Awaits `work`, and records when a signal requests `stop`.
    pub async fn record_signal_during<T>(&self, stop: &Stop, work: impl Future<Output = T>) -> T {
        tokio::pin!(work);
        let result = tokio::select! {
            biased;
            () = stop.soft.cancelled() => None,
            result = &mut work => Some(result),
        };

        // `work` can notice the signal and end before the first branch is polled again.
        if stop.soft.is_cancelled() {
            self.events.publish(Event::StopRequested);
        }
        match result {
            Some(result) => result,
            None => work.await,
        }
    }

    pub fn read_facts<T>(&self, read: impl FnOnce(&CaseFacts) -> T) -> T {
        self.read(|judge, _| read(&judge.facts))
    }

    /// `None` if a stop has kept the task's evidence from being complete.
    pub fn assessment_of(&self, task: &Task) -> Option<Assessment> {
        self.read(|judge, _| judge.running_tasks.get(&task.index)?.assessment.clone())
    }

    /// Decides a task whose other verdicts are published, and publishes those on known bugs.
    pub fn decide_task(&self, task: &Task, outcome: &Outcome) -> TaskDecision {
        let decision = self.read(|judge, _| judge.decide_task(task, outcome));
        self.publish_verdicts(task, &decision.known_bug_verdicts);
        decision
    }

    pub fn publish_verdicts(&self, task: &Task, verdicts: &[Judgement]) {
        for judgement in verdicts {
            self.events.publish(Event::Judged {
                task_index: task.index,
                task_name: task.name.clone(),
                judgement: judgement.clone(),
            });
        }
    }

    /// Whether an invariant or damage would fail the case if it ended now.
    pub fn has_found_harm(&self) -> bool {
        self.read(|judge, state| !judge.decide_case(state).harm.is_empty())
    }

    /// Publishes those verdicts now, so that a pause can show them.
    pub fn settle_failures(&self) {
        let events = self
            .events
            .read_state(|state| lock(&self.judge).settle_failures(&state.cluster));
        for event in events {
            self.events.publish(event);
        }
    }

    /// Ends the case, and publishes the verdicts that had to wait for that.
    pub fn finish(self) -> CaseResult {
        let decision = self.read(Judge::decide_case);
        for judgement in decision.case_verdicts {
            self.events.publish(invariant_event(judgement));
        }
        for (task, judgement) in decision.absent_bugs {
            self.publish_verdicts(&task, &[judgement]);
        }
        decision.result
    }

    /// The bus locks the judge while it holds its own lock, so this takes the two in the same order.
    fn read<T>(&self, read: impl FnOnce(&Judge, &ClusterState) -> T) -> T {
        self.events
            .read_state(|state| read(&lock(&self.judge), &state.cluster))
    }
}
