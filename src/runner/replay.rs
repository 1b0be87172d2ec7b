//! Judges a recorded run again, from its events alone.

use std::collections::BTreeMap;
use std::path::Path;

use super::{Plan, Request, plans_of_text};
use crate::event::{ClusterState, Entry, Event, Evidence, Judgement, State, Verdict};
use crate::expect::{Expectations, Invariance, Seen, Window};

/// A recorded run, as far as its events were read.
#[derive(Default)]
pub struct Replay {
    state: State,
    case: Option<Case>,
}

impl Replay {
    /// Takes the next event. If it is a verdict and this version of joinder reaches another one, returns the difference.
    /// Verdicts on faults and on known failures are not compared.
    pub fn apply(&mut self, entry: &Entry) -> Option<String> {
        self.state.apply(entry);
        if let Event::CaseStarted { case, .. } = &entry.event {
            match Case::begin(entry) {
                Ok(case) => self.case = case,
                Err(why) => return Some(format!("case {case} cannot be judged again: {why}")),
            }
        }
        self.case.as_mut()?.apply(entry, &self.state.cluster)
    }
}

/// A case with its cluster.
struct Case {
    plan: Plan,
    etcd: Option<String>,
    tasks: BTreeMap<usize, Task>,
    /// Invariants that are not violated yet; `None` once the case has ended.
    invariants: Option<Invariance>,
    /// Verdicts on the violated ones.
    judged: Vec<Judgement>,
}

/// The evidence for a task, and the verdicts that follow from it.
#[derive(Default)]
struct Task {
    evidence: Vec<Evidence>,
    /// How many pieces of evidence the verdicts are based on.
    used: usize,
    judged: Vec<Judgement>,
}

impl Case {
    /// Begins to judge a recorded case. `None` if it has no expectations: it ran without a workflow file, or with one in kinder's language.
    fn begin(entry: &Entry) -> Result<Option<Self>, String> {
        let Event::CaseStarted { plan, file, etcd, .. } = &entry.event else { return Ok(None) };
        if plan.workflow.is_null() {
            return Ok(None);
        }
        let request = Request { name: Some(plan.cluster.clone()), ..Request::default() };
        let loaded = plans_of_text(Path::new(file), &plan.workflow_text(), &request, None).map_err(|problems| problems.to_string())?;
        let invariants = |again: &Plan| Invariance::new(&again.invariants, plan.max_learners);
        Ok(loaded.plans.into_iter().next().map(|plan| Self {
            invariants: Some(invariants(&plan)),
            plan,
            etcd: Some(etcd.clone()).filter(|version| !version.is_empty()),
            tasks: BTreeMap::new(),
            judged: Vec::new(),
        }))
    }

    fn apply(&mut self, entry: &Entry, state: &ClusterState) -> Option<String> {
        match &entry.event {
            Event::Evidence { index, evidence } => {
                self.tasks.entry(*index).or_default().evidence.push(evidence.clone());
                if let Evidence::Window { only: None, .. } = evidence {
                    self.judge(*index, state);
                }
            }
            Event::Judged { index: 0, judgement, .. } => {
                // the first one that was not violated: the case has ended
                if !self.judged.iter().any(|judged| judged.name == judgement.name) {
                    let rest = self.invariants.take().into_iter().flat_map(|all| all.end(state));
                    self.judged.extend(rest.map(|(_, judgement)| judgement));
                }
                return difference(&self.judged, judgement);
            }
            Event::Judged { index, judgement, .. } => {
                // earlier versions of joinder collected more evidence after the end of the window
                if self.tasks.get(index).is_none_or(|task| task.used < task.evidence.len()) {
                    self.judge(*index, state);
                }
                return difference(&self.tasks.get(index)?.judged, judgement);
            }
            _ => {}
        }
        let broken = self.invariants.iter_mut().flat_map(|all| all.apply(entry, state));
        self.judged.extend(broken.map(|(_, judgement)| judgement));
        None
    }

    /// Judges a task by its evidence so far.
    fn judge(&mut self, index: usize, state: &ClusterState) {
        let (Some(task), Some(planned)) = (self.tasks.get_mut(&index), self.plan.all_tasks().find(|task| task.index == index)) else {
            return;
        };
        let (mut step, mut end) = (None, None);
        for evidence in &task.evidence {
            match evidence {
                Evidence::Step { began, ended, kubernetes, .. } => step = Some((*began, *ended, kubernetes.as_deref())),
                Evidence::Window { only: None, to } => end = Some(*to),
                _ => {}
            }
        }
        let Some((from, ended, kubernetes)) = step else { return };
        // earlier versions collected more evidence after the end of the window: an expectation that had passed by then stays passed,
        // except `staleReads`, which counts the reads made for it
        task.judged.retain(|judgement| judgement.verdict == Verdict::Pass && judgement.name != "staleReads");
        task.judged.extend(planned.expect.judge(&Seen {
            state,
            topology: &self.plan.topology,
            versions: (kubernetes, self.etcd.as_deref()),
            window: Window { from, to: end.unwrap_or(ended) },
            ended,
            evidence: &task.evidence,
        }));
        task.used = task.evidence.len();
    }
}

/// How the recorded verdict differs from the new one.
fn difference(again: &[Judgement], was: &Judgement) -> Option<String> {
    let Some(again) = again.iter().find(|again| again.name == was.name) else {
        let expected = Expectations::KEYS.contains(&was.key());
        return expected.then(|| format!("{} has a recorded verdict, but no new one", was.name));
    };
    // a violation may be known together with the failure of its case
    let same = again.saw == was.saw && (again.verdict == was.verdict || was.verdict == Verdict::Known);
    (!same).then(|| format!("{} was {:?} ({}), and is now {:?} ({})", was.name, was.verdict, was.saw, again.verdict, again.saw))
}
