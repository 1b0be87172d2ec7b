//! Calls one member. After a failed call, the next one makes a new connection.

use std::time::Duration;

use tokio::net::TcpStream;
use tokio::sync::Mutex;

use super::config::Ended;
use crate::agent::etcd::{Client, Credentials, EtcdAccess};
use crate::event::write_ids::{read, stored};
use crate::sys::wait::timeout;

/// Timeout of one call.
const LIMIT: Duration = Duration::from_secs(2);
/// Timeout of a connection: a server on the same machine accepts or refuses it immediately.
const DIAL: Duration = Duration::from_millis(500);

/// The member.
pub(super) struct Etcd {
    access: EtcdAccess,
    prefix: String,
    link: Mutex<Link>,
}

#[derive(Default)]
struct Link {
    client: Option<Client>,
    /// The number of this connection, so that a failed call closes only its own.
    made: u64,
}

impl Etcd {
    pub(super) fn new(access: &EtcdAccess, prefix: &str) -> Self {
        Self {
            access: access.clone(),
            prefix: prefix.to_owned(),
            link: Mutex::default(),
        }
    }

    pub(super) async fn put(&self, key: &str, value: u64, size: usize) -> Ended {
        let (client, made) = match self.client().await {
            Ok(client) => client,
            Err(why) => return Ended::failed(why),
        };
        match client
            .put(&format!("{}{key}", self.prefix), stored(value, size))
            .await
        {
            Ok(revision) => Ended::ok(None, revision),
            Err(e) => {
                self.drop_link(made).await;
                if e.failure.is_final() {
                    Ended::failed(e.to_string())
                } else {
                    Ended::unknown(e.to_string())
                }
            }
        }
    }

    /// A failed read has no effect, so its outcome is never unknown.
    pub(super) async fn get(&self, key: &str) -> Ended {
        let (client, made) = match self.client().await {
            Ok(client) => client,
            Err(why) => return Ended::failed(why),
        };
        match client.get(&format!("{}{key}", self.prefix)).await {
            Ok((value, revision)) => Ended::ok(value.as_deref().and_then(read), revision),
            Err(e) => {
                self.drop_link(made).await;
                Ended::failed(e.to_string())
            }
        }
    }

    /// The connection, opened if necessary, and its number.
    pub(super) async fn client(&self) -> Result<(Client, u64), String> {
        // waiting for another call that connects has a timeout too
        let mut link = timeout(LIMIT, self.link.lock())
            .await
            .map_err(|_| "no connection in time")?;
        if let Some(client) = &link.client {
            return Ok((client.clone(), link.made));
        }
        dial(&self.access.address).await?;
        // read again for each connection: the CA may have been replaced
        let credentials = Credentials::of(&self.access)?;
        let client = Client::new(&self.access.address, &credentials, LIMIT)
            .await
            .map_err(|e| e.to_string())?;
        link.client = Some(client.clone());
        link.made += 1;
        Ok((client, link.made))
    }

    async fn drop_link(&self, made: u64) {
        let mut link = self.link.lock().await;
        if link.made == made {
            link.client = None;
        }
    }
}

/// Checks the port first: the gRPC channel would wait for its whole timeout if the connection is refused.
async fn dial(address: &str) -> Result<(), String> {
    match timeout(DIAL, TcpStream::connect(address)).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(e)) => Err(format!("{address}: {e}")),
        Err(_) => Err(format!("{address}: no connection in time")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::CallEnd;

    fn access(address: std::net::SocketAddr, key: &str) -> EtcdAccess {
        let file = |name: &str| format!("{}/tests/data/pki/{name}", env!("CARGO_MANIFEST_DIR"));
        EtcdAccess {
            address: address.to_string(),
            ca: file("rsa.crt"),
            cert: None,
            key: file(key),
        }
    }

    #[test]
    fn a_certificate_of_its_own_is_signed_with_the_ca_that_is_there() {
        let address = ([127, 0, 0, 1], 2379).into();
        assert!(Credentials::of(&access(address, "rsa.key")).is_ok());
        let why = Credentials::of(&access(address, "none.key")).expect_err("it is not there");
        assert!(why.contains("none.key: No such file"), "{why}");
    }

    #[tokio::test]
    async fn what_was_never_sent_has_surely_failed() {
        // bound and closed again: nobody listens there
        let free = tokio::net::TcpListener::bind("127.0.0.1:0")
            .await
            .expect("a port")
            .local_addr()
            .expect("its address");
        let etcd = Etcd::new(&access(free, "rsa.key"), "joinder/x/");
        let ended = etcd.put("own/cp-1/1", 1, 8).await;
        assert!(
            matches!(&ended.end, CallEnd::Failed { why } if why.contains("refused")),
            "{:?}",
            ended.end
        );
    }

    #[tokio::test]
    async fn a_server_that_never_answers_leaves_it_open_what_it_did() {
        let silent = tokio::net::TcpListener::bind("127.0.0.1:0")
            .await
            .expect("a port");
        let etcd = Etcd::new(
            &access(silent.local_addr().expect("its address"), "rsa.key"),
            "joinder/x/",
        );
        let (written, read) = tokio::join!(etcd.put("own/cp-1/1", 1, 8), etcd.get("register/0"));
        assert!(
            matches!(written.end, CallEnd::Unknown { .. }),
            "{:?}",
            written.end
        );
        assert!(
            matches!(read.end, CallEnd::Failed { .. }),
            "a read has done nothing: {:?}",
            read.end
        );
    }
}
