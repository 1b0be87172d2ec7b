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

/// Forwards the gRPC calls of one connection from kubeadm to the etcd member at `endpoint`, each in its own task, until
/// either side closes its connection. Calls that are still open then get some time to end.
///
/// `faults` say which calls to disturb on purpose, and `publish` reports each call to the host.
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
    let mut etcd_connection_task = JoinSet::new();
    etcd_connection_task.spawn(etcd_connection);

    let context = CallContext {
        endpoint: endpoint.to_owned(),
        etcd: etcd_sender,
        faults: faults.clone(),
        publish: publish.clone(),
    };
    let mut calls = OpenCalls::default();

    // Start each new call, until one of the two connections ends.
    let closed_by = loop {
        tokio::select! {
            accepted = kubeadm_connection.accept() => match accepted {
                Some(Ok((request, respond))) => {
                    calls.tasks.spawn(handle_call(request, respond, context.clone()));
                }
                Some(Err(_)) | None => break ClosedBy::Kubeadm,
            },
            Some(ended_call) = calls.tasks.join_next() => {
                if let Ok(CallEnd::EtcdConnectionBroken(stream)) = ended_call {
                    calls.unanswered_streams.push(stream);
                    break ClosedBy::Etcd;
                }
            }
            _ = etcd_connection_task.join_next() => break ClosedBy::Etcd,
        }
    };

    match closed_by {
        ClosedBy::Etcd => calls.finish_without_etcd().await,
        ClosedBy::Kubeadm => {
            drop(kubeadm_connection);
            calls.finish_without_kubeadm().await;
        }
    }
    Ok(())
}

/// The calls of one connection that have not been completed.
#[derive(Default)]
struct OpenCalls {
    /// kubeadm's streams of the calls during which the connection to etcd broke. They are kept until the end: dropping one would
    /// reset it, which etcd did not do.
    unanswered_streams: Vec<SendResponse<Bytes>>,
    tasks: JoinSet<CallEnd>,
}

impl OpenCalls {
    /// After the connection to etcd has ended, gives the calls a short time to end and be reported. The streams of those that got
    /// no answer are kept, because dropping one would send kubeadm a reset that etcd did not send.
    async fn finish_without_etcd(&mut self) {
        let all_ended = async {
            while let Some(ended_call) = self.tasks.join_next().await {
                if let Ok(CallEnd::EtcdConnectionBroken(stream)) = ended_call {
                    self.unanswered_streams.push(stream);
                }
            }
        };
        let _ = timeout(BROKEN_CALLS_TIMEOUT, all_ended).await;
    }

    /// After kubeadm's connection has ended, waits a limited time for etcd's answers, because they show what etcd has done.
    async fn finish_without_kubeadm(&mut self) {
        let all_ended = async { while self.tasks.join_next().await.is_some() {} };
        let _ = timeout(ORPHANED_CALLS_TIMEOUT, all_ended).await;
    }
}
