//! The stage `boot`: a node that was killed returns as the same member, with its data and all its components.

use std::time::Duration;

use futures_util::future::try_join_all;

use super::drilled_cluster::{Checked, DrilledCluster};
use super::work::Client;
use crate::fault::{Component, list_processes};
use crate::step::elected_component::LeaseName;
use crate::step::member::start_etcd_again;
use crate::step::{ELECTED_COMPONENTS, Result, StepError, is_renewed_since, list_members};
use joinder_agent::Method;
use joinder_cluster::member_status;
use joinder_cluster::node::{Node, Role};
use joinder_model::event::MemberStatus;
use joinder_system::clock::Stamp;

/// A component that starts before the one that it needs exits, and the kubelet waits 10 s, 20 s and 40 s before its next attempts.
const RETURN_TIMEOUT: Duration = Duration::from_mins(2);

/// The status of the node's member once that has caught up; `None` if it has no voter.
pub(super) async fn read_member(
    drill: &DrilledCluster<'_>,
    node: &Node,
) -> Result<Option<MemberStatus>> {
    if !drill.has_voter(node) {
        return Ok(None);
    }
    let read = async || {
        list_members(node).await?;
        Ok(Some(member_status(node).await?))
    };
    let problem = format!("etcd on {} does not serve", node.name);
    drill.wait_for(&problem, RETURN_TIMEOUT, read).await
}

pub(super) async fn boot(
    drill: &DrilledCluster<'_>,
    node: &Node,
    before: Option<MemberStatus>,
) -> Result<Checked> {
    let began = Stamp::now();
    node.start_container(&drill.stop.hard).await?;
    if node.role == Role::Etcd {
        start_etcd_again(drill.context, node, drill.stop).await?;
    }

    wait_until_up(drill, node).await?;
    if let Some((before, after)) = before.zip(read_member(drill, node).await?) {
        check_same_member(&before, &after).map_err(StepError::Failed)?;
    }
    if node.role == Role::ControlPlane {
        wait_for_kubelet(Client::local_admin(drill, node), node, "its kubelet", began).await?;
    }

    // The invariant `data-equal` judges the hashes.
    if let Some(observer) = &drill.context.observer {
        observer.compare_data().await;
    }
    Ok(Checked::Passed)
}

/// A first member that has lost its data founds a cluster with the same IDs, which only its shorter log gives away.
fn check_same_member(before: &MemberStatus, after: &MemberStatus) -> Result<(), String> {
    if (before.id, before.cluster_id) != (after.id, after.cluster_id) {
        Err("its etcd has started as another member, or in another cluster".to_owned())
    } else if after.raft_index < before.raft_index {
        Err(format!(
            "its etcd has lost its data; its Raft index was {}, and is {}",
            before.raft_index, after.raft_index
        ))
    } else {
        Ok(())
    }
}

/// Waits until the kubelet of `node` has renewed its Lease, because a Node stays Ready for a while without that. `subject` names that
/// kubelet in the error.
pub(super) async fn wait_for_kubelet(
    client: Client<'_>,
    node: &Node,
    subject: &str,
    since: Stamp,
) -> Result<()> {
    let has_reported = async || {
        let name = &client.drill.cluster.node_object_name(node).await?;
        let namespace = "kube-node-lease";
        let lease = client
            .send(Method::Get, &LeaseName { namespace, name }.path())
            .await?;
        if !is_renewed_since(&lease, since.wall) {
            return Err("it has not renewed the Lease of its Node".into());
        }
        Ok(())
    };
    let problem = format!("{subject} does not report to the API");
    client
        .drill
        .wait_for(&problem, RETURN_TIMEOUT, has_reported)
        .await
}

pub(super) async fn wait_until_all_are_up(drill: &DrilledCluster<'_>) -> Result<()> {
    let waits = drill.nodes.iter().map(async |node| {
        let result = wait_until_up(drill, node).await;
        result.map_err(|error| StepError::during(&node.name, error).on_node(&node.name))
    });
    try_join_all(waits).await?;
    Ok(())
}

/// Each component needs those before it, so the first one that is missing is the reason.
async fn wait_until_up(drill: &DrilledCluster<'_>, node: &Node) -> Result<()> {
    if node.role != Role::ControlPlane {
        return read_member(drill, node).await.map(drop);
    }

    wait_for_process(drill, node, Component::Kubelet).await?;
    read_member(drill, node).await?;
    let is_ready = async || Ok(drill.cluster.check_api_server(node).await?);
    drill
        .wait_for("its API server is not ready", RETURN_TIMEOUT, is_ready)
        .await?;
    for component in ELECTED_COMPONENTS
        .iter()
        .filter(|it| it.is_installed(&drill.config))
    {
        wait_for_process(drill, node, component.process).await?;
    }
    Ok(())
}

async fn wait_for_process(
    drill: &DrilledCluster<'_>,
    node: &Node,
    component: Component,
) -> Result<()> {
    let runs = async || {
        if list_processes(node, component).await?.pids().is_empty() {
            return Err("there is no such process".into());
        }
        Ok(())
    };
    let problem = format!("its {} does not run", component.as_str());
    drill.wait_for(&problem, RETURN_TIMEOUT, runs).await
}

pub(super) async fn wait_until_ready_again(
    drill: &DrilledCluster<'_>,
    nodes: &[String],
) -> Result<()> {
    for node in nodes {
        let is_ready = async || {
            let readiness = drill.cluster.node_readiness().await?;
            readiness
                .ready
                .contains(node)
                .then_some(())
                .ok_or("it was Ready before".into())
        };
        let problem = format!("{node} is not Ready after the drill");
        let result = drill.wait_for(&problem, RETURN_TIMEOUT, is_ready).await;
        result.map_err(|error| error.on_node(node))?;
    }

    if let Ok(readiness) = drill.cluster.node_readiness().await
        && let Some(node) = readiness.not_ready.first()
    {
        drill.omit(format!(
            "the probes of a Ready cluster did not follow, because {node} is not Ready"
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::event::MemberId;

    #[test]
    fn a_member_with_other_ids_or_a_shorter_log_is_not_the_same() {
        let status = |id, cluster, raft_index| MemberStatus {
            id: MemberId(id),
            cluster_id: Some(MemberId(cluster)),
            raft_index,
            ..MemberStatus::default()
        };

        for (after, is_same) in [
            (status(1, 7, 500), true),
            (status(1, 7, 9), false),
            (status(1, 8, 600), false),
            (status(2, 7, 600), false),
        ] {
            let result = check_same_member(&status(1, 7, 500), &after);
            assert_eq!(result.is_ok(), is_same, "{after:?}");
        }
    }
}
