//! The operating system: stop tokens, waiting, clocks, the environment, processes, atomic files.
//!
//! Knows nothing of containers, Kubernetes or etcd.

#[cfg(test)]
pub(crate) mod arbitrary;
pub mod clock;
pub mod env;
pub mod file;
pub mod input;
mod mutex;
pub mod own;
pub mod owner;
pub mod packed;
pub mod proc;
pub mod process;
pub mod random;
pub mod redact;
pub mod resolve;
pub mod secret;
pub mod shell;
pub mod signal;
pub mod stop;
pub mod terminal;
pub mod wait;
mod word;

pub use mutex::lock;
pub(crate) use word::words;
