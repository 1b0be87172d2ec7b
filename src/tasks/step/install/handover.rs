//! What an installer learns about its nodes: environment variables, and the same values in an Ansible inventory.

use std::path::Path;
use std::{fs, io};

use serde_json::{Map, Value, json};
use tempfile::TempDir;

use super::ansible_guard::AnsibleGuard;
use super::kubeconfig::InstallerKubeconfig;
use crate::step::kubeadm_context::config_error;
use crate::step::{CaseContext, KubeadmContext, Result, StepError};
use joinder_cluster::Cluster;
use joinder_cluster::kubeadm::config::{IGNORED_PREFLIGHT_ERRORS, component_documents};
use joinder_cluster::node::{Node, Role};
use joinder_system::env;
use joinder_system::file::write_atomic;
use joinder_system::stop::Stop;

const SUDO_WRAPPER: &str = include_str!("sudo.sh");
/// Ansible's `kubernetes.core` and Terraform prefer these to `KUBECONFIG`.
const KUBECONFIG_VARIABLES: [&str; 2] = ["K8S_AUTH_KUBECONFIG", "KUBE_CONFIG_PATH"];
/// Those two and Helm prefer these to any kubeconfig.
const SERVER_VARIABLES: [&str; 3] = ["HELM_KUBEAPISERVER", "K8S_AUTH_HOST", "KUBE_HOST"];

pub(super) struct Handover {
    /// Includes the workflow's `env`.
    pub(super) env: Vec<(String, String)>,
    pub(super) kubeconfig: InstallerKubeconfig,
    pub(super) ansible_guard: AnsibleGuard,
    /// Holds the files that `env` names.
    dir: TempDir,
}

impl Handover {
    pub(super) async fn write(
        context: &CaseContext,
        cluster: &Cluster,
        stop: &Stop,
    ) -> Result<Self> {
        let kubeadm = KubeadmContext::new(context, cluster, stop)?;
        let first = cluster.first_node();
        let components = component_documents(&kubeadm.settings, kubeadm.version_rules(first))
            .map_err(|reason| config_error(&first.name, reason))?;

        Self::write_files(context, cluster, &components)
            .await
            .map_err(|error| {
                StepError::failed("cannot write the installer's temporary files", error)
            })
    }

    async fn write_files(
        context: &CaseContext,
        cluster: &Cluster,
        components: &str,
    ) -> io::Result<Self> {
        let dir = tempfile::tempdir()?;
        let mut handover = Self {
            env: context.env.clone(),
            kubeconfig: InstallerKubeconfig::write(dir.path(), cluster).await?,
            ansible_guard: AnsibleGuard::write(dir.path(), cluster)?,
            dir,
        };

        let mut variables = describe_cluster(context, cluster);
        let components_file =
            handover.write_file("components.yaml", &format!("---\n{components}"))?;
        variables.push(("CLUSTER_COMPONENT_CONFIG", components_file));
        let inventory = format!("{:#}\n", ansible_inventory(cluster, &variables));
        variables.push((
            "ANSIBLE_INVENTORY",
            handover.write_file("inventory.json", &inventory)?,
        ));
        for (name, value) in &variables {
            handover.set_default(name, value);
        }

        handover.replace_inherited_cluster(cluster);
        let plugins = handover.ansible_guard.directory.clone();
        handover.prepend_directory("ANSIBLE_VARS_PLUGINS", &plugins);
        handover.wrap_sudo()?;
        Ok(handover)
    }

    fn replace_inherited_cluster(&mut self, cluster: &Cluster) {
        let path = self.kubeconfig.path.display().to_string();
        self.set_default("KUBECONFIG", &path);

        let is_inherited = |name: &&str| env::var(name).is_some();
        for name in KUBECONFIG_VARIABLES.into_iter().filter(is_inherited) {
            self.set_default(name, &path);
        }
        for name in SERVER_VARIABLES.into_iter().filter(is_inherited) {
            self.set_default(name, &cluster.url_on_host());
        }
    }

    fn wrap_sudo(&mut self) -> io::Result<()> {
        let search_path = self.effective_value("PATH").unwrap_or_default();
        let mut directories = search_path.split(':').map(Path::new);
        if !directories.any(|directory| directory.join("sudo").is_file()) {
            return Ok(());
        }

        let bin = self.dir.path().join("bin");
        fs::create_dir(&bin)?;
        write_atomic(&bin.join("sudo"), SUDO_WRAPPER.as_bytes(), 0o755)?;
        self.prepend_directory("PATH", &bin);
        Ok(())
    }

    /// Returns the path as text.
    fn write_file(&self, name: &str, text: &str) -> io::Result<String> {
        let path = self.dir.path().join(name);
        fs::write(&path, text)?;
        Ok(path.display().to_string())
    }

    /// Of two values, the later one counts, so the workflow can override this.
    fn set_default(&mut self, name: &str, value: &str) {
        self.env.insert(0, (name.to_owned(), value.to_owned()));
    }

    fn prepend_directory(&mut self, name: &str, directory: &Path) {
        let mut directories = vec![directory.display().to_string()];
        directories.extend(self.effective_value(name));
        self.env.push((name.to_owned(), directories.join(":")));
    }

    fn effective_value(&self, name: &str) -> Option<String> {
        match self.env.iter().rfind(|(other, _)| other == name) {
            Some((_, value)) => Some(value.clone()),
            None => env::var(name),
        }
    }
}

fn describe_cluster(context: &CaseContext, cluster: &Cluster) -> Vec<(&'static str, String)> {
    let list = |role, describe: fn(&Node) -> String| {
        let words: Vec<String> = nodes_with_role(cluster, role).map(describe).collect();
        words.join(" ")
    };
    let name = |node: &Node| node.name.clone();
    let address = |node: &Node| node.address.to_string();
    let subnets = &context.topology.pod_subnets;
    let etcd = match &cluster.external_etcd {
        Some(external) => external.kubeadm_setting(),
        None => json!({"local": {"imageTag": cluster.etcd_tag}}),
    };

    vec![
        ("CLUSTER_NAME", cluster.name.clone()),
        ("CLUSTER_ENDPOINT", cluster.endpoint.clone()),
        ("CLUSTER_CONTROL_PLANES", list(Role::ControlPlane, name)),
        (
            "CLUSTER_CONTROL_PLANE_ADDRESSES",
            list(Role::ControlPlane, address),
        ),
        ("CLUSTER_WORKERS", list(Role::Worker, name)),
        ("CLUSTER_WORKER_ADDRESSES", list(Role::Worker, address)),
        ("CLUSTER_KUBERNETES_VERSION", cluster.kubernetes.clone()),
        (
            "CLUSTER_ETCD_IMAGE_TAG",
            cluster.etcd_tag.clone().unwrap_or_default(),
        ),
        ("CLUSTER_ETCD", etcd.to_string()),
        ("CLUSTER_POD_SUBNET", subnets.list_pods()),
        ("CLUSTER_SERVICE_SUBNET", subnets.list_services()),
        (
            "CLUSTER_IGNORED_PREFLIGHT_ERRORS",
            IGNORED_PREFLIGHT_ERRORS.join(","),
        ),
    ]
}

/// The groups also have the names that Kubespray uses.
fn ansible_inventory(cluster: &Cluster, env: &[(&str, String)]) -> Value {
    let mut vars = connection_variables();
    for (name, value) in env {
        vars[name.to_lowercase()] = json!(value);
    }

    json!({"all": {
        "vars": vars,
        "children": {
            "control_planes": {"hosts": inventory_hosts(cluster, Role::ControlPlane)},
            "workers": {"hosts": inventory_hosts(cluster, Role::Worker)},
            "kube_control_plane": {"children": {"control_planes": {}}},
            "kube_node": {"children": {"workers": {}}},
            "etcd": {"children": {"control_planes": {}}},
        },
    }})
}

fn connection_variables() -> Value {
    json!({"ansible_connection": "community.docker.docker", "ansible_user": "root"})
}

/// Each host repeats the connection, because a playbook's `group_vars` override those of the inventory.
fn inventory_hosts(cluster: &Cluster, role: Role) -> Map<String, Value> {
    let mut hosts = Map::new();
    for node in nodes_with_role(cluster, role) {
        let mut vars = connection_variables();
        vars["ip"] = json!(node.address);
        hosts.insert(node.name.clone(), vars);
    }
    hosts
}

fn nodes_with_role(cluster: &Cluster, role: Role) -> impl Iterator<Item = &Node> {
    cluster
        .nodes
        .iter()
        .map(AsRef::as_ref)
        .filter(move |node| node.role == role)
}
