//! Seeded property tests: recorded joins are cut off by a timeout, with or without damage, on an idle or a starved machine.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::read_to_string;

use fastrand::Rng;
use flate2::read::GzDecoder;
use serde_json::{Value, json};

use super::Replay;
use crate::runner::conclusion::{Conclusion, InconclusivePolicy, ResultCode, decide_exit_code};
use crate::runner::damage::DamageReview;
use crate::runner::decision::{CaseResult, decide_case};

/// One for each seed. Each has two voters that answer while a later node joins.
const RUNS: [&str; 3] = ["join-five", "join-serial", "join-five"];
const TIMEOUTS: [&str; 2] = [
    "error execution phase etcd-join: context deadline exceeded",
    "error execution phase etcd-join: timeout waiting for etcd cluster to be available",
];
const POLICIES: [InconclusivePolicy; 3] = [
    InconclusivePolicy::Report,
    InconclusivePolicy::CountAsPassed,
    InconclusivePolicy::CountAsFailed,
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Harm {
    LostWrites,
    MembersDisagree,
    SecondCluster,
    UnstartedVoter,
    LostMember,
}

const HARMS: [Harm; 5] = [
    Harm::LostWrites,
    Harm::MembersDisagree,
    Harm::SecondCluster,
    Harm::UnstartedVoter,
    Harm::LostMember,
];

#[derive(Clone)]
struct Record(Vec<Value>);

impl Record {
    fn read(name: &str) -> Self {
        Self::read_file(&format!("tests/data/runs/{name}.jsonl.gz"))
    }

    fn read_file(path: &str) -> Self {
        let file = File::open(path).expect("opened");
        let text = read_to_string(GzDecoder::new(file)).expect("read");
        let events = text.lines().map(serde_json::from_str);
        Self(events.collect::<Result<_, _>>().expect("events"))
    }

    /// Ends the record when a learner is announced to two voters or more.
    fn cut_during_a_join(&mut self, rng: &mut Rng) {
        let positions = (0..self.0.len()).filter(|i| self.0[*i]["moment"] == "announced");
        let later_ones: Vec<usize> = positions.skip(1).collect();
        self.0.truncate(rng.choice(later_ones).expect("a join") + 1);
    }

    fn last(&self, kind: &str) -> Value {
        let event = self.0.iter().rfind(|event| event["type"] == kind);
        event.expect(kind).clone()
    }

    fn now(&self) -> Value {
        stamp_of(self.0.last().expect("an event"))
    }

    fn push(&mut self, millis_later: u64, mut event: Value) {
        let now = self.now();
        event["seq"] = json!(self.0.len() + 1);
        event["mono_ns"] = json!(now["mono_ns"].as_u64().expect("ns") + millis_later * 1_000_000);
        event["wall"] = now["wall"].clone();
        self.0.push(event);
    }

    /// The newest sample of each started member, as it is once all know the newest member list.
    fn voter_samples(&self) -> Vec<Value> {
        let mut samples = BTreeMap::new();
        let mut members = &Value::Null;
        for event in &self.0 {
            let sample = &event["sample"];
            if sample["status"].is_object() {
                samples.insert(event["node"].to_string(), event.clone());
            }
            if sample["members"].is_array() {
                members = &sample["members"];
            }
        }

        let mut samples: Vec<Value> = samples.into_values().collect();
        for event in &mut samples {
            event["sample"]["members"] = members.clone();
            event["sample"]["status"]["learner"] = json!(false);
        }
        samples
    }

    fn running_kubeadms(&self) -> Vec<Value> {
        let mut running = BTreeMap::new();
        for event in &self.0 {
            let key = format!("{} {}", event["node"], event["pid"]);
            if event["type"] == "kubeadm-started" {
                running.insert(key, event.clone());
            } else if event["type"] == "kubeadm-finished" {
                running.remove(&key);
            }
        }
        running.into_values().collect()
    }

    fn finish_kubeadm(&mut self, started: &Value, error: Option<&str>) {
        let finished = json!({
            "type": "kubeadm-finished", "node": started["node"], "pid": started["pid"], "code": i32::from(error.is_some()),
            "phase": "etcd", "error": error, "took": {"secs": 1, "nanos": 0},
        });
        self.push(1, finished);
    }

    /// Changes the voters' next samples, and adds the events that belong to the harm.
    fn do_harm(&mut self, harm: Harm, samples: &mut Vec<Value>) {
        match harm {
            Harm::LostWrites => {}
            Harm::SecondCluster => samples[1]["sample"]["status"]["cluster"] = json!("1"),
            Harm::MembersDisagree => {
                members_of(&mut samples[1]).retain(|member| member["learner"] == false);
            }
            Harm::UnstartedVoter => {
                for member in samples.iter_mut().flat_map(members_of) {
                    member["learner"] = json!(false);
                }
                let mut promotion = self.last("member");
                promotion["moment"] = json!("promoted");
                self.push(1, promotion);
            }
            Harm::LostMember => {
                let node = &samples.remove(1)["node"];
                let reset = json!({"type": "kubeadm-started", "node": node, "pid": 9999, "argv": ["kubeadm", "reset", "-f"]});
                self.push(1, reset.clone());
                self.finish_kubeadm(&reset, None);
            }
        }
    }

    fn starve_since(&mut self, began: &Value) {
        let event = json!({"type": "machine-starved", "began": began, "runnable": 40, "cpus": 2});
        self.push(0, event);
    }

    /// Samples the voters for four seconds.
    fn sample(&mut self, samples: &mut [Value], is_starved: bool) {
        for raft_index in 100_000..100_010 {
            let began = self.now();
            for event in &mut *samples {
                event["sample"]["seen"] = self.now();
                event["sample"]["status"]["index"] = json!(raft_index);
                self.push(1, event.clone());
            }
            self.push(400, json!({"type": "note", "text": "waiting"}));
            if is_starved {
                self.starve_since(&began);
            }
        }
    }

    /// Lets all running joins time out, which ends their task and the case.
    fn time_out(&mut self, error: &str, members: &Value, has_lost_writes: bool) {
        let mut failures = Vec::new();
        for started in self.running_kubeadms() {
            self.finish_kubeadm(&started, Some(error));
            failures.push(json!({"node": started["node"], "reason": error, "is_timeout": true}));
        }

        let task = self.last("task-started");
        let outcome = json!({"is": "failed", "reason": error});
        let now = self.now();
        let mut evidence = vec![
            json!({"found": "step", "outcome": outcome, "failed_joins": failures.len(), "failures": failures,
                   "kubernetes": "v1.36.3", "began": stamp_of(&task), "ended": now}),
            json!({"found": "members", "members": {"Ok": members}}),
            json!({"found": "window", "only": null, "to": now}),
        ];
        if has_lost_writes {
            let nothing = json!({"began": now, "own": {}, "registers": []});
            evidence.push(json!({"found": "kept", "kept": {"Ok": nothing}}));
        }
        for mut event in evidence {
            event["type"] = json!("evidence");
            event["index"] = task["index"].clone();
            self.push(1, event);
        }

        let took = json!({"secs": 1, "nanos": 0});
        self.push(1, json!({"type": "task-finished", "index": task["index"], "name": task["name"], "outcome": outcome, "counts": true, "took": took}));
        self.push(1, json!({"type": "case-finished", "index": 1, "failed": task["name"], "undecided": false, "left": false, "took": took}));
    }

    fn with_timed_out_join(mut self, harm: Option<Harm>, is_starved: bool, rng: &mut Rng) -> Self {
        self.cut_during_a_join(rng);
        let mut samples = self.voter_samples();
        if let Some(harm) = harm {
            self.do_harm(harm, &mut samples);
        }
        if is_starved {
            self.starve_since(&stamp_of(&self.0[0]));
        }

        self.sample(&mut samples, is_starved);
        let error = TIMEOUTS[rng.usize(..TIMEOUTS.len())];
        let members = &samples[0]["sample"]["members"];
        self.time_out(error, members, harm == Some(Harm::LostWrites));
        self
    }

    /// Ends the record after its joins with a third task, in which the last voter is reset and stays in the member list.
    fn with_reset_in(mut self, task: Value, error: Option<&str>, reset_nodes: usize) -> Self {
        let join_end = self
            .0
            .iter()
            .position(|event| event["type"] == "task-finished" && event["index"] == 2);
        self.0.truncate(join_end.expect("a join") + 1);
        self.0[1]["plan"]["workflow"]["tasks"][2] = task;
        self.push(
            1,
            json!({"type": "task-started", "index": 3, "name": "third"}),
        );
        let began = self.now();

        let mut samples = self.voter_samples();
        for _ in 0..reset_nodes {
            let node = &samples.pop().expect("a voter")["node"];
            let reset = json!({"type": "kubeadm-started", "node": node, "pid": 9999, "argv": ["kubeadm", "reset", "-f"]});
            self.push(1, reset.clone());
            self.finish_kubeadm(&reset, None);
            self.sample(&mut samples, false);
        }

        let outcome = error.map_or(
            json!({"is": "passed"}),
            |reason| json!({"is": "failed", "reason": reason}),
        );
        let took = json!({"secs": 1, "nanos": 0});
        self.push(1, json!({"type": "evidence", "index": 3, "found": "step", "outcome": outcome, "kubernetes": "v1.36.3", "began": began, "ended": self.now()}));
        self.push(1, json!({"type": "task-finished", "index": 3, "name": "third", "outcome": outcome, "counts": false, "took": took}));
        self.push(1, json!({"type": "case-finished", "index": 1, "failed": null, "undecided": false, "left": false, "took": took}));
        self
    }

    fn judge(self) -> CaseResult {
        self.decide().0
    }

    fn decide(self) -> (CaseResult, DamageReview) {
        let mut replay = Replay::default();
        for event in self.0 {
            replay.apply(&serde_json::from_value(event).expect("an event"));
        }
        let case = replay.case.expect("a case");
        let decision = decide_case(&case.plan, &case.facts);
        (decision.result, decision.damage)
    }
}

fn stamp_of(event: &Value) -> Value {
    json!({"mono_ns": event["mono_ns"], "wall": event["wall"]})
}

fn members_of(event: &mut Value) -> &mut Vec<Value> {
    event["sample"]["members"].as_array_mut().expect("a list")
}

#[test]
fn with_damage_no_load_budget_or_policy_changes_the_failure() {
    let mut excused = Vec::new();
    for (seed, name) in (0..).zip(RUNS) {
        let record = Record::read(name);
        let mut rng = Rng::with_seed(seed);

        let on_idle_machine = (HARMS[rng.usize(..HARMS.len())], false);
        let on_starved_machine = HARMS.map(|harm| (harm, true));
        for (harm, is_starved) in on_starved_machine.into_iter().chain([on_idle_machine]) {
            let edited = record
                .clone()
                .with_timed_out_join(Some(harm), is_starved, &mut rng);
            let result = edited.judge();

            for policy in POLICIES {
                for rest_of_budget in [None, Some(Conclusion::NotAttempted)] {
                    let code = decide_exit_code(result.conclusions().chain(rest_of_budget), policy);
                    if code != ResultCode::Failed {
                        excused.push(format!("{name}, {harm:?}, starved: {is_starved}"));
                    }
                }
            }
        }
    }

    excused.dedup();
    assert!(excused.is_empty(), "{excused:#?}");
}

#[test]
fn a_plain_timeout_is_inconclusive_only_on_a_starved_machine() {
    for (seed, name) in (0..).zip(RUNS) {
        let record = Record::read(name);

        for (is_starved, expected) in [
            (true, ResultCode::Inconclusive),
            (false, ResultCode::Failed),
        ] {
            let edited =
                record
                    .clone()
                    .with_timed_out_join(None, is_starved, &mut Rng::with_seed(seed));
            let result = edited.judge();

            let code = decide_exit_code(result.conclusions(), InconclusivePolicy::Report);
            assert_eq!(code, expected, "{name}: {result:?}");
        }
    }
}

#[test]
fn starvation_does_not_explain_a_wrong_result() {
    for name in [
        "breaks-leader",
        "breaks-lost-writes",
        "breaks-stale-reads",
        "breaks-order",
    ] {
        let Record(events) = Record::read(name);
        let mut starved = Record(events[..2].to_vec());
        for event in &events[2..] {
            if event["type"] == "evidence" {
                let period = starved
                    .0
                    .iter()
                    .rfind(|event| event["type"] == "machine-starved");
                starved.starve_since(&stamp_of(period.unwrap_or(&events[0])));
            }
            starved.0.push(event.clone());
        }

        assert!(starved.judge().first_failure.is_some(), "{name}");
    }
}

#[test]
fn an_installer_that_succeeds_fails_by_its_damage_unless_it_has_reset_the_whole_cluster() {
    let installer = json!({"name": "third", "install": {"cmd": "./scale-down.sh"}});

    for (reset_nodes, failure) in [
        (1, Some("damage-lost-member")),
        (2, Some("damage-lost-member")),
        (3, None),
    ] {
        let record =
            Record::read("join-serial").with_reset_in(installer.clone(), None, reset_nodes);

        assert_eq!(
            record.judge().first_failure.as_deref(),
            failure,
            "{reset_nodes}"
        );
    }
}

#[test]
fn a_known_bug_excuses_only_the_damage_that_it_names() {
    let script = json!({"name": "third", "exec": {"nodes": "cp1", "script": "./check-backup.sh"}});
    let record =
        Record::read("join-serial").with_reset_in(script, Some("the backup is damaged"), 1);

    for (damage, is_excused, has_warning) in [
        (json!(["lost-member"]), true, false),
        (json!(["unstarted-voter", "lost-writes"]), false, false),
        (json!([]), false, false),
        (Value::Null, true, true),
    ] {
        let mut fails = json!({"step": "third", "error": "the backup is damaged"});
        if !damage.is_null() {
            fails["damage"] = damage.clone();
        }
        let mut edited = record.clone();
        edited.0[1]["plan"]["workflow"]["knownBad"] =
            json!([{"issue": "x/y#1", "kubeadm": {"1.36": ">=1.36.0"}, "fails": fails}]);

        let (result, review) = edited.decide();

        assert_eq!(result.first_failure.is_none(), is_excused, "{damage}");
        let names_key = |warning: &String| warning.contains("`damage: [lost-member]`");
        assert_eq!(
            review.warnings.iter().any(names_key),
            has_warning,
            "{damage}"
        );
    }
}

/// A violation of `learner-first` has ended this join before its voter could start.
#[test]
fn what_fail_fast_has_interrupted_is_no_damage() {
    let (result, review) = Record::read_file("tests/data/accounts/learner-first.jsonl.gz").decide();

    assert_eq!(result.first_failure.as_deref(), Some("learner-first"));
    assert_eq!(review.unexpected, []);
}

#[test]
fn a_split_is_known_only_if_the_bug_names_it() {
    let record = Record::read_file("tests/data/split-with-same-id.jsonl.gz");

    for (damage, failure) in [
        ("second-cluster", None),
        ("lost-member", Some("I1 one-cluster")),
    ] {
        let fails = json!({"step": "check", "damage": [damage]});
        let mut edited = record.clone();
        edited.0[1]["plan"]["workflow"]["knownBad"] =
            json!([{"issue": "x/y#1", "kubeadm": {"1.36": ">=1.36.0"}, "fails": fails}]);

        assert_eq!(edited.judge().first_failure.as_deref(), failure);
    }
}
