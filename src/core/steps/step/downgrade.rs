//! `downgrade`: starts etcd's members in an older minor version, after etcd has converted their data.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use semver::Version;
use serde::Deserialize;
use serde_json::Value;

use super::condition::check_knows_leader;
use super::etcd_image_tag::set_etcd_image_tag;
use super::etcdctl::run_etcdctl;
use super::member::{
    first_answering_voter, has_started_member, replace_etcd_binary, start_etcd_again, stop_etcd,
};
use super::versions::parse_etcd_version_or_report;
use super::{
    CaseContext, Ending, ImageNeed, NotYet, PlannedCluster, Prerequisite, Result, RunStep,
    StepError, TaskContext, contains_node, list_members, prefixed_or_empty,
    select_at_least_one_node,
};
use crate::fault::StepActivity;
use joinder_cluster::node::{Node, Role};
use joinder_cluster::{Cluster, EmptySelection, Topology, check_selector, etcd_tag, member_status};
use joinder_model::event::{Member, MemberStatus};
use joinder_model::workflow::{Findings, KeyPath, Selector};
use joinder_system::stop::Stop;

const COMMAND_TIMEOUT: Duration = Duration::from_secs(20);
/// etcd checks every 5 s whether it can convert its data.
const CONVERSION_TIMEOUT: Duration = Duration::from_mins(1);
const RESTART_TIMEOUT: Duration = Duration::from_mins(3);

const SET_TAG_IN_MANIFEST: &str = include_str!("shell/set_tag_in_manifest.sh");
const CHECK_HAS_IMAGE: &str = include_str!("shell/check_has_etcd_image.sh");

/// Downgrades etcd by one minor version with `etcdctl downgrade`, as etcd's documentation describes it: all members convert their data, then
/// one after the other starts in the older version, the leader last.
///
/// ```yaml
/// - {name: half way, downgrade: {to: 3.6.16, nodes: followers}}
/// - {name: change of mind, downgrade: {to: 3.7.4, cancel: true}}
/// - {name: all, downgrade: {to: 3.6.16}, expect: {lostWrites: {max: 0}}}
/// ```
///
/// Requires etcd 3.6 or newer, members that all respond, and no learner. With Kubernetes, the nodes must still have the image of the older
/// version; kubeadm itself never installs an older etcd.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Downgrade {
    /// The version that the members start in, `3.6.16`.
    pub to: String,
    /// Which members are restarted. All members convert their data. Default: all.
    pub nodes: Option<Selector>,
    /// Cancel an earlier downgrade, and restart members that do not run `to`.
    #[serde(default)]
    pub cancel: bool,
}

#[async_trait(?Send)]
impl RunStep for Downgrade {
    const CHANGES_NODES: bool = true;

    fn prerequisite(&self) -> Prerequisite {
        Prerequisite::InitializedCluster
    }

    fn image_needs(&self, topology: &Topology) -> Vec<ImageNeed<'_>> {
        if topology.is_etcd_only() {
            vec![ImageNeed::Etcd {
                version: self.version(),
            }]
        } else {
            // joinder adds no image here: the kubelet starts the older etcd from one that is still in the node.
            Vec::new()
        }
    }

    fn describe(&self) -> String {
        let nodes = prefixed_or_empty(" of ", self.nodes.as_ref());
        if self.cancel {
            format!("cancel the downgrade, start etcd{nodes} as {}", self.to)
        } else {
            format!("downgrade etcd{nodes} to {}", self.to)
        }
    }

    fn kubeadm_activity(&self, _: &Topology) -> Option<StepActivity> {
        Some(StepActivity::default())
    }

    /// Reports a version that the members cannot get to, and selected nodes that have no etcd. If all members are restarted,
    /// records their new version in the planned `cluster`.
    fn check(&self, path: &KeyPath, cluster: &mut PlannedCluster, findings: &mut Findings<'_>) {
        let Some(target) = self.check_target_version(&path.key("to"), cluster, findings) else {
            return;
        };

        let Some(nodes) = &self.nodes else {
            // Without `nodes`, all members are restarted.
            cluster.record_etcd_version(Some(&target.to_string()));
            return;
        };
        let nodes_path = path.key("nodes");
        let selected = check_selector(
            nodes,
            &cluster.topology,
            EmptySelection::Never,
            &nodes_path,
            findings,
        );
        if selected.worker_count() > 0 {
            findings.report_with_help(
                &nodes_path,
                "workers have no etcd",
                "select control-plane nodes only",
            );
        }
    }

    async fn run_alone(&self, context: &mut CaseContext, task: &TaskContext<'_>) -> Result<()> {
        let cluster = context.cluster()?;
        let voters = find_voters(&cluster).await?;
        // Requests about the downgrade go to the member with the highest version, because etcd 3.5 does not answer them.
        let via = &voter_with_highest_version(&voters)?.node;

        if self.cancel {
            self.cancel_downgrade(context, &cluster, &voters, via, task.stop)
                .await
        } else {
            self.downgrade(context, &cluster, &voters, via, task.stop)
                .await
        }
    }
}

impl Downgrade {
    /// Lets all etcd members convert their data to the older format, and restarts the selected ones in the older
    /// version. etcdctl runs on `etcdctl_node`.
    async fn downgrade(
        &self,
        context: &mut CaseContext,
        cluster: &Cluster,
        voters: &[Voter],
        etcdctl_node: &Node,
        stop: &Stop,
    ) -> Result<()> {
        let still_newer = self.voters_not_in_target_version(voters);
        if still_newer.is_empty() {
            self.note_nothing_to_restart(context);
            return Ok(());
        }
        let to_restart = self.select_for_restart(&still_newer, cluster).await?;

        self.enable_downgrade(etcdctl_node).await?;
        self.wait_for_conversion(context, voters, stop).await?;
        self.use_version_for_later_joins(context, cluster, stop)
            .await?;
        self.restart_members(context, &to_restart, stop).await
    }

    /// Cancels an earlier downgrade, and restarts the selected members in the newer version, which is this step's
    /// target. etcdctl runs on `etcdctl_node`.
    async fn cancel_downgrade(
        &self,
        context: &mut CaseContext,
        cluster: &Cluster,
        voters: &[Voter],
        etcdctl_node: &Node,
        stop: &Stop,
    ) -> Result<()> {
        run_etcdctl(etcdctl_node, &["downgrade", "cancel"]).await?;

        let downgraded = self.voters_not_in_target_version(voters);
        if downgraded.is_empty() {
            self.note_nothing_to_restart(context);
            return Ok(());
        }
        let to_restart = self.select_for_restart(&downgraded, cluster).await?;

        self.use_version_for_later_joins(context, cluster, stop)
            .await?;
        self.restart_members(context, &to_restart, stop).await?;

        // If no member was left out, they now convert their data back. etcd refuses another downgrade until then.
        let restarted_all = to_restart.len() == downgraded.len();
        if restarted_all {
            self.wait_for_conversion(context, voters, stop).await?;
        }
        Ok(())
    }

    fn voters_not_in_target_version<'a>(&self, voters: &'a [Voter]) -> Vec<&'a Voter> {
        voters
            .iter()
            .filter(|voter| voter.status.version != self.version())
            .collect()
    }

    fn note_nothing_to_restart(&self, context: &CaseContext) {
        context
            .events
            .note(format!("all members run {} already", self.version()));
    }

    /// The version without a leading `v`.
    fn version(&self) -> &str {
        self.to.trim_start_matches('v')
    }

    /// The version without its patch number: `3.6`.
    fn minor_version(&self) -> &str {
        let version = self.version();
        version
            .rsplit_once('.')
            .map_or(version, |(minor, _patch)| minor)
    }

    /// Parses the step's key `to`, and checks that the members can get to that version of etcd, by a downgrade or by
    /// cancelling one. Returns `None` after it has reported a mistake.
    fn check_target_version(
        &self,
        path: &KeyPath,
        cluster: &PlannedCluster,
        findings: &mut Findings<'_>,
    ) -> Option<Version> {
        let target = parse_etcd_version_or_report(&self.to, path, findings)?;

        // With Kubernetes, the older etcd must work with the flags and images that kubeadm has set up.
        let has_kubernetes = !cluster.topology.is_etcd_only();
        if has_kubernetes && !check_can_run_as_static_pod(&target, cluster, path, findings) {
            return None;
        }

        // If the workflow does not name the running version, there is nothing to compare with.
        let Some(running) = cluster.running_etcd_version() else {
            return Some(target);
        };
        let is_reachable = if self.cancel {
            check_can_cancel(&running, &target, path, findings)
        } else {
            check_can_downgrade(&running, &target, path, findings)
        };
        is_reachable.then_some(target)
    }

    /// Returns those of the `candidates` that the step selects, in the order of their restarts. Fails if a control
    /// plane among them lacks the image of the target version.
    async fn select_for_restart<'a>(
        &self,
        candidates: &[&'a Voter],
        cluster: &Cluster,
    ) -> Result<Vec<&'a Voter>> {
        let mut voters = candidates.to_vec();
        if let Some(selector) = &self.nodes {
            let selected = select_at_least_one_node(cluster, selector).await?;
            voters.retain(|voter| contains_node(&selected, &voter.node.name));
        }
        if !cluster.is_etcd_only() {
            self.check_nodes_have_image(&voters).await?;
        }

        // The leader is sorted last, so that leadership changes only once.
        voters.sort_by_key(|voter| voter.is_leader());
        Ok(voters)
    }

    /// Fails unless containerd has the etcd image of the target version on the node of each of these voters.
    async fn check_nodes_have_image(&self, voters: &[&Voter]) -> Result<()> {
        let version = self.version();
        let tag = etcd_tag(version);
        for Voter { node, .. } in voters {
            if let Err(error) = node
                .run_script(CHECK_HAS_IMAGE, &[&tag], COMMAND_TIMEOUT)
                .await
            {
                return Err(StepError::Failed(format!(
                    "etcd of {} cannot be {version}: {error}",
                    node.name
                )));
            }
        }
        Ok(())
    }

    /// Runs `etcdctl downgrade validate` and `enable` on the node `via`, which makes all members convert their data. Does nothing
    /// if an earlier task has enabled a downgrade to the same version.
    async fn enable_downgrade(&self, via: &Node) -> Result<()> {
        let minor = self.minor_version();
        let status = endpoint_status(via).await?;
        if is_downgrade_enabled(&status, minor) {
            return Ok(());
        }

        run_etcdctl(via, &["downgrade", "validate", minor]).await?;
        run_etcdctl(via, &["downgrade", "enable", minor]).await?;
        Ok(())
    }

    /// Waits until all members keep their data in the format of the target version.
    async fn wait_for_conversion(
        &self,
        context: &CaseContext,
        voters: &[Voter],
        stop: &Stop,
    ) -> Result<()> {
        let minor = self.minor_version();
        let condition = format!("all members keep their data in the format of etcd {minor}");

        context
            .wait_until(&condition, CONVERSION_TIMEOUT, stop, async || {
                for voter in voters {
                    check_storage_version(&voter.node, minor).await?;
                }
                Ok(())
            })
            .await
    }

    /// Makes the target version the cluster's version of etcd, in kubeadm's configuration and in `context`, so that nodes that
    /// join later start that version.
    async fn use_version_for_later_joins(
        &self,
        context: &mut CaseContext,
        cluster: &Cluster,
        stop: &Stop,
    ) -> Result<()> {
        let tag = etcd_tag(self.version());
        if !cluster.is_etcd_only() {
            set_etcd_image_tag(cluster, Some(&tag), stop).await?;
        }

        let mut downgraded = cluster.clone();
        downgraded.etcd_tag = Some(tag);
        context.cluster = Some(Arc::new(downgraded));
        context.images.etcd = Some(self.version().to_owned());
        Ok(())
    }

    /// Restarts one member after the other in the target version.
    async fn restart_members(
        &self,
        context: &CaseContext,
        voters: &[&Voter],
        stop: &Stop,
    ) -> Result<()> {
        for Voter { node, .. } in voters {
            let restart = self.restart_member(context, node, stop);
            context.with_intended_etcd_outage(node, restart).await?;
            if node.role == Role::ControlPlane {
                wait_for_api_server(context, node, stop).await?;
            }
        }
        Ok(())
    }

    /// Restarts one etcd member in the target version with the same data, and waits until it serves in that version.
    async fn restart_member(&self, context: &CaseContext, node: &Node, stop: &Stop) -> Result<()> {
        let version = self.version();
        if node.role == Role::Etcd {
            // This node has no Kubernetes, so joinder replaces the binary and starts it.
            stop_etcd(node, Ending::Stop).await?;
            replace_etcd_binary(context, node, version).await?;
            start_etcd_again(context, node, stop).await?;
        } else {
            // The kubelet restarts etcd when the image in its manifest changes.
            node.run_script(SET_TAG_IN_MANIFEST, &[&etcd_tag(version)], COMMAND_TIMEOUT)
                .await?;
        }

        let condition = format!("etcd of {} runs {version}", node.name);
        context
            .wait_until(&condition, RESTART_TIMEOUT, stop, || {
                check_serves_in_version(node, version)
            })
            .await
    }
}

/// After a long restart of its etcd, an API server needs time to connect again, or is restarted by the kubelet.
async fn wait_for_api_server(context: &CaseContext, node: &Node, stop: &Stop) -> Result<()> {
    let cluster = context.cluster()?;
    let condition = format!("the API server of {} is ready", node.name);
    context
        .wait_until(&condition, RESTART_TIMEOUT, stop, async || {
            Ok(cluster.check_api_server(node).await?)
        })
        .await
}

fn is_before_3_6(version: &Version) -> bool {
    (version.major, version.minor) < (3, 6)
}

/// Cancelling a downgrade takes the members up again, from `running` to `target`. Returns whether that is possible,
/// and reports a `target` with an older minor version.
fn check_can_cancel(
    running: &Version,
    target: &Version,
    path: &KeyPath,
    findings: &mut Findings<'_>,
) -> bool {
    if target.minor < running.minor {
        let message = format!(
            "`cancel` takes the members back to the version before the downgrade, but {target} is older than {running}"
        );
        findings.report_with_help(
            path,
            message,
            format!("write `to: {running}`, or remove `cancel`"),
        );
        return false;
    }
    true
}

/// Checks that this version of etcd can run in the static pod that kubeadm has set up: it must know the flags in the manifest, and the
/// nodes must have its image. Returns true if so; otherwise reports the mistake and returns false.
fn check_can_run_as_static_pod(
    target: &Version,
    cluster: &PlannedCluster,
    path: &KeyPath,
    findings: &mut Findings<'_>,
) -> bool {
    if is_before_3_6(target) {
        let message = format!(
            "etcd {target} does not know the flags in kubeadm's manifest, which are for 3.6 or newer"
        );
        let help = "try this with etcd alone: `cluster: {etcd: {members: 3}}`";
        findings.report_with_help(path, message, help);
        return false;
    }
    if !cluster.may_have_etcd_image(target) {
        let message = format!("the nodes do not have the image of etcd {target} at this point");
        let help =
            "start the cluster with this version and `upgrade` it, or try this with etcd alone";
        findings.report_with_help(path, message, help);
        return false;
    }
    true
}

/// Checks etcd's rules for a downgrade: it needs 3.6 or newer, and goes back exactly one minor version. Returns true if they are
/// met; otherwise reports the mistake and returns false.
fn check_can_downgrade(
    running: &Version,
    target: &Version,
    path: &KeyPath,
    findings: &mut Findings<'_>,
) -> bool {
    if is_before_3_6(running) {
        findings.report(
            path,
            format!("etcd {running} cannot be downgraded; this came with 3.6"),
        );
        return false;
    }

    let previous_minor = running.minor - 1;
    if target.minor != previous_minor {
        let message =
            format!("etcd {running} can be downgraded to 3.{previous_minor}, and not to {target}");
        let help = if target < running {
            "add a `downgrade` to that version before it"
        } else {
            "to undo a downgrade, use `cancel: true`"
        };
        findings.report_with_help(path, message, help);
        return false;
    }
    true
}

/// A node, and the status of its member before the downgrade.
struct Voter {
    node: Arc<Node>,
    status: MemberStatus,
}

impl Voter {
    async fn ask_for_status(node: &Arc<Node>) -> Result<Self> {
        match member_status(node).await {
            Ok(status) => Ok(Self {
                node: node.clone(),
                status,
            }),
            Err(error) => Err(StepError::during(
                format!("a downgrade needs all members, but etcd of {}", node.name),
                error,
            )),
        }
    }

    fn is_leader(&self) -> bool {
        self.status.leader == Some(self.status.id)
    }
}

/// All nodes with a started member. Fails if there is a learner, or a member that does not answer.
async fn find_voters(cluster: &Cluster) -> Result<Vec<Voter>> {
    let via = first_answering_voter(cluster).await?;
    let members = list_members(&via).await?;
    check_no_learner(&members)?;

    let mut voters = Vec::new();
    for node in cluster.member_nodes() {
        if has_started_member(&members, node) {
            voters.push(Voter::ask_for_status(node).await?);
        }
    }
    Ok(voters)
}

fn check_no_learner(members: &[Member]) -> Result<()> {
    match members.iter().find(|member| member.is_learner) {
        None => Ok(()),
        Some(learner) => Err(StepError::Failed(format!(
            "member {} is a learner; promote or remove it before a downgrade",
            learner.id
        ))),
    }
}

fn voter_with_highest_version(voters: &[Voter]) -> Result<&Voter> {
    voters
        .iter()
        .max_by_key(|voter| Version::parse(&voter.status.version).ok())
        .ok_or_else(|| StepError::Failed("there is no member".into()))
}

/// Checks that the node's member runs this version, and knows a leader.
async fn check_serves_in_version(node: &Node, version: &str) -> Result<(), NotYet> {
    let status = member_status(node).await?;
    if status.version != version {
        return Err(format!("it runs {}", status.version).into());
    }
    check_knows_leader(&status)
}

/// Whether a member's `status` shows a downgrade to this minor version, such as `3.6`.
fn is_downgrade_enabled(status: &Value, minor: &str) -> bool {
    let downgrade = &status["downgradeInfo"];
    let Some(target) = downgrade["targetVersion"].as_str() else {
        return false;
    };
    downgrade["enabled"] == true && target.starts_with(minor)
}

/// Checks that the node's member stores its data in the format of this minor version, such as `3.6`.
async fn check_storage_version(node: &Node, minor: &str) -> Result<(), NotYet> {
    let status = endpoint_status(node).await?;
    let storage_version = &status["storageVersion"];

    // etcd 3.5 does not report a storage version.
    let Some(version_text) = storage_version.as_str() else {
        return Ok(());
    };
    if !version_text.starts_with(minor) {
        return Err(format!("{} has the format of {storage_version}", node.name).into());
    }
    Ok(())
}

/// The `Status` object that `etcdctl endpoint status` prints for the node's member.
async fn endpoint_status(node: &Node) -> Result<Value> {
    let output = run_etcdctl(node, &["endpoint", "status", "--write-out", "json"]).await?;

    // The result is the first line that is JSON: a list with one entry for each endpoint.
    for line in output.lines() {
        if let Ok(endpoints) = serde_json::from_str::<Value>(line) {
            return Ok(endpoints[0]["Status"].clone());
        }
    }
    Err(StepError::Failed(format!(
        "etcdctl on {}: {}",
        node.name,
        output.trim()
    )))
}
