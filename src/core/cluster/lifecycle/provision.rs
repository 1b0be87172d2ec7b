//! Creates and starts containers in a cluster's network: nodes, the load balancer, an external etcd.
//!
//! Each node has its cluster's settings in a label, from which `scale` and `fork` make more nodes.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use tempfile::TempDir;
use tokio::task::JoinSet;

use super::create_error::CreateError;
use super::create_options::CreateOptions;
use super::version_skew::SkewedImage;
use crate::etcd::etcd_only;
use crate::inventory::{EXTERNAL_ETCD_ROLE, LOAD_BALANCER_ROLE, external_etcd_url};
use crate::layout::addresses::{ClusterNetwork, Host};
use crate::layout::node_settings::MergedNodeSettings;
use crate::layout::pod_subnet::{PodRanges, PodSubnets};
use crate::layout::topology::PlannedNode;
use crate::networking::firewall::cluster_subnets_rules;
use crate::networking::host_port::{HostPort, free_ports};
use crate::networking::load_balancer::LoadBalancer;
use crate::networking::network_files::network_files;
use crate::networking::offline::{OFFLINE_NAME_SERVER, offline_files};
use crate::networking::pod_routes::pod_network;
use crate::node::{Node, NodeFile, NodePlan, disk_files, path};
use joinder_agent::pki::Authority;
use joinder_containers::engine::label::{self, Labels};
use joinder_containers::engine::{ContainerEngine, ContainerSpec, NetworkAttachment};
use joinder_model::event::{Event, Operation, Role};
use joinder_model::state::Bus;
use joinder_model::workflow::IpVersion;
use joinder_system::clock::Stamp;
use joinder_system::stop::Stop;

pub(crate) struct StartedNode {
    pub(crate) node: Arc<Node>,
    pub(crate) host_port: u16,
}

pub(crate) struct StartedLoadBalancer {
    pub(crate) load_balancer: Arc<LoadBalancer>,
    pub(crate) host_port: u16,
}

pub(crate) type NodeTasks = JoinSet<Result<StartedNode, CreateError>>;

/// Creates containers in an existing network.
pub(crate) struct Provisioner<'a> {
    options: &'a CreateOptions<'a>,
    labels: Labels,
    network: &'a ClusterNetwork,
    pod_ranges: &'a PodRanges,
    pod_subnets: &'a PodSubnets,
    etcd_authority: Option<Authority>,
    role_label: Option<&'static str>,
}

impl<'a> Provisioner<'a> {
    pub(crate) fn new(
        options: &'a CreateOptions<'a>,
        network: &'a ClusterNetwork,
        pod_ranges: &'a PodRanges,
    ) -> Self {
        Self {
            options,
            labels: options.labels(),
            network,
            pod_ranges,
            pod_subnets: &options.topology.pod_subnets,
            etcd_authority: None,
            role_label: None,
        }
    }

    /// Sets the CA that issues the nodes' certificates for an etcd that kubeadm does not manage.
    pub(crate) fn with_etcd_authority(self, etcd_authority: Option<Authority>) -> Self {
        Self {
            etcd_authority,
            ..self
        }
    }

    /// Sets the subnets of pods and Services, for nodes that do not have those of the topology.
    pub(crate) fn with_pod_subnets(self, pod_subnets: &'a PodSubnets) -> Self {
        Self {
            pod_subnets,
            ..self
        }
    }

    /// Labels nodes with this role instead of their real one, so that they do not count as nodes of the cluster.
    pub(crate) fn with_role_label(self, role: &'static str) -> Self {
        Self {
            role_label: Some(role),
            ..self
        }
    }

    /// Begins to create these nodes in parallel; [`wait_for_node_tasks`] waits for them.
    pub(crate) fn spawn_nodes(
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

    /// Creates these nodes in parallel, each with a free port on the host.
    pub(crate) async fn create_nodes(
        &self,
        nodes: &[PlannedNode],
    ) -> Result<Vec<Arc<Node>>, CreateError> {
        let host_ports = free_ports(nodes.len()).await?;
        let started = wait_for_node_tasks(self.spawn_nodes(nodes, &host_ports)?).await?;
        Ok(started.into_iter().map(|started| started.node).collect())
    }

    pub(crate) async fn create_node(
        &self,
        node: &PlannedNode,
        host_port: u16,
    ) -> Result<StartedNode, CreateError> {
        self.node_job(node, host_port)?.run().await
    }

    /// Prepares the creation of one node as a value that owns all that it needs, so that it can run as a task.
    fn node_job(&self, node: &PlannedNode, host_port: u16) -> Result<NodeJob, CreateError> {
        Ok(NodeJob {
            plan: self.plan_node(node)?,
            api_port: self.network.options.api_port,
            host_port: HostPort::new(host_port),
            other_version_image: SkewedImage::for_node(node, self.options.images),
            cluster_labels: self.labels.clone(),
            engine: self.options.engine.clone(),
            events: self.options.events.clone(),
            stop: self.options.stop.clone(),
        })
    }

    /// Works out all that is needed to create one node of the topology: its address, the network of its pods, its container, and its files.
    fn plan_node(&self, node: &PlannedNode) -> Result<NodePlan, CreateError> {
        let address = self.network.address(node.host());
        let settings_in_workflow = &self.options.topology.spec.nodes;
        let settings = MergedNodeSettings::for_node(settings_in_workflow, &node.name, node.role);
        let files = self.node_files(node, &settings)?;
        let pod_name_server = if self.is_offline() {
            address
        } else {
            Host::GATEWAY.address(self.network.subnet, IpVersion::V4)
        };

        Ok(NodePlan {
            name: node.name.clone(),
            role: node.role,
            index: node.index,
            address,
            pod_name_server,
            pods: pod_network(node.index, self.network.subnet, self.pod_ranges),
            copies: settings.copies(),
            container: self.node_container(node, settings),
            overrides: self.options.overrides.clone(),
            files,
        })
    }

    /// The files that depend on the workflow, and are written into a node before it starts.
    fn node_files(
        &self,
        node: &PlannedNode,
        settings: &MergedNodeSettings,
    ) -> Result<Vec<NodeFile>, CreateError> {
        let mut files = settings.node_files();
        files.extend(network_files(self.network, node.host()));
        if node.role != Role::Etcd {
            files.extend(self.firewall_files(node.host()));
        }
        let has_separate_disks = self.options.topology.spec.disks
            && matches!(node.role, Role::ControlPlane | Role::EtcdHost);
        if has_separate_disks {
            files.extend(disk_files());
        }

        if let Some(authority) = &self.etcd_authority
            && node.role != Role::Worker
        {
            let address = self.network.address(node.host());
            let certificates = etcd_only::issue_certificates(authority, &node.name, address)?;
            files.extend(certificates);
        }
        Ok(files)
    }

    fn firewall_files(&self, node: Host) -> Vec<NodeFile> {
        let mut files = vec![cluster_subnets_rules(self.network, self.pod_subnets)];
        if self.is_offline() {
            files.extend(offline_files(self.network, node));
        }
        files
    }

    fn is_offline(&self) -> bool {
        self.options.topology.spec.is_offline()
    }

    /// Returns the settings that connect a container to the cluster's own network, with the fixed addresses of `host`.
    fn main_network_attachment(&self, host: Host) -> Option<NetworkAttachment> {
        self.network.attachments(host).into_iter().next()
    }

    /// The name, image, labels and networks of a node's container. What depends on its role is added when it is created.
    fn node_container(&self, node: &PlannedNode, settings: MergedNodeSettings) -> ContainerSpec {
        // tells systemd that it runs in a container
        let mut env = vec!["container=docker".to_owned()];
        for (name, value) in &settings.env {
            env.push(format!("{name}={value}"));
        }

        // Nodes of Kubernetes always get this one.
        let shapes_traffic = self.options.topology.spec.shapes_traffic;
        let capabilities = Vec::from_iter(shapes_traffic.then(|| "NET_ADMIN".to_owned()));

        // The cluster's main network comes first. Another one only follows if the nodes have a second interface.
        let mut attachments = self.network.attachments(node.host()).into_iter();
        let network = attachments.next();
        let second_network = attachments.next();

        ContainerSpec {
            name: node.name.clone(),
            hosts: self.hosts_entries(settings.hostname.as_deref().unwrap_or(&node.name)),
            binds: settings.binds(),
            hostname: settings.hostname,
            capabilities,
            name_server: self.is_offline().then_some(OFFLINE_NAME_SERVER),
            image: self.options.images.for_nodes().to_owned(),
            labels: self.node_labels(node),
            env,
            network,
            second_network,
            ..ContainerSpec::default()
        }
    }

    /// An API server gets its node's `/etc/hosts`, but not the engine's name server, which knows the other nodes.
    fn hosts_entries(&self, own_name: &str) -> BTreeMap<String, IpAddr> {
        let topology = self.options.topology;
        let mut entries = self.network.hosts_entries();
        for node in &topology.nodes {
            let settings =
                MergedNodeSettings::for_node(&topology.spec.nodes, &node.name, node.role);
            let name = settings.hostname.unwrap_or_else(|| node.name.clone());
            // The engine adds that one.
            if name != own_name {
                entries.insert(name, self.network.address(node.host()));
            }
        }
        entries
    }

    /// The labels of a node's container. Later commands read the node's index and the cluster's settings from them.
    fn node_labels(&self, node: &PlannedNode) -> Labels {
        let role_label = self.role_label.unwrap_or(node.role.as_str());
        let mut labels = self.container_labels(role_label);
        labels.insert(label::INDEX.into(), node.index.to_string());
        if let Ok(spec) = serde_json::to_string(&self.options.topology.spec) {
            labels.insert(label::SPEC.into(), spec);
        }
        labels
    }

    /// The labels of a container with this role. For kinder's commands they include kind's labels.
    fn container_labels(&self, role: &str) -> Labels {
        let topology = self.options.topology;
        let labels = label::with_role(self.labels.clone(), role);
        if topology.kinder.add_kind_labels {
            label::with_kind_labels(labels, &topology.name, role)
        } else {
            labels
        }
    }

    /// Creates and starts an external etcd as kinder does: one member, without TLS. Returns its client URL, or `None` if the topology has
    /// no external etcd.
    pub(crate) async fn create_external_etcd_if_planned(
        &self,
    ) -> Result<Option<String>, CreateError> {
        let topology = self.options.topology;
        let Some(image) = &topology.kinder.external_etcd_image else {
            return Ok(None);
        };

        let name = topology.external_etcd_name();
        let url = external_etcd_url(self.network);

        let spec = ContainerSpec {
            name: name.clone(),
            image: image.clone(),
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
            network: self.main_network_attachment(Host::EXTERNAL_ETCD),
            stop_signal: Some("SIGTERM".into()),
            ..ContainerSpec::default()
        };

        self.options.engine.create_container(&spec).await?;
        self.options.engine.start_container(&name).await?;
        Ok(Some(url))
    }

    /// Creates and starts the load balancer; returns `None` if the topology has no load balancer. If another program has taken the port on
    /// the host in the meantime, other ports are tried.
    pub(crate) async fn create_load_balancer_if_planned(
        &self,
        preferred_port: u16,
    ) -> Result<Option<StartedLoadBalancer>, CreateError> {
        if !self.options.topology.has_load_balancer() {
            return Ok(None);
        }

        let name = self.options.topology.load_balancer_name();
        let engine = self.options.engine.as_ref();
        let mut host_port = HostPort::new(preferred_port);
        loop {
            let error = match self.start_load_balancer(host_port.number).await {
                Ok(started) => return Ok(Some(started)),
                Err(error) => error,
            };
            host_port
                .switch_if_taken_or_fail(error, &name, engine)
                .await?;
        }
    }

    async fn start_load_balancer(
        &self,
        host_port: u16,
    ) -> Result<StartedLoadBalancer, CreateError> {
        let load_balancer = LoadBalancer::create(
            self.load_balancer_container(host_port),
            self.network.options,
            self.options.overrides,
            self.options.engine,
        )
        .await?;

        Ok(StartedLoadBalancer {
            load_balancer: Arc::new(load_balancer),
            host_port,
        })
    }

    /// Describes the load balancer's container, which uses the node image. Its port for the API servers is published as `host_port`.
    fn load_balancer_container(&self, host_port: u16) -> ContainerSpec {
        ContainerSpec {
            name: self.options.topology.load_balancer_name(),
            image: self.options.images.node.clone(),
            labels: self.container_labels(LOAD_BALANCER_ROLE),
            network: self.main_network_attachment(Host::ENDPOINT),
            // maps the port in the container to the port on the host
            ports: [(self.network.options.endpoint_port, host_port)].into(),
            ..ContainerSpec::default()
        }
    }
}

/// Waits for all tasks, also if one fails. Returns the nodes in the order of their indexes, or the first error.
pub(crate) async fn wait_for_node_tasks(tasks: NodeTasks) -> Result<Vec<StartedNode>, CreateError> {
    let results = tasks.join_all().await;

    let mut nodes = results.into_iter().collect::<Result<Vec<_>, _>>()?;
    nodes.sort_by_key(|started| started.node.index);
    Ok(nodes)
}

/// The work of creating one node. It owns all that it needs, so that it can be a task.
struct NodeJob {
    plan: NodePlan,
    api_port: u16,
    host_port: HostPort,
    other_version_image: Option<SkewedImage>,
    cluster_labels: Labels,
    engine: Arc<dyn ContainerEngine>,
    events: Bus,
    stop: Stop,
}

impl NodeJob {
    async fn run(self) -> Result<StartedNode, CreateError> {
        let stop = self.stop.clone();
        self.create_and_boot()
            .await
            .inspect_err(|error| error.abort_if_environment_is_unusable(&stop))
    }

    /// Creates and starts the node's container, waits until it has booted, and publishes how long both took.
    async fn create_and_boot(mut self) -> Result<StartedNode, CreateError> {
        let creation_began = Stamp::now();
        // this temporary folder must exist until its programs are copied into the container
        let _programs_dir = self.add_programs_of_other_version().await?;
        self.start_container().await?;

        // the creation ends where the boot begins
        let boot_began = Stamp::now();
        self.events
            .publish_operation(Operation::CreateNode, &self.plan.name, creation_began);
        let mut node = Node::boot(&self.plan, &self.engine, &self.stop.soft).await?;
        self.events
            .publish_operation(Operation::Boot, &self.plan.name, boot_began);

        self.check_disks_or_warn(&mut node).await;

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

    /// If a node is meant to have disks of its own, records in its `has_disks` whether it has mounted them. Warns if
    /// the check fails.
    async fn check_disks_or_warn(&self, node: &mut Node) {
        if self.plan.has_disks()
            && let Err(error) = node.check_disks().await
        {
            self.events.warn(format!(
                "faults that need a disk will be inconclusive: {error}"
            ));
        }
    }

    /// If the node is to have another Kubernetes version than the cluster, adds kubeadm and the kubelet from that version's image to its
    /// plan, and returns the temporary folder that holds them.
    async fn add_programs_of_other_version(&mut self) -> Result<Option<TempDir>, CreateError> {
        let Some(image) = &self.other_version_image else {
            return Ok(None);
        };

        let programs_dir = image
            .add_programs(&mut self.plan, &self.cluster_labels, self.engine.as_ref())
            .await?;
        Ok(Some(programs_dir))
    }

    /// Creates and starts the container. If another program has taken its port on the host in the meantime, other ports
    /// are tried.
    async fn start_container(&mut self) -> Result<(), CreateError> {
        loop {
            // Ctrl-C is only checked between attempts: the engine would finish an abandoned call, and create the container after all.
            if self.stop.soft.is_cancelled() {
                return Err(CreateError::Stopped);
            }

            self.copy_host_port_into_plan();
            let Err(error) = Node::create(&self.plan, &self.engine).await else {
                return Ok(());
            };
            // only a taken port leads to another attempt
            self.host_port
                .switch_if_taken_or_fail(error.into(), &self.plan.name, self.engine.as_ref())
                .await?;
        }
    }

    /// Makes the current port on the host lead to the node's API server. A node without Kubernetes has no API server.
    fn copy_host_port_into_plan(&mut self) {
        if self.plan.role != Role::Etcd {
            self.plan.container.ports = [(self.api_port, self.host_port.number)].into();
        }
    }
}
