//! The part of joinder that runs inside a node, started by one exec, and its protocol: JSON lines on standard input and output.
//!
//! `main_loop` and the modules that it calls run in the node. `reply_router` and `dry_run` serve the host, whose
//! connection to an agent is `joinder_cluster::agent_client`.

mod api_credentials;
mod cgroup;
mod cri;
mod daemon;
mod dispatch;
mod dry_run;
mod etcd;
mod etcd_calls;
mod etcd_exit;
mod etcd_log;
mod etcd_manifest;
mod etcd_sampler;
mod etcd_settings;
mod file_error;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod http_client;
mod init_process;
mod inspect;
mod journal;
pub mod kubeadm_watch;
mod kubelet_log;
mod load;
mod load_balancer;
mod main_loop;
mod name_server;
pub mod node_layout;
mod node_registration;
mod node_sampler;
pub mod pki;
mod process_group;
mod procfs_reader;
mod protocol;
mod proxy;
mod reply_router;
mod standard_streams;
mod static_pod;
mod tls;
pub mod traffic;
mod virtual_address;

pub use dry_run::dry_run_reply;
pub use etcd::EtcdAccess;
pub use etcd::MemberChange;
pub use http_client::{Caller, Method};
pub use init_process::run_init_process;
pub use inspect::take_snapshot;
pub use inspect::{
    ApiSurvey, FailedList, InspectOptions, Probe, fingerprint_key, name_key_algorithm,
    parse_first_certificate,
};
pub use load::{LoadClient, LoadSpec, WatchStart, WatchedKeys, WatcherSpec};
pub use load_balancer::{BACKENDS_FILE, HealthCheck, run_load_balancer};
pub use main_loop::serve;
pub use name_server::{REFUSED_NAME_PREFIX, run_name_server};
pub use node_registration::is_node_ready;
pub use protocol::{Call, CallResult, NO_CALL_ID, NodeSampling, Reply, Request, write_message};
pub use proxy::{ApiServers, AuthorityFiles, CallAction, CallFault, CallStage};
pub use reply_router::{MAX_LINE_BYTES, ReplyDecoder, ReplyRouter};
pub use virtual_address::{VirtualAddress, run_virtual_address};

pub use joinder_system::process::Pipe;

/// Where joinder is installed in a node. Not below `/tmp` or `/run`: they are tmpfs, which the archive API cannot write to.
pub const PROGRAM_PATH: &str = "/kind/joinder";
/// The subcommand that runs the agent.
pub const SUBCOMMAND: &str = "agent";
/// The source address of joinder's connections to etcd that are meant to be refused. It tells them from real ones in etcd's log.
pub const PROBE_SOURCE: std::net::Ipv4Addr = std::net::Ipv4Addr::new(127, 0, 0, 86);
