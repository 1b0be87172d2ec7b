//! `repair`: removes the remains of failed joins, so that the next join succeeds.
//!
//! `kubeadm reset` is not enough: without a Node object it finds no configuration, and leaves the member in etcd (seen with
//! 1.36.3). The next join from the same address would reuse that member, but a member that had started must not return without its data.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use schemars::JsonSchema;
use serde::Deserialize;

use super::member::retry;
use super::residue::own;
use super::{Needs, Result, RunStep, Shape, StepError, TaskContext, World, each, left_by, reset};
use crate::agent::MemberChange;
use crate::cluster::node::{Node, Role};
use crate::cluster::{Cluster, Empty, FIRST, Topology, look_up, select};
use crate::event::Member;
use crate::event::upstream::etcd;
use crate::fault::{EtcdCall, FaultPoints};
use crate::sys::stop::Stop;
use crate::workflow::{Findings, Path, Residue, Selector};

/// How long to retry a removal that etcd refuses: it requires connections to be 5 s old.
const WITHIN: Duration = Duration::from_secs(30);

/// Removes the remains of failed joins, so that the next join succeeds.
///
/// ```yaml
/// - {name: repair, repair: {}, expect: {members: {voters: 1, learners: 0}}}
/// - {name: join again, join: {nodes: cp2}, expect: {joins: ok}}
/// ```
///
/// Removes the node's member from etcd and the node from the load balancer, runs `kubeadm reset`, and deletes the Node object. Nodes
/// whose last join succeeded are not changed. Refuses to remove a voter if the remaining voters that answer are not a quorum.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Repair {
    /// Which nodes. Default: all whose last join failed, and learners of deleted nodes.
    pub nodes: Option<Selector>,
    /// Succeed when `nodes` selects none.
    #[serde(default)]
    pub allow_empty: bool,
}

impl RunStep for Repair {
    fn needs(&self) -> Needs {
        Needs::Kubernetes
    }

    fn describe(&self) -> String {
        let nodes = self
            .nodes
            .as_ref()
            .map(|nodes| format!(" of {nodes}"))
            .unwrap_or_default();
        format!("remove the remains of failed joins{nodes}")
    }

    fn fault_points(&self, _: &Topology) -> Option<FaultPoints> {
        Some(FaultPoints {
            calls: EtcdCall::ALL,
            phases: true,
            kubeadm_on: None,
        })
    }

    fn check(&self, at: &Path, cluster: &mut Shape, findings: &mut Findings<'_>) {
        let selected = match &self.nodes {
            Some(nodes) => look_up(
                nodes,
                &cluster.topology,
                Empty::Allowed(self.allow_empty),
                &at.key("nodes"),
                findings,
            ),
            None => cluster.topology.selected(&Selector::all()),
        };
        cluster
            .joined
            .retain(|node| *node == FIRST || !selected.nodes.contains(node));
    }

    async fn run(&self, world: &World, task: &TaskContext<'_>) -> Result<()> {
        let cluster = world.cluster()?;
        let failed = |node: &Node| {
            world
                .observer
                .as_ref()
                .is_some_and(|observer| observer.look(|state| state.join_failed(&node.name)))
        };
        let nodes = match &self.nodes {
            Some(selector) => select(&cluster, selector, self.allow_empty).await?,
            None => cluster
                .nodes
                .iter()
                .filter(|node| failed(node))
                .cloned()
                .collect(),
        };
        let (broken, fine): (Vec<Arc<Node>>, Vec<Arc<Node>>) =
            nodes.into_iter().partition(|node| failed(node));
        for node in fine {
            world.events.note(format!(
                "nothing to repair on {}: its last join did not fail",
                node.name
            ));
        }
        each("repair", &broken, false, task.stop, async |node| {
            one(world, &cluster, node, task.stop).await
        })
        .await?;
        if self.nodes.is_none() && broken.len() + nobodys(world, &cluster, task.stop).await? == 0 {
            world
                .events
                .note("nothing to repair: no failed joins and no orphaned learners");
        }
        Ok(())
    }
}

/// Removes a node's member from etcd and its Node object, and resets it if it runs.
pub(super) async fn one(
    world: &World,
    cluster: &Arc<Cluster>,
    node: &Node,
    stop: &Stop,
) -> Result<()> {
    if node.role == Role::Worker {
        reset::alone(world, cluster, node, stop).await?;
        world.events.note(format!(
            "repaired {}: kubeadm reset; a worker leaves nothing in etcd",
            node.name
        ));
        return Ok(());
    }
    let refused = |why: String| StepError::Failed(format!("cannot repair {}: {why}", node.name));
    let via = retry::via(cluster, None, Some(node)).await?;
    let address = node.address.to_string();
    let members = retry::members(&via).await.map_err(refused)?;
    let found = left_by(&members, &node.name, &address);
    if found == Residue::Voter
        && let Some(why) = takes_quorum(cluster, &members, node).await
    {
        return Err(refused(why));
    }
    // A reset without configuration deletes the data but leaves the member. For a learner that is harmless; a voter still counts for
    // the quorum, and with two voters the quorum would be lost (workflows/bugs/reset-takes-quorum.yaml).
    let voter = own(&members, &node.name, &address).filter(|_| found == Residue::Voter);
    if let Some(member) = voter {
        remove(&via, member, &node.name, stop).await?;
    }
    let how = match node
        .trouble()
        .await
        .unwrap_or_else(|_| Some("is gone".into()))
    {
        None => {
            reset::alone(world, cluster, node, stop).await?;
            "kubeadm reset".to_owned()
        }
        Some(state) => {
            cluster.dismiss(node).await?;
            format!("its container {state}, so nothing could be reset")
        }
    };
    // the reset may have removed it
    let behind = retry::members(&via).await.map_err(refused)?;
    let taken = |member: &Member| {
        format!(
            "removed its {} {} from etcd via {}",
            found.as_str(),
            member.id,
            via.name
        )
    };
    let by = match (own(&behind, &node.name, &address), voter) {
        (None, Some(member)) => taken(member),
        (None, None) if found == Residue::None => "it had no member in etcd".to_owned(),
        (None, None) => format!("that also removed its {} from etcd", found.as_str()),
        (Some(member), _) => {
            remove(&via, member, &node.name, stop).await?;
            taken(member)
        }
    };
    reset::delete_object(world, cluster, node).await?;
    world
        .events
        .note(format!("repaired {}: {how}; {by}", node.name));
    Ok(())
}

/// Would the quorum be lost without this voter? More than half of the others must answer.
async fn takes_quorum(cluster: &Cluster, members: &[Member], node: &Node) -> Option<String> {
    let id_of =
        |node: &Node| Member::of_node(members, &node.name, node.address).map(|member| member.id);
    let others: Vec<&Member> = members
        .iter()
        .filter(|member| !member.learner && Some(member.id) != id_of(node))
        .collect();
    let stays = |node: &&Arc<Node>| others.iter().any(|member| Some(member.id) == id_of(node));
    let asked = cluster
        .with_member()
        .filter(stays)
        .map(async |node| crate::cluster::status(node).await.is_ok());
    let up = join_all(asked).await.into_iter().filter(|up| *up).count();
    let all = others.len();
    (up < etcd::quorum(all))
        .then(|| format!("only {up} of the {all} remaining voters answer, so the quorum would be lost; restart other members first"))
}

/// Removes learners of nodes that no longer exist.
async fn nobodys(world: &World, cluster: &Cluster, stop: &Stop) -> Result<usize> {
    let via = retry::via(cluster, None, None).await?;
    let members = retry::members(&via)
        .await
        .map_err(|why| StepError::Failed(format!("cannot repair etcd: {why}")))?;
    let known = |member: &Member| {
        cluster.with_member().any(|node| {
            own(
                std::slice::from_ref(member),
                &node.name,
                &node.address.to_string(),
            )
            .is_some()
        })
    };
    let orphans: Vec<&Member> = members
        .iter()
        .filter(|member| member.learner && !known(member))
        .collect();
    for member in &orphans {
        remove(&via, member, &member.label(), stop).await?;
        let at = member.peer_urls.join(", ");
        world.events.note(format!(
            "repaired: removed orphaned learner {} ({at}) from etcd via {}",
            member.label(),
            via.name
        ));
    }
    Ok(orphans.len())
}

async fn remove(via: &Node, member: &Member, whose: &str, stop: &Stop) -> Result<()> {
    let what = format!("remove {whose} via {}", via.name);
    let change = MemberChange::Remove { id: member.id };
    retry::change(
        via,
        &what,
        &change,
        WITHIN,
        Some(std::slice::from_ref(member)),
        stop,
    )
    .await
    .map(drop)
}
