//! A client of one member; it never asks the others.

use std::time::Duration;

use etcd_client::{Certificate, ConnectOptions, GetOptions, Identity, ResponseHeader, TlsOptions};

use super::call_error::EtcdError;
use super::credentials::Credentials;
use joinder_model::event::upstream::etcd::CallFailure;
use joinder_model::event::{MemberId, MemberStatus, Notice, parse_address};
use joinder_system::wait::timeout;

/// A linearizable read of it costs only a round trip to the leader.
const NONEXISTENT_KEY: &str = "joinder/no-such-key";

/// A connection to one member. Reconnects by itself.
#[derive(Clone)]
pub(crate) struct EtcdClient {
    endpoint: String,
    grpc: etcd_client::Client,
    call_timeout: Duration,
    identity: Option<String>,
}

impl EtcdClient {
    /// Prepares a connection to `IP:PORT`; nothing is sent yet. Without credentials, it has no TLS.
    ///
    /// # Errors
    /// [`CallFailure::NotSent`] when the credentials are unusable.
    pub(crate) async fn new(
        address: &str,
        credentials: Option<&Credentials>,
        call_timeout: Duration,
    ) -> Result<Self, EtcdError> {
        let mut options = ConnectOptions::new().with_connect_timeout(call_timeout);
        let endpoint = match credentials {
            Some(credentials) => {
                options = options.with_tls(tls_options(address, credentials));
                format!("https://{address}")
            }
            None => format!("http://{address}"),
        };

        let connection = etcd_client::Client::connect([&endpoint], Some(options)).await;
        match connection {
            Ok(grpc) => Ok(Self {
                endpoint,
                grpc,
                call_timeout,
                identity: credentials.map(|it| it.identity.clone()),
            }),
            Err(error) => Err(EtcdError {
                operation: "prepare a connection",
                endpoint,
                message: error.to_string(),
                failure: CallFailure::NotSent,
            }),
        }
    }

    /// Asks the member for its status. Even a learner (a member that cannot vote yet) answers this call.
    pub(crate) async fn status(&self) -> Result<MemberStatus, EtcdError> {
        let status = self
            .await_response("read the status", self.grpc().status())
            .await?;
        let header = status.header();

        Ok(MemberStatus {
            id: MemberId(header.map_or(0, ResponseHeader::member_id)),
            // A cluster id is stored in the same type as a member id. etcd sends 0 for "no id", which becomes `None`.
            cluster_id: header
                .map(ResponseHeader::cluster_id)
                .and_then(MemberId::from_raw),
            leader: MemberId::from_raw(status.leader()),
            term: status.raft_term(),
            raft_index: status.raft_index(),
            db_size: u64::try_from(status.db_size()).unwrap_or(0),
            is_learner: status.is_learner(),
            version: status.version().to_owned(),
            errors: status.errors().to_vec(),
        })
    }

    /// Asks the member for the hash of all its keys (etcd's `HashKV`), up to `revision` or else up to the newest
    /// revision. The member first applies everything that was written before this call.
    ///
    /// # Errors
    /// [`CallFailure::Refused`] from a learner, and for a revision that has been compacted.
    pub(crate) async fn data_hash(&self, revision: Option<u64>) -> Result<Notice, EtcdError> {
        let newest_revision = self.catch_up().await?;
        // etcd's API has signed revisions, and joinder has unsigned ones.
        let requested_revision = revision.and_then(|number| i64::try_from(number).ok());
        let hashed_revision = requested_revision.unwrap_or(newest_revision);

        let response = self
            .await_response(
                "read the hash of the data",
                self.grpc().hash_kv(hashed_revision),
            )
            .await?;
        Ok(Notice::DataHash {
            member: MemberId(response.header().map_or(0, ResponseHeader::member_id)),
            revision: u64::try_from(hashed_revision).unwrap_or(0),
            // The client library calls etcd's `compact_revision` `compact_version`. It is -1 before the first
            // compaction.
            compact_revision: u64::try_from(response.compact_version()).unwrap_or(0),
            hash: response.hash(),
        })
    }

    /// Waits until the member has applied all earlier changes, by making a linearizable read. Returns the store's newest revision.
    pub(super) async fn catch_up(&self) -> Result<i64, EtcdError> {
        let options = GetOptions::new().with_count_only();
        let response = self
            .await_response(
                "read linearizably",
                self.grpc().get(NONEXISTENT_KEY, Some(options)),
            )
            .await?;
        Ok(response.header().map_or(0, ResponseHeader::revision))
    }

    /// Returns a handle to the shared gRPC connection. Each call needs its own, because the client's methods take `&mut
    /// self`.
    pub(super) fn grpc(&self) -> etcd_client::Client {
        self.grpc.clone()
    }

    /// Awaits etcd's response for at most the client's timeout. `operation`, such as "put a key", is named in the error.
    pub(super) async fn await_response<T>(
        &self,
        operation: &'static str,
        response: impl Future<Output = Result<T, etcd_client::Error>>,
    ) -> Result<T, EtcdError> {
        match timeout(self.call_timeout, response).await {
            Ok(Ok(response)) => Ok(response),
            Ok(Err(error)) => {
                let error = EtcdError::new(operation, &self.endpoint, &error);
                Err(error.name_denied(self.identity.as_deref()))
            }
            Err(_elapsed) => Err(EtcdError::timed_out(operation, &self.endpoint)),
        }
    }
}

/// The TLS settings for a connection to the member at `IP:PORT`.
fn tls_options(address: &str, credentials: &Credentials) -> TlsOptions {
    let options = TlsOptions::new()
        .ca_certificate(Certificate::from_pem(&credentials.ca))
        .identity(Identity::from_pem(&credentials.cert, &credentials.key));

    // The gRPC client would take the brackets of an IPv6 address for a part of the server's name.
    match parse_address(address) {
        Some(ip) => options.domain_name(ip.to_string()),
        None => options,
    }
}
