//! Judges and decides a recorded run again, from its events alone.

use std::collections::BTreeMap;
use std::path::Path;

use super::decision::{CaseResult, decide_case, find_task};
use super::facts::{CaseFacts, OwnPrograms, StandingFault, StepResult, TaskFacts};
use super::invariants::INVARIANT_TASK_INDEX;
use crate::event::{
    CasePlan, Event, EventRecord, Evidence, Judgement, Outcome, StepFailure, Verdict,
};
use crate::expect::{
    Assessment, Expectations, FailedPart, JudgeContext, KNOWN_BAD_PREFIX, TaskWindow,
};
use crate::invariant::InvariantChecker;
use crate::plan::{Plan, PlanOptions, plan_text};
use crate::state::{ClusterState, RunState};
use crate::sys::clock::Stamp;
use crate::workflow::Problems;

/// A recorded run, as far as its events were read.
#[derive(Default)]
pub struct Replay {
    state: RunState,
    case: Option<ReplayedCase>,
    compares_wording: bool,
}

impl Replay {
    /// A replay for which other words for the same verdict are a difference too.
    pub fn comparing_wording() -> Self {
        Self {
            compares_wording: true,
            ..Self::default()
        }
    }

    /// Takes the next event. If it is a verdict or the result of a case, and this version of joinder reaches another one, returns the
    /// difference. Verdicts on faults are taken as they were recorded: their proofs were read in the nodes.
    pub fn apply(&mut self, entry: &EventRecord) -> Option<String> {
        self.state.apply(entry);

        if let Event::CaseStarted {
            case: name,
            plan: recorded,
            file,
            etcd,
            ..
        } = &entry.event
        {
            self.case = None;
            match plan_again(recorded, Path::new(file)) {
                Ok(Some(plan)) => {
                    self.case = Some(ReplayedCase::new(
                        name,
                        plan,
                        recorded,
                        etcd,
                        self.compares_wording,
                    ));
                }
                Ok(None) => {}
                Err(problems) => {
                    return Some(format!("case {name} cannot be judged again: {problems}"));
                }
            }
        }
        self.case.as_mut()?.apply(entry, &self.state.cluster)
    }
}

/// `None` if the case has no expectations: it ran without a workflow file, or with one in kinder's language.
fn plan_again(recorded: &CasePlan, file: &Path) -> Result<Option<Plan>, Problems> {
    if recorded.workflow.is_null() {
        return Ok(None);
    }

    let request = PlanOptions {
        cluster_name: Some(recorded.cluster.clone()),
        ..PlanOptions::default()
    };
    let loaded = plan_text(file, &recorded.workflow_text(), &request, None)?;
    Ok(loaded.plans.into_iter().next())
}

/// A case that is being judged again.
struct ReplayedCase {
    name: String,
    plan: Plan,
    /// The version of etcd at its start.
    initial_etcd: Option<String>,
    own_programs: OwnPrograms,
    /// Was it recorded by a version that did not tell missing evidence from evidence that is not collected?
    is_old_record: bool,
    compares_wording: bool,
    /// The tasks that have started and not ended, by index.
    running_tasks: BTreeMap<usize, ReplayedTask>,
    /// Invariants that are not violated yet; `None` once the case has ended.
    invariants: Option<InvariantChecker>,
    facts: CaseFacts,
}

impl ReplayedCase {
    fn new(
        name: &str,
        plan: Plan,
        recorded: &CasePlan,
        etcd: &str,
        compares_wording: bool,
    ) -> Self {
        Self {
            name: name.to_owned(),
            invariants: Some(InvariantChecker::new(&plan.invariants, plan.case_setup())),
            plan,
            initial_etcd: if etcd.is_empty() {
                None
            } else {
                Some(etcd.to_owned())
            },
            own_programs: OwnPrograms {
                kubeadm: is_own_program(recorded, "kubeadm"),
                etcd: is_own_program(recorded, "etcd"),
            },
            is_old_record: !recorded.requires_evidence,
            compares_wording,
            running_tasks: BTreeMap::new(),
            facts: CaseFacts::default(),
        }
    }

    fn apply(&mut self, entry: &EventRecord, state: &ClusterState) -> Option<String> {
        match &entry.event {
            Event::TaskStarted { index, .. } => {
                self.running_tasks.insert(*index, ReplayedTask::default());
            }
            Event::Evidence {
                task_index: index,
                evidence,
            } => self.add_evidence(*index, evidence, state),
            Event::TaskFinished { index, outcome, .. } => self.finish_task(*index, outcome),
            Event::Judged {
                task_index: INVARIANT_TASK_INDEX,
                judgement,
                ..
            } => return self.compare_invariant(judgement, state),
            Event::Judged {
                task_index: index,
                judgement,
                ..
            } => return self.compare_task_verdict(*index, judgement, state),
            Event::CaseFinished {
                failed_task: failed,
                inconclusive,
                has_leftovers: left,
                stopped,
                ..
            } => {
                let recorded = CaseResult {
                    first_failure: failed.clone(),
                    inconclusive: *inconclusive,
                    has_leftovers: *left,
                    stopped: *stopped,
                };
                return self.compare_result(&recorded, state);
            }
            _ => {}
        }

        if let Some(invariants) = &mut self.invariants {
            self.facts.invariants.extend(invariants.apply(entry, state));
        }
        None
    }

    fn add_evidence(&mut self, index: usize, evidence: &Evidence, state: &ClusterState) {
        let task = self.running_tasks.entry(index).or_default();
        task.evidence.push(evidence.clone());

        let has_expectations =
            find_task(&self.plan, index).is_some_and(|task| !task.expect.is_empty());
        match evidence {
            Evidence::Window { only_for: None, .. } => self.assess_task(index, state),
            // a task that expects nothing may have no window
            Evidence::StepEnded { .. } if !has_expectations => self.assess_task(index, state),
            _ => {}
        }
    }

    /// Judges a task by its evidence so far.
    fn assess_task(&mut self, index: usize, state: &ClusterState) {
        let Some(task) = self.running_tasks.get_mut(&index) else {
            return;
        };
        let Some(planned) = find_task(&self.plan, index) else {
            return;
        };
        let Some(Evidence::StepEnded {
            began,
            ended,
            kubernetes,
            etcd,
            ..
        }) = task.step_evidence()
        else {
            return;
        };

        let etcd = etcd.as_deref().or(self.initial_etcd.as_deref());
        let assessment = planned.expect.assess(&JudgeContext {
            state,
            topology: &self.plan.topology,
            versions: (kubernetes.as_deref(), etcd),
            window: TaskWindow {
                start: *began,
                end: task.window_end().unwrap_or(*ended),
            },
            step_ended: *ended,
            evidence: &task.evidence,
        });

        task.assessment = Some(keep_earlier_passes(task.assessment.take(), assessment));
        task.assessed_evidence_count = task.evidence.len();
    }

    fn compare_task_verdict(
        &mut self,
        index: usize,
        recorded: &Judgement,
        state: &ClusterState,
    ) -> Option<String> {
        // these follow from the others, and show in the result of the case
        if recorded.name.starts_with(KNOWN_BAD_PREFIX) {
            return None;
        }
        // a record may have more evidence after the end of the window
        if self
            .running_tasks
            .get(&index)
            .is_some_and(ReplayedTask::has_unassessed_evidence)
        {
            self.assess_task(index, state);
        }

        let Some(task) = self.running_tasks.get_mut(&index) else {
            self.facts.standing_faults.push(StandingFault {
                task_index: index,
                judgement: recorded.clone(),
            });
            return None;
        };
        if !Expectations::KEYS.contains(&recorded.key()) {
            task.fault_verdicts.push(recorded.clone());
            return None;
        }

        match task.counterpart_of(recorded) {
            Some(replayed) => describe_difference(recorded, replayed, self.compares_wording),
            None => Some(format!(
                "{} has a recorded verdict, but no new one",
                recorded.name
            )),
        }
    }

    fn finish_task(&mut self, index: usize, outcome: &Outcome) {
        let Some(task) = self.running_tasks.remove(&index) else {
            return;
        };
        let initial_etcd = self.initial_etcd.as_deref();
        let mut step = StepResult::from(outcome.clone());
        let mut builds = self.own_programs.builds(None, initial_etcd);

        if *outcome != Outcome::Stopped
            && let Some(Evidence::StepEnded {
                failed_joins,
                failures,
                kubernetes,
                etcd,
                ..
            }) = task.step_evidence()
        {
            builds = self
                .own_programs
                .builds(kubernetes.as_deref(), etcd.as_deref().or(initial_etcd));
            step.failed_joins = *failed_joins;
            if !failures.is_empty() {
                step.failures.clone_from(failures);
            } else if let Some(assessment) = &task.assessment {
                split_failed_joins(&mut step, assessment);
            }
        }

        self.facts.tasks.push(TaskFacts {
            index,
            step,
            builds,
            assessment: task.assessment,
            fault_verdicts: task.fault_verdicts,
        });
    }

    fn compare_invariant(&mut self, recorded: &Judgement, state: &ClusterState) -> Option<String> {
        // the first one that was not violated: the case has ended
        if self.invariant_judgement(&recorded.name).is_none() {
            self.finish_invariants(state);
        }

        let replayed = self.invariant_judgement(&recorded.name)?;
        let recorded = self.adapt_to_record(recorded.clone());
        // whether a violation is known shows in the result of the case
        if recorded.verdict == Verdict::KnownFailure && replayed.verdict == Verdict::Fail {
            return None;
        }
        describe_difference(&recorded, replayed, self.compares_wording)
    }

    fn invariant_judgement(&self, name: &str) -> Option<&Judgement> {
        self.facts
            .invariants
            .iter()
            .map(|verdict| &verdict.judgement)
            .find(|judgement| judgement.name == name)
    }

    fn adapt_to_record(&self, judgement: Judgement) -> Judgement {
        if self.is_old_record {
            judgement.adjust_for_old_record()
        } else {
            judgement
        }
    }

    fn finish_invariants(&mut self, state: &ClusterState) {
        let Some(invariants) = self.invariants.take() else {
            return;
        };
        for mut verdict in invariants.finish(state) {
            verdict.judgement = self.adapt_to_record(verdict.judgement);
            self.facts.invariants.push(verdict);
        }
    }

    /// Decides the case again. One that a signal has stopped has no result.
    fn compare_result(&mut self, recorded: &CaseResult, state: &ClusterState) -> Option<String> {
        let has_stopped_task = self
            .facts
            .tasks
            .iter()
            .any(|task| task.step.outcome == Outcome::Stopped);
        if recorded.stopped || (recorded.first_failure.is_none() && has_stopped_task) {
            return None;
        }

        self.finish_invariants(state);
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
}

fn is_own_program(recorded: &CasePlan, program: &str) -> bool {
    recorded.has_custom_image
        || recorded
            .replaced_programs
            .iter()
            .any(|replaced| replaced == program)
}

/// The evidence for a task, and the verdicts that follow from it.
#[derive(Default)]
struct ReplayedTask {
    evidence: Vec<Evidence>,
    /// How many pieces of evidence the assessment is based on.
    assessed_evidence_count: usize,
    assessment: Option<Assessment>,
    fault_verdicts: Vec<Judgement>,
}

impl ReplayedTask {
    fn step_evidence(&self) -> Option<&Evidence> {
        self.evidence
            .iter()
            .find(|evidence| matches!(evidence, Evidence::StepEnded { .. }))
    }

    /// The end of the latest window that applies to all expectations.
    fn window_end(&self) -> Option<Stamp> {
        self.evidence
            .iter()
            .rev()
            .find_map(|evidence| match evidence {
                Evidence::Window {
                    only_for: None,
                    end: to,
                } => Some(*to),
                _ => None,
            })
    }

    fn has_unassessed_evidence(&self) -> bool {
        self.assessed_evidence_count < self.evidence.len()
    }

    /// The new judgement that corresponds to a recorded one. `calls` gives several with one name, so the most similar is taken.
    fn counterpart_of(&self, recorded: &Judgement) -> Option<&Judgement> {
        let judgements = &self.assessment.as_ref()?.judgements;
        judgements
            .iter()
            .filter(|replayed| replayed.name == recorded.name)
            .min_by_key(|replayed| {
                (
                    replayed.expected != recorded.expected,
                    replayed.verdict != recorded.verdict,
                )
            })
    }
}

/// A record may have more evidence after the end of the window. An expectation that had passed by then stays passed, except
/// `staleReads`, which counts the reads made for it.
fn keep_earlier_passes(earlier: Option<Assessment>, mut latest: Assessment) -> Assessment {
    for judgement in earlier.unwrap_or_default().judgements {
        if judgement.verdict != Verdict::Pass || judgement.name == "staleReads" {
            continue;
        }
        let counterpart = latest
            .judgements
            .iter_mut()
            .find(|later| later.name == judgement.name && later.expected == judgement.expected);
        if let Some(counterpart) = counterpart {
            *counterpart = judgement;
        }
    }

    latest.failures.retain(|failure| match failure.part {
        FailedPart::Expectation(key) => has_failed(&latest.judgements, key),
        _ => false,
    });
    latest
}

fn has_failed(judgements: &[Judgement], key: &str) -> bool {
    judgements
        .iter()
        .any(|judgement| judgement.key() == key && judgement.verdict == Verdict::Fail)
}

/// Events of joinder 0.2.0 and older have one error for all failed joins of a step: each of their nodes gets it.
fn split_failed_joins(step: &mut StepResult, assessment: &Assessment) {
    if step.failed_joins != Some(assessment.residues.len()) {
        return;
    }
    let Some(reason) = step.outcome.reason() else {
        return;
    };

    let failed_nodes = assessment.residues.keys();
    step.failures = failed_nodes
        .map(|node| StepFailure {
            node: Some(node.clone()),
            reason: reason.clone(),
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

/// How the new verdict differs from the recorded one.
fn describe_difference(
    recorded: &Judgement,
    replayed: &Judgement,
    compares_wording: bool,
) -> Option<String> {
    // old records give the reasons for "not applicable" in terms of missing evidence
    let is_reworded =
        replayed.actual != recorded.actual && recorded.verdict != Verdict::NotApplicable;
    let differs = replayed.verdict != recorded.verdict || (compares_wording && is_reworded);
    if !differs {
        return None;
    }

    Some(format!(
        "{} was {:?} ({}), and is now {:?} ({})",
        recorded.name, recorded.verdict, recorded.actual, replayed.verdict, replayed.actual
    ))
}
