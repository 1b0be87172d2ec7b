//! Single calls to the node's etcd member, each over a new connection.

use std::time::Duration;

use thiserror::Error;

use super::etcd::{CredentialsError, EtcdAccess, EtcdClient, EtcdError, MemberChange};
use super::protocol::CallResult;
use joinder_model::event::upstream::etcd::{CallFailure, REQUEST_TIMEOUT};
use joinder_model::event::{Member, Notice};

/// kubeadm's etcd clients use 2 s.
pub(super) const READ_TIMEOUT: Duration = Duration::from_secs(1);
/// A hash reads the whole store.
const HASH_TIMEOUT: Duration = Duration::from_secs(3);
/// For a write or a change of the member list; longer than etcd's own.
const WRITE_TIMEOUT: Duration = REQUEST_TIMEOUT.saturating_add(Duration::from_secs(1));

#[derive(Debug, Error)]
pub(super) enum EtcdCallError {
    #[error("no certificates for etcd: {0}")]
    NoCertificates(#[from] CredentialsError),
    #[error(transparent)]
    Etcd(#[from] EtcdError),
}

pub(super) async fn create_client(
    etcd: &EtcdAccess,
    call_timeout: Duration,
) -> Result<EtcdClient, EtcdCallError> {
    let member = etcd.on_this_node();
    let credentials = member.load_credentials()?;
    Ok(EtcdClient::new(member.address(), credentials.as_ref(), call_timeout).await?)
}

pub(super) async fn read_members(etcd: &EtcdAccess) -> Result<Vec<Member>, EtcdCallError> {
    let client = create_client(etcd, READ_TIMEOUT).await?;
    Ok(client.linearizable_members().await?)
}

/// The hash of all data, up to this revision or to the newest one.
pub(super) async fn read_data_hash(
    etcd: &EtcdAccess,
    revision: Option<u64>,
) -> Result<Notice, EtcdCallError> {
    let client = create_client(etcd, HASH_TIMEOUT).await?;
    Ok(client.data_hash(revision).await?)
}

/// Adds, promotes, removes or updates a member. Returns the reply for the host: the new member list, or why the call has failed.
pub(super) async fn change_members(etcd: &EtcdAccess, change: &MemberChange) -> CallResult {
    let client = match create_client(etcd, WRITE_TIMEOUT).await {
        Ok(client) => client,
        Err(error) => return failure_reply(&error),
    };
    match client.change_members(change).await {
        Ok(members) => CallResult::Members { members },
        Err(error) => failure_reply(&error.into()),
    }
}

/// Makes the store larger by this many entries. Returns the reply for the host: that it is done, or why the call has failed.
pub(super) async fn fill(etcd: &EtcdAccess, entries: u32, value_size: usize) -> CallResult {
    let client = match create_client(etcd, WRITE_TIMEOUT).await {
        Ok(client) => client,
        Err(error) => return failure_reply(&error),
    };
    match client.fill(entries, value_size).await {
        Ok(()) => CallResult::Done,
        Err(error) => failure_reply(&error.into()),
    }
}

/// Turns the error of a call to etcd into the reply for the host. The reply is `Refused` for every error; its field
/// `failure` says whether the call was never sent, was refused, or got no answer and so may have taken effect.
fn failure_reply(error: &EtcdCallError) -> CallResult {
    let failure = match error {
        EtcdCallError::NoCertificates(_) => CallFailure::NotSent,
        EtcdCallError::Etcd(error) => error.failure,
    };
    CallResult::Refused {
        reason: error.to_string(),
        failure,
    }
}
