//! The only etcd client: member list, status, keys and metrics of one member, with errors that say whether a call may have taken
//! effect.

mod call_error;
mod credentials;
mod keys;
mod member_client;
mod members;
mod metrics;
mod watch;

pub(super) use call_error::EtcdError;
pub use credentials::EtcdAccess;
pub(super) use credentials::{Credentials, CredentialsError, LocalMember};
pub(super) use member_client::EtcdClient;
pub use members::MemberChange;
pub(super) use metrics::parse_metrics;
