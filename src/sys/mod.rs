//! The operating system: stop tokens, waiting, clocks, the environment, processes, atomic files.
//!
//! Knows nothing of containers, Kubernetes or etcd.

#[cfg(test)]
pub(crate) mod arbitrary;
pub mod clock;
mod enum_macro;
pub mod env;
pub mod file;
pub mod input;
mod mutex;
pub mod owner;
pub mod packed;
pub mod proc;
pub mod process;
pub mod random;
pub mod resolve;
pub mod secret;
pub mod self_usage;
pub mod shell;
pub mod signal;
pub mod stop;
pub mod terminal;
pub mod time_range;
pub mod wait;

pub(crate) use enum_macro::string_enum;
pub use mutex::lock;
