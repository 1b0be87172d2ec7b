//! `reset`: runs `kubeadm reset`, and does what that leaves out.

use std::sync::Arc;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::residue::own;
use super::{Commands, Needs, Result, RunStep, Shape, StepError, TaskContext, World, each};
use crate::cluster::node::{Node, Role, path};
use crate::cluster::{Cluster, Empty, Topology, look_up, member_list, select};
use crate::event::Member;
use crate::fault::{EtcdCall, FaultPoints};
use crate::sys::stop::Stop;
use crate::workflow::{Findings, Path, Selector};

/// Time limit of one member's answer.
const ASK: Duration = Duration::from_secs(5);
/// kubectl's own limit is 30 s.
const DELETE: Duration = Duration::from_secs(40);

/// Prints something if etcd has written data here.
const HAS_DATA: &str = r#"[ ! -e "$1/member" ] || echo yes"#;

const DELETE_NODE: &str = r#"kubectl --kubeconfig "$1" --server "$2" --request-timeout 10s delete node "$3" --ignore-not-found --timeout 30s 2>&1"#;

/// Runs `kubeadm reset` on nodes, the last node first, so that they can join again.
///
/// ```yaml
/// - {name: reset, reset: {nodes: cp3}, expect: {members: {voters: 2}}}
/// - {name: join again, join: {nodes: cp3}}
/// ```
///
/// Also removes the node from the load balancer, checks that its etcd member is gone, and deletes its Node object. CNI configuration
/// and network rules are kept, as kubeadm does not remove them.
///
/// kubeadm deletes etcd's data even if it could not remove the member, and the step then fails. Outside of tests,
/// [remove the member first](../guides/recovery.md#reset-a-control-plane).
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Reset {
    /// Which nodes.
    pub nodes: Selector,
    /// Succeed when `nodes` selects none.
    #[serde(default)]
    pub allow_empty: bool,
}

impl RunStep for Reset {
    fn needs(&self) -> Needs {
        Needs::Kubernetes
    }

    fn describe(&self) -> String {
        format!("kubeadm reset of {}", self.nodes)
    }

    fn fault_points(&self, nodes: &Topology) -> Option<FaultPoints> {
        let selected = nodes.selected(&self.nodes);
        let kubeadm_on = (!selected.unknown).then_some(selected.nodes);
        Some(FaultPoints {
            calls: &[EtcdCall::MemberList, EtcdCall::MemberRemove],
            phases: true,
            kubeadm_on,
        })
    }

    fn check(&self, at: &Path, cluster: &mut Shape, findings: &mut Findings<'_>) {
        let selected = look_up(
            &self.nodes,
            &cluster.topology,
            Empty::Allowed(self.allow_empty),
            &at.key("nodes"),
            findings,
        );
        cluster
            .joined
            .retain(|node| !selected.unknown && !selected.nodes.contains(node));
    }

    async fn run(&self, world: &World, task: &TaskContext<'_>) -> Result<()> {
        let cluster = world.cluster()?;
        let mut nodes = select(&cluster, &self.nodes, self.allow_empty).await?;
        // the first control plane is reset last
        nodes.reverse();
        each("reset", &nodes, false, task.stop, async |node| {
            take_out(world, &cluster, node, task.stop).await
        })
        .await?;
        let names: Vec<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
        if !names.is_empty() {
            // kubeadm prints the same (`cmd/kubeadm/app/cmd/reset.go`)
            world.events.note(format!(
                "CNI configuration and network rules are still on {}, because kubeadm does not remove them",
                names.join(", ")
            ));
        }
        Ok(())
    }
}

/// Removes one node from the cluster: load balancer, `kubeadm reset`, etcd member, Node object. kubeadm does not delete that object, and
/// refuses to join a node whose object is still Ready.
pub(super) async fn take_out(
    world: &World,
    cluster: &Arc<Cluster>,
    node: &Node,
    stop: &Stop,
) -> Result<()> {
    alone(world, cluster, node, stop).await?;
    if node.role == Role::ControlPlane && cluster.external_etcd.is_none() {
        member_is_out(world, &others(cluster, node), node).await?;
    }
    delete_object(world, cluster, node).await
}

/// Checks that a reset has removed the node's member from etcd.
async fn member_is_out(world: &World, others: &[&Arc<Node>], node: &Node) -> Result<()> {
    let Some((teller, members)) = members(others).await else {
        return unseen_member(world, node, others).await;
    };
    let text = match own(&members, &node.name, &node.address.to_string()) {
        None => return Ok(()),
        // harmless except that it occupies the learner slot: it has no data that could be missing
        Some(member) if member.learner && !member.started() => format!(
            "kubeadm reset on {} left its unnamed learner {}, according to {teller}; the next join from {} reuses it, and until then no other learner can be added",
            node.name, member.id, node.address
        ),
        Some(_) => {
            let what = format!(
                "its etcd member, according to {teller}; remove it with `etcdctl member remove` on {teller}"
            );
            return Err(left(node, &what));
        }
    };
    world.events.note(text);
    Ok(())
}

/// Removes a node from the load balancer, and runs `kubeadm reset` on it.
pub(super) async fn alone(
    world: &World,
    cluster: &Arc<Cluster>,
    node: &Node,
    stop: &Stop,
) -> Result<()> {
    let commands = Commands::of(world, cluster, stop)?;
    cluster.dismiss(node).await?;
    Ok(commands.kubeadm.reset(node).await?)
}

fn others<'a>(cluster: &'a Cluster, node: &Node) -> Vec<&'a Arc<Node>> {
    cluster
        .control_planes()
        .filter(|other| other.name != node.name)
        .collect()
}

/// Deletes a node's Node object through the first other control plane whose API server answers.
pub(super) async fn delete_object(world: &World, cluster: &Cluster, node: &Node) -> Result<()> {
    for other in others(cluster, node) {
        if cluster.api_server(other).await.is_err() {
            continue;
        }
        let server = format!("https://{}:{}", other.address, path::API_PORT);
        let name = cluster
            .node_object_name(node)
            .await
            .map_err(|why| left(node, &format!("its Node object: {why}")))?;
        let deleted = other
            .script(DELETE_NODE, &[path::ADMIN_CONF, &server, &name], DELETE)
            .await;
        return deleted
            .map(drop)
            .map_err(|e| left(node, &format!("its Node object: {e}")));
    }
    tell_unseen(world, node, "Node object");
    Ok(())
}

/// The member list of the first member that answers, and that member's node.
async fn members(nodes: &[&Arc<Node>]) -> Option<(String, Vec<Member>)> {
    for node in nodes {
        if let Ok(members) = member_list(node, ASK).await {
            return Some((node.name.clone(), members));
        }
    }
    None
}

/// If no other node has etcd data, as after a reset of all, the member no longer matters. But a node with data that does not answer
/// may still list the member, because kubeadm only warns about that.
async fn unseen_member(world: &World, node: &Node, others: &[&Arc<Node>]) -> Result<()> {
    let mut silent = Vec::new();
    for other in others {
        let data = other.script(HAS_DATA, &[path::ETCD_DATA], ASK).await;
        // a node that cannot be checked may have data
        if data.map_or(true, |said| !said.trim().is_empty()) {
            silent.push(other.name.as_str());
        }
    }
    if silent.is_empty() {
        tell_unseen(world, node, "etcd member");
        return Ok(());
    }
    let what = format!(
        "possibly its etcd member: there is no quorum that could remove it ({} did not answer); restart other members first",
        silent.join(", ")
    );
    Err(left(node, &what))
}

fn left(node: &Node, what: &str) -> StepError {
    StepError::Failed(format!("kubeadm reset on {} has left {what}", node.name))
}

/// If no node is left to ask, the cluster is gone, as after a reset of all.
fn tell_unseen(world: &World, node: &Node, what: &str) {
    world.events.note(format!(
        "no node is left that could have the {what} of {}",
        node.name
    ));
}
