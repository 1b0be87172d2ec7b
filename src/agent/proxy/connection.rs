//! One connection from kubeadm, and the matching one to etcd.

use std::time::Duration;

use bytes::Bytes;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinSet;

use super::call::{CallContext, Publisher, handle_call};
use super::fault_rules::FaultRules;
use crate::sys::wait::timeout;

/// After kubeadm's connection has ended, how long to wait for etcd's answers to open calls.
const ORPHANED_CALLS_TIMEOUT: Duration = Duration::from_secs(30);
/// After etcd's connection has ended, how long calls may take to end and be reported.
const BROKEN_CALLS_TIMEOUT: Duration = Duration::from_secs(1);

enum ClosedBy {
    Kubeadm,
    Etcd,
}

/// Forwards calls until either side closes its connection.
///
/// # Errors
/// If an HTTP/2 connection could not be established.
pub(super) async fn forward_calls<K, E>(
    kubeadm: K,
    etcd: E,
    endpoint: &str,
    faults: &FaultRules,
    publish: &Publisher,
) -> Result<(), h2::Error>
where
    K: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    E: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let mut kubeadm = h2::server::handshake(kubeadm).await?;
    let (etcd, etcd_connection) = h2::client::Builder::new()
        .enable_push(false)
        .handshake::<_, Bytes>(etcd)
        .await?;
    let mut etcd_driver = JoinSet::new();
    etcd_driver.spawn(etcd_connection);

    let context = CallContext {
        endpoint: endpoint.to_owned(),
        etcd,
        faults: faults.clone(),
        publish: publish.clone(),
    };
    let mut calls = JoinSet::new();
    // Dropping these would reset them. Without the proxy, only the end of kubeadm's connection would end them.
    let mut broken_calls = Vec::new();

    let closed_by = loop {
        tokio::select! {
            next = kubeadm.accept() => {
                let Some(Ok((request, respond))) = next else {
                    break ClosedBy::Kubeadm;
                };
                calls.spawn(handle_call(request, respond, context.clone()));
            }
            Some(ended) = calls.join_next() => {
                if let Ok(Some(broken)) = ended {
                    broken_calls.push(broken);
                    break ClosedBy::Etcd;
                }
            }
            _ = etcd_driver.join_next() => break ClosedBy::Etcd,
        }
    };

    match closed_by {
        ClosedBy::Etcd => {
            let remaining = async {
                while let Some(ended) = calls.join_next().await {
                    if let Ok(Some(broken)) = ended {
                        broken_calls.push(broken);
                    }
                }
            };
            let _ = timeout(BROKEN_CALLS_TIMEOUT, remaining).await;
        }
        ClosedBy::Kubeadm => {
            drop(kubeadm);
            let remaining = async { while calls.join_next().await.is_some() {} };
            let _ = timeout(ORPHANED_CALLS_TIMEOUT, remaining).await;
        }
    }
    Ok(())
}
