//! Finds the existing clusters, only by labels.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use thiserror::Error;

use super::load_balancer::LoadBalancer;
use super::running::{Absent, Cluster, CreateError, Secrets, etcd_tag};
use super::topology::{Settings, Topology};
use crate::cluster::node::{Node, NodeError, Role, path};
use crate::engine::ownership::owner_liveness;
use crate::engine::{Container, Runtime, RuntimeError, label};
use crate::sys::owner::Liveness;

/// The role label of a load balancer, as in kind and kinder.
pub(super) const LOAD_BALANCER: &str = "external-load-balancer";

/// The role label of an external etcd, as in kinder.
pub(super) const EXTERNAL_ETCD: &str = "external-etcd";

/// An existing cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// Its name.
    pub name: String,
    /// The run that made it.
    pub run: String,
    /// The process that it is removed with, if any.
    pub owner: Option<String>,
    /// Its node containers by index, control planes first.
    pub nodes: Vec<Container>,
    /// Its load balancer.
    pub load_balancer: Option<Container>,
    /// Its external etcd.
    pub external_etcd: Option<Container>,
}

/// Who made an object with these labels.
fn describe_maker(labels: &label::Labels, containers: &[Container]) -> String {
    let Some(run) = labels.get(label::RUN) else {
        return "not made by joinder".to_owned();
    };
    match owner_liveness(labels, containers) {
        Some(Liveness::Running) => format!(
            "run {run} of a joinder that still runs ({})",
            labels[label::OWNER]
        ),
        Some(Liveness::Ended) => {
            format!("left behind by run {run}, whose process is gone (`joinder gc` removes it)")
        }
        Some(Liveness::Unknown(why)) => {
            format!("run {run} of a joinder that may still run ({why})")
        }
        None => format!("made by run {run}"),
    }
}

/// Why a cluster cannot be used.
#[derive(Debug, Error)]
pub enum InventoryError {
    /// No cluster has this name.
    #[error("no cluster {name:?}{}", if others.is_empty() { "; there are no clusters".to_owned() } else { format!("; there are: {}", others.join(", ")) })]
    NoSuch {
        /// The name.
        name: String,
        /// The existing ones.
        others: Vec<String>,
    },
    /// None of its nodes runs.
    #[error("cluster {name:?} has no running control plane or etcd node: {states}")]
    Down {
        /// The name.
        name: String,
        /// The states of its nodes.
        states: String,
    },
    /// The engine reported an error.
    #[error(transparent)]
    Engine(#[from] RuntimeError),
    /// A node did not answer.
    #[error(transparent)]
    Node(#[from] NodeError),
}

/// All clusters, sorted by name.
///
/// # Errors
/// The engine's.
pub async fn clusters(runtime: &dyn Runtime) -> Result<Vec<Found>, RuntimeError> {
    let mut found: BTreeMap<String, Found> = BTreeMap::new();
    for container in runtime.containers(&[label::CLUSTER.to_owned()]).await? {
        let labels = &container.labels;
        let text = |key: &str| labels.get(key).cloned().unwrap_or_default();
        let name = text(label::CLUSTER);
        let entry = found.entry(name.clone()).or_insert_with(|| Found {
            name,
            run: text(label::RUN),
            owner: labels.get(label::OWNER).cloned(),
            nodes: Vec::new(),
            load_balancer: None,
            external_etcd: None,
        });
        match text(label::ROLE).as_str() {
            role if Role::of(role).is_some() => entry.nodes.push(container),
            LOAD_BALANCER => entry.load_balancer = Some(container),
            EXTERNAL_ETCD => entry.external_etcd = Some(container),
            _ => {}
        }
    }
    for entry in found.values_mut() {
        entry.nodes.sort_by_key(index);
    }
    Ok(found.into_values().collect())
}

/// One cluster by name.
///
/// # Errors
/// [`InventoryError::NoSuch`] with the names of the existing clusters.
pub async fn find(runtime: &dyn Runtime, name: &str) -> Result<Found, InventoryError> {
    let all = clusters(runtime).await?;
    let others = all.iter().map(|c| c.name.clone()).collect();
    all.into_iter()
        .find(|c| c.name == name)
        .ok_or_else(|| InventoryError::NoSuch {
            name: name.to_owned(),
            others,
        })
}

/// Connects to the running nodes of an existing cluster; the others are listed in [`Cluster::absent`].
///
/// # Errors
/// [`InventoryError`].
pub async fn attach(
    runtime: &Arc<dyn Runtime>,
    name: &str,
    limit: Duration,
) -> Result<Cluster, InventoryError> {
    let found = find(runtime.as_ref(), name).await?;
    let (mut nodes, mut absent) = (Vec::new(), Vec::new());
    for container in &found.nodes {
        let node = if container.state == "running" {
            node_of(runtime, container, limit).await?
        } else {
            None
        };
        let state = if container.state == "running" {
            "without an address"
        } else {
            container.state.as_str()
        };
        match node {
            Some(node) => nodes.push(Arc::new(node)),
            None => absent.push(Absent {
                name: container.name.clone(),
                role: role_of(container),
                index: index(container),
                state: state.to_owned(),
            }),
        }
    }
    if nodes.first().is_none_or(|n| !n.role.has_member()) {
        let states: Vec<String> = found
            .nodes
            .iter()
            .map(|n| format!("{} {}", n.name, n.state))
            .collect();
        return Err(InventoryError::Down {
            name: name.to_owned(),
            states: states.join(", "),
        });
    }
    let mut front = runtime.container(&nodes[0].name).await?;
    let mut load_balancer = None;
    if let Some(container) = found.load_balancer {
        let whole = runtime.container(&container.name).await?;
        if whole.address.is_some() {
            front = whole;
        }
        load_balancer = Some(Arc::new(LoadBalancer::existing(
            container.name,
            runtime.clone(),
        )));
    }
    let endpoint = format!(
        "{}:{}",
        front.address.unwrap_or(nodes[0].address),
        path::API_PORT
    );
    let kubernetes = match nodes[0].role {
        Role::Etcd => String::new(),
        _ => String::from_utf8_lossy(&nodes[0].read(path::VERSION).await.unwrap_or_default())
            .trim()
            .to_owned(),
    };
    let image = runtime.image(&found.nodes[0].image).await?;
    let etcd_tag = image.and_then(|image| {
        image
            .labels
            .get(label::ETCD)
            .map(|version| etcd_tag(version))
    });
    let mut external_etcd = None;
    if let Some(container) = &found.external_etcd {
        let address = runtime.container(&container.name).await?.address;
        external_etcd = address.map(|address| format!("http://{address}:{}", path::CLIENT_PORT));
    }
    Ok(Cluster {
        name: found.name,
        nodes,
        endpoint,
        host_port: front.ports.get(&path::API_PORT).copied().unwrap_or(0),
        kubernetes,
        skew: BTreeMap::new(),
        etcd_tag,
        kubeadm: Settings::default(),
        // they are not stored: a later join makes new ones with kubeadm
        secrets: Secrets::default(),
        starts: Arc::default(),
        absent,
        pod_ranges: BTreeMap::new(),
        load_balancer,
        external_etcd,
    })
}

/// Refuses names that are taken by an existing cluster, network or container. Docker before 25 would create a second network
/// of the same name, and then refuse to use either.
///
/// # Errors
/// [`CreateError::Taken`] with who made it.
pub async fn refuse_taken(topology: &Topology, runtime: &dyn Runtime) -> Result<(), CreateError> {
    let name = topology.name.as_str();
    let containers = runtime
        .containers(&[format!("{}={name}", label::CLUSTER)])
        .await?;
    if let Some(container) = containers.first() {
        let owner = describe_maker(&container.labels, &containers);
        let help = format!("choose another --name, or `joinder delete cluster --name {name}`");
        return Err(CreateError::Taken(format!(
            "cluster {name:?} already exists, {owner}: {help}"
        )));
    }
    if let Some(network) = runtime
        .networks(&[])
        .await?
        .into_iter()
        .find(|n| n.name == name)
    {
        let owner = describe_maker(&network.labels, &containers);
        return Err(CreateError::Taken(format!(
            "a network {name:?} already exists, {owner}: choose another --name"
        )));
    }
    let balancer = topology.load_balancer_name();
    let etcd = topology
        .extras
        .external_etcd
        .as_ref()
        .map(|_| topology.external_etcd_name());
    let ours = |name: &str| {
        etcd.as_deref() == Some(name)
            || topology.nodes.iter().any(|n| n.name == name)
            || (topology.load_balancer && balancer == name)
    };
    if let Some(Container { name, image, .. }) = runtime
        .containers(&[])
        .await?
        .into_iter()
        .find(|c| ours(&c.name))
    {
        let help = "choose another --name, or remove it";
        return Err(CreateError::Taken(format!(
            "container {name} already exists, made from {image} and not by joinder: {help}"
        )));
    }
    Ok(())
}

/// Connects to a running node container; `None` if it has no address, or no longer has one.
pub(super) async fn node_of(
    runtime: &Arc<dyn Runtime>,
    container: &Container,
    limit: Duration,
) -> Result<Option<Node>, InventoryError> {
    let role = role_of(container);
    let whole = runtime.container(&container.name).await?;
    let Some(address) = whole.address else {
        return Ok(None);
    };
    Ok(Some(
        Node::attach(
            whole.name.clone(),
            role,
            index(&whole),
            address,
            runtime,
            limit,
        )
        .await?,
    ))
}

/// The role in its label; default: control plane.
pub(super) fn role_of(container: &Container) -> Role {
    container
        .labels
        .get(label::ROLE)
        .and_then(|role| Role::of(role))
        .unwrap_or(Role::ControlPlane)
}

pub(super) fn index(container: &Container) -> u8 {
    container
        .labels
        .get(label::INDEX)
        .and_then(|i| i.parse().ok())
        .unwrap_or(u8::MAX)
}
