//! The result of one unit of work, on its way from a pod to the user.

use serde::{Deserialize, Serialize};

/// The result of one unit of work. A pod sends it together with an archive of the unit's artifacts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delivery {
    /// The name of the unit, which is unique in the Job. If a unit is delivered twice, only the first delivery counts.
    pub unit: String,
    /// The index of the part that has run it.
    pub part: usize,
    /// Lines for the ledger.
    pub rounds: Vec<String>,
    /// Lines for the journal of a search.
    pub journal: Vec<String>,
}
