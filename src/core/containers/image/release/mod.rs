//! The files of a Kubernetes release: where they are, and how they are downloaded and checked.

pub(super) mod error;
pub(super) mod fetch;
mod from_image;
mod http;
mod locate;
pub(super) mod server_layout;
pub(super) mod source;
mod store_verified;
#[cfg(test)]
mod test_server;
pub(super) mod version_label;

pub use fetch::get_artifacts;
pub use source::{ReleaseSource, RequestedFiles};
pub use version_label::resolve_release_label;
