//! The agent's main loop: reads requests, starts what they ask for, and ends everything when its input ends.

use std::collections::HashMap;
use std::io;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, BufReader};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::cgroup::CgroupFs;
use super::dispatch::CallHandler;
use super::procfs_reader::ProcFs;
use super::protocol::{Call, CallResult, NO_CALL_ID, Reply, Request, Responder, write_message};
use super::proxy::{FaultRules, LateAuthority};
use super::standard_streams;
use joinder_system::wait::{timeout, wait_for_all};

/// Grace period of a process group after it was cancelled.
const PROCESS_GRACE: Duration = Duration::from_secs(5);
/// How long the last replies may take: the host may have stopped reading them.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// Serves one host on standard input and output until the input ends, then ends all processes and calls.
///
/// # Errors
/// If the input cannot be read.
pub async fn serve() -> io::Result<()> {
    CgroupFs::of_node().leave_root(&ProcFs::of_node());
    let input = standard_streams::input();
    let output = standard_streams::output();
    serve_with_grace(input, output, PROCESS_GRACE).await
}

/// Executes the host's requests from `input`, and writes the replies to `output`. When the input ends, all calls are cancelled. A
/// cancelled process has `process_grace` between SIGTERM and SIGKILL.
async fn serve_with_grace(
    input: impl AsyncRead + Unpin,
    output: impl AsyncWrite + Unpin + Send + 'static,
    process_grace: Duration,
) -> io::Result<()> {
    let (replies, reply_queue) = mpsc::unbounded_channel();
    let mut writer = JoinSet::new();
    writer.spawn(write_replies(reply_queue, output));

    let mut server = Server::new(replies, process_grace);
    let result = server.handle_requests(input).await;
    server.shut_down().await;

    // All senders are dropped now, so the writer ends once it has written the last replies.
    let _ = timeout(FLUSH_TIMEOUT, writer.join_next()).await;
    result
}

async fn write_replies(
    mut queue: mpsc::UnboundedReceiver<Reply>,
    mut output: impl AsyncWrite + Unpin,
) {
    while let Some(reply) = queue.recv().await {
        if write_message(&mut output, &reply).await.is_err() {
            break;
        }
    }
}

struct Server {
    replies: mpsc::UnboundedSender<Reply>,
    /// Each returns the id of its call.
    calls: JoinSet<u64>,
    stops_by_id: HashMap<u64, CancellationToken>,
    stop_all: CancellationToken,
    proxy_faults: FaultRules,
    proxy_authority: LateAuthority,
    process_grace: Duration,
}

impl Server {
    fn new(replies: mpsc::UnboundedSender<Reply>, process_grace: Duration) -> Self {
        Self {
            replies,
            calls: JoinSet::new(),
            stops_by_id: HashMap::new(),
            stop_all: CancellationToken::new(),
            proxy_faults: FaultRules::default(),
            proxy_authority: LateAuthority::default(),
            process_grace,
        }
    }

    /// Handles each line of the input as a request, until the input ends. Meanwhile it forgets the calls that have ended.
    async fn handle_requests(&mut self, input: impl AsyncRead + Unpin) -> io::Result<()> {
        let mut lines = BufReader::new(input).split(b'\n');
        loop {
            tokio::select! {
                next_line = lines.next_segment() => match next_line? {
                    Some(line) => self.handle_line(&line),
                    None => return Ok(()),
                },
                Some(joined) = self.calls.join_next() => {
                    if let Ok(ended_call_id) = joined {
                        self.stops_by_id.remove(&ended_call_id);
                    }
                }
            }
        }
    }

    /// Starts or cancels a call, as the request in this line asks. If the line is not a valid request, the reply is an
    /// error that quotes the line, so that the host can find the call's id in it.
    fn handle_line(&mut self, line: &[u8]) {
        match serde_json::from_slice::<Request>(line) {
            Ok(request) => match request.call {
                Call::Cancel { call_id } => self.cancel_call(call_id),
                call => self.start_call(request.id, call),
            },
            Err(error) => {
                let reason = format!("not a request: {error}: {}", String::from_utf8_lossy(line));
                self.responder(NO_CALL_ID)
                    .send(CallResult::Failed { reason });
            }
        }
    }

    /// Executes a call in its own task, which can be cancelled by its id. The task returns that id.
    fn start_call(&mut self, id: u64, call: Call) {
        let stop = self.stop_all.child_token();
        self.stops_by_id.insert(id, stop.clone());

        let handler = CallHandler {
            responder: self.responder(id),
            stop,
            proxy_faults: self.proxy_faults.clone(),
            proxy_authority: self.proxy_authority.clone(),
            process_grace: self.process_grace,
        };
        self.calls.spawn(async move {
            handler.handle(call).await;
            id
        });
    }

    fn cancel_call(&self, id: u64) {
        if let Some(stop) = self.stops_by_id.get(&id) {
            stop.cancel();
        }
    }

    fn responder(&self, id: u64) -> Responder {
        Responder::new(id, self.replies.clone())
    }

    /// Cancels all calls, and waits for them.
    async fn shut_down(mut self) {
        self.stop_all.cancel();
        wait_for_all(&mut self.calls).await;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use tokio::io::{AsyncWriteExt, DuplexStream, Lines, ReadHalf, WriteHalf, duplex, split};

    use super::*;
    use joinder_system::proc_files::test_support::{assert_ends_within, is_running};
    use joinder_system::process::Pipe;

    /// Longer than any test takes.
    const TEST_TIMEOUT: Duration = Duration::from_secs(20);
    const EXIT_TIMEOUT: Duration = Duration::from_secs(5);
    /// A shell whose child ignores SIGTERM; the child prints its process id.
    const STUBBORN_CHILD: &str =
        "sh -c 'trap \"\" TERM; echo $$; while :; do sleep 0.1; done' & wait";

    /// A host that is connected to an agent in this process.
    struct Host {
        input: WriteHalf<DuplexStream>,
        replies: Lines<BufReader<ReadHalf<DuplexStream>>>,
        agent: JoinSet<io::Result<()>>,
    }

    impl Host {
        fn new() -> Self {
            Self::with_grace(Duration::from_millis(300))
        }

        fn with_grace(grace: Duration) -> Self {
            let (host_end, agent_end) = duplex(64 * 1024);
            let (agent_input, agent_output) = split(agent_end);
            let mut agent = JoinSet::new();
            agent.spawn(serve_with_grace(agent_input, agent_output, grace));

            let (replies, input) = split(host_end);
            Self {
                input,
                replies: BufReader::new(replies).lines(),
                agent,
            }
        }

        async fn send(&mut self, id: u64, call: Call) {
            write_message(&mut self.input, &Request { id, call })
                .await
                .expect("written");
        }

        async fn run_script(&mut self, id: u64, script: &str) {
            let argv = ["sh", "-c", script].map(str::to_owned).into();
            let env = BTreeMap::from([("GREETING".into(), "hello".into())]);
            self.send(id, Call::Run { argv, env }).await;
        }

        async fn next_reply(&mut self) -> Reply {
            let line = timeout(TEST_TIMEOUT, self.replies.next_line())
                .await
                .expect("in time")
                .expect("read")
                .expect("more to come");
            serde_json::from_str(&line).expect("a reply")
        }

        /// The text of the next line that a process wrote.
        async fn next_line(&mut self) -> String {
            loop {
                if let CallResult::Line { text, .. } = self.next_reply().await.result {
                    return text;
                }
            }
        }

        /// Skips all lines.
        async fn last_result(&mut self) -> CallResult {
            loop {
                let result = self.next_reply().await.result;
                if result.is_last() {
                    return result;
                }
            }
        }

        /// Ends the agent's input and waits for the agent.
        async fn hang_up(mut self) {
            self.input.shutdown().await.expect("shut down");
            let ended = timeout(TEST_TIMEOUT, self.agent.join_next())
                .await
                .expect("the agent ends with its input");
            ended.expect("it ran").expect("no panic").expect("no error");
        }
    }

    #[tokio::test]
    async fn the_lines_and_the_exit_code_of_a_process_are_reported() {
        let mut host = Host::new();
        let script = "echo $GREETING; echo oops >&2; printf 'no newline'; exit 3";
        host.run_script(7, script).await;

        let mut stdout = Vec::new();
        let mut stderr = Vec::new();
        let exit = loop {
            let reply = host.next_reply().await;
            assert_eq!(reply.id, 7);
            match reply.result {
                CallResult::Started { .. } => {}
                CallResult::Line { pipe, text, .. } => match pipe {
                    Pipe::Out => stdout.push(text),
                    Pipe::Err => stderr.push(text),
                },
                CallResult::Exited { code, signal } => break (code, signal),
                other => panic!("{other:?}"),
            }
        };

        assert_eq!(exit, (Some(3), None));
        assert_eq!(stdout, ["hello", "no newline"]);
        assert_eq!(stderr, ["oops"]);
        host.hang_up().await;
    }

    #[tokio::test]
    async fn a_missing_program_fails_its_call() {
        let mut host = Host::new();
        let call = Call::Run {
            argv: vec!["/no/such/program".into()],
            env: BTreeMap::new(),
        };
        host.send(1, call).await;

        let result = host.last_result().await;
        assert!(
            matches!(&result, CallResult::Failed { reason } if reason.contains("cannot start /no/such/program")),
            "{result:?}"
        );
    }

    #[tokio::test]
    async fn cancel_also_kills_a_child_that_ignores_sigterm() {
        let mut host = Host::new();
        host.run_script(1, STUBBORN_CHILD).await;
        let child = host.next_line().await;
        assert!(is_running(&child));

        host.send(2, Call::Cancel { call_id: 1 }).await;

        let result = host.last_result().await;
        assert!(
            matches!(
                result,
                CallResult::Exited {
                    signal: Some(15),
                    ..
                }
            ),
            "{result:?}"
        );
        assert_ends_within(&child, EXIT_TIMEOUT).await;
    }

    #[tokio::test]
    async fn a_process_is_killed_after_its_grace_period() {
        let mut host = Host::new();
        let script = format!("trap '' TERM; {STUBBORN_CHILD}; sleep 100");
        host.run_script(1, &script).await;
        let child = host.next_line().await;

        host.send(2, Call::Cancel { call_id: 1 }).await;

        let result = host.last_result().await;
        assert!(
            matches!(
                result,
                CallResult::Exited {
                    signal: Some(9),
                    ..
                }
            ),
            "{result:?}"
        );
        assert_ends_within(&child, EXIT_TIMEOUT).await;
    }

    #[tokio::test]
    async fn a_child_keeps_its_grace_period_after_its_parent_has_ended() {
        let dir = tempfile::tempdir().expect("a folder");
        let cleaned_up = dir.path().join("done");
        let child_script = format!(
            r"trap 'sleep 0.3; touch {}; exit' TERM; echo \$\$; while :; do sleep 0.05; done",
            cleaned_up.display()
        );
        let mut host = Host::with_grace(Duration::from_secs(5));
        host.run_script(1, &format!("sh -c \"{child_script}\" & wait"))
            .await;
        let child = host.next_line().await;

        host.send(2, Call::Cancel { call_id: 1 }).await;
        host.last_result().await;

        assert_ends_within(&child, EXIT_TIMEOUT).await;
        assert!(cleaned_up.exists(), "it was killed while it cleaned up");
    }

    #[tokio::test]
    async fn the_end_of_the_input_ends_all_processes() {
        let mut host = Host::new();
        host.run_script(1, STUBBORN_CHILD).await;
        let first = host.next_line().await;
        host.run_script(2, STUBBORN_CHILD).await;
        let second = host.next_line().await;

        host.hang_up().await;

        assert_ends_within(&first, EXIT_TIMEOUT).await;
        assert_ends_within(&second, EXIT_TIMEOUT).await;
    }

    #[tokio::test]
    async fn a_background_child_does_not_delay_the_exit() {
        let mut host = Host::new();
        host.run_script(1, "sleep 15 & echo $!").await;
        let child = host.next_line().await;

        let result = timeout(EXIT_TIMEOUT, host.last_result())
            .await
            .expect("it ends while its child holds the pipe");

        assert!(
            matches!(result, CallResult::Exited { code: Some(0), .. }),
            "{result:?}"
        );
        assert!(
            is_running(&child),
            "a daemon that a command leaves behind keeps running"
        );
        host.hang_up().await;
    }

    #[tokio::test]
    async fn garbage_is_answered_and_the_next_request_too() {
        let mut host = Host::new();
        for garbage in [
            &b"hello\n"[..],
            b"{\"id\": 1, \"call\": {\"do\": \"fly\"}}\n",
            b"\xff\xfe\n",
        ] {
            host.input.write_all(garbage).await.expect("written");
            let reply = host.next_reply().await;
            assert!(
                matches!(&reply.result, CallResult::Failed { reason } if reason.starts_with("not a request")),
                "{reply:?}"
            );
        }

        host.send(5, Call::Hello).await;
        let reply = host.next_reply().await;
        assert_eq!(reply.id, 5);
        assert!(matches!(reply.result, CallResult::Hello { .. }));
        host.hang_up().await;
    }

    #[tokio::test]
    async fn an_agent_ends_although_nobody_reads_its_replies() {
        let mut host = Host::new();
        let script = "while :; do echo 0123456789012345678901234567890123456789; done";
        host.run_script(1, script).await;
        host.next_line().await;

        tokio::time::sleep(Duration::from_millis(500)).await;
        host.hang_up().await;
    }
}
