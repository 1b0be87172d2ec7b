//! Everything that kubeadm has written in a cluster, at one moment. Keys are not part of it, only their fingerprints.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::Collected;

/// The values of a document by their path. A list or a text of several lines has several values.
pub type Fields = BTreeMap<String, Vec<String>>;
/// Files by their path, or API objects by a name such as `configmaps kube-system/coredns`.
pub type Documents = BTreeMap<String, Fields>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    pub time: Timestamp,
    /// How the addresses of this cluster's nodes begin. Another run has other ones.
    pub address_prefixes: Vec<String>,
    /// By short name, such as `cp2`.
    pub nodes: BTreeMap<String, Collected<NodeFiles>>,
    pub objects: Collected<Documents>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeFiles {
    pub documents: Documents,
    /// The paths of the files that hold a private key.
    pub private_files: BTreeSet<String>,
}

impl Snapshot {
    /// That of a cluster without nodes.
    pub fn empty(time: Timestamp) -> Self {
        Self {
            time,
            address_prefixes: Vec::new(),
            nodes: BTreeMap::new(),
            objects: Ok(Documents::new()),
        }
    }

    /// The files that could be read, each with a name such as `cp2:/etc/kubernetes/admin.conf`.
    pub fn files(&self) -> BTreeMap<String, &Fields> {
        let mut files = BTreeMap::new();
        for (node, node_files) in &self.nodes {
            for (path, fields) in node_files.iter().flat_map(|files| &files.documents) {
                files.insert(format!("{node}:{path}"), fields);
            }
        }
        files
    }

    /// Describes the first part that could not be read.
    pub fn find_gap(&self) -> Option<String> {
        for (node, files) in &self.nodes {
            if let Err(reason) = files {
                return Some(format!("the files of {node} could not be read: {reason}"));
            }
        }
        let reason = self.objects.as_ref().err()?;
        Some(format!("the API objects could not be read: {reason}"))
    }
}
