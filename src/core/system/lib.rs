//! The operating system: stop tokens, waiting, clocks, the environment, processes, atomic files.
//!
//! Knows nothing of containers, Kubernetes or etcd.

pub mod append_log;
#[cfg(any(test, feature = "test-support"))]
pub mod arbitrary;
pub mod cgroup_tree;
pub mod clock;
pub mod cpu_quota;
pub mod dns;
mod enum_macro;
pub mod env;
pub mod file;
pub mod input;
mod mutex;
pub mod owner;
pub mod packed;
pub mod proc_files;
pub mod process;
pub mod random;
pub mod repeated_lines;
pub mod run_queue;
pub mod secret;
pub mod self_usage;
pub mod shell;
pub mod signal;
pub mod size;
pub mod stop;
pub mod terminal;
pub mod time_range;
pub mod wait;

pub use mutex::lock;
