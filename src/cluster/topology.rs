//! Decides names, roles and addresses from what the user asked for. No I/O.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use thiserror::Error;

use super::pod_subnet::{PodRanges, PodSubnet, PodSubnetError};
use super::selector_match::means;
use crate::cluster::node::Role;
use crate::engine::api::Subnet;
use crate::event::UsedImage;
use crate::sys::wait::patience;
use crate::workflow::{ClusterSpec, Discovery, NodeVersion, Path};

/// The default name of a cluster.
pub const DEFAULT_NAME: &str = "joinder";
/// The longest host name (`sysconf(HOST_NAME_MAX)` is 64, a DNS label 63).
const LONGEST_NAME: usize = 63;
/// Last byte of the first node's address, minus one. Lower addresses belong to the gateway and the load balancer.
const FIRST_HOST: u8 = 10;
/// Last byte of an external etcd's address.
const EXTERNAL_ETCD_HOST: u8 = 3;
/// How many learners etcd accepts at a time (`membership.DefaultMaxLearners`).
const MAX_LEARNERS: usize = 1;
/// Last byte of the load balancer's address.
const LOAD_BALANCER_HOST: u8 = 2;

/// Images that were chosen for a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Images {
    /// The node image's name.
    pub node: String,
    /// Whether it or the image of an upgrade is the user's own build, and not the image of a release.
    pub is_own: bool,
    /// What the record says of it.
    pub used: Option<UsedImage>,
    /// What the record says of the image that the last upgrade goes to.
    pub last_upgrade: Option<UsedImage>,
    /// Its Kubernetes version, `v1.36.3`; `None`: read it from a node, since the image has no label.
    pub kubernetes: Option<String>,
    /// Its etcd version, `3.6.16`; `None`: kubeadm's default.
    pub etcd: Option<String>,
    /// Node images for nodes with their own version, by version.
    pub others: BTreeMap<String, String>,
    /// Images for etcd versions that members are started with later, if the cluster is etcd alone.
    pub more_etcd: BTreeMap<String, String>,
    /// Node images that later steps upgrade to, by the versions of Kubernetes and etcd that the steps name.
    pub upgrades: BTreeMap<(String, Option<String>), Self>,
    /// The node image with Cluster API's managers.
    pub management: Option<Box<Self>>,
}

/// Options that only kinder's commands have.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Extras {
    /// Add kind's and kinder's labels, so that their commands find the containers.
    pub compat: bool,
    /// The image of the external etcd, if there is one.
    pub external_etcd: Option<String>,
    /// Folders of the engine's machine that are mounted into the nodes.
    pub binds: Vec<String>,
}

/// The plan of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Topology {
    /// The cluster's name.
    pub name: String,
    /// Nodes in the order of their indexes, control planes first.
    pub nodes: Vec<NodePlace>,
    /// Is there a load balancer?
    pub load_balancer: bool,
    /// A custom subnet.
    pub subnet: Option<Subnet>,
    /// Where the pods' addresses come from.
    pub pod_subnet: PodSubnet,
    /// How joining nodes find the cluster.
    pub discovery: Discovery,
    /// etcd alone, without Kubernetes.
    pub etcd: Option<EtcdAlone>,
    /// Options that only kinder's commands have.
    pub extras: Extras,
    /// Settings for kubeadm.
    pub kubeadm: Settings,
    /// Warnings for the user.
    pub warnings: Vec<String>,
}

/// Settings for kubeadm, in addition to names and addresses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Settings {
    /// Timeout of each call to etcd; default: kubeadm's two minutes.
    pub etcd_api_call: Option<Duration>,
    /// Timeout for the kubelet's certificate; default: kubeadm's five minutes.
    pub tls_bootstrap: Option<Duration>,
    /// Timeout for discovery; default: kubeadm's five minutes.
    pub discovery: Option<Duration>,
    /// Flags of the etcd members, with their values.
    pub etcd_args: Vec<(String, String)>,
}

/// How members run if the cluster is etcd alone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EtcdAlone {
    /// How many members the cluster begins with: the first nodes.
    pub members: u8,
    /// Flags with their values.
    pub args: Vec<(String, String)>,
    /// Environment.
    pub env: BTreeMap<String, String>,
}

impl EtcdAlone {
    fn of(spec: &ClusterSpec) -> Option<Self> {
        let args = args(spec, patience());
        let env = spec
            .etcd
            .env
            .0
            .iter()
            .map(|(name, value)| (name.clone(), value.0.clone()))
            .collect();
        spec.etcd.members.map(|members| Self { members, args, env })
    }
}

/// Sets the versions of nodes that have their own.
fn versions(nodes: &mut [NodePlace], wanted: &NodeVersion) -> Result<(), String> {
    let text = wanted.kubernetes.trim_start_matches('v');
    if semver::Version::parse(text).is_err() {
        return Err(format!(
            "{:?} is not a complete Kubernetes version; write it as in v1.35.4",
            wanted.kubernetes
        ));
    }
    let first = nodes.iter().map(|node| node.index).min();
    let mut meant = 0;
    for node in nodes {
        let is_first = Some(node.index) == first;
        let is_meant = |pick| means(pick, &node.name, node.role, is_first);
        if let Some(pick) = wanted.nodes.0.iter().find(|pick| is_meant(pick).is_none()) {
            return Err(format!(
                "{pick} is known only when etcd runs; name the nodes instead"
            ));
        }
        if !wanted
            .nodes
            .0
            .iter()
            .any(|pick| is_meant(pick) == Some(true))
        {
            continue;
        }
        meant += 1;
        match &node.version {
            _ if node.role == Role::Etcd => {
                return Err(format!(
                    "{} is etcd alone: there is no Kubernetes on it",
                    node.name
                ));
            }
            _ if is_first => {
                return Err(format!(
                    "{} always has the cluster's version; set that with `kubernetes`",
                    node.name
                ));
            }
            Some(other) => {
                return Err(format!(
                    "{} has two versions, v{text} and {other}",
                    node.name
                ));
            }
            None => node.version = Some(format!("v{text}")),
        }
    }
    if meant == 0 {
        Err(format!("{} selects no node of this cluster", wanted.nodes))
    } else {
        Ok(())
    }
}

/// How many learners members with these flags and environment accept at a time. Default: etcd's, from 3.4, which has no such flag,
/// to 3.7.
fn max_learners(args: &[(String, String)], env: &BTreeMap<String, String>) -> usize {
    // 3.5's flag, which 3.6 reads as well
    let names = ["max-learners", "experimental-max-learners"];
    let flag = args
        .iter()
        .rev()
        .find(|(name, _)| names.contains(&name.as_str()))
        .map(|(_, value)| value);
    let env = || {
        names
            .iter()
            .find_map(|name| env.get(&format!("ETCD_{}", name.to_uppercase().replace('-', "_"))))
    };
    flag.or_else(env)
        .and_then(|value| value.parse().ok())
        .unwrap_or(MAX_LEARNERS)
}

/// etcd's flags. On a slow machine, late heartbeats must not cause elections.
fn args(spec: &ClusterSpec, patience: u32) -> Vec<(String, String)> {
    // flags are often copied with their dashes
    let mut args: Vec<_> = spec
        .etcd
        .args
        .0
        .iter()
        .map(|(name, value)| (name.trim_start_matches('-').to_owned(), value.0.clone()))
        .collect();
    for (name, usual_ms) in [("heartbeat-interval", 100), ("election-timeout", 1000)] {
        if patience > 1 && !args.iter().any(|(given, _)| given == name) {
            args.push((name.to_owned(), (usual_ms * patience).to_string()));
        }
    }
    args
}

/// A node's place in the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodePlace {
    /// Container and node name, kinder's: `NAME-control-plane-1`.
    pub name: String,
    /// Its role.
    pub role: Role,
    /// From 1.
    pub index: u8,
    /// kubeadm's and the kubelet's version if it differs from the cluster's, `v1.35.4`.
    pub version: Option<String>,
}

impl NodePlace {
    fn new(cluster: &str, role: Role, number: u8, index: u8) -> Self {
        Self {
            name: format!("{cluster}-{}-{number}", role.as_str()),
            role,
            index,
            version: None,
        }
    }

    /// Its number among the nodes of its role, from 1.
    pub(crate) fn number(&self) -> u8 {
        self.name
            .rsplit('-')
            .next()
            .and_then(|number| number.parse().ok())
            .unwrap_or(0)
    }

    /// Its address in a subnet.
    pub fn address(&self, subnet: Subnet) -> Ipv4Addr {
        subnet.host(FIRST_HOST + self.index)
    }
}

/// Why a cluster cannot be created as requested.
#[derive(Debug, Error, PartialEq, Eq)]
#[error("{why}")]
pub struct TopologyError {
    /// The wrong value in a workflow.
    pub(crate) at: Path,
    why: String,
}

impl TopologyError {
    /// `key`: the wrong setting of the cluster.
    fn new(key: &'static str, why: impl Into<String>) -> Self {
        Self {
            at: Path::default().key("cluster").key(key),
            why: why.into(),
        }
    }

    fn no_control_plane() -> Self {
        Self::new(
            "controlPlanes",
            "controlPlanes: 0 control planes make no cluster: ask for at least 1",
        )
    }

    fn too_many(key: &'static str, asked: u16) -> Self {
        Self::new(
            key,
            format!(
                "{asked} nodes do not fit into one cluster: at most {}",
                Topology::MOST_NODES
            ),
        )
    }
}

impl Topology {
    /// A /24, minus the addresses below the first node's and the broadcast address.
    pub const MOST_NODES: u16 = 240;

    /// How many learners etcd accepts at a time.
    pub fn max_learners(&self) -> usize {
        match &self.etcd {
            Some(alone) => max_learners(&alone.args, &alone.env),
            None => max_learners(&self.kubeadm.etcd_args, &BTreeMap::new()),
        }
    }

    /// Decides names and addresses, or returns all errors.
    ///
    /// # Errors
    /// All errors.
    pub fn of(spec: &ClusterSpec, name: Option<&str>) -> Result<Self, Vec<TopologyError>> {
        let name = name
            .or(spec.name.as_deref())
            .unwrap_or(DEFAULT_NAME)
            .to_owned();
        let etcd = EtcdAlone::of(spec);
        let control_planes = if etcd.is_some() {
            0
        } else {
            spec.control_planes.unwrap_or(1)
        };
        let members = etcd
            .as_ref()
            .map_or(0, |etcd| spec.etcd.nodes.unwrap_or(etcd.members));
        let mut errors = Vec::new();
        match &etcd {
            None if control_planes == 0 => errors.push(TopologyError::no_control_plane()),
            Some(EtcdAlone { members: 0, .. }) => errors.push(TopologyError::new(
                "etcd",
                "etcd.members: etcd needs at least 1 member",
            )),
            Some(EtcdAlone {
                members: wanted, ..
            }) if members < *wanted => {
                let why = format!(
                    "etcd.nodes: {wanted} members need {wanted} nodes, but there are only {members}"
                );
                errors.push(TopologyError::new("etcd", why));
            }
            _ => {}
        }
        let asked = u16::from(control_planes) + u16::from(spec.workers) + u16::from(members);
        if asked > Self::MOST_NODES {
            errors.push(TopologyError::too_many(
                if etcd.is_some() {
                    "etcd"
                } else {
                    "controlPlanes"
                },
                asked,
            ));
        }
        errors.extend(bad_name(&name));
        let subnet = spec.subnet.as_ref().and_then(|text| {
            let subnet = parse_subnet(text);
            if subnet.is_none() {
                let why = format!("subnet: {text:?} is not a private /24 such as 10.213.7.0/24");
                errors.push(TopologyError::new("subnet", why));
            }
            subnet
        });
        let roles = [
            (Role::ControlPlane, control_planes),
            (Role::Worker, spec.workers),
            (Role::Etcd, members),
        ];
        let numbered = roles
            .into_iter()
            .flat_map(|(role, count)| (1..=count).map(move |number| (role, number)));
        let places = (1..=u8::MAX)
            .zip(numbered)
            .map(|(index, (role, number))| NodePlace::new(&name, role, number, index));
        let mut nodes: Vec<NodePlace> = places.collect();
        for (at, wanted) in spec.versions.iter().enumerate() {
            if let Err(why) = versions(&mut nodes, wanted) {
                let error = TopologyError::new("versions", format!("versions: {why}"));
                errors.push(TopologyError {
                    at: error.at.index(at),
                    ..error
                });
            }
        }
        errors.extend(long_name(&name, &nodes));
        if !errors.is_empty() {
            return Err(errors);
        }
        let mut warnings = Vec::new();
        if patience() > 1 {
            warnings.push(format!(
                "with --patience {0}, all time limits are {0} times as long as shown",
                patience()
            ));
        }
        // two are the smallest cluster in which a control plane joins
        if etcd.is_none() && control_planes > 2 && control_planes.is_multiple_of(2) {
            warnings.push(format!(
                "{control_planes} control planes: etcd tolerates the loss of {} voters, the same as with {}; an odd number is better",
                (control_planes - 1) / 2,
                control_planes - 1
            ));
        }
        let load_balancer = etcd.is_none() && spec.load_balancer.unwrap_or(control_planes > 1);
        let kubeadm = Settings {
            etcd_api_call: spec.timeouts.etcd_api_call.map(|limit| limit.0),
            tls_bootstrap: spec.timeouts.tls_bootstrap.map(|limit| limit.0),
            discovery: spec.timeouts.discovery.map(|limit| limit.0),
            etcd_args: args(spec, patience()),
        };
        Ok(Self {
            name,
            nodes,
            load_balancer,
            subnet,
            discovery: spec.discovery,
            etcd,
            kubeadm,
            warnings,
            ..Self::default()
        })
    }

    /// Scales to this many nodes of each role. New nodes get the next indexes, the highest numbers are removed. Returns the topology with
    /// the new nodes and without the removed ones, then the new nodes.
    ///
    /// # Errors
    /// No control plane, too many nodes, names that are too long, or too few ranges for pods.
    pub fn resized(
        &self,
        control_planes: u8,
        workers: u8,
    ) -> Result<(Self, Vec<NodePlace>), TopologyError> {
        if control_planes == 0 {
            return Err(TopologyError::no_control_plane());
        }
        let asked = u16::from(control_planes) + u16::from(workers);
        if asked > Self::MOST_NODES {
            return Err(TopologyError::too_many("controlPlanes", asked));
        }
        let (mut nodes, mut new) = (Vec::new(), Vec::new());
        for (role, count) in [
            (Role::ControlPlane, control_planes),
            (Role::Worker, workers),
        ] {
            let mut stay: Vec<&NodePlace> = self.nodes.iter().filter(|n| n.role == role).collect();
            stay.sort_by_key(|n| n.number());
            stay.truncate(usize::from(count));
            let last = stay.last().map_or(0, |n| n.number());
            new.extend(
                (1..)
                    .zip(stay.len()..usize::from(count))
                    .map(|(more, _)| (role, last + more)),
            );
            nodes.extend(stay.into_iter().cloned());
        }
        // an index decides an address: start above the highest, to avoid the addresses of removed nodes
        let highest = self.nodes.iter().map(|n| n.index).max().unwrap_or(0);
        let most = u8::try_from(Self::MOST_NODES).unwrap_or(u8::MAX);
        let taken: Vec<u8> = nodes.iter().map(|n| n.index).collect();
        let free = (highest.saturating_add(1)..=most)
            .chain(1..=highest)
            .filter(|index| !taken.contains(index));
        let new: Vec<_> = new
            .into_iter()
            .zip(free)
            .map(|((role, n), index)| NodePlace::new(&self.name, role, n, index))
            .collect();
        if let Some(long) = long_name(&self.name, &new) {
            return Err(long);
        }
        nodes.extend(new.iter().cloned());
        nodes.sort_by_key(|n| n.index);

        let resized = Self {
            nodes,
            ..self.clone()
        };
        resized
            .pod_ranges(self.subnet, &PodRanges::new())
            .map_err(|error| TopologyError::new("kubeadm", error.to_string()))?;
        Ok((resized, new))
    }

    /// The range of each node's pods. `network`: the nodes' own, if it is known. Nodes in `existing` keep their ranges.
    ///
    /// # Errors
    /// If the pods' subnet is unusable, or too small.
    pub fn pod_ranges(
        &self,
        network: Option<Subnet>,
        existing: &PodRanges,
    ) -> Result<PodRanges, PodSubnetError> {
        let indexes: Vec<u8> = self.nodes.iter().map(|node| node.index).collect();
        self.pod_subnet.assign(&indexes, network, existing)
    }

    /// How many nodes have this role.
    pub fn count(&self, role: Role) -> u8 {
        u8::try_from(self.nodes.iter().filter(|node| node.role == role).count()).unwrap_or(u8::MAX)
    }

    /// The load balancer's container.
    pub fn load_balancer_name(&self) -> String {
        format!("{}-lb", self.name)
    }

    /// The container of an external etcd.
    pub fn external_etcd_name(&self) -> String {
        format!("{}-etcd", self.name)
    }

    /// Its address.
    pub fn external_etcd_address(subnet: Subnet) -> Ipv4Addr {
        subnet.host(EXTERNAL_ETCD_HOST)
    }

    /// The load balancer's address.
    pub fn load_balancer_address(subnet: Subnet) -> Ipv4Addr {
        subnet.host(LOAD_BALANCER_HOST)
    }
}

fn long_name(name: &str, nodes: &[NodePlace]) -> Option<TopologyError> {
    let longest = nodes
        .iter()
        .map(|n| &n.name)
        .max_by_key(|name| name.len())
        .filter(|name| name.len() > LONGEST_NAME)?;
    let most = (LONGEST_NAME + name.len()).saturating_sub(longest.len());
    let why = format!(
        "the cluster name {name:?} has {} characters, at most {most} fit: node {longest:?} would be longer than a host name may be ({LONGEST_NAME})",
        name.len()
    );
    Some(TopologyError::new("name", why))
}

fn bad_name(name: &str) -> Option<TopologyError> {
    let why = if name.is_empty() {
        "is empty".to_owned()
    } else if let Some(c) = name
        .chars()
        .find(|c| !(c.is_ascii_lowercase() || c.is_ascii_digit() || *c == '-'))
    {
        format!("holds {c:?}")
    } else if name.starts_with('-') || name.ends_with('-') {
        "begins or ends with '-'".to_owned()
    } else {
        return None;
    };
    let rule = "it becomes part of host names, so use lower-case letters, digits and '-', with a letter or digit at both ends";
    Some(TopologyError::new(
        "name",
        format!("the cluster name {name:?} {why}: {rule}"),
    ))
}

fn parse_subnet(text: &str) -> Option<Subnet> {
    let address: Ipv4Addr = text.strip_suffix("/24")?.parse().ok()?;
    (address.octets()[3] == 0 && address.is_private()).then(|| Subnet::of(address))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spec(control_planes: u8, workers: u8) -> ClusterSpec {
        ClusterSpec {
            control_planes: Some(control_planes),
            workers,
            ..ClusterSpec::default()
        }
    }

    fn refused(made: Result<Topology, Vec<TopologyError>>) -> String {
        made.expect_err("wrong")
            .iter()
            .map(ToString::to_string)
            .collect()
    }

    #[test]
    fn learners_are_let_in_as_etcd_is_told_by_flag_or_environment() {
        let own = |all: &[(&str, &str)]| {
            all.iter()
                .map(|(k, v)| ((*k).to_owned(), (*v).to_owned()))
                .collect::<Vec<_>>()
        };
        let of = |args: &[(&str, &str)], env: &[(&str, &str)]| {
            max_learners(&own(args), &own(env).into_iter().collect())
        };
        assert_eq!(of(&[("snapshot-count", "7")], &[]), 1);
        assert_eq!(
            of(&[("max-learners", "3")], &[("ETCD_MAX_LEARNERS", "5")]),
            3,
            "a flag comes before the environment"
        );
        assert_eq!(of(&[("experimental-max-learners", "2")], &[]), 2);
        assert_eq!(of(&[], &[("ETCD_EXPERIMENTAL_MAX_LEARNERS", "4")]), 4);
        let mut whole = Topology::of(&spec(3, 0), None).expect("fine");
        assert_eq!(whole.max_learners(), 1);
        whole.kubeadm.etcd_args = own(&[("max-learners", "2")]);
        assert_eq!(
            whole.max_learners(),
            2,
            "kubeadm's members get the flag too"
        );
        whole.etcd = Some(EtcdAlone {
            members: 1,
            args: own(&[("max-learners", "4")]),
            ..EtcdAlone::default()
        });
        assert_eq!(whole.max_learners(), 4);
    }

    #[test]
    fn on_a_slow_machine_elections_come_later_unless_the_workflow_says_when() {
        let mut spec = spec(1, 0);
        assert_eq!(args(&spec, 1), []);
        let own = |all: [(&str, &str); 2]| all.map(|(k, v)| (k.to_owned(), v.to_owned()));
        assert_eq!(
            args(&spec, 5),
            own([("heartbeat-interval", "500"), ("election-timeout", "5000")])
        );
        spec.etcd =
            serde_json::from_str(r#"{"args": {"election-timeout": "9000"}}"#).expect("read");
        assert_eq!(
            args(&spec, 5),
            own([("election-timeout", "9000"), ("heartbeat-interval", "500")])
        );
    }

    #[test]
    fn names_are_kinders_and_addresses_follow_the_index() {
        let topology = Topology::of(&spec(3, 2), None).expect("fine");
        let subnet = Subnet([10, 213, 0]);
        let nodes: Vec<String> = topology
            .nodes
            .iter()
            .map(|n| format!("{} {}", n.name, n.address(subnet)))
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
        assert!(topology.load_balancer && topology.warnings.is_empty());
    }

    #[test]
    fn etcd_alone_has_nodes_for_members_that_come_later() {
        let etcd = |members, nodes| ClusterSpec {
            etcd: crate::workflow::EtcdSpec {
                members: Some(members),
                nodes,
                ..Default::default()
            },
            ..ClusterSpec::default()
        };
        let topology = Topology::of(&etcd(1, Some(3)), Some("x")).expect("fine");
        let nodes: Vec<String> = topology
            .nodes
            .iter()
            .map(|n| format!("{}={}", n.name, n.index))
            .collect();
        assert_eq!(nodes, ["x-etcd-1=1", "x-etcd-2=2", "x-etcd-3=3"]);
        assert!(!topology.load_balancer && topology.warnings.is_empty());
        assert_eq!(
            Topology::of(&etcd(2, None), None)
                .expect("fine")
                .nodes
                .len(),
            2
        );
        assert_eq!(
            refused(Topology::of(&etcd(0, None), None)),
            "etcd.members: etcd needs at least 1 member"
        );
        let few = "etcd.nodes: 3 members need 3 nodes, but there are only 2";
        assert_eq!(refused(Topology::of(&etcd(3, Some(2)), None)), few);
    }

    #[test]
    fn names_go_on_counting_and_an_index_is_not_given_again_at_once() {
        let shown = |nodes: &[NodePlace]| {
            nodes
                .iter()
                .map(|n| format!("{}={}", n.name, n.index))
                .collect::<Vec<_>>()
                .join(" ")
        };
        let one = Topology::of(&spec(1, 1), Some("x")).expect("fine");
        let (three, new) = one.resized(3, 1).expect("fine");
        assert_eq!(shown(&new), "x-control-plane-2=3 x-control-plane-3=4");
        assert_eq!(
            shown(&three.nodes),
            "x-control-plane-1=1 x-worker-1=2 x-control-plane-2=3 x-control-plane-3=4"
        );
        let (fewer, new) = three.resized(2, 2).expect("fine");
        assert_eq!(shown(&new), "x-worker-2=5");
        assert_eq!(
            shown(&fewer.nodes),
            "x-control-plane-1=1 x-worker-1=2 x-control-plane-2=3 x-worker-2=5"
        );
        assert_eq!(three.resized(3, 1).expect("fine"), (three.clone(), vec![]));
        let full = Topology::of(&spec(240, 0), Some("x")).expect("fine");
        let (_, new) = full.resized(239, 1).expect("fine");
        assert_eq!(shown(&new), "x-worker-1=240");
        assert_eq!(one.resized(0, 1), Err(TopologyError::no_control_plane()));
        assert_eq!(
            one.resized(200, 100),
            Err(TopologyError::too_many("controlPlanes", 300))
        );
        let long = Topology::of(&spec(1, 0), Some(&"a".repeat(47)))
            .expect("fine")
            .resized(12, 0);
        assert!(long.is_err_and(|error| error.to_string().contains("at most 46 fit")));
    }

    #[test]
    fn all_problems_are_found_at_once() {
        let bad = ClusterSpec {
            subnet: Some("10.0.0.0/16".into()),
            ..spec(0, 250)
        };
        let errors = Topology::of(&bad, Some("My_Cluster")).expect_err("all wrong");
        assert_eq!(errors.len(), 4, "{errors:?}");
    }

    #[test]
    fn names_of_many_lengths() {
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
                Topology::of(&spec(1, 0), Some(&name)).is_ok(),
                fits,
                "{length}"
            );
        }
        for name in ["", "A", "a_b", "-a", "a-", "a.b", "ä"] {
            assert!(Topology::of(&spec(1, 0), Some(name)).is_err(), "{name}");
        }
    }

    #[test]
    fn an_even_number_above_two_warns_and_zero_is_an_error() {
        assert_eq!(
            Topology::of(&spec(2, 0), None)
                .expect("fine")
                .warnings
                .len(),
            0
        );
        assert_eq!(
            Topology::of(&spec(4, 0), None)
                .expect("fine")
                .warnings
                .len(),
            1
        );
        assert_eq!(
            Topology::of(&spec(0, 0), None),
            Err(vec![TopologyError::no_control_plane()])
        );
    }
}
