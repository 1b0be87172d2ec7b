//! From a workflow's `cluster`, the command line and a user's configuration file to the cluster that is created.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::options::PlanOptions;
use crate::cluster::{PodRanges, PodSubnetError, Topology, TopologyError, preferred_subnet};
use crate::config_file::{self, ConfigFile, ConfigReport, VersionSource};
use crate::kubeadm::overrides::KubeadmOverrides;
use crate::workflow::{ClusterSpec, Problems};

/// What a cluster depends on besides its `cluster` section.
#[derive(Clone, Copy)]
pub(crate) struct ClusterInputs<'a> {
    pub(crate) options: &'a PlanOptions,
    /// What relative paths in the section begin at.
    pub(crate) folder: &'a Path,
    /// Applies to the file of `--config`.
    pub(crate) version_source: VersionSource,
    /// Whether templates use the cluster's addresses, so that its subnet must be chosen now.
    pub(crate) needs_addresses: bool,
}

pub(crate) struct ClusterPlan {
    /// Its `spec` stands by itself: it needs neither the command line nor another file.
    pub(crate) topology: Topology,
    /// Set if a configuration file was used.
    pub(crate) config: Option<ConfigReport>,
}

pub(crate) enum ClusterError {
    Topology(Vec<TopologyError>),
    ConfigFile(Problems),
}

impl From<Problems> for ClusterError {
    fn from(problems: Problems) -> Self {
        Self::ConfigFile(problems)
    }
}

/// Plans the nodes and their network. The pods' subnets are left to [`set_pod_subnets`].
pub(crate) fn plan_cluster(
    mut spec: ClusterSpec,
    inputs: &ClusterInputs<'_>,
) -> Result<ClusterPlan, ClusterError> {
    apply_flags(&mut spec, inputs.options);
    resolve_mounts(&mut spec, inputs.folder);
    let file = take_config_file(&mut spec, inputs)?;
    follow_bind_port(&mut spec);

    let mut config = None;
    if let Some((file, version_source)) = &file {
        config = Some(file.complete_topology(&mut spec, *version_source)?);
    }

    let name = inputs.options.cluster_name.as_deref();
    let mut topology = Topology::from_spec(&spec, name).map_err(ClusterError::Topology)?;
    if topology.subnet.is_none() && (inputs.needs_addresses || file.is_some()) {
        let subnet = preferred_subnet(&topology.name, &inputs.options.networks);
        spec.subnet = Some(subnet.ipv4_range().to_string());
        topology.subnet = Some(subnet);
    }
    let inline_warnings = warn_of_foreign_hosts(&spec, &topology);

    if let (Some((file, _)), Some(report), Some(subnet)) = (&file, &mut config, topology.subnet) {
        file.translate(&mut spec, &topology, &topology.network_in(subnet), report)?;
    }

    let mut topology = Topology::from_spec(&spec, name).map_err(ClusterError::Topology)?;
    topology.warnings.extend(inline_warnings);
    Ok(ClusterPlan { topology, config })
}

fn apply_flags(spec: &mut ClusterSpec, options: &PlanOptions) {
    let flags = &options.cluster;
    spec.ip_family = flags.ip_family.or(spec.ip_family);

    let has_kubernetes = spec.etcd.members.is_none();
    spec.fast |= options.fast && has_kubernetes;
    if flags.endpoint.is_some() && has_kubernetes {
        spec.endpoint = flags.endpoint;
        spec.load_balancer = None;
    }
}

/// The engine would take a relative path for the name of a volume.
fn resolve_mounts(spec: &mut ClusterSpec, folder: &Path) {
    for mount in spec
        .nodes
        .iter_mut()
        .flat_map(|settings| &mut settings.mounts)
    {
        if mount.starts_with('.')
            && let Some((from, rest)) = mount.split_once(':')
            && let Ok(absolute) = std::path::absolute(folder.join(from))
        {
            *mount = format!("{}:{rest}", absolute.display());
        }
    }
}

/// The file of `--config`, or else that of a path in `cluster.kubeadm`. Such a path is removed from `spec` in either case.
fn take_config_file(
    spec: &mut ClusterSpec,
    inputs: &ClusterInputs<'_>,
) -> Result<Option<(Arc<ConfigFile>, VersionSource)>, Problems> {
    if spec.etcd.members.is_some() {
        return Ok(None);
    }
    let path: Option<PathBuf> = spec
        .kubeadm
        .take_if(|value| config_file::is_path(value))
        .map(|value| inputs.folder.join(value.trim()));

    Ok(match (&inputs.options.cluster.config, path) {
        (Some(file), _) => Some((file.clone(), inputs.version_source)),
        (None, Some(path)) => Some((
            Arc::new(ConfigFile::read(&path)?),
            VersionSource::PreferWorkflow,
        )),
        (None, None) => None,
    })
}

/// The endpoint and the published port must lead to the port that the workflow gives to the API server.
fn follow_bind_port(spec: &mut ClusterSpec) {
    if let Some(port) = inline_patches(spec).bind_port() {
        spec.ports
            .get_or_insert_default()
            .api_server
            .get_or_insert(port);
    }
}

/// Documents that cannot be read are reported by the checks of a workflow.
fn inline_patches(spec: &ClusterSpec) -> KubeadmOverrides {
    KubeadmOverrides::from_documents(spec.kubeadm.as_deref()).unwrap_or_default()
}

/// Must be called while `spec` has only the workflow's own documents.
fn warn_of_foreign_hosts(spec: &ClusterSpec, topology: &Topology) -> Option<String> {
    let of_nodes = spec.nodes.iter().map(|settings| &settings.kubeadm);
    let texts: Vec<&str> = std::iter::once(&spec.kubeadm)
        .chain(of_nodes)
        .flatten()
        .map(String::as_str)
        .collect();

    let hosts: Vec<String> = config_file::find_foreign_hosts(&texts.join("\n---\n"), topology)
        .into_iter()
        .collect();
    (!hosts.is_empty()).then(|| {
        format!(
            "`kubeadm` names hosts outside the test cluster, which its nodes may call: {}; put the documents into a file and give its \
             path, and joinder replaces them",
            hosts.join(", ")
        )
    })
}

/// Copies the pod subnets from kubeadm's configuration into the topology. If they cannot be divided into a range for each node, that is
/// an error, and the topology stays as it is.
pub(crate) fn set_pod_subnets(topology: &mut Topology) -> Result<(), PodSubnetError> {
    let settings = inline_patches(&topology.spec).pod_settings(topology.network.ip_family)?;

    let candidate = Topology {
        pod_subnets: settings.subnets,
        ..topology.clone()
    };
    // The ranges are computed only to see that this is possible. They must avoid the network of the node containers.
    candidate.pod_ranges(candidate.subnet, &PodRanges::new())?;

    *topology = candidate;
    topology.warnings.extend(settings.warnings);
    Ok(())
}
