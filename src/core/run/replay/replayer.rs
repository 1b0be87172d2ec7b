//! Lets the judge go through a recorded run, and says where it comes to other verdicts than the record has.

use std::path::{Path, PathBuf};

use super::old_record::{OldRecord, assess_late_evidence};
use crate::planner::{PlanOptions, plan_text};
use crate::runner::recorded_result;
use joinder_checks::invariant::{Invariant, Invariants};
use joinder_checks::judge::{CaseResult, CustomPrograms, Judge};
use joinder_checks::plan::{Language, Plan, Step, Task};
use joinder_model::event::{
    CasePlan, CheckId, Event, EventRecord, ExpectationKey, INVARIANTS_TASK_INDEX, Judgement,
    Outcome, TaskPlan, Verdict,
};
use joinder_model::state::{Purpose, RunState};
use joinder_model::workflow::expand::escape_templates;
use joinder_model::workflow::{Problems, to_yaml_compatible_json};

#[cfg(test)]
mod coverage_tests;
#[cfg(test)]
mod damage_tests;
#[cfg(test)]
mod finding_tests;
#[cfg(test)]
mod intent_tests;
#[cfg(test)]
mod probe_tests;
#[cfg(test)]
mod record_fixture;

/// A recorded run, as far as its events were read.
pub struct Replay {
    state: RunState,
    case: Option<ReplayedCase>,
    compares_wording: bool,
}

struct ReplayedCase {
    name: String,
    judge: Judge,
    old_record: Option<OldRecord>,
    /// The verdicts on the whole case: as recorded, and as the judge has published them before the end.
    recorded_verdicts: Vec<Judgement>,
    replayed_verdicts: Vec<Judgement>,
}

impl Default for Replay {
    fn default() -> Self {
        Self {
            state: RunState::only_for(Purpose::Judging),
            case: None,
            compares_wording: false,
        }
    }
}

impl Replay {
    /// A replay that also reports a difference if a verdict is the same, but its explanation is worded differently.
    pub fn comparing_wording() -> Self {
        Self {
            compares_wording: true,
            ..Self::default()
        }
    }

    /// Takes the next event. Returns a sentence for each verdict or result that this version of joinder does not come to.
    pub fn apply(&mut self, entry: &EventRecord) -> Vec<String> {
        match &entry.event {
            Event::CaseStarted { case, .. } => {
                self.state.apply(entry);
                let started = ReplayedCase::start(&entry.event);
                let problem = started.as_ref().err();
                let difference =
                    problem.map(|it| format!("case {case} cannot be judged again: {it}"));
                self.case = started.unwrap_or_default();
                Vec::from_iter(difference)
            }
            Event::Judged {
                task_index: INVARIANTS_TASK_INDEX,
                judgement,
                ..
            } => {
                let case = self.case.iter_mut();
                case.for_each(|case| case.recorded_verdicts.push(judgement.clone()));
                Vec::new()
            }
            Event::Judged {
                task_index,
                judgement,
                ..
            } if matches!(judgement.name, CheckId::Expectation { .. }) => {
                Vec::from_iter(self.compare_expectation(*task_index, judgement))
            }
            Event::CaseFinished { .. } => self.compare_case(&entry.event).unwrap_or_default(),
            // The judge works these out again.
            Event::IntentBegan { source, .. } | Event::IntentEnded { source, .. }
                if source.is_planned() =>
            {
                Vec::new()
            }
            _ => {
                self.feed_judge(entry);
                Vec::new()
            }
        }
    }

    /// Does what the bus does in a live run.
    fn feed_judge(&mut self, entry: &EventRecord) {
        let Some(case) = &mut self.case else {
            return;
        };
        if let Event::Paused {
            task_index: None, ..
        } = entry.event
        {
            for event in case.judge.settle_failures(&self.state.cluster) {
                if let Event::Judged { judgement, .. } = event {
                    case.replayed_verdicts.push(judgement);
                }
            }
        }

        let mut pending = match &case.old_record {
            Some(old) => old.translate(&entry.event, &case.judge.plan, &self.state.cluster),
            None => vec![entry.event.clone()],
        };

        while !pending.is_empty() {
            let event = pending.remove(0);
            let entry = EventRecord { event, ..*entry };
            self.state.apply(&entry);
            for response in case.judge.apply(&entry, &self.state.cluster) {
                match response {
                    Event::Judged { judgement, .. } => case.replayed_verdicts.push(judgement),
                    intent => pending.push(intent),
                }
            }
        }
    }

    fn compare_expectation(&mut self, task_index: usize, recorded: &Judgement) -> Option<String> {
        let Judge {
            plan,
            running_tasks,
            ..
        } = &mut self.case.as_mut()?.judge;
        if let Some(task) = running_tasks.get_mut(&task_index) {
            assess_late_evidence(task, plan, &self.state.cluster);
        }

        let task = self.case.as_ref()?.judge.running_tasks.get(&task_index);
        let assessment = task.and_then(|task| task.assessment.as_ref());
        let replayed = assessment.and_then(|it| find_counterpart(recorded, &it.judgements));
        match replayed {
            Some(replayed) => self.describe_difference(recorded, replayed),
            None => Some(format!(
                "{} has a recorded verdict, but no new one",
                recorded.name
            )),
        }
    }

    /// An old record lacks the verdicts of newer checks, so these only show in the result.
    fn compare_case(&self, case_end: &Event) -> Option<Vec<String>> {
        let case = self.case.as_ref()?;
        let decision = case.judge.decide_case(&self.state.cluster);
        let mut replayed = [&case.replayed_verdicts[..], &decision.case_verdicts].concat();

        let mut differences = Vec::new();
        for recorded in &case.recorded_verdicts {
            let counterpart = find_counterpart(recorded, &replayed);
            differences.extend(counterpart.and_then(|new| self.describe_difference(recorded, new)));
        }
        if case.old_record.is_none() {
            differences.extend(list_missing(&case.recorded_verdicts, &replayed, "new"));
            // A newer invariant finds no evidence in the record.
            replayed.retain(|it| it.verdict != Verdict::NotApplicable);
            differences.extend(list_missing(&replayed, &case.recorded_verdicts, "recorded"));
        }
        differences.extend(case.compare_result(&recorded_result(case_end)?, &decision.result));
        Some(differences)
    }

    fn describe_difference(&self, recorded: &Judgement, replayed: &Judgement) -> Option<String> {
        // What an old record has not collected is not applicable, and those versions had other words for that.
        let is_old = self.case.as_ref()?.old_record.is_some();
        let is_undecided =
            |verdict| matches!(verdict, Verdict::Inconclusive | Verdict::NotApplicable);
        // All versions have recorded each call, so a silence in their records is real.
        let is_of_clients = recorded.name.is_expectation(ExpectationKey::FailedCalls);
        let lacks_evidence = (replayed.verdict == Verdict::Inconclusive && !is_of_clients)
            || (is_undecided(recorded.verdict) && is_undecided(replayed.verdict));

        let has_other_text = self.compares_wording && replayed.actual != recorded.actual;
        // joinder 0.8 did not judge it in a watched job.
        let is_new_pass = recorded.name.is_invariant("promoted")
            && (recorded.verdict, replayed.verdict) == (Verdict::NotApplicable, Verdict::Pass);
        let differs = (replayed.verdict != recorded.verdict && !is_new_pass) || has_other_text;
        (differs && !(is_old && lacks_evidence)).then(|| {
            format!(
                "{} was {:?} ({}), and is now {:?} ({})",
                recorded.name, recorded.verdict, recorded.actual, replayed.verdict, replayed.actual
            )
        })
    }
}

impl ReplayedCase {
    /// `None` if the record does not say enough about the case, as for one that has no file.
    fn start(case_start: &Event) -> Result<Option<Self>, Problems> {
        let Event::CaseStarted {
            case,
            language,
            file,
            tasks,
            etcd,
            plan: recorded,
            ..
        } = case_start
        else {
            return Ok(None);
        };

        // Its invariants only warned, so no verdict of today is comparable.
        if recorded
            .watch
            .iter()
            .any(|watch| watch.job.is_none() && !watch.is_enforced)
        {
            return Ok(None);
        }

        let plan = match language {
            1 => recorded
                .has_intents
                .then(|| plan_kinder_case(recorded, tasks)),
            _ => plan_stored_workflow(recorded, Path::new(file))?,
        };
        let Some(mut plan) = plan else {
            return Ok(None);
        };
        plan.watch.clone_from(&recorded.watch);
        if !recorded.has_intents {
            plan.invariants.off.push(Invariant::NoEtcdCrash);
        }

        Ok(Some(Self {
            name: case.clone(),
            judge: Judge::new(plan, CustomPrograms::of_record(recorded)),
            old_record: (!recorded.has_intents).then(|| OldRecord { etcd: etcd.clone() }),
            recorded_verdicts: Vec::new(),
            replayed_verdicts: Vec::new(),
        }))
    }

    fn compare_result(&self, recorded: &CaseResult, replayed: &CaseResult) -> Option<String> {
        let (before, now) = (describe_result(recorded), describe_result(replayed));
        // An old record does not say when a signal came.
        let mut tasks = self.judge.facts.tasks.iter();
        let was_interrupted = recorded.stopped
            || (recorded.first_failure.is_none()
                && tasks.any(|task| task.step.outcome == Outcome::Stopped));
        let has_only_lost_evidence =
            recorded.first_failure.is_none() && replayed.first_failure.is_none();
        if before == now
            || (self.old_record.is_some() && (was_interrupted || has_only_lost_evidence))
        {
            return None;
        }

        let cause = match &replayed.first_failure {
            Some(failure) => format!(", because of \"{}\"", CheckId::parse(failure)),
            None => String::new(),
        };
        let name = &self.name;
        Some(format!("case {name} was {before}, and is now {now}{cause}"))
    }
}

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
    let parser_for_kinder_format = None;
    // Its templates are filled in already, so any braces are text.
    let text = escape_templates(&to_yaml_compatible_json(&recorded.plannable_workflow()));
    let loaded = plan_text(file, &text, &options, parser_for_kinder_format)?;
    Ok(loaded.plans.into_iter().next())
}

/// kinder's files are not stored. The judge only needs to know their tasks by name, and whose errors are ignored.
fn plan_kinder_case(recorded: &CasePlan, tasks: &[TaskPlan]) -> Plan {
    let to_task = |task: &TaskPlan| Task {
        index: task.index,
        ignore_error: task.ignore_error,
        ..Task::new(&task.name, Step::Expect)
    };
    Plan {
        language: Language::V1 {
            artifacts: PathBuf::new(),
        },
        invariants: match recorded.watch {
            Some(_) => Invariants::of_kinder_workflow(),
            None => Invariants::none(),
        },
        tasks: tasks.iter().map(to_task).collect(),
        ..Plan::default()
    }
}

/// Several verdicts can have one name. The best one has the same expected value, the same result, and the same text.
fn find_counterpart<'a>(recorded: &Judgement, replayed: &'a [Judgement]) -> Option<&'a Judgement> {
    let candidates = replayed.iter().filter(|new| new.name == recorded.name);
    candidates.min_by_key(|new| {
        (
            new.expected != recorded.expected,
            new.verdict != recorded.verdict,
            new.actual != recorded.actual,
        )
    })
}

/// Names those of the `verdicts` that have no counterpart among the `others`, which are of this kind.
fn list_missing(verdicts: &[Judgement], others: &[Judgement], kind: &str) -> Vec<String> {
    verdicts
        .iter()
        .filter(|verdict| find_counterpart(verdict, others).is_none())
        .map(|verdict| format!("{} has no {kind} verdict", verdict.name))
        .collect()
}

fn describe_result(result: &CaseResult) -> &'static str {
    if result.first_failure.is_some() {
        "failed"
    } else if result.stopped {
        "stopped"
    } else if result.inconclusive {
        "inconclusive"
    } else {
        "passed"
    }
}
