//! The host's end of a connection to an agent: sends calls, and returns each reply to its caller.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use thiserror::Error;
use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use joinder_agent::{Call, CallResult, NO_CALL_ID, Request, write_message};
use joinder_agent::{ReplyDecoder, ReplyRouter};
use joinder_containers::engine::{EngineError, OutputChunk};
use joinder_system::clock::human_duration;
use joinder_system::process::Pipe;
use joinder_system::wait::{extend_by_patience, timeout};

/// No more of an agent's standard error is collected above this size.
const STDERR_LIMIT_BYTES: usize = 16 << 10;
/// If an agent cannot be written to, how long to wait for its standard error.
const STDERR_TIMEOUT: Duration = Duration::from_secs(1);

/// Why an agent did not do what it was asked to do.
#[derive(Debug, Error)]
pub enum AgentError {
    /// The connection ended: the node or the agent has exited.
    #[error("lost the agent in {node}{}", after_colon(.detail))]
    Lost {
        node: String,
        /// The agent's standard error, or the engine's error; may be empty.
        detail: String,
    },
    /// The agent reported an error.
    #[error("{node}: {reason}")]
    Refused { node: String, reason: String },
    #[error("{node}: the agent did not answer in {}", human_duration(extend_by_patience(*limit)))]
    TimedOut { node: String, limit: Duration },
}

impl AgentError {
    /// If this is the agent's reply that it could not start `program`, returns the operating system's reason.
    pub fn start_failure(&self, program: &str) -> Option<&str> {
        let Self::Refused { reason, .. } = self else {
            return None;
        };
        // The protocol carries only the text of `ProcessError::Start`, so this is the one place that takes it apart.
        reason.strip_prefix(&format!("cannot start {program}: "))
    }
}

/// Formats `detail` as the suffix of a message, `: DETAIL`. Returns an empty string if there is no detail.
fn after_colon(detail: &str) -> String {
    if detail.is_empty() {
        String::new()
    } else {
        format!(": {detail}")
    }
}

/// A connection to the agent of one node. Dropping it ends the agent and all processes that it runs.
pub struct Agent {
    node: String,
    next_id: AtomicU64,
    requests: mpsc::UnboundedSender<Request>,
    router: ReplyRouter,
    output_ended: CancellationToken,
    /// The two tasks that transfer bytes; they end with the connection, or when this is dropped.
    _tasks: JoinSet<()>,
}

impl Agent {
    /// Connects to the agent, the joinder process that runs inside `node`, over that process' standard `input` and `output`.
    /// One background task writes the requests, and another passes each reply to the call that it belongs to.
    pub fn connect(
        node: &str,
        input: impl AsyncWrite + Unpin + Send + 'static,
        output: impl Stream<Item = Result<OutputChunk, EngineError>> + Unpin + Send + 'static,
    ) -> Self {
        let (requests, request_queue) = mpsc::unbounded_channel();
        let router = ReplyRouter::default();
        // With this, the reading task tells the writing task that the agent's output has ended.
        let output_ended = CancellationToken::new();

        let mut tasks = JoinSet::new();
        tasks.spawn(write_requests(
            request_queue,
            input,
            router.clone(),
            output_ended.clone(),
        ));
        tasks.spawn(read_replies(output, router.clone(), output_ended.clone()));

        Self {
            node: node.to_owned(),
            next_id: AtomicU64::new(1),
            requests,
            router,
            output_ended,
            _tasks: tasks,
        }
    }

    /// Returns when the agent or its node has ended.
    pub(crate) async fn wait_until_lost(&self) {
        self.output_ended.cancelled().await;
    }

    /// Sends a call to the agent, and returns the stream of its replies.
    pub fn call(&self, call: Call) -> Replies {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let receiver = self.router.open_call(id);
        // If the connection has ended, the caller learns that when it reads the replies.
        let _ = self.requests.send(Request { id, call });

        Replies {
            id,
            receiver,
            router: self.router.clone(),
            requests: self.requests.clone(),
            node: self.node.clone(),
        }
    }

    /// Sends a call that has a single reply, and waits for that reply for at most `limit`.
    pub async fn request(&self, call: Call, limit: Duration) -> Result<CallResult, AgentError> {
        self.wait_for_reply(&mut self.call(call), limit).await
    }

    /// Sends a call whose first reply says that it has started, and waits for that for at most `limit`. Returns the further replies.
    pub async fn start_call(&self, call: Call, limit: Duration) -> Result<Replies, AgentError> {
        let mut replies = self.call(call);
        self.wait_for_reply(&mut replies, limit).await?;
        Ok(replies)
    }

    async fn wait_for_reply(
        &self,
        replies: &mut Replies,
        limit: Duration,
    ) -> Result<CallResult, AgentError> {
        match timeout(limit, replies.next()).await {
            Ok(reply) => reply,
            Err(_elapsed) => Err(AgentError::TimedOut {
                node: self.node.clone(),
                limit,
            }),
        }
    }
}

impl Drop for Agent {
    fn drop(&mut self) {
        self.router.close("the connection was closed");
    }
}

/// Writes each queued request to the agent's standard input. If that fails, it ends all open calls, which would otherwise wait
/// forever.
async fn write_requests(
    mut queue: mpsc::UnboundedReceiver<Request>,
    mut input: impl AsyncWrite + Unpin,
    router: ReplyRouter,
    output_ended: CancellationToken,
) {
    while let Some(request) = queue.recv().await {
        if let Err(error) = write_message(&mut input, &request).await {
            // The task that reads the agent's output closes the router too, with the agent's own error message. That is
            // the better reason, so wait a moment for that task to end.
            let _ = timeout(STDERR_TIMEOUT, output_ended.cancelled()).await;
            router.close(&format!("cannot write to it: {error}"));
            return;
        }
    }
    let _ = input.shutdown().await;
}

/// Reads the agent's output to its end, and passes each reply to its call. Then it ends all open calls, with the agent's standard
/// error as the reason.
async fn read_replies(
    mut output: impl Stream<Item = Result<OutputChunk, EngineError>> + Unpin,
    router: ReplyRouter,
    output_ended: CancellationToken,
) {
    let mut decoder = ReplyDecoder::new(router.clone());
    let mut error_text = String::new();

    while let Some(chunk) = output.next().await {
        match chunk {
            Ok(OutputChunk { pipe, bytes }) => match pipe {
                Pipe::Out => decoder.feed(&bytes),
                Pipe::Err => append_unless_full(&mut error_text, bytes),
            },
            Err(engine_error) => error_text.push_str(&engine_error.to_string()),
        }
    }

    router.close(&error_text);
    output_ended.cancel();
}

/// Appends up to [`STDERR_LIMIT_BYTES`] of an agent's standard error, unless the text is longer than that already.
fn append_unless_full(error_text: &mut String, mut bytes: Bytes) {
    if error_text.len() <= STDERR_LIMIT_BYTES {
        bytes.truncate(STDERR_LIMIT_BYTES);
        error_text.push_str(&String::from_utf8_lossy(&bytes));
    }
}

/// The replies to one call. Dropping it cancels the call.
pub struct Replies {
    id: u64,
    receiver: mpsc::UnboundedReceiver<CallResult>,
    router: ReplyRouter,
    requests: mpsc::UnboundedSender<Request>,
    node: String,
}

impl Replies {
    /// Waits for the next reply.
    ///
    /// # Errors
    /// [`AgentError::Refused`] if it is [`CallResult::Failed`], [`AgentError::Lost`] if no more can come.
    pub async fn next(&mut self) -> Result<CallResult, AgentError> {
        match self.receiver.recv().await {
            Some(CallResult::Failed { reason }) => Err(AgentError::Refused {
                node: self.node.clone(),
                reason,
            }),
            Some(result) => Ok(result),
            None => Err(AgentError::Lost {
                node: self.node.clone(),
                detail: self.router.close_reason().unwrap_or_default(),
            }),
        }
    }

    /// Asks the agent to cancel the call. The call's last reply still arrives.
    pub fn cancel(&self) {
        let _ = self.requests.send(Request {
            id: NO_CALL_ID,
            call: Call::Cancel { call_id: self.id },
        });
    }
}

impl Drop for Replies {
    fn drop(&mut self) {
        let was_open = self.router.remove_call(self.id);
        if was_open {
            self.cancel();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use bytes::Bytes;
    use futures_util::stream;
    use tokio::io::{AsyncBufReadExt, BufReader, DuplexStream, Lines, duplex};

    use super::*;
    use joinder_agent::MAX_LINE_BYTES;
    use joinder_agent::Reply;
    use joinder_system::clock::Stamp;

    const REPLY_TIMEOUT: Duration = Duration::from_secs(5);
    const MIB: usize = 1 << 20;
    const EXIT_SUCCESS: CallResult = CallResult::Exited {
        code: Some(0),
        signal: None,
    };

    /// The node's end of a connection.
    struct FakeNode {
        requests: Lines<BufReader<DuplexStream>>,
        output: mpsc::UnboundedSender<Result<OutputChunk, EngineError>>,
    }

    impl FakeNode {
        async fn next_line(&mut self) -> String {
            let line = self.requests.next_line().await.expect("read");
            line.expect("a request")
        }

        async fn next_request(&mut self) -> Request {
            serde_json::from_str(&self.next_line().await).expect("JSON")
        }

        fn write(&self, pipe: Pipe, bytes: &[u8]) {
            let chunk = Ok(OutputChunk {
                pipe,
                bytes: Bytes::copy_from_slice(bytes),
            });
            self.output.send(chunk).expect("the host reads");
        }

        fn reply(&self, id: u64, result: CallResult) {
            let line = serde_json::to_string(&Reply { id, result }).expect("JSON") + "\n";
            // in two pieces, since an engine does not send whole lines
            let (front, back) = line.as_bytes().split_at(line.len() / 2);
            self.write(Pipe::Out, front);
            self.write(Pipe::Out, back);
        }
    }

    fn connect() -> (Agent, FakeNode) {
        let (input, requests) = duplex(1024);
        let (output, mut chunks) = mpsc::unbounded_channel();
        let chunks = stream::poll_fn(move |context| chunks.poll_recv(context));

        let node = FakeNode {
            requests: BufReader::new(requests).lines(),
            output,
        };
        (Agent::connect("cp-1", input, chunks), node)
    }

    fn run_call() -> Call {
        Call::Run {
            argv: vec!["x".into()],
            env: BTreeMap::new(),
        }
    }

    async fn next_error(replies: &mut Replies) -> AgentError {
        let reply = timeout(REPLY_TIMEOUT, replies.next()).await;
        reply.expect("a reply in time").expect_err("the call fails")
    }

    #[track_caller]
    fn assert_starts_with(error: &AgentError, prefix: &str) {
        assert!(error.to_string().starts_with(prefix), "{error}");
    }

    #[tokio::test(start_paused = true)]
    async fn replies_reach_their_callers_in_any_order() {
        let (agent, mut node) = connect();
        let mut run = agent.call(run_call());
        let mut usage = agent.call(Call::Usage);

        let run_request = node.next_request().await;
        let usage_request = node.next_request().await;
        assert!(matches!(run_request.call, Call::Run { .. }));
        assert!(matches!(usage_request.call, Call::Usage));

        node.reply(usage_request.id, CallResult::Done);
        node.reply(run_request.id, CallResult::Started { pid: 1 });
        node.reply(run_request.id, EXIT_SUCCESS);
        assert!(matches!(usage.next().await, Ok(CallResult::Done)));
        assert!(matches!(
            run.next().await,
            Ok(CallResult::Started { pid: 1 })
        ));
        assert!(matches!(
            run.next().await,
            Ok(CallResult::Exited { code: Some(0), .. })
        ));
    }

    #[tokio::test(start_paused = true)]
    async fn long_lines_are_read_overlong_ones_are_skipped_and_stderr_is_bounded() {
        let (agent, mut node) = connect();
        let mut replies = agent.call(run_call());
        let id = node.next_request().await.id;

        let long = "x".repeat(10 * MIB);
        node.reply(
            id,
            CallResult::Line {
                pipe: Pipe::Out,
                time: Stamp::now(),
                text: long.clone(),
                continues: false,
            },
        );
        assert!(
            matches!(replies.next().await, Ok(CallResult::Line { text, .. }) if text == long),
            "10 MiB in one line"
        );

        for _ in 0..MAX_LINE_BYTES / MIB + 2 {
            node.write(Pipe::Out, &vec![b'{'; MIB]);
        }
        node.write(Pipe::Out, b"\n\xff\xfe not JSON\n");
        node.reply(id, EXIT_SUCCESS);
        assert!(
            matches!(replies.next().await, Ok(CallResult::Exited { .. })),
            "later lines are still read"
        );

        for _ in 0..100 {
            node.write(Pipe::Err, &vec![b'e'; MIB]);
        }
        drop(node);
        let message = next_error(&mut agent.call(run_call())).await.to_string();
        assert!(
            message.len() < 3 * STDERR_LIMIT_BYTES,
            "{} bytes",
            message.len()
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_lost_connection_is_reported_with_the_agents_stderr() {
        let (agent, node) = connect();
        let mut replies = agent.call(run_call());
        node.write(Pipe::Err, b"exec format error\n");
        drop(node);

        let error = next_error(&mut replies).await;
        assert_eq!(
            error.to_string(),
            "lost the agent in cp-1: exec format error"
        );

        let error = agent
            .request(Call::Hello, REPLY_TIMEOUT)
            .await
            .expect_err("it stays lost");
        assert!(matches!(error, AgentError::Lost { .. }), "{error}");
    }

    #[tokio::test(start_paused = true)]
    async fn an_agent_that_takes_no_more_requests_is_lost() {
        let (agent, node) = connect();
        drop(node.requests);

        let error = next_error(&mut agent.call(run_call())).await;

        assert_starts_with(&error, "lost the agent in cp-1: cannot write to it");
        drop(node.output);
    }

    #[tokio::test(start_paused = true)]
    async fn replies_that_outlive_their_agent_end() {
        let (agent, _node) = connect();
        let mut replies = agent.call(run_call());
        drop(agent);

        let error = next_error(&mut replies).await;
        assert!(matches!(error, AgentError::Lost { .. }), "{error:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_timeout_and_a_refusal_are_different_errors() {
        let (agent, mut node) = connect();
        let error = agent
            .request(Call::Usage, REPLY_TIMEOUT)
            .await
            .expect_err("no answer");
        assert_eq!(error.to_string(), "cp-1: the agent did not answer in 5.0s");

        let timed_out = node.next_request().await.id;
        assert!(
            matches!(node.next_request().await.call, Call::Cancel { call_id: id } if id == timed_out),
            "a call without a receiver is cancelled"
        );

        let refuse = async {
            let id = node.next_request().await.id;
            node.reply(timed_out, CallResult::Done);
            node.reply(
                id,
                CallResult::Failed {
                    reason: "no etcd".into(),
                },
            );
        };
        let (result, ()) = tokio::join!(agent.request(Call::Usage, REPLY_TIMEOUT), refuse);
        assert_eq!(result.expect_err("refused").to_string(), "cp-1: no etcd");
    }

    #[tokio::test(start_paused = true)]
    async fn dropped_replies_cancel_only_a_call_that_still_runs() {
        let (agent, mut node) = connect();
        let mut ended = agent.call(run_call());
        let ended_id = node.next_request().await.id;
        node.reply(ended_id, EXIT_SUCCESS);
        ended.next().await.expect("it ended");
        drop(ended);

        let running = agent.call(run_call());
        let running_id = node.next_request().await.id;
        drop(running);

        assert!(
            matches!(node.next_request().await.call, Call::Cancel { call_id: id } if id == running_id),
            "the one that had ended is not cancelled"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn an_unreadable_reply_fails_its_call_and_no_other() {
        for line in [
            r#"{"id":1,"said":{"say":"from-the-future"}}"#,
            r#"noise {"id":1,"said":{"sa"#,
        ] {
            let (agent, mut node) = connect();
            let mut broken = agent.call(run_call());
            let mut other = agent.call(run_call());
            node.write(Pipe::Out, format!("{line}\n").as_bytes());
            node.reply(2, CallResult::Done);

            let error = next_error(&mut broken).await;
            assert_starts_with(&error, "cp-1: cannot read a reply of the agent: ");
            assert!(matches!(other.next().await, Ok(CallResult::Done)));

            drop(broken);
            node.next_request().await;
            node.next_request().await;
            assert!(
                matches!(node.next_request().await.call, Call::Cancel { call_id: 1 }),
                "the process must not run on"
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_that_the_agent_cannot_read_fails_its_call() {
        let (agent, mut node) = connect();
        let mut replies = agent.call(run_call());
        let request = node.next_line().await;
        node.reply(
            NO_CALL_ID,
            CallResult::Failed {
                reason: format!("not a request: unknown variant: {request}"),
            },
        );

        let error = next_error(&mut replies).await;
        assert_starts_with(&error, "cp-1: not a request: unknown variant");
    }

    #[tokio::test(start_paused = true)]
    async fn a_line_of_no_call_is_reported_when_the_connection_ends() {
        let (agent, node) = connect();
        let mut replies = agent.call(run_call());
        node.write(Pipe::Out, b"exec failed\n");
        drop(node);

        let error = next_error(&mut replies).await;
        assert_starts_with(&error, "lost the agent in cp-1: cannot read a reply");
    }
}
