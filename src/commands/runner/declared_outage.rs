//! Decides whether a cluster may be dead at its end, because its workflow has asked for that.

use joinder_cluster::Cluster;
use joinder_model::event::upstream::etcd::Alarm;
use joinder_model::event::{Operation, parse_address};
use joinder_model::state::{ClusterState, NodeState, VotersAddedBy};
use joinder_system::clock::Stamp;
use joinder_tasks::expect::WriteGap;
use joinder_tasks::invariant::Invariant;
use joinder_tasks::plan::{Plan, Step, Task};
use joinder_tasks::step::ExecCommand;

/// Follows the tasks of a case, for those that expect an outage or cause one on purpose.
pub(super) struct DeclaredOutage<'a> {
    plan: &'a Plan,
    last_declaration: Option<Declaration<'a>>,
}

struct Declaration<'a> {
    task: &'a Task,
    ended: Stamp,
}

impl<'a> DeclaredOutage<'a> {
    pub(super) fn new(plan: &'a Plan) -> Self {
        Self {
            plan,
            last_declaration: None,
        }
    }

    /// Takes note of a task that has just run.
    pub(super) fn record_task(&mut self, task: &'a Task) {
        let only_observes = matches!(task.step, Step::Wait(_) | Step::Export(_) | Step::Expect);

        if task.with_group_tasks().any(declares_outage) {
            self.last_declaration = Some(Declaration {
                task,
                ended: Stamp::now(),
            });
        } else if self.plan.load.off && !only_observes {
            // Without clients, nothing shows whether the declared outage has ended, and this task may have caused another.
            self.last_declaration = None;
        }
    }

    fn who_adds_voters(&self) -> VotersAddedBy {
        let mut tasks = self.plan.all_tasks();
        if tasks.any(|task| matches!(&task.step, Step::Member(member) if member.adds_member())) {
            VotersAddedBy::Steps
        } else {
            VotersAddedBy::Others
        }
    }

    /// Says why the cluster does not have to be alive now; `None` if it has to.
    pub(super) fn find_exemption(&self, cluster: &Cluster, state: &ClusterState) -> Option<String> {
        let invariants = &self.plan.invariants;
        if !is_initialized(state) {
            return Some("the cluster was not initialized".into());
        }
        if invariants.violated.contains(&Invariant::AliveAtEnd) {
            return None;
        }

        if let Some(fault) = state.active_fault() {
            return Some(format!("the fault {fault:?} was active"));
        }
        if invariants.accepts_violation_of(Invariant::NoAlarm) && has_alarm(state) {
            return Some("etcd has an alarm, which the workflow accepts".into());
        }
        if state.is_quorum_stopped_by_steps(self.who_adds_voters())
            || has_reset_all_behind_endpoint(cluster, state)
        {
            return Some("the workflow's steps have taken the cluster down".into());
        }

        let Declaration { task, ended } = self.last_declaration.as_ref()?;
        let writes = if self.plan.topology.is_etcd_only() {
            &state.etcd_write_gap
        } else {
            &state.api_write_gap
        };
        let has_recovered = writes.has_acknowledgement_after(*ended);
        (!has_recovered).then(|| format!("task {:?} declares an outage", task.name))
    }
}

/// Whether `init` has succeeded since the last `delete`.
fn is_initialized(state: &ClusterState) -> bool {
    let Some(init_ended) = state.init_ended else {
        return false;
    };
    !state
        .operations
        .iter()
        .any(|record| record.operation == Operation::Delete && record.began > init_ended)
}

fn has_alarm(state: &ClusterState) -> bool {
    state
        .voter_reports()
        .flat_map(|voter| &voter.status.value.errors)
        .any(|error| Alarm::parse(error).is_some())
}

/// Whether steps have reset or removed each control plane that the cluster's endpoint leads to.
fn has_reset_all_behind_endpoint(cluster: &Cluster, state: &ClusterState) -> bool {
    let address = parse_address(&cluster.endpoint);
    let is_at_one_node = cluster
        .control_planes()
        .any(|node| Some(node.address) == address);
    let mut nodes = cluster
        .control_planes()
        .filter(|node| !is_at_one_node || Some(node.address) == address);
    let knows_all_commands = state.has_kubeadm && state.last_unseen_kubeadm.is_none();
    knows_all_commands && !nodes.any(|node| state.nodes.get(&node.name).is_some_and(is_set_up))
}

fn is_set_up(node: &NodeState) -> bool {
    // A reset by the user's own command declares nothing.
    // A failed join does not undo a reset.
    let last_run = node
        .kubeadm_runs
        .iter()
        .rfind(|run| run.command != "join" || run.passed());
    !node.is_removed && last_run.is_some_and(|run| run.command != "reset" || run.pid.is_some())
}

/// Whether a task expects that the cluster is unavailable, or lets kinder's commands or Cluster API take it down.
fn declares_outage(task: &Task) -> bool {
    if task
        .expect
        .write_gap
        .as_ref()
        .is_some_and(WriteGap::requires_gap)
    {
        return true;
    }

    match &task.step {
        Step::Exec(exec) => exec.exit_code != 0 && calls_cluster(&exec.command),
        Step::Cmd(cmd) => {
            // The words may also be those of a script for `sh -c`.
            let args = cmd.args.join(" ");
            args.contains("kubeadm-reset") || args.contains("delete cluster")
        }
        Step::Capi(capi) => capi.delete,
        _ => false,
    }
}

fn calls_cluster(command: &ExecCommand) -> bool {
    let text = command.to_text();
    ["etcdctl", "kubectl", "curl"]
        .iter()
        .any(|client| text.contains(client))
}
