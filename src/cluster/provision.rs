//! Creates and starts containers in a cluster's network: nodes, the load balancer, an external etcd.

use std::net::Ipv4Addr;
use std::sync::Arc;

use tokio::task::JoinSet;

use super::create_options::CreateOptions;
use super::etcd_only;
use super::host_port::HostPort;
use super::inventory::{EXTERNAL_ETCD_ROLE, LOAD_BALANCER_ROLE, external_etcd_url};
use super::load_balancer::LoadBalancer;
use super::node::{Node, NodeError, NodePlan, Role, path};
use super::pod_routes::{NodeAddresses, pod_network};
use super::pod_subnet::PodRanges;
use super::running::CreateError;
use super::skew::SkewedImage;
use super::topology::{PlannedNode, Topology};
use crate::agent::pki::Authority;
use crate::engine::api::Subnet;
use crate::engine::label::{self, Labels};
use crate::engine::{ContainerEngine, ContainerSpec};
use crate::event::{Event, Operation};
use crate::state::Bus;
use crate::sys::clock::Stamp;
use crate::sys::stop::Stop;

pub(super) struct StartedNode {
    pub(super) node: Arc<Node>,
    pub(super) host_port: u16,
}

pub(super) struct StartedLoadBalancer {
    pub(super) load_balancer: Arc<LoadBalancer>,
    pub(super) address: Ipv4Addr,
    pub(super) host_port: u16,
}

pub(super) type NodeTasks = JoinSet<Result<StartedNode, CreateError>>;

/// Creates containers in an existing network.
pub(super) struct Provisioner<'a> {
    options: &'a CreateOptions<'a>,
    labels: Labels,
    subnet: Subnet,
    pod_ranges: &'a PodRanges,
    etcd_authority: Option<Authority>,
    role_label: Option<&'static str>,
}

impl<'a> Provisioner<'a> {
    pub(super) fn new(
        options: &'a CreateOptions<'a>,
        subnet: Subnet,
        pod_ranges: &'a PodRanges,
    ) -> Self {
        Self {
            options,
            labels: options.labels(),
            subnet,
            pod_ranges,
            etcd_authority: None,
            role_label: None,
        }
    }

    /// With an authority, nodes get certificates for etcd from it.
    pub(super) fn with_etcd_authority(self, etcd_authority: Option<Authority>) -> Self {
        Self {
            etcd_authority,
            ..self
        }
    }

    /// Labels nodes with this role instead of their real one, so that they do not count as nodes of the cluster.
    pub(super) fn with_role_label(self, role: &'static str) -> Self {
        Self {
            role_label: Some(role),
            ..self
        }
    }

    /// Begins to create these nodes in parallel; [`join_nodes`] waits for them.
    pub(super) fn spawn_nodes(
        &self,
        nodes: &[PlannedNode],
        host_ports: &[u16],
    ) -> Result<NodeTasks, CreateError> {
        let mut tasks = JoinSet::new();
        for (node, host_port) in nodes.iter().zip(host_ports) {
            tasks.spawn(self.node_job(node, *host_port)?.run());
        }
        Ok(tasks)
    }

    pub(super) async fn create_node(
        &self,
        node: &PlannedNode,
        host_port: u16,
    ) -> Result<StartedNode, CreateError> {
        self.node_job(node, host_port)?.run().await
    }

    fn node_job(&self, node: &PlannedNode, host_port: u16) -> Result<NodeJob, CreateError> {
        Ok(NodeJob {
            plan: self.plan_node(node)?,
            host_port: HostPort::new(host_port),
            skewed_image: SkewedImage::for_node(node, self.options.images),
            cluster_labels: self.labels.clone(),
            runtime: self.options.runtime.clone(),
            events: self.options.events.clone(),
            stop: self.options.stop.clone(),
        })
    }

    fn plan_node(&self, node: &PlannedNode) -> Result<NodePlan, CreateError> {
        let address = node.address(self.subnet);
        let files = match &self.etcd_authority {
            Some(authority) => etcd_only::issue_certificates(authority, &node.name, address)?,
            None => Vec::new(),
        };

        Ok(NodePlan {
            name: node.name.clone(),
            role: node.role,
            index: node.index,
            address,
            gateway: self.subnet.address(1),
            pods: pod_network(node.index, &self.node_addresses(), self.pod_ranges),
            container: self.node_container(node),
            overrides: self.options.overrides.clone(),
            files,
        })
    }

    fn node_addresses(&self) -> NodeAddresses {
        self.options
            .topology
            .nodes
            .iter()
            .map(|node| (node.index, node.address(self.subnet)))
            .collect()
    }

    fn node_container(&self, node: &PlannedNode) -> ContainerSpec {
        let topology = self.options.topology;
        let mut labels = self.container_labels(self.role_label.unwrap_or(node.role.as_str()));
        labels.insert(label::INDEX.into(), node.index.to_string());

        ContainerSpec {
            name: node.name.clone(),
            image: self.options.images.node.clone(),
            labels,
            env: vec!["container=docker".into()],
            binds: topology.kinder.binds.clone(),
            network: Some((topology.name.clone(), node.address(self.subnet))),
            ..ContainerSpec::default()
        }
    }

    fn container_labels(&self, role: &str) -> Labels {
        let topology = self.options.topology;
        let labels = label::with_role(self.labels.clone(), role);
        if topology.kinder.add_kind_labels {
            label::with_kind_labels(labels, &topology.name, role)
        } else {
            labels
        }
    }

    /// Creates one member without certificates, as kinder does; returns its URL.
    pub(super) async fn create_external_etcd(&self, image: &str) -> Result<String, CreateError> {
        let topology = self.options.topology;
        let name = topology.external_etcd_name();
        let address = Topology::external_etcd_address(self.subnet);
        let url = external_etcd_url(address);

        let spec = ContainerSpec {
            name: name.clone(),
            image: image.to_owned(),
            entrypoint: vec![path::ETCD_PROGRAM.into()],
            cmd: vec![
                format!("--name={name}"),
                format!("--data-dir={}", path::ETCD_DATA),
                format!("--advertise-client-urls={url}"),
                format!(
                    "--listen-client-urls=http://0.0.0.0:{}",
                    path::ETCD_CLIENT_PORT
                ),
            ],
            labels: self.container_labels(EXTERNAL_ETCD_ROLE),
            volumes: vec![path::ETCD_DATA.into()],
            network: Some((topology.name.clone(), address)),
            stop_signal: Some("SIGTERM".into()),
            ..ContainerSpec::default()
        };

        self.options.runtime.create_container(&spec).await?;
        self.options.runtime.start_container(&name).await?;
        Ok(url)
    }

    pub(super) async fn create_load_balancer(
        &self,
        host_port: u16,
    ) -> Result<StartedLoadBalancer, CreateError> {
        let CreateOptions {
            topology,
            images,
            overrides,
            runtime,
            ..
        } = *self.options;
        let name = topology.load_balancer_name();
        let address = Topology::load_balancer_address(self.subnet);
        let mut host_port = HostPort::new(host_port);

        loop {
            let spec = ContainerSpec {
                name: name.clone(),
                image: images.node.clone(),
                labels: self.container_labels(LOAD_BALANCER_ROLE),
                network: Some((topology.name.clone(), address)),
                ports: [(path::API_PORT, host_port.number)].into(),
                ..ContainerSpec::default()
            };

            match LoadBalancer::create(spec, overrides, runtime).await {
                Ok(load_balancer) => {
                    return Ok(StartedLoadBalancer {
                        load_balancer: Arc::new(load_balancer),
                        address,
                        host_port: host_port.number,
                    });
                }
                Err(error) => {
                    host_port
                        .replace_if_taken(error.into(), &name, runtime.as_ref())
                        .await?;
                }
            }
        }
    }
}

/// Waits for all tasks, also if one fails. Returns the nodes in the order of their indexes, or the first error.
pub(super) async fn join_nodes(tasks: NodeTasks) -> Result<Vec<StartedNode>, CreateError> {
    let results = tasks.join_all().await;

    let mut nodes = results.into_iter().collect::<Result<Vec<_>, _>>()?;
    nodes.sort_by_key(|started| started.node.index);
    Ok(nodes)
}

/// The work of creating one node. It owns all that it needs, so that it can be a task.
struct NodeJob {
    plan: NodePlan,
    host_port: HostPort,
    skewed_image: Option<SkewedImage>,
    cluster_labels: Labels,
    runtime: Arc<dyn ContainerEngine>,
    events: Bus,
    stop: Stop,
}

impl NodeJob {
    async fn run(mut self) -> Result<StartedNode, CreateError> {
        let began = Stamp::now();
        let _programs_dir = match &self.skewed_image {
            Some(image) => Some(
                image
                    .add_programs(&mut self.plan, &self.cluster_labels, self.runtime.as_ref())
                    .await?,
            ),
            None => None,
        };
        self.start_container().await?;

        let boot_began = Stamp::now();
        self.events
            .publish_operation(Operation::CreateNode, &self.plan.name, began);
        let node = self.boot().await?;
        self.events
            .publish_operation(Operation::Boot, &self.plan.name, boot_began);

        self.events.publish(Event::NodeUp {
            node: self.plan.name,
            address: self.plan.address,
            role: Some(self.plan.role),
        });
        Ok(StartedNode {
            node: Arc::new(node),
            host_port: self.host_port.number,
        })
    }

    async fn start_container(&mut self) -> Result<(), CreateError> {
        loop {
            if self.plan.role != Role::Etcd {
                self.plan.container.ports = [(path::API_PORT, self.host_port.number)].into();
            }
            // stop only between calls: the engine would finish a call that is dropped, and create the container
            if self.stop.soft.is_cancelled() {
                return Err(CreateError::Stopped);
            }

            let Err(error) = Node::create(&self.plan, &self.runtime).await else {
                return Ok(());
            };
            self.host_port
                .replace_if_taken(error.into(), &self.plan.name, self.runtime.as_ref())
                .await?;
        }
    }

    /// Aborts the command if the node has another clock than this process.
    async fn boot(&self) -> Result<Node, NodeError> {
        let result = Node::boot(&self.plan, &self.runtime, &self.stop.soft).await;
        if let Err(NodeError::Clock(mismatch)) = &result {
            self.stop.abort.request(mismatch);
        }
        result
    }
}
