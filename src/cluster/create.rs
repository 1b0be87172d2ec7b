//! Creates a cluster: first the network, then all nodes in parallel.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;

use futures_util::future::OptionFuture;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use super::load_balancer::LoadBalancer;
use super::pod_routes::pod_network;
use super::pod_subnet::PodRanges;
use super::running::{Cluster, CreateError, Secrets, etcd_tag};
use super::topology::{Images, NodePlace, Topology};
use super::{etcd_only, network, skew};
use crate::agent::pki::Authority;
use crate::cluster::node::{self, Node, NodeError, NodePlan, Overrides, Role, path};
use crate::engine::api::Subnet;
use crate::engine::label::{self, Labels, Lifetime};
use crate::engine::{ContainerSpec, Fault, Runtime};
use crate::event::{Event, Work};
use crate::state::Bus;
use crate::sys::clock::Stamp;
use crate::sys::stop::Stop;

/// A port that was free can be taken before the container starts; then another one is tried.
const PORT_TRIES: usize = 5;

/// How to create a cluster.
pub struct Creation<'a> {
    /// Its nodes with their names and addresses.
    pub topology: &'a Topology,
    /// The images.
    pub images: &'a Images,
    /// Custom binaries.
    pub overrides: &'a Overrides,
    /// The run that everything is labelled with.
    pub run: &'a str,
    /// Is it removed when this process ends?
    pub lifetime: Lifetime,
    /// The file for its kubeconfig, which is removed with the cluster.
    pub kubeconfig: Option<&'a Path>,
    /// The engine.
    pub runtime: &'a Arc<dyn Runtime>,
    /// Receives the events.
    pub events: &'a Bus,
    /// A soft stop ends the creation early.
    pub stop: &'a Stop,
}

impl Creation<'_> {
    /// The labels of everything that is made.
    pub(super) fn labels(&self) -> Labels {
        let mut labels = label::common(self.run, &self.topology.name, self.lifetime);
        if let Some(file) = self
            .kubeconfig
            .and_then(|file| std::path::absolute(file).ok())
        {
            labels.insert(label::KUBECONFIG.into(), file.display().to_string());
        }
        labels
    }

    /// Aborts the command if the running program cannot be the agent of the nodes.
    async fn check_linking(&self) -> Result<(), NodeError> {
        if node::IS_STATIC || self.overrides.joinder.is_some() {
            return Ok(());
        }

        let result = node::check_agent_starts(
            self.runtime.as_ref(),
            &self.images.node,
            self.overrides,
            self.labels(),
            &self.stop.soft,
        )
        .await;
        if let Err(NodeError::Linking(error)) = &result {
            self.stop.abort.request(error);
        }
        result
    }
}

/// Makes the network, then nodes and load balancer in parallel.
///
/// # Errors
/// The first error, after all other work has ended, so that nothing is created after the return.
pub async fn create(creation: &Creation<'_>) -> Result<Cluster, CreateError> {
    let Creation {
        topology,
        images,
        runtime,
        events,
        ..
    } = *creation;
    let began = Stamp::now();
    super::inventory::refuse_taken(topology, runtime.as_ref()).await?;
    creation.check_linking().await?;
    let labels = creation.labels();
    let secrets = Secrets::random()?;
    let subnet = network::create(
        runtime.as_ref(),
        &topology.name,
        topology.subnet,
        label::with_role(labels.clone(), "network"),
    )
    .await?;
    let authority = topology
        .etcd
        .as_ref()
        .map(|_| etcd_only::authority(&topology.name))
        .transpose()?;
    let pod_ranges = topology.pod_ranges(Some(subnet), &PodRanges::new())?;
    let maker = Maker {
        creation,
        labels: &labels,
        subnet,
        pod_ranges: &pod_ranges,
        authority: authority.as_ref(),
        role: None,
    };

    let ports = free_ports(topology.nodes.len() + 1).await?;
    let mut making = JoinSet::new();
    for (place, port) in topology.nodes.iter().zip(&ports) {
        making.spawn(maker.node(place, *port)?);
    }
    let balancer = topology
        .load_balancer
        .then(|| maker.load_balancer(ports[topology.nodes.len()]));
    let etcd = topology
        .extras
        .external_etcd
        .as_ref()
        .map(|image| maker.external_etcd(image));
    let (balancer, etcd, made) = tokio::join!(
        OptionFuture::from(balancer),
        OptionFuture::from(etcd),
        making.join_all()
    );
    let mut nodes = made.into_iter().collect::<Result<Vec<_>, _>>()?;
    let balancer = balancer.transpose()?;
    let external_etcd = etcd.transpose()?;
    nodes.sort_by_key(|(node, _)| node.index);
    let first = nodes
        .first()
        .map(|(node, port)| (node.address, *port))
        .ok_or(CreateError::Stopped)?;
    let (address, host_port) = balancer.as_ref().map_or(first, |(_, port)| {
        (Topology::load_balancer_address(subnet), *port)
    });
    let nodes: Vec<Arc<Node>> = nodes.into_iter().map(|(node, _)| Arc::new(node)).collect();
    let kubernetes = match &images.kubernetes {
        Some(version) => version.clone(),
        None if topology.etcd.is_some() => String::new(),
        None => String::from_utf8_lossy(&nodes[0].read(path::VERSION).await?)
            .trim()
            .to_owned(),
    };
    events.worked(Work::CreateNodes, &topology.name, began);
    Ok(Cluster {
        name: topology.name.clone(),
        nodes,
        endpoint: format!("{address}:{}", path::API_PORT),
        host_port,
        kubernetes,
        skew: of_their_own(&topology.nodes),
        etcd_tag: images.etcd.as_deref().map(etcd_tag),
        kubeadm: topology.kubeadm.clone(),
        secrets,
        starts: Arc::default(),
        absent: Vec::new(),
        pod_ranges,
        load_balancer: balancer.map(|(balancer, _)| Arc::new(balancer)),
        external_etcd,
    })
}

/// Nodes with their own versions.
pub(super) fn of_their_own(places: &[NodePlace]) -> BTreeMap<String, String> {
    places
        .iter()
        .filter_map(|place| Some((place.name.clone(), place.version.clone()?)))
        .collect()
}

/// A node and its port on the host.
type Made = Result<(Node, u16), CreateError>;

pub(super) struct Maker<'a> {
    pub(super) creation: &'a Creation<'a>,
    pub(super) labels: &'a Labels,
    pub(super) subnet: Subnet,
    pub(super) pod_ranges: &'a PodRanges,
    /// Signs certificates if the cluster is etcd alone.
    pub(super) authority: Option<&'a Authority>,
    /// The role in the label, for nodes that do not belong to the cluster. Default: the node's own.
    pub(super) role: Option<&'static str>,
}

impl Maker<'_> {
    /// The work of making one node. It owns all that it needs, so that nodes are made in parallel.
    ///
    /// # Errors
    /// If no certificate can be signed for the node.
    pub(super) fn node(
        &self,
        place: &NodePlace,
        mut port: u16,
    ) -> Result<impl Future<Output = Made> + Send + use<>, CreateError> {
        let Creation {
            topology,
            images,
            overrides,
            runtime,
            events,
            stop,
            ..
        } = *self.creation;
        let mut labels = self.labels_of(self.role.unwrap_or(place.role.as_str()));
        labels.insert(label::INDEX.into(), place.index.to_string());
        let nodes: Vec<_> = topology
            .nodes
            .iter()
            .map(|node| (node.index, node.address(self.subnet)))
            .collect();
        let address = place.address(self.subnet);
        let mut plan = NodePlan {
            name: place.name.clone(),
            role: place.role,
            index: place.index,
            address,
            gateway: self.subnet.host(1),
            pods: pod_network(place.index, &nodes, self.pod_ranges),
            container: ContainerSpec {
                name: place.name.clone(),
                image: images.node.clone(),
                labels,
                env: vec!["container=docker".into()],
                binds: topology.extras.binds.clone(),
                network: Some((topology.name.clone(), address)),
                ..ContainerSpec::default()
            },
            overrides: overrides.clone(),
            files: self
                .authority
                .map(|authority| etcd_only::files(authority, &place.name, address))
                .transpose()?
                .unwrap_or_default(),
        };
        let other = place
            .version
            .as_ref()
            .and_then(|version| Some((images.others.get(version)?.clone(), version.clone())));
        let labels = self.labels.clone();
        let (runtime, events, stop) = (runtime.clone(), events.clone(), stop.soft.clone());
        let abort = self.creation.stop.abort.clone();
        Ok(async move {
            let began = Stamp::now();
            let mut tries = 0;
            let _programs = match &other {
                Some((image, version)) => {
                    Some(skew::take(image, version, &labels, &mut plan, runtime.as_ref()).await?)
                }
                None => None,
            };
            loop {
                if plan.role != Role::Etcd {
                    plan.container.ports = [(path::API_PORT, port)].into();
                }
                // stop only between calls: the engine would finish a call that is dropped, and create the container
                if stop.is_cancelled() {
                    return Err(CreateError::Stopped);
                }
                match Node::create(&plan, &runtime).await {
                    Ok(()) => break,
                    Err(e) => {
                        port =
                            other_port(e.into(), &mut tries, &plan.name, runtime.as_ref()).await?
                    }
                }
            }
            let up = Stamp::now();
            events.worked(Work::CreateNode, &plan.name, began);
            let booted = Node::boot(&plan, &runtime, &stop).await;
            if let Err(NodeError::Clock(mismatch)) = &booted {
                abort.request(mismatch);
            }
            let node = booted?;
            events.worked(Work::Boot, &plan.name, up);
            events.publish(Event::NodeUp {
                node: plan.name,
                address,
                role: Some(plan.role),
            });
            Ok((node, port))
        })
    }

    /// The labels of a container.
    fn labels_of(&self, role: &str) -> Labels {
        let labels = label::with_role(self.labels.clone(), role);
        let Topology { name, extras, .. } = self.creation.topology;
        if extras.compat {
            label::with_kinds(labels, name, role)
        } else {
            labels
        }
    }

    /// Creates an external etcd: one member without certificates, as kinder does; returns its URL.
    async fn external_etcd(&self, image: &str) -> Result<String, CreateError> {
        let Creation {
            topology, runtime, ..
        } = *self.creation;
        let (name, address) = (
            topology.external_etcd_name(),
            Topology::external_etcd_address(self.subnet),
        );
        let url = format!("http://{address}:{}", path::CLIENT_PORT);
        let flags = [
            format!("--name={name}"),
            format!("--data-dir={}", path::ETCD_DATA),
            format!("--advertise-client-urls={url}"),
            format!("--listen-client-urls=http://0.0.0.0:{}", path::CLIENT_PORT),
        ];
        let spec = ContainerSpec {
            name: name.clone(),
            image: image.to_owned(),
            entrypoint: vec![path::ETCD_PROGRAM.into()],
            cmd: flags.into(),
            labels: self.labels_of(super::inventory::EXTERNAL_ETCD),
            volumes: vec![path::ETCD_DATA.into()],
            network: Some((topology.name.clone(), address)),
            stop_signal: Some("SIGTERM".into()),
            ..ContainerSpec::default()
        };
        runtime.create(&spec).await?;
        runtime.start(&name).await?;
        Ok(url)
    }

    async fn load_balancer(&self, mut port: u16) -> Result<(LoadBalancer, u16), CreateError> {
        let Creation {
            topology,
            images,
            overrides,
            runtime,
            ..
        } = *self.creation;
        let name = topology.load_balancer_name();
        let address: Ipv4Addr = Topology::load_balancer_address(self.subnet);
        let mut tries = 0;
        loop {
            let spec = ContainerSpec {
                name: name.clone(),
                image: images.node.clone(),
                labels: self.labels_of(super::inventory::LOAD_BALANCER),
                network: Some((topology.name.clone(), address)),
                ports: [(path::API_PORT, port)].into(),
                ..ContainerSpec::default()
            };
            match LoadBalancer::create(spec, overrides, runtime).await {
                Ok(balancer) => return Ok((balancer, port)),
                Err(e) => port = other_port(e.into(), &mut tries, &name, runtime.as_ref()).await?,
            }
        }
    }
}

/// If a container could not start because its port was taken, removes it and returns another port.
async fn other_port(
    error: CreateError,
    tries: &mut usize,
    name: &str,
    runtime: &dyn Runtime,
) -> Result<u16, CreateError> {
    match &error {
        CreateError::Node(NodeError::Engine(e)) | CreateError::Engine(e)
            if e.is(Fault::PortTaken) && *tries < PORT_TRIES =>
        {
            *tries += 1;
            runtime.remove(name).await?;
            Ok(free_ports(1).await?[0])
        }
        _ => Err(error),
    }
}

/// Finds N free ports on 127.0.0.1. They are written into containers and survive restarts. All are held until the last one
/// is found: a port that was released could be found twice.
pub(super) async fn free_ports(count: usize) -> std::io::Result<Vec<u16>> {
    let mut held = Vec::new();
    for _ in 0..count {
        held.push(TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?);
    }
    held.iter()
        .map(|listener| Ok(listener.local_addr()?.port()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn no_port_is_given_twice() {
        let ports = free_ports(500).await.expect("there are more");
        assert_eq!(
            ports
                .iter()
                .collect::<std::collections::BTreeSet<_>>()
                .len(),
            500
        );
    }
}
