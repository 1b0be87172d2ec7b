//! The files of a Kubernetes release: where they are, and how they are downloaded and checked.

mod download;
pub(super) mod error;
pub(super) mod fetch;
mod from_image;
mod http;
pub(super) mod label;
mod locate;
pub(super) mod server_layout;
pub(super) mod source;
#[cfg(test)]
mod test_server;

pub use error::ReleaseError;
pub use fetch::get_artifacts;
pub use label::resolve_release_label;
pub use source::{ParseSourceError, ReleaseSource, RequestedFiles};
