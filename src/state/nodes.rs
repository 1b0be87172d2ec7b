//! The last state of each node.

use std::collections::VecDeque;
use std::fmt;
use std::net::Ipv4Addr;
use std::time::Duration;

use super::{KubeadmRun, Step, Stretch};
use crate::event::{EtcdMetrics, EtcdSample, EtcdWord, Member, MemberId, MemberStatus, Work};
use crate::sys::clock::Stamp;

/// Maximum number of etcd processes that are kept of each node.
const MOST_PROCESSES: usize = 100;

/// A value that a node reports with each sample.
#[derive(Clone, Debug)]
pub struct Held<T> {
    /// The value.
    pub value: T,
    /// When it was first reported.
    pub since: Stamp,
    /// When it was last reported.
    pub last: Stamp,
    /// The event that shows it.
    pub seq: u64,
    /// In how many samples it was reported.
    pub samples: u32,
}

/// One node.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
pub struct NodeState {
    /// Its fixed address.
    pub address: Option<Ipv4Addr>,
    /// Whether its member is sampled, also if no sample has come. Only control planes and nodes of an etcd without Kubernetes are.
    pub has_member: bool,
    /// The member list as its member holds it; `None` while the member returns none.
    pub list: Option<Held<Vec<Member>>>,
    /// Its member's status; `None` while the member does not answer.
    pub status: Option<Held<MemberStatus>>,
    /// Whether a `kubeadm join` is running on it.
    pub joining: bool,
    /// When the last join ended.
    pub joined: Option<Stamp>,
    /// When its etcd process last started.
    pub etcd_runs: Option<Stamp>,
    /// The last sample of its member.
    pub(super) last: Option<EtcdSample>,
    /// The last status of its member, however old.
    pub(super) last_status: Option<MemberStatus>,
    /// Its member's last list; `None` for learners, which return none, and for members that do not answer.
    pub(super) last_list: Option<Vec<Member>>,
    /// Why joinder cannot look into it, if so.
    pub(super) lost: Option<String>,
    /// Whether its member has ever answered.
    answered: bool,
    /// When its container was created, and when it was running.
    pub(super) made: Option<Stamp>,
    up: Option<Stamp>,
    /// Whether it was removed.
    pub gone: bool,
    /// The work on it: when it began, and how long it took.
    pub works: Vec<(Work, Stamp, Duration)>,
    /// The kubeadm commands that ran on it.
    pub kubeadm: Vec<KubeadmRun>,
    /// The last lines that kubeadm printed on it.
    pub lines: VecDeque<(Stamp, String)>,
    /// When the newest of the lines was printed that are not kept.
    pub lines_dropped: Option<Stamp>,
    /// The last metrics of its member, and when they were read.
    pub metrics: Option<(Stamp, EtcdMetrics)>,
    /// Moments in its life, each with the number of the event that shows it.
    pub moments: Vec<(Step, Stamp, u64)>,
    /// How the time of its joins was spent, each span with the number of its event; the whole join comes after its parts.
    pub spans: Vec<(Stretch, u64)>,
    /// When its member did not answer after it had answered before.
    pub silent: Vec<(Stamp, Option<Stamp>)>,
    /// Its etcd processes, according to its log.
    processes: Vec<Process>,
}

/// An etcd process, until it serves clients.
#[derive(Clone, Debug)]
struct Process {
    began: Stamp,
    /// Whether it had to publish its name again after the publish timeout.
    late: bool,
    serves: Option<Stamp>,
}

/// What a node is doing.
#[derive(Clone, Copy, Debug)]
pub enum Activity<'a> {
    /// Its container exists, containerd does not answer yet.
    Boots,
    /// It is ready for use.
    Up,
    /// kubeadm runs, or was the last command that ran.
    Kubeadm(&'a KubeadmRun),
}

impl Activity<'_> {
    /// Whether something is in progress.
    pub fn is_busy(&self) -> bool {
        match self {
            Self::Boots => true,
            Self::Up => false,
            Self::Kubeadm(run) => run.ended.is_none(),
        }
    }
}

impl fmt::Display for Activity<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self::Kubeadm(run) = self else {
            return f.write_str(if self.is_busy() { "boots" } else { "up" });
        };
        match (run.ended, run.phase()) {
            (None, None) => write!(f, "{} begins", run.command),
            (None, Some(phase)) => write!(f, "{}: {phase}", run.command),
            (Some(_), _) if run.passed() => write!(f, "{} done", run.command),
            (Some(_), phase) => write!(
                f,
                "{} failed in {}",
                run.command,
                phase.unwrap_or("no phase")
            ),
        }
    }
}

impl NodeState {
    /// What it is doing, and since when.
    pub fn activity(&self) -> Option<(Activity<'_>, Stamp)> {
        if let Some(run) = self.kubeadm.last() {
            let phase = run.phases.last().map(|(_, at)| *at);
            return Some((
                Activity::Kubeadm(run),
                run.ended.or(phase).unwrap_or(run.began),
            ));
        }
        self.up
            .map(|at| (Activity::Up, at))
            .or(self.made.map(|at| (Activity::Boots, at)))
    }

    /// The total time of one kind of work on it.
    pub fn took(&self, work: Work) -> Option<Duration> {
        let all = self
            .works
            .iter()
            .filter(|(of, ..)| *of == work)
            .map(|(.., took)| *took);
        all.reduce(|sum, took| sum + took)
    }

    /// When its etcd did not serve clients because of the publish timeout.
    pub fn late(&self, now: Stamp) -> impl Iterator<Item = (Stamp, Stamp)> {
        self.processes
            .iter()
            .filter(|process| process.late)
            .map(move |process| (process.began, process.serves.unwrap_or(now)))
    }

    /// A new node replaces an earlier one of this name; only the history stays.
    pub(super) fn replace(&mut self, address: Ipv4Addr, up: Stamp) {
        let Self {
            made,
            works,
            kubeadm,
            lines,
            lines_dropped,
            moments,
            spans,
            silent,
            processes,
            ..
        } = std::mem::take(self);
        let (address, up) = (Some(address), Some(up));
        *self = Self {
            address,
            made,
            up,
            works,
            kubeadm,
            lines,
            lines_dropped,
            moments,
            spans,
            silent,
            processes,
            ..Self::default()
        };
    }

    pub(super) fn etcd_says(&mut self, word: EtcdWord, seen: Stamp) {
        let full = self.processes.len() == MOST_PROCESSES;
        match (word, self.processes.last_mut()) {
            (EtcdWord::Starting, _) if !full => {
                self.processes.push(Process {
                    began: seen,
                    late: false,
                    serves: None,
                });
            }
            (EtcdWord::PublishFailed, Some(process)) => process.late = true,
            (EtcdWord::Serving, Some(process)) => drop(process.serves.get_or_insert(seen)),
            _ => {}
        }
    }

    /// Applies a sample of its member; returns whether that stopped or started answering.
    pub(super) fn said(&mut self, sample: &EtcdSample, seq: u64) -> bool {
        self.has_member = true;
        self.answers(sample);
        let turned = self.answered && self.status.is_some() != sample.status.is_some();
        self.answered |= sample.status.is_some();
        self.list = sample
            .members
            .clone()
            .map(|list| hold(self.list.take(), list, |a, b| a == b, sample.seen, seq));
        self.status = sample
            .status
            .clone()
            .map(|status| hold(self.status.take(), status, same, sample.seen, seq));
        turned
    }

    fn answers(&mut self, sample: &EtcdSample) {
        let answers = sample.members.is_some() || sample.status.is_some();
        match (answers, self.silent.last_mut()) {
            (true, Some(silence)) if silence.1.is_none() => silence.1 = Some(sample.seen),
            (false, Some(silence)) if silence.1.is_none() => {}
            (false, _) if self.answered => self.silent.push((sample.seen, None)),
            _ => {}
        }
    }
}

fn hold<T>(
    before: Option<Held<T>>,
    value: T,
    same: impl Fn(&T, &T) -> bool,
    seen: Stamp,
    seq: u64,
) -> Held<T> {
    match before {
        Some(before) if same(&before.value, &value) => Held {
            value,
            last: seen,
            seq,
            samples: before.samples.saturating_add(1),
            ..before
        },
        _ => Held {
            value,
            since: seen,
            last: seen,
            seq,
            samples: 1,
        },
    }
}

/// Equal apart from indexes and sizes, which grow all the time.
fn same(a: &MemberStatus, b: &MemberStatus) -> bool {
    let essence = |s: &MemberStatus| -> (MemberId, MemberId, MemberId, u64, bool) {
        (s.id, s.cluster, s.leader, s.term, s.learner)
    };
    essence(a) == essence(b)
}
