//! The messages between host and agent, one JSON object per line.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

use super::inspect::InspectOptions;
use super::load::Load;
use super::proxy::Disturb;
use crate::agent::etcd::{EtcdAccess, MemberChange};
use crate::event::inspection::{AdvertisedUrl, Inspection, Neighbour};
use crate::event::upstream::etcd::Failure;
use crate::event::{ClientCall, EtcdCall, EtcdMetrics, EtcdSample, Kept, Member, Notice, Usage};
use crate::sys::clock::Stamp;
use crate::sys::process::Pipe;

/// Host to agent.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Request {
    /// Chosen by the host; replies have the same id.
    pub id: u64,
    /// What to do.
    pub call: Call,
}

/// What an agent can do.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "kebab-case")]
pub enum Call {
    /// Asks for version and clocks: [`CallResult::Hello`].
    Hello,
    /// Starts a process in its own group: [`CallResult::Started`], [`CallResult::Line`]s, [`CallResult::Exited`]. If cancelled: SIGTERM to
    /// the group, and SIGKILL after a grace period.
    Run {
        /// Program and arguments.
        argv: Vec<String>,
        /// Environment variables, in addition to the agent's own.
        env: BTreeMap<String, String>,
    },
    /// Asks a container runtime for its version: [`CallResult::Done`] or [`CallResult::Failed`].
    Cri {
        /// Path of its Unix socket.
        socket: String,
    },
    /// Asks an API server with the administrator's credentials in the node: [`CallResult::Answer`].
    Get {
        /// The server, `https://IP:PORT`.
        server: String,
        /// Path of the request, `/readyz`.
        path: String,
    },
    /// Samples the node's etcd member until cancelled: [`CallResult::Sample`] at each change and once a second.
    Watch {
        /// The member.
        etcd: EtcdAccess,
        /// Interval between two samples.
        every: Duration,
        /// The same while a learner or an unstarted member exists.
        busy: Duration,
    },
    /// The member list after a linearizable read on the node's own member: [`CallResult::Members`].
    Members {
        /// The member.
        etcd: EtcdAccess,
    },
    /// The hash of all data of the node's own member: [`CallResult::Noticed`] with [`Notice::DataHash`], then [`CallResult::Done`].
    DataHash {
        /// The member.
        etcd: EtcdAccess,
        /// The last revision to include; default: the newest.
        revision: Option<u64>,
    },
    /// Changes the member list through the node's own member: [`CallResult::Members`] with the new list, or [`CallResult::Refused`].
    Change {
        /// The member.
        etcd: EtcdAccess,
        /// The change.
        change: MemberChange,
    },
    /// Writes entries to the node's own member: [`CallResult::Done`] or [`CallResult::Refused`].
    Put {
        /// The member.
        etcd: EtcdAccess,
        /// How many.
        entries: u32,
        /// Bytes of each value.
        size: usize,
    },
    /// Starts a process that outlives the agent, and appends its output to a file: [`CallResult::Done`].
    Spawn {
        /// Program and arguments.
        argv: Vec<String>,
        /// Environment variables, in addition to the agent's own.
        env: BTreeMap<String, String>,
        /// The file.
        log: String,
    },
    /// Ends the oldest process of a name: [`CallResult::Done`] after it has exited.
    End {
        /// The program's name.
        program: String,
        /// SIGKILL instead of SIGTERM.
        kill: bool,
    },
    /// Is a process of this name running? [`CallResult::Done`] or [`CallResult::Failed`].
    Runs {
        /// The program's name.
        program: String,
    },
    /// The metrics of the node's etcd member, from port 2381, which answers even if the member serves no clients: [`CallResult::Answer`].
    Metrics,
    /// What the node has used: [`CallResult::Used`].
    Usage,
    /// Reports until cancelled what the node and its components use, and what happens in the node: [`CallResult::Metered`] at a constant
    /// rate, [`CallResult::Noticed`] for each event.
    Meter {
        /// The name of its Node object.
        node: String,
        /// Interval between two measurements.
        every: Duration,
        /// The file that etcd logs to; default: the log of its pod.
        log: Option<String>,
    },
    /// Runs a proxy between the node's kubeadm and etcd until cancelled: [`CallResult::Proxying`], then [`CallResult::Proxied`] for each
    /// call and [`CallResult::Disturbed`] for each call that a fault changes, then [`CallResult::Done`]. Also removes its `nft` rule.
    Proxy,
    /// Adds a fault to the node's proxy: [`CallResult::Done`].
    Disturb {
        /// Which calls, and what happens to them.
        disturb: Disturb,
    },
    /// Removes a fault from the proxy, and releases the calls that it holds: [`CallResult::Done`].
    Lift {
        /// The fault's key.
        key: String,
    },
    /// Calls etcd or the API server at a constant rate until cancelled: [`CallResult::Called`] after each call.
    Load {
        /// The client's settings.
        load: Load,
    },
    /// Writes data to etcd: [`CallResult::Done`].
    Preload {
        /// The etcd member.
        etcd: EtcdAccess,
        /// The prefix of the keys.
        prefix: String,
        /// How many bytes.
        bytes: u64,
    },
    /// Reads everything that the writers have written below `prefix`: [`CallResult::Kept`].
    Kept {
        /// The etcd member.
        etcd: EtcdAccess,
        /// The prefix of the keys.
        prefix: String,
        /// The node of that member.
        node: String,
    },
    /// Inspects this control plane after kubeadm has set it up: [`CallResult::Inspected`].
    Inspect {
        /// How.
        options: InspectOptions,
    },
    /// Connects to the URLs of another control plane: [`CallResult::Reached`].
    Reach {
        /// The URLs.
        urls: BTreeSet<AdvertisedUrl>,
        /// This node's credentials for etcd.
        etcd: EtcdAccess,
        /// For how long to try.
        retry_for: Duration,
    },
    /// Cancels a running call.
    Cancel {
        /// The call's id.
        of: u64,
    },
}

/// Agent to host.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Reply {
    /// The request's id.
    pub id: u64,
    /// The reply.
    pub said: CallResult,
}

/// A reply of the agent.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "say", rename_all = "kebab-case")]
pub enum CallResult {
    /// The answer to [`Call::Hello`].
    Hello {
        /// The agent's version, which the host compares with its own.
        version: String,
        /// Its clocks, which must match the host's.
        now: Stamp,
    },
    /// The process runs.
    Started {
        /// Its id in the node.
        pid: u32,
    },
    /// It wrote a line.
    Line {
        /// The stream.
        pipe: Pipe,
        /// When the agent read it.
        seen: Stamp,
        /// Without the newline; invalid UTF-8 is written as `\xff`, long lines come in pieces.
        text: String,
        /// Does the line continue in the next piece?
        #[serde(default)]
        more: bool,
    },
    /// The process has exited. Last of its call.
    Exited {
        /// Exit code; `None` if a signal ended it.
        code: Option<i32>,
        /// The signal that ended it.
        signal: Option<i32>,
    },
    /// The answer of an API server or of etcd's metrics. Last of its call.
    Answer {
        /// HTTP status.
        status: u16,
        /// Body.
        body: String,
    },
    /// A sample of the member.
    Sample {
        /// The sample.
        sample: EtcdSample,
    },
    /// The member list after a linearizable read. Last of its call.
    Members {
        /// Sorted by id.
        members: Vec<Member>,
    },
    /// etcd has refused the call or not answered. Last of its call.
    Refused {
        /// Why.
        why: String,
        /// Whether the call may have taken effect.
        failure: Failure,
    },
    /// What the node has used. Last of its call.
    Used {
        /// How much.
        usage: Usage,
    },
    /// What the node and its components have used so far, and its member's metrics.
    Metered {
        /// When it was measured.
        seen: Stamp,
        /// By component; `node` is the sum of all processes.
        used: BTreeMap<String, Usage>,
        /// Only if they have changed since the last report.
        metrics: Option<EtcdMetrics>,
    },
    /// Something has happened in the node.
    Noticed {
        /// When, as precisely as is known.
        seen: Stamp,
        /// What.
        notice: Notice,
    },
    /// The proxy is running.
    Proxying {
        /// The port that it listens on.
        port: u16,
    },
    /// kubeadm's call to etcd has ended.
    Proxied {
        /// The call.
        call: EtcdCall,
    },
    /// A connection from kubeadm to etcd failed in the proxy.
    Unproxied {
        /// The member that kubeadm wanted to reach.
        endpoint: String,
        /// Why.
        why: String,
    },
    /// A fault has changed a call.
    Disturbed {
        /// The fault's key.
        key: String,
        /// What happened to the call.
        how: String,
        /// Is the call held until the fault ends?
        held: bool,
    },
    /// A call of one of joinder's clients ended.
    Called {
        /// The call.
        call: ClientCall,
    },
    /// What etcd holds. Last of its call.
    Kept {
        /// The data.
        kept: Kept,
    },
    /// The inspection of this node. Last of its call.
    Inspected {
        /// What it found.
        inspection: Box<Inspection>,
    },
    /// What this node sees of another one. Last of its call.
    Reached {
        /// The result.
        neighbour: Neighbour,
    },
    /// The call has succeeded. Last of its call.
    Done,
    /// The call has failed. Last of its call.
    Failed {
        /// Why.
        why: String,
    },
}

impl CallResult {
    /// Is this the last reply to its call?
    pub fn is_last(&self) -> bool {
        !matches!(
            self,
            Self::Started { .. }
                | Self::Line { .. }
                | Self::Sample { .. }
                | Self::Metered { .. }
                | Self::Noticed { .. }
                | Self::Proxying { .. }
                | Self::Proxied { .. }
                | Self::Unproxied { .. }
                | Self::Disturbed { .. }
                | Self::Called { .. }
        )
    }
}

/// Sends the replies to one request.
#[derive(Clone)]
pub(super) struct Answers {
    pub(super) id: u64,
    pub(super) to: mpsc::UnboundedSender<Reply>,
}

impl Answers {
    /// Sends a reply; does nothing if the host is gone.
    pub(super) fn say(&self, said: CallResult) {
        let _ = self.to.send(Reply { id: self.id, said });
    }

    /// Reports that something has happened in the node.
    pub(super) fn notice(&self, seen: Stamp, notice: Notice) {
        self.say(CallResult::Noticed { seen, notice });
    }
}
