//! Judges and decides a recorded run again, from its events alone.

use std::collections::BTreeMap;
use std::path::Path;

use super::case_facts::{CaseFacts, CustomPrograms, StepResult, TaskFacts, UnhealedFault};
use super::decision::{CaseResult, decide_case, find_task};
use super::recording::recorded_result;
use joinder_model::event::{
    CasePlan, CheckId, Event, EventRecord, Evidence, ExpectationKey, INVARIANTS_TASK_INDEX,
    Judgement, Outcome, StepFailure, Verdict,
};
use joinder_model::state::{ClusterState, RunState};
use joinder_model::workflow::Problems;
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;
use joinder_tasks::expect::{Assessment, FailedPart, Failure, JudgeContext, RunningVersions};
use joinder_tasks::invariant::InvariantChecker;
use joinder_tasks::plan::{Plan, PlanOptions, plan_text};

#[cfg(test)]
mod coverage_tests;
#[cfg(test)]
mod damage_tests;

/// A recorded run, as far as its events were read.
#[derive(Default)]
pub struct Replay {
    state: RunState,
    case: Option<ReplayedCase>,
    compares_wording: bool,
}

impl Replay {
    /// A replay that also reports a difference if a verdict is the same, but its explanation is
    /// worded differently.
    pub fn comparing_wording() -> Self {
        Self {
            compares_wording: true,
            ..Self::default()
        }
    }

    /// Takes the next event of a recorded run, which is being judged again. If the event is a verdict or the result of
    /// a case, and this version of joinder comes to another one, returns a sentence about the difference.
    pub fn apply(&mut self, entry: &EventRecord) -> Option<String> {
        self.state.apply(entry);

        if let Event::CaseStarted {
            case: name,
            plan,
            file,
            etcd,
            ..
        } = &entry.event
        {
            let start_result = self.start_case(name, plan, Path::new(file), etcd);
            if let Err(problems) = start_result {
                return Some(format!("case {name} cannot be judged again: {problems}"));
            }
        }

        let case = self.case.as_mut()?;
        case.replay_event(entry, &self.state.cluster)
    }

    /// Prepares to judge the case that starts at this point of the recorded events. If no workflow was stored with it,
    /// there is nothing to judge, and its events are ignored.
    fn start_case(
        &mut self,
        name: &str,
        recorded_plan: &CasePlan,
        file: &Path,
        etcd_version: &str,
    ) -> Result<(), Problems> {
        self.case = None;
        if let Some(plan) = plan_stored_workflow(recorded_plan, file)? {
            let case = ReplayedCase::new(
                name,
                plan,
                recorded_plan,
                etcd_version,
                self.compares_wording,
            );
            self.case = Some(case);
        }
        Ok(())
    }
}

/// Plans the workflow that was stored with the events of a case. Returns `None` if no workflow was stored: the case ran
/// without a workflow file, or with one in the format of the tool kinder.
fn plan_stored_workflow(recorded: &CasePlan, file: &Path) -> Result<Option<Plan>, Problems> {
    if recorded.workflow.is_null() {
        return Ok(None);
    }

    let options = PlanOptions {
        cluster_name: Some(recorded.cluster.clone()),
        fast: recorded.is_fast,
        fast_upgrades: recorded.has_fast_upgrades,
        is_recorded: true,
        ..PlanOptions::default()
    };
    // Only workflows in joinder's own format are stored.
    let parser_for_kinder_format = None;
    let loaded = plan_text(
        file,
        &recorded.workflow_text(),
        &options,
        parser_for_kinder_format,
    )?;
    let plan = loaded.plans.into_iter().next();
    Ok(plan.map(|plan| Plan {
        watch: recorded.watch.clone(),
        ..plan
    }))
}

/// A case that is being judged again.
struct ReplayedCase {
    name: String,
    plan: Plan,
    /// The version of etcd at its start.
    initial_etcd: Option<String>,
    custom_programs: CustomPrograms,
    /// It was recorded by joinder 0.2.0 or older, which collected less evidence.
    is_old_record: bool,
    compares_wording: bool,
    /// The tasks that have started and not ended, by index.
    running_tasks: BTreeMap<usize, ReplayedTask>,
    /// Invariants that are not violated yet; `None` once the case has ended.
    invariant_checker: Option<InvariantChecker>,
    facts: CaseFacts,
}

impl ReplayedCase {
    /// Prepares to judge a recorded case again. `recorded_plan` is what the run has stored about it, and `plan` is its
    /// workflow as planned today. `etcd` is the version that it started with, or empty if that is unknown. With
    /// `compares_wording`, a verdict that is only explained differently counts as changed.
    fn new(
        name: &str,
        plan: Plan,
        recorded_plan: &CasePlan,
        etcd: &str,
        compares_wording: bool,
    ) -> Self {
        Self {
            name: name.to_owned(),
            invariant_checker: Some(InvariantChecker::new(&plan.invariants, plan.case_setup())),
            plan,
            initial_etcd: if etcd.is_empty() {
                None
            } else {
                Some(etcd.to_owned())
            },
            custom_programs: CustomPrograms {
                kubeadm: is_custom_program(recorded_plan, "kubeadm"),
                etcd: is_custom_program(recorded_plan, "etcd"),
            },
            // Old releases did not set this flag, and recorded fewer observations.
            is_old_record: !recorded_plan.requires_evidence,
            compares_wording,
            running_tasks: BTreeMap::new(),
            facts: CaseFacts::default(),
        }
    }

    /// Takes the next event of a recorded case. If it is a verdict or the case's result, and
    /// judging again gives another one, returns a sentence about the difference. Any other event
    /// only updates what is known about the case.
    fn replay_event(&mut self, entry: &EventRecord, state: &ClusterState) -> Option<String> {
        match &entry.event {
            Event::Judged {
                task_index: INVARIANTS_TASK_INDEX,
                judgement,
                ..
            } => self.compare_invariant(judgement, state),
            Event::Judged {
                task_index,
                judgement,
                ..
            } => self.compare_task_verdict(*task_index, judgement, state),
            Event::CaseFinished { .. } => {
                let recorded = recorded_result(&entry.event)?;
                self.compare_result(&recorded, state)
            }
            _ => {
                self.track_tasks_and_invariants(entry, state);
                None
            }
        }
    }

    /// Follows the tasks of a recorded case from their start to their end, and checks the
    /// invariants against the event, as a live run does.
    fn track_tasks_and_invariants(&mut self, entry: &EventRecord, state: &ClusterState) {
        match &entry.event {
            Event::TaskStarted { index, .. } => {
                let task = ReplayedTask {
                    began: entry.time,
                    ..ReplayedTask::default()
                };
                self.running_tasks.insert(*index, task);
            }
            Event::Evidence {
                task_index,
                evidence,
            } => self.add_evidence(*task_index, evidence, state),
            Event::TaskFinished { index, outcome, .. } => {
                // The search for lost writes after a failure has no verdict of its own.
                self.rejudge_if_evidence_was_added(*index, state);
                self.finish_task(*index, outcome);
            }
            Event::ConfigAdapted { adaptation } => {
                self.facts
                    .missing_files
                    .clone_from(&adaptation.missing_files);
            }
            _ => {}
        }

        if let Some(checker) = &mut self.invariant_checker {
            let violations = checker.apply(entry, state);
            self.facts.invariant_verdicts.extend(violations);
        }
    }

    /// Stores a piece of evidence, which is something that the recorded run has observed for the
    /// expectations of a task. If it is the last piece that they need, judges them.
    fn add_evidence(&mut self, task_index: usize, evidence: &Evidence, state: &ClusterState) {
        let task = self.running_tasks.entry(task_index).or_default();
        task.evidence.push(evidence.clone());

        if self.completes_evidence(task_index, evidence) {
            self.assess_task(task_index, state);
        }
    }

    /// Whether `evidence`, an observation of the recorded run, is the last one that this task's expectations need.
    fn completes_evidence(&self, task_index: usize, evidence: &Evidence) -> bool {
        match evidence {
            // This marks the end of the observations for all expectations of the task.
            Evidence::Window { only_for: None, .. } => true,
            // A task without expectations may never get that mark, so the end of its step has to do.
            Evidence::StepEnded { .. } => !self.has_expectations(task_index),
            _ => false,
        }
    }

    fn has_expectations(&self, task_index: usize) -> bool {
        find_task(&self.plan, task_index).is_some_and(|task| !task.expect.is_empty())
    }

    /// Judges the expectations of a recorded task again, by the evidence that was read so far, and
    /// stores the verdicts in the task. Does nothing unless the task is running, is in the plan,
    /// and its step has ended.
    fn assess_task(&mut self, task_index: usize, state: &ClusterState) {
        let Some(task) = self.running_tasks.get_mut(&task_index) else {
            return;
        };
        let Some(planned) = find_task(&self.plan, task_index) else {
            return;
        };
        let Some(step) = task.ended_step() else {
            return;
        };

        let versions = RunningVersions {
            kubernetes: step.versions.kubernetes,
            etcd: step.versions.etcd.or(self.initial_etcd.as_deref()),
        };
        // The expectations are about the time from the step's start until the run stopped observing the cluster for
        // them.
        let window = TimeRange {
            start: step.began,
            end: task.end_of_observation().unwrap_or(step.ended),
        };
        let assessment = planned.expect.assess(&JudgeContext {
            state,
            topology: &self.plan.topology,
            versions,
            window,
            step_ended: step.ended,
            evidence: &task.evidence,
        });

        // A task can be judged several times as more evidence is read. What has passed by then stays passed.
        task.assessment = Some(keep_earlier_passes(task.assessment.take(), assessment));
        task.assessed_evidence_count = task.evidence.len();
    }

    /// Takes a recorded verdict of a task. If it is about an expectation, describes how the new verdict differs from
    /// it, if at all.
    ///
    /// Whether a fault has had its effect was checked in the nodes, which a replay cannot repeat. Such a verdict is
    /// only stored for the result of the case.
    fn compare_task_verdict(
        &mut self,
        task_index: usize,
        recorded: &Judgement,
        state: &ClusterState,
    ) -> Option<String> {
        // Verdicts on known bugs follow from the other verdicts; a change shows in the case's
        // result.
        if matches!(recorded.name, CheckId::KnownBad { .. }) {
            return None;
        }
        self.rejudge_if_evidence_was_added(task_index, state);

        let Some(task) = self.running_tasks.get_mut(&task_index) else {
            // After a task's end, only a fault that has outlived it gets a verdict.
            self.facts.unhealed_faults.push(UnhealedFault {
                task_index,
                judgement: recorded.clone(),
            });
            return None;
        };
        if matches!(recorded.name, CheckId::Expectation { .. }) {
            task.compare_expectation(recorded, self.compares_wording)
        } else {
            task.fault_verdicts.push(recorded.clone());
            None
        }
    }

    /// Judges a running task again if more evidence has come since it was last judged.
    fn rejudge_if_evidence_was_added(&mut self, task_index: usize, state: &ClusterState) {
        let task = self.running_tasks.get(&task_index);
        if task.is_some_and(ReplayedTask::has_unassessed_evidence) {
            self.assess_task(task_index, state);
        }
    }

    /// Moves a recorded task that has ended from the running tasks to the facts by which the case
    /// is decided, as a live run does.
    fn finish_task(&mut self, index: usize, outcome: &Outcome) {
        let Some(task) = self.running_tasks.remove(&index) else {
            return;
        };

        // Known bugs are matched against the versions that ran when the step ended.
        let versions = task.versions_at_step_end(outcome);
        let etcd = versions.etcd.or(self.initial_etcd.as_deref());
        // A program that the user has built is identified as such, and not by its version.
        let running_versions = self.custom_programs.builds(versions.kubernetes, etcd);

        self.facts.tasks.push(TaskFacts {
            index,
            began: task.began,
            step: task.step_result(outcome),
            running_versions,
            assessment: task.assessment,
            fault_verdicts: task.fault_verdicts,
        });
    }

    /// Compares the verdict that a run's record has on an invariant with the one that judging the
    /// events again gives. Describes the difference; `None` if they agree.
    fn compare_invariant(&mut self, recorded: &Judgement, state: &ClusterState) -> Option<String> {
        // A violation is found as soon as it happens. Any other verdict is only given at the end of the case, so if the
        // replay has no verdict yet, the case has ended.
        if self.invariant_judgement(&recorded.name).is_none() {
            self.finish_invariants(state);
        }

        // If there is still no verdict, this version of joinder no longer has the invariant.
        let replayed = self.invariant_judgement(&recorded.name)?;
        let recorded = self.adjust_if_record_is_old(recorded.clone());
        // The replay changes `Fail` to `KnownFailure` only later, when it decides the case, so these two agree.
        if recorded.verdict == Verdict::KnownFailure && replayed.verdict == Verdict::Fail {
            return None;
        }
        describe_difference(&recorded, replayed, self.compares_wording)
    }

    fn invariant_judgement(&self, name: &CheckId) -> Option<&Judgement> {
        self.facts
            .invariant_verdicts
            .iter()
            .map(|verdict| &verdict.judgement)
            .find(|judgement| judgement.name == *name)
    }

    /// In a record of an old joinder, an invariant whose evidence was not collected yet counts as
    /// not applicable. Other records keep the verdict as it is.
    fn adjust_if_record_is_old(&self, judgement: Judgement) -> Judgement {
        if self.is_old_record {
            judgement.adjust_for_old_record()
        } else {
            judgement
        }
    }

    /// Gives the final verdict on each invariant that has not been violated, and adds it to the
    /// facts. Only the first call has an effect.
    fn finish_invariants(&mut self, state: &ClusterState) {
        let Some(checker) = self.invariant_checker.take() else {
            return;
        };
        for mut verdict in checker.finish(state) {
            verdict.judgement = self.adjust_if_record_is_old(verdict.judgement);
            self.facts.invariant_verdicts.push(verdict);
        }
    }

    /// Decides the case again, and describes the difference if the result is not the recorded one.
    /// A case that was stopped by a signal is not compared.
    fn compare_result(&mut self, recorded: &CaseResult, state: &ClusterState) -> Option<String> {
        if self.was_interrupted(recorded) {
            return None;
        }

        self.finish_invariants(state);
        self.facts.record_final_state(state);
        let replayed = decide_case(&self.plan, &self.facts).result;
        let before = describe_result(recorded);
        let now = describe_result(&replayed);
        if before == now {
            return None;
        }

        let cause = match &replayed.first_failure {
            Some(failure) => format!(", because of {failure:?}"),
            None => String::new(),
        };
        Some(format!(
            "case {} was {before}, and is now {now}{cause}",
            self.name
        ))
    }

    /// Whether a signal has ended the recorded case before anything failed. Either its result says
    /// so, or it has no failure but a task that was stopped.
    fn was_interrupted(&self, recorded: &CaseResult) -> bool {
        let has_stopped_task = self
            .facts
            .tasks
            .iter()
            .any(|task| task.step.outcome == Outcome::Stopped);
        recorded.stopped || (recorded.first_failure.is_none() && has_stopped_task)
    }
}

/// Whether the recorded case ran the user's own build of `program`: from a custom image, or in
/// place of the image's program.
fn is_custom_program(recorded: &CasePlan, program: &str) -> bool {
    recorded.has_custom_image
        || recorded
            .replaced_programs
            .iter()
            .any(|replaced| replaced == program)
}

/// What a record says about a task's step that has ended.
struct EndedStep<'a> {
    began: Stamp,
    ended: Stamp,
    versions: RunningVersions<'a>,
    failed_joins: Option<usize>,
    failures: &'a [StepFailure],
}

/// The evidence for a task, and the verdicts that follow from it.
#[derive(Default)]
struct ReplayedTask {
    began: Stamp,
    evidence: Vec<Evidence>,
    /// How many pieces of evidence the assessment is based on.
    assessed_evidence_count: usize,
    assessment: Option<Assessment>,
    fault_verdicts: Vec<Judgement>,
}

impl ReplayedTask {
    fn ended_step(&self) -> Option<EndedStep<'_>> {
        for evidence in &self.evidence {
            if let Evidence::StepEnded {
                began,
                ended,
                kubernetes,
                etcd,
                failed_joins,
                failures,
                ..
            } = evidence
            {
                return Some(EndedStep {
                    began: *began,
                    ended: *ended,
                    versions: RunningVersions {
                        kubernetes: kubernetes.as_deref(),
                        etcd: etcd.as_deref(),
                    },
                    failed_joins: *failed_joins,
                    failures,
                });
            }
        }
        None
    }

    /// Like [`Self::ended_step`], but `None` for a stopped task, whose step's failures the live run did not count.
    fn ended_step_unless_stopped(&self, outcome: &Outcome) -> Option<EndedStep<'_>> {
        if *outcome == Outcome::Stopped {
            None
        } else {
            self.ended_step()
        }
    }

    /// The versions that ran in the nodes when the task's step ended, as far as the evidence tells.
    fn versions_at_step_end(&self, outcome: &Outcome) -> RunningVersions<'_> {
        match self.ended_step_unless_stopped(outcome) {
            Some(step) => step.versions,
            None => RunningVersions::default(),
        }
    }

    /// The result of a recorded task's step: its `outcome`, and which nodes have failed, as far as the record tells.
    fn step_result(&self, outcome: &Outcome) -> StepResult {
        let mut result = StepResult::from(outcome.clone());
        let Some(recorded) = self.ended_step_unless_stopped(outcome) else {
            return result;
        };

        result.failed_joins = recorded.failed_joins;
        if !recorded.failures.is_empty() {
            result.failures = recorded.failures.to_vec();
        } else if let Some(assessment) = &self.assessment {
            // Old records do not list the failures of single nodes. The judged expectations tell which nodes have
            // failed.
            split_failure_by_node(&mut result, assessment);
        }
        result
    }

    /// When the run stopped observing the cluster for this task; `None` if that is not recorded.
    fn end_of_observation(&self) -> Option<Stamp> {
        for evidence in self.evidence.iter().rev() {
            // With `only_for`, the time would apply to a single expectation, and not to the whole task.
            if let Evidence::Window {
                only_for: None,
                end,
            } = evidence
            {
                return Some(*end);
            }
        }
        None
    }

    fn has_unassessed_evidence(&self) -> bool {
        self.assessed_evidence_count < self.evidence.len()
    }

    /// Describes how the new verdict on an expectation differs from the `recorded` one; `None` if
    /// they agree. With `compares_wording`, another explanation is a difference too.
    fn compare_expectation(&self, recorded: &Judgement, compares_wording: bool) -> Option<String> {
        match self.counterpart_of(recorded) {
            Some(replayed) => describe_difference(recorded, replayed, compares_wording),
            None => Some(format!(
                "{} has a recorded verdict, but no new one",
                recorded.name
            )),
        }
    }

    /// Finds the new verdict that corresponds to a recorded one. Returns `None` if no new verdict has its name.
    fn counterpart_of(&self, recorded: &Judgement) -> Option<&Judgement> {
        let mut candidates: Vec<&Judgement> = self.assessment.as_ref()?.judgements.iter().collect();
        candidates.retain(|new| new.name == recorded.name);

        // Several verdicts can have one name. Prefer those with the same expected value, and then the same result.
        prefer(&mut candidates, |new| new.expected == recorded.expected);
        prefer(&mut candidates, |new| new.verdict == recorded.verdict);
        candidates.first().copied()
    }
}

/// Keeps only the preferred candidates, unless no candidate is preferred.
fn prefer(candidates: &mut Vec<&Judgement>, is_preferred: impl Fn(&Judgement) -> bool) {
    if candidates.iter().any(|candidate| is_preferred(candidate)) {
        candidates.retain(|candidate| is_preferred(candidate));
    }
}

/// Combines two rounds of judging a task's expectations. The `latest` results count, except that an `earlier` pass
/// stays if later evidence cannot undo it.
fn keep_earlier_passes(earlier: Option<Assessment>, mut latest: Assessment) -> Assessment {
    let earlier_judgements = earlier.unwrap_or_default().judgements;
    for pass in earlier_judgements.into_iter().filter(is_final_pass) {
        let counterpart = latest
            .judgements
            .iter_mut()
            .find(|judgement| judgement.name == pass.name && judgement.expected == pass.expected);
        if let Some(counterpart) = counterpart {
            *counterpart = pass;
        }
    }

    // Drop the failures of the expectations that now count as passed.
    latest
        .failures
        .retain(|failure| is_of_failed_expectation(failure, &latest.judgements));
    latest
}

/// Whether an expectation has passed, and later evidence cannot change that. The verdict on
/// `staleReads` is never final, because it depends on reads that are made afterwards.
fn is_final_pass(judgement: &Judgement) -> bool {
    judgement.verdict == Verdict::Pass
        && judgement.name != CheckId::from(ExpectationKey::StaleReads)
}

/// Whether `failure` belongs to an expectation that has a failed verdict among `judgements`.
fn is_of_failed_expectation(failure: &Failure, judgements: &[Judgement]) -> bool {
    let FailedPart::Expectation(key) = failure.part else {
        return false;
    };
    judgements
        .iter()
        .any(|judgement| judgement.name.is_expectation(key) && judgement.verdict == Verdict::Fail)
}

/// Records of joinder 0.2.0 and older have only one error for all nodes that failed to join. This gives each of those
/// nodes its own copy of that error in `step`.
fn split_failure_by_node(step: &mut StepResult, assessment: &Assessment) {
    // `residues` has an entry for each node whose join has failed. If their number is not the recorded one, the names
    // cannot be trusted.
    let failed_nodes = assessment.residues.keys();
    if step.failed_joins != Some(failed_nodes.len()) {
        return;
    }
    let Some(reason) = step.outcome.reason() else {
        return;
    };

    step.failures = failed_nodes
        .map(|node| StepFailure {
            is_timeout: false,
            node: Some(node.clone()),
            reason: reason.clone(),
            places: vec![node.clone()],
        })
        .collect();
}

fn describe_result(result: &CaseResult) -> &'static str {
    if result.first_failure.is_some() {
        "failed"
    } else if result.inconclusive {
        "inconclusive"
    } else {
        "passed"
    }
}

/// Says how the new verdict differs from the recorded one; `None` if they agree. With `compares_wording`, their
/// descriptions of what happened (`actual`) must agree too.
fn describe_difference(
    recorded: &Judgement,
    replayed: &Judgement,
    compares_wording: bool,
) -> Option<String> {
    // The reason for "not applicable" is never compared, because old records word it differently.
    let compares_text = compares_wording && recorded.verdict != Verdict::NotApplicable;
    let has_other_text = compares_text && replayed.actual != recorded.actual;
    let has_other_verdict = replayed.verdict != recorded.verdict;

    let differs = has_other_verdict || has_other_text;
    if !differs {
        return None;
    }

    Some(format!(
        "{} was {:?} ({}), and is now {:?} ({})",
        recorded.name, recorded.verdict, recorded.actual, replayed.verdict, replayed.actual
    ))
}
