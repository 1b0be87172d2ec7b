//! Everything that the result of a case depends on. A live run collects it as it goes, and a replay from the events.

use std::collections::BTreeSet;

use joinder_model::event::{
    CheckId, Damage, ExpectationKey, Judgement, MissingFile, Outcome, StepFailure, Verdict,
};
use joinder_model::state::ClusterState;
use joinder_system::clock::Stamp;
use joinder_system::stop::Stop;
use joinder_tasks::expect::{Assessment, Build, Builds};
use joinder_tasks::invariant::InvariantVerdict;

/// What has happened in a case so far.
#[derive(Clone, Debug, Default)]
pub(super) struct CaseFacts {
    /// The tasks that ran, in the order of their ends. Those of a group come before the group.
    pub(super) tasks: Vec<TaskFacts>,
    pub(super) unhealed_faults: Vec<UnhealedFault>,
    /// The invariants that were reported as violated while the tasks ran, in order.
    pub(super) violations_during_tasks: Vec<InvariantVerdict>,
    /// The verdicts on invariants that have waited for the end of the case.
    pub(super) invariant_verdicts: Vec<InvariantVerdict>,
    /// The damage that etcd's members have at the end of the case, whether it is expected or not.
    pub(super) member_damage: Vec<Damage>,
    /// When the whole cluster was reset or deleted node by node.
    pub(super) time_of_teardown: Option<Stamp>,
    /// The nodes whose last `kubeadm join` has exited, and was not killed.
    pub(super) nodes_with_ended_join: BTreeSet<String>,
    /// How many tasks had ended when a signal was noticed.
    pub(super) tasks_before_signal: Option<usize>,
    /// The files for lack of which the cluster went without settings of the user's configuration.
    pub(super) missing_files: Vec<MissingFile>,
    /// Whether something could not be removed.
    pub(super) has_leftovers: bool,
}

impl CaseFacts {
    pub(super) fn record_final_state(&mut self, state: &ClusterState) {
        self.member_damage = state.find_member_damage();
        self.time_of_teardown = state.time_of_teardown();

        for (name, node) in &state.nodes {
            let last_join = node.kubeadm_runs.iter().rfind(|run| run.command == "join");
            if last_join.is_some_and(|run| run.exit_code.is_some()) {
                self.nodes_with_ended_join.insert(name.clone());
            }
        }
    }

    /// If a signal such as Ctrl-C has requested a stop, records how many tasks have ended by now.
    /// Only the first such count is kept.
    pub(super) fn record_signal_if_any(&mut self, stop: &Stop) {
        if stop.soft.is_cancelled() {
            self.tasks_before_signal.get_or_insert(self.tasks.len());
        }
    }

    pub(super) fn has_met_expectation(&self, task_index: usize, key: ExpectationKey) -> bool {
        self.tasks
            .iter()
            .filter(|task| task.index == task_index)
            .flat_map(TaskFacts::judgements)
            .any(|judgement| {
                judgement.name.is_expectation(key) && judgement.verdict == Verdict::Pass
            })
    }

    pub(super) fn has_proof_of_fault(&self, fault_id: &str) -> bool {
        self.tasks
            .iter()
            .flat_map(|task| &task.fault_verdicts)
            .filter(|judgement| judgement.verdict == Verdict::Pass)
            .any(|judgement| matches!(&judgement.name, CheckId::Fault { id } if id == fault_id))
    }

    pub(super) fn has_seen_signal(&self) -> bool {
        self.tasks_before_signal.is_some()
    }
}

/// The verdict on a fault that a `fault` step has injected and no `heal` step has removed.
#[derive(Clone, Debug)]
pub(super) struct UnhealedFault {
    /// The task that injected it.
    pub(super) task_index: usize,
    pub(super) judgement: Judgement,
}

/// What has happened in a task.
#[derive(Clone, Debug)]
pub(super) struct TaskFacts {
    pub(super) index: usize,
    pub(super) began: Stamp,
    pub(super) step: StepResult,
    /// The builds of kubeadm and etcd that ran when the step ended.
    pub(super) running_versions: Builds,
    /// `None` if the task was stopped before its expectations were judged.
    pub(super) assessment: Option<Assessment>,
    pub(super) fault_verdicts: Vec<Judgement>,
}

impl TaskFacts {
    pub(super) fn was_stopped_before_judging(&self) -> bool {
        self.assessment.is_none()
    }

    /// The verdicts on the task's expectations and faults. A task that was stopped before its
    /// expectations were judged has no verdicts at all.
    pub(super) fn judgements(&self) -> impl Iterator<Item = &Judgement> {
        self.assessment
            .iter()
            .flat_map(|assessment| assessment.judgements.iter().chain(&self.fault_verdicts))
    }
}

#[derive(Clone, Debug)]
pub(super) struct StepResult {
    pub(super) outcome: Outcome,
    /// The single failures behind the outcome, such as one for each node that failed to join.
    pub(super) failures: Vec<StepFailure>,
    /// How many nodes failed to join, if that is the only reason why the step failed.
    pub(super) failed_joins: Option<usize>,
}

impl StepResult {
    /// Whether the step has failed, could not be started, or has timed out.
    pub(super) fn has_failed(&self) -> bool {
        self.outcome.reason().is_some()
    }
}

impl From<Outcome> for StepResult {
    fn from(outcome: Outcome) -> Self {
        let failures = match outcome.reason() {
            Some(reason) => vec![StepFailure {
                node: None,
                reason,
                is_timeout: matches!(outcome, Outcome::TimedOut { .. }),
                places: Vec::new(),
            }],
            None => Vec::new(),
        };
        Self {
            outcome,
            failures,
            failed_joins: None,
        }
    }
}

/// Which programs in the nodes are the user's own builds, and not those of a release.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct CustomPrograms {
    pub(super) kubeadm: bool,
    pub(super) etcd: bool,
}

impl CustomPrograms {
    /// Identifies the builds of kubeadm and etcd in nodes that report these versions. Known bugs
    /// are matched against the result.
    pub(super) fn builds(self, kubernetes: Option<&str>, etcd: Option<&str>) -> Builds {
        // A cluster without Kubernetes has no kubeadm, even if its image is a custom one.
        let has_custom_kubeadm = self.kubeadm && kubernetes.is_some();
        Builds {
            kubeadm: identify_build(has_custom_kubeadm, kubernetes),
            etcd: identify_build(self.etcd, etcd),
        }
    }
}

fn identify_build(is_custom: bool, version: Option<&str>) -> Build {
    if is_custom {
        return Build::Custom;
    }
    match version {
        Some(version) => Build::Release(version.to_owned()),
        None => Build::Unknown,
    }
}
