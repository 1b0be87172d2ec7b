//! What an offline node was kept from reaching.

use serde::{Deserialize, Serialize};

/// What a node or its pods have tried to reach outside the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefusedTraffic {
    pub node: String,
    /// Host names, the latest first, and then addresses with their ports.
    pub destinations: Vec<String>,
}
