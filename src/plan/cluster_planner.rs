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
    /// The folder against which relative paths in the section are resolved.
    pub(crate) folder: &'a Path,
    /// Whether the version in the file of `--config` or the one in the workflow takes precedence.
    pub(crate) version_source: VersionSource,
    /// Whether templates use the cluster's addresses, so that its subnet must be chosen now.
    pub(crate) needs_addresses: bool,
}

pub(crate) struct ClusterPlan {
    /// The `spec` in this topology is complete: the flags and the configuration file are already applied to it.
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

/// Plans a cluster's nodes and their network from a workflow's `cluster` section, the command-line flags, and the
/// user's kubeadm or kind configuration file if there is one. The pods' subnets are left to [`set_pod_subnets`].
pub(crate) fn plan_cluster(
    mut spec: ClusterSpec,
    inputs: &ClusterInputs<'_>,
) -> Result<ClusterPlan, ClusterError> {
    apply_flags(&mut spec, inputs.options);
    resolve_mounts(&mut spec, inputs.folder);
    let file = take_config_file(&mut spec, inputs)?;
    default_api_port_to_bind_port(&mut spec);

    // The file is applied in two steps. First it fills in the settings on which the nodes and their addresses depend.
    let mut config_report = None;
    if let Some((file, version_source)) = &file {
        config_report = Some(file.complete_topology(&mut spec, *version_source)?);
    }

    let cluster_name = inputs.options.cluster_name.as_deref();
    let mut draft = Topology::from_spec(&spec, cluster_name).map_err(ClusterError::Topology)?;
    let needs_subnet_now = inputs.needs_addresses || file.is_some();
    if draft.subnet.is_none() && needs_subnet_now {
        let subnet = preferred_subnet(&draft.name, &inputs.options.networks);
        spec.subnet = Some(subnet.ipv4_range().to_string());
        draft.subnet = Some(subnet);
    }
    let hosts_warning = foreign_hosts_warning(&spec, &draft);

    // Then the file's other settings are added to `spec`, with its addresses replaced by those of the test cluster.
    if let Some((file, _)) = &file
        && let Some(report) = &mut config_report
        && let Some(subnet) = draft.subnet
    {
        file.translate(&mut spec, &draft, &draft.network_in(subnet), report)?;
    }

    // `spec` may have changed since the draft, so the topology is built again.
    let mut topology = Topology::from_spec(&spec, cluster_name).map_err(ClusterError::Topology)?;
    topology.warnings.extend(hosts_warning);
    Ok(ClusterPlan {
        topology,
        config: config_report,
    })
}

/// Overrides the settings in `spec` with `--ip-family`, `--fast` and `--endpoint`. The last two are ignored for a
/// cluster that consists of etcd alone.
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

/// Makes the source of each mount absolute if it begins with `.`, by resolving it against `folder`. Otherwise the
/// container engine would mistake the relative path for the name of a volume.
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

/// Returns the user's configuration file, and whether its version or the workflow's takes precedence. The file is
/// that of `--config`, or else the one whose path is in `spec.kubeadm`. Such a path is removed from `spec` in either
/// case.
///
/// Returns `None` if there is no file, or if the cluster consists of etcd alone.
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

    if let Some(file) = &inputs.options.cluster.config {
        return Ok(Some((file.clone(), inputs.version_source)));
    }
    let Some(path) = path else {
        return Ok(None);
    };
    let file = Arc::new(ConfigFile::read(&path)?);
    Ok(Some((file, VersionSource::PreferWorkflow)))
}

/// If the workflow's kubeadm documents give the API server a `bindPort`, copies it to `ports.apiServer`, unless that
/// is set. The endpoint and the published port then lead to the port on which the API server listens.
fn default_api_port_to_bind_port(spec: &mut ClusterSpec) {
    if let Some(port) = inline_patches(spec).bind_port() {
        let ports = spec.ports.get_or_insert_default();
        ports.api_server.get_or_insert(port);
    }
}

/// Parses the kubeadm documents in `spec`. Invalid documents count as empty here, because the workflow's checks
/// report them.
fn inline_patches(spec: &ClusterSpec) -> KubeadmOverrides {
    KubeadmOverrides::from_documents(spec.kubeadm.as_deref()).unwrap_or_default()
}

/// Returns a warning if the kubeadm documents in the workflow name hosts outside the test cluster, and otherwise
/// `None`. Call this before the documents of a configuration file are added to `spec`.
fn foreign_hosts_warning(spec: &ClusterSpec, topology: &Topology) -> Option<String> {
    let documents_of_nodes = spec.nodes.iter().map(|settings| &settings.kubeadm);
    let texts: Vec<&str> = std::iter::once(&spec.kubeadm)
        .chain(documents_of_nodes)
        .flatten()
        .map(String::as_str)
        .collect();

    let hosts: Vec<String> = config_file::find_foreign_hosts(&texts.join("\n---\n"), topology)
        .into_iter()
        .collect();
    if hosts.is_empty() {
        return None;
    }

    Some(format!(
        "`kubeadm` names hosts outside the test cluster, which its nodes may call: {}; put the documents into a file and give its \
             path, and joinder replaces them",
        hosts.join(", ")
    ))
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
