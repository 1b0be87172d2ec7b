//! Slows down what a node sends, as `tc` would. Nodes with only etcd have neither `tc` nor a shell, so this speaks to the kernel.

mod netlink;
mod queues;

pub use queues::{Impairment, Shape, TrafficCommand};
