//! A scheduler and a controller manager hold their leases.
//!
//! Reason: their health checks also pass while they wait for a lease.

use std::time::Duration;

use futures_util::future::join_all;
use jiff::Timestamp;

use super::prober::{require_all, retry};
use super::{InvariantInfo, Policy, ProbeRule, ReadyCluster};
use joinder_cluster::Cluster;
use joinder_model::event::{FindingKind, ProbeFailure, ProbeResult};
use joinder_steps::step::{ELECTED_COMPONENTS, ElectedComponent, is_renewed_since};
use joinder_system::clock::Stamp;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "a scheduler and a controller manager hold their leases",
    evidence: "each Lease has a holder, who renews it while joinder watches",
    tolerance: "1 min",
    inconclusive_if: "the API could not be asked, or it failed on a busy machine",
    advice: "look at the logs of the scheduler and the controller manager",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy::of_ready_probe(FindingKind::Flaw);

const TIMEOUT: Duration = Duration::from_mins(1);

pub(super) type Leases = ProbeRule;

pub(super) async fn probe(cluster: &ReadyCluster) -> ProbeResult {
    let components: Vec<&ElectedComponent> = ELECTED_COMPONENTS
        .iter()
        .filter(|component| component.elects_leader(&cluster.config))
        .collect();
    if components.is_empty() {
        return Err(ProbeFailure::not_applicable(
            "the configuration turns leader election off",
        ));
    }

    // A lease outlives its holder, so only a renewal from now on shows that there is one.
    let since = Stamp::now().wall;
    retry(TIMEOUT, async || {
        let checks = components
            .iter()
            .map(|component| check_lease(component, cluster, since));
        require_all(join_all(checks).await)
    })
    .await?;

    let names: Vec<&str> = components
        .iter()
        .map(|component| component.name())
        .collect();
    Ok(format!("renewed by {}", names.join(" and ")))
}

async fn check_lease(
    component: &ElectedComponent,
    cluster: &ReadyCluster,
    since: Timestamp,
) -> Result<(), ProbeFailure> {
    let lease = component.lease(&cluster.config);
    let name = lease.name;
    match cluster.find_object(&lease.collection(), name).await? {
        Some(lease) if is_renewed_since(&lease, since) => Ok(()),
        Some(_) => Err(ProbeFailure::broken(format!(
            "nobody renews the Lease {name}"
        ))),
        None => Err(ProbeFailure::broken(format!(
            "the Lease {name} does not exist"
        ))),
    }
}

/// Each API server renews one too, so this also works without leader election.
pub(super) async fn is_any_lease_renewed(
    cluster: &Cluster,
    since: Stamp,
) -> Result<bool, ProbeFailure> {
    let path = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";
    let list = cluster
        .get_json(path)
        .await
        .map_err(ProbeFailure::not_collected)?;
    let mut leases = list["items"].as_array().into_iter().flatten();
    Ok(leases.any(|lease| is_renewed_since(lease, since.wall)))
}
