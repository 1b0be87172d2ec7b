//! The part of joinder that runs inside a node, started by one exec, and its protocol: JSON lines on standard input and output.
//!
//! `serve` and the modules that it calls run in the node. `client`, `reply_router`, `remote_process` and `dry_run` run on the host.

mod api_access;
mod cgroup;
mod client;
mod cri;
mod daemon;
mod dispatch;
mod dry_run;
mod etcd;
mod etcd_calls;
mod etcd_log;
mod etcd_sampler;
mod file_error;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzzing;
mod http_client;
mod init_process;
mod inspect;
mod kubelet_log;
mod load;
mod load_balancer;
mod manifest;
mod node_registration;
pub mod pki;
mod procfs_reader;
mod protocol;
mod proxy;
mod remote_process;
mod reply_router;
mod serve;
mod spawn;
mod tls;
mod usage_sampler;

pub use client::{Agent, AgentError, OutputChunk, Replies};
pub use dry_run::dry_run_reply;
pub use etcd::{EtcdAccess, MemberChange};
pub use init_process::run_init_process;
pub use inspect::InspectOptions;
pub use load::{LoadClient, LoadSpec};
pub use load_balancer::{BACKENDS_FILE, run_load_balancer};
pub use node_registration::is_node_ready;
pub use protocol::{Call, CallResult, Reply, Request};
pub use proxy::{CallAction, CallFault, CallStage};
pub use remote_process::{ProcessEvent, RemoteProcess};
pub use serve::serve;

pub use crate::sys::process::Pipe;

/// Where joinder is installed in a node. Not below `/tmp` or `/run`: they are tmpfs, which the archive API cannot write to.
pub const PROGRAM_PATH: &str = "/kind/joinder";
/// The subcommand that runs the agent.
pub const SUBCOMMAND: &str = "agent";
/// The source address of joinder's connections to etcd that are meant to be refused. It tells them from real ones in etcd's log.
pub const PROBE_SOURCE: std::net::Ipv4Addr = std::net::Ipv4Addr::new(127, 0, 0, 86);
