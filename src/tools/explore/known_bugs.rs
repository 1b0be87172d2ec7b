//! Recognizes findings for which there is a workflow in `bugs/`. The search itself never looks at these.

use std::path::Path;

use super::baseline::Baseline;
use super::explored_task::Subject;
use super::fault_trials::FaultKind;
use super::finding::Suspect;
use super::point::{CallPoint, Point};
use super::symptom::{Severity, Symptom};
use joinder_agent::CallAction;
use joinder_checks::expect::{Build, Builds, FailedPart, FailedTask, Failure, KnownBad, Residues};
use joinder_checks::plan::{Plan, Step};
use joinder_model::event::Verdict;
use joinder_model::event::cluster_facts::ETCD;
use joinder_model::workflow::Residue;
use joinder_run::planner::{PlanOptions, plan_text};
use joinder_run::runner::list_examples;
use joinder_steps::fault::{Fault, TriggerCause};
use joinder_steps::step::ExecCommand;

// Where kubeadm reports success, a workflow in `bugs/` finds the damage with a script. These are their messages.
const MEMBER_IS_KEPT: &str = "the member is still in the list";
const COREDNS_IS_NOT_UPDATED: &str = "half migrated";

/// A bug that one disturbed call shows.
pub(super) struct KnownBug {
    /// Its example, such as `bugs/list-answer-lost`.
    pub(super) workflow: String,
    command: String,
    fault: Fault,
    entries: Vec<KnownBad>,
}

/// Loads the known bugs from the built-in workflows in `bugs/`. A workflow that cannot be planned is skipped.
pub(super) fn load_known_bugs() -> Vec<KnownBug> {
    let mut bugs = Vec::new();
    for example in list_examples() {
        if !example.name.starts_with("bugs/") {
            continue;
        }
        let path = Path::new(&example.name);
        let kinder_language = None;
        let Ok(file) = plan_text(
            path,
            &example.text,
            &PlanOptions::default(),
            kinder_language,
        ) else {
            continue;
        };
        for plan in &file.plans {
            bugs.extend(KnownBug::from_plan(&example.name, plan));
        }
    }
    bugs
}

impl KnownBug {
    /// Makes a known bug from one plan of a workflow in `bugs/`. Returns `None` unless the plan has exactly one fault.
    fn from_plan(workflow: &str, plan: &Plan) -> Option<Self> {
        let with_faults: Vec<_> = plan
            .all_tasks()
            .filter(|task| !task.faults.is_empty())
            .collect();
        let [task] = with_faults.as_slice() else {
            return None;
        };
        let [fault] = task.faults.as_slice() else {
            return None;
        };

        Some(Self {
            workflow: workflow.to_owned(),
            command: kubeadm_command(&task.step).to_owned(),
            fault: fault.clone(),
            entries: plan.known_bad.clone(),
        })
    }

    /// Whether this known bug explains a failed trial: both disturb the same call of the same kubeadm command, the
    /// bug is in the version that has run, and the trial has its symptom.
    pub(super) fn explains(
        &self,
        suspect: &Suspect<'_>,
        subject: &Subject,
        baseline: &Baseline,
    ) -> bool {
        let fault = &suspect.trial.fault;
        let Point::Call(disturbed_call) = &fault.point else {
            return false;
        };
        // Only bugs in the handling of one failed call are recognized, and a killed kubeadm handles nothing.
        if fault.kind.ends_kubeadm() || suspect.trial.is_combination() {
            return false;
        }

        self.disturbs_one_call()
            && self.command == kubeadm_command(&subject.step)
            && self.selected_call(&baseline.calls, &disturbed_call.node) == Some(disturbed_call)
            && self.has_symptom(suspect.symptom, &disturbed_call.node, &baseline.kubernetes)
    }

    fn disturbs_one_call(&self) -> bool {
        self.fault
            .call_disturbance()
            .is_some_and(|disturbance| disturbance.times == 1)
    }

    /// Whether `joinder run` would accept this symptom of `node` as the workflow's known failure.
    fn has_symptom(&self, symptom: &Symptom, node: &str, kubernetes: &str) -> bool {
        let residue = find_residue(symptom, node);
        let Some(text) = describe_as_workflow_would(symptom, residue) else {
            return false;
        };
        let failures = [Failure {
            part: FailedPart::Step,
            node: Some(node.to_owned()),
            text: text.to_owned(),
        }];
        let residues = Residues::from([(node.to_owned(), Ok(residue))]);
        let builds = Builds {
            kubeadm: Build::Release(kubernetes.to_owned()),
            etcd: Build::Unknown,
        };

        self.entries.iter().any(|entry| {
            let task = FailedTask {
                name: &entry.fails.step,
                failures: &failures,
                residues: &residues,
                expectation_count: 0,
            };
            task.explain(&self.entries, &builds).verdict == Verdict::KnownFailure
                && symptom.damage.iter().all(|kind| entry.names_damage(*kind))
        })
    }

    /// Returns whether this bug's workflow disturbs its call in the way that `kind` does: by dropping the answer, or by
    /// refusing the call.
    pub(super) fn has_fault(&self, kind: FaultKind) -> bool {
        let Some(disturbance) = self.fault.call_disturbance() else {
            return false;
        };
        match kind {
            FaultKind::LostAnswer => matches!(disturbance.action, CallAction::DropAnswer),
            FaultKind::Refused => matches!(
                disturbance.action,
                CallAction::Refuse | CallAction::RefuseWith { .. }
            ),
            _ => false,
        }
    }

    /// Finds the call at which this bug's fault would be triggered, among the `calls` that `node` makes in a good run.
    /// A trigger says, for example: the second `MemberList` since `MemberAdd`.
    fn selected_call<'a>(&self, calls: &'a [CallPoint], node: &str) -> Option<&'a CallPoint> {
        let trigger = &self.fault.on;
        let Some(TriggerCause::Call(selector)) = &trigger.cause else {
            return None;
        };

        let mut candidates: Vec<&CallPoint> =
            calls.iter().filter(|call| call.node == node).collect();
        if let Some(since) = &trigger.since {
            // The trigger only counts the calls after the first one that `since` selects.
            let since_index = candidates.iter().position(|call| call.matches(since))?;
            candidates = candidates.split_off(since_index + 1);
        }
        candidates.retain(|call| call.matches(selector));

        // `nth` counts from 1.
        let index = trigger.nth.map_or(0, |nth| nth.get() as usize - 1);
        candidates.get(index).copied()
    }
}

/// The error with which a workflow in `bugs/` reports this symptom. `None` if there is no such error.
fn describe_as_workflow_would(symptom: &Symptom, residue: Residue) -> Option<&str> {
    let skips_deployment = symptom
        .missing_writes
        .iter()
        .any(|write| write.contains("deployments"));
    match symptom.severity {
        Severity::CleanFailure | Severity::FailureWithRemains => symptom.error.as_deref(),
        Severity::LostQuorum if symptom.error.is_none() => Some(MEMBER_IS_KEPT),
        Severity::FalseSuccess if residue == Residue::Voter => Some(MEMBER_IS_KEPT),
        Severity::FalseSuccess if skips_deployment => Some(COREDNS_IS_NOT_UPDATED),
        Severity::LostData | Severity::LostQuorum | Severity::FalseSuccess => None,
    }
}

/// The member of `node` that should not be in etcd's list.
fn find_residue(symptom: &Symptom, node: &str) -> Residue {
    let prefix = format!("{node} is a ");
    let role = symptom
        .differences
        .iter()
        .filter(|difference| difference.source == ETCD && !difference.is_missing)
        .find_map(|difference| difference.fact.strip_prefix(&prefix));
    match role {
        None => Residue::None,
        Some("learner") => Residue::NamedLearner,
        Some("learner that has not started") => Residue::UnnamedLearner,
        Some(_) => Residue::Voter,
    }
}

/// Returns the kubeadm command that a step runs: `reset`, for example, both for the step `reset` and for an `exec` of
/// `kubeadm reset`.
fn kubeadm_command(step: &Step) -> &str {
    if let Step::Exec(exec) = step
        && let ExecCommand::Command(words) = &exec.command
        && let [program, command, ..] = words.as_slice()
        && program == "kubeadm"
    {
        return command;
    }
    step.key()
}
