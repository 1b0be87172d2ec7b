//! What a user's file says about the cluster as a whole: its version, its size, its endpoint and its versions of IP.

use std::num::NonZeroU16;

use serde_json::Value;

use super::changes::ConfigReport;
use super::document::Document;
use super::host_scanner::{Mention, split_endpoint};
use super::read::{ConfigFile, Format};
use crate::cluster::node::path::API_PORT;
use crate::image::version::VersionRequest;
use crate::kubeadm::overrides::{
    CLUSTER_CONFIGURATION, INIT_CONFIGURATION, JOIN_CONFIGURATION, KubeadmOverrides,
};
use crate::workflow::file::{Problem, render_warning};
use crate::workflow::{ClusterSpec, Discovery, Endpoint, IpFamily, IpVersion, Problems};

/// An endpoint is there for several control planes, and etcd needs three to tolerate the loss of one.
const CONTROL_PLANES_WITH_ENDPOINT: u8 = 3;
pub(super) const ENDPOINT: &str = "/controlPlaneEndpoint";
pub(super) const DISCOVERY_SERVER: &str = "/discovery/bootstrapToken/apiServerEndpoint";

/// Whose version of Kubernetes counts if both a workflow and a file name one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum VersionSource {
    PreferFile,
    PreferWorkflow,
}

impl ConfigFile {
    /// Fills in what `spec` leaves open. The addresses of the test cluster depend on that, so [`ConfigFile::translate`] comes afterwards.
    pub(crate) fn complete_topology(
        &self,
        spec: &mut ClusterSpec,
        version_source: VersionSource,
    ) -> Result<ConfigReport, Problems> {
        let mut report = ConfigReport {
            file: self.path.clone(),
            warnings: self
                .warnings
                .iter()
                .map(|warning| render_warning(warning, &self.sources))
                .collect(),
            ..ConfigReport::default()
        };

        self.choose_version(spec, version_source, &mut report)?;
        self.choose_ports(spec);
        self.choose_endpoint(spec, &mut report);
        self.choose_size(spec, &mut report);
        if spec.ip_family.is_none() {
            spec.ip_family = Some(self.ip_family()?);
        }
        if spec.name.is_none() {
            spec.name.clone_from(&self.cluster.name);
        }
        if self
            .documents
            .iter()
            .any(|document| document.value["discovery"]["bootstrapToken"].is_object())
        {
            spec.discovery = Discovery::Token;
        }
        Ok(report)
    }

    /// Gives `spec` the file's node image or, without an image, its version of Kubernetes. The workflow's image always
    /// takes precedence, and the workflow's version does if `source` says so.
    fn choose_version(
        &self,
        spec: &mut ClusterSpec,
        source: VersionSource,
        report: &mut ConfigReport,
    ) -> Result<(), Problems> {
        let version = self.kubernetes_version(report)?;
        let Some(in_file) = self.cluster.image.as_ref().or(version.as_ref()) else {
            return Ok(());
        };

        let own_version = spec
            .kubernetes
            .as_ref()
            .filter(|_| source == VersionSource::PreferWorkflow);
        if let Some(own) = spec.image.as_ref().or(own_version) {
            report.add("Kubernetes", in_file, own);
            return Ok(());
        }

        spec.image.clone_from(&self.cluster.image);
        spec.kubernetes = version.filter(|_| spec.image.is_none());
        report.has_chosen_version = spec.kubernetes.is_some();
        Ok(())
    }

    /// Returns the file's `kubernetesVersion` with a leading `v`. A label such as `stable-1.36` gives its minor
    /// version.
    ///
    /// Returns `None` if the file names no version, a label without a minor version, or a version that joinder does not
    /// support.
    fn kubernetes_version(&self, report: &mut ConfigReport) -> Result<Option<String>, Problems> {
        const POINTER: &str = "/kubernetesVersion";

        let Some((document, text)) = self.find_text(CLUSTER_CONFIGURATION, POINTER) else {
            return Ok(None);
        };
        let label = text.rsplit('/').next().unwrap_or(text);
        if label.starts_with("stable") || label.starts_with("latest") {
            let minor = label
                .split_once('-')
                .map(|(_, minor)| minor)
                .filter(|minor| minor.contains('.'));
            if minor.is_none() {
                report.add("Kubernetes", text, "joinder's default");
            }
            return Ok(minor.map(|minor| format!("v{minor}")));
        }

        let Ok(request) = VersionRequest::parse(label) else {
            let problem = Problem::at(
                document.position(POINTER),
                "this is not a version of Kubernetes",
            );
            return Err(self.error(problem.with_help("write it as in v1.36.3")));
        };
        if let Err(error) = KubeadmOverrides::default().version_rules(&request.oldest_release()) {
            report.warn(&format!("{error}; the test cluster has another version"));
            return Ok(None);
        }
        Ok(Some(format!("v{}", label.trim_start_matches('v'))))
    }

    fn choose_ports(&self, spec: &mut ClusterSpec) {
        let mut ports = spec.ports.unwrap_or_default();
        ports.api_server = ports.api_server.or(self.as_patches().bind_port());
        ports.endpoint = ports.endpoint.or(self.endpoint_port());

        let is_usual = [ports.api_server, ports.endpoint]
            .iter()
            .flatten()
            .all(|port| port.get() == API_PORT);
        if !is_usual {
            spec.ports = Some(ports);
        }
    }

    fn endpoint_port(&self) -> Option<NonZeroU16> {
        let (_, port) = split_endpoint(self.endpoint_text()?);
        port?.parse().ok()
    }

    /// The `controlPlaneEndpoint`; in a file for a node that joins, the server that it asks.
    pub(super) fn endpoint_text(&self) -> Option<&str> {
        let (_, text) = if self.has_cluster_configuration() {
            self.find_text(CLUSTER_CONFIGURATION, ENDPOINT)?
        } else {
            self.find_text(JOIN_CONFIGURATION, DISCOVERY_SERVER)?
        };
        Some(text)
    }

    pub(crate) fn has_cluster_configuration(&self) -> bool {
        self.documents
            .iter()
            .any(|document| document.kind == CLUSTER_CONFIGURATION)
    }

    /// kind adds an endpoint of its own.
    fn lacks_endpoint(&self) -> bool {
        self.format == Format::Kubeadm
            && self.has_cluster_configuration()
            && self.endpoint_text().is_none()
    }

    /// Chooses the kind of endpoint that is closest to the file's, unless the workflow has an endpoint or a load
    /// balancer. `choose_ports` must have run: the first node can only be the endpoint if both have the same port.
    fn choose_endpoint(&self, spec: &mut ClusterSpec, report: &mut ConfigReport) {
        if spec.endpoint.is_some() || spec.load_balancer.is_some() {
            return;
        }

        let Some(text) = self.endpoint_text() else {
            spec.endpoint = self.lacks_endpoint().then_some(Endpoint::None);
            return;
        };

        let host = Mention::of_host(split_endpoint(text).0);
        let api_port = spec
            .ports
            .and_then(|ports| ports.api_server)
            .map_or(API_PORT, NonZeroU16::get);
        let is_at_api_port = self
            .endpoint_port()
            .is_none_or(|port| port.get() == api_port);
        let first_node = self
            .documents
            .iter()
            .filter(|document| document.kind == INIT_CONFIGURATION);
        let is_first_node = first_node
            .flat_map(Document::own_hosts)
            .any(|own| own == host);

        if host.is_universal() {
            report.warn("the endpoint is a proxy on each node; the test cluster has a load balancer instead");
        }
        spec.endpoint = Some(match host {
            _ if is_first_node && is_at_api_port => Endpoint::FirstNode,
            Mention::Name(_) if !is_first_node && !host.is_universal() => Endpoint::DnsName,
            _ => Endpoint::LoadBalancer,
        });
    }

    fn choose_size(&self, spec: &mut ClusterSpec, report: &mut ConfigReport) {
        let (control_planes, workers) = self.size(spec.endpoint);

        if spec.control_planes.is_none() {
            spec.control_planes = Some(control_planes);
            spec.workers = if spec.workers == 0 {
                workers
            } else {
                spec.workers
            };
        }
        if self.format == Format::Kind {
            report.add(
                "control planes",
                control_planes.to_string(),
                spec.control_planes.unwrap_or(1).to_string(),
            );
            report.add("workers", workers.to_string(), spec.workers.to_string());
        }

        if spec.endpoint == Some(Endpoint::None) && spec.control_planes > Some(1) {
            report.warn("there is no controlPlaneEndpoint, so kubeadm will refuse a second control plane; `--endpoint load-balancer` adds one");
        }
    }

    /// The numbers of control planes and of workers, if the cluster gets this `endpoint` instead of the file's.
    ///
    /// A file of kubeadm has a node for each `JoinConfiguration`, and three control planes if there can be several.
    pub(crate) fn size(&self, endpoint: Option<Endpoint>) -> (u8, u8) {
        if let Some(control_planes) = self.cluster.control_planes {
            return (control_planes, self.cluster.workers);
        }

        let joins = self
            .documents
            .iter()
            .filter(|document| document.kind == JOIN_CONFIGURATION);
        let (control_planes, workers): (Vec<_>, Vec<_>) =
            joins.partition(|join| join.is_for_control_plane());
        let described = u8::try_from(control_planes.len() + 1).unwrap_or(u8::MAX);

        let minimum = match endpoint {
            Some(Endpoint::None) => 1,
            None if self.lacks_endpoint() => 1,
            _ => CONTROL_PLANES_WITH_ENDPOINT,
        };
        (
            described.max(minimum),
            u8::try_from(workers.len()).unwrap_or(u8::MAX),
        )
    }

    /// Derives the cluster's versions of IP from the file. The cluster has both if pods or Services have two subnets,
    /// or if a file of kind asks for both.
    ///
    /// The first version is that of the first subnet for Services, or else of the first node's address or the endpoint,
    /// or else of the first subnet for pods.
    fn ip_family(&self) -> Result<IpFamily, Problems> {
        let pods = self.subnet_versions("podSubnet")?;
        let services = self.subnet_versions("serviceSubnet")?;
        let advertised = self
            .find_text(INIT_CONFIGURATION, "/localAPIEndpoint/advertiseAddress")
            .map(|(_, address)| address)
            .or_else(|| Some(split_endpoint(self.endpoint_text()?).0))
            .and_then(|address| address.trim_matches(['[', ']']).parse().ok())
            .map(IpVersion::of);

        let is_dual =
            pods.len() > 1 || services.len() > 1 || self.cluster.ip_family == Some(IpFamily::Dual);
        let first = services
            .first()
            .copied()
            .or(advertised)
            .or(pods.first().copied());
        Ok(match (is_dual, first) {
            (true, Some(IpVersion::V6)) => IpFamily::DualIpv6First,
            (true, _) => IpFamily::Dual,
            (false, Some(IpVersion::V6)) => IpFamily::Ipv6,
            (false, _) => self.cluster.ip_family.unwrap_or_default(),
        })
    }

    fn subnet_versions(&self, key: &'static str) -> Result<Vec<IpVersion>, Problems> {
        match self.as_patches().subnet_list(key) {
            Ok(list) => Ok(list
                .subnets
                .iter()
                .map(|subnet| IpVersion::of(subnet.addr()))
                .collect()),
            Err(error) => Err(self.subnet_error(key, &error)),
        }
    }

    /// An error that points at `networking.KEY`.
    pub(super) fn subnet_error(&self, key: &str, error: &impl ToString) -> Problems {
        let pointer = format!("/networking/{key}");
        let document = self.find_text(CLUSTER_CONFIGURATION, &pointer);
        self.error(Problem {
            position: document.map(|(document, _)| document.position(&pointer)),
            ..Problem::without_position(error.to_string())
        })
    }

    /// The documents as they are, to read settings from.
    pub(super) fn as_patches(&self) -> KubeadmOverrides {
        let merges: Vec<Value> = self.documents.iter().map(Document::to_patch).collect();
        KubeadmOverrides {
            merges,
            ..KubeadmOverrides::default()
        }
    }
}
