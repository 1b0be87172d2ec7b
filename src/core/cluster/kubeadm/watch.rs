//! Follows the kubeadm commands that others start in a node.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::execution::{Kubeadm, KubeadmError, check_exit};
use super::recording::Recording;
use super::transcript::{Exit, Transcript};
use crate::agent_client::{AgentError, Replies};
use crate::node::Node;
use joinder_agent::kubeadm_watch::{AddedFlag, KubeadmCommand, ShimReport, UnseenKubeadm};
use joinder_agent::{Call, CallResult};
use joinder_containers::engine::EngineErrorKind;
use joinder_model::event::Event;
use joinder_model::state::Bus;
use joinder_system::clock::Stamp;
use joinder_system::secret;
use joinder_system::wait::timeout;

const START_TIMEOUT: Duration = Duration::from_secs(30);
/// A paused node never answers.
const END_TIMEOUT: Duration = Duration::from_secs(4);

#[derive(Clone, Debug)]
pub struct WatchedRun {
    pub pid: u32,
    pub command: KubeadmCommand,
    pub added_flags: Vec<AddedFlag>,
    pub began: Stamp,
}

pub struct EndedRun {
    pub run: WatchedRun,
    exit: Exit,
    transcript: Transcript,
}

impl EndedRun {
    pub fn result(&self, node: &Node) -> Result<(), KubeadmError> {
        let subcommand = self.run.command.args().subcommand().unwrap_or_default();
        check_exit(self.exit, &self.transcript, subcommand, node)
    }

    /// If kubeadm has failed or timed out, publishes the facts that may explain why.
    pub async fn inspect_if_failed(self, kubeadm: &Kubeadm, node: &Node) {
        kubeadm
            .inspect_if_failed(node, self.run.began, self.exit, &self.transcript)
            .await;
    }
}

pub enum WatchEvent {
    Started(WatchedRun),
    Ended(EndedRun),
    Unseen(UnseenKubeadm),
    UnseenEnded(UnseenKubeadm),
}

/// Makes the invariants that must know of each kubeadm inconclusive.
pub fn publish_unseen_kubeadm(events: &Bus, node: &Node, reason: String) {
    let node = node.name.clone();
    events.warn(format!("a kubeadm on {node} cannot be judged: {reason}"));
    events.publish(Event::KubeadmUnseen { node, reason });
}

pub struct KubeadmWatch<'a> {
    kubeadm: &'a Kubeadm,
    node: &'a Node,
    /// Starts the watch in the node's agent.
    call: Call,
    replies: Replies,
    running: BTreeMap<u32, (WatchedRun, Recording<'a>)>,
}

impl<'a> KubeadmWatch<'a> {
    /// Returns when no kubeadm can start unnoticed any more.
    pub async fn start(kubeadm: &'a Kubeadm, node: &'a Node) -> Result<Self, AgentError> {
        Self::start_with_call(kubeadm, node, Call::WatchKubeadm).await
    }

    pub(crate) async fn start_with_call(
        kubeadm: &'a Kubeadm,
        node: &'a Node,
        call: Call,
    ) -> Result<Self, AgentError> {
        Ok(Self {
            kubeadm,
            node,
            replies: start_in_agent(node, &call).await?,
            call,
            running: BTreeMap::new(),
        })
    }

    /// Publishes the events of each kubeadm until `end` is cancelled, even across restarts of the node.
    pub async fn follow(mut self, end: &CancellationToken, on_event: impl Fn(WatchEvent)) {
        let mut agents = self.node.watch_agent();
        while let Some(result) = end.run_until_cancelled(self.read_replies(&on_event)).await {
            self.finish_running(&on_event);
            let has_restarted = matches!(
                end.run_until_cancelled(agents.changed()).await,
                Some(Ok(()))
            );
            if has_restarted && let Ok(replies) = start_in_agent(self.node, &self.call).await {
                self.replies = replies;
            } else {
                return self.report_if_lost(result, &on_event).await;
            }
        }

        self.replies.cancel();
        if let Ok(result) = timeout(END_TIMEOUT, self.read_replies(&on_event)).await {
            self.report_if_lost(result, &on_event).await;
        }
        self.finish_running(&on_event);
    }

    async fn read_replies(&mut self, on_event: &impl Fn(WatchEvent)) -> Result<(), AgentError> {
        loop {
            match self.replies.next().await? {
                CallResult::WatchedKubeadm { pid, report } => {
                    if let Some(event) = self.record(pid, report) {
                        on_event(event);
                    }
                }
                CallResult::UnseenKubeadm { unseen } => on_event(WatchEvent::Unseen(unseen)),
                CallResult::UnseenKubeadmEnded { unseen } => {
                    on_event(WatchEvent::UnseenEnded(unseen));
                }
                _ => return Ok(()),
            }
        }
    }

    fn record(&mut self, pid: u32, report: ShimReport) -> Option<WatchEvent> {
        match report {
            ShimReport::Started {
                time,
                command,
                added_flags,
                ..
            } => {
                secret::remember_from(&command.argv);
                let Kubeadm {
                    events, redactor, ..
                } = self.kubeadm;
                let recording =
                    Recording::start(events, redactor, self.node, Some(pid), command.argv.clone());
                let run = WatchedRun {
                    pid,
                    command,
                    added_flags,
                    began: time,
                };
                self.running.insert(pid, (run.clone(), recording));
                Some(WatchEvent::Started(run))
            }
            ShimReport::Line {
                pipe,
                time,
                text,
                continues,
            } => {
                let (_, recording) = self.running.get_mut(&pid)?;
                recording.add_line(pipe, time, &text, continues);
                None
            }
            ShimReport::Exited { code } => {
                let exit = match code {
                    Some(code) => Exit::Code(code),
                    None if self.kubeadm.stop.soft.is_cancelled() => Exit::Stopped,
                    None => Exit::Killed,
                };
                let (run, recording) = self.running.remove(&pid)?;
                Some(finish(run, recording, exit))
            }
        }
    }

    /// Ends the recordings of the commands whose exit will not be seen.
    fn finish_running(&mut self, on_event: &impl Fn(WatchEvent)) {
        for (run, recording) in std::mem::take(&mut self.running).into_values() {
            on_event(finish(run, recording, Exit::Stopped));
        }
    }

    /// No kubeadm can be missed in a node that is down or gone.
    async fn report_if_lost(&self, result: Result<(), AgentError>, on_event: &impl Fn(WatchEvent)) {
        let Err(error) = result else { return };
        let is_down = match self.node.container_problem().await {
            Ok(problem) => problem.is_some(),
            Err(error) => error.has_kind(EngineErrorKind::NotFound),
        };
        if !is_down {
            on_event(WatchEvent::Unseen(UnseenKubeadm {
                reason: error.to_string(),
                ..UnseenKubeadm::default()
            }));
        }
    }
}

fn finish(run: WatchedRun, recording: Recording<'_>, exit: Exit) -> WatchEvent {
    let transcript = recording.finish(Some(exit));
    WatchEvent::Ended(EndedRun {
        run,
        exit,
        transcript,
    })
}

async fn start_in_agent(node: &Node, call: &Call) -> Result<Replies, AgentError> {
    node.agent().start_call(call.clone(), START_TIMEOUT).await
}
