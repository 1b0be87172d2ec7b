//! `member`: changes the members of a cluster with only etcd. One file for each kind of change.

mod add;
mod change;
mod etcd_binary;
mod put;
mod request;
mod start;
mod step;
mod stop;

pub(super) use etcd_binary::replace_etcd_binary;
pub use request::list_members;
pub(super) use request::{ChangeRequest, choose_node_to_ask};
pub(super) use start::{start_etcd_again, start_founding_members};
pub use step::Member;
pub use stop::Ending;
pub(super) use stop::stop_etcd;
