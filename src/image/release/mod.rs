//! The files of a Kubernetes release: where they are, and how they are downloaded and checked.

pub(crate) mod checksum;
pub(crate) mod download;
pub(crate) mod http;
pub(crate) mod source;
