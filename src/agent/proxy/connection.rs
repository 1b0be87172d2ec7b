//! One connection from kubeadm, and the matching one to etcd.

use std::time::Duration;

use bytes::Bytes;
use h2::server::SendResponse;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinSet;

use super::fault_rules::FaultRules;
use super::proxied_call::{CallContext, CallEnd, Publisher, handle_call};
use crate::sys::wait::timeout;

/// After kubeadm's connection has ended, how long to wait for etcd's answers to open calls.
const ORPHANED_CALLS_TIMEOUT: Duration = Duration::from_secs(30);
/// After etcd's connection has ended, how long calls may take to end and be reported.
const BROKEN_CALLS_TIMEOUT: Duration = Duration::from_secs(1);

enum ClosedBy {
    Kubeadm,
    Etcd,
}

/// Forwards the gRPC calls of one connection from kubeadm to the member at `endpoint`, each in its own task, until either side
/// closes its connection. Calls that are still open then get some time to end and be reported.
///
/// # Errors
/// If an HTTP/2 connection could not be established.
pub(super) async fn forward_calls<K, E>(
    kubeadm_stream: K,
    etcd_stream: E,
    endpoint: &str,
    faults: &FaultRules,
    publish: &Publisher,
) -> Result<(), h2::Error>
where
    K: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    E: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let mut kubeadm_connection = h2::server::handshake(kubeadm_stream).await?;
    let (etcd_sender, etcd_connection) = h2::client::Builder::new()
        .enable_push(false)
        .handshake::<_, Bytes>(etcd_stream)
        .await?;
    // This task transfers the bytes to and from etcd, and ends with that connection.
    let mut etcd_task = JoinSet::new();
    etcd_task.spawn(etcd_connection);

    let context = CallContext {
        endpoint: endpoint.to_owned(),
        etcd: etcd_sender,
        faults: faults.clone(),
        publish: publish.clone(),
    };
    let mut calls = JoinSet::new();
    // The streams of calls that lost etcd are kept until the end. Dropping one would reset it, which etcd did not do.
    let mut unanswered_streams = Vec::new();

    let closed_by = loop {
        tokio::select! {
            accepted = kubeadm_connection.accept() => {
                let Some(Ok((request, respond))) = accepted else {
                    break ClosedBy::Kubeadm;
                };
                calls.spawn(handle_call(request, respond, context.clone()));
            }
            Some(call_end) = calls.join_next() => {
                if let Ok(CallEnd::EtcdConnectionBroken(stream)) = call_end {
                    unanswered_streams.push(stream);
                    break ClosedBy::Etcd;
                }
            }
            _ = etcd_task.join_next() => break ClosedBy::Etcd,
        }
    };

    match closed_by {
        ClosedBy::Etcd => {
            let remaining_calls = join_broken_calls(&mut calls, &mut unanswered_streams);
            let _ = timeout(BROKEN_CALLS_TIMEOUT, remaining_calls).await;
        }
        ClosedBy::Kubeadm => {
            // etcd's answers are still awaited, because they show what it has done.
            drop(kubeadm_connection);
            let remaining_calls = async { while calls.join_next().await.is_some() {} };
            let _ = timeout(ORPHANED_CALLS_TIMEOUT, remaining_calls).await;
        }
    }
    Ok(())
}

/// Waits for all calls after the connection to etcd has ended, and keeps the streams of those that got no answer.
async fn join_broken_calls(
    calls: &mut JoinSet<CallEnd>,
    unanswered_streams: &mut Vec<SendResponse<Bytes>>,
) {
    while let Some(call_end) = calls.join_next().await {
        if let Ok(CallEnd::EtcdConnectionBroken(stream)) = call_end {
            unanswered_streams.push(stream);
        }
    }
}
