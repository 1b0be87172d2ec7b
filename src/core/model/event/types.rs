//! All events. Readers match on them; the line output and the artifacts put them into words.

use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::failure::{FailureFacts, InstallerMistake, UnavailableComponent};
use super::upstream::kubeadm_args::KubeadmArgs;
use super::{
    ApiList, CasePlan, CheckId, ClientCall, Collected, ConfigAdaptation, DrillReport, EtcdMetrics,
    EtcdSample, Evidence, FaultStatus, FinalRead, Harm, Inspection, IntentSource, Judgement,
    KubeadmCall, MarkerWrite, MemberId, NodeChange, Notice, Operation, Outcome, PauseChoice,
    ProbeResult, RefusedTraffic, ResourceUsage, Role, SavedLogs, SpanKind, TaskPlan,
    ThrottlingQuota, WatchNotice, WatcherReport,
};
use joinder_system::clock::Stamp;

/// An event with its number and time.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(expecting = "struct Entry")]
pub struct EventRecord {
    /// Counts from 1 without gaps.
    pub seq: u64,
    /// When it was published. Observations carry their own, earlier time.
    #[serde(flatten)]
    pub time: Stamp,
    #[serde(flatten)]
    pub event: Event,
}

/// Something that happened.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(
    tag = "type",
    rename_all = "kebab-case",
    rename_all_fields = "snake_case"
)]
pub enum Event {
    /// The first event.
    RunStarted {
        /// [`super::EVENT_FORMAT`].
        format: u32,
        /// The run's id, which is a label of everything it creates.
        #[serde(rename = "run")]
        run_id: String,
        #[serde(rename = "joinder")]
        joinder_version: String,
        /// The commit of joinder, in a release build.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        commit: Option<String>,
        /// The container engine.
        engine: String,
    },
    /// The cases of this run are recorded one after the other, each with the clock of its machine, but have run at the same time.
    MergingStarted,
    /// How many other clusters the engine had while the current case ran.
    NeighboursCounted {
        clusters: usize,
    },
    /// Since `began`, far more threads have wanted a CPU than the machine has, joinder itself could not run, or a quota has throttled
    /// the nodes.
    MachineStarved {
        began: Stamp,
        /// The average number of threads that ran or waited for a CPU.
        runnable: u32,
        cpus: u32,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        quota: Option<ThrottlingQuota>,
    },
    /// A case begins: one workflow with one combination of its matrix.
    CaseStarted {
        /// Counts from 1.
        index: usize,
        #[serde(rename = "of")]
        case_count: usize,
        /// Its name, unique in the run and the same in each run: the file name without extension, and the matrix values.
        case: String,
        /// The language version of its file: 1 is kinder's. 2 if the event lacks it.
        #[serde(default = "default_language")]
        language: u32,
        /// Its matrix values, in the order of the file.
        #[serde(rename = "choice")]
        matrix_values: Vec<(String, String)>,
        /// The command that runs it again; empty if it was not made from a file.
        #[serde(rename = "repeat")]
        repeat_command: String,
        /// The folder of its artifacts below the run's folder; empty for the run's folder itself.
        folder: String,
        /// Its file, as named by the user.
        file: String,
        summary: String,
        /// Its tasks in order, those of a group after the group.
        tasks: Vec<TaskPlan>,
        /// The round of this case, from 1; 0 if the event lacks it.
        #[serde(default)]
        round: u32,
        /// The maximum number of rounds.
        #[serde(default)]
        rounds: u32,
        /// The seed for everything random in it.
        #[serde(default)]
        seed: u64,
        /// Variables set on the command line.
        #[serde(default)]
        vars: Vec<(String, String)>,
        /// The node image, by name.
        image: String,
        /// Version of Kubernetes in the image.
        kubernetes: String,
        /// Version of etcd in the image.
        etcd: String,
        /// Further facts that verdicts need; empty in format 3.
        #[serde(default)]
        plan: Box<CasePlan>,
    },
    TaskStarted {
        /// Counts from 1.
        index: usize,
        name: String,
    },
    /// A task ended. Published once for each attempt of a task, and for a task that was never started.
    TaskFinished {
        /// Counts from 1.
        index: usize,
        name: String,
        outcome: Outcome,
        /// Whether this makes the run fail, after `force` and `ignoreError`.
        #[serde(rename = "counts")]
        counts_as_failure: bool,
        #[serde(rename = "took")]
        duration: Duration,
    },
    /// A command of a task wrote a line.
    Output {
        #[serde(rename = "index")]
        task_index: usize,
        /// The node; empty for a process on this machine.
        node: String,
        /// Whether it was written to standard error.
        #[serde(rename = "error")]
        is_stderr: bool,
        /// The line, secrets removed.
        line: String,
    },
    /// A case ended. Published exactly once for each case that began.
    CaseFinished {
        /// Counts from 1.
        index: usize,
        /// The first task whose failure counts.
        #[serde(rename = "failed")]
        failed_task: Option<String>,
        /// Whether a verdict was inconclusive.
        #[serde(alias = "undecided")]
        inconclusive: bool,
        /// Whether something could not be removed.
        #[serde(rename = "left")]
        has_leftovers: bool,
        /// Whether a signal stopped it before anything had failed. It then proves nothing.
        #[serde(default)]
        stopped: bool,
        #[serde(rename = "took")]
        duration: Duration,
    },
    /// An operation on a node or the cluster ended. Durations are summed from these events.
    #[serde(rename = "worked")]
    OperationFinished {
        #[serde(rename = "work")]
        operation: Operation,
        /// The node, or the cluster's name.
        #[serde(rename = "on")]
        target: String,
        began: Stamp,
        #[serde(rename = "took")]
        duration: Duration,
    },
    /// A node container is running.
    NodeUp {
        node: String,
        /// Its fixed address.
        address: IpAddr,
        /// Its role; `None` in format 3.
        #[serde(default)]
        role: Option<Role>,
    },
    /// A node changed in a way that no sample shows.
    NodeChanged {
        node: String,
        #[serde(flatten)]
        change: NodeChange,
    },
    /// The workflow intends these kinds of harm to these nodes.
    IntentBegan {
        source: IntentSource,
        nodes: Vec<String>,
        harm: Vec<Harm>,
        began: Stamp,
    },
    /// The source does no more harm. What it has done may last until the nodes work again.
    IntentEnded {
        source: IntentSource,
        /// `None` for all of its nodes.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        node: Option<String>,
        /// Whether it was meant to put another etcd cluster in place of the old one.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        begins_cluster: bool,
    },
    /// What etcd has of the writes of joinder's clients.
    WritesReadBack {
        read: FinalRead,
    },
    /// A signal such as Ctrl-C has asked the case to stop.
    StopRequested,
    /// The case waits for the user because of a failure. Until it resumes, all harm is intended.
    Paused {
        reason: String,
        /// The task that a retry runs again; `None` after the last task of a cluster.
        #[serde(rename = "index")]
        task_index: Option<usize>,
        choices: Vec<PauseChoice>,
    },
    Resumed {
        choice: PauseChoice,
    },
    /// News of a cluster that commands create.
    Watched {
        #[serde(flatten)]
        notice: WatchNotice,
    },
    /// All members of etcd are stopped, and will start as a new cluster with the data of the last backup.
    Restored {},
    /// kubeadm begins on a node.
    KubeadmStarted {
        node: String,
        /// Set in all events of a kubeadm that joinder has not started itself, because several of those can run in a node at once.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pid: Option<u32>,
        argv: Vec<String>,
    },
    /// kubeadm wrote a line.
    KubeadmLine {
        node: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pid: Option<u32>,
        /// When the node read it.
        #[serde(rename = "seen")]
        observed_at: Stamp,
        /// The line, secrets removed.
        line: String,
    },
    /// kubeadm entered a phase.
    KubeadmPhase {
        node: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pid: Option<u32>,
        /// When the node read the line that shows it.
        #[serde(rename = "seen")]
        observed_at: Stamp,
        /// The phase as kubeadm's output names it: `check-etcd`, `etcd`, `kubelet-start`, …
        phase: String,
    },
    /// kubeadm ended on a node.
    KubeadmFinished {
        node: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pid: Option<u32>,
        /// Exit code; `None` when it was killed.
        #[serde(rename = "code")]
        exit_code: Option<i32>,
        /// The phase that its error names, or else the last one that it announced.
        phase: Option<String>,
        /// kubeadm's error message, if it failed.
        error: Option<String>,
        #[serde(rename = "took")]
        duration: Duration,
    },
    /// A kubeadm may have run on a node without being recorded.
    KubeadmUnseen {
        node: String,
        reason: String,
    },
    /// The nodes were asked for facts, because kubeadm has exited with an error on this one.
    FailureInspected {
        node: String,
        facts: Box<FailureFacts>,
    },
    InstallerErred {
        node: String,
        mistake: InstallerMistake,
    },
    /// These did not work right after the first failure of a case.
    ComponentsUnavailable {
        components: Vec<UnavailableComponent>,
        /// What the nodes knew then. Records before joinder 0.6 lack it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        facts: Option<Box<FailureFacts>>,
    },
    /// What offline nodes were refused until the first failure of a case.
    TrafficRefused {
        refused: Vec<RefusedTraffic>,
    },
    /// The nodes' logs were saved, right after the first failure of a case.
    LogsSaved {
        #[serde(flatten)]
        logs: SavedLogs,
    },
    /// A sample of a node's etcd member that shows something new.
    #[serde(rename = "etcd")]
    EtcdSampled {
        node: String,
        sample: EtcdSample,
    },
    /// Resource usage of a component, once a second.
    #[serde(rename = "used")]
    UsageSampled {
        node: String,
        /// `node` for everything in the node, or `etcd`, `kube-apiserver`, `kubelet`.
        component: String,
        /// When the node read it.
        #[serde(rename = "seen")]
        observed_at: Stamp,
        /// Counters since the component's start, and current values.
        usage: ResourceUsage,
    },
    /// etcd's own metrics, once a second.
    #[serde(rename = "metrics")]
    MetricsSampled {
        node: String,
        /// When the node read them.
        #[serde(rename = "seen")]
        observed_at: Stamp,
        metrics: EtcdMetrics,
    },
    /// Something happened in a node.
    Noticed {
        node: String,
        /// When, as precisely as the node can tell.
        #[serde(rename = "seen")]
        observed_at: Stamp,
        #[serde(flatten)]
        notice: Notice,
    },
    /// How part of a node's join time was spent. The spans of one node do not overlap, except `join`, which covers all of them.
    #[serde(rename = "span")]
    JoinSpan {
        node: String,
        #[serde(rename = "span")]
        kind: SpanKind,
        began: Stamp,
        #[serde(rename = "took")]
        duration: Duration,
    },
    /// A call of one of joinder's own clients has ended.
    #[serde(rename = "called")]
    ClientCallFinished {
        call: ClientCall,
    },
    /// An API server was asked for a list of joinder's objects.
    Listed {
        list: ApiList,
    },
    MarkerWritten {
        write: MarkerWrite,
    },
    WatcherReported {
        report: WatcherReport,
    },
    /// A fault changed its state.
    #[serde(rename = "fault")]
    FaultChanged {
        /// The task it belongs to, counted from 1.
        #[serde(rename = "index")]
        task_index: usize,
        /// Its id in the file.
        id: String,
        /// The affected node; empty before it is known.
        node: String,
        #[serde(rename = "what")]
        description: String,
        #[serde(rename = "moment")]
        status: FaultStatus,
    },
    /// A call from kubeadm to etcd ended. Only published if a proxy runs between them.
    #[serde(rename = "proxied")]
    EtcdCallProxied {
        /// The node whose kubeadm called.
        node: String,
        call: KubeadmCall,
    },
    /// A call from kubeadm to an API server ended. Only published if a proxy runs between them.
    ApiCallProxied {
        /// The node whose kubeadm called.
        node: String,
        call: KubeadmCall,
    },
    /// A member was first seen to have reached a milestone.
    #[serde(rename = "member")]
    MemberMilestone {
        id: MemberId,
        /// Its name; empty before it has one.
        name: String,
        #[serde(rename = "moment")]
        milestone: MemberMilestone,
        #[serde(rename = "seen")]
        observed_at: Stamp,
    },
    /// A control plane was inspected after kubeadm had set it up.
    Inspected {
        node: String,
        /// What kubeadm had done: `init` or `join`.
        after: Operation,
        /// When the inspection began.
        began: Stamp,
        inspection: Collected<Box<Inspection>>,
    },
    /// joinder has tried what an invariant requires of the whole cluster, until it worked or the time was up.
    Probed {
        invariant: CheckId,
        began: Stamp,
        /// Of the last attempt.
        result: ProbeResult,
        /// The nodes on which it has failed.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        nodes: Vec<String>,
    },
    /// The samplers and the clients of this cluster have ended before its deletion.
    ObservationEnded,
    /// A step `drill` has ended.
    Drilled {
        #[serde(flatten)]
        report: DrillReport,
    },
    /// A fact was collected to judge a task.
    Evidence {
        /// The task, counted from 1.
        #[serde(rename = "index")]
        task_index: usize,
        #[serde(flatten)]
        evidence: Evidence,
    },
    /// An expectation or an invariant was judged.
    Judged {
        /// The task it belongs to, counted from 1.
        #[serde(rename = "index")]
        task_index: usize,
        #[serde(rename = "task")]
        task_name: String,
        judgement: Judgement,
    },
    /// Resources were removed.
    Cleaned {
        removed: Vec<String>,
        /// What could not be removed, each with the reason.
        #[serde(rename = "left")]
        leftovers: Vec<String>,
    },
    Note {
        text: String,
    },
    Warning {
        text: String,
    },
    /// The case's cluster is made from a user's configuration file.
    ConfigAdapted {
        adaptation: Box<ConfigAdaptation>,
    },
    /// Something that the user has named was replaced or skipped, so the case cannot pass.
    Substituted {
        substitution: Box<super::Substitution>,
    },
    /// The proxy for the API server could not be started. A `Warning` tells the user.
    ApiCallsUnwatched {
        reason: String,
    },
    /// The last event.
    RunFinished {
        #[serde(rename = "exit")]
        exit_code: u8,
        #[serde(rename = "took")]
        duration: Duration,
    },
}

impl Event {
    /// Whether a new etcd cluster begins with this event, because `kubeadm init` starts, a backup is restored, or a command has created
    /// new nodes. Member ids, terms and revisions from before cannot be compared with those after it.
    pub fn begins_cluster(&self) -> bool {
        match self {
            Self::KubeadmStarted { argv, .. }
            | Self::Watched {
                notice: WatchNotice::UnrecordedKubeadm { argv, .. },
            } => KubeadmArgs::parse(argv).founds_etcd_cluster(),
            Self::Restored {}
            | Self::Watched {
                notice: WatchNotice::Attached { .. },
            } => true,
            Self::IntentEnded { begins_cluster, .. } => *begins_cluster,
            _ => false,
        }
    }

    /// What it shows of the writes of joinder's clients, whoever has read them back.
    pub fn writes_read_back(&self) -> Option<&FinalRead> {
        match self {
            Self::WritesReadBack { read }
            | Self::Evidence {
                evidence: Evidence::FinalRead { read: Ok(read) },
                ..
            }
            | Self::Watched {
                notice: WatchNotice::WritesReadBack { read },
            } => Some(read),
            _ => None,
        }
    }
}

/// A point on an etcd member's way into the cluster, or out of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MemberMilestone {
    /// First seen in a member list, as a learner.
    Announced,
    /// First seen in a member list, as a voter: a founding member, or one that was added as a voter.
    Founded,
    /// Its entry has a name: it has started and published its name.
    Started,
    /// All other voters are connected to it.
    #[serde(rename = "peer-active")]
    ConnectedToVoters,
    /// The learner's log has reached 90 % of the leader's: etcd would promote it.
    CaughtUp,
    /// Its entry is no longer a learner.
    Promoted,
    /// All other voters have been connected to it for 5 s. The next member waits for that, unless a quorum is enough (etcd#21667).
    #[serde(rename = "gate-passed")]
    ConnectionsOldEnough,
    /// It is no longer in the list of any member that answers.
    Removed,
}

/// The version of joinder's own workflow language.
fn default_language() -> u32 {
    2
}
