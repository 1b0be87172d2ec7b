//! Seeded property tests: in recorded joins, a sampler or a client falls silent, or a member's history restarts.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::read_to_string;
use std::time::Duration;

use fastrand::Rng;
use flate2::read::GzDecoder;
use serde_json::json;

use super::Replay;
use super::record_fixture::REPOSITORY;
use joinder_checks::judge::TaskFacts;
use joinder_model::event::{Event, EventRecord, MemberMilestone, NodeChange, Verdict};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// In each, the second task joins two control planes.
const RUNS: [&str; 3] = ["runs/join-parallel", "runs/join-serial", "readme-run"];
const JOIN_TASK: usize = 2;
const MIN_SILENCE: Duration = Duration::from_secs(12);

const NEED_SAMPLER: [&str; 9] = [
    "one-cluster",
    "same-list",
    "started",
    "write-gap",
    "data-equal",
    "one-leader",
    "no-alarm",
    "stable-leader",
    "leader",
];
const NEED_WRITER: [&str; 4] = ["write-gap", "lostWrites", "staleReads", "failedCalls etcd"];
const NEED_READER: [&str; 2] = ["staleReads", "failedCalls etcd"];
const NEED_API_WRITER: [&str; 2] = ["failedCalls throughApi", "writeGap throughApi"];

#[derive(Clone)]
struct Record(Vec<EventRecord>);

/// A node, and a time during the join in which it is a voter next to another one.
#[derive(Debug)]
struct Victim {
    node: String,
    time: TimeRange,
}

impl Record {
    fn read(name: &str) -> Self {
        let file = File::open(format!("{REPOSITORY}/tests/data/{name}.jsonl.gz")).expect("opened");
        let text = read_to_string(GzDecoder::new(file)).expect("read");
        let events = text.lines().map(serde_json::from_str);
        Self(events.collect::<Result<_, _>>().expect("events"))
    }

    /// Gives the join the expectations that the recorded workflows lack.
    fn with_more_expectations(mut self) -> Self {
        for record in &mut self.0 {
            if let Event::CaseStarted { plan, .. } = &mut record.event {
                // Without this, an old record's missing evidence counts as not applicable.
                plan.requires_evidence = true;

                let expect = &mut plan.workflow["tasks"][JOIN_TASK - 1]["expect"];
                expect["leader"] = json!({"changes": {"max": 5}});
                expect["failedCalls"] = json!({"etcd": {"max": 500}, "throughApi": {"max": 500}});
                expect["writeGap"]["throughApi"] = json!({"max": "10s"});
            }
        }
        self
    }

    fn choose_victim(&self, rng: &mut Rng) -> Victim {
        let promotions: Vec<(&String, Stamp)> = self
            .0
            .iter()
            .filter_map(|record| match &record.event {
                Event::MemberMilestone {
                    name,
                    milestone: MemberMilestone::Promoted,
                    ..
                } => Some((name, record.time)),
                _ => None,
            })
            .collect();
        let step_end = self.0.iter().find(
            |record| matches!(record.event, Event::Evidence { task_index, .. } if task_index == JOIN_TASK),
        );
        let latest_start = step_end.expect("a join").time.before(MIN_SILENCE);

        let (second_voter, promoted) = promotions[0];
        let node = if rng.bool() {
            second_voter.clone()
        } else {
            let (prefix, _number) = second_voter.rsplit_once('-').expect("a number");
            format!("{prefix}-1")
        };

        let start = promoted.after(latest_start.since(promoted).mul_f64(rng.f64()));
        let length = if rng.bool() {
            MIN_SILENCE
        } else {
            Duration::from_hours(1)
        };
        Victim {
            node,
            time: TimeRange::new(start, start.after(length)),
        }
    }

    fn without(mut self, time: TimeRange, is_dropped: impl Fn(&Event) -> bool) -> Self {
        self.0
            .retain(|record| !(time.contains(record.time) && is_dropped(&record.event)));
        self
    }

    fn insert(&mut self, time: Stamp, event: Event) {
        let position = self.0.partition_point(|record| record.time < time);
        if position < self.0.len() {
            let seq = self.0[position].seq;
            self.0.insert(position, EventRecord { seq, time, event });
        }
    }

    /// From then on, the member leads an empty cluster with the old IDs.
    fn restart_history(&mut self, victim: &Victim) {
        let mut raft_index = 0;
        for record in &mut self.0 {
            if let Event::EtcdSampled { node, sample } = &mut record.event
                && *node == victim.node
                && victim.time.contains(record.time)
                && let (Some(status), Some(members)) = (&mut sample.status, &mut sample.members)
            {
                raft_index += 5;
                status.raft_index = raft_index;
                status.leader = Some(status.id);
                members.retain(|member| member.id == status.id);
            }
        }
    }

    /// Today's verdicts, by the names of their checks.
    fn judge(&self) -> BTreeMap<String, Verdict> {
        let mut replay = Replay::default();
        for record in &self.0 {
            replay.apply(record);
        }

        let case = replay.case.expect("a case");
        let at_end = case.judge.decide_case(&replay.state.cluster).case_verdicts;
        let of_tasks = case
            .judge
            .facts
            .tasks
            .iter()
            .flat_map(TaskFacts::judgements);
        of_tasks
            .chain(&case.replayed_verdicts)
            .chain(&at_end)
            .map(|judgement| (judgement.name.to_string(), judgement.verdict))
            .collect()
    }
}

fn is_sample_of(event: &Event, wanted: &str) -> bool {
    matches!(event, Event::EtcdSampled { node, .. } if node == wanted)
}

fn is_call_of(event: &Event, client: &str) -> bool {
    matches!(event, Event::ClientCallFinished { call } if call.client == client)
}

fn seeded_records() -> impl Iterator<Item = (&'static str, Record, Rng)> {
    (0..).zip(RUNS).map(|(seed, name)| {
        let record = Record::read(name).with_more_expectations();
        (name, record, Rng::with_seed(seed))
    })
}

#[test]
fn a_check_does_not_hold_for_a_time_in_which_its_sampler_or_client_was_silent() {
    let mut claims = Vec::new();
    for (name, record, mut rng) in seeded_records() {
        let undisturbed = record.judge();

        for (reporter, checks) in [
            ("sampler", &NEED_SAMPLER[..]),
            ("writer", &NEED_WRITER),
            ("reader", &NEED_READER),
            ("api-writer", &NEED_API_WRITER),
        ] {
            let victim = record.choose_victim(&mut rng);
            let is_silenced = |event: &Event| match reporter {
                "sampler" => is_sample_of(event, &victim.node),
                "api-writer" => is_call_of(event, reporter),
                _ => is_call_of(event, &format!("{reporter} {}", victim.node)),
            };
            let verdicts = record.clone().without(victim.time, is_silenced).judge();

            for &check in checks {
                assert_eq!(undisturbed[check], Verdict::Pass, "{name}: {check}");
                if verdicts[check] != Verdict::Inconclusive {
                    let verdict = verdicts[check];
                    claims.push(format!(
                        "{name}, {reporter}, {victim:?}: {check} {verdict:?}"
                    ));
                }
            }
        }
    }

    assert!(claims.is_empty(), "{claims:#?}");
}

#[test]
fn a_node_that_the_workflow_has_stopped_makes_no_check_of_etcd_inconclusive() {
    for (name, record, mut rng) in seeded_records() {
        let Victim { node, time } = record.choose_victim(&mut rng);
        let mut edited = record.without(time, |event| {
            is_sample_of(event, &node)
                || is_call_of(event, &format!("writer {node}"))
                || is_call_of(event, &format!("reader {node}"))
        });
        for (time, change) in [
            (time.start, NodeChange::EtcdStopped { began: time.start }),
            (time.end, NodeChange::EtcdStarted),
        ] {
            let node = node.clone();
            edited.insert(time, Event::NodeChanged { node, change });
        }

        let verdicts = edited.judge();

        for check in NEED_SAMPLER.into_iter().chain(["failedCalls etcd"]) {
            assert_eq!(verdicts[check], Verdict::Pass, "{name}, {node}: {check}");
        }
    }
}

#[track_caller]
fn assert_is_split(verdicts: &BTreeMap<String, Verdict>) {
    assert_eq!(verdicts["one-cluster"], Verdict::Fail, "{verdicts:#?}");
    for check in ["same-list", "data-equal", "one-leader"] {
        assert_ne!(verdicts[check], Verdict::Pass, "{check}");
    }
}

#[test]
fn a_member_whose_history_restarts_splits_the_cluster() {
    for (_name, mut record, mut rng) in seeded_records() {
        let victim = record.choose_victim(&mut rng);

        record.restart_history(&victim);

        assert_is_split(&record.judge());
    }
}

/// joinder 0.6.0 recorded that all invariants held.
#[test]
fn a_first_member_that_has_really_lost_its_data_splits_the_cluster() {
    assert_is_split(&Record::read("split-with-same-id").judge());
}
