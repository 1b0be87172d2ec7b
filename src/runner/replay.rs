//! Judges and decides a recorded run again, from its events alone.

use std::collections::BTreeMap;
use std::path::Path;

use super::decision::{CaseResult, decide};
use super::facts::{CaseFacts, OwnPrograms, StepEnd, TaskFacts};
use crate::event::{Entry, Event, Evidence, Judgement, Outcome, StepFailure, Verdict};
use crate::expect::{Assessment, Expectations, FailedPart, KNOWN_BAD, Seen, Window};
use crate::invariant::Invariance;
use crate::plan::{Plan, Request, plans_of_text};
use crate::state::{ClusterState, State};

/// A recorded run, as far as its events were read.
#[derive(Default)]
pub struct Replay {
    state: State,
    case: Option<Case>,
    compares_words: bool,
}

impl Replay {
    /// A replay for which other words for the same verdict are a difference too.
    pub fn word_for_word() -> Self {
        Self {
            compares_words: true,
            ..Self::default()
        }
    }

    /// Takes the next event. If it is a verdict or the result of a case, and this version of joinder reaches another one, returns the
    /// difference. Verdicts on faults are taken as they were recorded: their proofs were read in the nodes.
    pub fn apply(&mut self, entry: &Entry) -> Option<String> {
        self.state.apply(entry);
        if let Event::CaseStarted { case, .. } = &entry.event {
            self.case = None;
            match Case::begin(entry, self.compares_words) {
                Ok(case) => self.case = case,
                Err(why) => return Some(format!("case {case} cannot be judged again: {why}")),
            }
        }
        self.case.as_mut()?.apply(entry, &self.state.cluster)
    }
}

/// A case that is being judged again.
struct Case {
    name: String,
    plan: Plan,
    /// The version of etcd at its start.
    etcd: Option<String>,
    own_programs: OwnPrograms,
    /// Was it recorded by a version that did not tell missing evidence from evidence that is not collected?
    is_old_record: bool,
    compares_words: bool,
    /// The tasks that have started and not ended, by index.
    running: BTreeMap<usize, RunningTask>,
    /// Invariants that are not violated yet; `None` once the case has ended.
    invariants: Option<Invariance>,
    facts: CaseFacts,
}

/// The evidence for a task, and the verdicts that follow from it.
#[derive(Default)]
struct RunningTask {
    evidence: Vec<Evidence>,
    /// How many pieces of evidence the assessment is based on.
    assessed: usize,
    assessment: Option<Assessment>,
    faults: Vec<Judgement>,
}

impl Case {
    /// Begins to judge a recorded case. `None` if it has no expectations: it ran without a workflow file, or with one in kinder's language.
    fn begin(entry: &Entry, compares_words: bool) -> Result<Option<Self>, String> {
        let Event::CaseStarted {
            case,
            plan: recorded,
            file,
            etcd,
            ..
        } = &entry.event
        else {
            return Ok(None);
        };
        if recorded.workflow.is_null() {
            return Ok(None);
        }
        let request = Request {
            name: Some(recorded.cluster.clone()),
            ..Request::default()
        };
        let loaded = plans_of_text(Path::new(file), &recorded.workflow_text(), &request, None)
            .map_err(|problems| problems.to_string())?;

        let is_own = |program: &str| {
            recorded.own_image || recorded.replaced.iter().any(|replaced| replaced == program)
        };
        Ok(loaded.plans.into_iter().next().map(|plan| Self {
            name: case.clone(),
            invariants: Some(Invariance::new(&plan.invariants, plan.setup())),
            plan,
            etcd: Some(etcd.clone()).filter(|version| !version.is_empty()),
            own_programs: OwnPrograms {
                kubeadm: is_own("kubeadm"),
                etcd: is_own("etcd"),
            },
            is_old_record: !recorded.requires_evidence,
            compares_words,
            running: BTreeMap::new(),
            facts: CaseFacts::default(),
        }))
    }

    fn apply(&mut self, entry: &Entry, state: &ClusterState) -> Option<String> {
        match &entry.event {
            Event::TaskStarted { index, .. } => {
                drop(self.running.insert(*index, RunningTask::default()))
            }
            Event::Evidence { index, evidence } => self.add_evidence(*index, evidence, state),
            Event::Judged {
                index: 0,
                judgement,
                ..
            } => return self.compare_invariant(judgement, state),
            Event::Judged {
                index, judgement, ..
            } => return self.compare_task_verdict(*index, judgement, state),
            Event::TaskFinished { index, outcome, .. } => self.end_task(*index, outcome),
            Event::CaseFinished {
                failed,
                inconclusive,
                left,
                stopped,
                ..
            } => {
                let recorded = CaseResult {
                    failed: failed.clone(),
                    inconclusive: *inconclusive,
                    left: *left,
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
        self.running
            .entry(index)
            .or_default()
            .evidence
            .push(evidence.clone());
        let has_expectations = self
            .plan
            .all_tasks()
            .any(|task| task.index == index && !task.expect.is_empty());
        match evidence {
            Evidence::Window { only: None, .. } => self.assess(index, state),
            // a task that expects nothing may have no window
            Evidence::Step { .. } if !has_expectations => self.assess(index, state),
            _ => {}
        }
    }

    /// Judges a task by its evidence so far.
    fn assess(&mut self, index: usize, state: &ClusterState) {
        let Some(task) = self.running.get_mut(&index) else {
            return;
        };
        let Some(planned) = self.plan.all_tasks().find(|task| task.index == index) else {
            return;
        };
        let Some(Evidence::Step {
            began,
            ended,
            kubernetes,
            etcd,
            ..
        }) = task.step()
        else {
            return;
        };

        let window_end = task
            .evidence
            .iter()
            .rev()
            .find_map(|evidence| match evidence {
                Evidence::Window { only: None, to } => Some(*to),
                _ => None,
            });
        let assessment = planned.expect.assess(&Seen {
            state,
            topology: &self.plan.topology,
            versions: (
                kubernetes.as_deref(),
                etcd.as_deref().or(self.etcd.as_deref()),
            ),
            window: Window {
                from: *began,
                to: window_end.unwrap_or(*ended),
            },
            ended: *ended,
            evidence: &task.evidence,
        });
        task.assessment = Some(keep_earlier_passes(task.assessment.take(), assessment));
        task.assessed = task.evidence.len();
    }

    fn compare_task_verdict(
        &mut self,
        index: usize,
        recorded: &Judgement,
        state: &ClusterState,
    ) -> Option<String> {
        // these follow from the others, and show in the result of the case
        if recorded.name.starts_with(KNOWN_BAD) {
            return None;
        }
        // a record may have more evidence after the end of the window
        if self
            .running
            .get(&index)
            .is_some_and(|task| task.assessed < task.evidence.len())
        {
            self.assess(index, state);
        }

        let Some(task) = self.running.get_mut(&index) else {
            self.facts.standing_faults.push((index, recorded.clone()));
            return None;
        };
        if !Expectations::KEYS.contains(&recorded.key()) {
            task.faults.push(recorded.clone());
            return None;
        }
        let namesakes = task
            .assessment
            .iter()
            .flat_map(|assessment| &assessment.judgements)
            .filter(|again| again.name == recorded.name);
        // `calls` gives several verdicts with one name
        match namesakes.min_by_key(|again| {
            (
                again.wanted != recorded.wanted,
                again.verdict != recorded.verdict,
            )
        }) {
            Some(again) => difference(recorded, again, self.compares_words),
            None => Some(format!(
                "{} has a recorded verdict, but no new one",
                recorded.name
            )),
        }
    }

    fn end_task(&mut self, index: usize, outcome: &Outcome) {
        let Some(task) = self.running.remove(&index) else {
            return;
        };
        let mut step = StepEnd::from(outcome.clone());
        let mut builds = self.own_programs.builds(None, self.etcd.as_deref());
        if let Some(Evidence::Step {
            failed_joins,
            failures,
            kubernetes,
            etcd,
            ..
        }) = task.step().filter(|_| *outcome != Outcome::Stopped)
        {
            builds = self.own_programs.builds(
                kubernetes.as_deref(),
                etcd.as_deref().or(self.etcd.as_deref()),
            );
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
            faults: task.faults,
        });
    }

    fn compare_invariant(&mut self, recorded: &Judgement, state: &ClusterState) -> Option<String> {
        let is_it = |again: &Judgement| again.name == recorded.name;
        // the first one that was not violated: the case has ended
        if !self
            .facts
            .invariants
            .iter()
            .any(|again| is_it(&again.judgement))
        {
            self.end_invariants(state);
        }

        let again = self
            .facts
            .invariants
            .iter()
            .map(|again| &again.judgement)
            .find(|again| is_it(again))?;
        let recorded = if self.is_old_record {
            recorded.clone().of_old_record()
        } else {
            recorded.clone()
        };
        // whether a violation is known shows in the result of the case
        difference(&recorded, again, self.compares_words)
            .filter(|_| (recorded.verdict, again.verdict) != (Verdict::Known, Verdict::Fail))
    }

    fn end_invariants(&mut self, state: &ClusterState) {
        for mut verdict in self
            .invariants
            .take()
            .into_iter()
            .flat_map(|unbroken| unbroken.end(state))
        {
            if self.is_old_record {
                verdict.judgement = verdict.judgement.of_old_record();
            }
            self.facts.invariants.push(verdict);
        }
    }

    /// Decides the case again. One that a signal has stopped has no result.
    fn compare_result(&mut self, recorded: &CaseResult, state: &ClusterState) -> Option<String> {
        let was_stopped = |task: &TaskFacts| task.step.outcome == Outcome::Stopped;
        if recorded.stopped || recorded.failed.is_none() && self.facts.tasks.iter().any(was_stopped)
        {
            return None;
        }

        self.end_invariants(state);
        let again = decide(&self.plan, &self.facts).result;
        let cause = again
            .failed
            .as_ref()
            .map(|failed| format!(", because of {failed:?}"))
            .unwrap_or_default();
        let [before, now] = [recorded, &again].map(describe);
        (before != now).then(|| format!("case {} was {before}, and is now {now}{cause}", self.name))
    }
}

impl RunningTask {
    fn step(&self) -> Option<&Evidence> {
        self.evidence
            .iter()
            .find(|evidence| matches!(evidence, Evidence::Step { .. }))
    }
}

/// A record may have more evidence after the end of the window. An expectation that had passed by then stays passed, except
/// `staleReads`, which counts the reads made for it.
fn keep_earlier_passes(earlier: Option<Assessment>, mut assessment: Assessment) -> Assessment {
    let earlier = earlier.into_iter().flat_map(|earlier| earlier.judgements);
    for passed in earlier
        .filter(|judgement| judgement.verdict == Verdict::Pass && judgement.name != "staleReads")
    {
        if let Some(later) = assessment
            .judgements
            .iter_mut()
            .find(|later| later.name == passed.name && later.wanted == passed.wanted)
        {
            *later = passed;
        }
    }

    let still_fails = |key| {
        assessment
            .judgements
            .iter()
            .any(|judgement| judgement.key() == key && judgement.verdict == Verdict::Fail)
    };
    assessment
        .failures
        .retain(|failure| matches!(failure.part, FailedPart::Expectation(key) if still_fails(key)));
    assessment
}

/// Events of joinder 0.2.0 and older have one error for all failed joins of a step: each of their nodes gets it.
fn split_failed_joins(step: &mut StepEnd, assessment: &Assessment) {
    if let Some(reason) = step
        .outcome
        .reason()
        .filter(|_| step.failed_joins == Some(assessment.residues.len()))
    {
        step.failures = assessment
            .residues
            .keys()
            .map(|node| StepFailure {
                node: Some(node.clone()),
                reason: reason.clone(),
            })
            .collect();
    }
}

fn describe(result: &CaseResult) -> &'static str {
    match result {
        CaseResult {
            failed: Some(_), ..
        } => "failed",
        CaseResult {
            inconclusive: true, ..
        } => "inconclusive",
        _ => "passed",
    }
}

/// How the new verdict differs from the recorded one.
fn difference(recorded: &Judgement, again: &Judgement, compares_words: bool) -> Option<String> {
    let Judgement {
        name, verdict, saw, ..
    } = recorded;
    // old records give the reasons for "not applicable" in terms of missing evidence
    let is_reworded = again.saw != *saw && *verdict != Verdict::NotApplicable;
    let differs = again.verdict != *verdict || compares_words && is_reworded;
    differs.then(|| {
        format!(
            "{name} was {verdict:?} ({saw}), and is now {:?} ({})",
            again.verdict, again.saw
        )
    })
}
