//! What an installer learns about its nodes: environment variables, and the same values in an Ansible inventory.

use std::{fs, io};

use serde_json::json;

use super::ansible_guard::AnsibleGuard;
use super::inventory::{AnsibleConnection, Inventory, InventorySettings};
use super::ssh::{SSH_USER, SshAccess};
use crate::step::command_env::CommandEnv;
use crate::step::command_kubeconfig::CommandKubeconfig;
use crate::step::kubeadm_context::config_error;
use crate::step::watched_command::{has_file, running_nodes};
use crate::step::{CaseContext, KubeadmContext, Result, StepError};
use joinder_agent::kubeadm_watch::INSTALLER_IMAGE_MARKER;
use joinder_cluster::Cluster;
use joinder_cluster::kubeadm::config::{IGNORED_PREFLIGHT_ERRORS, component_documents};
use joinder_cluster::node::{Node, Role};
use joinder_system::stop::Stop;

const SSH_WRAPPER: &str = include_str!("ssh.sh");

pub(super) struct Handover {
    pub(super) env: CommandEnv,
    pub(super) kubeconfig: CommandKubeconfig,
    pub(super) ansible_guard: AnsibleGuard,
    pub(super) has_installer_image: bool,
}

impl Handover {
    pub(super) async fn write(
        context: &CaseContext,
        cluster: &Cluster,
        settings: &InventorySettings<'_>,
        stop: &Stop,
    ) -> Result<Self> {
        let kubeadm = KubeadmContext::new(context, cluster, stop)?;
        let first = cluster.first_node();
        let components = component_documents(&kubeadm.settings, kubeadm.version_rules(first))
            .map_err(|reason| config_error(&first.name, reason))?;

        let ssh = open_ssh_if_possible(cluster).await?;
        if ssh.is_none() && settings.connection == AnsibleConnection::Ssh {
            return Err(StepError::Failed(
                "these nodes have no SSH server; set `forInstaller: true` in `cluster`".to_owned(),
            ));
        }

        Self::write_files(context, cluster, settings, ssh, &components)
            .await
            .map_err(|error| {
                StepError::failed("cannot write the installer's temporary files", error)
            })
    }

    async fn write_files(
        context: &CaseContext,
        cluster: &Cluster,
        settings: &InventorySettings<'_>,
        ssh: Option<SshAccess>,
        components: &str,
    ) -> io::Result<Self> {
        let mut env = CommandEnv::new(context)?;
        let kubeconfig = CommandKubeconfig::write(env.dir(), context).await?;
        env.use_kubeconfig(&kubeconfig.path, context);
        let ansible_guard = AnsibleGuard::write(env.dir(), cluster)?;
        env.prepend_directory("ANSIBLE_VARS_PLUGINS", &ansible_guard.directory);

        let mut variables = describe_cluster(context, cluster);
        let components_file = env.dir().join("components.yaml");
        fs::write(&components_file, format!("---\n{components}"))?;
        variables.push((
            "CLUSTER_COMPONENT_CONFIG",
            components_file.display().to_string(),
        ));

        let ssh = ssh.map(|ssh| ssh.write_files(env.dir())).transpose()?;
        if let Some(ssh) = &ssh {
            variables.push(("CLUSTER_SSH_USER", SSH_USER.to_owned()));
            variables.push(("CLUSTER_SSH_KEY", ssh.key.display().to_string()));
            variables.push(("CLUSTER_SSH_CONFIG", ssh.config.display().to_string()));
            for name in ["ssh", "scp", "sftp"] {
                env.wrap_command(name, SSH_WRAPPER)?;
            }
        }

        let inventory = Inventory {
            settings,
            topology: &context.topology,
            cluster,
            ssh: ssh.as_ref(),
        };
        let inventory_path = inventory.write(env.dir(), &variables)?;
        variables.push(("ANSIBLE_INVENTORY", inventory_path.display().to_string()));
        for (name, value) in &variables {
            env.set_default(name, value);
        }

        Ok(Self {
            env,
            kubeconfig,
            ansible_guard,
            has_installer_image: ssh.is_some(),
        })
    }
}

/// Only the image for installers has a server.
async fn open_ssh_if_possible(cluster: &Cluster) -> Result<Option<SshAccess>> {
    let mut nodes = Vec::new();
    for node in running_nodes(cluster).await? {
        if has_file(node, INSTALLER_IMAGE_MARKER).await? {
            nodes.push(node);
        }
    }
    if nodes.is_empty() {
        return Ok(None);
    }
    Ok(Some(SshAccess::open(cluster, &nodes).await?))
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

fn nodes_with_role(cluster: &Cluster, role: Role) -> impl Iterator<Item = &Node> {
    cluster
        .nodes
        .iter()
        .map(AsRef::as_ref)
        .filter(move |node| node.role == role)
}
