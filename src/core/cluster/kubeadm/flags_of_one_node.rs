//! The flags in a `ClusterConfiguration` that can only be right on one node, although all control-plane nodes get them.

use serde_json::Value;

use super::overrides::flag_value;
use crate::layout::host_scanner::WrittenHost;
use joinder_model::event::failure::{Program, SharedFlag};

pub(crate) const API_SERVER_FLAGS: &str = "/apiServer/extraArgs";
pub(crate) const ETCD_FLAGS: &str = "/etcd/local/extraArgs";

/// kubeadm gives these a different value on each node.
const ETCD_IDENTITY_FLAGS: [&str; 5] = [
    "name",
    "initial-cluster",
    "initial-cluster-state",
    "advertise-client-urls",
    "initial-advertise-peer-urls",
];

pub(crate) const ETCD_LISTEN_FLAGS: [&str; 4] = [
    "listen-client-urls",
    "listen-client-http-urls",
    "listen-peer-urls",
    "listen-metrics-urls",
];
pub(crate) const API_SERVER_ADDRESS_FLAGS: [&str; 2] = ["advertise-address", "bind-address"];

pub(crate) fn list_flags_of_one_node(cluster: &Value) -> Vec<SharedFlag> {
    let find = |program, pointer, name: &str| {
        let value = flag_value(cluster.pointer(pointer)?, name).as_str()?;
        Some(SharedFlag {
            program,
            name: name.to_owned(),
            value: value.to_owned(),
        })
    };
    let of_etcd = |name| find(Program::Etcd, ETCD_FLAGS, name);
    let of_api_server = |name| find(Program::ApiServer, API_SERVER_FLAGS, name);

    let with_address = (ETCD_LISTEN_FLAGS.into_iter().filter_map(of_etcd))
        .chain(
            API_SERVER_ADDRESS_FLAGS
                .into_iter()
                .filter_map(of_api_server),
        )
        .filter(|flag| has_address_of_one_node(&flag.value));
    let with_identity = ETCD_IDENTITY_FLAGS.into_iter().filter_map(of_etcd);
    with_identity.chain(with_address).collect()
}

/// Whether a list of addresses or URLs has one that is neither loopback nor that of all interfaces.
pub(crate) fn has_address_of_one_node(list: &str) -> bool {
    machines_in_list(list).any(|host| host.as_address().is_some())
}

/// Returns the hosts in a comma-separated list of addresses or URLs, apart from loopback and `0.0.0.0`.
pub(crate) fn machines_in_list(list: &str) -> impl Iterator<Item = WrittenHost> {
    list.split(',').filter_map(machine_of_url)
}

pub(crate) fn host_of_url(url: &str) -> Option<WrittenHost> {
    let without_scheme = url.split_once("://").map_or(url, |(_scheme, rest)| rest);
    let endpoint = without_scheme.trim().split('/').next()?;

    let host = WrittenHost::of_endpoint(endpoint);
    let has_host = !host.to_string().is_empty();
    has_host.then_some(host)
}

pub(crate) fn machine_of_url(url: &str) -> Option<WrittenHost> {
    host_of_url(url).filter(|host| !host.is_local_or_service())
}
