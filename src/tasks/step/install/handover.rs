//! What an installer learns about its nodes: environment variables, and the same values in an Ansible inventory.

use std::fs;
use std::path::Path;

use serde_json::{Map, Value, json};
use tempfile::TempDir;

use crate::step::kubeadm_context::config_error;
use crate::step::{CaseContext, KubeadmContext, Result, StepError};
use joinder_cluster::Cluster;
use joinder_cluster::kubeadm::config::{IGNORED_PREFLIGHT_ERRORS, component_documents};
use joinder_cluster::node::{Node, Role};
use joinder_system::stop::Stop;

pub(super) struct Handover {
    pub(super) env: Vec<(String, String)>,
    /// Holds the files that `env` names.
    _dir: TempDir,
}

impl Handover {
    pub(super) fn write(context: &CaseContext, cluster: &Cluster, stop: &Stop) -> Result<Self> {
        let dir = tempfile::tempdir()
            .map_err(|error| StepError::failed("cannot create a temporary directory", error))?;
        let mut env = describe_cluster(context, cluster);

        let kubeadm = KubeadmContext::new(context, cluster, stop)?;
        let first = cluster.first_node();
        let components = component_documents(&kubeadm.settings, kubeadm.version_rules(first))
            .map_err(|reason| config_error(&first.name, reason))?;
        let components_file = write_file(
            &dir.path().join("components.yaml"),
            &format!("---\n{components}"),
        )?;
        env.push(("CLUSTER_COMPONENT_CONFIG", components_file));

        let inventory = format!("{:#}\n", ansible_inventory(cluster, &env));
        env.push((
            "ANSIBLE_INVENTORY",
            write_file(&dir.path().join("inventory.json"), &inventory)?,
        ));

        let env = env
            .into_iter()
            .map(|(name, value)| (name.to_owned(), value));
        Ok(Self {
            env: env.collect(),
            _dir: dir,
        })
    }
}

/// Returns the path as text.
fn write_file(path: &Path, text: &str) -> Result<String> {
    let name = path.display().to_string();
    fs::write(path, text)
        .map_err(|error| StepError::failed(format!("cannot write {name}"), error))?;
    Ok(name)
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
    let mut vars = json!({"ansible_connection": "community.docker.docker", "ansible_user": "root"});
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

fn inventory_hosts(cluster: &Cluster, role: Role) -> Map<String, Value> {
    nodes_with_role(cluster, role)
        .map(|node| (node.name.clone(), json!({"ip": node.address})))
        .collect()
}

fn nodes_with_role(cluster: &Cluster, role: Role) -> impl Iterator<Item = &Node> {
    cluster
        .nodes
        .iter()
        .map(AsRef::as_ref)
        .filter(move |node| node.role == role)
}
