//! `restore`: gives etcd the data of a backup, by the procedure of Kubernetes' documentation.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use schemars::JsonSchema;
use serde::Deserialize;

use super::backup::BACKUP_FILE;
use super::condition::check_knows_leader;
use super::etcdctl::extract_error;
use super::reset::delete_node_object;
use super::{
    CaseContext, Concurrency, NotYet, PlannedCluster, Prerequisite, Result, RunStep, StepError,
    TaskContext, contains_node, for_each_node, prefixed_or_empty, select_at_least_one_node,
};
use joinder_agent::node_layout::{API_SERVER_MANIFEST_NAME, ETCD_MANIFEST_NAME, NodeLayout};
use joinder_cluster::node::{Node, path};
use joinder_cluster::{Cluster, member_status, peer_url};
use joinder_model::event::Event;
use joinder_model::workflow::{Findings, KeyPath, Selector};
use joinder_system::clock::Stamp;
use joinder_system::stop::Stop;

/// How errors name this step.
const STEP_NAME: &str = "restore";
/// How far `bumpRevision` raises all revisions.
const REVISION_BUMP: &str = "1000000000";
/// Where etcd's programs put the restored data.
const RESTORED_DATA_DIR: &str = "/var/lib/etcd-restored";
/// Where the node has the backup that it gets. Its own one is not touched: this one may turn out to be damaged.
const BACKUP_COPY: &str = "/var/lib/etcd-restore.db";
/// Where the manifests are while etcd and the API server must not run.
const DISABLED_MANIFESTS_DIR: &str = "/etc/kubernetes/held";
/// Where etcd's image is mounted.
const IMAGE_ROOT: &str = "/run/etcd-image";
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);
const UNPACK_TIMEOUT: Duration = Duration::from_mins(2);
/// Time limit for each effect of a change, such as the start of an API server.
const EFFECT_TIMEOUT: Duration = Duration::from_mins(3);

const PRINT_MEMBER_AND_BACKUP_TIME: &str = include_str!("shell/print_member_and_backup_time.sh");
/// Prints a manifest of the node, also while it is held.
const PRINT_MANIFEST: &str = r#"cat "/etc/kubernetes/manifests/$2" "$1/$2" 2>/dev/null || true"#;
const UNPACK_BACKUP: &str = include_str!("shell/unpack_backup.sh");
const STOP_ETCD_AND_API_SERVER: &str = include_str!("shell/stop_etcd_and_api_server.sh");
const LIST_ETCD_AND_API_SERVER: &str = "crictl ps --name '^(etcd|kube-apiserver)$' -q";
const REPLACE_DATA_AND_START_ETCD: &str = include_str!("shell/replace_data_and_start_etcd.sh");
const START_API_SERVER: &str = r#"mv "$1/kube-apiserver.yaml" /etc/kubernetes/manifests/"#;
const RESTART_CLIENTS: &str = include_str!("shell/restart_clients.sh");

/// Restores etcd from the last [`backup`](#backup).
///
/// ```yaml
/// - {name: backup, backup: {}}
/// - name: damage
///   exec: {nodes: control-planes, script: rm -rf /var/lib/etcd/member/wal}
///   breaks: {nodes: control-planes, harm: [crash, outage]}
/// - {name: restore, timeout: 10m, restore: {}, expect: {lostWrites: {max: 0}, progress: {}}}
/// ```
///
/// Stops the API servers and etcd, gives all members the data of the same file, and starts them as a new cluster. Everything written after
/// the backup is gone; `lostWrites` reports it, and does not count it as lost. The replaced data stays in `/var/lib/etcd-before-restore.*`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Restore {
    /// The control-plane nodes that get the data. All others must be `reset` before, and can join again afterwards. Default: all that have an
    /// etcd member.
    pub nodes: Option<Selector>,
    /// Raise all revisions by a billion, and mark the old ones as compacted. Otherwise a client that resumes a watch
    /// misses events, which violates `complete-watches`.
    #[serde(default = "default_bump_revision")]
    pub bump_revision: bool,
    /// Restore although other members still run. There are then two clusters with different data.
    #[serde(default, rename = "unsafe")]
    pub allows_other_members: bool,
}

fn default_bump_revision() -> bool {
    true
}

#[async_trait(?Send)]
impl RunStep for Restore {
    fn prerequisite(&self) -> Prerequisite {
        Prerequisite::UnmanagedKubernetes
    }

    fn describe(&self) -> String {
        let nodes = prefixed_or_empty(" of ", self.nodes.as_ref());
        // Raising the revisions is the default, so only its absence is mentioned.
        let revisions = if self.bump_revision {
            ""
        } else {
            ", with the old revisions"
        };
        let other_members = if self.allows_other_members {
            ", even if other members run"
        } else {
            ""
        };
        format!("restore etcd{nodes} from the last backup{revisions}{other_members}")
    }

    /// Reports a restore without an earlier backup, and selected nodes that are not joined control planes.
    fn check(&self, path: &KeyPath, cluster: &mut PlannedCluster, findings: &mut Findings<'_>) {
        if !cluster.has_backup {
            findings.report_with_help(
                path,
                "there is no backup at this point",
                "add a task with `backup` before it",
            );
        }

        if let Some(nodes) = &self.nodes {
            cluster.check_joined_control_planes(
                nodes,
                "workers have no etcd",
                &path.key("nodes"),
                findings,
            );
        }
    }

    /// Restores the selected control planes from the newest backup. Refuses if that leaves out a control plane with an etcd
    /// member, unless the step is `unsafe`.
    async fn run(&self, context: &CaseContext, task: &TaskContext<'_>) -> Result<()> {
        let cluster = context.cluster()?;
        let control_planes = inspect_control_planes(context, &cluster).await?;
        let nodes = self.nodes_to_restore(&cluster, &control_planes).await?;

        let unselected: Vec<&ControlPlane> = control_planes
            .iter()
            .filter(|other| !contains_node(&nodes, &other.node.name))
            .collect();
        let leaves_out_members = unselected.iter().any(|other| other.has_member);
        if leaves_out_members && !self.allows_other_members {
            return Err(members_left_out_error(&unselected));
        }

        let backup = read_newest_backup(&control_planes).await?;
        let procedure = RestoreProcedure {
            context,
            cluster: &cluster,
            nodes: &nodes,
            stop: task.stop,
        };
        procedure.unpack_backup(&backup, self.bump_revision).await?;
        procedure.stop_etcd_and_api_servers().await?;

        if !leaves_out_members {
            // This tells joinder's checks that the writes since the backup are gone on purpose.
            context.events.publish(Event::Restored {});
        }
        procedure.start_with_restored_data().await?;

        if !leaves_out_members {
            // The other control planes have no etcd member, and must join again.
            procedure.forget_control_planes(&unselected).await?;
        }
        procedure.restart_clients().await
    }
}

impl Restore {
    /// The control planes that the step selects, or by default all that have an etcd member.
    async fn nodes_to_restore(
        &self,
        cluster: &Cluster,
        control_planes: &[ControlPlane],
    ) -> Result<Vec<Arc<Node>>> {
        if let Some(selector) = &self.nodes {
            return Ok(select_at_least_one_node(cluster, selector).await?);
        }

        let with_member = control_planes
            .iter()
            .filter(|control_plane| control_plane.has_member);
        Ok(with_member
            .map(|control_plane| control_plane.node.clone())
            .collect())
    }
}

/// What a control plane has before the restore. One that does not run has nothing.
struct ControlPlane {
    node: Arc<Node>,
    has_member: bool,
    /// When its backup was written, in seconds since 1970.
    backup_time: Option<u64>,
}

/// The error for a restore that leaves out the `unselected` control planes, although some of them have an etcd member.
fn members_left_out_error(unselected: &[&ControlPlane]) -> StepError {
    let names: Vec<&str> = unselected
        .iter()
        .filter(|control_plane| control_plane.has_member)
        .map(|control_plane| control_plane.node.name.as_str())
        .collect();
    StepError::Failed(format!(
        "{} would still run the cluster as it was before; restore or reset them too",
        names.join(", ")
    ))
}

async fn inspect_control_planes(
    context: &CaseContext,
    cluster: &Cluster,
) -> Result<Vec<ControlPlane>> {
    let mut control_planes = Vec::new();
    for node in cluster.control_planes() {
        control_planes.push(inspect_control_plane(context, node).await?);
    }
    Ok(control_planes)
}

/// Finds out whether a control plane has an etcd member, and how old its backup is. If its container does not run, it
/// counts as having neither.
async fn inspect_control_plane(context: &CaseContext, node: &Arc<Node>) -> Result<ControlPlane> {
    if let Some(problem) = node.container_problem().await? {
        // This node is not restored, so it keeps etcd's data from before the restore.
        context.events.warn(format!(
            "{} {problem}; never start it again as it is: it has the old data",
            node.name
        ));
        return Ok(ControlPlane {
            node: node.clone(),
            has_member: false,
            backup_time: None,
        });
    }

    // The script prints the line `member` if the node has one, and the Unix time of its backup if it has one.
    let output = node
        .run_script(
            PRINT_MEMBER_AND_BACKUP_TIME,
            &[BACKUP_FILE, DISABLED_MANIFESTS_DIR],
            COMMAND_TIMEOUT,
        )
        .await?;
    Ok(ControlPlane {
        node: node.clone(),
        has_member: output.contains("member"),
        backup_time: output.lines().find_map(|line| line.parse::<u64>().ok()),
    })
}

/// Reads the backup file of the control plane that has the most recent one.
async fn read_newest_backup(control_planes: &[ControlPlane]) -> Result<Bytes> {
    let newest = control_planes
        .iter()
        .filter(|control_plane| control_plane.backup_time.is_some())
        .max_by_key(|control_plane| control_plane.backup_time);

    match newest {
        Some(control_plane) => Ok(control_plane.node.read_file(BACKUP_FILE).await?),
        None => Err(StepError::Failed(format!(
            "no control-plane node has a backup in {BACKUP_FILE}"
        ))),
    }
}

/// As [`Node::layout`], but also while the manifests are held.
async fn read_layout(node: &Node) -> Result<NodeLayout> {
    Ok(NodeLayout {
        api_server_manifest: read_manifest(node, API_SERVER_MANIFEST_NAME).await?,
        etcd_manifest: read_manifest(node, ETCD_MANIFEST_NAME).await?,
    })
}

async fn read_manifest(node: &Node, name: &str) -> Result<String> {
    let args = [DISABLED_MANIFESTS_DIR, name];
    Ok(node
        .run_script(PRINT_MANIFEST, &args, COMMAND_TIMEOUT)
        .await?)
}

/// A member of the restored cluster.
struct RestoredMember {
    name: String,
    peer_url: String,
}

impl RestoredMember {
    /// As the node's manifest describes it. Without a manifest, it has the node's name and address.
    fn new(node: &Node, layout: &NodeLayout) -> Self {
        Self {
            name: layout.etcd_member_name().unwrap_or(&node.name).to_owned(),
            peer_url: layout
                .etcd_peer_url()
                .map_or_else(|| peer_url(node.address), str::to_owned),
        }
    }
}

/// What all members of the restored cluster are told.
struct UnpackOptions {
    initial_cluster: String,
    cluster_token: String,
    bump_revision: bool,
}

impl UnpackOptions {
    /// The flags of `etcdutl snapshot restore` for one member.
    fn snapshot_restore_flags<'a>(&'a self, member: &'a RestoredMember) -> Vec<&'a str> {
        let mut flags = vec!["--name", &member.name];
        flags.extend(["--initial-cluster", &self.initial_cluster]);
        flags.extend(["--initial-cluster-token", &self.cluster_token]);
        flags.extend(["--initial-advertise-peer-urls", &member.peer_url]);
        if self.bump_revision {
            // A restore turns etcd's revision counter back, which would confuse clients that have cached later
            // revisions. So raise it, and mark the earlier revisions as compacted, which makes those clients read
            // everything again.
            flags.extend(["--bump-revision", REVISION_BUMP, "--mark-compacted"]);
        }
        flags
    }
}

/// Copies the backup into a node, and runs `etcdutl snapshot restore` there, into a new folder. The running etcd and its data are
/// not touched.
async fn unpack_backup_on(node: &Node, backup: &[u8], options: &UnpackOptions) -> Result<()> {
    node.write_file(BACKUP_COPY, 0o600, backup).await?;

    let layout = read_layout(node).await?;
    let member = RestoredMember::new(node, &layout);
    let cluster_ca = layout.actual_path(path::CLUSTER_CA);
    // The script finds etcd's image in the manifest, which may be disabled, and mounts it at `IMAGE_ROOT` to get
    // etcdutl. It searches the backup for the CA, to refuse one of another cluster.
    let mut args = vec![
        BACKUP_COPY,
        RESTORED_DATA_DIR,
        DISABLED_MANIFESTS_DIR,
        IMAGE_ROOT,
        &cluster_ca,
    ];
    args.extend(options.snapshot_restore_flags(&member));

    match node.run_script(UNPACK_BACKUP, &args, UNPACK_TIMEOUT).await {
        Ok(_) => Ok(()),
        Err(error) => Err(StepError::Failed(format!(
            "cannot restore {}: {}; nothing has changed",
            node.name,
            extract_error(&error.to_string())
        ))),
    }
}

/// Moves the restored data into etcd's data folder, deletes the copy of the backup, and puts etcd's manifest back, so
/// that the kubelet starts it.
async fn replace_data_and_start_etcd(node: &Node) -> Result<()> {
    let layout = read_layout(node).await?;
    let args = [
        RESTORED_DATA_DIR,
        BACKUP_COPY,
        DISABLED_MANIFESTS_DIR,
        layout.etcd_data_dir(),
    ];
    node.run_script(REPLACE_DATA_AND_START_ETCD, &args, COMMAND_TIMEOUT)
        .await?;
    Ok(())
}

async fn check_etcd_and_api_server_ended(node: &Node) -> Result<(), NotYet> {
    let containers = node
        .run_script(LIST_ETCD_AND_API_SERVER, &[], COMMAND_TIMEOUT)
        .await?;
    match containers.lines().count() {
        0 => Ok(()),
        count => Err(format!("{count} containers run").into()),
    }
}

struct RestoreProcedure<'a> {
    context: &'a CaseContext,
    cluster: &'a Cluster,
    /// The control planes that get the data.
    nodes: &'a [Arc<Node>],
    stop: &'a Stop,
}

impl RestoreProcedure<'_> {
    /// Restores the backup into a new data folder on each node, for a new cluster that consists of these nodes. etcd still runs
    /// on its old data meanwhile, so a damaged backup changes nothing.
    ///
    /// `bump_revision` raises etcd's revision counter, which a restore would otherwise turn back.
    async fn unpack_backup(&self, backup: &[u8], bump_revision: bool) -> Result<()> {
        // etcd's `--initial-cluster` lists all members as `NAME=URL`.
        let mut members = Vec::new();
        for node in self.nodes {
            let member = RestoredMember::new(node, &read_layout(node).await?);
            members.push(format!("{}={}", member.name, member.peer_url));
        }

        let options = UnpackOptions {
            initial_cluster: members.join(","),
            // A new token gives the cluster and its members new IDs, so that no old member can take part.
            cluster_token: format!("restored-{}", Stamp::now().wall.as_second()),
            bump_revision,
        };
        for_each_node(
            STEP_NAME,
            self.nodes,
            Concurrency::Sequential,
            self.stop,
            async |node| unpack_backup_on(node, backup, &options).await,
        )
        .await
    }

    /// Stops etcd and the API server on each node, and waits until their containers are gone.
    async fn stop_etcd_and_api_servers(&self) -> Result<()> {
        for node in self.nodes {
            self.context.intend_etcd_outage(node);
        }

        // The script moves their manifests into this folder, so that the kubelet does not start them again.
        self.run_script(
            self.nodes,
            STOP_ETCD_AND_API_SERVER,
            &[DISABLED_MANIFESTS_DIR],
        )
        .await?;
        self.wait_on_each_node(
            "no API server and no etcd runs",
            check_etcd_and_api_server_ended,
        )
        .await
    }

    /// Replaces etcd's data on each node by the restored data. Then starts etcd, waits for a leader, and starts the API servers.
    async fn start_with_restored_data(&self) -> Result<()> {
        for_each_node(
            STEP_NAME,
            self.nodes,
            Concurrency::Parallel,
            self.stop,
            async |node| replace_data_and_start_etcd(node).await,
        )
        .await?;
        for node in self.nodes {
            self.context.release_etcd(node);
        }
        self.wait_on_each_node("etcd has a leader", async |node| {
            check_knows_leader(&member_status(node).await?)
        })
        .await?;

        self.run_script(self.nodes, START_API_SERVER, &[DISABLED_MANIFESTS_DIR])
            .await?;
        self.wait_on_each_node("the API server is ready", async |node| {
            Ok(self.cluster.check_api_server(node).await?)
        })
        .await
    }

    /// Takes control planes that were not restored out of the load balancer, and deletes their Node objects. The backup
    /// may still have those objects, which would keep the nodes from joining again.
    async fn forget_control_planes(&self, control_planes: &[&ControlPlane]) -> Result<()> {
        for ControlPlane { node, .. } in control_planes {
            self.cluster.remove_backend(node).await?;
            delete_node_object(self.context, self.cluster, node).await?;
        }
        Ok(())
    }

    /// Restarts the kubelets, controller managers, schedulers, kube-proxy and CoreDNS on all running nodes, because their caches have
    /// the state from before the restore. Waits until the restored nodes are Ready.
    async fn restart_clients(&self) -> Result<()> {
        let mut running_nodes = Vec::new();
        for node in &self.cluster.nodes {
            let is_running = node.container_problem().await?.is_none();
            if is_running {
                running_nodes.push(node.clone());
            }
        }

        self.run_script(&running_nodes, RESTART_CLIENTS, &[])
            .await?;
        self.wait_on_each_node("the node is Ready", async |node| {
            Ok(self.cluster.check_node_settled(node).await?)
        })
        .await
    }

    /// Runs a script on all these nodes at the same time.
    async fn run_script(&self, nodes: &[Arc<Node>], script: &str, args: &[&str]) -> Result<()> {
        for_each_node(
            STEP_NAME,
            nodes,
            Concurrency::Parallel,
            self.stop,
            async |node| {
                node.run_script(script, args, COMMAND_TIMEOUT).await?;
                Ok(())
            },
        )
        .await
    }

    /// Waits on all restored nodes at the same time until `check` succeeds on each. `condition` says in words what is awaited.
    async fn wait_on_each_node(
        &self,
        condition: &str,
        check: impl AsyncFn(&Node) -> Result<(), NotYet>,
    ) -> Result<()> {
        for_each_node(
            STEP_NAME,
            self.nodes,
            Concurrency::Parallel,
            self.stop,
            async |node| {
                let node_condition = format!("{}: {condition}", node.name);
                self.context
                    .wait_until(&node_condition, EFFECT_TIMEOUT, self.stop, async || {
                        check(node).await
                    })
                    .await
            },
        )
        .await
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;
    use std::path::Path;
    use std::process::Command;

    use super::*;
    use joinder_system::file::write_atomic;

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
        let etcdutl = (IN_IMAGE, "etcdutl");
        let node_etcdutl = (IN_NODE, "etcdutl");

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
            extract_error(&output).contains("has no etcdutl: copy the one of its release"),
            "{output}"
        );
    }
}
