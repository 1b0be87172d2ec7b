//! The network of a workflow's cluster.

use std::num::NonZeroU16;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use joinder_system::string_enum;

string_enum! {
    /// Where nodes reach an API server.
    #[derive(clap::ValueEnum)]
    Endpoint {
        /// A load balancer that adds an API server once it is ready, and checks `/readyz`.
        LoadBalancer = "load-balancer",
        /// A load balancer that knows all control-plane nodes in advance, and only checks that their port is open.
        TcpLoadBalancer = "tcp-load-balancer",
        /// The name `api.CLUSTER.test`, which resolves to the load balancer.
        DnsName = "dns-name",
        /// A virtual IP that one control-plane node holds. It moves when that one's API server is not ready.
        VirtualAddress = "virtual-address",
        /// An address that joinder leaves free, for your own keepalived or kube-vip to hold.
        Own = "own",
        /// The address of the first control-plane node.
        FirstNode = "first-node",
        /// No `controlPlaneEndpoint`, so that kubeadm refuses a second control-plane node.
        None = "none",
    }
}

impl Endpoint {
    pub fn has_load_balancer(self) -> bool {
        matches!(
            self,
            Self::LoadBalancer | Self::TcpLoadBalancer | Self::DnsName
        )
    }

    /// Whether a proxy can listen at the endpoint, and so on a different port from the API servers.
    pub fn can_have_separate_port(self) -> bool {
        self.has_load_balancer() || self == Self::Own
    }
}

string_enum! {
    /// The IP family of nodes, pods and Services.
    #[derive(Default, clap::ValueEnum)]
    IpFamily {
        /// IPv4.
        #[default]
        Ipv4 = "ipv4",
        /// IPv6, with unique local addresses.
        Ipv6 = "ipv6",
        /// Both; etcd and the API servers advertise IPv4.
        Dual = "dual",
        /// Both; etcd and the API servers advertise IPv6.
        DualIpv6First = "dual-ipv6-first",
    }
}

impl IpFamily {
    /// Returns the IP versions of this family. The first is the one that etcd and the API servers advertise.
    pub fn versions(self) -> &'static [IpVersion] {
        match self {
            Self::Ipv4 => &[IpVersion::V4],
            Self::Ipv6 => &[IpVersion::V6],
            Self::Dual => &[IpVersion::V4, IpVersion::V6],
            Self::DualIpv6First => &[IpVersion::V6, IpVersion::V4],
        }
    }

    pub fn primary(self) -> IpVersion {
        self.versions()[0]
    }

    pub fn has_ipv6(self) -> bool {
        self != Self::Ipv4
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IpVersion {
    V4,
    V6,
}

impl IpVersion {
    pub fn of(address: std::net::IpAddr) -> Self {
        if address.is_ipv4() {
            Self::V4
        } else {
            Self::V6
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::V4 => "IPv4",
            Self::V6 => "IPv6",
        }
    }
}

/// The ports of the API servers and of the endpoint.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Ports {
    /// kubeadm's `bindPort`. Default: that of the `InitConfiguration`, or 6443.
    pub api_server: Option<NonZeroU16>,
    /// The port of a load balancer, or of the endpoint `own`. Default: that of the API servers.
    pub endpoint: Option<NonZeroU16>,
}

/// A second network interface on each node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SecondInterface {
    /// The default route goes through `eth1`. kubeadm and the kubelet choose its address where the configuration names no address.
    #[serde(default)]
    pub default_route: bool,
}

/// Returns the name of an enum value, such as an [`Endpoint`] or an [`IpFamily`], as it is spelled in files and flags.
pub fn value_name(value: &impl clap::ValueEnum) -> String {
    let possible_value = value.to_possible_value();
    possible_value
        .map(|value| value.get_name().to_owned())
        .unwrap_or_default()
}
