//! The agent's main loop: reads requests, starts what they ask for, and ends everything when its input ends.

use std::collections::HashMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::cgroup::Groups;
use super::procfs_reader::Proc;
use super::protocol::{Answers, Call, CallResult, Reply, Request};
use super::proxy::{self, Script};
use super::{cri, daemon, etcd_sampler, http_client, inspect, load, spawn, usage_sampler};
use crate::sys::clock::Stamp;
use crate::sys::wait::timeout;

/// Grace period of a process group after it was cancelled.
const GRACE: Duration = Duration::from_secs(5);

/// How long the last answers may take: the host may no longer read them.
const LAST_WORDS: Duration = Duration::from_secs(1);

/// Serves one host until its input ends, then ends all processes and calls.
///
/// # Errors
/// If the input cannot be read.
pub async fn serve(
    input: impl AsyncRead + Unpin,
    output: impl AsyncWrite + Unpin + Send + 'static,
) -> std::io::Result<()> {
    Groups::of_node().leave_root(&Proc::of_node());
    serve_with(input, output, GRACE).await
}

async fn serve_with(
    input: impl AsyncRead + Unpin,
    mut output: impl AsyncWrite + Unpin + Send + 'static,
    grace: Duration,
) -> std::io::Result<()> {
    let (to, mut replies) = mpsc::unbounded_channel::<Reply>();
    let mut writer = JoinSet::new();
    writer.spawn(async move {
        while let Some(reply) = replies.recv().await {
            let Ok(mut line) = serde_json::to_vec(&reply) else {
                continue;
            };
            line.push(b'\n');
            if output.write_all(&line).await.is_err() || output.flush().await.is_err() {
                break;
            }
        }
    });

    let whole = CancellationToken::new();
    let mut running: HashMap<u64, CancellationToken> = HashMap::new();
    let mut calls: JoinSet<u64> = JoinSet::new();
    // the faults of the node's proxy
    let script = Script::default();
    let mut lines = BufReader::new(input).split(b'\n');
    let read = loop {
        let line = tokio::select! {
            line = lines.next_segment() => match line {
                Ok(Some(line)) => line,
                Ok(None) => break Ok(()),
                Err(e) => break Err(e),
            },
            Some(ended) = calls.join_next() => {
                if let Ok(id) = ended {
                    running.remove(&id);
                }
                continue;
            }
        };
        match serde_json::from_slice(&line) {
            Ok(Request {
                call: Call::Cancel { of },
                ..
            }) => {
                if let Some(token) = running.get(&of) {
                    token.cancel();
                }
            }
            Ok(Request { id, call }) => {
                let stop = whole.child_token();
                running.insert(id, stop.clone());
                let (answers, script) = (Answers { id, to: to.clone() }, script.clone());
                calls.spawn(async move {
                    carry_out(call, answers, stop, grace, script).await;
                    id
                });
            }
            Err(e) => {
                let why = format!("not a request: {e}: {}", String::from_utf8_lossy(&line));
                Answers {
                    id: 0,
                    to: to.clone(),
                }
                .say(CallResult::Failed { why });
            }
        }
    };
    whole.cancel();
    while calls.join_next().await.is_some() {}
    // the writer ends when nobody can send any more
    drop(to);
    let _ = timeout(LAST_WORDS, async {
        while writer.join_next().await.is_some() {}
    })
    .await;
    read
}

async fn carry_out(
    call: Call,
    answers: Answers,
    stop: CancellationToken,
    grace: Duration,
    script: Script,
) {
    let last = match call {
        Call::Run { argv, env } => spawn::run(&argv, &env, &answers, &stop, grace).await,
        Call::Proxy => {
            let heard = answers.clone();
            let ended = proxy::serve(
                Path::new(etcd_sampler::PKI),
                script,
                Arc::new(move |said| heard.say(said)),
                &stop,
            )
            .await;
            ended
                .map(|()| CallResult::Done)
                .map_err(|why| format!("the proxy of etcd's calls: {why}"))
        }
        // etcd would make the change although nobody waits for it
        Call::Change { etcd, change } => Ok(etcd_sampler::change(&etcd, &change).await),
        call => tokio::select! {
            // so that what ends immediately is always done
            biased;
            last = answer(call, &answers, &stop, &script) => last,
            () = stop.cancelled() => Err("cancelled".into()),
        },
    };
    answers.say(last.unwrap_or_else(|why| CallResult::Failed { why }));
}

/// The last reply to a call that can be dropped at any time.
async fn answer(
    call: Call,
    answers: &Answers,
    stop: &CancellationToken,
    script: &Script,
) -> Result<CallResult, String> {
    match call {
        Call::Hello => {
            return Ok(CallResult::Hello {
                version: env!("CARGO_PKG_VERSION").into(),
                now: Stamp::now(),
            });
        }
        Call::Cri { socket } => cri::ready(&socket).await?,
        Call::Get { server, path } => {
            let (status, body) =
                http_client::get(http_client::ADMIN_CONF, Some(&server), &path).await?;
            return Ok(CallResult::Answer { status, body });
        }
        Call::Metrics => {
            let (status, body) = http_client::plain(usage_sampler::METRICS, "/metrics").await?;
            return Ok(CallResult::Answer { status, body });
        }
        Call::Watch { etcd, every, busy } => etcd_sampler::watch(etcd, every, busy, answers).await,
        Call::Meter { node, every, log } => usage_sampler::meter(&node, log, every, answers).await,
        Call::Members { etcd } => {
            return Ok(CallResult::Members {
                members: etcd_sampler::settled_members(&etcd).await?,
            });
        }
        Call::DataHash { etcd, revision } => {
            let hash = etcd_sampler::data_hash(&etcd, revision).await?;
            answers.notice(Stamp::now(), hash);
        }
        Call::Put {
            etcd,
            entries,
            size,
        } => return Ok(etcd_sampler::put(&etcd, entries, size).await),
        Call::Spawn { argv, env, log } => daemon::spawn(&argv, &env, &log).await?,
        Call::End { program, kill } => daemon::end(&program, kill, stop).await?,
        Call::Runs { program } => drop(daemon::find(&program)?),
        Call::Usage => {
            return Ok(CallResult::Used {
                usage: Groups::of_node().node(&Proc::of_node())?,
            });
        }
        Call::Disturb { disturb } => script.add(disturb),
        Call::Lift { key } => script.lift(&key),
        Call::Load { load } => load::run(&load, answers).await,
        Call::Preload {
            etcd,
            prefix,
            bytes,
        } => load::preload(&etcd, &prefix, bytes).await?,
        Call::Kept { etcd, prefix, node } => {
            return Ok(CallResult::Kept {
                kept: load::kept(&etcd, &prefix, &node).await?,
            });
        }
        Call::Inspect { options } => {
            let inspection = Box::pin(inspect::inspect(&options))
                .await
                .map_err(|e| e.to_string())?;
            return Ok(CallResult::Inspected {
                inspection: Box::new(inspection),
            });
        }
        Call::Reach {
            urls,
            etcd,
            retry_for,
        } => {
            return Ok(CallResult::Reached {
                neighbour: inspect::reach(&urls, &etcd, retry_for)
                    .await
                    .map_err(|e| e.to_string())?,
            });
        }
        Call::Run { .. } | Call::Proxy | Call::Change { .. } | Call::Cancel { .. } => {}
    }
    Ok(CallResult::Done)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use tokio::io::{DuplexStream, Lines, ReadHalf, WriteHalf, duplex, split};

    use super::*;

    /// More than any test takes.
    const LONG: Duration = Duration::from_secs(20);

    /// A host that is connected to an agent in this process.
    struct Host {
        input: WriteHalf<DuplexStream>,
        replies: Lines<BufReader<ReadHalf<DuplexStream>>>,
        agent: JoinSet<std::io::Result<()>>,
    }

    impl Host {
        fn with_grace(grace: Duration) -> Self {
            let (ours, theirs) = duplex(64 * 1024);
            let (input, output) = split(theirs);
            let mut agent = JoinSet::new();
            agent.spawn(serve_with(input, output, grace));
            let (replies, input) = split(ours);
            Self {
                input,
                replies: BufReader::new(replies).lines(),
                agent,
            }
        }

        fn new() -> Self {
            Self::with_grace(Duration::from_millis(300))
        }

        async fn ask(&mut self, id: u64, call: Call) {
            let line = serde_json::to_string(&Request { id, call }).expect("JSON") + "\n";
            self.input
                .write_all(line.as_bytes())
                .await
                .expect("written");
        }

        async fn sh(&mut self, id: u64, script: &str) {
            let argv = ["sh", "-c", script].map(str::to_owned).into();
            self.ask(
                id,
                Call::Run {
                    argv,
                    env: BTreeMap::from([("GREETING".into(), "hello".into())]),
                },
            )
            .await;
        }

        async fn next(&mut self) -> Reply {
            let line = timeout(LONG, self.replies.next_line())
                .await
                .expect("in time")
                .expect("read")
                .expect("more to come");
            serde_json::from_str(&line).expect("a reply")
        }

        /// The text of the next line that a process wrote.
        async fn line(&mut self) -> String {
            loop {
                if let CallResult::Line { text, .. } = self.next().await.said {
                    return text;
                }
            }
        }

        /// The last reply, after all lines.
        async fn last(&mut self) -> CallResult {
            loop {
                let said = self.next().await.said;
                if said.is_last() {
                    return said;
                }
            }
        }

        /// Ends the agent's input and waits for the agent.
        async fn hang_up(mut self) {
            self.input.shutdown().await.expect("shut down");
            let ended = timeout(LONG, self.agent.join_next())
                .await
                .expect("the agent ends with its input");
            ended.expect("it ran").expect("no panic").expect("no error");
        }
    }

    /// Is the process running? A zombie is not: it has exited, but its exit code was not collected.
    fn runs(pid: &str) -> bool {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        stat.rsplit_once(") ")
            .is_some_and(|(_, rest)| !rest.starts_with('Z'))
    }

    async fn gone(pid: &str) {
        for _ in 0..100 {
            if !runs(pid) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        panic!("process {pid} still runs");
    }

    #[tokio::test]
    async fn a_process_gives_its_lines_and_its_exit_code() {
        let mut host = Host::new();
        host.sh(
            7,
            "echo $GREETING; echo oops >&2; printf 'no newline'; exit 3",
        )
        .await;
        let mut lines = Vec::new();
        let exited = loop {
            match host.next().await {
                Reply {
                    id: 7,
                    said: CallResult::Line { pipe, text, .. },
                } => lines.push((pipe, text)),
                Reply {
                    id: 7,
                    said: said @ CallResult::Exited { .. },
                } => break said,
                Reply { said, .. } => {
                    assert!(matches!(said, CallResult::Started { .. }), "{said:?}")
                }
            }
        };
        assert!(
            matches!(
                exited,
                CallResult::Exited {
                    code: Some(3),
                    signal: None
                }
            ),
            "{exited:?}"
        );
        let of = |wanted| {
            lines
                .iter()
                .filter(|(pipe, _)| *pipe == wanted)
                .map(|(_, text)| text.as_str())
                .collect::<Vec<_>>()
        };
        assert_eq!(of(super::super::Pipe::Out), ["hello", "no newline"]);
        assert_eq!(of(super::super::Pipe::Err), ["oops"]);
        host.hang_up().await;
    }

    #[tokio::test]
    async fn a_program_that_is_not_there_is_told() {
        let mut host = Host::new();
        host.ask(
            1,
            Call::Run {
                argv: vec!["/no/such/program".into()],
                env: BTreeMap::new(),
            },
        )
        .await;
        let said = host.last().await;
        assert!(
            matches!(&said, CallResult::Failed { why } if why.contains("cannot start /no/such/program")),
            "{said:?}"
        );
    }

    /// A shell whose child ignores SIGTERM; the child prints its process id.
    const STUBBORN_CHILD: &str =
        "sh -c 'trap \"\" TERM; echo $$; while :; do sleep 0.1; done' & wait";

    #[tokio::test]
    async fn cancel_kills_the_whole_group_also_what_ignores_the_polite_signal() {
        let mut host = Host::new();
        host.sh(1, STUBBORN_CHILD).await;
        let child = host.line().await;
        assert!(runs(&child));
        host.ask(2, Call::Cancel { of: 1 }).await;
        let said = host.last().await;
        assert!(
            matches!(
                said,
                CallResult::Exited {
                    signal: Some(15),
                    ..
                }
            ),
            "{said:?}"
        );
        gone(&child).await;
    }

    #[tokio::test]
    async fn what_does_not_end_in_its_grace_is_killed() {
        let mut host = Host::new();
        host.sh(1, &format!("trap '' TERM; {STUBBORN_CHILD}; sleep 100"))
            .await;
        let child = host.line().await;
        host.ask(2, Call::Cancel { of: 1 }).await;
        let said = host.last().await;
        assert!(
            matches!(
                said,
                CallResult::Exited {
                    signal: Some(9),
                    ..
                }
            ),
            "{said:?}"
        );
        gone(&child).await;
    }

    #[tokio::test]
    async fn a_child_has_its_grace_too_after_its_parent_has_ended() {
        let dir = tempfile::tempdir().expect("a folder");
        let done = dir.path().join("done");
        let tidy = format!(
            "trap 'sleep 0.3; touch {}; exit' TERM; echo $$; while :; do sleep 0.05; done",
            done.display()
        );
        let mut host = Host::with_grace(Duration::from_secs(5));
        host.sh(
            1,
            &format!("sh -c \"{}\" & wait", tidy.replace("$$", "\\$\\$")),
        )
        .await;
        let child = host.line().await;
        host.ask(2, Call::Cancel { of: 1 }).await;
        host.last().await;
        gone(&child).await;
        assert!(done.exists(), "it was killed while it tidied up");
    }

    #[tokio::test]
    async fn the_end_of_the_input_ends_all_that_runs() {
        let mut host = Host::new();
        host.sh(1, STUBBORN_CHILD).await;
        let first = host.line().await;
        host.sh(2, STUBBORN_CHILD).await;
        let second = host.line().await;
        host.hang_up().await;
        gone(&first).await;
        gone(&second).await;
    }

    #[tokio::test]
    async fn a_child_left_behind_does_not_hold_the_end_back() {
        let mut host = Host::new();
        host.sh(1, "sleep 15 & echo $!").await;
        let child = host.line().await;
        let said = timeout(Duration::from_secs(5), host.last())
            .await
            .expect("it ends while its child holds the pipe");
        assert!(
            matches!(said, CallResult::Exited { code: Some(0), .. }),
            "{said:?}"
        );
        assert!(
            runs(&child),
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
            let reply = host.next().await;
            assert!(
                matches!(&reply.said, CallResult::Failed { why } if why.starts_with("not a request")),
                "{reply:?}"
            );
        }
        host.ask(5, Call::Hello).await;
        assert!(matches!(
            host.next().await,
            Reply {
                id: 5,
                said: CallResult::Hello { .. }
            }
        ));
        host.hang_up().await;
    }

    #[tokio::test]
    async fn an_agent_whose_answers_nobody_reads_ends_all_the_same() {
        let mut host = Host::new();
        host.sh(
            1,
            "while :; do echo 0123456789012345678901234567890123456789; done",
        )
        .await;
        host.line().await;
        tokio::time::sleep(Duration::from_millis(500)).await;
        host.hang_up().await;
    }
}
