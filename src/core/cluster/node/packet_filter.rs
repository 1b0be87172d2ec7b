//! Rules of nftables that stay in a node until they are removed, even if the node is stopped or paused in between.
//!
//! The kernel forgets them when the node stops, and a paused node cannot run `nft`. So the node remembers what it should have, and
//! catches up when it runs again.

use std::collections::BTreeMap;

/// The chains of a filter, in the syntax of nftables.
#[derive(Clone, Debug)]
pub struct PacketFilter {
    /// For a table of the family `inet`.
    pub ip_chains: String,
    /// For a table of the family `arp`; may be empty.
    pub arp_chains: String,
    /// The MAC address by which the filters of other nodes recognize this one.
    pub local_mac_address: String,
}

/// The filters of one node, by name.
#[derive(Default)]
pub(super) struct PacketFilters(pub(super) BTreeMap<String, FilterState>);

pub(super) enum FilterState {
    Loaded(PacketFilter),
    /// It was added while the node did not run, or the node has restarted since.
    ToLoad(PacketFilter),
    /// It was removed while the node did not run.
    ToDelete,
}

impl PacketFilters {
    /// Notes that the node may have restarted, and so may have lost its rules.
    pub(super) fn mark_unloaded(&mut self) {
        for state in self.0.values_mut() {
            if let FilterState::Loaded(filter) = state {
                *state = FilterState::ToLoad(filter.clone());
            }
        }
    }
}
