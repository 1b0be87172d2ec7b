//! `member`: changes the members of a cluster with only etcd. One file for each kind of change.
//!
//! A change of the member list may have happened although the answer was lost (kubernetes/kubeadm#3111, #3317). So the list is
//! read before each retry.

mod add;
mod change;
mod etcd_binary;
mod member_step;
mod move_leader;
mod put;
mod request;
mod start;
mod stop;

pub(super) use change::wait_for_sample_of_promotion;
pub(super) use etcd_binary::replace_etcd_binary;
pub use member_step::Member;
pub use move_leader::transfer_leadership;
pub use request::list_members;
pub(super) use request::{
    ChangeRequest, first_answering_voter, selected_node_or_answering_voter, voter_to_ask_about,
};
pub(super) use start::{has_started_member, start_etcd_again, start_founding_members};
pub use stop::Ending;
pub(super) use stop::stop_etcd;
