//! The container engine: a trait for the calls that joinder needs, and an implementation for Docker's API.
//!
//! Handles containers, networks, volumes and images, but knows nothing of what runs in them.

pub mod api;
pub mod archive;
pub mod docker;
mod error;
pub mod label;
pub mod ownership;
pub mod timeouts;

#[cfg(any(test, feature = "test-support"))]
pub mod fake;

pub use api::ExecOutputStream;
pub use api::{
    Container, ContainerEngine, ContainerSpec, EngineInfo, Exec, Image, Network, NetworkAttachment,
    NetworkSpec, OutputChunk, PullProgress, Volume,
};
pub use archive::{Tar, TarBuilder};
pub use error::{EngineError, EngineErrorKind};
