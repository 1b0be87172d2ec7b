//! What a user's file says about the cluster as a whole: its size, its endpoint, its etcd and its versions of IP.

use std::num::NonZeroU16;

use super::address_flags::hosts_of_one_node;
use super::change_report::ConfigReport;
use super::document::{
    CONTROLLER_MANAGER_FLAGS, DISCOVERY_SERVER, Document, ENDPOINT, to_kubeadm_overrides,
};
use super::read::{ConfigFile, Format};
use super::versions::VersionSource;
use crate::kubeadm::flags_of_one_node::{API_SERVER_FLAGS, host_of_url};
use crate::kubeadm::overrides::{
    CLUSTER_CONFIGURATION, INIT_CONFIGURATION, JOIN_CONFIGURATION, KubeadmOverrides,
};
use crate::layout::host_scanner::WrittenHost;
use crate::node::path::API_PORT;
use crate::split_endpoint;
use joinder_model::workflow::file::{Problem, SkippedChecksNote};
use joinder_model::workflow::limits::MAX_PROBLEMS;
use joinder_model::workflow::{
    ClusterSpec, Discovery, Endpoint, EtcdPlacement, IpFamily, IpVersion, Problems,
};

const MIN_CONTROL_PLANES_WITH_ENDPOINT: u8 = 3;
/// These can break discovery by token, and leave discovery by file working.
const TOKEN_DISCOVERY_FLAGS: [(&str, &str); 3] = [
    (API_SERVER_FLAGS, "anonymous-auth"),
    (API_SERVER_FLAGS, "authentication-config"),
    (CONTROLLER_MANAGER_FLAGS, "controllers"),
];

/// How many nodes of each role a file asks for.
#[derive(Clone, Copy, Debug, Default)]
pub struct ClusterSize {
    pub control_planes: u8,
    pub workers: u8,
}

impl ConfigFile {
    /// Fills in what `spec` leaves open. The addresses of the test cluster depend on that, so [`ConfigFile::translate`] comes afterwards.
    pub fn complete_topology(
        &self,
        spec: &mut ClusterSpec,
        version_source: VersionSource,
    ) -> Result<ConfigReport, Problems> {
        if !self.omissions.unsupported.is_empty() {
            let problems = self.omissions.unsupported.clone();
            return Err(Problems::new(
                self.sources.clone(),
                problems,
                SkippedChecksNote::Omit,
            ));
        }
        let mut report = self.new_report();

        self.choose_version(spec, version_source, &mut report)?;
        self.choose_ports(spec);
        self.choose_endpoint(spec, &mut report);
        self.choose_size(spec, &mut report);
        self.choose_etcd(spec);
        if spec.ip_family.is_none() {
            spec.ip_family = Some(self.ip_family()?);
        }
        if spec.name.is_none() {
            spec.name.clone_from(&self.stated_cluster.name);
        }
        if self.uses_token_discovery() {
            spec.discovery = Discovery::Token;
        }
        Ok(report)
    }

    /// Returns a report that has only what was found when the file was read.
    pub(super) fn new_report(&self) -> ConfigReport {
        let mut report = ConfigReport {
            file: self.path.clone(),
            ..ConfigReport::default()
        };
        // With one too many, the report says that there are more.
        let warnings = self.warnings.iter().take(MAX_PROBLEMS + 1);
        for warning in self.sources.render_warnings(warnings) {
            report.add_warning(warning);
        }
        let refusals = self.refusals.iter().take(MAX_PROBLEMS);
        report.refusals = self.sources.render_warnings(refusals);
        for setting in self.omissions.settings.iter().take(MAX_PROBLEMS) {
            report.add_omission(setting);
        }
        report
    }

    /// Keeps an external etcd external, unless the workflow has one of its own.
    fn choose_etcd(&self, spec: &mut ClusterSpec) {
        let Some(cluster) = self
            .documents_of_kind(CLUSTER_CONFIGURATION)
            .filter(|document| document.has("/etcd/external"))
            .last()
        else {
            return;
        };
        let of_workflow =
            KubeadmOverrides::from_documents(spec.kubeadm.as_deref()).unwrap_or_default();
        if spec.etcd.external.is_some() || of_workflow.cluster_setting("/etcd/external").is_some() {
            return;
        }

        let first_node_hosts = self.first_node_hosts();
        let is_on_first_node = cluster
            .items("/etcd/external/endpoints")
            .iter()
            .filter_map(|url| host_of_url(url.as_str()?))
            .any(|host| host.is_local_or_service() || first_node_hosts.contains(&host));
        spec.etcd.external = Some(if is_on_first_node {
            EtcdPlacement::ControlPlanes
        } else {
            EtcdPlacement::OwnNodes
        });
    }

    /// A file that does not say how nodes join gets the faster discovery by file, unless that could hide a mistake.
    fn uses_token_discovery(&self) -> bool {
        if self.has_setting("/discovery/bootstrapToken") {
            return true;
        }
        !self.has_setting("/discovery/file") && self.documents.iter().any(affects_token_discovery)
    }

    fn has_setting(&self, pointer: &str) -> bool {
        self.documents.iter().any(|document| document.has(pointer))
    }

    /// Returns a problem that points at a setting of the `ClusterConfiguration`, if the file has that setting.
    pub(super) fn problem_at(&self, pointer: &str, message: &str) -> Problem {
        match self.document_with_text(CLUSTER_CONFIGURATION, pointer) {
            Some(document) => Problem::at(document.position(pointer), message),
            None => Problem::without_position(message),
        }
    }

    /// Takes each port that `spec` does not set from the file. `spec` stays as it is if both ports are the default.
    fn choose_ports(&self, spec: &mut ClusterSpec) {
        let mut ports = spec.ports.unwrap_or_default();
        ports.api_server = ports.api_server.or(self.to_kubeadm_overrides().bind_port());
        ports.endpoint = ports.endpoint.or(self.endpoint_port());

        if is_custom_port(ports.api_server) || is_custom_port(ports.endpoint) {
            spec.ports = Some(ports);
        }
    }

    fn endpoint_port(&self) -> Option<NonZeroU16> {
        let (_, port) = split_endpoint(self.endpoint_text()?);
        port?.parse().ok()
    }

    /// The `controlPlaneEndpoint`; in a file for a node that joins, the server that it asks.
    pub(super) fn endpoint_text(&self) -> Option<&str> {
        if self.has_cluster_configuration() {
            self.text(CLUSTER_CONFIGURATION, ENDPOINT)
        } else {
            self.text(JOIN_CONFIGURATION, DISCOVERY_SERVER)
        }
    }

    pub fn has_cluster_configuration(&self) -> bool {
        self.documents
            .iter()
            .any(|document| document.kind == CLUSTER_CONFIGURATION)
    }

    /// Whether the file describes a cluster without a `controlPlaneEndpoint`. kind and Cluster API always add one.
    fn is_cluster_without_endpoint(&self) -> bool {
        self.format == Format::Kubeadm
            && self.has_cluster_configuration()
            && self.endpoint_text().is_none()
    }

    /// Chooses the kind of endpoint that is closest to the file's, unless the workflow has chosen one.
    ///
    /// `choose_ports` must have run.
    fn choose_endpoint(&self, spec: &mut ClusterSpec, report: &mut ConfigReport) {
        if spec.endpoint.is_some() || spec.load_balancer.is_some() {
            return;
        }
        if self.is_cluster_without_endpoint() {
            spec.endpoint = Some(Endpoint::None);
            return;
        }
        let Some(host) = self.endpoint_text().map(WrittenHost::of_endpoint) else {
            // The file says nothing about an endpoint, so joinder's default applies.
            return;
        };

        // An endpoint such as `localhost` only works if each node runs its own proxy.
        if host.is_local_or_service() {
            report.add_replacement(
                "the kind of endpoint",
                "a proxy on each node",
                "a load balancer",
            );
            report.warn("the endpoint is a proxy on each node; the test cluster has a load balancer instead");
        }
        spec.endpoint = Some(self.closest_endpoint(&host, api_server_port(spec)));
    }

    /// Returns the kind of endpoint that behaves most like the file's endpoint, which is at `host`.
    fn closest_endpoint(&self, host: &WrittenHost, api_server_port: u16) -> Endpoint {
        if self.first_node_hosts().contains(host) {
            return match self.endpoint_port() {
                // The API server does not listen on this port, so a proxy must.
                Some(port) if port.get() != api_server_port => Endpoint::LoadBalancer,
                _ => Endpoint::FirstNode,
            };
        }

        match host {
            // Such as `api.example.com`.
            WrittenHost::Name(_) if !host.is_local_or_service() => Endpoint::DnsName,
            // An address, or a proxy at `localhost`, leads to the API servers as a load balancer does.
            _ => Endpoint::LoadBalancer,
        }
    }

    /// Returns the addresses and names of the node that runs `kubeadm init`. If the file does not state its address,
    /// that is the first one that a component uses as its own, unless a joining node has it.
    pub(super) fn first_node_hosts(&self) -> Vec<WrittenHost> {
        let mut hosts = self.node_hosts(INIT_CONFIGURATION);

        if hosts.iter().all(|host| host.as_address().is_none()) {
            let of_joining_nodes = self.node_hosts(JOIN_CONFIGURATION);
            let mut candidates = self.documents.iter().flat_map(hosts_of_one_node);
            hosts.extend(
                candidates
                    .find(|host| host.as_address().is_some() && !of_joining_nodes.contains(host)),
            );
        }
        hosts
    }

    fn node_hosts(&self, kind: &str) -> Vec<WrittenHost> {
        self.documents_of_kind(kind)
            .flat_map(Document::node_addresses_and_names)
            .collect()
    }

    /// Gives `spec` the file's numbers of nodes, unless the workflow says how many control planes there are.
    fn choose_size(&self, spec: &mut ClusterSpec, report: &mut ConfigReport) {
        let size_in_file = self.size(spec.endpoint);
        let mut chosen_control_planes = spec.control_planes.unwrap_or(size_in_file.control_planes);

        let is_size_unset = spec.control_planes.is_none() && spec.workers == 0;
        if is_size_unset || spec.all_config_nodes {
            chosen_control_planes = chosen_control_planes.max(size_in_file.control_planes);
            spec.workers = spec.workers.max(size_in_file.workers);
        }
        spec.control_planes = Some(chosen_control_planes);

        // A file of kubeadm does not state numbers of nodes, so there is no change to report for it.
        if self.stated_cluster.control_planes.is_some() {
            report.add_replacement(
                "control planes",
                size_in_file.control_planes.to_string(),
                chosen_control_planes.to_string(),
            );
            report.add_replacement(
                "workers",
                size_in_file.workers.to_string(),
                spec.workers.to_string(),
            );
        }

        if spec.endpoint == Some(Endpoint::None) && chosen_control_planes > 1 {
            report.warn("there is no controlPlaneEndpoint, so kubeadm will refuse a second control plane; `--endpoint load-balancer` adds one");
        }
    }

    /// Returns the numbers of control planes and of workers. `endpoint` overrides the file's own endpoint.
    pub fn size(&self, endpoint: Option<Endpoint>) -> ClusterSize {
        let mut size = self.stated_size();
        if self.stated_cluster.control_planes.is_some() {
            return size;
        }

        let has_endpoint = match endpoint {
            Some(endpoint) => endpoint != Endpoint::None,
            None => !self.is_cluster_without_endpoint(),
        };
        // An endpoint is there for several control planes, and etcd needs three to tolerate the loss of one.
        if has_endpoint {
            size.control_planes = size.control_planes.max(MIN_CONTROL_PLANES_WITH_ENDPOINT);
        }
        size
    }

    /// Returns the numbers of the nodes that the file itself describes.
    pub(super) fn stated_size(&self) -> ClusterSize {
        // Only kind and Cluster API state their numbers of nodes.
        if let Some(control_planes) = self.stated_cluster.control_planes {
            return ClusterSize {
                control_planes,
                workers: self.stated_cluster.workers,
            };
        }

        // A file of kubeadm has the first control plane, and a node for each `JoinConfiguration`.
        let mut control_planes: u8 = 1;
        let mut workers: u8 = 0;
        for join in self.documents_of_kind(JOIN_CONFIGURATION) {
            if join.is_for_control_plane() {
                control_planes = control_planes.saturating_add(1);
            } else {
                workers = workers.saturating_add(1);
            }
        }
        ClusterSize {
            control_planes,
            workers,
        }
    }

    /// Derives the cluster's versions of IP from the subnets and addresses in the file.
    fn ip_family(&self) -> Result<IpFamily, Problems> {
        let pods = self.subnet_versions("podSubnet")?;
        let services = self.subnet_versions("serviceSubnet")?;
        // Only a `Cluster` file of the tool kind can name the family itself.
        let stated_family = self.stated_cluster.ip_family;
        let is_dual = pods.len() > 1 || services.len() > 1 || stated_family == Some(IpFamily::Dual);

        // In Kubernetes, the first subnet of Services decides the primary version. The other sources are fallbacks.
        let primary_version = services
            .first()
            .copied()
            .or(self.api_server_ip_version())
            .or(pods.first().copied());
        let is_ipv6_first = primary_version == Some(IpVersion::V6);

        Ok(match (is_dual, is_ipv6_first) {
            (true, true) => IpFamily::DualIpv6First,
            (true, false) => IpFamily::Dual,
            (false, true) => IpFamily::Ipv6,
            (false, false) => stated_family.unwrap_or_default(),
        })
    }

    /// Returns the version of the first node's `advertiseAddress`. Without that setting, the endpoint's address counts.
    fn api_server_ip_version(&self) -> Option<IpVersion> {
        let host = match self.text(INIT_CONFIGURATION, "/localAPIEndpoint/advertiseAddress") {
            Some(address) => WrittenHost::of_host(address),
            None => WrittenHost::of_endpoint(self.endpoint_text()?),
        };
        host.as_address().map(IpVersion::of)
    }

    fn subnet_versions(&self, key: &'static str) -> Result<Vec<IpVersion>, Problems> {
        let list = self
            .to_kubeadm_overrides()
            .subnet_list(key)
            .map_err(|error| self.subnet_error(key, &error))?;

        let subnets = list.subnets.iter();
        Ok(subnets.map(|subnet| IpVersion::of(subnet.addr())).collect())
    }

    /// An error that points at `networking.KEY`.
    pub(super) fn subnet_error(&self, key: &str, error: &impl ToString) -> Problems {
        self.error(self.problem_at(&format!("/networking/{key}"), &error.to_string()))
    }

    /// The documents as they are, to read settings from.
    pub(super) fn to_kubeadm_overrides(&self) -> KubeadmOverrides {
        to_kubeadm_overrides(&self.documents)
    }
}

fn affects_token_discovery(document: &Document) -> bool {
    let has_flag = TOKEN_DISCOVERY_FLAGS
        .iter()
        .any(|(pointer, name)| document.flag(pointer, name).is_some());
    let usages = document.items("/bootstrapTokens/0/usages");
    let lacks_signing = !usages.is_empty() && !usages.contains(&"signing".into());
    has_flag || lacks_signing
}

fn is_custom_port(port: Option<NonZeroU16>) -> bool {
    port.is_some_and(|port| port.get() != API_PORT)
}

fn api_server_port(spec: &ClusterSpec) -> u16 {
    let chosen_port = spec.ports.and_then(|ports| ports.api_server);
    chosen_port.map_or(API_PORT, NonZeroU16::get)
}
