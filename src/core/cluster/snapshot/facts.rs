//! Describes a cluster by what kubeadm is responsible for: etcd's members, the Node objects, and the files on each node.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use serde_json::Value;

use super::file_facts::describe_disk;
use super::files::read_disk;
use crate::kubeadm::overrides::KubeadmOverrides;
use crate::node::Node;
use crate::query::etcd_queries::{member_list, own_member_list};
use crate::running_cluster::Cluster;
use joinder_model::event::cluster_facts::{API_SERVER, ETCD, HAS_QUORUM};
use joinder_model::event::{ClusterFacts, Collected, Member, NotCollected};

const QUORUM_TIMEOUT: Duration = Duration::from_secs(3);

/// Taints that follow a node's conditions, and come and go by themselves.
const CONDITION_TAINT_PREFIX: &str = "node.kubernetes.io/";
pub(crate) const KUBEADM_ANNOTATION_PREFIX: &str = "kubeadm.";

type Facts = BTreeSet<String>;

impl Cluster {
    /// Describes the cluster as short sentences ("facts") about etcd's members, the Node objects, and the files on each
    /// node. etcd, an API server and all nodes are asked in parallel.
    pub async fn collect_facts(&self, config: &KubeadmOverrides) -> ClusterFacts {
        let node_requests = self.nodes.iter().map(async |node| {
            let disk = read_disk(node, config).await;
            let facts = disk.map(|disk| describe_disk(&disk, &self.name, &self.address_prefixes()));
            (self.short_name(node), facts)
        });
        let (members, node_objects, files_by_node) = tokio::join!(
            self.member_facts(),
            self.node_object_facts(),
            join_all(node_requests)
        );

        let mut facts = BTreeMap::from_iter(files_by_node);
        facts.insert(ETCD.to_owned(), members);
        facts.insert(API_SERVER.to_owned(), node_objects);
        ClusterFacts(facts)
    }

    /// Describes etcd's members, and whether etcd has a quorum.
    async fn member_facts(&self) -> Collected<Facts> {
        if let Some(members) = self.member_list_with_quorum().await {
            let mut facts = self.describe_members(&members);
            facts.insert(HAS_QUORUM.to_owned());
            return Ok(facts);
        }

        match self.local_member_list().await {
            Some(members) => Ok(self.describe_members(&members)),
            None => Err(NotCollected::from_error("no member answers")),
        }
    }

    /// The member list of the first member that has a quorum.
    async fn member_list_with_quorum(&self) -> Option<Vec<Member>> {
        for node in self.member_nodes() {
            if let Ok(members) = member_list(node, QUORUM_TIMEOUT).await {
                return Some(members);
            }
        }
        None
    }

    /// The local copy of the member list on the first member that answers. Reading it needs no quorum.
    async fn local_member_list(&self) -> Option<Vec<Member>> {
        for node in self.member_nodes() {
            if let Some(members) = own_member_list(node).await {
                return Some(members);
            }
        }
        None
    }

    fn describe_members(&self, members: &[Member]) -> Facts {
        members
            .iter()
            .map(|member| self.describe_member(member))
            .collect()
    }

    /// Describes an etcd member in a sentence such as "cp2 is a learner that has not started".
    fn describe_member(&self, member: &Member) -> String {
        let node = self
            .nodes
            .iter()
            .find(|node| member.has_address(node.address));
        let name = match node {
            Some(node) => self.short_name(node),
            None => member.label(),
        };
        let role = if member.is_learner {
            "learner"
        } else {
            "voter"
        };

        if member.has_started() {
            format!("{name} is a {role}")
        } else {
            format!("{name} is a {role} that has not started")
        }
    }

    /// Asks an API server for all Node objects, and describes their labels, annotations and taints.
    async fn node_object_facts(&self) -> Collected<Facts> {
        let list = self
            .get_json("/api/v1/nodes")
            .await
            .map_err(NotCollected::from_error)?;
        let Some(objects) = list["items"].as_array() else {
            return Err(NotCollected::from_error("no list of nodes"));
        };

        let mut facts = Facts::new();
        for object in objects {
            let name = self.short_name_of_object(object);
            facts.extend(describe_node_object(&name, object));
        }
        Ok(facts)
    }

    /// The short name of the node that a Node object is named after, or the object's own name if there is no such node.
    fn short_name_of_object(&self, object: &Value) -> String {
        let object_name = object["metadata"]["name"].as_str().unwrap_or_default();
        match self.nodes.iter().find(|node| node.name == object_name) {
            Some(node) => self.short_name(node),
            None => object_name.to_owned(),
        }
    }

    /// Returns the short name by which a workflow selects this node, such as `cp2`.
    pub(crate) fn short_name(&self, node: &Node) -> String {
        let planned_nodes = self.as_topology().nodes;
        match planned_nodes
            .iter()
            .find(|planned| planned.name == node.name)
        {
            Some(planned) => planned.numbered().to_string(),
            None => node.name.clone(),
        }
    }
}

/// Describes a Node object in one sentence for each of its labels, kubeadm's annotations, and lasting taints.
fn describe_node_object(name: &str, object: &Value) -> Facts {
    let mut facts = Facts::from([format!("{name} has a Node")]);

    for label in keys(&object["metadata"]["labels"]) {
        facts.insert(format!("{name} has the label {label}"));
    }
    for annotation in kubeadm_annotations(object) {
        facts.insert(format!("{name} has the annotation {annotation}"));
    }
    for taint in lasting_taints(object) {
        facts.insert(format!("{name} has the taint {taint}"));
    }
    facts
}

fn kubeadm_annotations(node_object: &Value) -> impl Iterator<Item = &String> {
    keys(&node_object["metadata"]["annotations"])
        .filter(|annotation| annotation.starts_with(KUBEADM_ANNOTATION_PREFIX))
}

/// The keys of a Node's taints, without those that come and go by themselves, such as `node.kubernetes.io/not-ready`.
pub(crate) fn lasting_taints(node_object: &Value) -> Vec<&str> {
    let Some(taints) = node_object["spec"]["taints"].as_array() else {
        return Vec::new();
    };
    taints
        .iter()
        .filter_map(|taint| taint["key"].as_str())
        .filter(|key| !key.starts_with(CONDITION_TAINT_PREFIX))
        .collect()
}

fn keys(map: &Value) -> impl Iterator<Item = &String> {
    map.as_object().into_iter().flat_map(|map| map.keys())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_node_object_is_described_without_what_changes_by_itself() {
        let object = json!({
            "metadata": {
                "labels": {"kubernetes.io/hostname": "a-control-plane-2"},
                "annotations": {"kubeadm.alpha.kubernetes.io/cri-socket": "x", "node.alpha.kubernetes.io/ttl": "0"},
            },
            "spec": {"taints": [{"key": "node.kubernetes.io/not-ready"}, {"key": "dedicated"}]},
        });

        assert_eq!(
            Vec::from_iter(describe_node_object("cp2", &object)),
            [
                "cp2 has a Node",
                "cp2 has the annotation kubeadm.alpha.kubernetes.io/cri-socket",
                "cp2 has the label kubernetes.io/hostname",
                "cp2 has the taint dedicated",
            ]
        );
    }
}
