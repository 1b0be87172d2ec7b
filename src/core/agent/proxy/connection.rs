//! One connection from kubeadm, and the matching one to the server.

use std::future::poll_fn;
use std::time::Duration;

use bytes::Bytes;
use h2::server::{Connection, SendResponse};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::forward::run_with_side_task;
use super::proxied_call::{CallContext, CallEnd, ProxyState, handle_call};
use joinder_system::wait::{timeout, wait_for_all};

/// After kubeadm's connection has ended, how long to wait for the server's answers to open calls.
const ORPHANED_CALLS_TIMEOUT: Duration = Duration::from_secs(30);
/// After the server's connection has ended, how long calls may take to end and be reported.
const BROKEN_CALLS_TIMEOUT: Duration = Duration::from_secs(1);
/// Lets kubeadm's connection write the frames that the last call has queued. h2 cannot be asked whether it has.
const FLUSH_TIME: Duration = Duration::from_millis(1);

enum ClosedBy {
    Kubeadm,
    Server,
}

/// Forwards the calls of one connection from kubeadm to the server at `endpoint`, each in its own task, until
/// either side closes its connection. Calls that are still open then get some time to end.
///
/// # Errors
/// If an HTTP/2 connection could not be established.
pub(super) async fn forward_calls<K, E>(
    kubeadm_stream: K,
    server_stream: E,
    endpoint: &str,
    proxy: &ProxyState,
) -> Result<(), h2::Error>
where
    K: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    E: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let mut kubeadm_connection = h2::server::handshake(kubeadm_stream).await?;
    let (sender, server_connection) = h2::client::Builder::new()
        .enable_push(false)
        .handshake::<_, Bytes>(server_stream)
        .await?;
    // This task transfers the bytes to and from the server. It is in a set so that it is aborted on return.
    let mut server_connection_task = JoinSet::new();
    server_connection_task.spawn(server_connection);

    let context = CallContext {
        endpoint: endpoint.to_owned(),
        sender,
        proxy: proxy.clone(),
    };
    let mut calls = OpenCalls::default();

    let closed_by = calls
        .accept_until_closed(
            &mut kubeadm_connection,
            &mut server_connection_task,
            &context,
        )
        .await;
    match closed_by {
        ClosedBy::Server => calls.deliver_last_responses(&mut kubeadm_connection).await,
        ClosedBy::Kubeadm => {
            // This tells the open calls that kubeadm has gone.
            drop(kubeadm_connection);
            calls.finish_without_kubeadm().await;
        }
    }
    Ok(())
}

/// The calls of one connection that have not been completed.
#[derive(Default)]
struct OpenCalls {
    /// kubeadm's streams of the calls during which the connection to the server broke. They are kept until the end: dropping one would
    /// reset it, which the server did not do.
    unanswered_streams: Vec<SendResponse<Bytes>>,
    tasks: JoinSet<CallEnd>,
}

impl OpenCalls {
    /// Starts a task for each new call of kubeadm, until kubeadm's connection or that to the server ends.
    async fn accept_until_closed(
        &mut self,
        kubeadm_connection: &mut Connection<impl AsyncRead + AsyncWrite + Unpin, Bytes>,
        server_connection_task: &mut JoinSet<Result<(), h2::Error>>,
        context: &CallContext,
    ) -> ClosedBy {
        loop {
            tokio::select! {
                accepted = kubeadm_connection.accept() => {
                    let Some(Ok((request, respond))) = accepted else {
                        return ClosedBy::Kubeadm;
                    };
                    self.tasks.spawn(handle_call(request, respond, context.clone()));
                }
                Some(ended_call) = self.tasks.join_next() => {
                    if let Ok(CallEnd::ServerConnectionBroken(stream)) = ended_call {
                        // The stream is kept, because dropping it would send kubeadm a reset.
                        self.unanswered_streams.push(stream);
                        return ClosedBy::Server;
                    }
                }
                // The only task in this set ends when the connection to the server does.
                _ = server_connection_task.join_next() => return ClosedBy::Server,
            }
        }
    }

    /// Passes on what the server has sent before it closed its connection, as the API server does after each anonymous request.
    async fn deliver_last_responses(
        &mut self,
        kubeadm_connection: &mut Connection<impl AsyncRead + AsyncWrite + Unpin, Bytes>,
    ) {
        let finish_calls = async {
            self.finish_without_server().await;
            sleep(FLUSH_TIME).await;
        };
        // A connection only writes while it is polled.
        let write_frames = async {
            let _ = poll_fn(|context| kubeadm_connection.poll_closed(context)).await;
        };
        run_with_side_task(finish_calls, write_frames).await;
    }

    /// Gives the open calls a short time to end and be reported, after the connection to the server has ended.
    async fn finish_without_server(&mut self) {
        let all_ended = async {
            while let Some(ended_call) = self.tasks.join_next().await {
                if let Ok(CallEnd::ServerConnectionBroken(stream)) = ended_call {
                    // Dropping an HTTP/2 stream resets it, which the server did not do. So `self` keeps it.
                    self.unanswered_streams.push(stream);
                }
            }
        };
        let _ = timeout(BROKEN_CALLS_TIMEOUT, all_ended).await;
    }

    /// After kubeadm's connection has ended, waits a limited time for the server's answers, because they show what the server has done.
    async fn finish_without_kubeadm(&mut self) {
        let _ = timeout(ORPHANED_CALLS_TIMEOUT, wait_for_all(&mut self.tasks)).await;
    }
}
