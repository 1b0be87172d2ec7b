//! All events. Readers match on them; the line output and the artifacts put them into words.

use std::net::Ipv4Addr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{
    ClientCall, Collected, EtcdCall, EtcdMetrics, EtcdSample, Evidence, FaultMoment, Inspection,
    Judgement, MemberId, NodeChange, Notice, Outcome, Role, SpanKind, Usage,
};
use crate::sys::clock::Stamp;

/// An event with its number and time.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Entry {
    /// Counts from 1 without gaps.
    pub seq: u64,
    /// When it was published. Observations carry their own, earlier time.
    #[serde(flatten)]
    pub at: Stamp,
    /// The event.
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
        /// [`super::FORMAT`].
        format: u32,
        /// The run's id, which is a label of everything it creates.
        run: String,
        /// joinder's version.
        joinder: String,
        /// The container engine.
        engine: String,
    },
    /// A case begins: one workflow with one combination of its matrix.
    CaseStarted {
        /// Counts from 1.
        index: usize,
        /// Number of cases in the run.
        of: usize,
        /// Its name, unique in the run and the same in each run: the file name without extension, and the matrix values.
        case: String,
        /// The language version of its file: 1 is kinder's. 2 if the event lacks it.
        #[serde(default = "joinders")]
        language: u32,
        /// Its matrix values, in the order of the file.
        choice: Vec<(String, String)>,
        /// The command that runs it again; empty if it was not made from a file.
        repeat: String,
        /// The folder of its artifacts below the run's folder; empty for the run's folder itself.
        folder: String,
        /// Its file, as named by the user.
        file: String,
        /// Its summary.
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
        plan: CasePlan,
    },
    /// A task begins.
    TaskStarted {
        /// Counts from 1.
        index: usize,
        /// Its name.
        name: String,
    },
    /// A task ended. Published exactly once for each task, also for one that was never started.
    TaskFinished {
        /// Counts from 1.
        index: usize,
        /// Its name.
        name: String,
        /// How it ended.
        outcome: Outcome,
        /// Whether this makes the run fail, after `force` and `ignoreError`.
        counts: bool,
        /// How long it took.
        took: Duration,
    },
    /// A command of a task wrote a line.
    Output {
        /// The task.
        index: usize,
        /// The node; empty for a process on this machine.
        node: String,
        /// Whether it was written to standard error.
        error: bool,
        /// The line, secrets removed.
        line: String,
    },
    /// A case ended. Published exactly once for each case that began.
    CaseFinished {
        /// Counts from 1.
        index: usize,
        /// The first task whose failure counts.
        failed: Option<String>,
        /// Whether a verdict was inconclusive.
        #[serde(alias = "undecided")]
        inconclusive: bool,
        /// Whether something could not be removed.
        left: bool,
        /// Whether a signal stopped it before anything had failed. It then proves nothing.
        #[serde(default)]
        stopped: bool,
        /// How long it took.
        took: Duration,
    },
    /// Work on a node or the cluster ended. Durations are summed from these events.
    Worked {
        /// What kind of work.
        work: Work,
        /// The node, or the cluster's name.
        on: String,
        /// When it began.
        began: Stamp,
        /// How long it took.
        took: Duration,
    },
    /// A node container is running.
    NodeUp {
        /// Its name.
        node: String,
        /// Its fixed address.
        address: Ipv4Addr,
        /// Its role; `None` in format 3.
        #[serde(default)]
        role: Option<Role>,
    },
    /// A node changed in a way that no sample shows.
    NodeChanged {
        /// The node.
        node: String,
        /// The change.
        #[serde(flatten)]
        change: NodeChange,
    },
    /// All members of etcd are stopped, and will start as a new cluster with the data of the last backup.
    Restored {},
    /// kubeadm begins on a node.
    KubeadmStarted {
        /// The node.
        node: String,
        /// The command line.
        argv: Vec<String>,
    },
    /// kubeadm wrote a line.
    KubeadmLine {
        /// The node.
        node: String,
        /// When the node read it.
        seen: Stamp,
        /// The line, secrets removed.
        line: String,
    },
    /// kubeadm entered a phase.
    KubeadmPhase {
        /// The node.
        node: String,
        /// When the node read the line that shows it.
        seen: Stamp,
        /// The phase as kubeadm's output names it: `check-etcd`, `etcd`, `kubelet-start`, …
        phase: String,
    },
    /// kubeadm ended on a node.
    KubeadmFinished {
        /// The node.
        node: String,
        /// Exit code; `None` when it was killed.
        code: Option<i32>,
        /// The phase that its error names, or else the last one that it announced.
        phase: Option<String>,
        /// kubeadm's error message, if it failed.
        error: Option<String>,
        /// How long it ran.
        took: Duration,
    },
    /// A sample of a node's etcd member that shows something new.
    Etcd {
        /// The node.
        node: String,
        /// The sample.
        sample: EtcdSample,
    },
    /// Resource usage of a component, once a second.
    Used {
        /// The node.
        node: String,
        /// `node` for everything in the node, or `etcd`, `kube-apiserver`, `kubelet`.
        component: String,
        /// When the node read it.
        seen: Stamp,
        /// Counters since the component's start, and current values.
        usage: Usage,
    },
    /// etcd's own metrics, once a second.
    Metrics {
        /// The node.
        node: String,
        /// When the node read them.
        seen: Stamp,
        /// The recorded metrics.
        metrics: EtcdMetrics,
    },
    /// Something happened in a node.
    Noticed {
        /// The node.
        node: String,
        /// When, as precisely as the node can tell.
        seen: Stamp,
        /// What happened.
        #[serde(flatten)]
        notice: Notice,
    },
    /// How part of a node's join time was spent. The spans of one node do not overlap, except `join`, which covers all of them.
    Span {
        /// The node.
        node: String,
        /// The part.
        span: SpanKind,
        /// When it began.
        began: Stamp,
        /// How long it took.
        took: Duration,
    },
    /// A call of one of joinder's own clients has ended.
    Called {
        /// The call.
        call: ClientCall,
    },
    /// A fault changed its state.
    Fault {
        /// The task it belongs to, counted from 1.
        index: usize,
        /// Its id in the file.
        id: String,
        /// The affected node; empty before it is known.
        node: String,
        /// What it does, in words.
        what: String,
        /// The new state.
        moment: FaultMoment,
    },
    /// A call from kubeadm to etcd ended. Only published if a proxy runs between them.
    Proxied {
        /// The node whose kubeadm called.
        node: String,
        /// The call.
        call: EtcdCall,
    },
    /// A moment in a member's life, when it is first seen.
    Member {
        /// The member.
        id: MemberId,
        /// Its name; empty before it has one.
        name: String,
        /// The moment.
        moment: Moment,
        /// When it was seen.
        seen: Stamp,
    },
    /// A control plane was inspected after kubeadm had set it up.
    Inspected {
        /// The node.
        node: String,
        /// What kubeadm had done: `init` or `join`.
        after: Work,
        /// When the inspection began.
        began: Stamp,
        /// What it found.
        inspection: Collected<Box<Inspection>>,
    },
    /// A fact was collected to judge a task.
    Evidence {
        /// The task, counted from 1.
        index: usize,
        /// The fact.
        #[serde(flatten)]
        evidence: Evidence,
    },
    /// An expectation or an invariant was judged.
    Judged {
        /// The task it belongs to, counted from 1.
        index: usize,
        /// That task's name.
        task: String,
        /// The verdict.
        judgement: Judgement,
    },
    /// Resources were removed.
    Cleaned {
        /// What was removed.
        removed: Vec<String>,
        /// What could not be removed, each with the reason.
        left: Vec<String>,
    },
    /// Information for the reader.
    Note {
        /// In words.
        text: String,
    },
    /// A warning for the reader.
    Warning {
        /// In words.
        text: String,
    },
    /// The last event.
    RunFinished {
        /// The program's exit code.
        exit: u8,
        /// How long it all took.
        took: Duration,
    },
}

impl Event {
    /// Does etcd begin again, with other members and revisions?
    pub fn begins_cluster(&self) -> bool {
        match self {
            Self::KubeadmStarted { argv, .. } => {
                argv.get(1).is_some_and(|command| command == "init")
            }
            Self::Restored {} => true,
            _ => false,
        }
    }
}

/// Facts about a case that verdicts need, in addition to the descriptions of its tasks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CasePlan {
    /// The cluster's name, with which its nodes' names begin.
    pub cluster: String,
    /// How many learners etcd allows at a time.
    pub max_learners: usize,
    /// What the time limits were multiplied with (`--patience`); 0 in format 3, which has no such factor.
    #[serde(default)]
    pub patience: u32,
    /// Programs that the user provided instead of those in the image: `kubeadm`, `kubelet`, `etcd`.
    pub replaced: Vec<String>,
    /// Whether the user named an image that is not a release, so that its versions do not say which bugs it has.
    #[serde(default)]
    pub own_image: bool,
    /// The image that the cluster is created from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_image: Option<Box<UsedImage>>,
    /// The image that the last step `upgrade` goes to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade_image: Option<Box<UsedImage>>,
    /// Whether an inconclusive invariant lacks evidence that joinder tried to collect. In events of joinder 0.2.0 and older, it
    /// may as well have had nothing to judge.
    #[serde(default)]
    pub requires_evidence: bool,
    /// The workflow of this case, with imports, variables and matrix resolved. It can be read like a file and gives the same plan.
    pub workflow: Value,
}

/// An image that a case runs with.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsedImage {
    /// Its name; as the user wrote it, if they did.
    pub name: String,
    /// Its version of Kubernetes; empty for etcd alone.
    pub kubernetes: String,
    /// Its version of etcd; empty if that is not known.
    pub etcd: String,
    /// Its short ID, if it is the user's own build: that may be built again under the same name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub own_id: Option<String>,
}

/// A task as planned.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskPlan {
    /// Counts from 1.
    pub index: usize,
    /// The group that it belongs to.
    pub group: Option<usize>,
    /// Its name.
    pub name: String,
    /// What it does, in words.
    pub what: String,
    /// A longer description; may be empty.
    pub description: String,
    /// Its timeout.
    pub limit: Duration,
    /// Whether it runs even after a failure or a stop.
    pub force: bool,
}

/// A moment in the life of an etcd member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Moment {
    /// First seen in a member list, as a learner.
    Announced,
    /// First seen in a member list, as a voter: a founding member, or one that was added as a voter.
    Founded,
    /// Its entry has a name: it has started and published its name.
    Started,
    /// All other voters are connected to it.
    PeerActive,
    /// The learner's log has reached 90 % of the leader's: etcd would promote it.
    CaughtUp,
    /// Its entry is no longer a learner.
    Promoted,
    /// All other voters have been connected to it for 5 s. The next member waits for that, unless a quorum is enough (etcd#21667).
    GatePassed,
    /// It is no longer in the list of any member that answers.
    Removed,
}

/// Kinds of work whose durations are recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Work {
    /// Creating the network, the nodes and the load balancer, until containerd's CRI answers on each node.
    CreateNodes,
    /// One node: creating the container, writing files, starting it.
    CreateNode,
    /// From start until containerd's CRI answers.
    Boot,
    /// `kubeadm init`.
    Init,
    /// One `kubeadm join`.
    Join,
    /// All joins of a step.
    Joins,
    /// From the end of the last join until all nodes are Ready.
    Ready,
    /// Saving etcd's data.
    Backup,
    /// Removing everything.
    Delete,
}

impl Work {
    /// Whether it applies to the whole cluster and not to one node.
    pub fn is_of_cluster(self) -> bool {
        matches!(
            self,
            Self::CreateNodes | Self::Joins | Self::Ready | Self::Backup | Self::Delete
        )
    }
}

/// The version of joinder's own workflow language.
fn joinders() -> u32 {
    2
}
