//! `repair`: removes the remains of failed joins, so that the next join succeeds.
//!
//! `kubeadm reset` is not enough: without a Node object it finds no configuration, and leaves the member in etcd (seen with
//! 1.36.3). The next join from the same address would reuse that member, but a member that had started must not return without its data.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;
use schemars::JsonSchema;
use serde::Deserialize;

use super::member::{ChangeRequest, first_answering_voter, voter_to_ask_about};
use super::reset::{delete_node_object, leave_load_balancer_and_reset};
use super::residue::{find_join_residue, find_member, residue_of};
use super::{
    CaseContext, Concurrency, PlannedCluster, Prerequisite, Result, RunStep, StepError,
    TaskContext, for_each_node, list_members, prefixed_or_empty,
};
use crate::fault::StepActivity;
use joinder_agent::MemberChange;
use joinder_cluster::node::{Node, Role};
use joinder_cluster::{
    Cluster, EmptySelection, FIRST_CONTROL_PLANE, Topology, check_selector, member_status,
    select_nodes,
};
use joinder_model::event::upstream::etcd;
use joinder_model::event::{Member, MemberId};
use joinder_model::workflow::{Findings, KeyPath, Residue, Selector};
use joinder_system::stop::Stop;

/// How long to retry a removal that etcd refuses: it requires connections to be 5 s old.
const REMOVAL_RETRY_TIME: Duration = Duration::from_secs(30);
/// systemd kills a service after 90 s.
const SYSTEMCTL_TIMEOUT: Duration = Duration::from_secs(100);

/// Cleans up after failed joins, so that the next join succeeds.
///
/// ```yaml
/// - {name: repair, repair: {}, expect: {members: {voters: 1, learners: 0}}}
/// - {name: join again, join: {nodes: cp2}, expect: {joins: ok}}
/// ```
///
/// Removes the node's member from etcd and the node from the load balancer, runs `kubeadm reset`, and deletes the Node object. Nodes
/// whose last join succeeded are not changed. Refuses to remove a voter if the remaining voters that respond are not a quorum.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Repair {
    /// The target nodes. Default: all whose last join failed, and learners of deleted nodes.
    pub nodes: Option<Selector>,
    /// Succeed if the step selects no node.
    #[serde(default)]
    pub allow_empty: bool,
    /// Leave the node's learner in etcd if kubeadm had not yet written its manifest, as `kubeadm reset` alone does. The node's next
    /// join must then reuse it, and no other node can join before that.
    #[serde(default)]
    pub keep_unused_learner: bool,
}

#[async_trait(?Send)]
impl RunStep for Repair {
    fn prerequisite(&self) -> Prerequisite {
        Prerequisite::Kubernetes
    }

    fn describe(&self) -> String {
        let nodes = prefixed_or_empty(" of ", self.nodes.as_ref());
        format!("remove the remains of failed joins{nodes}")
    }

    fn kubeadm_activity(&self, _: &Topology) -> Option<StepActivity> {
        Some(StepActivity::ANY)
    }

    /// Checks the selector, and records in the planned `cluster` that the selected nodes no longer count as joined.
    fn check(&self, path: &KeyPath, cluster: &mut PlannedCluster, findings: &mut Findings<'_>) {
        let selected = match &self.nodes {
            Some(selector) => check_selector(
                selector,
                &cluster.topology,
                EmptySelection::AllowedIf(self.allow_empty),
                &path.key("nodes"),
                findings,
            ),
            None => cluster.topology.select(&Selector::all()),
        };

        for node in &selected.nodes {
            // A repair only undoes joins, and the first control plane was set up by `init`.
            if *node != FIRST_CONTROL_PLANE {
                cluster.joined.remove(node);
            }
        }
    }

    async fn run(&self, context: &CaseContext, task: &TaskContext<'_>) -> Result<()> {
        let cluster = context.cluster()?;
        match &self.nodes {
            Some(selector) => {
                self.repair_selected(context, &cluster, selector, task.stop)
                    .await
            }
            None => self.repair_all(context, &cluster, task.stop).await,
        }
    }
}

impl Repair {
    /// Repairs each selected node whose last join failed.
    async fn repair_selected(
        &self,
        context: &CaseContext,
        cluster: &Cluster,
        selector: &Selector,
        stop: &Stop,
    ) -> Result<()> {
        let mut failed_nodes = Vec::new();
        for node in select_nodes(cluster, selector, self.allow_empty).await? {
            if has_failed_join(context, &node) {
                failed_nodes.push(node);
            } else {
                context.events.note(format!(
                    "nothing to repair on {}: its last join did not fail",
                    node.name
                ));
            }
        }
        self.repair_each(context, cluster, &failed_nodes, stop)
            .await
    }

    /// Repairs all nodes whose last join failed, and removes learners whose nodes no longer exist.
    async fn repair_all(
        &self,
        context: &CaseContext,
        cluster: &Cluster,
        stop: &Stop,
    ) -> Result<()> {
        let mut failed_nodes = cluster.nodes.clone();
        failed_nodes.retain(|node| has_failed_join(context, node));
        self.repair_each(context, cluster, &failed_nodes, stop)
            .await?;

        let orphan_count = remove_orphaned_learners(context, cluster, stop).await?;
        if failed_nodes.is_empty() && orphan_count == 0 {
            context
                .events
                .note("nothing to repair: no failed joins and no orphaned learners");
        }
        Ok(())
    }

    /// Undoes the failed join of one node after the other. With `keep_unused_learner`, an etcd member that was added
    /// but never ran stays, for the node's next join to reuse.
    async fn repair_each(
        &self,
        context: &CaseContext,
        cluster: &Cluster,
        nodes: &[Arc<Node>],
        stop: &Stop,
    ) -> Result<()> {
        for_each_node(
            "repair",
            nodes,
            Concurrency::Sequential,
            stop,
            async |node| {
                if self.keep_unused_learner && has_unused_learner(cluster, node).await {
                    reset_but_keep_learner(context, cluster, node, stop).await
                } else {
                    undo_join(context, cluster, node, stop).await
                }
            },
        )
        .await
    }
}

/// Undoes a node's join, but leaves its never started member (a learner) in etcd, where the next `kubeadm join` reuses
/// it.
async fn reset_but_keep_learner(
    context: &CaseContext,
    cluster: &Cluster,
    node: &Node,
    stop: &Stop,
) -> Result<()> {
    leave_load_balancer_and_reset(context, cluster, node, stop).await?;
    delete_node_object(context, cluster, node).await?;
    context.events.note(format!(
        "repaired {}: kubeadm reset; its unused learner is left to kubeadm",
        node.name
    ));
    Ok(())
}

/// Whether the node was added to etcd as a learner (a member without a vote), but its etcd has certainly never run.
/// False if that cannot be found out.
async fn has_unused_learner(cluster: &Cluster, node: &Node) -> bool {
    let Ok(voter) = voter_to_ask_about(cluster, node).await else {
        return false;
    };
    let members = list_members(&voter).await;
    let layout = node.layout().await;
    let Ok(members) = members else { return false };
    let Ok(layout) = layout else { return false };

    // A learner gets its name when it has started.
    let left_in_etcd = find_join_residue(&members, &node.name, Some(node.address));
    // Without a manifest, the kubelet cannot be starting etcd right now.
    let lacks_manifest = layout.etcd_manifest.is_empty();
    left_in_etcd == Residue::UnnamedLearner && lacks_manifest
}

fn has_failed_join(context: &CaseContext, node: &Node) -> bool {
    let Some(observer) = &context.observer else {
        return false;
    };
    observer.read_state(|state| state.join_failed(&node.name))
}

/// Undoes a node's join, so that it can join again. A worker is only reset. A control plane also loses its etcd member and its
/// Node object.
pub(super) async fn undo_join(
    context: &CaseContext,
    cluster: &Cluster,
    node: &Node,
    stop: &Stop,
) -> Result<()> {
    if node.role == Role::Worker {
        leave_load_balancer_and_reset(context, cluster, node, stop).await?;
        context.events.note(format!(
            "repaired {}: kubeadm reset; a worker leaves nothing in etcd",
            node.name
        ));
        Ok(())
    } else {
        repair_control_plane(context, cluster, node, stop).await
    }
}

/// Undoes a control plane's join: removes its member from etcd, resets the node, and deletes its Node object. Publishes a note that
/// says what was done. The requests to etcd go to a voter that answers.
async fn repair_control_plane(
    context: &CaseContext,
    cluster: &Cluster,
    node: &Node,
    stop: &Stop,
) -> Result<()> {
    let contacted_node = voter_to_ask_about(cluster, node).await?;
    let members_before = list_members(&contacted_node)
        .await
        .map_err(|error| repair_error(node, error))?;
    let member = find_member(&members_before, &node.name, Some(node.address));

    // Remove a voting member before the reset. `kubeadm reset` may delete its data but leave it listed, and etcd needs
    // a majority of the listed voters to work (workflows/bugs/reset-takes-quorum.yaml).
    let mut removed_before_reset = None;
    if let Some(voter) = member
        && !voter.is_learner
    {
        check_quorum_without(node, cluster, &members_before).await?;
        stop_kubelet_if_running(node).await?;
        remove_member(&contacted_node, voter, &node.name, stop).await?;
        removed_before_reset = Some(voter.id);
    }

    let reset_report = reset_if_running(context, cluster, node, stop).await?;
    // `kubeadm reset` may leave a learner behind, and a node that does not run cannot be reset at all.
    let removed_after_reset = remove_member_if_listed(&contacted_node, node, stop).await?;
    delete_node_object(context, cluster, node).await?;

    let removed_id = removed_after_reset.or(removed_before_reset);
    let etcd_report = describe_member_removal(member, removed_id, &contacted_node);
    context.events.note(format!(
        "repaired {}: {reset_report}; {etcd_report}",
        node.name
    ));
    Ok(())
}

/// A removed member exits. The kubelet would start it again, and it could fill the data directory that `kubeadm reset` has just emptied.
async fn stop_kubelet_if_running(node: &Node) -> Result<()> {
    if describe_container_problem(node).await.is_none() {
        node.run(&["systemctl", "stop", "kubelet"], SYSTEMCTL_TIMEOUT)
            .await
            .map_err(|error| repair_error(node, error))?;
    }
    Ok(())
}

/// Removes the node's member from etcd by a request to `via`, and returns its ID. Returns `None` if the node has no
/// member.
async fn remove_member_if_listed(via: &Node, node: &Node, stop: &Stop) -> Result<Option<MemberId>> {
    let members = list_members(via)
        .await
        .map_err(|error| repair_error(node, error))?;
    let Some(member) = find_member(&members, &node.name, Some(node.address)) else {
        return Ok(None);
    };

    remove_member(via, member, &node.name, stop).await?;
    Ok(Some(member.id))
}

/// Says what has become of a node's etcd member in a repair. The text follows one about the node's `kubeadm reset`.
fn describe_member_removal(
    member_before: Option<&Member>,
    removed_by_joinder: Option<MemberId>,
    contacted_node: &Node,
) -> String {
    let learner_or_voter = residue_of(member_before).as_str();
    match removed_by_joinder {
        Some(id) => format!(
            "removed its {learner_or_voter} {id} from etcd via {}",
            contacted_node.name
        ),
        None if member_before.is_none() => "it had no member in etcd".to_owned(),
        // "That" is `kubeadm reset`.
        None => format!("that also removed its {learner_or_voter} from etcd"),
    }
}

/// Takes the node out of the load balancer, and runs `kubeadm reset` on it if its container runs. Returns what was done, as words
/// for the note about the repair.
async fn reset_if_running(
    context: &CaseContext,
    cluster: &Cluster,
    node: &Node,
    stop: &Stop,
) -> Result<String> {
    if let Some(problem) = describe_container_problem(node).await {
        cluster.remove_backend(node).await?;
        Ok(format!(
            "its container {problem}, so nothing could be reset"
        ))
    } else {
        leave_load_balancer_and_reset(context, cluster, node, stop).await?;
        Ok("kubeadm reset".to_owned())
    }
}

/// Completes the sentence "its container …". Returns `None` if the container runs.
async fn describe_container_problem(node: &Node) -> Option<String> {
    match node.container_problem().await {
        Ok(None) => None,
        Ok(Some(problem)) => Some(problem.to_string()),
        Err(_) => Some("is gone".to_owned()),
    }
}

/// Checks that etcd would still have a quorum without the member of `leaving`: more than half of the other voters must answer.
async fn check_quorum_without(leaving: &Node, cluster: &Cluster, members: &[Member]) -> Result<()> {
    let leaving_id = member_id(members, leaving);
    let remaining_voters: Vec<MemberId> = members
        .iter()
        .filter(|member| !member.is_learner && Some(member.id) != leaving_id)
        .map(|member| member.id)
        .collect();

    let answering = count_answering(cluster, members, &remaining_voters).await;
    let total = remaining_voters.len();
    if answering < etcd::quorum(total) {
        let reason = format!(
            "only {answering} of the {total} remaining voters answer, so the quorum would be lost; restart other members first"
        );
        return Err(repair_error(leaving, StepError::Failed(reason)));
    }
    Ok(())
}

/// Asks the members with these `ids` for their status, all at the same time, and returns how many answer.
async fn count_answering(cluster: &Cluster, members: &[Member], ids: &[MemberId]) -> usize {
    let mut requests = Vec::new();
    for node in cluster.member_nodes() {
        if let Some(id) = member_id(members, node)
            && ids.contains(&id)
        {
            requests.push(member_status(node));
        }
    }

    let replies = join_all(requests).await;
    replies.iter().filter(|reply| reply.is_ok()).count()
}

fn member_id(members: &[Member], node: &Node) -> Option<MemberId> {
    Member::find_for_node(members, &node.name, node.address).map(|member| member.id)
}

/// Removes those learners (etcd members without a vote) whose nodes no longer exist, and returns their number.
async fn remove_orphaned_learners(
    context: &CaseContext,
    cluster: &Cluster,
    stop: &Stop,
) -> Result<usize> {
    let voter = first_answering_voter(cluster).await?;
    let members = list_members(&voter)
        .await
        .map_err(|error| StepError::during("cannot repair etcd", error))?;
    let orphans: Vec<&Member> = members
        .iter()
        .filter(|member| member.is_learner && !has_node(cluster, member))
        .collect();

    for orphan in &orphans {
        remove_member(&voter, orphan, &orphan.label(), stop).await?;
        context.events.note(format!(
            "repaired: removed orphaned learner {} ({}) from etcd via {}",
            orphan.label(),
            orphan.peer_urls.join(", "),
            voter.name
        ));
    }
    Ok(orphans.len())
}

/// Whether a node of the cluster has this member's address or name.
fn has_node(cluster: &Cluster, member: &Member) -> bool {
    let only_this_member = std::slice::from_ref(member);
    cluster
        .member_nodes()
        .any(|node| find_member(only_this_member, &node.name, Some(node.address)).is_some())
}

/// Removes a member from etcd through the node `via`, with retries if etcd refuses temporarily. `label` names the member in
/// errors.
async fn remove_member(via: &Node, member: &Member, label: &str, stop: &Stop) -> Result<()> {
    let request = ChangeRequest {
        via,
        description: format!("remove {label} via {}", via.name),
        change: MemberChange::Remove { id: member.id },
        retry_for: REMOVAL_RETRY_TIME,
        // If etcd's answer gets lost, the removal counts as done when this member is no longer listed.
        members_before: Some(std::slice::from_ref(member)),
    };
    request.send(stop).await?;
    Ok(())
}

fn repair_error(node: &Node, cause: impl Into<StepError>) -> StepError {
    StepError::during(format!("cannot repair {}", node.name), cause)
}
