//! `reset`: runs `kubeadm reset`, and does what that leaves out.
//!
//! `kubeadm reset` only warns when its member stays in etcd, and it leaves the Node object, with which the next join is
//! refused. The step `reset` checks and removes both.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::drain::drain;
use super::residue::find_member;
use super::{
    CaseContext, Concurrency, KubeadmContext, PlannedCluster, Prerequisite, Result, RunStep,
    StepError, TaskContext, for_each_node,
};
use crate::fault::{EtcdMethod, StepActivity};
use joinder_cluster::node::{Node, path};
use joinder_cluster::{
    Cluster, EmptySelection, FIRST_CONTROL_PLANE, Topology, check_selector, member_list,
    member_status, select_nodes,
};
use joinder_model::event::Member;
use joinder_model::workflow::{Findings, KeyPath, Selector};
use joinder_system::stop::Stop;
use joinder_system::string_enum;
use joinder_system::wait::{WaitOptions, sample_until};

const QUERY_TIMEOUT: Duration = Duration::from_secs(5);
/// The kubelet delays a container's second, third and fourth restart by 10, 20 and 40 s.
const RESTART_TIMEOUT: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// kubectl's own limit is 30 s.
const DELETE_TIMEOUT: Duration = Duration::from_secs(40);

/// Prints something if etcd has written data here.
const PRINT_YES_IF_ETCD_DATA: &str = r#"[ ! -e "$1/member" ] || echo yes"#;

const DELETE_NODE: &str = include_str!("shell/delete_node.sh");

/// Runs `kubeadm reset` on nodes, the last node first, so that they can join again.
///
/// ```yaml
/// - {name: drain, reset: {nodes: cp3, only: [drain, load-balancer]}}
/// - {name: reset, reset: {nodes: cp3}, expect: {members: {voters: 2}}}
/// - {name: join again, join: {nodes: cp3}}
/// ```
///
/// The step checks that the node's etcd member is gone. CNI configuration and network rules are kept, as kubeadm does not remove them. If etcd
/// or the API servers on the other nodes are restarting, the step waits up to a minute for them.
///
/// kubeadm deletes etcd's data even if it could not remove the member, and the step then fails. Outside of tests,
/// [remove the member first](../guides/recovery.md#reset-a-control-plane).
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Reset {
    /// The target nodes.
    pub nodes: Selector,
    /// Succeed if the step selects no node.
    #[serde(default)]
    pub allow_empty: bool,
    /// Do only these parts, in this order: `drain` evicts its pods, for up to half of the task's `timeout`; `load-balancer` removes it from the
    /// load balancer; `kubeadm` resets it; `node-object` deletes its Node. Default: all but `drain`.
    pub only: Option<Vec<ResetPart>>,
}

string_enum! {
    /// One part of leaving a cluster.
    ResetPart {
        /// Evict the node's pods with `kubectl drain --force`, for up to half of the task's `timeout`.
        Drain = "drain",
        /// Take the node out of the load balancer. Open connections stay.
        LoadBalancer = "load-balancer",
        /// Run `kubeadm reset`, and check that the node's etcd member is gone.
        Kubeadm = "kubeadm",
        /// Delete its Node object.
        NodeObject = "node-object",
    }
}

impl Reset {
    fn parts(&self) -> &[ResetPart] {
        self.only.as_deref().unwrap_or(&[
            ResetPart::LoadBalancer,
            ResetPart::Kubeadm,
            ResetPart::NodeObject,
        ])
    }

    pub fn runs_kubeadm(&self) -> bool {
        self.parts().contains(&ResetPart::Kubeadm)
    }

    async fn run_on(
        &self,
        node: &Node,
        context: &CaseContext,
        task: &TaskContext<'_>,
    ) -> Result<()> {
        let cluster = context.cluster()?;
        for part in self.parts() {
            match part {
                ResetPart::Drain => drain(&cluster, node, task.timeout / 2, task.stop).await?,
                ResetPart::LoadBalancer => cluster.remove_backend(node).await?,
                ResetPart::Kubeadm => {
                    reset_and_check_member(context, &cluster, node, task.stop).await?;
                }
                ResetPart::NodeObject => delete_node_object(context, &cluster, node).await?,
            }
        }
        Ok(())
    }
}

#[async_trait(?Send)]
impl RunStep for Reset {
    fn prerequisite(&self) -> Prerequisite {
        Prerequisite::Kubernetes
    }

    fn describe(&self) -> String {
        if self.only.is_none() {
            return format!("kubeadm reset of {}", self.nodes);
        }
        let parts: Vec<&str> = self.parts().iter().map(|part| part.as_str()).collect();
        format!("reset of {}, only {}", self.nodes, parts.join(", "))
    }

    /// Says what `kubeadm reset` does that joinder can observe, and on which nodes.
    fn kubeadm_activity(&self, topology: &Topology) -> Option<StepActivity> {
        if !self.runs_kubeadm() {
            return Some(StepActivity::default());
        }
        let selected = topology.select(&self.nodes);
        Some(StepActivity {
            etcd_calls: &[EtcdMethod::MemberList, EtcdMethod::MemberRemove],
            records_api_calls: true,
            reports_phases: true,
            // `None` for a selector such as `leader`, whose nodes are only known at run time.
            kubeadm_nodes: selected.certain_nodes(),
            ..StepActivity::default()
        })
    }

    /// Checks the selector, and records in the planned `cluster` that the selected nodes no longer count as joined.
    fn check(&self, path: &KeyPath, cluster: &mut PlannedCluster, findings: &mut Findings<'_>) {
        let selected = check_selector(
            &self.nodes,
            &cluster.topology,
            EmptySelection::AllowedIf(self.allow_empty),
            &path.key("nodes"),
            findings,
        );

        if self.parts().is_empty() {
            findings.report(&path.key("only"), "an empty list does nothing");
        }
        if self.only.is_some()
            && self.parts().contains(&ResetPart::LoadBalancer)
            && !cluster.topology.has_load_balancer()
        {
            findings.report_with_help(
                &path.key("only"),
                "this cluster has no load balancer",
                "set `endpoint: load-balancer` in `cluster`",
            );
        }
        // Without its Node, a node that a script has reset can join again.
        if !self.runs_kubeadm() && !self.parts().contains(&ResetPart::NodeObject) {
            return;
        }

        cluster.may_first_join |=
            selected.depends_on_etcd || selected.nodes.contains(&FIRST_CONTROL_PLANE);
        if selected.depends_on_etcd {
            // Which nodes a selector such as `leader` means is only known at run time, so any node may have been reset.
            cluster.joined.clear();
        } else {
            cluster.joined.retain(|node| !selected.nodes.contains(node));
        }
    }

    /// Resets the selected nodes one after the other, and removes them from the cluster.
    async fn run(&self, context: &CaseContext, task: &TaskContext<'_>) -> Result<()> {
        let cluster = context.cluster()?;
        let mut nodes = select_nodes(&cluster, &self.nodes, self.allow_empty).await?;
        // The first control plane is reset last.
        nodes.reverse();

        for_each_node(
            "reset",
            &nodes,
            Concurrency::Sequential,
            task.stop,
            async |node| self.run_on(node, context, task).await,
        )
        .await?;

        if !nodes.is_empty() && self.runs_kubeadm() {
            note_network_leftovers(context, &nodes);
        }
        Ok(())
    }
}

/// kubeadm prints a similar note (`cmd/kubeadm/app/cmd/reset.go`).
fn note_network_leftovers(context: &CaseContext, nodes: &[Arc<Node>]) {
    let names: Vec<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
    let names = names.join(", ");
    context.events.note(format!(
        "CNI configuration and network rules are still on {names}, because kubeadm does not remove them"
    ));
}

/// Takes a node out of the load balancer, resets it, and deletes its Node object.
pub(super) async fn remove_from_cluster(
    context: &CaseContext,
    cluster: &Cluster,
    node: &Node,
    stop: &Stop,
) -> Result<()> {
    cluster.remove_backend(node).await?;
    reset_and_check_member(context, cluster, node, stop).await?;
    // kubeadm does not delete the object, and refuses to join a node whose object is still Ready.
    delete_node_object(context, cluster, node).await
}

async fn reset_and_check_member(
    context: &CaseContext,
    cluster: &Cluster,
    node: &Node,
    stop: &Stop,
) -> Result<()> {
    KubeadmContext::new(context, cluster, stop)?
        .runner
        .reset(node)
        .await?;
    let has_installers_etcd = context
        .events
        .read_state(|state| state.cluster.has_installers_external_etcd());
    if cluster.has_member(node) && !has_installers_etcd {
        // `kubeadm reset` removes the etcd member, but only warns if it cannot.
        check_member_removed(context, cluster, node, stop).await?;
    }
    Ok(())
}

/// Removes a node from the load balancer, and runs `kubeadm reset` on it.
pub(super) async fn leave_load_balancer_and_reset(
    context: &CaseContext,
    cluster: &Cluster,
    node: &Node,
    stop: &Stop,
) -> Result<()> {
    let kubeadm = KubeadmContext::new(context, cluster, stop)?;
    cluster.remove_backend(node).await?;
    kubeadm.runner.reset(node).await?;
    Ok(())
}

/// Checks that a reset has removed the node's member from etcd, by the list of the first other member that answers.
async fn check_member_removed(
    context: &CaseContext,
    cluster: &Cluster,
    node: &Node,
    stop: &Stop,
) -> Result<()> {
    let peers = other_control_planes(cluster, node);
    let mut answer = first_member_list(&peers).await;
    if answer.is_none() {
        answer = wait_for_member_list(context, &peers, stop).await;
    }

    let Some((peer, members)) = answer else {
        return check_no_peer_has_data(context, node, &peers).await;
    };
    check_not_listed(context, node, &members, &peer.name)?;

    // The cluster lives on, so its Node object must be deleted next, even if the API servers are still reconnecting to etcd.
    wait_for_api_server(cluster, stop).await;
    Ok(())
}

async fn first_member_list<'a>(peers: &[&'a Arc<Node>]) -> Option<(&'a Node, Vec<Member>)> {
    for &peer in peers {
        if let Ok(members) = member_list(peer, QUERY_TIMEOUT).await {
            return Some((peer, members));
        }
    }
    None
}

/// Asks the `peers` again for as long as their quorum may return. A single status cannot decide that, because a leader
/// takes a moment to notice that it has lost its quorum.
async fn wait_for_member_list<'a>(
    context: &CaseContext,
    peers: &[&'a Arc<Node>],
    stop: &Stop,
) -> Option<(&'a Node, Vec<Member>)> {
    let ask = async || {
        // The list comes second, so that it shows the result of an election that was under way.
        let may_return = may_quorum_return(context, peers).await;
        (first_member_list(peers).await, may_return)
    };
    let (answer, _) = sample_until(&restart_wait_options(stop), ask, |(answer, may_return)| {
        answer.is_some() || !may_return
    })
    .await;
    answer
}

/// A member that is down may be restarting. If all are running without a leader, waiting does not help.
async fn may_quorum_return(context: &CaseContext, peers: &[&Arc<Node>]) -> bool {
    for peer in peers {
        let status = member_status(peer).await;
        let runs_without_leader = status.is_ok_and(|status| status.leader.is_none());
        if !runs_without_leader && may_have_etcd_data(context, peer).await {
            return true;
        }
    }
    false
}

/// An API server is only ready while etcd has a quorum.
async fn wait_for_api_server(cluster: &Cluster, stop: &Stop) {
    let check = async || cluster.first_ready_control_plane().await.is_ok();
    sample_until(&restart_wait_options(stop), check, |is_ready| *is_ready).await;
}

fn restart_wait_options(stop: &Stop) -> WaitOptions {
    WaitOptions {
        limit: RESTART_TIMEOUT,
        interval: POLL_INTERVAL,
        stop: stop.soft.clone(),
    }
}

/// Checks that `kubeadm reset` on `node` has removed its etcd member. `members` is the list that the control plane
/// `peer_name` has returned afterwards. A learner that never started may remain, and only causes a note.
fn check_not_listed(
    context: &CaseContext,
    node: &Node,
    members: &[Member],
    peer_name: &str,
) -> Result<()> {
    let Some(member) = find_member(members, &node.name, Some(node.address)) else {
        return Ok(());
    };

    // A learner is a member without a vote, and has no name until it starts.
    if member.is_learner && !member.has_started() {
        context.events.note(format!(
            "kubeadm reset on {} left its unnamed learner {}, according to {peer_name}; the next join from {} reuses it, and until then no other learner can be added",
            node.name, member.id, node.address
        ));
        return Ok(());
    }

    let left_behind = format!(
        "its etcd member, according to {peer_name}; remove it with `etcdctl member remove` on {peer_name}"
    );
    Err(StepError::Failed(describe_left_behind(node, &left_behind)))
}

/// Decides whether a reset of `node` has succeeded when the other control planes (`peers`) do not answer. It has if
/// their etcd data is gone too, as after a reset of all nodes.
async fn check_no_peer_has_data(
    context: &CaseContext,
    node: &Node,
    peers: &[&Arc<Node>],
) -> Result<()> {
    let mut peers_with_data = Vec::new();
    for peer in peers {
        if may_have_etcd_data(context, peer).await {
            peers_with_data.push(peer.name.as_str());
        }
    }

    if peers_with_data.is_empty() {
        note_cluster_is_gone(context, node, "etcd member");
        return Ok(());
    }
    // kubeadm only warns if it cannot remove the member, so the data of these peers may still list it.
    let left_behind = format!(
        "possibly its etcd member: there is no quorum that could remove it ({} did not answer); restart other members first",
        peers_with_data.join(", ")
    );
    Err(StepError::Failed(describe_left_behind(node, &left_behind)))
}

/// Whether the node has a data folder of etcd. Also true if the node cannot be checked.
async fn may_have_etcd_data(context: &CaseContext, node: &Node) -> bool {
    let Ok(layout) = node.layout().await else {
        return true;
    };
    // `layout` takes the folder from etcd's manifest, which a stopped member lacks. So kubeadm's configuration is
    // preferred.
    let configured = context
        .kubeadm_overrides
        .cluster_setting("/etcd/local/dataDir");
    let data_dir = configured
        .and_then(serde_json::Value::as_str)
        .unwrap_or(layout.etcd_data_dir());

    match node
        .run_script(PRINT_YES_IF_ETCD_DATA, &[data_dir], QUERY_TIMEOUT)
        .await
    {
        Ok(output) => !output.trim().is_empty(),
        Err(_) => true,
    }
}

/// Deletes a node's Node object through the first other control plane whose API server answers. If there is no such control
/// plane, the cluster counts as gone, and only a note is published.
pub(super) async fn delete_node_object(
    context: &CaseContext,
    cluster: &Cluster,
    node: &Node,
) -> Result<()> {
    for peer in other_control_planes(cluster, node) {
        if cluster.check_api_server(peer).await.is_ok() {
            return delete_node_object_via(peer, cluster, node).await;
        }
    }

    note_cluster_is_gone(context, node, "Node object");
    Ok(())
}

/// Runs `kubectl delete node` for `node` on another control plane, against the API server there.
async fn delete_node_object_via(
    control_plane: &Node,
    cluster: &Cluster,
    node: &Node,
) -> Result<()> {
    let object_name = cluster
        .node_object_name(node)
        .await
        .map_err(|error| StepError::during(describe_left_behind(node, "its Node object"), error))?;

    let port = control_plane.layout().await?.api_port();
    let server = format!("https://{}", SocketAddr::new(control_plane.address, port));
    control_plane
        .run_script(
            DELETE_NODE,
            &[path::ADMIN_CONF, &server, &object_name],
            DELETE_TIMEOUT,
        )
        .await
        .map_err(|error| StepError::during(describe_left_behind(node, "its Node object"), error))?;
    Ok(())
}

fn other_control_planes<'a>(cluster: &'a Cluster, node: &Node) -> Vec<&'a Arc<Node>> {
    cluster
        .control_planes()
        .filter(|other| other.name != node.name)
        .collect()
}

fn describe_left_behind(node: &Node, left_behind: &str) -> String {
    format!("kubeadm reset on {} has left {left_behind}", node.name)
}

/// If no node is left to ask about a node's `object`, the cluster is gone, as after a reset of all.
fn note_cluster_is_gone(context: &CaseContext, node: &Node, object: &str) {
    context.events.note(format!(
        "no node is left that could have the {object} of {}",
        node.name
    ));
}
