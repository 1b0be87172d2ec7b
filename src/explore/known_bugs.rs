//! Recognizes findings for which there is a workflow in `bugs/`. The search itself never looks at these.

use std::path::Path;

use super::baseline::Baseline;
use super::finding::Suspect;
use super::point::{CallPoint, Point};
use super::subject::Subject;
use super::trial::FaultKind;
use crate::agent::CallAction;
use crate::expect::{Affected, Build, Builds, KnownBad};
use crate::fault::{Fault, TriggerCause};
use crate::plan::{Plan, PlanOptions, Step, plan_text};
use crate::step::ExecCommand;
use crate::workflow::list_examples;

/// A bug that one disturbed call shows.
pub(super) struct KnownBug {
    /// Its example, such as `bugs/list-answer-lost`.
    pub(super) workflow: String,
    command: String,
    fault: Fault,
    entries: Vec<KnownBad>,
}

pub(super) fn load_known_bugs() -> Vec<KnownBug> {
    let mut bugs = Vec::new();
    for example in list_examples()
        .iter()
        .filter(|example| example.name.starts_with("bugs/"))
    {
        let file = plan_text(
            Path::new(&example.name),
            &example.text,
            &PlanOptions::default(),
            None,
        );
        let plans = file.map(|file| file.plans).unwrap_or_default();
        bugs.extend(
            plans
                .iter()
                .filter_map(|plan| KnownBug::from_plan(&example.name, plan)),
        );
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

    /// Whether this version is known to fail when the same call of the same command is disturbed in a similar way.
    pub(super) fn explains(
        &self,
        suspect: &Suspect<'_>,
        subject: &Subject,
        baseline: &Baseline,
    ) -> bool {
        let fault = &suspect.trial.fault;
        let Point::Call(point) = &fault.point else {
            return false;
        };
        let builds = Builds {
            kubeadm: Build::Release(baseline.kubernetes.clone()),
            etcd: Build::Unknown,
        };

        self.command == kubeadm_command(&subject.step)
            && self
                .fault
                .call_disturbance()
                .is_some_and(|disturbance| disturbance.times == 1)
            && !fault.kind.ends_kubeadm()
            && self
                .entries
                .iter()
                .any(|entry| entry.affects(&builds) == Affected::Yes)
            && self.selected_call(&baseline.calls, &point.node) == Some(point)
    }

    /// Returns whether this bug's workflow disturbs its call in the way that `kind` does: by dropping the answer, or by
    /// refusing the call.
    pub(super) fn has_fault(&self, kind: FaultKind) -> bool {
        let action = self
            .fault
            .call_disturbance()
            .map(|disturbance| disturbance.action);
        matches!(
            (action, kind),
            (Some(CallAction::DropAnswer), FaultKind::LostAnswer)
                | (
                    Some(CallAction::Refuse | CallAction::RefuseWith { .. }),
                    FaultKind::Refused
                )
        )
    }

    /// The call of a good run that the workflow's fault would disturb on this node.
    fn selected_call<'a>(&self, calls: &'a [CallPoint], node: &str) -> Option<&'a CallPoint> {
        let trigger = &self.fault.on;
        let Some(TriggerCause::Call(selector)) = &trigger.cause else {
            return None;
        };

        let mut calls = calls.iter().filter(|call| call.node == node);
        if let Some(since) = &trigger.since {
            calls.find(|call| since.name().selects(&call.name()))?;
        }
        let earlier_count = trigger.nth.map_or(0, |nth| nth.get() as usize - 1);
        calls
            .filter(|call| selector.name().selects(&call.name()))
            .nth(earlier_count)
    }
}

/// `reset`, for that step and for an `exec` of `kubeadm reset`.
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
