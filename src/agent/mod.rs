//! The part of joinder that runs inside a node, started by one exec, and its protocol: JSON lines on standard input and output.
//!
//! `serve` and the modules that it calls run in the node; `client` runs on the host. Other folders use only `client`.

mod balance;
mod cgroup;
mod client;
mod cri;
mod daemon;
pub mod etcd;
mod etcd_log;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzzing;
mod idle;
mod inspect;
mod kube;
mod kubelet_log;
mod load;
mod manifest;
mod meter;
pub mod pki;
mod pretend;
mod proc;
mod process;
mod protocol;
mod proxy;
mod run;
mod serve;
mod tls;
mod watch;

pub use balance::{BACKENDS, balance};
pub use client::{Agent, AgentError, Piece, Replies};
pub use idle::idle;
pub use inspect::InspectOptions;
pub use load::{Client, Load};
pub use meter::is_ready;
pub use pretend::pretend;
pub use process::{Output, Process};
pub use protocol::{Call, CallResult, Reply, Request};
pub use proxy::{Act, Disturb, Side};
pub use serve::serve;

pub use crate::sys::process::Pipe;
pub use etcd::{EtcdAccess, MemberChange};

/// Where joinder is installed in a node. Not below `/tmp` or `/run`: they are tmpfs, which the archive API cannot write to.
pub const PATH: &str = "/kind/joinder";
/// The subcommand that runs the agent.
pub const COMMAND: &str = "agent";
/// The source address of joinder's connections to etcd that are meant to be refused. It tells them from real ones in etcd's log.
pub const PROBE_SOURCE: std::net::Ipv4Addr = std::net::Ipv4Addr::new(127, 0, 0, 86);
