//! The host's end of a connection to an agent: sends calls, and returns each reply to its caller.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use thiserror::Error;
use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::protocol::{Call, CallResult, Reply, Request};
use crate::sys::clock::human;
use crate::sys::lock;
use crate::sys::wait::{extended, timeout};

/// The longest line that is accepted from an agent, since a node may be hostile. A list of all pods of a large cluster has
/// several megabytes.
const LONGEST: usize = 64 << 20;
/// How much of its standard error is kept.
const LAST: usize = 16 << 10;

/// The beginning of each request and reply, up to the id of its call.
const ID_PREFIX: &str = r#"{"id":"#;

/// If an agent cannot be written to, how long to wait for its error output.
const LAST_WORDS: Duration = Duration::from_secs(1);

/// Why an agent did not do what it was asked to do.
#[derive(Debug, Error)]
pub enum AgentError {
    /// The connection ended: the node or the agent has exited.
    #[error("lost the agent in {node}{}", if said.is_empty() { String::new() } else { format!(": {said}") })]
    Lost {
        /// The node.
        node: String,
        /// The agent's standard error, or the engine's error.
        said: String,
    },
    /// The agent reported an error.
    #[error("{node}: {why}")]
    Refused {
        /// The node.
        node: String,
        /// The error.
        why: String,
    },
    /// The agent did not answer in time.
    #[error("{node}: the agent did not answer in {}", human(extended(*limit)))]
    Late {
        /// The node.
        node: String,
        /// The limit.
        limit: Duration,
    },
}

pub(super) type Calls = Arc<Mutex<Inner>>;

#[derive(Default)]
pub(super) struct Inner {
    open: HashMap<u64, mpsc::UnboundedSender<CallResult>>,
    /// Why the connection has ended; the first reason is kept.
    lost: Option<String>,
    /// Why the last line that belongs to no call could not be read.
    stray_line: Option<String>,
}

/// Ends all open calls: no more replies can come.
fn lose(calls: &Calls, said: &str) {
    let mut inner = lock(calls);
    let reasons = [said.trim().to_owned()]
        .into_iter()
        .chain(inner.stray_line.take());
    let reasons: Vec<String> = reasons.filter(|reason| !reason.is_empty()).collect();
    inner.lost.get_or_insert_with(|| reasons.join("; "));
    inner.open.clear();
}

/// A connection to the agent of one node. Dropping it ends the agent and all processes that it runs.
pub struct Agent {
    node: String,
    next: AtomicU64,
    out: mpsc::UnboundedSender<Request>,
    calls: Calls,
    /// The two tasks that transfer bytes; they end with the connection, or when this is dropped.
    _tasks: JoinSet<()>,
}

impl Drop for Agent {
    fn drop(&mut self) {
        lose(&self.calls, "the connection was closed");
    }
}

/// One piece of the agent's output.
pub type Piece = Result<(super::Pipe, Bytes), String>;

impl Agent {
    /// Connects to an agent over its standard input and output.
    pub fn over(
        node: &str,
        mut input: impl AsyncWrite + Unpin + Send + 'static,
        mut output: impl Stream<Item = Piece> + Unpin + Send + 'static,
    ) -> Self {
        let (out, mut requests) = mpsc::unbounded_channel::<Request>();
        let calls = Calls::default();
        let end = CancellationToken::new();
        let ended = end.clone();
        let mut tasks = JoinSet::new();
        let asked = calls.clone();
        tasks.spawn(async move {
            while let Some(request) = requests.recv().await {
                let Ok(mut line) = serde_json::to_vec(&request) else {
                    continue;
                };
                line.push(b'\n');
                let written = async {
                    input.write_all(&line).await?;
                    input.flush().await
                };
                if let Err(e) = written.await {
                    // its output may say why; without this, the open calls would wait forever
                    let _ = timeout(LAST_WORDS, ended.cancelled()).await;
                    lose(&asked, &format!("cannot write to it: {e}"));
                    return;
                }
            }
            let _ = input.shutdown().await;
        });
        let heard = calls.clone();
        tasks.spawn(async move {
            let (mut line, mut said) = (Vec::new(), String::new());
            while let Some(piece) = output.next().await {
                match piece {
                    Ok((super::Pipe::Out, bytes)) => apply(&bytes, &mut line, &heard),
                    Ok((super::Pipe::Err, _)) if said.len() > LAST => {}
                    Ok((super::Pipe::Err, bytes)) => {
                        said.push_str(&String::from_utf8_lossy(&bytes[..bytes.len().min(LAST)]))
                    }
                    Err(e) => said.push_str(&e),
                }
            }
            lose(&heard, &said);
            end.cancel();
        });
        Self {
            node: node.to_owned(),
            next: AtomicU64::new(1),
            out,
            calls,
            _tasks: tasks,
        }
    }

    /// Starts a call; returns the stream of its replies.
    pub fn call(&self, call: Call) -> Replies {
        let id = self.next.fetch_add(1, Ordering::Relaxed);
        let (tx, rx) = mpsc::unbounded_channel();
        {
            let mut inner = lock(&self.calls);
            if inner.lost.is_none() {
                inner.open.insert(id, tx);
            }
        }
        let _ = self.out.send(Request { id, call });
        Replies {
            id,
            rx,
            calls: self.calls.clone(),
            out: self.out.clone(),
            node: self.node.clone(),
        }
    }

    /// Makes a call that has one reply.
    ///
    /// # Errors
    /// [`AgentError`].
    pub async fn ask(&self, call: Call, limit: Duration) -> Result<CallResult, AgentError> {
        let mut replies = self.call(call);
        timeout(limit, replies.next())
            .await
            .map_err(|_| AgentError::Late {
                node: self.node.clone(),
                limit,
            })?
    }
}

pub(super) fn apply(bytes: &[u8], line: &mut Vec<u8>, calls: &Calls) {
    for byte in bytes {
        if *byte != b'\n' {
            // a line that is too long is no longer valid JSON, so its call fails
            if line.len() < LONGEST {
                line.push(*byte);
            }
            continue;
        }
        match serde_json::from_slice::<Reply>(line) {
            Ok(reply) => deliver(reply, calls),
            Err(error) => report_unreadable(line, &error, calls),
        }
        line.clear();
    }
}

/// Passes a reply to its caller.
fn deliver(
    Reply {
        mut id,
        said: result,
    }: Reply,
    calls: &Calls,
) {
    // An agent that cannot read a request replies with the id 0, and quotes the request.
    if let (0, CallResult::Failed { why }) = (id, &result) {
        id = find_call_id(why).unwrap_or(id);
    }

    let mut inner = lock(calls);
    let is_last = result.is_last();
    let is_abandoned = inner
        .open
        .get(&id)
        .is_some_and(|caller| caller.send(result).is_err());
    if is_last || is_abandoned {
        inner.open.remove(&id);
    }
}

/// Fails the call that the line belongs to. The call stays open, so that it is cancelled when its caller gives up.
fn report_unreadable(line: &[u8], error: &serde_json::Error, calls: &Calls) {
    let why = format!("cannot read a reply of the agent: {error}");
    let id = find_call_id(&String::from_utf8_lossy(line));

    let mut inner = lock(calls);
    match id.and_then(|id| inner.open.get(&id)) {
        Some(caller) => drop(caller.send(CallResult::Failed { why })),
        None => inner.stray_line = Some(why),
    }
}

/// The id of the first request or reply in a text, which need not be valid JSON.
fn find_call_id(text: &str) -> Option<u64> {
    let (_, rest) = text.split_once(ID_PREFIX)?;
    rest.trim_start()
        .split(|c: char| !c.is_ascii_digit())
        .next()?
        .parse()
        .ok()
}

/// The replies to one call. Dropping it cancels the call.
pub struct Replies {
    id: u64,
    rx: mpsc::UnboundedReceiver<CallResult>,
    calls: Calls,
    out: mpsc::UnboundedSender<Request>,
    node: String,
}

impl Replies {
    /// The next reply.
    ///
    /// # Errors
    /// [`AgentError::Refused`] if it is [`CallResult::Failed`], [`AgentError::Lost`] if no more can come.
    pub async fn next(&mut self) -> Result<CallResult, AgentError> {
        let node = self.node.clone();
        match self.rx.recv().await {
            Some(CallResult::Failed { why }) => Err(AgentError::Refused { node, why }),
            Some(said) => Ok(said),
            None => Err(AgentError::Lost {
                node,
                said: lock(&self.calls).lost.clone().unwrap_or_default(),
            }),
        }
    }

    /// Cancels a call; its last reply still comes.
    pub fn cancel(&self) {
        let _ = self.out.send(Request {
            id: 0,
            call: Call::Cancel { of: self.id },
        });
    }
}

impl Drop for Replies {
    fn drop(&mut self) {
        let open = lock(&self.calls).open.remove(&self.id).is_some();
        if open {
            self.cancel();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use futures_util::stream;
    use tokio::io::{AsyncBufReadExt, BufReader, DuplexStream, Lines, duplex};

    use super::super::Pipe;
    use super::*;

    /// The node's end of a connection.
    struct Far {
        requests: Lines<BufReader<DuplexStream>>,
        output: mpsc::UnboundedSender<Piece>,
    }

    impl Far {
        async fn request(&mut self) -> Request {
            let line = self
                .requests
                .next_line()
                .await
                .expect("read")
                .expect("a request");
            serde_json::from_str(&line).expect("JSON")
        }

        fn reply(&self, id: u64, said: CallResult) {
            let line = serde_json::to_string(&Reply { id, said }).expect("JSON") + "\n";
            // in two pieces, since an engine does not send whole lines
            let (a, b) = line.split_at(line.len() / 2);
            for part in [a, b] {
                self.output
                    .send(Ok((Pipe::Out, Bytes::copy_from_slice(part.as_bytes()))))
                    .expect("somebody listens");
            }
        }
    }

    fn connect() -> (Agent, Far) {
        let (input, requests) = duplex(1024);
        let (output, pieces) = mpsc::unbounded_channel();
        let pieces = stream::unfold(pieces, async |mut pieces| {
            pieces.recv().await.map(|piece| (piece, pieces))
        });
        (
            Agent::over("cp-1", input, pieces.boxed()),
            Far {
                requests: BufReader::new(requests).lines(),
                output,
            },
        )
    }

    fn run() -> Call {
        Call::Run {
            argv: vec!["x".into()],
            env: BTreeMap::new(),
        }
    }

    const LIMIT: Duration = Duration::from_secs(5);

    #[tokio::test(start_paused = true)]
    async fn replies_find_who_asked_in_any_order() {
        let (agent, mut far) = connect();
        let (mut a, mut b) = (agent.call(run()), agent.call(Call::Usage));
        let (first, second) = (far.request().await, far.request().await);
        assert!(matches!(
            (&first.call, &second.call),
            (Call::Run { .. }, Call::Usage)
        ));
        far.reply(second.id, CallResult::Done);
        far.reply(first.id, CallResult::Started { pid: 1 });
        far.reply(
            first.id,
            CallResult::Exited {
                code: Some(0),
                signal: None,
            },
        );
        assert!(matches!(b.next().await, Ok(CallResult::Done)));
        assert!(matches!(a.next().await, Ok(CallResult::Started { pid: 1 })));
        assert!(matches!(
            a.next().await,
            Ok(CallResult::Exited { code: Some(0), .. })
        ));
    }

    #[tokio::test(start_paused = true)]
    async fn long_lines_are_read_endless_ones_left_out_and_noise_is_bounded() {
        let (agent, mut far) = connect();
        let mut replies = agent.call(run());
        let id = far.request().await.id;
        let text = "x".repeat(10 << 20);
        far.reply(
            id,
            CallResult::Line {
                pipe: Pipe::Out,
                seen: crate::sys::clock::Stamp::now(),
                text: text.clone(),
                more: false,
            },
        );
        assert!(
            matches!(replies.next().await, Ok(CallResult::Line { text: got, .. }) if got == text),
            "10 MiB in one line"
        );
        for _ in 0..LONGEST / (1 << 20) + 2 {
            far.output
                .send(Ok((Pipe::Out, Bytes::from(vec![b'{'; 1 << 20]))))
                .expect("sent");
        }
        far.output
            .send(Ok((
                Pipe::Out,
                Bytes::from_static(b"\n\xff\xfe not JSON\n"),
            )))
            .expect("sent");
        far.reply(
            id,
            CallResult::Exited {
                code: Some(0),
                signal: None,
            },
        );
        assert!(
            matches!(replies.next().await, Ok(CallResult::Exited { .. })),
            "later lines are still read"
        );
        for _ in 0..100 {
            far.output
                .send(Ok((Pipe::Err, Bytes::from(vec![b'e'; 1 << 20]))))
                .expect("sent");
        }
        drop(far);
        let lost = agent
            .call(run())
            .next()
            .await
            .expect_err("it is lost")
            .to_string();
        assert!(lost.len() < 3 * LAST, "{} bytes", lost.len());
    }

    #[tokio::test(start_paused = true)]
    async fn a_lost_connection_is_told_with_what_the_agent_wrote_to_standard_error() {
        let (agent, far) = connect();
        let mut before = agent.call(run());
        far.output
            .send(Ok((Pipe::Err, Bytes::from_static(b"exec format error\n"))))
            .expect("sent");
        drop(far);
        let error = before.next().await.expect_err("it is lost");
        assert_eq!(
            error.to_string(),
            "lost the agent in cp-1: exec format error"
        );
        let error = agent
            .ask(Call::Hello, LIMIT)
            .await
            .expect_err("it stays lost");
        assert!(matches!(error, AgentError::Lost { .. }), "{error}");
    }

    #[tokio::test(start_paused = true)]
    async fn an_agent_that_takes_no_more_requests_is_lost() {
        let (agent, far) = connect();
        let Far { requests, output } = far;
        drop(requests);
        let mut replies = agent.call(run());
        let error = timeout(LIMIT, replies.next())
            .await
            .expect("a reply in time")
            .expect_err("it is lost");
        assert!(
            error
                .to_string()
                .starts_with("lost the agent in cp-1: cannot write to it"),
            "{error}"
        );
        drop(output);
    }

    #[tokio::test(start_paused = true)]
    async fn replies_that_outlive_their_agent_end() {
        let (agent, _far) = connect();
        let mut replies = agent.call(run());
        drop(agent);
        let said = timeout(LIMIT, replies.next())
            .await
            .expect("a reply in time");
        assert!(matches!(said, Err(AgentError::Lost { .. })), "{said:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn late_and_refused_are_told_apart() {
        let (agent, mut far) = connect();
        let error = agent.ask(Call::Usage, LIMIT).await.expect_err("no answer");
        assert_eq!(error.to_string(), "cp-1: the agent did not answer in 5.0s");
        let late = far.request().await.id;
        assert!(
            matches!(far.request().await.call, Call::Cancel { of } if of == late),
            "a call without a receiver is cancelled"
        );
        let answer = async {
            let id = far.request().await.id;
            far.reply(late, CallResult::Done);
            far.reply(
                id,
                CallResult::Failed {
                    why: "no etcd".into(),
                },
            );
        };
        let (error, ()) = tokio::join!(agent.ask(Call::Usage, LIMIT), answer);
        assert_eq!(error.expect_err("refused").to_string(), "cp-1: no etcd");
    }

    #[tokio::test(start_paused = true)]
    async fn dropped_replies_cancel_a_call_that_goes_on_and_no_other() {
        let (agent, mut far) = connect();
        let mut done = agent.call(run());
        let id = far.request().await.id;
        far.reply(
            id,
            CallResult::Exited {
                code: Some(0),
                signal: None,
            },
        );
        done.next().await.expect("it ended");
        drop(done);
        let going = agent.call(run());
        let id = far.request().await.id;
        drop(going);
        assert!(
            matches!(far.request().await.call, Call::Cancel { of } if of == id),
            "the one that had ended is not cancelled"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn an_unreadable_reply_fails_its_call_and_no_other() {
        for line in [
            r#"{"id":1,"said":{"say":"from-the-future"}}"#,
            r#"noise {"id":1,"said":{"sa"#,
        ] {
            let (agent, mut far) = connect();
            let (mut broken, mut other) = (agent.call(run()), agent.call(run()));
            far.output
                .send(Ok((Pipe::Out, Bytes::from(format!("{line}\n")))))
                .expect("sent");
            far.reply(2, CallResult::Done);

            let error = timeout(LIMIT, broken.next())
                .await
                .expect("it does not wait")
                .expect_err("it fails");
            assert!(
                error
                    .to_string()
                    .starts_with("cp-1: cannot read a reply of the agent: "),
                "{error}"
            );
            assert!(matches!(other.next().await, Ok(CallResult::Done)));

            drop(broken);
            let requests = [
                far.request().await,
                far.request().await,
                far.request().await,
            ];
            assert!(
                matches!(requests[2].call, Call::Cancel { of: 1 }),
                "the process must not run on"
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_that_the_agent_cannot_read_fails_its_call() {
        let (agent, mut far) = connect();
        let mut replies = agent.call(run());
        let request = far
            .requests
            .next_line()
            .await
            .expect("read")
            .expect("a request");
        far.reply(
            0,
            CallResult::Failed {
                why: format!("not a request: unknown variant: {request}"),
            },
        );

        let error = timeout(LIMIT, replies.next())
            .await
            .expect("it does not wait")
            .expect_err("it fails");
        assert!(
            error
                .to_string()
                .starts_with("cp-1: not a request: unknown variant"),
            "{error}"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_line_of_no_call_is_reported_when_the_connection_ends() {
        let (agent, far) = connect();
        let mut replies = agent.call(run());
        far.output
            .send(Ok((Pipe::Out, Bytes::from_static(b"exec failed\n"))))
            .expect("sent");
        drop(far);

        let error = replies.next().await.expect_err("it is lost");
        assert!(
            error
                .to_string()
                .starts_with("lost the agent in cp-1: cannot read a reply"),
            "{error}"
        );
    }
}
