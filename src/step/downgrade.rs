//! `downgrade`: starts etcd's members in an older minor version, after etcd has converted their data.

use std::sync::Arc;
use std::time::Duration;

use schemars::JsonSchema;
use semver::Version;
use serde::Deserialize;
use serde_json::Value;

use super::etcdctl::etcdctl;
use super::member::{again, end, replace, via};
use super::planned_cluster::etcd_version;
use super::upgrade::set_etcd;
use super::{Ending, Needs, Result, RunStep, Shape, StepError, TaskContext, World, members};
use crate::cluster::node::{Node, NodeError, Role};
use crate::cluster::{Cluster, Empty, Topology, etcd_tag, look_up, select, status};
use crate::event::{Event, Member, MemberId, MemberStatus, NodeChange};
use crate::fault::FaultPoints;
use crate::sys::clock::Stamp;
use crate::sys::stop::Stop;
use crate::workflow::{Findings, Path, Selector};

/// Time limit of one command.
const ASK: Duration = Duration::from_secs(20);
/// etcd checks every 5 s whether it can convert its data.
const CONVERT: Duration = Duration::from_mins(1);
/// Time limit for the restart of a member.
const RESTART: Duration = Duration::from_mins(3);

/// Writes another tag into etcd's manifest, in one move: the kubelet would also read a half-written file.
const SET_MANIFEST: &str = r#"set -eu
manifest=/etc/kubernetes/manifests/etcd.yaml
sed "s|^\( *image: .*:\).*|\1$1|" $manifest >/etc/kubernetes/etcd.yaml
mv /etc/kubernetes/etcd.yaml $manifest"#;
const HAS_IMAGE: &str = r#"image=$(sed -n 's/^ *image: \(.*\):.*/\1/p' /etc/kubernetes/manifests/etcd.yaml):$1
ctr -n k8s.io images ls -q | grep -qxF "$image" || { echo "the node has no image $image"; exit 1; }"#;

/// Downgrades etcd by one minor version with `etcdctl downgrade`, as etcd's documentation describes it: all members convert their data, then
/// one after the other starts in the older version, the leader last.
///
/// ```yaml
/// - {name: half way, downgrade: {to: 3.6.16, nodes: followers}}
/// - {name: change of mind, downgrade: {to: 3.7.4, cancel: true}}
/// - {name: all, downgrade: {to: 3.6.16}, expect: {lostWrites: {max: 0}}}
/// ```
///
/// Requires etcd 3.6 or newer, members that all answer, and no learner. With Kubernetes, the nodes must still have the image of the older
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

impl RunStep for Downgrade {
    const CHANGES_NODES: bool = true;

    fn needs(&self) -> Needs {
        Needs::Init
    }

    fn describe(&self) -> String {
        let nodes = self
            .nodes
            .as_ref()
            .map(|nodes| format!(" of {nodes}"))
            .unwrap_or_default();
        if self.cancel {
            format!("cancel the downgrade, start etcd{nodes} as {}", self.to)
        } else {
            format!("downgrade etcd{nodes} to {}", self.to)
        }
    }

    fn fault_points(&self, _: &Topology) -> Option<FaultPoints> {
        Some(FaultPoints::default())
    }

    fn check(&self, at: &Path, cluster: &mut Shape, findings: &mut Findings<'_>) {
        let is_alone = cluster.topology.is_etcd_alone();
        let Some(to) = etcd_version(&self.to) else {
            return findings.wrong_with(
                &at.key("to"),
                format!("{:?} is not a version of etcd", self.to),
                "write it as in 3.6.16",
            );
        };
        if !is_alone && (to.major, to.minor) < (3, 6) {
            let what = format!(
                "etcd {to} does not know the flags in kubeadm's manifest, which are for 3.6 or newer"
            );
            return findings.wrong_with(
                &at.key("to"),
                what,
                "try this with etcd alone: `cluster: {etcd: {members: 3}}`",
            );
        }
        if !is_alone
            && !cluster
                .etcd
                .iter()
                .any(|version| version.is_empty() || *version == to.to_string())
        {
            let what = format!("the nodes do not have the image of etcd {to} at this point");
            let help =
                "start the cluster with this version and `upgrade` it, or try this with etcd alone";
            return findings.wrong_with(&at.key("to"), what, help);
        }
        let running = cluster
            .etcd
            .last()
            .and_then(|version| etcd_version(version));
        if let Some(running) = running
            .as_ref()
            .filter(|running| self.cancel && to.minor < running.minor)
        {
            let what = format!(
                "`cancel` takes the members back to the version before the downgrade, but {to} is older than {running}"
            );
            return findings.wrong_with(
                &at.key("to"),
                what,
                format!("write `to: {running}`, or remove `cancel`"),
            );
        }
        if let Some(running) = running.filter(|_| !self.cancel) {
            if (running.major, running.minor) < (3, 6) {
                return findings.wrong(
                    &at.key("to"),
                    format!("etcd {running} cannot be downgraded; this came with 3.6"),
                );
            }
            if to.minor + 1 != running.minor {
                let what = format!(
                    "etcd {running} can be downgraded to 3.{}, and not to {to}",
                    running.minor - 1
                );
                let help = if to < running {
                    "add a `downgrade` to that version before it"
                } else {
                    "to undo a downgrade, use `cancel: true`"
                };
                return findings.wrong_with(&at.key("to"), what, help);
            }
        }
        let Some(nodes) = &self.nodes else {
            return cluster.etcd.push(to.to_string());
        };
        let at = at.key("nodes");
        if look_up(nodes, &cluster.topology, Empty::Never, &at, findings).workers() > 0 {
            findings.wrong_with(&at, "workers have no etcd", "select control planes only");
        }
    }

    async fn run_alone(&self, world: &mut World, task: &TaskContext<'_>) -> Result<()> {
        let cluster = world.cluster()?;
        let to = self.version();
        let all = voters(&cluster).await?;
        // 3.5 does not answer such requests
        let via = all
            .iter()
            .max_by_key(|(_, status)| Version::parse(&status.version).ok());
        let via = &via
            .ok_or_else(|| StepError::Failed("there is no member".into()))?
            .0;
        if self.cancel {
            etcdctl(via, &["downgrade", "cancel"]).await?;
        }
        let mut nodes: Vec<Arc<Node>> = all
            .iter()
            .filter(|(_, status)| status.version != to)
            .map(|(node, _)| node.clone())
            .collect();
        if nodes.is_empty() {
            world.events.note(format!("all members run {to} already"));
            return Ok(());
        }
        let outdated = nodes.len();
        if let Some(selector) = &self.nodes {
            let selected = select(&cluster, selector, false).await?;
            nodes.retain(|node| selected.iter().any(|selected| selected.name == node.name));
        }
        let tag = etcd_tag(to);
        if !cluster.is_etcd_alone() {
            for node in &nodes {
                let there = node.script(HAS_IMAGE, &[&tag], ASK).await;
                there.map_err(|e| {
                    StepError::Failed(format!("etcd of {} cannot be {to}: {e}", node.name))
                })?;
            }
        }
        let minor = to.rsplit_once('.').map_or(to, |(minor, _)| minor);
        if !self.cancel && !is_under_way(via, minor).await? {
            etcdctl(via, &["downgrade", "validate", minor]).await?;
            etcdctl(via, &["downgrade", "enable", minor]).await?;
        }
        if !self.cancel {
            converted(world, &all, minor, task.stop).await?;
        }
        if !cluster.is_etcd_alone() {
            set_etcd(&cluster, Some(&tag)).await?;
        }
        world.images.etcd = Some(to.to_owned());
        let mut after = (*cluster).clone();
        after.etcd_tag = Some(tag);
        world.cluster = Some(Arc::new(after));
        // the leader last, so that it changes once
        nodes.sort_by_key(|node| {
            all.iter()
                .any(|(other, status)| status.leader == status.id && other.name == node.name)
        });
        for node in &nodes {
            let began = Stamp::now();
            world.events.publish(Event::NodeChanged {
                node: node.name.clone(),
                change: NodeChange::EtcdStopped { began },
            });
            let swapped = self.swap(world, node, task.stop).await;
            world.events.publish(Event::NodeChanged {
                node: node.name.clone(),
                change: NodeChange::EtcdStarted,
            });
            swapped?;
        }
        // until then, etcd refuses another downgrade
        if self.cancel && nodes.len() == outdated {
            converted(world, &all, minor, task.stop).await
        } else {
            Ok(())
        }
    }
}

impl Downgrade {
    /// The version without a leading `v`.
    pub fn version(&self) -> &str {
        self.to.trim_start_matches('v')
    }

    /// Restarts one member in the version, with the same data.
    async fn swap(&self, world: &World, node: &Node, stop: &Stop) -> Result<()> {
        let to = self.version();
        if node.role == Role::Etcd {
            end(node, Ending::Stop).await?;
            replace(world, node, to).await?;
            again(world, node, stop).await?;
        } else {
            node.script(SET_MANIFEST, &[&etcd_tag(to)], ASK)
                .await
                .map_err(NodeError::from)?;
        }
        let what = format!("etcd of {} runs {to}", node.name);
        let runs = async || match status(node).await? {
            status if status.version != to => Err(format!("it runs {}", status.version)),
            status if status.leader == MemberId(0) => Err("it knows no leader".into()),
            _ => Ok(()),
        };
        world.until(&what, RESTART, stop, runs).await
    }
}

/// A node and the status of its member.
type Voter = (Arc<Node>, MemberStatus);

/// All nodes with a member.
async fn voters(cluster: &Cluster) -> Result<Vec<Voter>> {
    let members = members(&*via(cluster, None, None).await?)
        .await
        .map_err(StepError::Failed)?;
    if let Some(learner) = members.iter().find(|member| member.learner) {
        return Err(StepError::Failed(format!(
            "member {} is a learner; promote or remove it before a downgrade",
            learner.id
        )));
    }
    let mut all = Vec::new();
    for node in cluster.with_member().filter(|node| {
        Member::of_node(&members, &node.name, node.address).is_some_and(Member::started)
    }) {
        let refused = |why: String| {
            StepError::Failed(format!(
                "a downgrade needs all members, but etcd of {}: {why}",
                node.name
            ))
        };
        all.push((node.clone(), status(node).await.map_err(refused)?));
    }
    Ok(all)
}

/// Has an earlier task enabled this downgrade?
async fn is_under_way(node: &Node, minor: &str) -> Result<bool> {
    let info = &own_status(node).await?["downgradeInfo"];
    Ok(info["enabled"] == true
        && info["targetVersion"]
            .as_str()
            .is_some_and(|target| target.starts_with(minor)))
}

/// Waits until all members keep their data in this version's format.
async fn converted(world: &World, all: &[Voter], minor: &str, stop: &Stop) -> Result<()> {
    let what = format!("all members keep their data in the format of etcd {minor}");
    let are = async || {
        for (node, _) in all {
            let status = own_status(node).await.map_err(|e| e.to_string())?;
            // 3.5 does not report it
            if status["storageVersion"]
                .as_str()
                .is_some_and(|version| !version.starts_with(minor))
            {
                return Err(format!(
                    "{} has the format of {}",
                    node.name, status["storageVersion"]
                ));
            }
        }
        Ok(())
    };
    world.until(&what, CONVERT, stop, are).await
}

/// What `etcdctl endpoint status` reports of a node's own member.
async fn own_status(node: &Node) -> Result<Value> {
    let said = etcdctl(node, &["endpoint", "status", "--write-out", "json"]).await?;
    let status: Option<Value> = said
        .lines()
        .find_map(|line| serde_json::from_str::<Value>(line).ok())
        .map(|all| all[0]["Status"].clone());
    status.ok_or_else(|| StepError::Failed(format!("etcdctl on {}: {}", node.name, said.trim())))
}
