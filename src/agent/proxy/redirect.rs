//! The `nft` rule that redirects connections from etcd to the proxy. It exists only in the node's network namespace.

use std::io;
use std::net::SocketAddr;
use std::process::{Output, Stdio};
use std::time::Duration;

use thiserror::Error;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;

use crate::sys::wait::timeout;

/// The table of the proxy; it contains nothing else.
const TABLE: &str = "joinder";
const ETCD_CLIENT_PORT: u16 = 2379;
/// Connections with this mark are not redirected.
pub(in crate::agent) const BYPASS_MARK: u32 = 1;
/// `nft` waits for the kernel's lock.
const NFT_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Error)]
pub(in crate::agent) enum NftError {
    #[error("there is no nft in this image, which redirects kubeadm's calls to the proxy")]
    NotInstalled,
    #[error("nft: {0}")]
    Io(#[source] io::Error),
    #[error("nft: {stderr}")]
    Failed { stderr: String },
    #[error("nft: no answer in time")]
    TimedOut,
}

/// Adds the nftables rule that redirects this node's outgoing connections to etcd's client port to the proxy, which listens on a
/// loopback address. Connections to loopback and those with [`BYPASS_MARK`] are exempt. A rule that a killed agent has left is removed
/// first.
pub(super) async fn install(proxy: SocketAddr) -> Result<(), NftError> {
    remove(proxy).await?;

    let family = nft_family(proxy);
    let loopback = if proxy.is_ipv4() {
        "127.0.0.0/8"
    } else {
        "::1"
    };
    let port = proxy.port();
    let rules = format!(
        "table {family} {TABLE} {{
           chain proxy {{
             type nat hook output priority -100
             tcp dport {ETCD_CLIENT_PORT} {family} daddr != {loopback} meta mark != {BYPASS_MARK} counter redirect to :{port}
           }}
         }}"
    );
    apply_rules(&rules).await
}

/// Removes the table if it exists.
pub(super) async fn remove(proxy: SocketAddr) -> Result<(), NftError> {
    let table = format!("table {} {TABLE}", nft_family(proxy));
    // add it first: deleting a table that does not exist is an error
    apply_rules(&format!("add {table}\ndelete {table}\n")).await
}

fn nft_family(address: SocketAddr) -> &'static str {
    if address.is_ipv4() { "ip" } else { "ip6" }
}

/// Runs `nft` with these rules as its input, and fails if it does not succeed in time.
async fn apply_rules(rules: &str) -> Result<(), NftError> {
    match timeout(NFT_TIMEOUT, run_nft(rules)).await {
        Ok(Ok(output)) if output.status.success() => Ok(()),
        Ok(Ok(output)) => Err(NftError::Failed {
            stderr: String::from_utf8_lossy(&output.stderr).trim().to_owned(),
        }),
        Ok(Err(error)) if error.kind() == io::ErrorKind::NotFound => Err(NftError::NotInstalled),
        Ok(Err(error)) => Err(NftError::Io(error)),
        Err(_elapsed) => Err(NftError::TimedOut),
    }
}

async fn run_nft(rules: &str) -> io::Result<Output> {
    let mut child = Command::new("nft")
        .args(["-f", "-"])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()?;

    if let Some(mut stdin) = child.stdin.take() {
        stdin.write_all(rules.as_bytes()).await?;
    }
    child.wait_with_output().await
}
