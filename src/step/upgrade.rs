//! `upgrade`: kubeadm's upgrade of Kubernetes and etcd, one node after the other, then all kubelets.

use std::os::unix::fs::PermissionsExt;
use std::sync::Arc;
use std::time::Duration;

use schemars::JsonSchema;
use semver::Version;
use serde::Deserialize;

use super::planned_cluster::{etcd_version, minor};
use super::{
    Needs, Result, RunStep, Shape, StepError, TaskContext, World, each, kubeadm, upgrade_documents,
};
use crate::cluster::node::{Node, NodeError, Role, path};
use crate::cluster::{Cluster, Empty, FIRST, Topology, look_up, select, short, status};
use crate::engine::{Archive, Tar};
use crate::fault::FaultPoints;
use crate::image::version::VersionRequest;
use crate::image::{Origin, What, get_artifacts};
use crate::kubeadm::version_rules::Policy;
use crate::sys::stop::Stop;
use crate::sys::wait::{Attempt, Patience, wait};
use crate::workflow::{Findings, Path, Selector};

/// Timeout for importing several images of 100 MB.
const IMPORT_LIMIT: Duration = Duration::from_mins(5);
/// Timeout of other commands in a node.
const LIMIT: Duration = Duration::from_mins(1);
/// Timeout for evicting a node's pods.
const DRAIN_LIMIT: Duration = Duration::from_mins(3);
/// How long the effects of kubeadm may take.
const SETTLE: Duration = Duration::from_mins(5);

/// Interval between two questions.
const EVERY: Duration = Duration::from_millis(500);

/// Images of a release have the architecture in their names; they also get a name without it. Only the node's platform is imported, because
/// images out of kind's nodes list others without their content.
const IMPORT: &str = r#"set -eu
arch=$(case $(uname -m) in x86_64) echo amd64 ;; aarch64) echo arm64 ;; esac)
for tar in "$1"/*.tar; do
  [ -e "$tar" ] || { echo "there is no image in $1"; exit 1; }
  ctr -n k8s.io images import --local "$tar" 2>&1 || ctr -n k8s.io images import "$tar" 2>&1
done
ctr -n k8s.io images ls -q | grep -- "-$arch:" | while read -r name; do
  ctr -n k8s.io images tag --force "$name" "$(echo "$name" | sed "s/-$arch:/:/")" >/dev/null
done"#;
const LINK: &str = r#"set -eu
dir=$1; shift
for name in "$@"; do [ -x "$dir/$name" ] || { echo "$dir/$name is not there"; exit 1; }; ln -sf "$dir/$name" "/usr/bin/$name"; done"#;
const KUBELET: &str = "systemctl daemon-reload && systemctl restart kubelet";
/// With the kubelet's credentials, which kubeadm uses on the other nodes.
const CAN_READ: &str = r#"for map in kubelet-config kube-proxy; do
kubectl --kubeconfig /etc/kubernetes/kubelet.conf auth can-i get "configmaps/$map" -n kube-system; done 2>&1"#;
/// Sets the tag of etcd's image in kubeadm's configuration; without a tag, kubeadm chooses it.
const SET_ETCD: &str = r#"kubectl --kubeconfig "$1" -n kube-system get configmap kubeadm-config -o yaml |
sed -e '/ dataDir: /,/^    [a-z]/{/ imageTag: /d}' -e "s/^\( *\)dataDir: .*/&${2:+\n\1imageTag: $2}/" |
kubectl --kubeconfig "$1" replace -f - 2>&1"#;
const DRAIN: &str = r#"kubectl --kubeconfig "$1" drain "$2" --ignore-daemonsets --delete-emptydir-data --timeout 2m 2>&1"#;
const UNCORDON: &str = r#"kubectl --kubeconfig "$1" uncordon "$2" 2>&1"#;

/// Upgrades Kubernetes and etcd with `kubeadm upgrade`: one control plane after the other, then the workers, then all kubelets.
///
/// ```yaml
/// - name: upgrade
///   timeout: 15m
///   upgrade: {to: v1.37.3}
///   expect:
///     lostWrites: {max: 0}
///     members: {voters: 3, learners: 0}
/// ```
///
/// The new version comes from a node image, which joinder finds as it does the cluster's. The step ends when each node is
/// Ready and every process is the new version. After a failure, the same step again continues the upgrade.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Upgrade {
    /// The new version of Kubernetes, `v1.37.3`, or `v1.37` for any patch version. kubeadm supports one minor version at a time.
    pub to: String,
    /// The new version of etcd. Default: that of the node image. kubeadm never installs an older etcd.
    pub etcd: Option<String>,
    /// Which nodes. The first control plane must be upgraded before others, or together with them. Nodes that have not joined only get the
    /// new programs. Default: all.
    pub nodes: Option<Selector>,
    /// Evict the pods of each node before its kubelet is replaced.
    #[serde(default)]
    pub drain: bool,
    /// Text that must be in the error, if the upgrade is expected to fail. Default: it must succeed.
    pub fails: Option<String>,
}

impl Upgrade {
    /// Checks that kubeadm can upgrade a cluster of the version `running`.
    ///
    /// # Errors
    /// Why it cannot, and what to do.
    pub fn follows(&self, running: &str) -> Result<(), String> {
        let (Some(from), Some(to)) = (minor(running), minor(&self.to)) else {
            return Ok(());
        };
        if from.abs_diff(to) <= 1 {
            return Ok(());
        }
        let next = if from < to { from + 1 } else { from - 1 };
        Err(format!(
            "kubeadm changes one minor version at a time, and not {running} to {}; add an `upgrade` to v1.{next} before it",
            self.to
        ))
    }

    /// Checks the version of etcd that it names.
    fn check_etcd(&self, at: &Path, running: Option<&String>, findings: &mut Findings<'_>) {
        let Some(text) = &self.etcd else { return };
        let Some(etcd) = etcd_version(text) else {
            return findings.wrong_with(
                at,
                format!("{text:?} is not a version of etcd"),
                "write it as in 3.6.16",
            );
        };
        let whole = if self.to.split('.').count() == 2 {
            format!("{}.0", self.to)
        } else {
            self.to.clone()
        };
        if let Err(why) = Policy::of(&whole).and_then(|policy| policy.runs_etcd(&etcd.to_string()))
        {
            findings.wrong(at, why);
        }
        match running.and_then(|running| etcd_version(running)) {
            Some(running) if etcd < running => {
                findings.wrong_with(
                    at,
                    format!("kubeadm never replaces etcd {running} by an older one"),
                    "use the step `downgrade`",
                );
            }
            Some(running) if etcd.minor > running.minor + 1 => {
                let what = format!(
                    "etcd {running} cannot be upgraded to {etcd}, only to 3.{}",
                    running.minor + 1
                );
                findings.wrong_with(at, what, "add an `upgrade` to that version before it");
            }
            _ => {}
        }
    }

    /// The versions that it names, of Kubernetes and of etcd.
    pub fn versions(&self) -> (String, Option<String>) {
        (self.to.clone(), self.etcd.clone())
    }
}

impl RunStep for Upgrade {
    const CHANGES_NODES: bool = true;

    fn needs(&self) -> Needs {
        Needs::OwnControlPlanes
    }

    fn describe(&self) -> String {
        let nodes = self
            .nodes
            .as_ref()
            .map(|nodes| format!(" of {nodes}"))
            .unwrap_or_default();
        let etcd = self
            .etcd
            .as_ref()
            .map(|version| format!(" and etcd {version}"))
            .unwrap_or_default();
        let drain = if self.drain { ", with drain" } else { "" };
        let fails = self
            .fails
            .as_ref()
            .map(|text| format!(", which fails with {text:?}"))
            .unwrap_or_default();
        format!("kubeadm upgrade{nodes} to {}{etcd}{drain}{fails}", self.to)
    }

    fn fault_points(&self, nodes: &Topology) -> Option<FaultPoints> {
        let selected = nodes.selected(self.nodes.as_ref().unwrap_or(&Selector::all()));
        Some(FaultPoints {
            phases: true,
            kubeadm_on: (!selected.unknown).then_some(selected.nodes),
            ..FaultPoints::default()
        })
    }

    fn check(&self, at: &Path, cluster: &mut Shape, findings: &mut Findings<'_>) {
        let Some(to) = minor(&self.to).filter(|_| VersionRequest::parse(&self.to).is_ok()) else {
            let what = format!("{:?} is not a version of Kubernetes", self.to);
            return findings.wrong_with(
                &at.key("to"),
                what,
                "write it as in v1.37.3, or v1.37 for any patch version",
            );
        };
        if self.fails.as_ref().is_some_and(String::is_empty) {
            findings.wrong(&at.key("fails"), "an empty text is in every error");
        }
        self.check_etcd(&at.key("etcd"), cluster.etcd.last(), findings);
        let selected = match &self.nodes {
            Some(selector) => look_up(
                selector,
                &cluster.topology,
                Empty::Never,
                &at.key("nodes"),
                findings,
            ),
            None => cluster.topology.selected(&Selector::all()),
        };
        if let Some(first) = cluster
            .kubernetes
            .get(&FIRST)
            .filter(|first| minor(first) != Some(to) && !selected.nodes.contains(&FIRST))
        {
            let what = format!(
                "cp1 has {first} at this point, and kubeadm upgrades the first control plane before all others"
            );
            findings.wrong_with(
                &at.key("nodes"),
                what,
                "upgrade cp1 in a task before this one, or in this one",
            );
        }
        for (node, running) in &cluster.kubernetes {
            match self.follows(running) {
                Err(why) if selected.nodes.contains(node) => {
                    return findings.wrong(&at.key("to"), why);
                }
                Err(_) => {
                    let what = format!(
                        "{} is still {running}: API servers may differ by one minor version only",
                        short(*node)
                    );
                    return findings.wrong_with(
                        &at.key("to"),
                        what,
                        "upgrade it in a task before this one",
                    );
                }
                Ok(()) => {}
            }
        }
        for (_, version) in cluster
            .kubernetes
            .iter_mut()
            .filter(|(node, _)| selected.nodes.contains(node))
        {
            version.clone_from(&self.to);
        }
        let older = cluster.kubernetes.iter().find(|(node, running)| {
            cluster.joined.contains(node) && minor(running).is_some_and(|minor| minor < to)
        });
        if let Some((node, running)) =
            older.filter(|(node, _)| selected.workers() > 0 && **node != FIRST)
        {
            let what = format!(
                "{} is still {running}, and a worker's kubelet must not be newer than any API server",
                short(*node)
            );
            findings.wrong_with(
                &at.key("nodes"),
                what,
                "upgrade all control planes before the workers",
            );
        }
        // by default, the node image decides
        cluster.etcd.push(
            self.etcd
                .as_deref()
                .unwrap_or_default()
                .trim_start_matches('v')
                .to_owned(),
        );
    }

    async fn run_alone(&self, world: &mut World, task: &TaskContext<'_>) -> Result<()> {
        let before = world.cluster()?;
        let mut nodes = select(
            &before,
            self.nodes.as_ref().unwrap_or(&Selector::all()),
            false,
        )
        .await?;
        nodes.sort_by_key(|node| (node.role, node.index));
        let missing = || StepError::Failed(format!("there is no node image for {}", self.to));
        let images = world
            .images
            .upgrades
            .get(&self.versions())
            .cloned()
            .ok_or_else(missing)?;
        let version = images.kubernetes.clone().ok_or_else(missing)?;
        if before.kubernetes != version
            && !nodes.iter().any(|node| node.index == before.first().index)
        {
            return Err(StepError::Failed(format!(
                "the cluster is still {}: upgrade {} first",
                before.kubernetes,
                before.first().name
            )));
        }
        bring(world, &nodes, &images.node, &version, task.stop).await?;
        let cluster = Arc::new(before.upgraded(&nodes, &version, images.etcd.as_deref()));
        let mut etcd = images.etcd.clone();
        if before.external_etcd.is_none() {
            let first = before.first();
            let patience = Patience {
                limit: LIMIT,
                every: EVERY,
                stop: task.stop.soft.clone(),
            };
            let running = wait(
                format!("the version of etcd on {}", first.name),
                &patience,
                || async {
                    status(first)
                        .await
                        .map_or_else(Attempt::NotYet, |status| Attempt::Done(status.version))
                },
            )
            .await?;
            if is_older(etcd.as_deref(), &running) {
                if self.etcd.is_some() {
                    let why = format!(
                        "etcd {running} runs, and kubeadm never replaces it by an older one; use the step `downgrade`"
                    );
                    return Err(StepError::Failed(why));
                }
                world.events.warn(format!(
                    "{} has an older etcd than {running}: kubeadm keeps {running}, and starts the older one on control planes that join later",
                    images.node
                ));
                etcd = Some(running);
            }
            set_etcd(&before, cluster.etcd_tag.as_deref()).await?;
        }
        // also if kubeadm fails: it may have changed the cluster's version, and its next run starts from there
        world.cluster = Some(cluster.clone());
        (
            world.images.node,
            world.images.kubernetes,
            world.images.etcd,
        ) = (images.node, images.kubernetes, etcd);
        let etcd = if world.images.etcd == images.etcd {
            cluster.etcd_tag.as_deref()
        } else {
            None
        };
        let upgrading = Upgrading {
            world,
            cluster: &cluster,
            version: &version,
            etcd,
            drain: self.drain,
            limit: SETTLE,
            stop: task.stop,
        };
        match (upgrading.run(&nodes).await, &self.fails) {
            (Err(error), Some(text)) if error.to_string().contains(text.as_str()) => {
                world.events.note(format!("as expected: {error}"));
                Ok(())
            }
            (Ok(()), Some(text)) => Err(StepError::Failed(format!(
                "the upgrade succeeded: expected an error with {text:?}"
            ))),
            (ended, _) => ended,
        }
    }
}

#[expect(clippy::needless_pass_by_value, reason = "for map_err")]
fn failed(error: impl ToString) -> StepError {
    StepError::Failed(error.to_string())
}

/// Sets the tag of etcd's image in kubeadm's configuration.
pub(super) async fn set_etcd(cluster: &Cluster, tag: Option<&str>) -> Result<()> {
    let node = cluster.serving().await.map_err(StepError::Failed)?;
    node.script(
        SET_ETCD,
        &[path::ADMIN_CONF, tag.unwrap_or_default()],
        LIMIT,
    )
    .await
    .map(drop)
    .map_err(failed)
}

fn is_older(new: Option<&str>, running: &str) -> bool {
    let parse = |version: &str| Version::parse(version).ok();
    new.and_then(parse)
        .zip(parse(running))
        .is_some_and(|(new, running)| new < running)
}

/// Copies the programs and images of a release from a node image to the nodes' folders for upgrades.
async fn bring(
    world: &World,
    nodes: &[Arc<Node>],
    image: &str,
    version: &str,
    stop: &Stop,
) -> Result<()> {
    let dir = tempfile::tempdir().map_err(failed)?;
    let say = |text: &str| world.events.note(text);
    get_artifacts(
        &Origin::Image(image.to_owned()),
        What::All,
        dir.path(),
        Some(world.runtime.as_ref()),
        stop,
        &say,
    )
    .await
    .map_err(failed)?;
    let pack = || -> std::io::Result<Tar> {
        let mut archive = Archive::default();
        for entry in dir.path().read_dir()? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            let to = if name == "version" {
                String::new()
            } else {
                format!("/{version}")
            };
            archive.copy(
                &format!("{}{to}/{name}", path::UPGRADE),
                entry.metadata()?.permissions().mode() & 0o777,
                &entry.path(),
            )?;
        }
        archive.finish()
    };
    for node in nodes {
        world
            .runtime
            .put(&node.name, pack().map_err(failed)?)
            .await
            .map_err(failed)?;
    }
    Ok(())
}

/// An upgrade of nodes that have the new release in their folder for upgrades; `kinder do kubeadm-upgrade` is one too.
pub struct Upgrading<'a> {
    /// The run.
    pub world: &'a World,
    /// The cluster.
    pub cluster: &'a Cluster,
    /// The new version, `v1.37.3`.
    pub version: &'a str,
    /// Tag of the etcd image that must run afterwards; `None` for any.
    pub etcd: Option<&'a str>,
    /// Evict each node's pods.
    pub drain: bool,
    /// Limit for the effects of kubeadm; zero: do not wait for them.
    pub limit: Duration,
    /// Stops it.
    pub stop: &'a Stop,
}

impl Upgrading<'_> {
    /// Upgrades these nodes, in this order.
    ///
    /// # Errors
    /// kubeadm's error, or what does not run in the new version.
    pub async fn run(&self, nodes: &[Arc<Node>]) -> Result<()> {
        let dir = format!("{}/{}", path::UPGRADE, self.version);
        // one after the other: unpacking on all disks at once would delay etcd's writes
        each("upgrade", nodes, false, self.stop, async |node| {
            self.note(format!(
                "{}: importing images of {}",
                node.name, self.version
            ));
            self.script(node, IMPORT, &[&dir], IMPORT_LIMIT).await?;
            self.script(node, LINK, &[&dir, "kubeadm"], LIMIT).await
        })
        .await?;
        let known = if self.limit.is_zero() {
            None
        } else {
            Some(
                self.cluster
                    .ready_nodes()
                    .await
                    .map_err(StepError::Failed)?,
            )
        };
        let has_joined = |node: &&Arc<Node>| {
            known.as_ref().is_none_or(|(ready, others)| {
                ready.iter().chain(others).any(|name| *name == node.name)
            })
        };
        let (nodes, others): (Vec<_>, Vec<_>) = nodes.iter().partition(has_joined);
        for node in others {
            self.programs(node, &dir).await?;
        }
        for node in &nodes {
            self.static_pods(node).await?;
        }
        for node in &nodes {
            self.kubelet(node, &dir).await?;
        }
        Ok(())
    }

    /// Runs kubeadm's commands, and waits until the node's static pods are replaced.
    async fn static_pods(&self, node: &Node) -> Result<()> {
        let documents = upgrade_documents(self.world, self.cluster, node, self.version, self.stop)?;
        let with = documents.as_deref();
        let run = async |command: &str, args: &[&str]| {
            kubeadm(
                self.world,
                self.cluster,
                node,
                command,
                (with, if with.is_some() { &[] } else { args }),
                self.stop,
            )
            .await
        };
        if node.index == self.cluster.first().index {
            let wide = [
                "--allow-experimental-upgrades",
                "--allow-release-candidate-upgrades",
                self.version,
            ];
            run("upgrade plan", &wide).await?;
            run("upgrade diff", &[self.version]).await?;
            run("upgrade apply", &[&["-f"], &wide[..]].concat()).await?;
        } else {
            self.until(
                format!("{} may read kubeadm's configuration", node.name),
                async || {
                    let said = node
                        .script(CAN_READ, &[], LIMIT)
                        .await
                        .map_err(|e| e.to_string())?;
                    if said.lines().filter(|line| *line == "yes").count() == 2 {
                        Ok(())
                    } else {
                        Err(said.trim().to_owned())
                    }
                },
            )
            .await?;
            run("upgrade node", &[]).await?;
        }
        if node.role != Role::ControlPlane {
            return Ok(());
        }
        let etcd = self
            .etcd
            .map(|tag| format!(", etcd {tag}"))
            .unwrap_or_default();
        self.until(
            format!("{}: static pods run {}{etcd}", node.name, self.version),
            || self.cluster.runs(node, self.version, self.etcd),
        )
        .await
    }

    /// Replaces the kubelet.
    async fn kubelet(&self, node: &Node, dir: &str) -> Result<()> {
        let kubectl = async |script: &str| {
            let from = self.cluster.serving().await.map_err(StepError::Failed)?;
            let name = self
                .cluster
                .node_object_name(node)
                .await
                .map_err(StepError::Failed)?;
            self.script(from, script, &[path::ADMIN_CONF, &name], DRAIN_LIMIT)
                .await
        };
        if self.drain {
            kubectl(DRAIN).await?;
        }
        self.programs(node, dir).await?;
        self.script(node, KUBELET, &[], LIMIT).await?;
        self.until(
            format!("{}: kubelet runs {}", node.name, self.version),
            async || match self.cluster.kubelet_version(node).await? {
                version if version == self.version => Ok(()),
                version => Err(format!("it reports {version}")),
            },
        )
        .await?;
        // a new kubelet may restart the API server, which the next node's drain needs
        self.until(format!("{} is Ready", node.name), || {
            self.cluster.settled(node)
        })
        .await?;
        if self.drain {
            kubectl(UNCORDON).await
        } else {
            Ok(())
        }
    }

    /// Puts the new kubelet and kubectl in place.
    async fn programs(&self, node: &Node, dir: &str) -> Result<()> {
        self.script(node, LINK, &[dir, "kubectl", "kubelet"], LIMIT)
            .await?;
        Ok(node
            .write(
                path::VERSION,
                0o644,
                format!("{}\n", self.version).as_bytes(),
            )
            .await?)
    }

    async fn script(
        &self,
        node: &Node,
        script: &str,
        args: &[&str],
        limit: Duration,
    ) -> Result<()> {
        tokio::select! {
            said = node.script(script, args, limit) => Ok(said.map(drop).map_err(NodeError::from)?),
            () = self.stop.soft.cancelled() => Err(StepError::Stopped),
        }
    }

    /// Waits until a check succeeds, and reports it.
    async fn until(&self, what: String, check: impl AsyncFn() -> Result<(), String>) -> Result<()> {
        if self.limit.is_zero() {
            return Ok(());
        }
        self.world.until(&what, self.limit, self.stop, check).await
    }

    fn note(&self, text: String) {
        self.world.events.note(text);
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn only_the_tag_of_etcd_changes_in_kubeadms_configuration() {
        const BEFORE: &str = "data:\n  ClusterConfiguration: |\n    dns:\n      imageTag: v1\n    etcd:\n      local:\n        dataDir: /var/lib/etcd\n        imageTag: 3.6.16-0\n    networking:\n      imageTag: x\n";
        let dir = tempfile::tempdir().expect("a folder");
        let kubectl = dir.path().join("kubectl");
        // `get` prints the map, `replace` what it gets
        std::fs::write(
            &kubectl,
            format!(
                "#!/bin/sh\ncase \"$*\" in *replace*) cat ;; *) cat <<'END'\n{BEFORE}END\n;; esac"
            ),
        )
        .expect("written");
        std::fs::set_permissions(&kubectl, std::fs::Permissions::from_mode(0o755)).expect("set");
        let path = format!("{}:/usr/bin:/bin", dir.path().display());
        let after = |tag: &str| {
            let output = Command::new("sh")
                .args(["-c", SET_ETCD, "joinder", "conf", tag])
                .env("PATH", &path)
                .output()
                .expect("sh");
            String::from_utf8_lossy(&output.stdout).into_owned()
        };
        assert_eq!(after("3.7.4-0"), BEFORE.replace("3.6.16-0", "3.7.4-0"));
        assert_eq!(
            after(""),
            BEFORE.replace("        imageTag: 3.6.16-0\n", "")
        );
    }
}
