//! The messages between host and agent, one JSON object per line.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::sync::mpsc;

use super::etcd::{EtcdAccess, MemberChange};
use super::http_client::{Caller, Method};
use super::inspect::{ApiSurvey, InspectOptions, Probe};
use super::kubeadm_watch::{ShimReport, UnseenKubeadm, Visit};
use super::load::{LoadSpec, WatcherSpec};
use super::proxy::{ApiServers, AuthorityFiles, CallFault};
use joinder_model::event::failure::{ConnectionTarget, NodeFacts};
use joinder_model::event::inspection::{AdvertisedUrl, Inspection, NeighbourView};
use joinder_model::event::upstream::etcd::CallFailure;
use joinder_model::event::{
    ApiList, ClientCall, EtcdMetrics, EtcdSample, FinalRead, KubeadmCall, MarkerWrite, Member,
    Notice, ResourceUsage, WatcherReport,
};
use joinder_system::clock::Stamp;
use joinder_system::process::Pipe;

/// The id of a request that gets no reply, and of the reply to an unreadable request.
pub const NO_CALL_ID: u64 = 0;

/// Host to agent.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Request {
    /// Chosen by the host; replies have the same id.
    pub id: u64,
    pub call: Call,
}

/// What an agent can do. `etcd` is always the member on the agent's node.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "kebab-case")]
pub enum Call {
    /// Asks for version and clocks: [`CallResult::Hello`].
    Hello,
    /// Starts a process in its own group: [`CallResult::Started`], [`CallResult::Line`]s, [`CallResult::Exited`]. If cancelled: SIGTERM to
    /// the group, and SIGKILL after a grace period.
    Run {
        argv: Vec<String>,
        /// In addition to the agent's environment.
        env: BTreeMap<String, String>,
    },
    /// Reports each kubeadm that others start, until cancelled: [`CallResult::WatchStarted`], then [`CallResult::WatchedKubeadm`]s and
    /// [`CallResult::UnseenKubeadm`]s, then [`CallResult::Done`].
    WatchKubeadm,
    /// The same in a node that another process has created. It removes its own files at the end, even if the host has died.
    VisitNode { visit: Visit },
    /// Asks the container runtime at a Unix socket for its version: [`CallResult::Done`] or [`CallResult::Failed`].
    #[serde(rename = "cri")]
    CheckCri { socket: String },
    /// Asks the node's API server with the administrator's credentials: [`CallResult::HttpResponse`].
    #[serde(rename = "get")]
    ApiGet {
        /// `https://IP:PORT`, for the agent of a cluster that joinder 0.2.0 has created. Later ones read it from the manifest.
        server: String,
        /// For example `/readyz`.
        path: String,
    },
    /// The same with any method and caller.
    ApiRequest {
        method: Method,
        path: String,
        #[serde(default)]
        caller: Caller,
    },
    /// Lists each resource of the node's API server: [`CallResult::ApiSurvey`].
    SurveyApi,
    /// Samples the member until cancelled: [`CallResult::Sample`] at each change and once a second.
    #[serde(rename = "watch")]
    SampleEtcd {
        etcd: EtcdAccess,
        #[serde(rename = "every")]
        interval: Duration,
        /// The interval while a learner or an unstarted member exists.
        #[serde(rename = "busy")]
        joining_interval: Duration,
    },
    /// The member list after a linearizable read: [`CallResult::Members`].
    Members { etcd: EtcdAccess },
    /// The hash of all data of the member: [`CallResult::Notice`] with [`Notice::DataHash`], then [`CallResult::Done`].
    DataHash {
        etcd: EtcdAccess,
        /// The last revision to include; default: the newest.
        revision: Option<u64>,
    },
    /// Changes the member list: [`CallResult::Members`] with the new list, or [`CallResult::Refused`].
    #[serde(rename = "change")]
    ChangeMembers {
        etcd: EtcdAccess,
        change: MemberChange,
    },
    /// Writes entries that only fill the store: [`CallResult::Done`] or [`CallResult::Refused`].
    #[serde(rename = "put")]
    Fill {
        etcd: EtcdAccess,
        entries: u32,
        /// Bytes of each value.
        size: usize,
    },
    /// Starts a process that outlives the agent: [`CallResult::Done`].
    #[serde(rename = "spawn")]
    StartDaemon {
        argv: Vec<String>,
        /// In addition to the agent's environment.
        env: BTreeMap<String, String>,
        /// The file that its output is appended to.
        log: String,
    },
    /// Ends the oldest process of a name: [`CallResult::Done`] after it has exited.
    #[serde(rename = "end")]
    StopDaemon {
        program: String,
        /// SIGKILL instead of SIGTERM.
        kill: bool,
    },
    /// Is a process of this name running? [`CallResult::Done`] or [`CallResult::Failed`].
    #[serde(rename = "runs")]
    CheckDaemon { program: String },
    /// The metrics of the member, from the port that answers even if the member serves no clients: [`CallResult::HttpResponse`].
    Metrics,
    /// What the node has used: [`CallResult::Usage`].
    Usage,
    /// Reports until cancelled what the node and its components use, and what happens in the node: [`CallResult::NodeSample`] at a constant
    /// rate, [`CallResult::Notice`] for each event.
    #[serde(rename = "meter")]
    SampleNode(NodeSampling),
    /// Runs a proxy between the node's kubeadm and etcd until cancelled: [`CallResult::ProxyStarted`], then [`CallResult::ProxiedCall`] for each
    /// call and [`CallResult::FaultApplied`] for each call that a fault changes, then [`CallResult::Done`]. Also removes its `nft` rule.
    Proxy {
        /// Whether the members have IPv6 addresses.
        ipv6: bool,
        /// With this, the proxy stands before the API servers instead of etcd.
        api_servers: Option<ApiServers>,
    },
    /// Gives the cluster's CA to a proxy that has started without it: [`CallResult::Done`].
    SetProxyAuthority { authority: AuthorityFiles },
    /// Adds a fault to the node's proxy: [`CallResult::Done`].
    #[serde(rename = "disturb")]
    AddFault {
        #[serde(rename = "disturb")]
        fault: CallFault,
    },
    /// Removes a fault from the proxy, and releases the calls that it holds: [`CallResult::Done`].
    #[serde(rename = "lift")]
    RemoveFault { key: String },
    /// Calls etcd or the API server at a constant rate until cancelled: [`CallResult::ClientCall`] after each call.
    Load { load: LoadSpec },
    /// Lists the clients' objects through the node's API server until cancelled: [`CallResult::Listed`] after each list.
    ListRegularly { node: String, config_map: String },
    /// Creates and deletes markers until cancelled: [`CallResult::MarkerWritten`] after each acknowledgement.
    WriteMarkers {
        config_map: String,
        /// The number of the first one.
        first: u64,
    },
    /// Watches the node's member or API server until cancelled: [`CallResult::WatcherReported`] every 2 s.
    RunWatcher { watcher: WatcherSpec },
    /// Writes this many bytes to keys below `prefix`: [`CallResult::Done`].
    Preload {
        etcd: EtcdAccess,
        prefix: String,
        bytes: u64,
        value_bytes: u64,
    },
    /// Reads everything that the writers have written below `prefix`: [`CallResult::FinalRead`].
    #[serde(rename = "kept")]
    FinalRead {
        etcd: EtcdAccess,
        prefix: String,
        /// The node of the member.
        node: String,
    },
    /// Inspects this control plane after kubeadm has set it up: [`CallResult::Inspected`].
    Inspect { options: InspectOptions },
    /// Collects what can show why kubeadm has failed: [`CallResult::FailureFacts`].
    CollectFailureFacts {
        /// When the failed command began.
        kubeadm_start: Timestamp,
        targets: Vec<ConnectionTarget>,
        etcd: EtcdAccess,
    },
    /// Connects to the URLs of another control plane: [`CallResult::Reached`].
    Reach {
        urls: BTreeSet<AdvertisedUrl>,
        /// This node's credentials for etcd.
        etcd: EtcdAccess,
        retry_for: Duration,
    },
    /// Tries something that a working cluster can do: [`CallResult::Probed`].
    Probe { probe: Probe },
    /// Cancels a running call.
    Cancel {
        #[serde(rename = "of")]
        call_id: u64,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeSampling {
    /// The name of its Node object.
    pub node: String,
    #[serde(rename = "every")]
    pub interval: Duration,
    /// The file that etcd logs to; default: the log of its pod.
    pub log: Option<String>,
    /// containerd 1.7 gives each event to only one listener, so a second one would take etcd's exits from the first.
    #[serde(default)]
    pub ignores_exits: bool,
    /// Whether files and the Node object are only read at the same rate, to spare a job that is only watched.
    #[serde(default)]
    pub is_sparse: bool,
}

/// Agent to host.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Reply {
    /// The request's id.
    pub id: u64,
    #[serde(rename = "said")]
    pub result: CallResult,
}

/// The content of a reply. A call may have several; see [`Self::is_last`].
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "say", rename_all = "kebab-case")]
pub enum CallResult {
    /// The agent's version and clocks, which must match the host's.
    Hello {
        version: String,
        now: Stamp,
    },
    /// The process runs, with this id in the node.
    Started {
        pid: u32,
    },
    /// The process wrote a line.
    Line {
        pipe: Pipe,
        /// When the agent read it.
        #[serde(rename = "seen")]
        time: Stamp,
        /// Without the newline; invalid UTF-8 is written as `\xff`, long lines come in pieces.
        text: String,
        /// Whether the line continues in the next piece.
        #[serde(default, rename = "more")]
        continues: bool,
    },
    /// The process has exited with a code, or was ended by a signal.
    Exited {
        code: Option<i32>,
        signal: Option<i32>,
    },
    /// A kubeadm that starts from now on is reported.
    WatchStarted,
    WatchedKubeadm {
        pid: u32,
        report: ShimReport,
    },
    UnseenKubeadm {
        #[serde(flatten)]
        unseen: UnseenKubeadm,
    },
    UnseenKubeadmEnded {
        unseen: UnseenKubeadm,
    },
    /// The response of an API server or of etcd's metrics.
    #[serde(rename = "answer")]
    HttpResponse {
        status: u16,
        body: String,
    },
    ApiSurvey {
        survey: ApiSurvey,
    },
    /// A sample of the member.
    Sample {
        sample: EtcdSample,
    },
    /// The member list, sorted by id.
    Members {
        members: Vec<Member>,
    },
    /// etcd has refused the call or not answered.
    Refused {
        #[serde(rename = "why")]
        reason: String,
        /// Whether the call may have taken effect.
        failure: CallFailure,
    },
    /// What the node has used.
    #[serde(rename = "used")]
    Usage {
        usage: ResourceUsage,
    },
    /// What the node and its components have used so far, and its member's metrics.
    #[serde(rename = "metered")]
    NodeSample {
        #[serde(rename = "seen")]
        time: Stamp,
        /// By component; `node` is the sum of all processes.
        #[serde(rename = "used")]
        usage: BTreeMap<String, ResourceUsage>,
        /// `None` if they cannot be read.
        metrics: Option<EtcdMetrics>,
    },
    /// Something has happened in the node.
    #[serde(rename = "noticed")]
    Notice {
        /// When, as precisely as is known.
        #[serde(rename = "seen")]
        time: Stamp,
        notice: Notice,
    },
    /// The proxy listens on this port.
    #[serde(rename = "proxying")]
    ProxyStarted {
        port: u16,
    },
    /// A call of kubeadm has ended.
    #[serde(rename = "proxied")]
    ProxiedCall {
        call: KubeadmCall,
    },
    /// A connection from kubeadm failed in the proxy.
    #[serde(rename = "unproxied")]
    ProxyConnectionFailed {
        /// The server that kubeadm tried to reach.
        endpoint: String,
        #[serde(rename = "why")]
        reason: String,
    },
    /// The fault with this key has changed a call.
    #[serde(rename = "disturbed")]
    FaultApplied {
        key: String,
        /// What happened to the call.
        #[serde(rename = "how")]
        description: String,
        /// Whether the call is held until the fault ends.
        held: bool,
    },
    /// A call of one of joinder's clients has ended.
    #[serde(rename = "called")]
    ClientCall {
        call: ClientCall,
    },
    Listed {
        list: ApiList,
    },
    MarkerWritten {
        write: MarkerWrite,
    },
    WatcherReported {
        report: WatcherReport,
    },
    /// What etcd holds.
    #[serde(rename = "kept")]
    FinalRead {
        #[serde(rename = "kept")]
        final_read: FinalRead,
    },
    /// The inspection of this node.
    Inspected {
        inspection: Box<Inspection>,
    },
    /// What this node knows about a failure of kubeadm.
    FailureFacts {
        facts: Box<NodeFacts>,
    },
    /// What this node sees of another one.
    Reached {
        neighbour: NeighbourView,
    },
    /// The probe was tried. It has succeeded unless there is a problem.
    Probed {
        problem: Option<String>,
    },
    /// The call has succeeded.
    Done,
    /// The call has failed.
    Failed {
        #[serde(rename = "why")]
        reason: String,
    },
}

impl CallResult {
    pub(crate) fn hello() -> Self {
        Self::Hello {
            version: env!("CARGO_PKG_VERSION").into(),
            now: Stamp::now(),
        }
    }

    /// Whether this is the last reply to its call.
    pub fn is_last(&self) -> bool {
        match self {
            Self::Started { .. }
            | Self::Line { .. }
            | Self::WatchStarted
            | Self::WatchedKubeadm { .. }
            | Self::UnseenKubeadm { .. }
            | Self::UnseenKubeadmEnded { .. }
            | Self::Sample { .. }
            | Self::NodeSample { .. }
            | Self::Notice { .. }
            | Self::ProxyStarted { .. }
            | Self::ProxiedCall { .. }
            | Self::ProxyConnectionFailed { .. }
            | Self::FaultApplied { .. }
            | Self::ClientCall { .. }
            | Self::Listed { .. }
            | Self::MarkerWritten { .. }
            | Self::WatcherReported { .. } => false,
            Self::Hello { .. }
            | Self::Exited { .. }
            | Self::HttpResponse { .. }
            | Self::ApiSurvey { .. }
            | Self::Members { .. }
            | Self::Refused { .. }
            | Self::Usage { .. }
            | Self::FinalRead { .. }
            | Self::Inspected { .. }
            | Self::FailureFacts { .. }
            | Self::Reached { .. }
            | Self::Probed { .. }
            | Self::Done
            | Self::Failed { .. } => true,
        }
    }
}

/// Sends the replies to one request.
#[derive(Clone)]
pub(crate) struct Responder {
    id: u64,
    replies: mpsc::UnboundedSender<Reply>,
}

impl Responder {
    pub(crate) fn new(id: u64, replies: mpsc::UnboundedSender<Reply>) -> Self {
        Self { id, replies }
    }

    /// Sends a reply to the host. Does nothing if the host is gone.
    pub(crate) fn send(&self, result: CallResult) {
        let _ = self.replies.send(Reply {
            id: self.id,
            result,
        });
    }

    /// Reports that something has happened in the node.
    pub(crate) fn send_notice(&self, time: Stamp, notice: Notice) {
        self.send(CallResult::Notice { time, notice });
    }
}

/// Writes a request or a reply as one line of JSON. A message that cannot be serialized is skipped.
pub async fn write_message(
    output: &mut (impl AsyncWrite + Unpin),
    message: &impl Serialize,
) -> io::Result<()> {
    let Ok(mut line) = serde_json::to_vec(message) else {
        return Ok(());
    };
    line.push(b'\n');

    output.write_all(&line).await?;
    output.flush().await
}
