//! Decides names, roles and addresses from what the user asked for. No I/O.

use std::collections::BTreeMap;
use std::fmt;
use std::net::Ipv4Addr;
use std::time::Duration;

use super::addresses::{ClusterNetwork, Host, NetworkOptions};
use super::etcd_flags::{self, Flag};
use super::node_settings::to_text_map;
use super::pod_subnet::{PodRanges, PodSubnetError, PodSubnets};
use super::topology_error::{NameFlaw, NodeVersionProblem, TopologyError, TopologyProblem};
use crate::node::Node;
use crate::select::selector_term::{TermMatch, match_term};
use joinder_containers::engine::api::Subnet;
use joinder_containers::image::version::VersionRequest;
use joinder_model::event::Role;
use joinder_model::workflow::{
    ClusterSpec, Discovery, DurationSpec, Endpoint, EtcdPlacement, NodeVersion, Selector,
};
use joinder_system::wait::patience_factor;

pub const DEFAULT_CLUSTER_NAME: &str = "joinder";
/// `sysconf(HOST_NAME_MAX)` is 64, a DNS label 63.
const MAX_HOST_NAME_LENGTH: usize = 63;
/// The members of an external etcd that has nodes of its own.
const ETCD_HOST_COUNT: u8 = 3;

/// The plan of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Topology {
    pub name: String,
    /// In the order of their indexes, control planes first.
    pub nodes: Vec<PlannedNode>,
    pub network: NetworkOptions,
    /// Default: the next free one.
    pub subnet: Option<Subnet>,
    pub pod_subnets: PodSubnets,
    /// How joining nodes find the cluster.
    pub discovery: Discovery,
    /// Set if the cluster is etcd alone, without Kubernetes.
    pub etcd_only: Option<EtcdOnlyOptions>,
    pub kinder: KinderOptions,
    pub kubeadm_settings: KubeadmSettings,
    /// What it was planned from. The nodes keep it in a label, for later commands.
    pub spec: ClusterSpec,
    /// For the user.
    pub warnings: Vec<String>,
}

/// The result of [`Topology::resized`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResizedTopology {
    /// With the new nodes, and without the removed ones.
    pub topology: Topology,
    pub new_nodes: Vec<PlannedNode>,
}

/// Options that only kinder's commands have.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KinderOptions {
    /// Add kind's and kinder's labels, so that their commands find the containers.
    pub add_kind_labels: bool,
    pub external_etcd_image: Option<String>,
}

/// Settings for kubeadm, in addition to names and addresses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KubeadmSettings {
    /// Timeout of each call to etcd; default: kubeadm's two minutes.
    pub etcd_api_call: Option<Duration>,
    /// Timeout for the kubelet's certificate; default: kubeadm's five minutes.
    pub tls_bootstrap: Option<Duration>,
    /// Timeout for discovery; default: kubeadm's five minutes.
    pub discovery: Option<Duration>,
    pub etcd_args: Vec<Flag>,
    /// Whether the waits around kubeadm are shortened: `fast` in a workflow.
    pub is_fast: bool,
}

impl KubeadmSettings {
    pub(crate) fn from_spec(spec: &ClusterSpec) -> Self {
        let timeouts = &spec.timeouts;
        Self {
            etcd_api_call: timeouts.etcd_api_call.map(DurationSpec::duration),
            tls_bootstrap: timeouts.tls_bootstrap.map(DurationSpec::duration),
            discovery: timeouts.discovery.map(DurationSpec::duration),
            // `--patience`, the factor for slow machines, is applied to the timeouts above only when kubeadm's
            // configuration is written.
            etcd_args: etcd_flags::from_spec(spec, patience_factor()),
            is_fast: spec.fast,
        }
    }
}

/// How members run if the cluster is etcd alone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EtcdOnlyOptions {
    /// How many members the cluster begins with: the first nodes.
    pub members: u8,
    pub args: Vec<Flag>,
    pub env: BTreeMap<String, String>,
}

impl EtcdOnlyOptions {
    /// Reads the workflow's settings for a cluster of etcd without Kubernetes. Returns `None` if the workflow does not ask for one, which
    /// it does by `etcd.members`.
    fn from_spec(spec: &ClusterSpec) -> Option<Self> {
        let members = spec.etcd.members?;
        Some(Self {
            members,
            args: etcd_flags::from_spec(spec, patience_factor()),
            env: to_text_map(&spec.etcd.env),
        })
    }
}

/// A node as selectors name it, by its role and its number within that role: `cp2`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NumberedNode {
    pub role: Role,
    /// Counted from 1.
    pub(crate) number: u8,
}

impl fmt::Display for NumberedNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let prefix = match self.role {
            Role::ControlPlane => "cp",
            Role::Worker => "worker",
            Role::Etcd | Role::EtcdHost => "etcd",
        };
        write!(f, "{prefix}{}", self.number)
    }
}

/// A node that a cluster is to have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedNode {
    /// Container and node name, kinder's: `NAME-control-plane-1`.
    pub name: String,
    pub role: Role,
    /// Position in the cluster, from 1.
    pub index: u8,
    /// kubeadm's and the kubelet's version if it differs from the cluster's, `v1.35.4`.
    pub version: Option<String>,
}

impl PlannedNode {
    fn new(cluster: &str, role: Role, number: u8, index: u8) -> Self {
        Self {
            name: format!("{cluster}-{}-{number}", role.as_str()),
            role,
            index,
            version: None,
        }
    }

    /// Returns the node's number among the nodes of its role, from 1. It is read from the end of the node's name, as in
    /// `joinder-worker-2`.
    pub(crate) fn number(&self) -> u8 {
        let suffix = self.name.rsplit('-').next().unwrap_or_default();
        suffix.parse().unwrap_or(0)
    }

    pub fn numbered(&self) -> NumberedNode {
        NumberedNode {
            role: self.role,
            number: self.number(),
        }
    }

    /// Describes a node that already exists as a planned node, without a version of its own.
    pub(crate) fn from_node(node: &Node) -> Self {
        Self {
            name: node.name.clone(),
            role: node.role,
            index: node.index,
            version: None,
        }
    }

    pub fn host(&self) -> Host {
        Host::node(self.index)
    }

    /// Gives the node its own version of kubeadm and the kubelet.
    ///
    /// # Errors
    /// If it runs no Kubernetes, already has its own version, or is the first node, whose `kubeadm init` sets the cluster's version.
    fn set_version(&mut self, version: &str, is_first: bool) -> Result<(), NodeVersionProblem> {
        let node = self.name.clone();
        if matches!(self.role, Role::Etcd | Role::EtcdHost) {
            return Err(NodeVersionProblem::EtcdNode { node });
        }
        if is_first {
            return Err(NodeVersionProblem::FirstNode { node });
        }
        if let Some(earlier) = &self.version {
            return Err(NodeVersionProblem::TwoVersions {
                node,
                version: version.to_owned(),
                earlier: earlier.clone(),
            });
        }

        self.version = Some(version.to_owned());
        Ok(())
    }

    /// Whether any term of a selector such as `[cp2, workers]` selects this node. `is_first` says whether this is the node on which the
    /// cluster begins, which some terms ask for.
    ///
    /// # Errors
    /// If the selector has a term such as `leader`. Nodes get their versions before etcd runs, so there is no leader yet.
    fn is_selected_by(
        &self,
        selector: &Selector,
        is_first: bool,
    ) -> Result<bool, NodeVersionProblem> {
        let Selector(terms) = selector;

        // all terms are looked at, also after a match, because a later one may be an error
        let mut is_selected = false;
        for term in terms {
            match match_term(term, &self.name, self.role, is_first) {
                TermMatch::Selected => is_selected = true,
                TermMatch::NotSelected => {}
                TermMatch::DependsOnEtcd => {
                    return Err(NodeVersionProblem::DependsOnEtcd(term.clone()));
                }
            }
        }
        Ok(is_selected)
    }
}

impl Topology {
    /// A /24, minus the addresses below the first node's and the broadcast address.
    pub const MAX_NODES: u16 = 240;

    /// The highest index that has an address.
    pub(crate) fn max_index() -> u8 {
        u8::try_from(Self::MAX_NODES).unwrap_or(u8::MAX)
    }

    /// Plans the nodes that a workflow's `cluster` asks for. `name_override` takes precedence over the name in `spec`.
    ///
    /// # Errors
    /// Everything that is wrong with `spec`, not only the first problem.
    pub fn from_spec(
        spec: &ClusterSpec,
        name_override: Option<&str>,
    ) -> Result<Self, Vec<TopologyError>> {
        let name = name_override
            .or(spec.name.as_deref())
            .unwrap_or(DEFAULT_CLUSTER_NAME);
        let etcd_only = EtcdOnlyOptions::from_spec(spec);
        let counts = NodeCounts::from_spec(spec);
        let mut nodes = counts.plan_nodes(name);

        let mut problems = counts.find_problems(etcd_only.as_ref());
        problems.extend(check_name(name).err());
        problems.extend(check_subnet(spec).err());
        let version_problems = apply_version_entries(&mut nodes, &spec.versions);
        problems.extend(version_problems);
        problems.extend(check_name_length(name, &nodes).err());
        if !problems.is_empty() {
            return Err(problems.into_iter().map(TopologyError::from).collect());
        }

        let network = NetworkOptions::from_spec(spec);
        Ok(Self {
            name: name.to_owned(),
            nodes,
            network,
            pod_subnets: PodSubnets::default_for(network.ip_family),
            spec: spec.clone(),
            subnet: spec.subnet.as_deref().and_then(parse_subnet),
            discovery: spec.discovery,
            etcd_only,
            kubeadm_settings: KubeadmSettings::from_spec(spec),
            warnings: collect_warnings(counts.control_planes),
            ..Self::default()
        })
    }

    /// Plans the same cluster with this many control planes and workers. If there are too many nodes of a role, those with the highest
    /// numbers are removed; if there are too few, new ones are added.
    ///
    /// # Errors
    /// No control plane, too many nodes, names that are too long, or too few address ranges for pods.
    pub fn resized(
        &self,
        control_planes: u8,
        workers: u8,
    ) -> Result<ResizedTopology, TopologyError> {
        let counts = NodeCounts {
            control_planes,
            workers,
            etcd_nodes: self.count_nodes(Role::EtcdHost),
            is_etcd_only: false,
        };
        counts.check_has_control_plane()?;
        counts.check_maximum()?;

        let mut nodes = self.lowest_numbered(Role::ControlPlane, control_planes);
        nodes.extend(self.lowest_numbered(Role::Worker, workers));
        nodes.extend(self.lowest_numbered(Role::EtcdHost, counts.etcd_nodes));

        let new_nodes = self.plan_missing_nodes(&nodes, counts);
        check_name_length(&self.name, &new_nodes)?;
        nodes.extend(new_nodes.iter().cloned());
        nodes.sort_by_key(|node| node.index);

        let topology = Self {
            nodes,
            ..self.clone()
        };
        // the ranges are assigned when the nodes are created; this only checks that there are enough
        let no_existing_ranges = PodRanges::new();
        topology
            .pod_ranges(self.subnet, &no_existing_ranges)
            .map_err(TopologyProblem::PodSubnet)?;
        Ok(ResizedTopology {
            topology,
            new_nodes,
        })
    }

    /// The `count` nodes of this role that have the lowest numbers, or all of them if there are fewer.
    fn lowest_numbered(&self, role: Role, count: u8) -> Vec<PlannedNode> {
        let mut nodes: Vec<PlannedNode> = self
            .nodes
            .iter()
            .filter(|node| node.role == role)
            .cloned()
            .collect();
        nodes.sort_by_key(PlannedNode::number);
        nodes.truncate(usize::from(count));
        nodes
    }

    /// Plans the nodes that must be added to `kept_nodes` to reach `counts`.
    ///
    /// A new node gets the next number within its role, which ends its name, as in `joinder-worker-3`. It also gets a free index, which is
    /// unique in the whole cluster and decides its address.
    fn plan_missing_nodes(
        &self,
        kept_nodes: &[PlannedNode],
        counts: NodeCounts,
    ) -> Vec<PlannedNode> {
        let mut free_indexes = self.free_indexes(kept_nodes).into_iter();

        let mut new_nodes = Vec::new();
        for (role, wanted_count) in counts.by_role() {
            let numbers = numbers_for_new_nodes(kept_nodes, role, wanted_count);
            // all roles draw from the same `free_indexes`
            for (number_in_role, index) in numbers.zip(&mut free_indexes) {
                new_nodes.push(PlannedNode::new(&self.name, role, number_in_role, index));
            }
        }
        new_nodes
    }

    /// The node indexes that no node in `kept_nodes` has, in the order in which new nodes get them.
    ///
    /// Those above the highest current index come first. An index decides an address, and a new node should not get the
    /// address of a node that was just removed.
    fn free_indexes(&self, kept_nodes: &[PlannedNode]) -> Vec<u8> {
        let highest_before_resize = self.nodes.iter().map(|node| node.index).max().unwrap_or(0);
        let higher_indexes = highest_before_resize.saturating_add(1)..=Self::max_index();
        let lower_indexes = 1..=highest_before_resize;
        let taken: Vec<u8> = kept_nodes.iter().map(|node| node.index).collect();

        higher_indexes
            .chain(lower_indexes)
            .filter(|index| !taken.contains(index))
            .collect()
    }

    /// Gives each node an address range for its pods. The ranges avoid `network`, the subnet of the node containers, if that is already
    /// known. Nodes in `existing` keep their ranges.
    ///
    /// # Errors
    /// If the pods' subnet is unusable, or too small.
    pub fn pod_ranges(
        &self,
        network: Option<Subnet>,
        existing: &PodRanges,
    ) -> Result<PodRanges, PodSubnetError> {
        let indexes: Vec<u8> = self.nodes.iter().map(|node| node.index).collect();
        self.pod_subnets.assign(&indexes, network, existing)
    }

    /// How many learners etcd accepts at a time.
    pub fn max_learners(&self) -> usize {
        match &self.etcd_only {
            Some(etcd) => etcd_flags::max_learners(&etcd.args, &etcd.env),
            None => etcd_flags::max_learners(&self.kubeadm_settings.etcd_args, &BTreeMap::new()),
        }
    }

    pub fn count_nodes(&self, role: Role) -> u8 {
        let count = self.nodes.iter().filter(|node| node.role == role).count();
        u8::try_from(count).unwrap_or(u8::MAX)
    }

    /// The names of all containers of the cluster: nodes, load balancer and external etcd.
    pub(crate) fn container_names(&self) -> Vec<String> {
        let mut names: Vec<String> = self.nodes.iter().map(|node| node.name.clone()).collect();
        if self.has_load_balancer() {
            names.push(self.load_balancer_name());
        }
        if self.kinder.external_etcd_image.is_some() {
            names.push(self.external_etcd_name());
        }
        names
    }

    pub fn load_balancer_name(&self) -> String {
        format!("{}-lb", self.name)
    }

    /// The only node to which the cluster's endpoint leads; `None` if it can lead to each control-plane node.
    pub fn endpoint_node(&self) -> Option<&str> {
        let is_one_node = matches!(self.network.endpoint, Endpoint::FirstNode | Endpoint::None);
        let first = self.nodes.first().filter(|_| is_one_node)?;
        Some(&first.name)
    }

    pub fn has_load_balancer(&self) -> bool {
        self.network.endpoint.has_load_balancer()
    }

    /// The cluster's network, if it gets this subnet.
    pub fn network_in(&self, subnet: Subnet) -> ClusterNetwork {
        ClusterNetwork {
            name: self.name.clone(),
            subnet,
            options: self.network,
        }
    }

    pub fn external_etcd_name(&self) -> String {
        format!("{}-etcd", self.name)
    }
}

/// The numbers of the nodes that must be added to have `wanted_count` of this role. They follow the highest number of a
/// kept node: with workers 1 and 3 kept and four wanted, they are 4 and 5. After 255 come the lowest free numbers.
fn numbers_for_new_nodes(
    kept_nodes: &[PlannedNode],
    role: Role,
    wanted_count: u8,
) -> impl Iterator<Item = u8> {
    let kept_numbers: Vec<u8> = kept_nodes
        .iter()
        .filter(|node| node.role == role)
        .map(PlannedNode::number)
        .collect();
    let highest_number = kept_numbers.iter().copied().max().unwrap_or(0);
    // The caller never keeps more nodes than it wants.
    let missing_count = usize::from(wanted_count) - kept_numbers.len();

    let above_highest = highest_number.saturating_add(1)..=u8::MAX;
    let below_highest = 1..highest_number;
    above_highest
        .chain(below_highest)
        .filter(move |number| !kept_numbers.contains(number))
        .take(missing_count)
}

/// How many nodes of each role were asked for.
#[derive(Clone, Copy)]
struct NodeCounts {
    control_planes: u8,
    workers: u8,
    etcd_nodes: u8,
    /// Whether they are for a cluster of etcd without Kubernetes.
    is_etcd_only: bool,
}

impl NodeCounts {
    /// Reads how many nodes of each role a workflow asks for. With `etcd.members`, it asks for etcd nodes instead of
    /// control planes.
    fn from_spec(spec: &ClusterSpec) -> Self {
        match spec.etcd.members {
            Some(members) => Self {
                control_planes: 0,
                workers: spec.workers,
                // there may be spare nodes, which become members later
                etcd_nodes: spec.etcd.nodes.unwrap_or(members),
                is_etcd_only: true,
            },
            None => Self {
                control_planes: spec.control_planes.unwrap_or(1),
                workers: spec.workers,
                etcd_nodes: match spec.etcd.external {
                    Some(EtcdPlacement::OwnNodes) => ETCD_HOST_COUNT,
                    _ => 0,
                },
                is_etcd_only: false,
            },
        }
    }

    /// Returns each role with its number of nodes, in the order in which the nodes get their indexes.
    fn by_role(self) -> [(Role, u8); 3] {
        let etcd_role = if self.is_etcd_only {
            Role::Etcd
        } else {
            Role::EtcdHost
        };
        [
            (Role::ControlPlane, self.control_planes),
            (Role::Worker, self.workers),
            (etcd_role, self.etcd_nodes),
        ]
    }

    /// Plans all nodes. A node's number counts within its role, and its index across the whole cluster; both begin at 1.
    fn plan_nodes(self, cluster_name: &str) -> Vec<PlannedNode> {
        let mut unused_indexes = 1..=u8::MAX;
        let mut nodes = Vec::new();
        for (role, count) in self.by_role() {
            for number in 1..=count {
                let Some(index) = unused_indexes.next() else {
                    // there are too many nodes, which `check_maximum` reports to the user
                    return nodes;
                };
                nodes.push(PlannedNode::new(cluster_name, role, number, index));
            }
        }
        nodes
    }

    /// All that is wrong with these numbers of nodes. `etcd_only` is given for a cluster of etcd without Kubernetes.
    fn find_problems(self, etcd_only: Option<&EtcdOnlyOptions>) -> Vec<TopologyProblem> {
        let minimum_result = match etcd_only {
            Some(etcd) => self.check_has_nodes_for_members(etcd.members),
            None => self.check_has_control_plane(),
        };

        let mut problems = Vec::new();
        problems.extend(minimum_result.err());
        problems.extend(self.check_maximum().err());
        problems
    }

    fn check_has_control_plane(self) -> Result<(), TopologyProblem> {
        if self.control_planes == 0 {
            return Err(TopologyProblem::NoControlPlane);
        }
        Ok(())
    }

    /// Checks that a cluster of etcd without Kubernetes begins with at least one member, and has a node for each of them.
    fn check_has_nodes_for_members(self, members: u8) -> Result<(), TopologyProblem> {
        if members == 0 {
            return Err(TopologyProblem::NoMember);
        }
        if self.etcd_nodes < members {
            return Err(TopologyProblem::TooFewEtcdNodes {
                members,
                nodes: self.etcd_nodes,
            });
        }
        Ok(())
    }

    /// Checks that all nodes fit into the cluster's subnet.
    fn check_maximum(self) -> Result<(), TopologyProblem> {
        let count =
            u16::from(self.control_planes) + u16::from(self.workers) + u16::from(self.etcd_nodes);
        if count > Topology::MAX_NODES {
            return Err(TopologyProblem::TooManyNodes {
                count,
                max: Topology::MAX_NODES,
                is_etcd_only: self.is_etcd_only,
            });
        }
        Ok(())
    }
}

/// Applies a workflow's `versions`, which gives some nodes another version of Kubernetes than the cluster's. Returns a
/// problem for each entry that is wrong.
fn apply_version_entries(
    nodes: &mut [PlannedNode],
    entries: &[NodeVersion],
) -> Vec<TopologyProblem> {
    let mut problems = Vec::new();
    for (index, entry) in entries.iter().enumerate() {
        if let Err(problem) = set_node_versions(nodes, entry) {
            problems.push(TopologyProblem::NodeVersion { index, problem });
        }
    }
    problems
}

/// Applies one entry of a workflow's `versions`: the nodes that it selects get its version of kubeadm and the kubelet.
fn set_node_versions(
    nodes: &mut [PlannedNode],
    entry: &NodeVersion,
) -> Result<(), NodeVersionProblem> {
    let version = normalize_version(&entry.kubernetes)?;
    let first_index = nodes.iter().map(|node| node.index).min();

    let mut selects_any = false;
    for node in nodes {
        // The first node cannot get its own version, because its `kubeadm init` sets the cluster's.
        let is_first = Some(node.index) == first_index;
        if node.is_selected_by(&entry.nodes, is_first)? {
            node.set_version(&version, is_first)?;
            selects_any = true;
        }
    }

    if !selects_any {
        return Err(NodeVersionProblem::NoNode {
            selector: entry.nodes.to_string(),
        });
    }
    Ok(())
}

/// Turns `1.35.4` or `v1.35.4` into `v1.35.4`, and `1.35` into `v1.35`.
fn normalize_version(text: &str) -> Result<String, NodeVersionProblem> {
    let without_prefix = text.trim_start_matches('v');
    if VersionRequest::parse(text).is_err() {
        return Err(NodeVersionProblem::InvalidVersion(text.to_owned()));
    }
    Ok(format!("v{without_prefix}"))
}

fn collect_warnings(control_planes: u8) -> Vec<String> {
    let mut warnings = Vec::new();
    warnings.extend(patience_warning());
    warnings.extend(even_count_warning(control_planes));
    warnings
}

/// Warns that `--patience` multiplies all time limits, if that flag is given.
fn patience_warning() -> Option<String> {
    let factor = patience_factor();
    if factor <= 1 {
        return None;
    }
    Some(format!(
        "with --patience {factor}, all time limits are {factor} times as long as shown"
    ))
}

/// Warns that an even number of control planes gains nothing. Two are accepted, since that is the smallest cluster in
/// which a control plane joins.
fn even_count_warning(control_planes: u8) -> Option<String> {
    if control_planes <= 2 || !control_planes.is_multiple_of(2) {
        return None;
    }

    let one_fewer = control_planes - 1;
    // more than half of the voters must remain
    let quorum = control_planes / 2 + 1;
    let tolerated_losses = control_planes - quorum;
    let voters = if tolerated_losses == 1 {
        "voter"
    } else {
        "voters"
    };
    Some(format!(
        "{control_planes} control-plane nodes: etcd tolerates the loss of {tolerated_losses} {voters}, the same as with {one_fewer}; an odd number is better"
    ))
}

/// Checks that a cluster's name can be part of a host name.
fn check_name(name: &str) -> Result<(), TopologyProblem> {
    match find_name_flaw(name) {
        None => Ok(()),
        Some(flaw) => Err(TopologyProblem::InvalidName {
            name: name.to_owned(),
            flaw,
        }),
    }
}

/// Why this text is not a DNS label, apart from its length; `None` if it is one.
fn find_name_flaw(name: &str) -> Option<NameFlaw> {
    if name.is_empty() {
        return Some(NameFlaw::Empty);
    }
    for character in name.chars() {
        if !matches!(character, 'a'..='z' | '0'..='9' | '-') {
            return Some(NameFlaw::InvalidCharacter(character));
        }
    }
    if name.starts_with('-') || name.ends_with('-') {
        return Some(NameFlaw::DashAtEnd);
    }
    None
}

/// Checks that the names of the nodes, which begin with the cluster's name, are short enough for host names.
fn check_name_length(cluster_name: &str, nodes: &[PlannedNode]) -> Result<(), TopologyProblem> {
    let Some(longest) = nodes.iter().max_by_key(|node| node.name.len()) else {
        return Ok(());
    };
    if longest.name.len() <= MAX_HOST_NAME_LENGTH {
        return Ok(());
    }

    let excess = longest.name.len() - MAX_HOST_NAME_LENGTH;
    Err(TopologyProblem::NameTooLong {
        name: cluster_name.to_owned(),
        max_length: cluster_name.len().saturating_sub(excess),
        node: longest.name.clone(),
        max_host_name_length: MAX_HOST_NAME_LENGTH,
    })
}

/// Checks that the workflow's `subnet` is valid, if it has one.
fn check_subnet(spec: &ClusterSpec) -> Result<(), TopologyProblem> {
    if let Some(text) = &spec.subnet
        && parse_subnet(text).is_none()
    {
        return Err(TopologyProblem::InvalidSubnet(text.clone()));
    }
    Ok(())
}

/// Parses a subnet such as `10.213.7.0/24`. Returns `None` unless it is a private /24 whose address ends in 0.
fn parse_subnet(text: &str) -> Option<Subnet> {
    let address: Ipv4Addr = text.strip_suffix("/24")?.parse().ok()?;
    let subnet = Subnet::containing(address);
    if address != subnet.address(0) || !address.is_private() {
        return None;
    }
    Some(subnet)
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::workflow::EtcdSpec;

    fn spec(control_planes: u8, workers: u8) -> ClusterSpec {
        ClusterSpec {
            control_planes: Some(control_planes),
            workers,
            ..ClusterSpec::default()
        }
    }

    fn etcd_spec(members: u8, nodes: Option<u8>) -> ClusterSpec {
        ClusterSpec {
            etcd: EtcdSpec {
                members: Some(members),
                nodes,
                ..EtcdSpec::default()
            },
            ..ClusterSpec::default()
        }
    }

    fn plan(spec: &ClusterSpec, name: &str) -> Topology {
        Topology::from_spec(spec, Some(name)).expect("valid")
    }

    fn error_text(spec: &ClusterSpec) -> String {
        let errors = Topology::from_spec(spec, None).expect_err("invalid");
        errors.iter().map(ToString::to_string).collect()
    }

    fn names_and_indexes(nodes: &[PlannedNode]) -> String {
        let entries: Vec<String> = nodes
            .iter()
            .map(|node| format!("{}={}", node.name, node.index))
            .collect();
        entries.join(" ")
    }

    #[test]
    fn the_learner_limit_follows_the_flags_of_the_members() {
        let mut topology = plan(&spec(3, 0), "x");
        assert_eq!(topology.max_learners(), 1);

        topology.kubeadm_settings.etcd_args = vec![("max-learners".into(), "2".into())];
        assert_eq!(
            topology.max_learners(),
            2,
            "kubeadm's members get the flag too"
        );

        topology.etcd_only = Some(EtcdOnlyOptions {
            members: 1,
            args: vec![("max-learners".into(), "4".into())],
            ..EtcdOnlyOptions::default()
        });
        assert_eq!(topology.max_learners(), 4);
    }

    #[test]
    fn names_are_kinders_and_addresses_follow_the_index() {
        let topology = Topology::from_spec(&spec(3, 2), None).expect("fine");
        let subnet = Subnet([10, 213, 0]);
        let nodes: Vec<String> = topology
            .nodes
            .iter()
            .map(|node| {
                format!(
                    "{} {}",
                    node.name,
                    topology.network_in(subnet).address(node.host())
                )
            })
            .collect();
        assert_eq!(
            nodes,
            [
                "joinder-control-plane-1 10.213.0.11",
                "joinder-control-plane-2 10.213.0.12",
                "joinder-control-plane-3 10.213.0.13",
                "joinder-worker-1 10.213.0.14",
                "joinder-worker-2 10.213.0.15",
            ]
        );
        assert!(topology.has_load_balancer() && topology.warnings.is_empty());
    }

    #[test]
    fn etcd_alone_has_nodes_for_members_that_come_later() {
        let topology = plan(&etcd_spec(1, Some(3)), "x");
        assert_eq!(
            names_and_indexes(&topology.nodes),
            "x-etcd-1=1 x-etcd-2=2 x-etcd-3=3"
        );
        assert!(!topology.has_load_balancer() && topology.warnings.is_empty());
        assert_eq!(plan(&etcd_spec(2, None), "x").nodes.len(), 2);

        assert_eq!(
            error_text(&etcd_spec(0, None)),
            "etcd.members: etcd needs at least 1 member"
        );
        assert_eq!(
            error_text(&etcd_spec(3, Some(2))),
            "etcd.nodes: 3 members need 3 nodes, but there are only 2"
        );
    }

    #[test]
    fn names_go_on_counting_and_an_index_is_not_given_again_at_once() {
        let ResizedTopology {
            topology: grown,
            new_nodes,
        } = plan(&spec(1, 1), "x").resized(3, 1).expect("valid");
        assert_eq!(
            names_and_indexes(&new_nodes),
            "x-control-plane-2=3 x-control-plane-3=4"
        );
        assert_eq!(
            names_and_indexes(&grown.nodes),
            "x-control-plane-1=1 x-worker-1=2 x-control-plane-2=3 x-control-plane-3=4"
        );

        let unchanged = grown.resized(3, 1).expect("valid");
        assert_eq!(unchanged.topology, grown);
        assert_eq!(unchanged.new_nodes, []);

        let ResizedTopology {
            topology: shrunk,
            new_nodes,
        } = grown.resized(2, 2).expect("valid");
        assert_eq!(names_and_indexes(&new_nodes), "x-worker-2=5");
        assert_eq!(
            names_and_indexes(&shrunk.nodes),
            "x-control-plane-1=1 x-worker-1=2 x-control-plane-2=3 x-worker-2=5"
        );

        let full = plan(&spec(240, 0), "x").resized(239, 1).expect("valid");
        assert_eq!(names_and_indexes(&full.new_nodes), "x-worker-1=240");
    }

    #[test]
    fn after_the_highest_possible_number_the_lowest_free_ones_are_given() {
        let mut topology = plan(&spec(1, 1), "x");
        topology
            .nodes
            .push(PlannedNode::new("x", Role::Worker, 254, 3));

        let grown = topology.resized(1, 5).expect("valid");

        assert_eq!(
            names_and_indexes(&grown.new_nodes),
            "x-worker-255=4 x-worker-2=5 x-worker-3=6"
        );
    }

    #[test]
    fn an_impossible_size_is_refused() {
        let topology = plan(&spec(1, 1), "x");
        assert_eq!(
            topology.resized(0, 1),
            Err(TopologyProblem::NoControlPlane.into())
        );

        let too_many = TopologyProblem::TooManyNodes {
            count: 300,
            max: 240,
            is_etcd_only: false,
        };
        assert_eq!(topology.resized(200, 100), Err(too_many.into()));

        let with_long_name = plan(&spec(1, 0), &"a".repeat(47));
        let error = with_long_name.resized(12, 0).expect_err("too long");
        assert!(error.to_string().contains("at most 46 fit"));
    }

    #[test]
    fn all_problems_are_found_at_once() {
        let bad = ClusterSpec {
            subnet: Some("10.0.0.0/16".into()),
            ..spec(0, 250)
        };
        let errors = Topology::from_spec(&bad, Some("My_Cluster")).expect_err("all wrong");
        assert_eq!(errors.len(), 4, "{errors:?}");
    }

    #[test]
    fn a_name_must_fit_into_host_names() {
        for (length, fits) in [
            (1, true),
            (47, true),
            (48, false),
            (63, false),
            (64, false),
            (100, false),
        ] {
            let name = "a".repeat(length);
            assert_eq!(
                Topology::from_spec(&spec(1, 0), Some(&name)).is_ok(),
                fits,
                "{length}"
            );
        }
        for name in ["", "A", "a_b", "-a", "a-", "a.b", "ä"] {
            assert!(
                Topology::from_spec(&spec(1, 0), Some(name)).is_err(),
                "{name}"
            );
        }
    }

    #[test]
    fn an_even_number_above_two_warns_and_zero_is_an_error() {
        assert_eq!(plan(&spec(2, 0), "x").warnings.len(), 0);
        assert_eq!(plan(&spec(4, 0), "x").warnings.len(), 1);
        assert_eq!(
            Topology::from_spec(&spec(0, 0), None),
            Err(vec![TopologyProblem::NoControlPlane.into()])
        );
    }
}
