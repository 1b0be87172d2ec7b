//! Builds a history of events for the tests of invariants. Node `n` is `cp-n` at 10.0.0.n, and its member has ID n.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use super::{CaseSetup, Invariant, InvariantChecker, InvariantVerdict, Invariants};
use joinder_model::event::{
    CallKind, CallOutcome, ClientCall, ClusterWatch, EtcdSample, Event, EventRecord, FaultStatus,
    FinalRead, Finding, Harm, IntentSource, JobKind, Judgement, KubeadmCall, Member, MemberId,
    MemberMilestone, MemberStatus, Notice, Operation, Outcome, Verdict, WatchNotice,
};
use joinder_model::state::RunState;
use joinder_system::clock::Stamp;

#[derive(Clone, Default)]
pub(super) struct EventFixture {
    entries: Vec<EventRecord>,
    now_ms: u64,
    /// What the member of each node reports in its next sample.
    statuses: BTreeMap<u64, MemberStatus>,
    patience: u32,
}

pub(super) fn node_name(node: u64) -> String {
    format!("cp-{node}")
}

fn voter(node: u64) -> Member {
    Member {
        id: MemberId(node),
        name: node_name(node),
        peer_urls: vec![format!("https://10.0.0.{node}:2380")],
        is_learner: false,
    }
}

fn started_learner(node: u64) -> Member {
    Member {
        is_learner: true,
        ..voter(node)
    }
}

fn new_learner(node: u64) -> Member {
    Member {
        name: String::new(),
        ..started_learner(node)
    }
}

fn voters(nodes: &[u64]) -> Vec<Member> {
    nodes.iter().copied().map(voter).collect()
}

impl EventFixture {
    /// This many running nodes without etcd.
    pub(super) fn new(node_count: u8) -> Self {
        let mut events = Self::default();
        for node in 1..=node_count {
            events = events.publish(Event::NodeUp {
                node: node_name(node.into()),
                address: Ipv4Addr::new(10, 0, 0, node).into(),
                role: None,
            });
        }
        events
    }

    /// Three voters that have reported their lists; the first one is the leader in term 7.
    pub(super) fn three_voters() -> Self {
        let mut events = Self::new(3).all_follow(7, 1);
        for node in 1..=3 {
            events = events.in_cluster(node, 0xc1).lists_voters(node, &[1, 2, 3]);
        }
        events
    }

    pub(super) fn now(&self) -> Stamp {
        Stamp {
            mono: (self.now_ms + 1_000) * 1_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        }
    }

    /// Appends an event at the current time, with the next number.
    pub(super) fn publish(mut self, event: Event) -> Self {
        let seq = self.entries.last().map_or(1, |last| last.seq + 1);
        self.entries.push(EventRecord {
            seq,
            time: self.now(),
            event,
        });
        self
    }

    pub(super) fn with_patience(self, patience: u32) -> Self {
        Self { patience, ..self }
    }

    pub(super) fn wait_ms(mut self, ms: u64) -> Self {
        self.now_ms += ms;
        self
    }

    /// Waits a second and adds some events, this many times.
    pub(super) fn each_second(mut self, seconds: u64, add_events: impl Fn(Self) -> Self) -> Self {
        for _ in 0..seconds {
            self = add_events(self.wait_ms(1_000));
        }
        self
    }

    /// For this many seconds, each node's sampler repeats its last sample.
    pub(super) fn repeat_samples(self, seconds: u64) -> Self {
        let mut last_samples = BTreeMap::new();
        for record in &self.entries {
            if let Event::EtcdSampled { node, sample } = &record.event {
                last_samples.insert(node.clone(), sample.clone());
            }
        }

        self.each_second(seconds, |mut events| {
            for (node, mut sample) in last_samples.clone() {
                sample.observed_at = events.now();
                events = events.publish(Event::EtcdSampled { node, sample });
            }
            events
        })
    }

    /// Three voters report the same list once a second.
    pub(super) fn sample_for(self, seconds: u64) -> Self {
        self.each_second(seconds, Self::all_list_three_voters)
    }

    pub(super) fn all_list_three_voters(self) -> Self {
        self.lists_voters(1, &[1, 2, 3])
            .lists_voters(2, &[1, 2, 3])
            .lists_voters(3, &[1, 2, 3])
    }

    /// From its next sample on, the member reports this cluster ID.
    pub(super) fn in_cluster(mut self, node: u64, cluster: u64) -> Self {
        self.statuses.entry(node).or_default().cluster_id = Some(MemberId(cluster));
        self
    }

    /// From its next sample on, the member reports this leader.
    pub(super) fn follows(mut self, node: u64, term: u64, leader: u64) -> Self {
        let status = self.statuses.entry(node).or_default();
        status.term = term;
        status.leader = MemberId::from_raw(leader);
        self
    }

    pub(super) fn all_follow(self, term: u64, leader: u64) -> Self {
        self.follows(1, term, leader)
            .follows(2, term, leader)
            .follows(3, term, leader)
    }

    /// From its next sample on, the member reports this error.
    pub(super) fn with_error(mut self, node: u64, error: &str) -> Self {
        self.statuses.entry(node).or_default().errors = vec![error.to_owned()];
        self
    }

    /// From its next sample on, the member reports this Raft index.
    pub(super) fn at_index(mut self, node: u64, index: u64) -> Self {
        self.statuses.entry(node).or_default().raft_index = index;
        self
    }

    /// Adds a sample in which the member on this node reports its status and the member list
    /// `members`. With `None` it answers as a learner, because learners return no list.
    fn answers(self, node: u64, members: Option<Vec<Member>>) -> Self {
        let status = MemberStatus {
            id: MemberId(node),
            is_learner: members.is_none(),
            ..self.statuses.get(&node).cloned().unwrap_or_default()
        };
        let sample = EtcdSample {
            observed_at: self.now(),
            members,
            status: Some(status),
            error: None,
            ms_since_last_list: Some(50),
            samples_taken: 1,
            samples_missed: 0,
        };
        self.publish(Event::EtcdSampled {
            node: node_name(node),
            sample,
        })
    }

    pub(super) fn lists_voters(self, node: u64, voter_nodes: &[u64]) -> Self {
        self.answers(node, Some(voters(voter_nodes)))
    }

    /// The list has the first voter, and a learner without a name.
    pub(super) fn lists_new_learner(self, node: u64, learner: u64) -> Self {
        self.lists_new_learners(node, &[learner])
    }

    /// The list has the first voter, and learners without names.
    pub(super) fn lists_new_learners(self, node: u64, learners: &[u64]) -> Self {
        let mut members = vec![voter(1)];
        members.extend(learners.iter().copied().map(new_learner));
        self.answers(node, Some(members))
    }

    /// Adds a sample in which the member on `node` lists these voters, and a learner that has not
    /// started.
    pub(super) fn lists_voters_and_new_learner(
        self,
        node: u64,
        voter_nodes: &[u64],
        learner: u64,
    ) -> Self {
        let mut members = voters(voter_nodes);
        members.push(new_learner(learner));
        self.answers(node, Some(members))
    }

    /// Adds a sample in which the member on `node` lists these voters, and these learners with
    /// their names.
    pub(super) fn lists_started_learners(
        self,
        node: u64,
        voter_nodes: &[u64],
        learners: &[u64],
    ) -> Self {
        let mut members = voters(voter_nodes);
        members.extend(learners.iter().copied().map(started_learner));
        self.answers(node, Some(members))
    }

    /// The list has the first voter, and another one without a name.
    pub(super) fn lists_nameless_voter(self, node: u64, nameless: u64) -> Self {
        let nameless = Member {
            name: String::new(),
            ..voter(nameless)
        };
        self.answers(node, Some(vec![voter(1), nameless]))
    }

    pub(super) fn answers_as_learner(self, node: u64) -> Self {
        self.answers(node, None)
    }

    /// Adds a sample in which the member on this node refuses the connection.
    pub(super) fn does_not_answer(self, node: u64) -> Self {
        let sample = EtcdSample {
            observed_at: self.now(),
            members: None,
            status: None,
            error: Some("refused".into()),
            ms_since_last_list: None,
            samples_taken: 1,
            samples_missed: 0,
        };
        self.publish(Event::EtcdSampled {
            node: node_name(node),
            sample,
        })
    }

    pub(super) fn reaches(self, node: u64, milestone: MemberMilestone) -> Self {
        self.publish_milestone(node, node_name(node), milestone)
    }

    pub(super) fn reaches_without_name(self, node: u64, milestone: MemberMilestone) -> Self {
        self.publish_milestone(node, String::new(), milestone)
    }

    /// Adds the event that the member on this node, with this name in the member list, has reached
    /// a milestone.
    fn publish_milestone(self, node: u64, name: String, milestone: MemberMilestone) -> Self {
        let now = self.now();
        self.publish(Event::MemberMilestone {
            id: MemberId(node),
            name,
            milestone,
            observed_at: now,
        })
    }

    pub(super) fn starts_kubeadm(self, node: u64, command: &str) -> Self {
        self.publish(Event::KubeadmStarted {
            node: node_name(node),
            argv: vec!["kubeadm".into(), command.into()],
            pid: None,
        })
    }

    pub(super) fn prints_line(self, node: u64, line: &str) -> Self {
        let now = self.now();
        self.publish(Event::KubeadmLine {
            node: node_name(node),
            observed_at: now,
            line: line.to_owned(),
            pid: None,
        })
    }

    /// Adds the end of the kubeadm command on this node. Without a `code`, it was killed or lost.
    pub(super) fn ends_kubeadm(self, node: u64, code: Option<i32>, error: Option<&str>) -> Self {
        self.publish(Event::KubeadmFinished {
            node: node_name(node),
            exit_code: code,
            phase: None,
            error: error.map(str::to_owned),
            duration: Duration::ZERO,
            pid: None,
        })
    }

    /// `init` ends on the first node, whose member does not answer five seconds later.
    pub(super) fn initialized(self) -> Self {
        self.publish_operation(1, Operation::Init)
            .wait_ms(5_000)
            .does_not_answer(1)
    }

    pub(super) fn joined(self, node: u64) -> Self {
        self.publish_operation(node, Operation::Join)
    }

    /// Adds the event that an operation, such as a join, has succeeded on this node.
    pub(super) fn publish_operation(self, node: u64, operation: Operation) -> Self {
        let began = self.now();
        self.publish(Event::OperationFinished {
            operation,
            target: node_name(node),
            began,
            duration: Duration::ZERO,
        })
    }

    /// The node writes etcd's manifest with this `--initial-cluster`.
    pub(super) fn writes_manifest(self, node: u64, entries: &[&str]) -> Self {
        self.writes_manifest_with_name(node, &node_name(node), entries)
    }

    /// Adds the event that this node has written etcd's manifest with this `--name`, and these
    /// entries in `--initial-cluster`.
    pub(super) fn writes_manifest_with_name(self, node: u64, name: &str, entries: &[&str]) -> Self {
        let entries = entries.iter().map(|entry| (*entry).to_owned()).collect();
        self.publish_notice(
            node,
            Notice::InitialCluster {
                entries,
                name: Some(name.to_owned()),
                max_learners: None,
            },
        )
    }

    /// Adds the event that an etcd process has started on this node for the first time.
    pub(super) fn starts_etcd(self, node: u64) -> Self {
        self.publish_notice(
            node,
            Notice::ProcessStarted {
                component: "etcd".into(),
                start_count: 1,
            },
        )
    }

    /// Adds the hash that the member on this node reports of its data at a revision.
    pub(super) fn reports_hash(self, node: u64, revision: u64, compacted: u64, hash: u32) -> Self {
        self.publish_notice(
            node,
            Notice::DataHash {
                member: MemberId(node),
                revision,
                compact_revision: compacted,
                hash,
            },
        )
    }

    fn publish_notice(self, node: u64, notice: Notice) -> Self {
        let now = self.now();
        self.publish(Event::Noticed {
            node: node_name(node),
            observed_at: now,
            notice,
        })
    }

    /// Adds a successful call that kubeadm on `node` makes to the member on the node `target`.
    pub(super) fn calls_etcd(self, node: u64, method: &str, target: u64) -> Self {
        let call = KubeadmCall {
            method: method.into(),
            endpoint: format!("10.0.0.{target}:2379"),
            began: self.now(),
            ended: self.now(),
            status_code: Some(0),
            message: String::new(),
            disturbance: None,
        };
        self.publish(Event::EtcdCallProxied {
            node: node_name(node),
            call,
        })
    }

    pub(super) fn acknowledged_write(self, took_ms: u64) -> Self {
        self.ends_write(1, took_ms, CallOutcome::Ok)
    }

    pub(super) fn unanswered_write(self, took_ms: u64) -> Self {
        self.unanswered_write_to(1, took_ms)
    }

    pub(super) fn unanswered_write_to(self, node: u64, took_ms: u64) -> Self {
        self.ends_write(
            node,
            took_ms,
            CallOutcome::Unknown {
                reason: "late".into(),
            },
        )
    }

    pub(super) fn starts_task(self, index: usize) -> Self {
        let name = format!("task {index}");
        self.publish(Event::TaskStarted { index, name })
    }

    pub(super) fn verdict_with_leader_moved_by(
        self,
        task_index: usize,
        invariant: Invariant,
    ) -> Verdict {
        let setup = CaseSetup {
            tasks_that_move_leader: [task_index].into(),
            ..CaseSetup::default()
        };
        self.judge_with(&settings_with_only(invariant), setup).0
    }

    pub(super) fn gives_no_hash(self, node: u64) -> Self {
        let reason = "no answer in time".to_owned();
        self.publish_notice(node, Notice::NoDataHash { reason })
    }

    /// Adds a write of a test client that ends now, after `took_ms` milliseconds.
    fn ends_write(self, node: u64, took_ms: u64, outcome: CallOutcome) -> Self {
        let ended = self.now();
        let began = ended.before(Duration::from_millis(took_ms));

        let call = ClientCall {
            client: format!("writer cp-{node}"),
            node: node_name(node),
            kind: CallKind::Write,
            key: "k".into(),
            value: Some(1),
            began,
            ended,
            outcome,
            revision: 1,
        };
        self.publish(Event::ClientCallFinished { call })
    }

    /// Adds the event that a fault, which is on no particular node, has reached this status.
    pub(super) fn fault(self, status: FaultStatus) -> Self {
        let source = IntentSource::Fault {
            index: 1,
            id: "f".into(),
        };
        let intent = match status {
            FaultStatus::Healed => source.end(None),
            _ => source.begin(vec![node_name(2)], &[Harm::Disruption], self.now()),
        };
        self.publish(intent).publish(Event::FaultChanged {
            task_index: 1,
            id: "f".into(),
            node: String::new(),
            description: "cut".into(),
            status,
        })
    }

    /// Adds the end of the task with this name.
    pub(super) fn ends_task(self, task: &str, outcome: Outcome, counts_as_failure: bool) -> Self {
        self.publish(Event::TaskFinished {
            index: 1,
            name: task.into(),
            outcome,
            counts_as_failure,
            duration: Duration::ZERO,
        })
    }

    /// joinder finds the nodes that a command has created.
    pub(super) fn attached(kubernetes: &str, node_count: u8) -> Self {
        let mut events = Self::default().notices(WatchNotice::Attached {
            cluster: "one".into(),
            image: "node".into(),
            kubernetes: kubernetes.into(),
            existed: false,
        });
        for record in Self::new(node_count).entries {
            events = events.publish(record.event);
        }
        events
    }

    pub(super) fn notices(self, notice: WatchNotice) -> Self {
        self.publish(Event::Watched { notice })
    }

    pub(super) fn starts_unrecorded_kubeadm(self, node: u64, command: &str) -> Self {
        self.notices(WatchNotice::UnrecordedKubeadm {
            node: node_name(node),
            argv: vec!["kubeadm".into(), command.into()],
            began: None,
        })
    }

    pub(super) fn allows_learners(self, node: u64, limit: usize) -> Self {
        let notice = Notice::InitialCluster {
            entries: Vec::new(),
            name: None,
            max_learners: Some(limit),
        };
        self.publish_notice(node, notice)
    }

    /// A write of the key `own/cp-1/NUMBER` is acknowledged.
    pub(super) fn writes_unique_key(self, number: u64) -> Self {
        let mut events = self.acknowledged_write(1).wait_ms(1);
        if let Some(Event::ClientCallFinished { call }) =
            events.entries.last_mut().map(|last| &mut last.event)
        {
            call.key = format!("own/cp-1/{number}");
            call.value = Some(number);
        }
        events
    }

    pub(super) fn reads_back(self, first: u64, last: u64) -> Self {
        let read = FinalRead {
            began: self.now(),
            unique_keys: [("own/cp-1/".to_owned(), vec![(first, last)])].into(),
            registers: Vec::new(),
        };
        self.publish(Event::WritesReadBack { read })
    }

    pub(super) fn judge_watched(self, invariant: Invariant, is_enforced: bool) -> Judgement {
        let setup = CaseSetup {
            watch: Some(ClusterWatch {
                cluster: None,
                is_enforced,
                job: Some(JobKind::WrappedCommand),
                expects_cluster: false,
            }),
            ..CaseSetup::default()
        };
        self.first_judgement(&settings_with_only(invariant), setup)
    }

    pub(super) fn cleans_up(self, leftovers: &[&str]) -> Self {
        self.publish(Event::Cleaned {
            removed: vec!["container x".into()],
            leftovers: leftovers
                .iter()
                .map(|object| (*object).to_owned())
                .collect(),
        })
    }

    pub(super) fn verdict(self, invariant: Invariant) -> Verdict {
        self.judge(invariant).0
    }

    /// The verdict on one invariant, and its text.
    pub(super) fn judge(self, invariant: Invariant) -> (Verdict, String) {
        self.judge_with_max_learners(invariant, 1)
    }

    /// Replays the events with only this invariant enabled, for an etcd that allows `max_learners`
    /// learners. Returns the invariant's verdict and its text.
    pub(super) fn judge_with_max_learners(
        self,
        invariant: Invariant,
        max_learners: usize,
    ) -> (Verdict, String) {
        let setup = CaseSetup {
            max_learners,
            ..CaseSetup::default()
        };
        self.judge_with(&settings_with_only(invariant), setup)
    }

    /// The verdict if the workflow expects the join of this node to fail, and perhaps the invariant to be violated.
    pub(super) fn verdict_if_failure_is_expected(
        self,
        node: u64,
        invariant: Invariant,
        expects_violation: bool,
    ) -> Verdict {
        let settings = Invariants {
            violated: Vec::from_iter(expects_violation.then_some(invariant)),
            ..settings_with_only(invariant)
        };
        let mut events = self;
        let harm = [Harm::FailedKubeadm, Harm::UnstartedLearner];
        let source = IntentSource::Expectation { index: 1 };
        let intent = EventRecord {
            event: source.begin(vec![node_name(node)], &harm, events.entries[0].time),
            ..events.entries[0].clone()
        };
        events.entries.insert(0, intent);

        // The task ends with the join.
        let mut entries = events.entries.iter();
        if let Some(end) = entries.position(|it| matches!(it.event, Event::KubeadmFinished { .. }))
        {
            let end_of_intent = EventRecord {
                event: IntentSource::Expectation { index: 1 }.end(None),
                ..events.entries[end].clone()
            };
            events.entries.insert(end + 1, end_of_intent);
        }
        events.judge_with(&settings, CaseSetup::default()).0
    }

    fn judge_with(self, settings: &Invariants, setup: CaseSetup) -> (Verdict, String) {
        let judgement = self.first_judgement(settings, setup);
        (judgement.verdict, judgement.actual)
    }

    /// The upstream issue that its first violation names.
    pub(super) fn find_issue(self, invariant: Invariant) -> Option<String> {
        self.first_verdict(&settings_with_only(invariant), CaseSetup::default())
            .issue
    }

    fn first_judgement(self, settings: &Invariants, setup: CaseSetup) -> Judgement {
        self.first_verdict(settings, setup).judgement
    }

    fn first_verdict(self, settings: &Invariants, setup: CaseSetup) -> InvariantVerdict {
        let mut checker = InvariantChecker::new(settings, setup);

        let mut state = RunState::default();
        state.cluster.timeout_factor = self.patience;
        for record in &self.entries {
            state.apply(record);
            if let Some(violated) = checker.apply(record, &state.cluster).pop() {
                let incident = violated.finding().and_then(Finding::incident);
                if incident.is_some_and(|it| state.cluster.intents.find_cover(&it).is_some()) {
                    checker.resume(violated.invariant);
                    continue;
                }
                assert!(
                    !violated.judgement.evidence.is_empty(),
                    "a violation needs evidence"
                );
                return violated;
            }
        }

        checker.finish(&state.cluster).remove(0)
    }
}

/// Settings that turn off all invariants but this one.
fn settings_with_only(invariant: Invariant) -> Invariants {
    let others = Invariant::ALL
        .into_iter()
        .filter(|other| *other != invariant);
    Invariants {
        off: others.collect(),
        ..Invariants::default()
    }
}
