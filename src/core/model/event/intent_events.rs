//! The events with which steps, faults and tasks announce the harm that they intend.

use super::{Event, Harm, IntentSource};
use joinder_system::clock::Stamp;

impl IntentSource {
    /// The event that begins its intent.
    pub fn begin(self, nodes: Vec<String>, harm: &[Harm], began: Stamp) -> Event {
        Event::IntentBegan {
            source: self,
            nodes,
            harm: harm.to_vec(),
            began,
        }
    }

    /// The event that ends its intents on one node, or on all.
    pub fn end(self, node: Option<&str>) -> Event {
        Event::IntentEnded {
            source: self,
            node: node.map(str::to_owned),
            begins_cluster: false,
        }
    }
}
