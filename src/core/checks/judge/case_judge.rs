//! Folds the events of a case into the facts by which it is decided. It reads nothing else.

use std::collections::BTreeMap;

use super::case_facts::{CaseFacts, CustomPrograms, PauseState, UnhealedFault};
use super::circumstances::Circumstances;
use super::cluster_verdict::ClusterVerdict;
use super::decided_task::{TaskDecision, decide_task};
use super::decision::{Decision, decide_case, rule_now};
use super::ruling::may_be_known_bug;
use super::running_task::RunningTask;
use crate::invariant::{InvariantChecker, InvariantVerdict};
use crate::plan::{Plan, Task};
use joinder_model::event::{
    CheckId, Event, EventRecord, Evidence, Harm, INVARIANTS_TASK, INVARIANTS_TASK_INDEX, Judgement,
    Operation, Outcome, PauseChoice, Substitution, Verdict, WatchNotice,
};
use joinder_model::state::{ClusterState, OpenTimeRange};

pub struct Judge {
    pub plan: Plan,
    programs: CustomPrograms,
    checker: InvariantChecker,
    /// By index.
    pub running_tasks: BTreeMap<usize, RunningTask>,
    pub facts: CaseFacts,
    /// The last verdicts on a watched cluster that was deleted. They are only needed if another cluster takes its place in the state.
    verdicts_of_deleted_cluster: Vec<ClusterVerdict>,
    /// Whether the current cluster's findings go with it if the job replaces it.
    is_cluster_older_than_job: bool,
}

impl Judge {
    pub fn new(plan: Plan, programs: CustomPrograms) -> Self {
        Self {
            checker: InvariantChecker::new(&plan.invariants, plan.case_setup()),
            plan,
            programs,
            running_tasks: BTreeMap::new(),
            facts: CaseFacts::default(),
            verdicts_of_deleted_cluster: Vec::new(),
            is_cluster_older_than_job: false,
        }
    }

    /// Takes the next event, which `state` must already include. Returns the events that follow from it: what tasks intend, and
    /// violations of invariants.
    pub fn apply(&mut self, entry: &EventRecord, state: &ClusterState) -> Vec<Event> {
        self.track_watched_clusters(&entry.event, state);

        let mut events = Vec::new();
        for violation in self.checker.apply(entry, state) {
            events.extend(self.record_violation(violation, state));
        }

        match &entry.event {
            Event::TaskStarted { index, .. } => events.extend(self.start_task(*index, state)),
            Event::NodeUp { node, .. } => {
                for task in self.running_tasks.values() {
                    events.extend(begin_intents(task, state, |name| name == node));
                }
            }
            Event::TaskFinished { index, outcome, .. } => {
                events.extend(self.finish_task(*index, outcome, state));
            }
            event => self.record_fact(event, state),
        }
        events
    }

    /// What a running task means for its case if it ends now.
    pub(super) fn decide_task(&self, task: &Task, outcome: &Outcome) -> TaskDecision {
        match self.running_tasks.get(&task.index) {
            Some(running) => {
                decide_task(task, &running.to_facts(outcome, self.programs), &self.plan)
            }
            None => TaskDecision::without_failure(outcome.clone()),
        }
    }

    /// The result if the case ends now.
    pub fn decide_case(&self, state: &ClusterState) -> Decision {
        let mut verdicts = self.facts.violations.clone();
        verdicts.extend(self.list_final_verdicts(state));
        decide_case(verdicts, self.circumstances(state))
    }

    /// Stops waiting for an excuse for what would fail the case now, and returns the events that report it.
    pub fn settle_failures(&mut self, state: &ClusterState) -> Vec<Event> {
        let mut failures = self.decide_case(state).harm;
        // An expected violation may still come.
        failures.retain(|it| !it.is_published && it.verdict.finding().is_some());
        let is_settled =
            |it: &ClusterVerdict| failures.iter().any(|failure| failure.verdict == it.verdict);
        self.facts.violations.retain(|it| !is_settled(it));
        for failure in &mut failures {
            failure.is_published = true;
            self.checker.settle(&failure.verdict);
            self.facts.violations.push(failure.clone());
        }

        let verdicts = rule_now(&failures, self.circumstances(state));
        verdicts.into_iter().map(invariant_event).collect()
    }

    fn circumstances<'a>(&'a self, state: &'a ClusterState) -> Circumstances<'a> {
        Circumstances {
            plan: &self.plan,
            programs: self.programs,
            facts: &self.facts,
            state,
        }
    }

    fn list_final_verdicts(&self, state: &ClusterState) -> Vec<ClusterVerdict> {
        let verdicts = self.checker.finish(state).into_iter();
        verdicts
            .map(|it| self.circumstances(state).apply_to(it))
            .collect()
    }

    /// Each cluster of a job is judged by its own state.
    fn track_watched_clusters(&mut self, event: &Event, state: &ClusterState) {
        match event {
            Event::OperationFinished {
                operation: Operation::Delete,
                ..
            } if state.watched.is_some() => {
                let mut verdicts = self.list_final_verdicts(state);
                verdicts.retain(|it| !it.verdict.invariant.is_about_the_run());
                self.verdicts_of_deleted_cluster = verdicts;
            }
            Event::Watched {
                notice: WatchNotice::Attached { existed, .. },
            } => {
                if self.is_cluster_older_than_job {
                    self.forget_replaced_cluster();
                }
                self.is_cluster_older_than_job = *existed;

                for violation in &mut self.verdicts_of_deleted_cluster {
                    (self.checker).mark_as_earlier_cluster(&mut violation.verdict.judgement);
                }
                self.facts
                    .violations
                    .append(&mut self.verdicts_of_deleted_cluster);
                self.checker.restart_rules();
            }
            _ => {}
        }
    }

    fn forget_replaced_cluster(&mut self) {
        self.verdicts_of_deleted_cluster.clear();
        let is_of_cluster =
            |it: &mut ClusterVerdict| !it.is_published && !it.verdict.invariant.is_about_the_run();
        for violation in self.facts.violations.extract_if(.., is_of_cluster) {
            self.checker.resume(violation.verdict.invariant);
        }
    }

    fn record_fact(&mut self, event: &Event, state: &ClusterState) {
        match event {
            Event::Evidence {
                task_index,
                evidence,
            } => {
                let Some(task) = self.running_tasks.get_mut(task_index) else {
                    return;
                };
                task.evidence.push(evidence.clone());
                if let Evidence::Window {
                    only_for: None,
                    end,
                } = evidence
                {
                    task.assess(*end, &self.plan, state);
                }
            }
            Event::Judged {
                task_index,
                judgement,
                ..
            } if matches!(judgement.name, CheckId::Fault { .. } | CheckId::Faults) => {
                match self.running_tasks.get_mut(task_index) {
                    Some(task) => task.fault_verdicts.push(judgement.clone()),
                    None => self.facts.unhealed_faults.push(UnhealedFault {
                        task_index: *task_index,
                        judgement: judgement.clone(),
                    }),
                }
            }
            Event::ConfigAdapted { adaptation } => {
                let files = adaptation.missing_files.iter().cloned();
                self.facts
                    .substitutions
                    .extend(files.map(Substitution::MissingFile));
            }
            Event::Substituted { substitution }
                if !self.facts.substitutions.contains(substitution) =>
            {
                self.facts.substitutions.push((**substitution).clone());
            }
            // Each read has all writes so far.
            Event::WritesReadBack { .. } => {
                let substitutions = &mut self.facts.substitutions;
                substitutions.retain(|it| !matches!(it, Substitution::UnreadWrites { .. }));
            }
            Event::Cleaned { leftovers, .. } => self.facts.has_leftovers = !leftovers.is_empty(),
            Event::StopRequested => {
                self.facts.first_signal.get_or_insert(state.now);
            }
            Event::Paused { .. } => self.facts.pause = PauseState::Paused,
            Event::Resumed { choice } => self.resume(*choice),
            _ => {}
        }
    }

    fn resume(&mut self, choice: PauseChoice) {
        self.facts.pause = PauseState::Resumed;
        self.facts.fatal_violation = None;

        // A new attempt has to meet what the last one has violated.
        if choice == PauseChoice::Retry {
            for violation in &self.facts.violations {
                if violation.is_published && violation.verdict.judgement.verdict == Verdict::Fail {
                    self.checker.resume(violation.verdict.invariant);
                }
            }
        }
    }

    fn start_task(&mut self, index: usize, state: &ClusterState) -> Vec<Event> {
        let planned = self.plan.find_task(index);
        let task = RunningTask {
            index,
            began: state.now,
            began_after_signal: self.facts.first_signal.is_some(),
            intents: planned.map(Task::planned_intents).unwrap_or_default(),
            ..RunningTask::default()
        };
        let events = begin_intents(&task, state, |_| true);
        self.facts.task_times.push((
            index,
            OpenTimeRange {
                start: state.now,
                end: None,
            },
        ));
        self.running_tasks.insert(index, task);
        events
    }

    fn finish_task(&mut self, index: usize, outcome: &Outcome, state: &ClusterState) -> Vec<Event> {
        let Some(task) = self.running_tasks.remove(&index) else {
            return Vec::new();
        };
        self.facts.tasks.push(task.to_facts(outcome, self.programs));
        if let Some((_, time)) = self.facts.task_times.iter_mut().rfind(|it| it.0 == index) {
            time.end = Some(state.now);
        }

        let voters = state.voter_nodes();
        let ends = task.intents.into_iter().map(|intent| Event::IntentEnded {
            begins_cluster: intent.harm.contains(&Harm::SecondCluster)
                && intent
                    .select_nodes(state)
                    .iter()
                    .any(|node| voters.contains(node)),
            source: intent.source,
            node: None,
        });
        ends.collect()
    }

    /// Returns the event that reports it, unless it is intended, a known bug may yet explain it, or the job may yet replace its cluster.
    fn record_violation(
        &mut self,
        violation: InvariantVerdict,
        state: &ClusterState,
    ) -> Option<Event> {
        let mut violation = self.circumstances(state).apply_to(violation);
        let verdict = &violation.verdict;
        if violation.is_intended() {
            self.checker.resume(verdict.invariant);
            // The first one stands for all, which can come with each sample.
            let mut earlier = self.facts.violations.iter();
            if earlier.all(|other| other.verdict.invariant != verdict.invariant) {
                self.facts.violations.push(violation);
            }
            return None;
        }

        let fails = verdict.judgement.verdict == Verdict::Fail;
        let may_be_forgotten = self.is_cluster_older_than_job && !self.stops_tasks(verdict);
        violation.is_published =
            !(may_be_forgotten || (fails && may_be_known_bug(&violation, &self.plan)));
        if violation.is_published && fails && self.stops_tasks(verdict) {
            let name = verdict.judgement.name.to_string();
            self.facts.fatal_violation.get_or_insert(name);
        }

        self.facts.violations.push(violation.clone());
        let published = Some(violation).filter(|it| it.is_published);
        let mut verdicts = rule_now(published.as_slice(), self.circumstances(state));
        verdicts.pop().map(invariant_event)
    }

    fn stops_tasks(&self, violation: &InvariantVerdict) -> bool {
        let mut settings = self.plan.invariants.clone();
        // A command that is stopped would not delete its cluster.
        if self.plan.watch.is_some() {
            settings.fail_fast.get_or_insert(false);
        }

        let is_installer_running = self
            .plan
            .all_tasks()
            .any(|task| task.watches_kubeadm() && self.running_tasks.contains_key(&task.index));
        self.facts.first_signal.is_none()
            && settings.stops_tasks_after(violation.invariant, is_installer_running)
    }
}

/// The events for what a task intends on those of its nodes that `is_new` accepts.
fn begin_intents(
    task: &RunningTask,
    state: &ClusterState,
    is_new: impl Fn(&String) -> bool,
) -> Vec<Event> {
    let mut events = Vec::new();
    for intent in &task.intents {
        let mut nodes = intent.select_nodes(state);
        nodes.retain(&is_new);
        if !nodes.is_empty() {
            events.push(intent.source.clone().begin(nodes, &intent.harm, task.began));
        }
    }
    events
}

pub(super) fn invariant_event(judgement: Judgement) -> Event {
    Event::Judged {
        task_index: INVARIANTS_TASK_INDEX,
        task_name: INVARIANTS_TASK.to_owned(),
        judgement,
    }
}
