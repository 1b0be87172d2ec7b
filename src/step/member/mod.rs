//! `member`: changes the members of a cluster with only etcd. One file for each kind of change.

mod add;
mod change;
mod etcd_binary;
mod put;
pub(super) mod retry;
mod start;
mod step;
mod stop;

pub(super) use etcd_binary::replace;
pub use retry::members;
pub(super) use retry::via;
pub(super) use start::{again, found};
pub use step::Member;
pub use stop::Ending;
pub(super) use stop::end;
