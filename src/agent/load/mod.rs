//! joinder's own clients, as they run in a node: their settings, their rate and their calls.

mod api;
mod config;
mod data;
mod etcd;
mod scheduler;

pub use config::{Client, Load};
pub(super) use data::{kept, preload};
pub(super) use scheduler::run;
