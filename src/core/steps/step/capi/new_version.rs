//! The key `kubernetes`: Cluster API replaces all Machines with ones that run a different version.

use std::sync::Arc;

use semver::Version;

use crate::step::upgrade::{Release, import_images_of_release};
use crate::step::versions::{is_older, parse_kubernetes_minor_or_report};
use crate::step::{CaseContext, PlannedCluster, Result, StepError, UpgradeTarget};
use joinder_cluster::node::Node;
use joinder_model::workflow::{Findings, KeyPath};
use joinder_system::stop::Stop;

/// Reports a version that the planned `cluster` cannot be brought to, and records it there otherwise.
pub(super) fn check_new_version(
    target: UpgradeTarget<'_>,
    path: &KeyPath,
    cluster: &mut PlannedCluster,
    findings: &mut Findings<'_>,
) {
    if parse_kubernetes_minor_or_report(target.kubernetes, path, findings).is_none() {
        return;
    }
    if !cluster.is_managed_by_cluster_api() {
        return findings.report_with_help(
            path,
            "there are no Machines to replace at this point",
            "set the first version with `kubernetes` in `cluster`",
        );
    }

    let nodes = cluster.topology.numbered_nodes();
    if let Some(unused) = nodes.difference(&cluster.joined).next() {
        findings.report_with_help(
            path,
            format!("{unused} has the old version, and would be given to a new Machine"),
            "remove `controlPlanes` from `cluster`; Machines get their nodes when they need them",
        );
    }

    // Without its patch number, a version is only known once the images are.
    let is_exact = Version::parse(target.kubernetes.trim_start_matches('v')).is_ok();
    let is_running = cluster
        .control_plane_versions
        .values()
        .any(|running| running == target.kubernetes);
    if is_exact && is_running {
        findings.report(path, describe_same_version(target.kubernetes));
    }

    let mut running_versions = cluster.control_plane_versions.values();
    if let Some(gap) =
        running_versions.find_map(|running| target.check_reachable_from(running).err())
    {
        findings.report(path, gap.to_string());
    }
    for version in cluster.control_plane_versions.values_mut() {
        target.kubernetes.clone_into(version);
    }
    cluster.record_etcd_version(None);
}

/// From now on, Cluster API's objects and all new nodes get this version, and the etcd of its image.
pub(super) fn switch_to_version(
    target: UpgradeTarget<'_>,
    context: &mut CaseContext,
) -> Result<()> {
    let cluster = context.cluster()?;
    let release = Release::find(target, &context.images)?;
    if release.kubernetes == cluster.kubernetes {
        return Err(StepError::Failed(describe_same_version(
            &release.kubernetes,
        )));
    }
    if let Some(new) = &release.etcd
        && let Some(running) = &context.images.etcd
        && is_older(new, running)
    {
        context.events.warn(format!(
            "{} has etcd {new}, so the new Machines get an older etcd than {running}",
            release.node_image
        ));
    }

    let upgraded = cluster.after_upgrade(&[], &release.kubernetes, release.etcd.as_deref());
    context.cluster = Some(Arc::new(upgraded));

    let images = &mut context.images;
    images
        .replaced_releases
        .insert(cluster.kubernetes.clone(), images.node.clone());
    release.record_in(images);
    Ok(())
}

fn describe_same_version(version: &str) -> String {
    format!("the cluster has {version} already; to replace its Machines anyway, use `rollout`")
}

/// Gives a new node the images of the replaced releases, which it may be unable to pull. Cluster API does not upgrade CoreDNS, and
/// upgrades kube-proxy only after the rollout.
pub(super) async fn provide_old_add_ons(
    context: &CaseContext,
    node: &Arc<Node>,
    stop: &Stop,
) -> Result<()> {
    for (version, image) in &context.images.replaced_releases {
        import_images_of_release(context, node, image, version, stop).await?;
    }
    Ok(())
}
