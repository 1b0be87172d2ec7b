//! The only etcd client: member list, status, keys and metrics of one member, with errors that say whether a call may have taken
//! effect.

mod client;
mod credentials;
mod error;
mod keys;
mod members;
mod metrics;

pub(super) use client::EtcdClient;
pub use credentials::EtcdAccess;
pub(super) use credentials::{Credentials, CredentialsError};
pub(super) use error::EtcdError;
pub use members::MemberChange;
pub(super) use metrics::parse_metrics;
