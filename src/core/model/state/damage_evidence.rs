//! What `member_damage.rs` remembers between events.

use std::collections::BTreeMap;

use crate::event::{Damage, MemberId};
use joinder_system::clock::Stamp;

#[derive(Clone, Debug, Default)]
pub(super) struct DamageEvidence {
    /// The members whose node was reset or deleted, and that have not answered since. Most have left the list too.
    pub(super) wiped_members: BTreeMap<MemberId, Damage>,
    /// When a member last returned the newest member list, and the number of that event.
    pub(super) list_confirmed: Option<(Stamp, u64)>,
    /// By node: the Raft index of its member when that first returned its current list.
    pub(super) index_at_list_change: BTreeMap<String, u64>,
    /// By pair of nodes, until their lists agree again.
    pub(super) disagreements: BTreeMap<[String; 2], Damage>,
}
