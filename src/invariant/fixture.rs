//! Builds a history of events for the tests of invariants. Node `n` is `cp-n` at 10.0.0.n, and its member has ID n.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{CaseSetup, Invariance};
use crate::event::{
    CallEnd, ClientCall, Entry, EtcdCall, EtcdSample, Event, FaultMoment, Member, MemberId,
    MemberStatus, Moment, Notice, Op, Outcome, Verdict, Work,
};
use crate::invariant::{Invariant, Invariants};
use crate::state::State;
use crate::sys::clock::Stamp;

#[derive(Clone, Default)]
pub(super) struct EventFixture {
    entry: Vec<Entry>,
    ms: u64,
    own: BTreeMap<u64, MemberStatus>,
    patience: u32,
}

fn stamp(ms: u64) -> Stamp {
    Stamp {
        mono: (ms + 1_000) * 1_000_000,
        wall: jiff::Timestamp::UNIX_EPOCH,
    }
}

fn name(n: u64) -> String {
    format!("cp-{n}")
}

fn member(n: u64, started: bool, learner: bool) -> Member {
    let name = if started { name(n) } else { String::new() };
    Member {
        id: MemberId(n),
        name,
        peer_urls: vec![format!("https://10.0.0.{n}:2380")],
        learner,
    }
}

impl EventFixture {
    /// This many running nodes without etcd.
    pub(super) fn new(nodes: u64) -> Self {
        let up = |n: u64| Event::NodeUp {
            node: name(n),
            address: std::net::Ipv4Addr::new(10, 0, 0, u8::try_from(n).unwrap_or(0)),
            role: None,
        };
        (1..=nodes).fold(Self::default(), |tale, n| tale.publish(up(n)))
    }

    /// Three voters that have reported their lists; the first one is the leader in term 7.
    pub(super) fn of_three() -> Self {
        (1..=3).fold(Self::new(3), |tale, n| {
            tale.cluster(n, 0xc1).leads(n, 7, 1).looks(n, &[1, 2, 3])
        })
    }

    fn publish(mut self, event: Event) -> Self {
        let seq = u64::try_from(self.entry.len()).unwrap_or(0) + 1;
        self.entry.push(Entry {
            seq,
            at: stamp(self.ms),
            event,
        });
        self
    }

    /// The run has `--patience`.
    pub(super) fn patient(self, patience: u32) -> Self {
        Self { patience, ..self }
    }

    pub(super) fn wait(mut self, ms: u64) -> Self {
        self.ms += ms;
        self
    }

    /// From the next sample on, this member reports that cluster ID.
    pub(super) fn cluster(mut self, n: u64, id: u64) -> Self {
        self.own.entry(n).or_default().cluster = MemberId(id);
        self
    }

    /// From the next sample on, this member reports that leader.
    pub(super) fn leads(mut self, n: u64, term: u64, leader: u64) -> Self {
        let own = self.own.entry(n).or_default();
        (own.term, own.leader) = (term, MemberId(leader));
        self
    }

    /// From the next sample on, this member reports an error.
    pub(super) fn error(mut self, n: u64, error: &str) -> Self {
        self.own.entry(n).or_default().errors = vec![error.to_owned()];
        self
    }

    fn look(self, n: u64, members: Option<Vec<Member>>, learner: bool) -> Self {
        let status = MemberStatus {
            id: MemberId(n),
            learner,
            ..self.own.get(&n).cloned().unwrap_or_default()
        };
        let seen = stamp(self.ms);
        let sample = EtcdSample {
            seen,
            members,
            status: Some(status),
            error: None,
            gap_ms: Some(50),
            looks: 1,
            missed: 0,
        };
        self.publish(Event::Etcd {
            node: name(n),
            sample,
        })
    }

    /// This voter reports a list of voters.
    pub(super) fn looks(self, n: u64, voters: &[u64]) -> Self {
        self.look(
            n,
            Some(voters.iter().map(|n| member(*n, true, false)).collect()),
            false,
        )
    }

    /// The first member's list has another learner without a name.
    pub(super) fn adds(self, n: u64, learner: u64) -> Self {
        self.adds_to(n, &[1], learner)
    }

    pub(super) fn adds_to(self, n: u64, voters: &[u64], learner: u64) -> Self {
        let mut list: Vec<Member> = voters.iter().map(|n| member(*n, true, false)).collect();
        list.push(member(learner, false, true));
        self.look(n, Some(list), false)
    }

    /// The first member's list has these learners without names.
    pub(super) fn learners(self, n: u64, learners: &[u64]) -> Self {
        let list = std::iter::once(member(1, true, false))
            .chain(learners.iter().map(|n| member(*n, false, true)));
        self.look(n, Some(list.collect()), false)
    }

    /// A list with voters, and learners that have started.
    pub(super) fn learners_of(self, n: u64, voters: &[u64], learners: &[u64]) -> Self {
        let voters = voters.iter().map(|n| member(*n, true, false));
        let list = voters.chain(learners.iter().map(|n| member(*n, true, true)));
        self.look(n, Some(list.collect()), false)
    }

    pub(super) fn nameless_voter(self, n: u64, voter: u64) -> Self {
        self.look(
            n,
            Some(vec![member(1, true, false), member(voter, false, false)]),
            false,
        )
    }

    /// This member reports that it is a learner, and returns no list.
    pub(super) fn learns(self, n: u64) -> Self {
        self.look(n, None, true)
    }

    /// This member does not answer.
    pub(super) fn down(self, n: u64) -> Self {
        let seen = stamp(self.ms);
        let sample = EtcdSample {
            seen,
            members: None,
            status: None,
            error: Some("refused".into()),
            gap_ms: None,
            looks: 1,
            missed: 0,
        };
        self.publish(Event::Etcd {
            node: name(n),
            sample,
        })
    }

    pub(super) fn moment(self, n: u64, moment: Moment) -> Self {
        let seen = stamp(self.ms);
        self.publish(Event::Member {
            id: MemberId(n),
            name: name(n),
            moment,
            seen,
        })
    }

    /// The same before the member has started.
    pub(super) fn nameless_moment(self, n: u64, moment: Moment) -> Self {
        let seen = stamp(self.ms);
        self.publish(Event::Member {
            id: MemberId(n),
            name: String::new(),
            moment,
            seen,
        })
    }

    pub(super) fn kubeadm(self, n: u64, command: &str) -> Self {
        self.publish(Event::KubeadmStarted {
            node: name(n),
            argv: vec!["kubeadm".into(), command.into()],
        })
    }

    pub(super) fn fault(self, moment: FaultMoment) -> Self {
        self.publish(Event::Fault {
            index: 1,
            id: "f".into(),
            node: String::new(),
            what: "cut".into(),
            moment,
        })
    }

    pub(super) fn ends(self, n: u64, code: Option<i32>, error: Option<&str>) -> Self {
        let error = error.map(str::to_owned);
        self.publish(Event::KubeadmFinished {
            node: name(n),
            code,
            phase: None,
            error,
            took: Duration::ZERO,
        })
    }

    /// `init` ends on the first node, and the cluster is watched for a while.
    pub(super) fn initialized(self) -> Self {
        let began = stamp(self.ms);
        self.publish(Event::Worked {
            work: Work::Init,
            on: name(1),
            began,
            took: Duration::ZERO,
        })
        .wait(5_000)
        .down(1)
    }

    pub(super) fn kubeadm_line(self, n: u64, line: &str) -> Self {
        let seen = stamp(self.ms);
        self.publish(Event::KubeadmLine {
            node: name(n),
            seen,
            line: line.to_owned(),
        })
    }

    /// From the next sample on, this member reports that Raft index.
    pub(super) fn at_index(mut self, n: u64, index: u64) -> Self {
        self.own.entry(n).or_default().index = index;
        self
    }

    pub(super) fn joined(self, n: u64) -> Self {
        let began = stamp(self.ms);
        self.publish(Event::Worked {
            work: Work::Join,
            on: name(n),
            began,
            took: Duration::ZERO,
        })
    }

    pub(super) fn manifest(self, n: u64, entries: &[&str]) -> Self {
        self.named_manifest(n, &name(n), entries)
    }

    /// The same with this `--name`.
    pub(super) fn named_manifest(self, n: u64, member: &str, entries: &[&str]) -> Self {
        let notice = Notice::InitialCluster {
            entries: entries.iter().map(|e| (*e).to_owned()).collect(),
            name: Some(member.to_owned()),
        };
        let seen = stamp(self.ms);
        self.publish(Event::Noticed {
            node: name(n),
            seen,
            notice,
        })
    }

    /// Its etcd process starts for the first time.
    pub(super) fn runs(self, n: u64) -> Self {
        let notice = Notice::ProcessStarted {
            component: "etcd".into(),
            times: 1,
        };
        let seen = stamp(self.ms);
        self.publish(Event::Noticed {
            node: name(n),
            seen,
            notice,
        })
    }

    pub(super) fn hash(self, n: u64, revision: u64, compacted: u64, hash: u32) -> Self {
        let seen = stamp(self.ms);
        self.publish(Event::Noticed {
            node: name(n),
            seen,
            notice: Notice::DataHash {
                member: MemberId(n),
                revision,
                compacted,
                hash,
            },
        })
    }

    /// kubeadm on one node calls another node's member.
    pub(super) fn proxied(self, n: u64, method: &str, of: u64) -> Self {
        let at = stamp(self.ms);
        let endpoint = format!("10.0.0.{of}:2379");
        let call = EtcdCall {
            method: method.into(),
            endpoint,
            began: at,
            ended: at,
            answered: Some(0),
            said: String::new(),
            disturbed: None,
        };
        self.publish(Event::Proxied {
            node: name(n),
            call,
        })
    }

    /// A write ends that started this many milliseconds ago.
    pub(super) fn writes(self, n: u64, ago: u64, ok: bool) -> Self {
        let end = if ok {
            CallEnd::Ok
        } else {
            CallEnd::Unknown { why: "late".into() }
        };
        let call = ClientCall {
            client: format!("writer {}", name(n)),
            node: name(n),
            op: Op::Write,
            key: "k".into(),
            value: Some(1),
            began: Stamp {
                mono: stamp(self.ms).mono.saturating_sub(ago * 1_000_000),
                ..stamp(0)
            },
            ended: stamp(self.ms),
            end,
            revision: 1,
        };
        self.publish(Event::Called { call })
    }

    pub(super) fn task(self, task: &str, outcome: Outcome, counts: bool) -> Self {
        self.publish(Event::TaskFinished {
            index: 1,
            name: task.into(),
            outcome,
            counts,
            took: Duration::ZERO,
        })
    }

    pub(super) fn cleaned(self, left: &[&str]) -> Self {
        self.publish(Event::Cleaned {
            removed: vec!["container x".into()],
            left: left.iter().map(|l| (*l).to_owned()).collect(),
        })
    }

    /// The result of one invariant.
    pub(super) fn judged(self, one: Invariant) -> (Verdict, String) {
        self.judged_with(one, 1)
    }

    /// The same with this limit for learners.
    pub(super) fn judged_with(self, one: Invariant, learners: usize) -> (Verdict, String) {
        let off = Invariant::ALL
            .into_iter()
            .filter(|other| *other != one)
            .collect();
        let mut all = Invariance::new(
            &Invariants {
                fail_fast: true,
                off,
            },
            CaseSetup {
                max_learners: learners,
                ..CaseSetup::default()
            },
        );
        let mut state = State::default();
        state.cluster.patience = self.patience;
        for entry in &self.entry {
            state.apply(entry);
            if let Some(broken) = all
                .apply(entry, &state.cluster)
                .pop()
                .map(|verdict| verdict.judgement)
            {
                assert!(!broken.evidence.is_empty(), "what shows it?");
                return (broken.verdict, broken.saw);
            }
        }
        let judgement = all.end(&state.cluster).remove(0).judgement;
        (judgement.verdict, judgement.saw)
    }
}

/// All three members report their lists once a second.
pub(super) fn time(mut tale: EventFixture, seconds: u64) -> EventFixture {
    for _ in 0..seconds {
        tale = tale
            .wait(1_000)
            .looks(1, &[1, 2, 3])
            .looks(2, &[1, 2, 3])
            .looks(3, &[1, 2, 3]);
    }
    tale
}
