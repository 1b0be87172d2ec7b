//! The commands of an upgrade, and the waits for their effects.

use std::sync::Arc;
use std::time::Duration;

use semver::Version;

use super::release_files::{IMPORT_IMAGES, IMPORT_TIMEOUT};
use super::shortcuts::with_shortcuts;
use crate::step::kubeadm_config::kubeadm_upgrade_config;
use crate::step::{
    CaseContext, Concurrency, KubeadmContext, NotYet, Result, StepError, for_each_node,
    prefixed_or_empty,
};
use joinder_cluster::node::{Node, Role, path};
use joinder_cluster::{Cluster, ManifestError, retry_api_query};
use joinder_model::event::Substitution;
use joinder_system::stop::Stop;
use joinder_system::wait::{WaitOptions, sample_until};

/// Timeout for evicting a node's pods.
const DRAIN_TIMEOUT: Duration = Duration::from_mins(3);
/// Timeout of other commands in a node.
const COMMAND_TIMEOUT: Duration = Duration::from_mins(1);
/// The kubelet reads the manifests again every 20 s.
const MANIFEST_TIMEOUT: Duration = Duration::from_secs(30);
const MANIFEST_POLL_INTERVAL: Duration = Duration::from_secs(1);

const LINK_PROGRAMS: &str = include_str!("shell/link_programs.sh");
const RESTART_KUBELET: &str = "systemctl daemon-reload && systemctl restart kubelet";
const CAN_READ_CONFIG_MAPS: &str = include_str!("shell/can_read_config_maps.sh");
const DRAIN: &str = r#"kubectl --kubeconfig "$1" drain "$2" --ignore-daemonsets --delete-emptydir-data --timeout 2m 2>&1"#;
const UNCORDON: &str = r#"kubectl --kubeconfig "$1" uncordon "$2" 2>&1"#;

/// An upgrade of nodes that have the new release in their folder for upgrades; `kinder do kubeadm-upgrade` is one too.
pub struct UpgradeProcedure<'a> {
    pub context: &'a CaseContext,
    pub cluster: &'a Cluster,
    /// The new version, `v1.37.3`.
    pub version: &'a str,
    /// Tag of the etcd image that must run afterwards; `None` for any.
    pub expected_etcd_tag: Option<&'a str>,
    /// If not, the nodes keep their binaries and images.
    pub installs_release: bool,
    /// Evict each node's pods.
    pub drain: bool,
    pub takes_shortcuts: bool,
    /// Limit for the effects of kubeadm; zero: do not wait for them.
    pub effect_timeout: Duration,
    pub stop: &'a Stop,
}

impl UpgradeProcedure<'_> {
    /// Upgrades the nodes in the given order, as kubeadm's documentation describes it: first all get the new images and kubeadm,
    /// then kubeadm upgrades each node, then each gets the new kubelet. Nodes that have not joined only get the new files.
    ///
    /// # Errors
    /// kubeadm's error, or what does not run in the new version.
    pub async fn run(&self, nodes: &[Arc<Node>]) -> Result<()> {
        // One node after the other, because unpacking images on all nodes at once would delay etcd's writes to disk.
        for_each_node(
            "upgrade",
            nodes,
            Concurrency::Sequential,
            self.stop,
            async |node| self.install_images_and_kubeadm(node).await,
        )
        .await?;

        let joined_names = self.names_of_joined_nodes(nodes).await?;
        let (joined, not_joined): (Vec<_>, Vec<_>) = nodes
            .iter()
            .partition(|node| joined_names.contains(&node.name));

        for node in not_joined {
            self.install_kubelet_and_kubectl(node).await?;
        }
        for node in &joined {
            self.upgrade_static_pods(node).await?;
        }
        for node in &joined {
            self.upgrade_kubelet(node).await?;
            self.check_runs_its_manifests(node).await?;
        }
        Ok(())
    }

    /// Fails if a control plane runs other static pods than kubeadm has written. This follows the restart of the kubelet, because until
    /// then it may prefer the file that has changed last.
    async fn check_runs_its_manifests(&self, node: &Node) -> Result<()> {
        if node.role != Role::ControlPlane || !self.waits_for_effects() {
            return Ok(());
        }

        let check = async || self.cluster.check_runs_its_manifests(node).await;
        let options = WaitOptions {
            limit: MANIFEST_TIMEOUT,
            interval: MANIFEST_POLL_INTERVAL,
            stop: self.stop.soft.clone(),
        };
        match sample_until(&options, check, Result::is_ok).await {
            Ok(()) => Ok(()),
            Err(_) if self.stop.soft.is_cancelled() => Err(StepError::Stopped),
            Err(ManifestError::Outdated(pod)) if pod.has_other_manifest() => {
                Err(StepError::Failed(pod.to_string()))
            }
            // The kubelet or the API server may only be slow.
            Err(_) => {
                let condition = format!("{} runs its manifests", node.name);
                self.wait_for_effect(&condition, async || Ok(check().await?))
                    .await
            }
        }
    }

    fn waits_for_effects(&self) -> bool {
        !self.effect_timeout.is_zero()
    }

    fn release_dir(&self) -> String {
        format!("{}/{}", path::UPGRADE_DIR, self.version)
    }

    /// The names of the nodes that have a Node object, Ready or not. If the upgrade is told not to wait for anything (`--wait
    /// 0`), the API server is not asked, and all of `nodes` count as joined.
    async fn names_of_joined_nodes(&self, nodes: &[Arc<Node>]) -> Result<Vec<String>> {
        if !self.waits_for_effects() {
            return Ok(nodes.iter().map(|node| node.name.clone()).collect());
        }

        let readiness =
            retry_api_query(self.stop, async || self.cluster.node_readiness().await).await?;
        Ok([readiness.ready, readiness.not_ready].concat())
    }

    /// Imports the new release's images into the node's containerd, and links its kubeadm into `/usr/bin`.
    async fn install_images_and_kubeadm(&self, node: &Node) -> Result<()> {
        if !self.installs_release {
            return Ok(());
        }
        self.context.events.note(format!(
            "{}: importing images of {}",
            node.name, self.version
        ));

        let dir = self.release_dir();
        self.run_script(node, IMPORT_IMAGES, &[&dir], IMPORT_TIMEOUT)
            .await?;
        if self.keeps_custom_kubeadm(node).await? {
            return Ok(());
        }
        self.run_script(node, LINK_PROGRAMS, &[&dir, "kubeadm"], COMMAND_TIMEOUT)
            .await
    }

    /// Whether the node has the user's own kubeadm, and that can install the new version.
    async fn keeps_custom_kubeadm(&self, node: &Node) -> Result<bool> {
        if self.context.overrides.kubeadm.is_none() {
            return Ok(false);
        }
        let output = node
            .run(&["kubeadm", "version", "--output=short"], COMMAND_TIMEOUT)
            .await?;

        let is_new_enough = release_numbers(&output) >= release_numbers(self.version);
        if !is_new_enough {
            self.context.events.warn(format!(
                "{}: the binary of --kubeadm is older than {}, so the upgrade replaces it",
                node.name, self.version
            ));
        }
        if !is_new_enough && !self.context.images.is_upgrade_image_named {
            self.context
                .events
                .record_substitution(Substitution::ReplacedBinary {
                    program: "kubeadm".to_owned(),
                    version: self.version.to_owned(),
                });
        }
        Ok(is_new_enough)
    }

    /// Links the new release's kubelet and kubectl into `/usr/bin`, and updates the node's version file. The kubelet is not
    /// restarted.
    async fn install_kubelet_and_kubectl(&self, node: &Node) -> Result<()> {
        if !self.installs_release {
            return Ok(());
        }
        let dir = self.release_dir();
        self.run_script(
            node,
            LINK_PROGRAMS,
            &[&dir, "kubectl", "kubelet"],
            COMMAND_TIMEOUT,
        )
        .await?;

        let version_line = format!("{}\n", self.version);
        node.write_file(path::VERSION_FILE, 0o644, version_line.as_bytes())
            .await?;
        Ok(())
    }

    /// Runs kubeadm. On a control plane, then waits until the static pods run the new images.
    async fn upgrade_static_pods(&self, node: &Node) -> Result<()> {
        let kubeadm = Box::pin(self.run_kubeadm(node));
        if node.role != Role::ControlPlane {
            return kubeadm.await;
        }

        if self.takes_shortcuts {
            with_shortcuts(node, &self.context.events, kubeadm).await?;
        } else {
            kubeadm.await?;
        }
        self.wait_for_new_images(node).await
    }

    /// Runs `kubeadm upgrade apply` on the first control plane, or `kubeadm upgrade node` on any other node.
    async fn run_kubeadm(&self, node: &Node) -> Result<()> {
        // This is `None` for an older kubeadm, which has no configuration file for upgrades.
        let config =
            kubeadm_upgrade_config(self.context, self.cluster, node, self.version, self.stop)?;
        if node.index == self.cluster.first_node().index {
            self.upgrade_first_control_plane(node, config.as_deref())
                .await
        } else {
            self.run_upgrade_node(node, config.as_deref()).await
        }
    }

    /// Waits until the static pods of a control plane run the images of the new version. That includes etcd only if it is expected to
    /// change.
    async fn wait_for_new_images(&self, node: &Node) -> Result<()> {
        let etcd = prefixed_or_empty(", etcd ", self.expected_etcd_tag);
        let condition = format!("{}: static pods run {}{etcd}", node.name, self.version);
        self.wait_for_effect(&condition, async || {
            Ok(self
                .cluster
                .check_image_tags(node, self.version, self.expected_etcd_tag)
                .await?)
        })
        .await
    }

    /// Runs `kubeadm upgrade plan`, `diff` and `apply`.
    async fn upgrade_first_control_plane(&self, node: &Node, config: Option<&str>) -> Result<()> {
        // The arguments are only used without `config`, for a kubeadm that is too old for a configuration file.
        let plan_args = [
            "--allow-experimental-upgrades",
            "--allow-release-candidate-upgrades",
            self.version,
        ];
        // `-f` is short for `--force`, with which kubeadm asks for no confirmation.
        let apply_args = [&["-f"], plan_args.as_slice()].concat();

        self.run_with_config_or_args(node, "upgrade plan", config, &plan_args)
            .await?;
        self.run_with_config_or_args(node, "upgrade diff", config, &[self.version])
            .await?;
        self.run_with_config_or_args(node, "upgrade apply", config, &apply_args)
            .await
    }

    /// Runs `kubeadm upgrade node`, which upgrades any node but the first control plane.
    async fn run_upgrade_node(&self, node: &Node, config: Option<&str>) -> Result<()> {
        // kubeadm reads the `ConfigMap`s of the kubelet and, if there is one, of kube-proxy. On a worker it uses the
        // kubelet's credentials, and fails if their permission to do so is not in effect yet.
        let condition = format!("{} may read kubeadm's configuration", node.name);
        let has_kube_proxy = self.context.kubeadm_overrides.has_kube_proxy();
        self.wait_for_effect(&condition, || check_can_read_config(node, has_kube_proxy))
            .await?;

        self.run_with_config_or_args(node, "upgrade node", config, &[])
            .await
    }

    /// Runs a command of `kubeadm upgrade`, either with the configuration file `config`, or, for an older kubeadm that has no
    /// such file, with `args_without_config`.
    async fn run_with_config_or_args(
        &self,
        node: &Node,
        command: &str,
        config: Option<&str>,
        args_without_config: &[&str],
    ) -> Result<()> {
        let kubeadm = KubeadmContext::new(self.context, self.cluster, self.stop)?.runner;
        if let Some(config) = config {
            kubeadm.run_with_config(node, command, config, &[]).await?;
        } else {
            kubeadm
                .run_without_config(node, command, args_without_config)
                .await?;
        }
        Ok(())
    }

    /// Restarts the node's kubelet in the new version, and waits until the node is Ready. With `drain`, the node is drained
    /// before and uncordoned afterwards.
    async fn upgrade_kubelet(&self, node: &Node) -> Result<()> {
        if self.drain {
            self.run_kubectl_script_for(node, DRAIN).await?;
        }

        self.install_kubelet_and_kubectl(node).await?;
        self.run_script(node, RESTART_KUBELET, &[], COMMAND_TIMEOUT)
            .await?;
        self.wait_for_new_kubelet(node).await?;

        if self.drain {
            self.run_kubectl_script_for(node, UNCORDON).await?;
        }
        Ok(())
    }

    /// Waits until the node's kubelet runs the new version, and the node and its static pods are Ready.
    async fn wait_for_new_kubelet(&self, node: &Node) -> Result<()> {
        let version_condition = format!("{}: kubelet runs {}", node.name, self.version);
        self.wait_for_effect(&version_condition, || self.check_kubelet_version(node))
            .await?;

        // A new kubelet may restart the static pods. Draining the next node needs the API server, which is one of
        // them.
        let ready_condition = format!("{} is Ready", node.name);
        self.wait_for_effect(&ready_condition, async || {
            Ok(self.cluster.check_node_settled(node).await?)
        })
        .await
    }

    async fn check_kubelet_version(&self, node: &Node) -> Result<(), NotYet> {
        let version = self.cluster.kubelet_version(node).await?;
        if self.installs_release && version != self.version {
            return Err(format!("it reports {version}").into());
        }
        Ok(())
    }

    /// Runs a script with a kubectl command about `node`, such as `drain`, on a control plane whose API server is ready. The
    /// script's arguments are a kubeconfig and the name of the Node object.
    async fn run_kubectl_script_for(&self, node: &Node, script: &str) -> Result<()> {
        let control_plane = self.cluster.wait_for_ready_control_plane(self.stop).await?;
        let object_name = retry_api_query(self.stop, async || {
            self.cluster.node_object_name(node).await
        })
        .await?;

        let args = [path::ADMIN_CONF, &object_name];
        self.run_script(control_plane, script, &args, DRAIN_TIMEOUT)
            .await
    }

    /// Runs a script in a node for at most `limit`, and gives up at once if the step is stopped.
    async fn run_script(
        &self,
        node: &Node,
        script: &str,
        args: &[&str],
        limit: Duration,
    ) -> Result<()> {
        tokio::select! {
            result = node.run_script(script, args, limit) => result?,
            () = self.stop.soft.cancelled() => return Err(StepError::Stopped),
        };
        Ok(())
    }

    /// Waits until `check` succeeds; `condition` says in words what is awaited. Returns at once if the upgrade is told not to
    /// wait (`--wait 0`).
    async fn wait_for_effect(
        &self,
        condition: &str,
        check: impl AsyncFn() -> Result<(), NotYet>,
    ) -> Result<()> {
        if !self.waits_for_effects() {
            return Ok(());
        }
        self.context
            .wait_until(condition, self.effect_timeout, self.stop, check)
            .await
    }
}

/// A build from a branch, such as `v1.36.3-5+abc`, counts as its release.
fn release_numbers(version: &str) -> Option<[u64; 3]> {
    let version = Version::parse(version.trim().trim_start_matches('v')).ok()?;
    Some([version.major, version.minor, version.patch])
}

/// Checks that the node's kubelet credentials may read the `ConfigMap`s that `kubeadm upgrade node` needs. The script prints `yes` for
/// each.
async fn check_can_read_config(node: &Node, has_kube_proxy: bool) -> Result<(), NotYet> {
    let mut config_maps = vec!["kubelet-config"];
    if has_kube_proxy {
        config_maps.push("kube-proxy");
    }
    let output = node
        .run_script(CAN_READ_CONFIG_MAPS, &config_maps, COMMAND_TIMEOUT)
        .await?;

    let readable_count = output.lines().filter(|line| *line == "yes").count();
    if readable_count >= config_maps.len() {
        Ok(())
    } else {
        Err(output.trim().into())
    }
}
