//! What each API server lists of joinder's own `ConfigMap`s.
//!
//! There is one register, which is overwritten, and there are markers. The next write would repair an overwritten value in a stale
//! cache, but a marker is created once and deleted once, so a cache that has missed either stays wrong.

use serde::{Deserialize, Serialize};

use joinder_system::clock::Stamp;

/// A list without `resourceVersion`, which must be consistent, from the API server of one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiList {
    pub node: String,
    pub began: Stamp,
    pub ended: Stamp,
    /// The error says why there was no list.
    pub result: Result<ListedObjects, String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedObjects {
    /// The `resourceVersion` of the list, not of an object.
    pub revision: u64,
    /// The number in the register; `None` if that is not listed.
    pub value: Option<u64>,
    pub markers: Vec<u64>,
}

/// The API has acknowledged the creation or deletion of a marker. A marker is only deleted once a higher one exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MarkerWrite {
    pub number: u64,
    pub began: Stamp,
    pub ended: Stamp,
    pub action: MarkerAction,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MarkerAction {
    Created {
        revision: u64,
    },
    /// It is gone, perhaps since earlier. The API does not tell the revision of a deletion.
    Deleted,
}
