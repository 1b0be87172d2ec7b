//! From a workflow's `cluster`, the command line and a user's configuration file to the cluster that is created.

use std::path::Path;
use std::sync::Arc;

use super::options::PlanOptions;
use joinder_cluster::config_file::{self, ConfigFile, ConfigReport, VersionSource};
use joinder_cluster::kubeadm::overrides::KubeadmOverrides;
use joinder_cluster::{PodRanges, PodSubnetError, Topology, TopologyError, preferred_subnet};
use joinder_containers::engine::api::Subnet;
use joinder_model::event::Substitution;
use joinder_model::workflow::{ClusterSpec, NodeSettings, Problems, Selector, SelectorTerm};

/// What a cluster depends on besides its `cluster` section.
#[derive(Clone, Copy)]
pub struct ClusterInputs<'a> {
    pub options: &'a PlanOptions,
    /// The folder against which relative paths in the section are resolved.
    pub folder: &'a Path,
    /// Whether the version in the file of `--config` or the one in the workflow takes precedence.
    pub version_source: VersionSource,
    /// Whether a version on the command line has already reached the workflow, by its variable.
    pub has_version_variable: bool,
    pub has_etcd_variable: bool,
    /// Whether templates use the cluster's addresses, so that its subnet must be chosen now.
    pub needs_addresses: bool,
}

pub struct ClusterPlan {
    /// The `spec` in this topology is complete: the flags and the configuration file are already applied to it.
    pub topology: Topology,
    /// Set if a configuration file was used.
    pub config: Option<ConfigReport>,
}

/// The user's configuration file of kubeadm or kind.
struct ChosenConfigFile {
    file: Arc<ConfigFile>,
    /// Whether its version of Kubernetes or the workflow's takes precedence.
    version_source: VersionSource,
}

pub enum ClusterError {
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
pub fn plan_cluster(
    mut spec: ClusterSpec,
    inputs: &ClusterInputs<'_>,
) -> Result<ClusterPlan, ClusterError> {
    apply_flags(&mut spec, inputs);
    resolve_mounts(&mut spec, inputs.folder);
    let config = take_config_file(&mut spec, inputs)?;
    default_api_port_to_bind_port(&mut spec);

    match config {
        Some(config) => plan_with_config_file(spec, &config, inputs.options),
        None => plan_without_config_file(spec, inputs),
    }
}

/// Plans a cluster from `spec` alone.
fn plan_without_config_file(
    mut spec: ClusterSpec,
    inputs: &ClusterInputs<'_>,
) -> Result<ClusterPlan, ClusterError> {
    // Choosing a subnet and finding outside hosts both need a topology, so a draft comes first.
    let mut draft = build_topology(&spec, inputs.options)?;
    if inputs.needs_addresses {
        ensure_subnet(&mut spec, &mut draft, inputs.options);
    }
    let hosts_warning = outside_hosts_warning(&spec, &draft);

    // `spec` may have got a subnet since the draft, so the topology is built again.
    let mut topology = build_topology(&spec, inputs.options)?;
    topology.warnings.extend(hosts_warning);
    Ok(ClusterPlan {
        topology,
        config: None,
    })
}

/// Plans a cluster from `spec` and the user's kubeadm or kind configuration file. The file's addresses must be replaced
/// by those of the test cluster, so a draft of the cluster is planned first to learn them.
fn plan_with_config_file(
    mut spec: ClusterSpec,
    config: &ChosenConfigFile,
    options: &PlanOptions,
) -> Result<ClusterPlan, ClusterError> {
    // The file fills in the settings on which the nodes and their addresses depend.
    let is_image_named = options.cluster.has_image || spec.image.is_some();
    let mut config_report = config
        .file
        .complete_topology(&mut spec, config.version_source)?;
    config
        .file
        .choose_etcd_version(&mut spec, is_image_named, &mut config_report);
    let mut draft = build_topology(&spec, options)?;
    let subnet = ensure_subnet(&mut spec, &mut draft, options);
    // This warning is about the workflow's own kubeadm documents, so it is made before the file's are added.
    let hosts_warning = outside_hosts_warning(&spec, &draft);

    // The file's other settings are added to `spec`, with the addresses of the draft.
    let network = draft.network_in(subnet);
    config
        .file
        .translate(&mut spec, &draft, &network, &mut config_report)?;

    if options.cluster.ignores_extra_nodes {
        config_report
            .substitutions
            .retain(|it| !matches!(it, Substitution::UnusedNode { .. }));
    }

    // `spec` is complete now, so this topology is the final one.
    let mut topology = build_topology(&spec, options)?;
    topology.warnings.extend(hosts_warning);
    Ok(ClusterPlan {
        topology,
        config: Some(config_report),
    })
}

fn build_topology(spec: &ClusterSpec, options: &PlanOptions) -> Result<Topology, ClusterError> {
    Topology::from_spec(spec, options.cluster_name.as_deref()).map_err(ClusterError::Topology)
}

/// Returns the cluster's subnet. If it has no subnet yet, chooses one and records it in both `spec` and `draft`.
fn ensure_subnet(spec: &mut ClusterSpec, draft: &mut Topology, options: &PlanOptions) -> Subnet {
    if let Some(subnet) = draft.subnet {
        return subnet;
    }
    let subnet = preferred_subnet(&draft.name, &options.networks);
    spec.subnet = Some(subnet.ipv4_range().to_string());
    draft.subnet = Some(subnet);
    subnet
}

/// Overrides the settings in `spec` with those of the command line. Only `--etcd-version`, `--ip-family`, `--offline` and
/// `--online` apply to a cluster that consists of etcd alone.
fn apply_flags(spec: &mut ClusterSpec, inputs: &ClusterInputs<'_>) {
    let options = inputs.options;
    let flags = &options.cluster;
    spec.ip_family = flags.ip_family.or(spec.ip_family);
    spec.offline = flags.offline.or(spec.offline);
    if flags.etcd_version.is_some() && (!inputs.has_etcd_variable || spec.etcd.version.is_none()) {
        spec.etcd.version.clone_from(&flags.etcd_version);
    }

    if spec.is_etcd_only() {
        return;
    }
    spec.etcd.external = flags.external_etcd.or(spec.etcd.external);
    if options.fast {
        spec.fast = true;
    }
    if flags.endpoint.is_some() {
        spec.endpoint = flags.endpoint;
        // `--endpoint` also decides whether there is a load balancer.
        spec.load_balancer = None;
    }
    if flags.kubernetes.is_some() && !inputs.has_version_variable {
        spec.kubernetes.clone_from(&flags.kubernetes);
        // An image would take precedence over the version.
        spec.image = None;
    }
    if !flags.volumes.is_empty() {
        spec.nodes.push(mount_in_all_nodes(&flags.volumes));
    }
}

fn mount_in_all_nodes(volumes: &[String]) -> NodeSettings {
    let current_directory = Path::new("");
    let mounts = volumes.iter().map(|volume| {
        resolve_relative_mount(volume, current_directory).unwrap_or_else(|| volume.clone())
    });
    NodeSettings {
        mounts: mounts.collect(),
        ..NodeSettings::for_nodes(Selector(vec![SelectorTerm::All]))
    }
}

/// Makes the source of each mount absolute if it begins with `.`, by resolving it against `folder`. Otherwise the
/// container engine would mistake the relative path for the name of a volume.
fn resolve_mounts(spec: &mut ClusterSpec, folder: &Path) {
    for settings in &mut spec.nodes {
        for mount in &mut settings.mounts {
            if let Some(resolved) = resolve_relative_mount(mount, folder) {
                *mount = resolved;
            }
        }
    }
}

/// Turns `./audit:/etc/audit:ro` into `/FOLDER/audit:/etc/audit:ro`. Returns `None` unless the mount begins with `.`.
fn resolve_relative_mount(mount: &str, folder: &Path) -> Option<String> {
    if !mount.starts_with('.') {
        return None;
    }
    let (source, target_and_options) = mount.split_once(':')?;
    let absolute_source = std::path::absolute(folder.join(source)).ok()?;
    Some(format!(
        "{}:{target_and_options}",
        absolute_source.display()
    ))
}

/// Returns the configuration file of `--config`, or else the one whose path is in `spec.kubeadm`. Such a path is
/// removed from `spec` in either case. A cluster of etcd alone has no configuration file.
fn take_config_file(
    spec: &mut ClusterSpec,
    inputs: &ClusterInputs<'_>,
) -> Result<Option<ChosenConfigFile>, Problems> {
    if spec.is_etcd_only() {
        return Ok(None);
    }
    // `kubeadm` holds either the path of a file, or YAML documents.
    let path_in_workflow = spec.kubeadm.take_if(|value| config_file::is_path(value));

    if let Some(file) = &inputs.options.cluster.config {
        return Ok(Some(ChosenConfigFile {
            file: file.clone(),
            version_source: inputs.version_source,
        }));
    }
    let Some(path) = path_in_workflow else {
        return Ok(None);
    };
    let file = ConfigFile::read(&inputs.folder.join(path.trim()))?;
    Ok(Some(ChosenConfigFile {
        file: Arc::new(file),
        // The workflow has chosen this file, so the workflow's version of Kubernetes overrides the file's.
        version_source: VersionSource::PreferWorkflow,
    }))
}

/// If the workflow's kubeadm documents give the API server a `bindPort`, copies it to `ports.apiServer`, unless that
/// is set. The endpoint and the published port then lead to the port on which the API server listens.
fn default_api_port_to_bind_port(spec: &mut ClusterSpec) {
    if let Some(port) = parse_kubeadm_documents(spec).bind_port() {
        let ports = spec.ports.get_or_insert_default();
        ports.api_server.get_or_insert(port);
    }
}

/// Parses the kubeadm documents in `spec`. Invalid documents count as empty here, because the workflow's checks
/// report them.
fn parse_kubeadm_documents(spec: &ClusterSpec) -> KubeadmOverrides {
    KubeadmOverrides::from_documents(spec.kubeadm.as_deref()).unwrap_or_default()
}

/// Returns a warning if the user has put the nodes online, and the kubeadm documents in `spec` name hosts outside the test cluster.
///
/// The warning is only meant for documents that are written in the workflow itself, so call this before those of a
/// configuration file are added to `spec`.
fn outside_hosts_warning(spec: &ClusterSpec, topology: &Topology) -> Option<String> {
    let documents = concatenate_kubeadm_documents(spec);
    let hosts = Vec::from_iter(config_file::find_foreign_hosts(&documents, topology));
    let is_opened = spec.offline == Some(false);
    if hosts.is_empty() || !is_opened {
        return None;
    }

    Some(format!(
        "`kubeadm` names hosts outside the test cluster, which its nodes may call: {}; put the documents into a file and give its \
             path, and joinder replaces them",
        hosts.join(", ")
    ))
}

/// Returns the kubeadm documents of the cluster and of all its nodes as one YAML text.
fn concatenate_kubeadm_documents(spec: &ClusterSpec) -> String {
    let mut texts = Vec::new();
    texts.extend(spec.kubeadm.as_deref());
    for settings in &spec.nodes {
        texts.extend(settings.kubeadm.as_deref());
    }
    texts.join("\n---\n")
}

/// Copies the pod subnets from kubeadm's configuration into the topology. If they cannot be divided into a range for
/// each node, that is an error, and the topology stays as it is.
pub fn set_pod_subnets(topology: &mut Topology) -> Result<(), PodSubnetError> {
    let settings =
        parse_kubeadm_documents(&topology.spec).pod_settings(topology.network.ip_family)?;

    let updated = Topology {
        pod_subnets: settings.subnets,
        ..topology.clone()
    };
    // The ranges are computed only to check that each node can get one.
    let subnet_of_containers = updated.subnet;
    let no_existing_ranges = PodRanges::new();
    updated.pod_ranges(subnet_of_containers, &no_existing_ranges)?;

    *topology = updated;
    topology.warnings.extend(settings.warnings);
    Ok(())
}
