//! The labels on everything that joinder creates. They are its only database.

use std::collections::BTreeMap;

use jiff::Timestamp;

use joinder_system::clock::Stamp;
use joinder_system::owner::{Owner, machine_fingerprint};

/// The run that created it. Only objects with this label are ever removed.
pub const RUN: &str = "io.joinder.run";
/// The cluster it belongs to.
pub const CLUSTER: &str = "io.joinder.cluster";
/// Its role in the cluster: `control-plane`, `worker`, `etcd`, `external-load-balancer`, `management`, `network`, `volume`, `build`.
pub const ROLE: &str = "io.joinder.role";
/// Its number in the cluster, from 1; determines the address.
pub const INDEX: &str = "io.joinder.index";
/// When it was created, RFC 3339.
pub const CREATED: &str = "io.joinder.created-at";
/// The process that created it, see [`Owner`]. Missing if it is meant to outlive that process (`create cluster`).
pub const OWNER: &str = "io.joinder.owner";
/// The process that has made a cluster for others to use, see [`Owner`]. If it is part of a watched job, so is the cluster.
pub const CREATOR: &str = "io.joinder.creator";
/// The machine of that process, see [`machine_fingerprint`]. Missing if it has none, and on objects of joinder 0.2.0.
pub const MACHINE: &str = "io.joinder.machine";
/// The file on the host with the cluster's kubeconfig, which is removed with the cluster.
pub const KUBECONFIG: &str = "io.joinder.kubeconfig";
/// On a node: the `cluster` of the workflow that it was created from, as JSON. Missing on nodes of joinder 0.2.0.
pub const SPEC: &str = "io.joinder.spec";
/// Version of Kubernetes in a node image, `v1.36.3`.
pub const KUBERNETES: &str = "io.joinder.kubernetes";
/// Version of etcd in a node image, `3.6.16`.
pub const ETCD: &str = "io.joinder.etcd";
/// The kind of image: `node`, `etcd` or `load-balancer`.
pub const IMAGE: &str = "io.joinder.image";
/// Digest of the plan from which an image was built.
pub const PLAN: &str = "io.joinder.plan";
/// The id of the node image of which this one is the unpacked copy.
pub const UNPACKED_FROM: &str = "io.joinder.unpacked-from";
/// A random id for each variant of a node image, used to find what a failed build left behind.
pub const VARIANT: &str = "io.joinder.variant";

/// The labels that kind and kinder search for: the cluster's name and the role, with their old and new keys.
const KIND_KEYS: [(&str, &str); 2] = [
    ("io.x-k8s.kind.cluster", "io.x-k8s.kind.role"),
    ("io.k8s.sigs.kind.cluster", "io.k8s.sigs.kind.role"),
];

/// Labels in the engine's format, sorted.
pub type Labels = BTreeMap<String, String>;

/// Whether an object ends with the process that created it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lifetime {
    /// Belongs to this process; `gc` removes it once the process has ended.
    Process,
    /// Exists until it is deleted by name.
    UntilDeleted,
    /// The same for the cluster of a run with `--retain`, which judges it itself.
    Retained,
}

pub fn from_pairs<const N: usize>(pairs: [(&str, &str); N]) -> Labels {
    pairs
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .into()
}

/// Returns the labels that every object of one run and cluster gets.
///
/// With [`Lifetime::Process`], they also identify this process and its machine, so that `joinder gc` can remove the
/// objects if the process is killed.
pub fn for_cluster(run: &str, cluster: &str, lifetime: Lifetime) -> Labels {
    let now = Stamp::now().wall.to_string();
    let mut labels = from_pairs([(RUN, run), (CLUSTER, cluster), (CREATED, &now)]);

    match lifetime {
        Lifetime::Process => {
            labels.insert(OWNER.to_owned(), Owner::current().to_string());
            if let Some(fingerprint) = machine_fingerprint() {
                labels.insert(MACHINE.to_owned(), fingerprint);
            }
        }
        Lifetime::UntilDeleted => {
            labels.insert(CREATOR.to_owned(), Owner::current().to_string());
        }
        Lifetime::Retained => {}
    }
    labels
}

#[must_use]
pub fn with_role(mut labels: Labels, role: &str) -> Labels {
    labels.insert(ROLE.to_owned(), role.to_owned());
    labels
}

/// Adds the labels that kind and kinder put on their nodes, so that the commands of those tools find this node too.
#[must_use]
pub fn with_kind_labels(mut labels: Labels, cluster: &str, role: &str) -> Labels {
    for (cluster_key, role_key) in KIND_KEYS {
        labels.insert(cluster_key.to_owned(), cluster.to_owned());
        labels.insert(role_key.to_owned(), role.to_owned());
    }
    labels
}

pub fn has_kind_labels(labels: &Labels) -> bool {
    KIND_KEYS
        .iter()
        .any(|(cluster_key, _)| labels.contains_key(*cluster_key))
}

/// Where a container of joinder, kind or kinder belongs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Membership<'a> {
    pub cluster: &'a str,
    pub role: &'a str,
}

pub fn find_membership(labels: &Labels) -> Option<Membership<'_>> {
    let mut keys = [(CLUSTER, ROLE)].into_iter().chain(KIND_KEYS);
    keys.find_map(|(cluster_key, role_key)| {
        Some(Membership {
            cluster: labels.get(cluster_key)?,
            role: labels.get(role_key)?,
        })
    })
}

/// Returns when the object with these labels was created, or `None` if that label is missing or invalid.
pub(crate) fn creation_time(labels: &Labels) -> Option<Timestamp> {
    labels.get(CREATED)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kind_finds_a_node_by_its_old_and_new_keys() {
        let labels = with_kind_labels(Labels::new(), "a", "worker");

        let expected = from_pairs([
            ("io.k8s.sigs.kind.cluster", "a"),
            ("io.k8s.sigs.kind.role", "worker"),
            ("io.x-k8s.kind.cluster", "a"),
            ("io.x-k8s.kind.role", "worker"),
        ]);
        assert_eq!(labels, expected);
    }
}
