//! The `nft` rule that redirects connections from etcd to the proxy. It exists only in the node's network namespace.

use std::process::Stdio;
use std::time::Duration;

use crate::sys::wait::timeout;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;

/// The table of the proxy; it contains nothing else.
const TABLE: &str = "joinder";
/// The port on which etcd serves clients.
const ETCD: u16 = 2379;
/// The mark on the proxy's own connections, so that they are not redirected.
pub(in crate::agent) const MARK: u32 = 1;
/// Timeout of one call of `nft`, which waits for the kernel's lock.
const LIMIT: Duration = Duration::from_secs(10);

/// Redirects connections to this port, except those to 127.0.0.0/8. First removes what a killed agent may have left.
///
/// # Errors
/// The error of `nft`.
pub(super) async fn lead_to(port: u16) -> Result<(), String> {
    remove().await?;
    nft(&format!(
        "table ip {TABLE} {{
           chain proxy {{
             type nat hook output priority -100
             tcp dport {ETCD} ip daddr != 127.0.0.0/8 meta mark != {MARK} counter redirect to :{port}
           }}
         }}"
    ))
    .await
}

/// Removes the table if it exists.
///
/// # Errors
/// The error of `nft`.
pub(super) async fn remove() -> Result<(), String> {
    // add it first: deleting a table that does not exist is an error
    nft(&format!("add table ip {TABLE}\ndelete table ip {TABLE}\n")).await
}

async fn nft(rules: &str) -> Result<(), String> {
    let told = |e: std::io::Error| {
        if e.kind() == std::io::ErrorKind::NotFound {
            return "there is no nft in this image, which redirects kubeadm's calls to the proxy"
                .to_owned();
        }
        format!("nft: {e}")
    };
    let mut command = Command::new("nft");
    command
        .args(["-f", "-"])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    let run = async {
        let mut child = command.spawn().map_err(told)?;
        if let Some(mut input) = child.stdin.take() {
            input.write_all(rules.as_bytes()).await.map_err(told)?;
        }
        let output = child.wait_with_output().await.map_err(told)?;
        if output.status.success() {
            return Ok(());
        }
        Err(format!(
            "nft: {}",
            String::from_utf8_lossy(&output.stderr).trim()
        ))
    };
    timeout(LIMIT, run)
        .await
        .map_err(|_| "nft: no answer in time")?
}
