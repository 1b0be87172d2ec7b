//! Calls one member. After a failed call, the next one makes a new connection.

use std::io;
use std::time::Duration;

use thiserror::Error;
use tokio::net::TcpStream;
use tokio::sync::Mutex;

use super::finished_call::FinishedCall;
use crate::etcd::{CredentialsError, EtcdAccess, EtcdClient, EtcdError};
use joinder_model::event::write_ids;
use joinder_system::wait::timeout;

const CALL_TIMEOUT: Duration = Duration::from_secs(2);
/// A server on the same machine accepts or refuses a connection immediately.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);

#[derive(Debug, Error)]
pub(crate) enum MemberError {
    #[error("no connection in time")]
    OtherCallStillConnecting,
    #[error("{address}: {source}")]
    Unreachable { address: String, source: io::Error },
    #[error("{address}: no connection in time")]
    ConnectTimeout { address: String },
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
    #[error(transparent)]
    Etcd(#[from] EtcdError),
}

/// Reads and writes numbers below a prefix, over a connection that parallel calls share.
pub(super) struct MemberConnection {
    access: EtcdAccess,
    prefix: String,
    state: Mutex<ConnectionState>,
}

#[derive(Default)]
struct ConnectionState {
    current: Option<NumberedClient>,
    opened_count: u64,
}

/// The number lets a failed call close only the connection that it has used.
#[derive(Clone)]
struct NumberedClient {
    client: EtcdClient,
    number: u64,
}

impl MemberConnection {
    pub(super) fn new(access: &EtcdAccess, prefix: &str) -> Self {
        Self {
            access: access.clone(),
            prefix: prefix.to_owned(),
            state: Mutex::default(),
        }
    }

    /// Writes the number `value`, padded to `size` bytes, to `key` below the prefix. If that fails, the result says whether the
    /// write may have taken effect, and the next call uses a new connection.
    pub(super) async fn put(&self, key: &str, value: u64, size: usize) -> FinishedCall {
        let connection = match self.connect().await {
            Ok(connection) => connection,
            Err(error) => return FinishedCall::failed(error),
        };

        let full_key = format!("{}{key}", self.prefix);
        let bytes = write_ids::encode_value(value, size);
        match connection.client.put(&full_key, bytes).await {
            Ok(revision) => FinishedCall::written(revision),
            Err(error) => {
                self.close(&connection).await;
                if error.failure.had_no_effect() {
                    FinishedCall::failed(error)
                } else {
                    FinishedCall::unknown(error)
                }
            }
        }
    }

    /// Reads the number at `key` below the prefix, linearizably. After a failure, the next call uses a new connection.
    pub(super) async fn get(&self, key: &str) -> FinishedCall {
        let connection = match self.connect().await {
            Ok(connection) => connection,
            Err(error) => return FinishedCall::failed(error),
        };

        let full_key = format!("{}{key}", self.prefix);
        match connection.client.get(&full_key).await {
            Ok(read) => {
                let number = read.value.as_deref().and_then(write_ids::decode_value);
                FinishedCall::read(number, read.revision)
            }
            Err(error) => {
                self.close(&connection).await;
                FinishedCall::failed(error)
            }
        }
    }

    /// Returns the underlying etcd client, and connects first if necessary. Unlike `put` and `get`, it does not add the
    /// prefix to keys.
    pub(super) async fn client(&self) -> Result<EtcdClient, MemberError> {
        Ok(self.connect().await?.client)
    }

    /// Returns the connection that parallel calls share, and opens it first if necessary. The lock is held meanwhile, so that only
    /// one call connects.
    async fn connect(&self) -> Result<NumberedClient, MemberError> {
        let mut state = timeout(CALL_TIMEOUT, self.state.lock())
            .await
            .map_err(|_| MemberError::OtherCallStillConnecting)?;
        if let Some(current) = &state.current {
            return Ok(current.clone());
        }

        let client = self.open_client().await?;
        // Connections are numbered, so that a failed call closes only the one that it has used.
        state.opened_count += 1;
        let connection = NumberedClient {
            client,
            number: state.opened_count,
        };
        state.current = Some(connection.clone());
        Ok(connection)
    }

    async fn open_client(&self) -> Result<EtcdClient, MemberError> {
        // The files are read again for each connection, because the CA may have been replaced.
        let member = self.access.on_this_node();
        check_port(member.address()).await?;
        let credentials = member.load_credentials()?;
        Ok(EtcdClient::new(member.address(), credentials.as_ref(), CALL_TIMEOUT).await?)
    }

    /// Forgets the connection on which a call has failed, unless another call has replaced it already.
    async fn close(&self, failed: &NumberedClient) {
        let mut state = self.state.lock().await;
        if let Some(current) = &state.current
            && current.number == failed.number
        {
            state.current = None;
        }
    }
}

/// Checks that something accepts connections at `address`. This fails at once if the connection is refused, whereas the gRPC client
/// would wait for its whole timeout.
async fn check_port(address: &str) -> Result<(), MemberError> {
    match timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(source)) => Err(MemberError::Unreachable {
            address: address.to_owned(),
            source,
        }),
        Err(_elapsed) => Err(MemberError::ConnectTimeout {
            address: address.to_owned(),
        }),
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use tokio::net::TcpListener;

    use super::*;
    use crate::etcd::Credentials;
    use joinder_model::event::CallOutcome;

    const PKI_DIR: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/data/pki");

    fn access(address: SocketAddr, key_file: &str) -> EtcdAccess {
        EtcdAccess {
            address: address.to_string(),
            ca: format!("{PKI_DIR}/rsa.crt"),
            cert: None,
            key: format!("{PKI_DIR}/{key_file}"),
        }
    }

    fn member_at(listener: &TcpListener) -> MemberConnection {
        let address = listener.local_addr().expect("its address");
        MemberConnection::new(&access(address, "rsa.key"), "joinder/x/")
    }

    #[test]
    fn a_client_certificate_is_signed_with_the_existing_ca() {
        let address = ([127, 0, 0, 1], 2379).into();
        assert!(Credentials::load(&access(address, "rsa.key")).is_ok());

        let error = Credentials::load(&access(address, "none.key")).expect_err("no such file");
        assert!(
            error.to_string().contains("none.key: No such file"),
            "{error}"
        );
    }

    #[tokio::test]
    async fn a_write_that_was_never_sent_has_failed() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let member = member_at(&listener);
        drop(listener);

        let write = member.put("own/cp-1/1", 1, 8).await.outcome;

        assert!(
            matches!(&write, CallOutcome::Failed { reason } if reason.contains("refused")),
            "{write:?}"
        );
    }

    #[tokio::test]
    async fn without_an_answer_a_write_is_unknown_and_a_read_has_failed() {
        let silent = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let member = member_at(&silent);

        let (write, read) = tokio::join!(member.put("own/cp-1/1", 1, 8), member.get("register/0"));

        assert!(
            matches!(write.outcome, CallOutcome::Unknown { .. }),
            "{:?}",
            write.outcome
        );
        assert!(
            matches!(read.outcome, CallOutcome::Failed { .. }),
            "a read has done nothing: {:?}",
            read.outcome
        );
    }
}
