//! The step: what is asked of Cluster API, and when that is reached.

use std::collections::BTreeSet;
use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use semver::Version;
use serde::Deserialize;
use tokio::time::Instant;

use super::machine_deletion::{check_deleted_nodes, delete_machines_of};
use super::management::{ManagementCluster, ObjectKind};
use super::new_version::{check_new_version, switch_to_version};
use super::objects::{ControlPlaneSettings, cluster_objects, provisioned_status};
use super::provider::{Progress, Provider};
use super::settings_check::check_kubeadm_settings;
use crate::fault::EtcdMethod::{MemberAdd, MemberList, MemberPromote, Status};
use crate::fault::{StepActivity, StepDriver};
use crate::step::planned_cluster::Stage;
use crate::step::{
    CaseContext, ImageNeed, PlannedCluster, Result, RunStep, StepError, TaskContext, UpgradeTarget,
    create_cluster, prefixed_or_empty,
};
use joinder_cluster::node::Role;
use joinder_cluster::{Cluster, NumberedNode, Topology, TopologyError};
use joinder_containers::image::default_versions;
use joinder_model::workflow::{DurationSpec, Findings, KeyPath, Selector};
use joinder_system::stop::Stop;
use joinder_system::wait::{WaitOptions, sample_until};

const RECONCILE_INTERVAL: Duration = Duration::from_millis(500);

/// The first with the API v1beta2, which all of joinder's objects use.
const OLDEST_CLUSTER_API: (u64, u64) = (1, 11);

/// Time for the last pass, and for saving the logs.
const WRAP_UP_TIME: Duration = Duration::from_secs(5);

/// Lets Cluster API's own controllers manage the control-plane nodes, with joinder as their infrastructure provider.
///
/// ```yaml
/// - {name: grow, timeout: 15m, capi: {replicas: 3}, expect: {members: {voters: 3}}}
/// - {name: replace all, timeout: 30m, capi: {rollout: true, maxSurge: 0}}
/// ```
///
/// The first such step creates a management cluster: one more node in the same network, with the managers of `joinder build capi-managers`. The
/// step ends when all Machines are available and up to date, and their nodes run. See [the guide](../guides/cluster-api.md).
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Capi {
    /// The version of Cluster API, or `dev` for managers that were built from a directory. A run can only have one.
    pub version: Option<String>,
    /// The number of control-plane nodes. Default: unchanged, at first that of the cluster.
    pub replicas: Option<u8>,
    /// Create all missing Machines at the same time. `KubeadmControlPlane` would create one after the other, so joinder creates the Machine
    /// objects itself. The controller must already have created the first one.
    #[serde(default)]
    pub parallel: bool,
    /// Replace all Machines by new ones.
    #[serde(default)]
    pub rollout: bool,
    /// Replace all Machines with ones that run this version of Kubernetes, `v1.37.3`, or `v1.37` for any patch version. They get the node image
    /// of that version, and its etcd. The binaries of `--kubeadm`, `--kubelet` and `--etcd` stay in use. Default: unchanged.
    pub kubernetes: Option<String>,
    /// Delete the Machines of these nodes at the same time, as a user can with kubectl. Cluster API replaces them. New nodes get new numbers.
    pub delete_machines: Option<Selector>,
    /// How many Machines a rollout may create before it deletes others: 0 or 1. Default: 1.
    pub max_surge: Option<u8>,
    /// From now on, replace Machines whose Node has not been Ready for this time. Default: unchanged, at first never.
    pub remediate_after: Option<DurationSpec>,
    /// Each new machine takes this long to be provisioned.
    pub delay: Option<DurationSpec>,
    /// Delete the Cluster object, and with it all Machines.
    #[serde(default)]
    pub delete: bool,
}

#[async_trait(?Send)]
impl RunStep for Capi {
    const CHANGES_NODES: bool = true;

    fn image_needs(&self, _: &Topology) -> Vec<ImageNeed<'_>> {
        let mut needs = vec![ImageNeed::ClusterApi {
            version: self.version_or_default(),
        }];
        needs.extend(self.new_version().map(ImageNeed::Upgrade));
        needs
    }

    fn describe(&self) -> String {
        let mut actions = Vec::new();
        if let Some(replicas) = self.replicas {
            let parallel = if self.parallel {
                ", with Machines that joinder creates at the same time"
            } else {
                ""
            };
            actions.push(format!("scale to {replicas}{parallel}"));
        }
        if self.replaces_all_machines() {
            let new_version = prefixed_or_empty(" with ones that run ", self.kubernetes.as_ref());
            actions.push(format!(
                "replace all Machines{new_version}, maxSurge {}",
                self.max_surge()
            ));
        }
        if let Some(nodes) = &self.delete_machines {
            actions.push(format!("delete the Machines of {nodes}"));
        }
        if let Some(timeout) = self.remediate_after {
            actions.push(format!("replace Machines that are not Ready for {timeout}"));
        }
        if self.delete {
            actions.push("delete the Cluster".to_owned());
        }
        if actions.is_empty() {
            actions.push("wait until all Machines are available".to_owned());
        }

        let version = prefixed_or_empty(" ", self.version.as_ref());
        format!("Cluster API{version}: {}", actions.join(", "))
    }

    fn kubeadm_activity(&self, _: &Topology) -> Option<StepActivity> {
        Some(StepActivity {
            etcd_calls: &[MemberAdd, MemberList, MemberPromote, Status],
            reports_phases: true,
            driver: StepDriver::ClusterApi,
            ..StepActivity::default()
        })
    }

    fn min_duration(&self, _: &PlannedCluster) -> Duration {
        self.provisioning_delay()
    }

    /// Reports settings that Cluster API would refuse, and updates the planned `cluster` to the nodes that it has after this
    /// step.
    fn check(&self, path: &KeyPath, cluster: &mut PlannedCluster, findings: &mut Findings<'_>) {
        if cluster.topology.is_etcd_only() {
            findings.report(
                path,
                "`capi` needs Kubernetes, but this cluster has only etcd",
            );
            return;
        }
        check_network_is_supported(path, &cluster.topology, findings);
        self.check_settings(path, cluster, findings);
        self.check_deletion_is_alone(path, findings);
        self.check_version(&path.key("version"), cluster, findings);

        if self.delete {
            check_cluster_can_be_deleted(&path.key("delete"), cluster, findings);
            cluster.record_deletion();
            return;
        }

        if let Some(target) = self.new_version() {
            check_new_version(target, &path.key("kubernetes"), cluster, findings);
        }
        if !cluster.is_managed_by_cluster_api() {
            let version = cluster
                .cluster_api_version
                .as_deref()
                .and_then(parse_release);
            check_kubeadm_settings(&cluster.topology, version.as_ref(), path, findings);
        }
        cluster.advance_to(Stage::ManagedByClusterApi);
        if cluster.topology.count_nodes(Role::Worker) > 0 {
            findings.report_with_help(
                path,
                "joinder cannot create workers for Cluster API",
                "remove `workers` from `cluster`",
            );
        }
        let replicas = self.planned_replicas(cluster);
        self.check_replicas(replicas, path, findings);

        let leaving = match &self.delete_machines {
            Some(nodes) => {
                check_deleted_nodes(nodes, &path.key("deleteMachines"), cluster, findings)
            }
            None => self.nodes_that_cluster_api_removes(replicas, cluster),
        };
        if let Err(error) = plan_machines(replicas, &leaving, cluster) {
            findings.report(&path.key("replicas"), error.to_string());
        }
    }

    /// Tells Cluster API which cluster the step asks for, and then creates and deletes nodes as Cluster API requests
    /// them, until that cluster is reached.
    async fn run_alone(&self, context: &mut CaseContext, task: &TaskContext<'_>) -> Result<()> {
        let began = Instant::now();
        if let Some(target) = self.new_version() {
            switch_to_version(target, context)?;
        }
        let cluster = create_cluster(context, task.stop).await?;
        context.start_observer(&cluster);
        // Cluster API itself runs in a second, small cluster.
        let management =
            ManagementCluster::get_or_create(context, self.version_or_default(), task.stop).await?;
        self.write_objects(context, &cluster, &management, task.stop)
            .await?;

        // Give up shortly before the task's timeout would end this step, so that the error can say what is still pending.
        let limit = task.timeout.saturating_sub(began.elapsed() + WRAP_UP_TIME);
        let mut provider =
            Provider::new(context, &management, self.provisioning_delay(), task.stop);
        let progress = reconcile_until_finished(&mut provider, limit, task.stop).await;
        management.save_logs(context).await;

        check_finished(progress?, &management, task.stop).await?;
        // Cluster API also has nothing left to do if somebody has deleted the cluster, which is no success.
        if !self.delete {
            check_cluster_object_exists(&management, &cluster.name).await?;
        }
        Ok(())
    }
}

impl Capi {
    /// The version of the managers.
    fn version_or_default(&self) -> &str {
        self.version
            .as_deref()
            .unwrap_or(default_versions::CLUSTER_API)
    }

    fn new_version(&self) -> Option<UpgradeTarget<'_>> {
        Some(UpgradeTarget {
            kubernetes: self.kubernetes.as_deref()?,
            etcd: None,
        })
    }

    fn replaces_all_machines(&self) -> bool {
        self.rollout || self.kubernetes.is_some()
    }

    fn max_surge(&self) -> u8 {
        self.max_surge.unwrap_or(1)
    }

    fn provisioning_delay(&self) -> Duration {
        self.delay.map_or(Duration::ZERO, DurationSpec::duration)
    }

    /// Reports a cluster that `init` has set up without Cluster API, and invalid uses of `parallel` and `maxSurge`.
    fn check_settings(
        &self,
        path: &KeyPath,
        cluster: &PlannedCluster,
        findings: &mut Findings<'_>,
    ) {
        let is_managed = cluster.is_managed_by_cluster_api();
        if cluster.is_initialized() && !is_managed {
            findings.report_with_help(
                path,
                "the cluster is initialized already",
                "remove `init`: Cluster API does it",
            );
        }

        // For `parallel`, joinder copies an existing Machine (Cluster API's object for a node) until there are
        // `replicas`. So an earlier `capi` step must have created the first.
        let can_add_machines = is_managed && self.replicas.is_some();
        if self.parallel && !can_add_machines {
            findings.report_with_help(
                &path.key("parallel"),
                "joinder can only add Machines to one that Cluster API has created",
                "let an earlier task with `capi` create the first Machine, and set `replicas` here",
            );
        }

        if self.parallel && self.kubernetes.is_some() {
            findings.report_with_help(
                &path.key("parallel"),
                "`parallel` copies a Machine with its old version, so it cannot be combined with `kubernetes`",
                "use one task for each",
            );
        }

        if self.max_surge() > 1 {
            findings.report(
                &path.key("maxSurge"),
                "KubeadmControlPlane only accepts 0 and 1",
            );
        }
    }

    /// Reports a `version` of Cluster API that is invalid, or differs from that of an earlier `capi` step. A run
    /// starts Cluster API's controllers ("managers") only once, so the first such step records its version in
    /// `cluster`.
    fn check_version(
        &self,
        path: &KeyPath,
        cluster: &mut PlannedCluster,
        findings: &mut Findings<'_>,
    ) {
        let version = self.version_or_default();
        let version_of_run = cluster
            .cluster_api_version
            .get_or_insert_with(|| version.to_owned());
        // A step that names no version takes that of the run.
        if self.version.is_some() && version != version_of_run {
            findings.report_with_help(
                path,
                format!("the managers of this run are {version_of_run}"),
                "use another version of Cluster API in a run of its own; `kubernetes` changes that of Kubernetes",
            );
        }

        if let Some(release) = parse_release(version) {
            if (release.major, release.minor) < OLDEST_CLUSTER_API {
                let (major, minor) = OLDEST_CLUSTER_API;
                findings.report_with_help(
                    path,
                    format!("Cluster API {version} lacks the API v1beta2, which `capi` uses"),
                    format!("use v{major}.{minor}.0 or newer"),
                );
            }
        } else if version != "dev" {
            findings.report_with_help(
                path,
                format!("{version:?} is not a version of Cluster API"),
                format!(
                    "write it as in {}, or `dev` for a build from a directory",
                    default_versions::CLUSTER_API
                ),
            );
        }
    }

    /// Reports keys that ask for other Machines in a step that deletes the Cluster, or some of its Machines.
    fn check_deletion_is_alone(&self, path: &KeyPath, findings: &mut Findings<'_>) {
        let deletion_key = if self.delete {
            "delete"
        } else if self.delete_machines.is_some() {
            "deleteMachines"
        } else {
            return;
        };

        for (key, is_set) in [
            ("replicas", self.replicas.is_some()),
            ("rollout", self.rollout),
            ("kubernetes", self.kubernetes.is_some()),
            ("parallel", self.parallel),
            ("deleteMachines", self.delete_machines.is_some()),
        ] {
            if is_set && key != deletion_key {
                findings.report(
                    &path.key(key),
                    format!("`{key}` cannot be combined with `{deletion_key}`"),
                );
            }
        }
    }

    /// The number of control planes after this step. Without the key `replicas` it stays as it is, or is that of the
    /// workflow's cluster if no node has joined yet.
    fn planned_replicas(&self, cluster: &PlannedCluster) -> u8 {
        if let Some(replicas) = self.replicas {
            return replicas;
        }
        if cluster.joined.is_empty() {
            cluster.topology.count_nodes(Role::ControlPlane)
        } else {
            joined_count(cluster)
        }
    }

    /// Reports a number of replicas that `KubeadmControlPlane` would refuse.
    fn check_replicas(&self, replicas: u8, path: &KeyPath, findings: &mut Findings<'_>) {
        if replicas.is_multiple_of(2) {
            let message = format!(
                "KubeadmControlPlane refuses {replicas} replicas: with etcd in the control-plane nodes, their number must be odd"
            );
            findings.report_with_help(
                &path.key("replicas"),
                message,
                "set `replicas` here, or `controlPlanes` in `cluster`",
            );
        }
        if self.max_surge == Some(0) && replicas < 3 {
            findings.report(
                &path.key("maxSurge"),
                "KubeadmControlPlane only accepts 0 with three or more replicas",
            );
        }
    }

    /// All nodes in a rollout, and otherwise the oldest ones until only `replicas` are left.
    fn nodes_that_cluster_api_removes(
        &self,
        replicas: u8,
        cluster: &PlannedCluster,
    ) -> BTreeSet<NumberedNode> {
        if self.replaces_all_machines() {
            return cluster.joined.clone();
        }
        let surplus = joined_count(cluster).saturating_sub(replicas);
        // Under Cluster API only control planes join. `joined` is sorted by number, so the oldest come first.
        cluster
            .joined
            .iter()
            .take(surplus.into())
            .copied()
            .collect()
    }

    /// Tells Cluster API what the step asks for, by writing or deleting objects in the `management` cluster, in which
    /// Cluster API runs.
    async fn write_objects(
        &self,
        context: &CaseContext,
        cluster: &Cluster,
        management: &ManagementCluster,
        stop: &Stop,
    ) -> Result<()> {
        let replicas = self.desired_replicas(context, management).await;

        if self.delete {
            management
                .kubectl(&["delete", "cluster", &cluster.name, "--wait=false"])
                .await?;
            return Ok(());
        }
        // Cluster API would create one Machine (its object for a node) after the other, so joinder creates them all.
        if self.parallel {
            management.add_machines(&cluster.name, replicas).await?;
        }

        let settings = ControlPlaneSettings {
            replicas,
            max_surge: self.max_surge(),
            rollout: self.rollout,
            remediate_after: self.remediate_after.map(DurationSpec::duration),
        };
        let objects = cluster_objects(context, cluster, &settings, stop)?;
        management.apply_when_admitted(&objects, stop).await?;
        if let Some(nodes) = &self.delete_machines {
            delete_machines_of(nodes, cluster, management).await?;
        }

        // Cluster API waits until the `JoinderCluster`, which stands for the network and the load balancer, is marked
        // as provisioned. Both exist already.
        management
            .patch("joindercluster", &cluster.name, &provisioned_status())
            .await
    }

    /// How many control planes the step asks for. Without the key `replicas`, that is the number that Cluster API has at present, or
    /// before the first `capi` step the number in the workflow's `cluster`.
    async fn desired_replicas(&self, context: &CaseContext, management: &ManagementCluster) -> u8 {
        if let Some(replicas) = self.replicas {
            return replicas;
        }
        let current_replicas = management.replicas().await;
        current_replicas.unwrap_or(context.topology.count_nodes(Role::ControlPlane))
    }
}

fn check_cluster_can_be_deleted(
    path: &KeyPath,
    cluster: &PlannedCluster,
    findings: &mut Findings<'_>,
) {
    if !cluster.is_managed_by_cluster_api() {
        findings.report_with_help(
            path,
            "there is no Cluster object at this point",
            "remove this task",
        );
    }
}

fn check_network_is_supported(path: &KeyPath, topology: &Topology, findings: &mut Findings<'_>) {
    if !topology.has_load_balancer() {
        findings.report_with_help(
            path,
            "Cluster API needs an address that no control-plane node owns",
            "set `loadBalancer: true` in `cluster`",
        );
    } else if !topology.network.is_plain() {
        findings.report_with_help(
            path,
            "joinder's provider for Cluster API only knows the default network",
            "remove `endpoint`, `ports`, `ipFamily` and `secondInterface` from `cluster`",
        );
    }
}

/// Parses a version such as `v1.12.0`. `dev`, which stands for a build from a directory, is not a version.
fn parse_release(text: &str) -> Option<Version> {
    Version::parse(text.trim_start_matches('v')).ok()
}

/// Adds control planes to the planned `topology` until it has at least `needed_count`.
fn grow_control_planes(topology: &mut Topology, needed_count: u8) -> Result<(), TopologyError> {
    let control_plane_count = needed_count.max(topology.count_nodes(Role::ControlPlane));
    let worker_count = topology.count_nodes(Role::Worker);
    *topology = topology
        .resized(control_plane_count, worker_count)?
        .topology;
    Ok(())
}

fn joined_count(cluster: &PlannedCluster) -> u8 {
    u8::try_from(cluster.joined.len()).unwrap_or(u8::MAX)
}

/// Updates the planned `cluster` to what it is after a step: the `leaving` nodes are removed, and new ones join until there are
/// `replicas`.
fn plan_machines(
    replicas: u8,
    leaving: &BTreeSet<NumberedNode>,
    cluster: &mut PlannedCluster,
) -> Result<(), TopologyError> {
    let staying_count = cluster.joined.difference(leaving).count();
    let joining_count = replicas.saturating_sub(u8::try_from(staying_count).unwrap_or(u8::MAX));
    // The new control planes get nodes of their own, and do not take over those that leave.
    let needed_count = joined_count(cluster).saturating_add(joining_count);
    grow_control_planes(&mut cluster.topology, needed_count)?;

    let all_nodes = cluster.topology.numbered_nodes();
    let joining: Vec<NumberedNode> = all_nodes
        .difference(&cluster.joined)
        .filter(|node| node.role == Role::ControlPlane)
        .take(joining_count.into())
        .copied()
        .collect();

    cluster
        .topology
        .nodes
        .retain(|node| !leaving.contains(&node.numbered()));
    cluster.joined.retain(|node| !leaving.contains(node));
    cluster.joined.extend(joining);
    // `tried_to_join` includes all nodes that have joined.
    cluster.tried_to_join.extend(&cluster.joined);
    Ok(())
}

/// Lets the provider reconcile Cluster API's objects again and again, until nothing is left to do, a pass fails, `limit` has passed or
/// the step is stopped. Returns the result of the last pass.
async fn reconcile_until_finished(
    provider: &mut Provider<'_>,
    limit: Duration,
    stop: &Stop,
) -> Result<Progress> {
    let wait_options = WaitOptions {
        limit,
        interval: RECONCILE_INTERVAL,
        stop: stop.soft.clone(),
    };
    sample_until(
        &wait_options,
        async || provider.reconcile().await,
        |result| matches!(result, Ok(Progress::Finished) | Err(_)),
    )
    .await
}

/// Fails if Cluster API still had work to do when the step was stopped or its time was up.
async fn check_finished(
    progress: Progress,
    management: &ManagementCluster,
    stop: &Stop,
) -> Result<()> {
    let Progress::Pending { reason } = progress else {
        return Ok(());
    };
    if stop.soft.is_cancelled() {
        return Err(StepError::Stopped);
    }
    let last_error = management.last_reconcile_error().await;
    let last_error = prefixed_or_empty("; its manager has last logged: ", last_error.as_ref());
    Err(StepError::TimedOut(format!(
        "Cluster API did not finish in time; last seen: {reason}{last_error}"
    )))
}

/// Fails if somebody has deleted the Cluster object. Cluster API then has nothing left to do, which would otherwise look like success.
async fn check_cluster_object_exists(management: &ManagementCluster, name: &str) -> Result<()> {
    if management.has_no_objects(ObjectKind::Cluster).await {
        return Err(StepError::Failed(format!(
            "the Cluster {name} was deleted during the step"
        )));
    }
    Ok(())
}
