//! The step: which nodes are upgraded to which versions.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use semver::Version;
use serde::Deserialize;

use super::procedure::UpgradeProcedure;
use super::release::Release;
use super::release_files::copy_release_to_nodes;
use crate::fault::{EtcdMethod, StepActivity};
use crate::step::describe::describe_expected_failure;
use crate::step::etcd_image_tag::set_etcd_image_tag;
use crate::step::versions::{
    is_older, kubernetes_minor, parse_etcd_version_or_report, parse_kubernetes_minor_or_report,
};
use crate::step::{
    CaseContext, ImageNeed, PlannedCluster, Prerequisite, Result, RunStep, StepError, TaskContext,
    UpgradeTarget, prefixed_or_empty, select_at_least_one_node,
};
use joinder_cluster::kubeadm::version_rules::VersionRules;
use joinder_cluster::node::Node;
use joinder_cluster::{
    Cluster, EmptySelection, FIRST_CONTROL_PLANE, NumberedNode, Topology, check_selector,
    member_status,
};
use joinder_model::workflow::{Findings, KeyPath, Selector};
use joinder_system::stop::Stop;
use joinder_system::wait::{Attempt, WaitOptions, wait};

/// The value of `to` that keeps the version.
const CURRENT_VERSION: &str = "current";
/// How long the effects of kubeadm may take.
const EFFECT_TIMEOUT: Duration = Duration::from_mins(5);
const ETCD_STATUS_TIMEOUT: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Upgrades Kubernetes and etcd with `kubeadm upgrade`: one control-plane node after the other, then the workers, then all kubelets.
///
/// ```yaml
/// - name: upgrade
///   upgrade: {to: v1.37.3}
///   expect:
///     lostWrites: {max: 0}
///     members: {voters: 3, learners: 0}
/// ```
///
/// The new version needs a node image. The step ends when each node is Ready, every process is the new version, and the static pods are those
/// of the manifests. To continue a failed upgrade, repeat the step. The kubeadm of `--kubeadm` stays in use; if it is older than the new
/// version, it is replaced, and the case is inconclusive. The task's default `timeout` is 5 minutes, plus 5 for each control-plane node and 2 for each worker, and at least 10.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Upgrade {
    /// The new version of Kubernetes, `v1.37.3`, a label such as `ci/latest`, or `v1.37` for any patch version. kubeadm supports one minor version at a time.
    /// `current` installs nothing: the nodes' kubeadm applies the configuration and its patches again.
    pub to: String,
    /// The new version of etcd. Default: that of the node image. kubeadm never installs an older etcd. Before an upgrade to 3.7,
    /// [etcd asks for 3.6.11 or newer](https://etcd.io/docs/v3.7/upgrades/upgrade_3_7/) on all members; joinder does not enforce that.
    pub etcd: Option<String>,
    /// The target nodes. The first control-plane node must be upgraded before others, or together with them. Nodes that have not joined only get the
    /// new binaries. Default: all.
    pub nodes: Option<Selector>,
    /// Evict the pods of each node before its kubelet is replaced.
    #[serde(default)]
    pub drain: bool,
    /// Text that must be in the error, if the upgrade is expected to fail. Default: it must succeed.
    pub fails: Option<String>,
    /// Set by the planner.
    #[serde(skip)]
    pub takes_shortcuts: bool,
}

#[async_trait(?Send)]
impl RunStep for Upgrade {
    const CHANGES_NODES: bool = true;

    fn prerequisite(&self) -> Prerequisite {
        Prerequisite::UnmanagedKubernetes
    }

    fn image_needs(&self, _: &Topology) -> Vec<ImageNeed<'_>> {
        if !self.installs_release() {
            return Vec::new();
        }
        vec![ImageNeed::Upgrade(self.target())]
    }

    fn describe(&self) -> String {
        let nodes = prefixed_or_empty(" of ", self.nodes.as_ref());
        let etcd = prefixed_or_empty(" and etcd ", self.etcd.as_ref());
        let drain = if self.drain { ", with drain" } else { "" };
        let failure = describe_expected_failure(self.fails.as_deref());
        format!(
            "kubeadm upgrade{nodes} to {}{etcd}{drain}{failure}",
            self.to
        )
    }

    /// Says what `kubeadm upgrade` does that joinder can observe, and on which nodes.
    fn kubeadm_activity(&self, topology: &Topology) -> Option<StepActivity> {
        let selected = topology.select(&self.selector());
        Some(StepActivity {
            etcd_calls: &[EtcdMethod::MemberList, EtcdMethod::Status],
            records_api_calls: true,
            reports_phases: true,
            // `None` for a selector such as `leader`, whose nodes are only known at run time.
            kubeadm_nodes: selected.certain_nodes(),
            ..StepActivity::default()
        })
    }

    /// Reports invalid versions, and upgrades that break kubeadm's order or Kubernetes' version skew policy. Records the new
    /// versions in the planned `cluster`.
    fn check(&self, path: &KeyPath, cluster: &mut PlannedCluster, findings: &mut Findings<'_>) {
        if !self.installs_release() {
            return self.check_without_release(path, cluster, findings);
        }
        let Some(target_minor) =
            parse_kubernetes_minor_or_report(&self.to, &path.key("to"), findings)
        else {
            return;
        };
        self.check_expected_error(&path.key("fails"), findings);
        self.check_etcd(&path.key("etcd"), cluster, findings);

        let nodes_path = path.key("nodes");
        let selected = match &self.nodes {
            Some(selector) => check_selector(
                selector,
                &cluster.topology,
                EmptySelection::Never,
                &nodes_path,
                findings,
            ),
            None => cluster.topology.select(&Selector::all()),
        };
        // The order of an upgrade is: the first control plane, the other control planes, the workers.
        if !selected.nodes.contains(&FIRST_CONTROL_PLANE) {
            check_first_is_upgraded(cluster, target_minor, &nodes_path, findings);
        }
        let is_skew_allowed =
            self.check_version_skew(cluster, &selected.nodes, &path.key("to"), findings);
        if !is_skew_allowed {
            return;
        }

        // Record the versions before the last check, so that it counts the control planes of this step as upgraded.
        self.record_planned_versions(cluster, &selected.nodes);
        if selected.worker_count() > 0 {
            check_control_planes_are_upgraded(cluster, target_minor, &nodes_path, findings);
        }
    }

    /// Copies the new release into the selected nodes, records its versions in `context`, and runs kubeadm's upgrade.
    async fn run_alone(&self, context: &mut CaseContext, task: &TaskContext<'_>) -> Result<()> {
        let old_cluster = context.cluster()?;
        let mut nodes = select_at_least_one_node(&old_cluster, &self.selector()).await?;
        // This puts the control planes before the workers.
        nodes.sort_by_key(|node| (node.role, node.index));
        if !self.installs_release() {
            return self
                .run_without_release(context, &old_cluster, &nodes, task.stop)
                .await;
        }

        let release = Release::find(self.target(), &context.images)?;
        check_first_control_plane_goes_first(&old_cluster, &nodes, &release.kubernetes)?;

        copy_release_to_nodes(
            context,
            &nodes,
            &release.node_image,
            &release.kubernetes,
            task.stop,
        )
        .await?;
        let new_cluster = Arc::new(old_cluster.after_upgrade(
            &nodes,
            &release.kubernetes,
            release.etcd.as_deref(),
        ));

        // kubeadm installs the release's etcd, unless a newer one runs already.
        let new_etcd_tag = new_cluster.etcd_tag.as_deref();
        let etcd_change = self
            .prepare_etcd_upgrade(context, &old_cluster, &release, new_etcd_tag, task.stop)
            .await?;
        let expected_etcd_tag = match etcd_change {
            EtcdChange::ToRelease => new_etcd_tag,
            // etcd's image stays as it is, so there is nothing to wait for.
            EtcdChange::KeepNewer { .. } => None,
        };

        // Record the new versions before kubeadm runs: even if it fails, it may have changed the cluster's version.
        context.cluster = Some(new_cluster.clone());
        release.record_in(&mut context.images);
        if let EtcdChange::KeepNewer { running } = etcd_change {
            context.images.etcd = Some(running);
        }

        let procedure = UpgradeProcedure {
            context,
            cluster: &new_cluster,
            version: &release.kubernetes,
            expected_etcd_tag,
            installs_release: true,
            drain: self.drain,
            takes_shortcuts: self.takes_shortcuts,
            effect_timeout: EFFECT_TIMEOUT,
            stop: task.stop,
        };
        let result = procedure.run(&nodes).await;
        self.apply_expected_failure(result, context)
    }
}

/// Which etcd the cluster has after an upgrade.
enum EtcdChange {
    ToRelease,
    /// The running etcd is newer than that of the release, so kubeadm keeps it.
    KeepNewer {
        running: String,
    },
}

impl Upgrade {
    pub fn installs_release(&self) -> bool {
        self.to != CURRENT_VERSION
    }

    fn check_without_release(
        &self,
        path: &KeyPath,
        cluster: &PlannedCluster,
        findings: &mut Findings<'_>,
    ) {
        self.check_expected_error(&path.key("fails"), findings);
        check_selector(
            &self.selector(),
            &cluster.topology,
            EmptySelection::Never,
            &path.key("nodes"),
            findings,
        );
        if self.etcd.is_some() {
            findings.report_with_help(
                &path.key("etcd"),
                "`to: current` installs nothing",
                "name a version of Kubernetes in `to`",
            );
        }
    }

    async fn run_without_release(
        &self,
        context: &CaseContext,
        cluster: &Cluster,
        nodes: &[Arc<Node>],
        stop: &Stop,
    ) -> Result<()> {
        let procedure = UpgradeProcedure {
            context,
            cluster,
            version: &cluster.kubernetes,
            expected_etcd_tag: None,
            installs_release: false,
            drain: self.drain,
            takes_shortcuts: self.takes_shortcuts,
            effect_timeout: EFFECT_TIMEOUT,
            stop,
        };
        self.apply_expected_failure(procedure.run(nodes).await, context)
    }

    fn target(&self) -> UpgradeTarget<'_> {
        UpgradeTarget {
            kubernetes: &self.to,
            etcd: self.etcd.as_deref(),
        }
    }

    pub fn selector(&self) -> Selector {
        self.nodes.clone().unwrap_or_else(Selector::all)
    }

    fn check_expected_error(&self, path: &KeyPath, findings: &mut Findings<'_>) {
        if self.fails.as_deref() == Some("") {
            findings.report(path, "an empty text is in every error");
        }
    }

    /// Records in the planned `cluster` that the `selected` control planes have the new version of Kubernetes, and which etcd runs after
    /// the upgrade. If the step names no version of etcd, the node image decides, and the version is recorded as unknown.
    fn record_planned_versions(
        &self,
        cluster: &mut PlannedCluster,
        selected: &BTreeSet<NumberedNode>,
    ) {
        for (node, version) in &mut cluster.control_plane_versions {
            if selected.contains(node) {
                version.clone_from(&self.to);
            }
        }

        let etcd = self
            .etcd
            .as_deref()
            .map(|etcd| etcd.trim_start_matches('v'));
        cluster.record_etcd_version(etcd);
    }

    /// The step's version of Kubernetes with all three numbers: `v1.37` becomes `v1.37.0`.
    fn full_kubernetes_version(&self) -> String {
        let has_only_major_and_minor = self.to.split('.').count() == 2;
        if has_only_major_and_minor {
            format!("{}.0", self.to)
        } else {
            self.to.clone()
        }
    }

    /// Reports a version in the step's key `etcd` that kubeadm cannot start, or that the running etcd cannot be
    /// upgraded to.
    fn check_etcd(&self, path: &KeyPath, cluster: &PlannedCluster, findings: &mut Findings<'_>) {
        let Some(text) = &self.etcd else { return };
        let Some(target) = parse_etcd_version_or_report(text, path, findings) else {
            return;
        };

        let can_start = VersionRules::for_version(&self.full_kubernetes_version())
            .and_then(|rules| rules.check_can_start_etcd(&target.to_string()));
        if let Err(reason) = can_start {
            findings.report(path, reason.to_string());
        }

        if let Some(running) = cluster.running_etcd_version() {
            check_etcd_upgrade_path(&running, &target, path, findings);
        }
    }

    /// Returns whether every control plane is at most one minor version away from the target, and reports the first
    /// that is not. `upgraded_nodes` are those that this step upgrades.
    fn check_version_skew(
        &self,
        cluster: &PlannedCluster,
        upgraded_nodes: &BTreeSet<NumberedNode>,
        path: &KeyPath,
        findings: &mut Findings<'_>,
    ) -> bool {
        for (node, running) in &cluster.control_plane_versions {
            let Err(gap) = self.target().check_reachable_from(running) else {
                continue;
            };

            if upgraded_nodes.contains(node) {
                findings.report(path, gap.to_string());
            } else {
                let message = format!(
                    "{node} is still {running}: API servers may differ by one minor version only"
                );
                findings.report_with_help(path, message, "upgrade it in a task before this one");
            }
            return false;
        }
        true
    }

    /// Tells kubeadm which etcd image to install (`None`: its default), and predicts whether it will install the
    /// release's etcd or keep a newer one that runs.
    async fn prepare_etcd_upgrade(
        &self,
        context: &CaseContext,
        cluster: &Cluster,
        release: &Release,
        new_etcd_tag: Option<&str>,
        stop: &Stop,
    ) -> Result<EtcdChange> {
        // kubeadm does not touch an external etcd, so there is nothing to prepare, and no newer version to keep.
        if cluster.external_etcd.is_some() {
            return Ok(EtcdChange::ToRelease);
        }

        let running = running_etcd_version(cluster.first_node(), stop).await?;
        let etcd_change = self.predict_etcd_change(context, release, running)?;
        set_etcd_image_tag(cluster, new_etcd_tag, stop).await?;
        Ok(etcd_change)
    }

    /// kubeadm keeps the `running` version of etcd if the release has an older one. That is an error if the step asks
    /// for a certain version of etcd, and otherwise a warning.
    fn predict_etcd_change(
        &self,
        context: &CaseContext,
        release: &Release,
        running: String,
    ) -> Result<EtcdChange> {
        let has_older_etcd = release
            .etcd
            .as_ref()
            .is_some_and(|etcd| is_older(etcd, &running));
        if !has_older_etcd {
            return Ok(EtcdChange::ToRelease);
        }

        if self.etcd.is_some() {
            return Err(StepError::Failed(format!(
                "etcd {running} runs, and kubeadm never replaces it by an older one; use the step `downgrade`"
            )));
        }
        context.events.warn(format!(
            "{} has an older etcd than {running}: kubeadm keeps {running}, and starts the older one on control-plane nodes that join later",
            release.node_image
        ));
        Ok(EtcdChange::KeepNewer { running })
    }

    /// Turns the result of the upgrade into that of the step. If the step has `fails`, it passes only when the upgrade has failed
    /// with that text.
    fn apply_expected_failure(&self, result: Result<()>, context: &CaseContext) -> Result<()> {
        let Some(expected_error) = self.fails.as_deref() else {
            return result;
        };

        match result {
            Err(error) if error.to_string().contains(expected_error) => {
                context.events.note(format!("as expected: {error}"));
                Ok(())
            }
            Err(error) => Err(error),
            Ok(()) => Err(StepError::Failed(format!(
                "the upgrade succeeded: expected an error with {expected_error:?}"
            ))),
        }
    }
}

/// Reports a `target` version of etcd that is older than the running one, or skips a minor version.
fn check_etcd_upgrade_path(
    running: &Version,
    target: &Version,
    path: &KeyPath,
    findings: &mut Findings<'_>,
) {
    let next_minor = running.minor + 1;
    if target < running {
        findings.report_with_help(
            path,
            format!("kubeadm never replaces etcd {running} by an older one"),
            "use the step `downgrade`",
        );
    } else if target.minor > next_minor {
        let message =
            format!("etcd {running} cannot be upgraded to {target}, only to 3.{next_minor}");
        findings.report_with_help(path, message, "add an `upgrade` to that version before it");
    }
}

/// For an upgrade that leaves out the first control plane: reports it if that node does not have the target's minor version yet.
fn check_first_is_upgraded(
    cluster: &PlannedCluster,
    target_minor: u64,
    path: &KeyPath,
    findings: &mut Findings<'_>,
) {
    if let Some(running) = cluster.control_plane_versions.get(&FIRST_CONTROL_PLANE)
        && kubernetes_minor(running) != Some(target_minor)
    {
        let message = format!(
            "cp1 has {running} at this point, and kubeadm upgrades the first control-plane node before all others"
        );
        findings.report_with_help(
            path,
            message,
            "upgrade cp1 in a task before this one, or in this one",
        );
    }
}

/// For an upgrade of workers: reports a joined control plane that is still older than the target, because a kubelet
/// must not be newer than any API server.
fn check_control_planes_are_upgraded(
    cluster: &PlannedCluster,
    target_minor: u64,
    path: &KeyPath,
    findings: &mut Findings<'_>,
) {
    let Some((node, old_version)) = first_outdated_control_plane(cluster, target_minor) else {
        return;
    };
    // If this is cp1, `check_first_is_upgraded` has reported it already.
    if node == FIRST_CONTROL_PLANE {
        return;
    }

    let message = format!(
        "{node} is still {old_version}, and a worker's kubelet must not be newer than any API server"
    );
    findings.report_with_help(
        path,
        message,
        "upgrade all control-plane nodes before the workers",
    );
}

/// The first joined control plane whose minor version of Kubernetes is below `target_minor`, and its version.
fn first_outdated_control_plane(
    cluster: &PlannedCluster,
    target_minor: u64,
) -> Option<(NumberedNode, &str)> {
    for (node, version) in &cluster.control_plane_versions {
        let is_outdated = kubernetes_minor(version).is_some_and(|minor| minor < target_minor);
        if is_outdated && cluster.joined.contains(node) {
            return Some((*node, version));
        }
    }
    None
}

/// Fails unless the first control plane is among `nodes`, or the cluster has `version` already. `kubeadm upgrade apply` must run
/// there before any other node is upgraded.
fn check_first_control_plane_goes_first(
    cluster: &Cluster,
    nodes: &[Arc<Node>],
    version: &str,
) -> Result<()> {
    let first = cluster.first_node();
    if cluster.kubernetes == version || nodes.iter().any(|node| node.index == first.index) {
        return Ok(());
    }
    Err(StepError::Failed(format!(
        "the cluster is still {}: upgrade {} first",
        cluster.kubernetes, first.name
    )))
}

/// Asks the node's etcd member for its version, and tries again for a while if it does not answer.
async fn running_etcd_version(node: &Node, stop: &Stop) -> Result<String> {
    let subject = format!("the version of etcd on {}", node.name);
    let wait_options = WaitOptions {
        limit: ETCD_STATUS_TIMEOUT,
        interval: POLL_INTERVAL,
        stop: stop.soft.clone(),
    };

    let version = wait(subject, &wait_options, || async {
        match member_status(node).await {
            Ok(status) => Attempt::Done(status.version),
            Err(error) => Attempt::NotYet(error.to_string()),
        }
    });
    Ok(version.await?)
}
