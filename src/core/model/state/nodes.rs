//! The last state of each node.

use std::collections::VecDeque;
use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use super::bounded_queue::push_bounded;
use super::{JoinSpan, KubeadmRun, OpenTimeRange};
use crate::event::upstream::etcd::MIN_REQUEST_TIMEOUT;
use crate::event::{
    EtcdConfig, EtcdLogMessage, EtcdMetrics, EtcdSample, EventRecord, Member, MemberId,
    MemberStatus, Notice, Operation, Role,
};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// Maximum number of etcd processes that are kept of each node; the oldest are dropped.
const MAX_ETCD_PROCESSES: usize = 100;
/// Lines of kubeadm that are kept of each node; a join writes about 500.
const MAX_KUBEADM_LINES: usize = 4_000;

/// A value that a node reports with each sample, and since when it has not changed.
#[derive(Clone, Debug)]
pub struct StableValue<T> {
    pub value: T,
    /// When it was first reported.
    pub since: Stamp,
    pub last_reported: Stamp,
    /// The last event that shows it.
    pub seq: u64,
    pub sample_count: u32,
}

impl<T> StableValue<T> {
    /// Wraps a `value` that was reported at `time`, in the event `seq`. If it is the same as the `previous` one,
    /// `since` is kept and `sample_count` grows. Otherwise both start again.
    fn update(
        previous: Option<Self>,
        value: T,
        is_same: impl Fn(&T, &T) -> bool,
        time: Stamp,
        seq: u64,
    ) -> Self {
        match previous {
            Some(previous) if is_same(&previous.value, &value) => Self {
                value,
                since: previous.since,
                last_reported: time,
                seq,
                sample_count: previous.sample_count.saturating_add(1),
            },
            _ => Self {
                value,
                since: time,
                last_reported: time,
                seq,
                sample_count: 1,
            },
        }
    }
}

/// A point on a node's way into the cluster. Its etcd member has milestones of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeMilestone {
    KubeadmStarted,
    KubeadmFinished,
    /// The kubelet has its certificate.
    KubeletCertificate,
    /// The Node object exists.
    Registered,
    Ready,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReachedMilestone {
    pub milestone: NodeMilestone,
    pub time: Stamp,
    /// Number of the event that shows it.
    pub seq: u64,
}

/// An operation on a node or on the whole cluster that has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OperationRecord {
    pub operation: Operation,
    pub began: Stamp,
    pub duration: Duration,
}

/// A part of a join's time, as an event has reported it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordedSpan {
    pub span: JoinSpan,
    /// Number of the event.
    pub seq: u64,
}

impl NodeMilestone {
    pub(super) fn from_notice(notice: &Notice) -> Option<Self> {
        match notice {
            Notice::KubeletCertificate => Some(Self::KubeletCertificate),
            Notice::NodeRegistered => Some(Self::Registered),
            Notice::NodeReady => Some(Self::Ready),
            _ => None,
        }
    }
}

#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
pub struct NodeState {
    /// Its fixed address.
    pub address: Option<IpAddr>,
    /// When its container was created.
    pub created: Option<Stamp>,
    /// When its container was running.
    up_since: Option<Stamp>,
    pub is_removed: bool,
    /// Why joinder has no access to it, if so.
    pub(super) lost_reason: Option<String>,
    pub operations: Vec<OperationRecord>,
    pub milestones: Vec<ReachedMilestone>,

    /// Whether its member is sampled, also if no sample has come. Only control planes and nodes of an etcd without Kubernetes are.
    pub has_member: bool,
    /// `None` in format 3.
    pub role: Option<Role>,
    /// The member list as its member holds it; `None` while the member returns none.
    pub member_list: Option<StableValue<Vec<Member>>>,
    /// Its member's status; `None` while the member does not answer.
    pub status: Option<StableValue<MemberStatus>>,
    pub(super) last_sample: Option<EtcdSample>,
    /// The last status of its member, however old.
    pub(super) last_status: Option<MemberStatus>,
    /// Its member's last list; `None` for learners, which return none, and for members that do not answer.
    pub(super) last_list: Option<Vec<Member>>,
    /// The last metrics of its member.
    pub metrics: Option<MetricsReading>,
    has_ever_answered: bool,
    /// When its member did not answer after it had answered before; without an end while that lasts.
    pub outages: Vec<OpenTimeRange>,
    pub(super) mirror_pod_timeouts: Vec<Stamp>,
    /// When its etcd process last started.
    pub etcd_started: Option<Stamp>,
    /// That of its last etcd process.
    pub etcd_config: Option<EtcdConfig>,
    /// According to etcd's log.
    etcd_processes: VecDeque<EtcdProcess>,

    pub kubeadm_runs: Vec<KubeadmRun>,
    /// Whether no kubelet has started since an intended `kubeadm upgrade` of this installation.
    pub(super) awaits_new_kubelet: bool,
    /// Whether a `kubeadm join` is running on it.
    pub is_joining: bool,
    pub last_join_ended: Option<Stamp>,
    /// Whether a join has begun on it whose end joinder cannot see, and no reset has followed.
    pub has_unrecorded_join: bool,
    /// The last lines that kubeadm printed on it.
    pub kubeadm_lines: VecDeque<KubeadmLine>,
    /// When the newest of the dropped lines was printed.
    pub lines_dropped_until: Option<Stamp>,
    /// How the time of its joins was spent; the whole join comes after its parts.
    pub spans: Vec<RecordedSpan>,
}

/// The metrics of an etcd member at one time.
#[derive(Clone, Debug)]
pub struct MetricsReading {
    pub read_at: Stamp,
    pub values: EtcdMetrics,
}

/// A line of kubeadm's output.
#[derive(Clone, Debug)]
pub struct KubeadmLine {
    pub printed_at: Stamp,
    pub text: String,
}

/// What a node is doing, and since when.
pub struct CurrentActivity<'a> {
    pub activity: Activity<'a>,
    pub since: Stamp,
}

/// An etcd process, until it serves clients.
#[derive(Clone, Debug)]
struct EtcdProcess {
    began: Stamp,
    /// Whether it had to publish its name again.
    had_publish_timeout: bool,
    /// When it began to serve, or else when the next process replaced it.
    waited_until: Option<Stamp>,
}

/// What a node is doing.
#[derive(Clone, Copy, Debug)]
pub enum Activity<'a> {
    /// Its container exists, containerd does not answer yet.
    Booting,
    /// It is ready for use.
    Up,
    /// kubeadm runs, or was the last command that ran.
    Kubeadm(&'a KubeadmRun),
}

impl Activity<'_> {
    pub fn is_busy(&self) -> bool {
        match self {
            Self::Booting => true,
            Self::Up => false,
            Self::Kubeadm(run) => run.ended.is_none(),
        }
    }
}

impl fmt::Display for Activity<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Booting => f.write_str("boots"),
            Self::Up => f.write_str("up"),
            Self::Kubeadm(run) => write_kubeadm_progress(f, run),
        }
    }
}

/// Writes how far a kubeadm command is, as in `join: check-etcd` or `init done`.
fn write_kubeadm_progress(f: &mut fmt::Formatter<'_>, run: &KubeadmRun) -> fmt::Result {
    let command = &run.command;
    let is_running = run.ended.is_none();
    if is_running {
        match run.phase() {
            Some(phase) => write!(f, "{command}: {phase}"),
            None => write!(f, "{command} begins"),
        }
    } else if run.passed() {
        write!(f, "{command} done")
    } else {
        let phase = run.phase().unwrap_or("no phase");
        write!(f, "{command} failed in {phase}")
    }
}

impl NodeState {
    /// What the node is doing, and since when; `None` before its container is created.
    pub fn current_activity(&self) -> Option<CurrentActivity<'_>> {
        if let Some(run) = self.kubeadm_runs.last() {
            return Some(CurrentActivity {
                activity: Activity::Kubeadm(run),
                since: run.last_change(),
            });
        }
        if let Some(up_since) = self.up_since {
            return Some(CurrentActivity {
                activity: Activity::Up,
                since: up_since,
            });
        }
        let created = self.created?;
        Some(CurrentActivity {
            activity: Activity::Booting,
            since: created,
        })
    }

    pub fn may_be_joining(&self) -> bool {
        self.is_joining || self.has_unrecorded_join
    }

    /// Whether the kubelet has prolonged this outage of etcd by waiting for the deletion of its mirror pod.
    pub fn has_waited_for_mirror_pod(&self, outage: TimeRange) -> bool {
        self.mirror_pod_timeouts
            .iter()
            .any(|time| (outage.start..=outage.end).contains(time))
    }

    /// The time of all operations of one kind on it; `None` if there was none.
    pub fn total_duration(&self, operation: Operation) -> Option<Duration> {
        self.operations
            .iter()
            .filter(|record| record.operation == operation)
            .map(|record| record.duration)
            .reduce(|sum, duration| sum + duration)
    }

    /// The times from the start of an etcd process until it served clients or was replaced (or until `now`), for each process that had to publish
    /// its name twice. A new member publishes its name through Raft before it serves, and only retries after a timeout of 7 s.
    pub fn publish_delays(&self, now: Stamp) -> impl Iterator<Item = TimeRange> {
        self.etcd_processes
            .iter()
            .filter(|process| process.had_publish_timeout)
            .map(move |process| TimeRange::new(process.began, process.waited_until.unwrap_or(now)))
    }

    pub(super) fn last_status(&self) -> Option<&MemberStatus> {
        self.last_status.as_ref()
    }

    /// The id of the member that last answered on it.
    pub fn member_id(&self) -> Option<MemberId> {
        self.last_status.as_ref().map(|status| status.id)
    }

    pub(super) fn has_address_of(&self, member: &Member) -> bool {
        self.address
            .is_some_and(|address| member.has_address(address))
    }

    pub(super) fn running_kubeadm_mut(&mut self) -> Option<&mut KubeadmRun> {
        self.kubeadm_runs
            .iter_mut()
            .rfind(|run| run.is_milestone())
            .filter(|run| run.ended.is_none())
    }

    /// The command that an event with this `pid` belongs to.
    pub(super) fn kubeadm_run_mut(&mut self, pid: Option<u32>) -> Option<&mut KubeadmRun> {
        self.kubeadm_runs.iter_mut().rfind(|run| run.pid == pid)
    }

    /// The id of its member's cluster; `None` if that is not known.
    pub(super) fn cluster_id(&self) -> Option<MemberId> {
        self.last_status.as_ref()?.cluster_id
    }

    /// The Raft term and index of its member, which order members by how far they are.
    pub(super) fn raft_position(&self) -> (u64, u64) {
        self.last_status
            .as_ref()
            .map_or((0, 0), |status| (status.term, status.raft_index))
    }

    /// Resets this state for a container that has just come up. If an earlier container had the same name, only its
    /// history is kept, for the report. All else, such as the status of its etcd member, is forgotten.
    pub(super) fn replace_container(&mut self, address: IpAddr, up_since: Stamp) {
        let old = std::mem::take(self);
        *self = Self {
            address: Some(address),
            up_since: Some(up_since),
            created: old.created,
            operations: old.operations,
            milestones: old.milestones,
            outages: old.outages,
            mirror_pod_timeouts: old.mirror_pod_timeouts,
            etcd_processes: old.etcd_processes,
            kubeadm_runs: old.kubeadm_runs,
            kubeadm_lines: old.kubeadm_lines,
            lines_dropped_until: old.lines_dropped_until,
            spans: old.spans,
            ..Self::default()
        };
    }

    /// Marks the node as removed and forgets its last answers, so that they no longer count for the cluster.
    pub(super) fn mark_removed(&mut self) {
        self.is_removed = true;
        self.last_list = None;
        self.last_sample = None;
        self.lost_reason = None;
    }

    pub(super) fn record_milestone(&mut self, milestone: NodeMilestone, time: Stamp, seq: u64) {
        self.milestones.push(ReachedMilestone {
            milestone,
            time,
            seq,
        });
    }

    pub(super) fn record_kubeadm_start(&mut self, run: KubeadmRun, seq: u64) {
        // Only joinder's own commands are certain to run one after the other.
        let earlier_join_goes_on = self.is_joining && run.pid.is_some();
        self.is_joining = run.command == "join" || earlier_join_goes_on;
        if run.is_milestone() {
            self.record_milestone(NodeMilestone::KubeadmStarted, run.began, seq);
        }
        self.kubeadm_runs.push(run);
    }

    /// Adds a line of kubeadm's output to its current command, and to the node's last lines, from which the oldest may be dropped.
    pub(super) fn record_kubeadm_line(&mut self, pid: Option<u32>, time: Stamp, line: &str) {
        if let Some(run) = self.kubeadm_run_mut(pid) {
            run.record_line(time, line);
        }

        let newest = KubeadmLine {
            printed_at: time,
            text: line.to_owned(),
        };
        if let Some(dropped) = push_bounded(&mut self.kubeadm_lines, newest, MAX_KUBEADM_LINES) {
            self.lines_dropped_until = Some(dropped.printed_at);
        }
    }

    pub(super) fn record_kubeadm_end(&mut self, pid: Option<u32>, entry: &EventRecord) {
        if self
            .kubeadm_run_mut(pid)
            .is_some_and(|run| !run.is_milestone())
        {
            return;
        }

        self.record_milestone(NodeMilestone::KubeadmFinished, entry.time, entry.seq);
        if self.is_joining {
            self.is_joining = false;
            self.last_join_ended = Some(entry.time);
        }
    }

    /// Follows the node's etcd processes through their log, from each start until it serves clients.
    pub(super) fn record_etcd_log(&mut self, message: EtcdLogMessage, time: Stamp) {
        match message {
            EtcdLogMessage::Starting => {
                if let Some(previous) = self.etcd_processes.back_mut() {
                    previous.waited_until.get_or_insert(time);
                }
                let process = EtcdProcess {
                    began: time,
                    had_publish_timeout: false,
                    waited_until: None,
                };
                push_bounded(&mut self.etcd_processes, process, MAX_ETCD_PROCESSES);
            }
            // before it serves, a member must publish its name and URLs to the cluster
            EtcdLogMessage::PublishFailed => {
                // A process that cannot start logs the same line as it exits.
                if let Some(process) = self.etcd_processes.back_mut()
                    && time.since(process.began) >= MIN_REQUEST_TIMEOUT
                {
                    process.had_publish_timeout = true;
                }
            }
            EtcdLogMessage::Serving => {
                if let Some(process) = self.etcd_processes.back_mut() {
                    process.waited_until.get_or_insert(time);
                }
            }
            _ => {}
        }
    }

    /// Whether a sample that is not recorded yet shows that its member has stopped answering, or answers again.
    pub(super) fn stops_or_resumes_answering(&self, sample: &EtcdSample) -> bool {
        self.has_ever_answered && self.status.is_some() != sample.status.is_some()
    }

    /// Replaces the member list and the status of the node's etcd member with those in `sample`, and tracks since when
    /// each has been unchanged. What the sample lacks becomes `None`. `seq` is the number of the sample's event.
    pub(super) fn record_sample(&mut self, sample: &EtcdSample, seq: u64) {
        self.has_member = true;
        self.track_outages(sample);
        self.has_ever_answered |= sample.status.is_some();

        let previous_list = self.member_list.take();
        if let Some(list) = &sample.members {
            self.member_list = Some(StableValue::update(
                previous_list,
                list.clone(),
                PartialEq::eq,
                sample.observed_at,
                seq,
            ));
        }

        let previous_status = self.status.take();
        if let Some(status) = &sample.status {
            self.status = Some(StableValue::update(
                previous_status,
                status.clone(),
                is_same_status,
                sample.observed_at,
                seq,
            ));
        }
    }

    /// Begins an outage when a member that has answered before gives no answer, and ends it at the member's next answer.
    fn track_outages(&mut self, sample: &EtcdSample) {
        let has_answer = sample.members.is_some() || sample.status.is_some();
        if has_answer {
            self.end_outage(sample.observed_at);
        } else if self.has_ever_answered && !self.is_in_outage() {
            let outage = OpenTimeRange::starting_at(sample.observed_at);
            self.outages.push(outage);
        }
    }

    fn is_in_outage(&self) -> bool {
        self.outages
            .last()
            .is_some_and(|outage| outage.end.is_none())
    }

    /// Ends the last outage at `time`, unless it has ended already.
    fn end_outage(&mut self, time: Stamp) {
        if let Some(outage) = self.outages.last_mut() {
            outage.end.get_or_insert(time);
        }
    }
}

/// Ignores indexes and sizes, which grow all the time.
fn is_same_status(old: &MemberStatus, new: &MemberStatus) -> bool {
    old.cluster_id == new.cluster_id && old.has_same_raft_role(new)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::fixture::{at_seconds, between_seconds};

    #[test]
    fn an_etcd_that_exits_at_once_has_no_publish_timeout() {
        let mut node = NodeState::default();

        node.record_etcd_log(EtcdLogMessage::Starting, at_seconds(10));
        node.record_etcd_log(EtcdLogMessage::PublishFailed, at_seconds(11));

        assert_eq!(node.publish_delays(at_seconds(200)).count(), 0);
    }

    #[test]
    fn the_wait_of_a_process_that_never_served_ends_with_the_next_start() {
        let mut node = NodeState::default();

        node.record_etcd_log(EtcdLogMessage::Starting, at_seconds(10));
        node.record_etcd_log(EtcdLogMessage::PublishFailed, at_seconds(17));
        node.record_etcd_log(EtcdLogMessage::Starting, at_seconds(20));

        let delays: Vec<TimeRange> = node.publish_delays(at_seconds(200)).collect();
        assert_eq!(delays, [between_seconds(10, 20)]);
    }

    #[test]
    fn after_many_starts_a_line_of_etcd_still_belongs_to_its_own_process() {
        let mut node = NodeState::default();
        for _ in 0..MAX_ETCD_PROCESSES {
            node.record_etcd_log(EtcdLogMessage::Starting, at_seconds(1));
        }

        node.record_etcd_log(EtcdLogMessage::Starting, at_seconds(100));
        node.record_etcd_log(EtcdLogMessage::PublishFailed, at_seconds(107));
        node.record_etcd_log(EtcdLogMessage::Serving, at_seconds(108));

        let delays: Vec<TimeRange> = node.publish_delays(at_seconds(200)).collect();
        assert_eq!(delays, [between_seconds(100, 108)]);
        assert_eq!(node.etcd_processes.len(), MAX_ETCD_PROCESSES);
    }
}
