//! Cluster-wide settings that reveal the addresses of nodes. A stored `ClusterConfiguration` has no other trace of them.

use super::document::{CONTROLLER_MANAGER_FLAGS, Document, SCHEDULER_FLAGS};
use crate::kubeadm::flags_of_one_node::{
    API_SERVER_ADDRESS_FLAGS, API_SERVER_FLAGS, ETCD_FLAGS, ETCD_LISTEN_FLAGS, machine_of_url,
    machines_in_list,
};
use crate::layout::host_scanner::WrittenHost;

/// With these, a component listens on or advertises an address of the node on which it runs.
const LOCAL_ADDRESS_FLAGS: [(&str, &[&str]); 5] = [
    (
        ETCD_FLAGS,
        &["initial-advertise-peer-urls", "advertise-client-urls"],
    ),
    (ETCD_FLAGS, &ETCD_LISTEN_FLAGS),
    (API_SERVER_FLAGS, &API_SERVER_ADDRESS_FLAGS),
    (CONTROLLER_MANAGER_FLAGS, &["bind-address"]),
    (SCHEDULER_FLAGS, &["bind-address"]),
];
/// The same in the documents of the kubelet and of kube-proxy.
pub(super) const LOCAL_ADDRESS_SETTINGS: [&str; 5] = [
    "/address",
    "/bindAddress",
    "/healthzBindAddress",
    "/metricsBindAddress",
    "/hostnameOverride",
];

/// An etcd member in a flag that lists several.
pub(super) struct ListedMember {
    pub(super) name: Option<WrittenHost>,
    pub(super) host: WrittenHost,
}

/// Returns the hosts that a document tells components to use as their own. Only one node can have them.
pub(super) fn hosts_of_one_node(document: &Document) -> Vec<WrittenHost> {
    let mut lists = Vec::new();
    for (pointer, names) in LOCAL_ADDRESS_FLAGS {
        lists.extend(names.iter().filter_map(|name| document.flag(pointer, name)));
    }
    lists.extend(
        LOCAL_ADDRESS_SETTINGS
            .iter()
            .filter_map(|pointer| document.text(pointer)),
    );

    lists.into_iter().flat_map(machines_in_list).collect()
}

pub(super) fn listed_etcd_members(document: &Document) -> Vec<ListedMember> {
    let mut members = Vec::new();

    let initial_cluster = document
        .flag(ETCD_FLAGS, "initial-cluster")
        .unwrap_or_default();
    for (name, url) in initial_cluster
        .split(',')
        .filter_map(|member| member.split_once('='))
    {
        let name = Some(WrittenHost::Name(name.to_lowercase()));
        members.extend(machine_of_url(url).map(|host| ListedMember { name, host }));
    }

    let servers = document
        .flag(API_SERVER_FLAGS, "etcd-servers")
        .unwrap_or_default();
    members.extend(machines_in_list(servers).map(|host| ListedMember { name: None, host }));
    members
}
