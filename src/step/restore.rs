//! `restore`: gives etcd the data of a backup, by the procedure of Kubernetes' documentation.

use std::sync::Arc;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::backup::FILE;
use super::etcdctl::error_in;
use super::reset::delete_object;
use super::{Needs, Result, RunStep, Shape, StepError, TaskContext, World, each};
use crate::cluster::node::{Node, NodeError, path};
use crate::cluster::{Cluster, peer_url, select, status};
use crate::event::{Event, MemberId, NodeChange};
use crate::sys::clock::Stamp;
use crate::sys::stop::Stop;
use crate::workflow::{Findings, Path, Selector};

/// Where etcd's programs put the restored data.
const NEW: &str = "/var/lib/etcd-restored";
/// Where the node has the backup that it gets. Its own one is not touched: this one may turn out to be damaged.
const COPY: &str = "/var/lib/etcd-restore.db";
/// Where the manifests are while etcd and the API server must not run.
const HELD: &str = "/etc/kubernetes/held";
/// Where etcd's image is mounted.
const IMAGE_ROOT: &str = "/run/etcd-image";
/// Time limit of one command.
const ASK: Duration = Duration::from_secs(30);
/// Time limit for writing the data of a backup.
const UNPACK: Duration = Duration::from_mins(2);
/// Time limit for each effect of a change. A stopping API server waits half a minute for its clients.
const SETTLE: Duration = Duration::from_mins(3);

/// Prints what a control plane has: an etcd member, and a backup of this time.
const INSPECT: &str = r#"if [ -e /etc/kubernetes/manifests/etcd.yaml ] || [ -e "$2/etcd.yaml" ]; then echo member; fi
if [ -e "$1" ]; then stat -c %Y "$1"; fi"#;
/// Prints the name of the node's member, which kubeadm's configuration may have chosen.
const MEMBER_NAME: &str = r#"cat /etc/kubernetes/manifests/etcd.yaml "$1/etcd.yaml" 2>/dev/null | sed -n 's/^ *- --name=//p' | tail -n 1"#;
/// Writes the data of the backup into a new folder, with the program in etcd's image. A backup contains the cluster's CA, because each
/// namespace has it in a `ConfigMap`.
///
/// Kubernetes' images of etcd up to 3.5.21 and 3.6.4 have no `etcdutl`. In 3.5 `etcdctl` can restore too; in 3.6 only the node's own `etcdutl` can.
const UNPACK_BACKUP: &str = r#"set -eu
backup=$1 new=$2 held=$3 root=$4 ca=$5
shift 5
image=$(cat /etc/kubernetes/manifests/etcd.yaml "$held/etcd.yaml" 2>/dev/null | sed -n 's/^ *image: //p')
[ -e "$root/usr" ] || { mkdir -p "$root" && ctr -n k8s.io images mount "$image" "$root"; } >/dev/null
bin=$root/usr/local/bin
if [ -x "$bin/etcdutl" ]; then program=$bin/etcdutl
elif "$bin/etcdctl" version 2>/dev/null | grep -q '^etcdctl version: 3\.5\.'; then program=$bin/etcdctl
elif ! program=$(command -v etcdutl); then
  echo "Error: the image $image has no etcdutl: copy the one of its release of etcd to /usr/local/bin in the node"; exit 1
fi
rm -rf "$new"
"$program" snapshot restore "$backup" --data-dir "$new" "$@" 2>&1
grep -aqF -- "$(sed -n 5p "$ca")" "$backup" || { echo "Error: the backup is of another cluster: it does not contain $ca"; exit 1; }"#;
/// Makes the kubelet stop the API server and etcd.
const HOLD: &str = r#"set -eu
mkdir -p "$1"
for name in etcd kube-apiserver; do
  manifest=/etc/kubernetes/manifests/$name.yaml
  [ ! -e $manifest ] || mv $manifest "$1/"
done"#;
const RUNNING: &str = "crictl ps --name '^(etcd|kube-apiserver)$' -q";
/// Replaces the data, and lets etcd start.
const SWAP: &str = r#"set -eu
[ ! -e /var/lib/etcd/member ] || mv /var/lib/etcd/member "$(mktemp -d /var/lib/etcd-before-restore.XXXX)/"
mv "$1/member" /var/lib/etcd/
rm -r "$1" "$2"
mv "$3/etcd.yaml" /etc/kubernetes/manifests/"#;
const START_API: &str = r#"mv "$1/kube-apiserver.yaml" /etc/kubernetes/manifests/"#;
/// Restarts what remembers the state from before, if the node has joined.
const FORGET: &str = r#"[ -e /etc/kubernetes/kubelet.conf ] || exit 0
ids=$(crictl ps --name '^kube-(controller-manager|scheduler)$' -q)
[ -z "$ids" ] || crictl --timeout 1m stop --timeout 10 $ids >/dev/null
systemctl restart kubelet"#;

/// Gives etcd the data of the last [`backup`](#backup).
///
/// ```yaml
/// - {name: backup, backup: {}}
/// - {name: damage, exec: {nodes: control-planes, script: rm -rf /var/lib/etcd/member/wal}}
/// - {name: restore, timeout: 10m, restore: {}, expect: {lostWrites: {max: 0}, progress: {}}}
/// ```
///
/// Stops the API servers and etcd, gives all members the data of the same file, and starts them as a new cluster. Everything written after
/// the backup is gone; `lostWrites` reports it, and does not count it as lost. The replaced data stays in `/var/lib/etcd-before-restore.*`.
///
/// Uses `etcdutl` of etcd's image. If the image has none, it uses the image's `etcdctl` with etcd 3.5, and otherwise the node's `etcdutl`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Restore {
    /// The control planes that get the data. All others must be `reset` before, and can join again afterwards. Default: all that have an
    /// etcd member.
    pub nodes: Option<Selector>,
    /// Raise all revisions by a billion, and mark the old ones as compacted. Otherwise clients of the API server can take old objects for
    /// newer ones.
    #[serde(default = "yes")]
    pub bump_revision: bool,
    /// Restore although other members still run. There are then two clusters with different data.
    #[serde(default)]
    pub r#unsafe: bool,
}

fn yes() -> bool {
    true
}

impl RunStep for Restore {
    fn needs(&self) -> Needs {
        Needs::OwnControlPlanes
    }

    fn describe(&self) -> String {
        let nodes = self
            .nodes
            .as_ref()
            .map(|nodes| format!(" of {nodes}"))
            .unwrap_or_default();
        let revisions = if self.bump_revision {
            ""
        } else {
            ", with the old revisions"
        };
        let others = if self.r#unsafe {
            ", even if other members run"
        } else {
            ""
        };
        format!("restore etcd{nodes} from the last backup{revisions}{others}")
    }

    fn check(&self, at: &Path, cluster: &mut Shape, findings: &mut Findings<'_>) {
        if !cluster.has_backup {
            findings.wrong_with(
                at,
                "there is no backup at this point",
                "add a task with `backup` before it",
            );
        }
        let Some(nodes) = &self.nodes else { return };
        cluster.only_control_planes(nodes, "workers have no etcd", &at.key("nodes"), findings);
    }

    async fn run(&self, world: &World, task: &TaskContext<'_>) -> Result<()> {
        let cluster = world.cluster()?;
        let work = Restoring {
            world,
            cluster: &cluster,
            stop: task.stop,
        };
        let all = work.inspect().await?;
        let mut nodes: Vec<Arc<Node>> = all
            .iter()
            .filter(|found| found.member)
            .map(|found| found.node.clone())
            .collect();
        if let Some(selector) = &self.nodes {
            nodes = select(&cluster, selector, false).await?;
        }
        let is_chosen = |node: &Node| nodes.iter().any(|chosen| chosen.name == node.name);
        let others: Vec<&Found> = all.iter().filter(|found| !is_chosen(&found.node)).collect();
        let running: Vec<&str> = others
            .iter()
            .filter(|found| found.member)
            .map(|found| found.node.name.as_str())
            .collect();
        if !running.is_empty() && !self.r#unsafe {
            let what = format!(
                "{} would still run the cluster as it was before; restore or reset them too",
                running.join(", ")
            );
            return Err(StepError::Failed(what));
        }
        let newest = all
            .iter()
            .filter(|found| found.backup.is_some())
            .max_by_key(|found| found.backup);
        let source = newest
            .ok_or_else(|| StepError::Failed(format!("no control plane has a backup in {FILE}")))?;
        let backup = source.node.read(FILE).await?;
        work.unpack(&nodes, &backup, self.bump_revision).await?;
        work.replace(&nodes, running.is_empty()).await?;
        if running.is_empty() {
            // the backup contains them as members of the cluster
            for other in others {
                cluster.dismiss(&other.node).await?;
                delete_object(world, &cluster, &other.node).await?;
            }
        }
        work.settle(&nodes).await
    }
}

/// What a control plane has.
struct Found {
    node: Arc<Node>,
    member: bool,
    /// When its backup was written.
    backup: Option<u64>,
}

/// The name in the node's manifest of etcd; without one, the container's.
async fn member_name(node: &Node) -> Result<String> {
    let output = node
        .script(MEMBER_NAME, &[HELD], ASK)
        .await
        .map_err(NodeError::from)?;
    Ok(output
        .split_whitespace()
        .next()
        .unwrap_or(&node.name)
        .to_owned())
}

struct Restoring<'a> {
    world: &'a World,
    cluster: &'a Arc<Cluster>,
    stop: &'a Stop,
}

impl Restoring<'_> {
    async fn inspect(&self) -> Result<Vec<Found>> {
        let mut all = Vec::new();
        for node in self.cluster.control_planes() {
            if let Some(state) = node.trouble().await.map_err(NodeError::from)? {
                self.world.events.warn(format!(
                    "{} {state}; never start it again as it is: it has the old data",
                    node.name
                ));
                all.push(Found {
                    node: node.clone(),
                    member: false,
                    backup: None,
                });
                continue;
            }
            let said = node
                .script(INSPECT, &[FILE, HELD], ASK)
                .await
                .map_err(NodeError::from)?;
            let backup = said.lines().find_map(|line| line.parse().ok());
            all.push(Found {
                node: node.clone(),
                member: said.contains("member"),
                backup,
            });
        }
        Ok(all)
    }

    /// Writes the new data next to the old one, while etcd still runs: a bad backup changes nothing.
    async fn unpack(&self, nodes: &[Arc<Node>], backup: &[u8], bump_revision: bool) -> Result<()> {
        let mut members = Vec::new();
        for node in nodes {
            members.push(format!(
                "{}={}",
                member_name(node).await?,
                peer_url(node.address)
            ));
        }
        let members = members.join(",");
        // another token gives members and cluster other IDs, so that an old member cannot take part
        let token = format!("restored-{}", Stamp::now().wall.as_second());
        each("restore", nodes, false, self.stop, async |node| {
            node.write(COPY, 0o600, backup).await?;
            let url = peer_url(node.address);
            let name = member_name(node).await?;
            let mut args = vec![COPY, NEW, HELD, IMAGE_ROOT, path::CA];
            args.extend([
                "--name",
                &name,
                "--initial-cluster",
                &members,
                "--initial-cluster-token",
                &token,
            ]);
            args.extend(["--initial-advertise-peer-urls", &url]);
            if bump_revision {
                args.extend(["--bump-revision", "1000000000", "--mark-compacted"]);
            }
            let unpacked = node.script(UNPACK_BACKUP, &args, UNPACK).await;
            let refused = |why: &str| {
                StepError::Failed(format!(
                    "cannot restore {}: {why}; nothing has changed",
                    node.name
                ))
            };
            unpacked
                .map(drop)
                .map_err(|e| refused(error_in(&e.to_string())))
        })
        .await
    }

    /// Stops the API servers and etcd everywhere, replaces the data, and starts them.
    async fn replace(&self, nodes: &[Arc<Node>], all: bool) -> Result<()> {
        let began = Stamp::now();
        for node in nodes {
            self.world.events.publish(Event::NodeChanged {
                node: node.name.clone(),
                change: NodeChange::EtcdStopped { began },
            });
        }
        self.script(nodes, HOLD, &[HELD]).await?;
        self.until(
            "no API server and no etcd runs",
            nodes,
            async |node| match node
                .script(RUNNING, &[], ASK)
                .await
                .map_err(|e| e.to_string())?
                .lines()
                .count()
            {
                0 => Ok(()),
                count => Err(format!("{count} containers run")),
            },
        )
        .await?;
        if all {
            self.world.events.publish(Event::Restored {});
        }
        self.script(nodes, SWAP, &[NEW, COPY, HELD]).await?;
        for node in nodes {
            self.world.events.publish(Event::NodeChanged {
                node: node.name.clone(),
                change: NodeChange::EtcdStarted,
            });
        }
        self.until("etcd has a leader", nodes, async |node| {
            match status(node).await? {
                status if status.leader == MemberId(0) => Err("it knows no leader".into()),
                _ => Ok(()),
            }
        })
        .await?;
        self.script(nodes, START_API, &[HELD]).await?;
        self.until("the API server is ready", nodes, async |node| {
            self.cluster.api_server(node).await
        })
        .await
    }

    /// Restarts what remembers the state from before, on all nodes of the cluster.
    async fn settle(&self, nodes: &[Arc<Node>]) -> Result<()> {
        let mut running = Vec::new();
        for node in &self.cluster.nodes {
            if node.trouble().await.map_err(NodeError::from)?.is_none() {
                running.push(node.clone());
            }
        }
        self.script(&running, FORGET, &[]).await?;
        self.until("the node is Ready", nodes, async |node| {
            self.cluster.settled(node).await
        })
        .await
    }

    async fn script(&self, nodes: &[Arc<Node>], script: &str, args: &[&str]) -> Result<()> {
        each("restore", nodes, true, self.stop, async |node| {
            Ok(node
                .script(script, args, ASK)
                .await
                .map(drop)
                .map_err(NodeError::from)?)
        })
        .await
    }

    /// Waits until a check succeeds on all nodes, and reports it.
    async fn until(
        &self,
        what: &str,
        nodes: &[Arc<Node>],
        check: impl AsyncFn(&Node) -> Result<(), String>,
    ) -> Result<()> {
        each("restore", nodes, true, self.stop, async |node| {
            self.world
                .until(
                    &format!("{}: {what}", node.name),
                    SETTLE,
                    self.stop,
                    async || check(node).await,
                )
                .await
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;
    use std::path::Path;
    use std::process::Command;

    use super::*;
    use crate::sys::file::write_atomic;

    const IN_IMAGE: &str = "image/usr/local/bin";
    const IN_NODE: &str = "node";

    /// Runs [`UNPACK_BACKUP`] with these programs of this version of etcd, and returns its output. Each program prints how it was called.
    fn unpack_with(version: &str, programs: &[(&str, &str)]) -> String {
        let folder = tempfile::tempdir().expect("a folder");
        let root = folder.path();
        for place in [IN_IMAGE, IN_NODE] {
            std::fs::create_dir_all(root.join(place)).expect("a folder");
        }

        // the script sees no other programs, so an etcdutl of this machine changes nothing
        for tool in ["cat", "sed", "grep", "rm"] {
            symlink(Path::new("/bin").join(tool), root.join(IN_NODE).join(tool)).expect("a link");
        }
        for (place, name) in programs {
            let script = format!(
                "#!/bin/sh\nif [ $1 = version ]; then echo '{name} version: {version}'; else echo \"{place}/{name} $*\"; fi\n"
            );
            write_atomic(&root.join(place).join(name), script.as_bytes(), 0o755)
                .expect("a program");
        }
        for file in ["backup", "ca"] {
            std::fs::write(root.join(file), "1\n2\n3\n4\n5\n").expect("a file");
        }

        let mut shell = Command::new("/bin/sh");
        shell.args([
            "-c",
            UNPACK_BACKUP,
            "sh",
            "backup",
            "new",
            "held",
            "image",
            "ca",
            "--name",
            "cp1",
        ]);
        let output = shell
            .current_dir(root)
            .env("PATH", root.join(IN_NODE))
            .output()
            .expect("a shell");
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        assert_eq!(
            output.status.success(),
            !text.starts_with("Error: "),
            "{output:?}"
        );
        text
    }

    #[test]
    fn a_backup_is_unpacked_by_a_program_that_can_do_it() {
        let etcdctl = (IN_IMAGE, "etcdctl");
        let (etcdutl, node_etcdutl) = ((IN_IMAGE, "etcdutl"), (IN_NODE, "etcdutl"));

        for (version, programs, (place, name)) in [
            ("3.5.24", &[etcdctl, etcdutl, node_etcdutl][..], etcdutl),
            ("3.5.21", &[etcdctl, node_etcdutl], etcdctl),
            ("3.6.4", &[etcdctl, node_etcdutl], node_etcdutl),
        ] {
            let call =
                format!("{place}/{name} snapshot restore backup --data-dir new --name cp1\n");
            assert_eq!(unpack_with(version, programs), call, "{version}");
        }
    }

    #[test]
    fn without_such_a_program_the_error_says_what_to_do() {
        let output = unpack_with("3.6.4", &[(IN_IMAGE, "etcdctl")]);

        assert!(
            error_in(&output).contains("has no etcdutl: copy the one of its release"),
            "{output}"
        );
    }
}
