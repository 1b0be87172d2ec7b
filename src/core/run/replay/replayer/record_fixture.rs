//! Edits recorded runs: cuts them off, injects harm, and adds tasks.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::read_to_string;
use std::path::Path;

use fastrand::Rng;
use flate2::read::GzDecoder;
use serde_json::{Value, json};

use super::Replay;
use joinder_checks::judge::{CaseResult, Decision};
use joinder_model::event::{Harm, Judgement};

const TIMEOUTS: [&str; 2] = [
    "error execution phase etcd-join: context deadline exceeded",
    "error execution phase etcd-join: timeout waiting for etcd cluster to be available",
];

pub(super) const REPOSITORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../..");

#[derive(Clone)]
pub(super) struct Record(pub(super) Vec<Value>);

impl Record {
    pub(super) fn read(name: &str) -> Self {
        Self::read_file(&format!("tests/data/runs/{name}.jsonl.gz"))
    }

    pub(super) fn read_file(path: &str) -> Self {
        let file = File::open(Path::new(REPOSITORY).join(path)).expect("opened");
        let text = read_to_string(GzDecoder::new(file)).expect("read");
        let events = text.lines().map(serde_json::from_str);
        Self(events.collect::<Result<_, _>>().expect("events"))
    }

    /// Ends the record when a learner is announced to two voters or more.
    pub(super) fn cut_during_a_join(&mut self, rng: &mut Rng) {
        let positions = (0..self.0.len()).filter(|i| self.0[*i]["moment"] == "announced");
        let later_ones: Vec<usize> = positions.skip(1).collect();
        self.0.truncate(rng.choice(later_ones).expect("a join") + 1);
    }

    pub(super) fn last(&self, kind: &str) -> Value {
        let event = self.0.iter().rfind(|event| event["type"] == kind);
        event.expect(kind).clone()
    }

    pub(super) fn now(&self) -> Value {
        stamp_of(self.0.last().expect("an event"))
    }

    pub(super) fn push(&mut self, millis_later: u64, mut event: Value) {
        let now = self.now();
        event["seq"] = json!(self.0.len() + 1);
        event["mono_ns"] = json!(now["mono_ns"].as_u64().expect("ns") + millis_later * 1_000_000);
        event["wall"] = now["wall"].clone();
        self.0.push(event);
    }

    /// The newest sample of each started member, as it is once all know the newest member list.
    pub(super) fn voter_samples(&self) -> Vec<Value> {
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

    pub(super) fn running_kubeadms(&self) -> Vec<Value> {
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

    pub(super) fn finish_kubeadm(&mut self, started: &Value, error: Option<&str>) {
        let finished = json!({
            "type": "kubeadm-finished", "node": started["node"], "pid": started["pid"], "code": i32::from(error.is_some()),
            "phase": "etcd", "error": error, "took": {"secs": 1, "nanos": 0},
        });
        self.push(1, finished);
    }

    /// Changes the voters' next samples, and adds the events that belong to the harm.
    pub(super) fn do_harm(&mut self, harm: Harm, samples: &mut Vec<Value>) {
        match harm {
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
            // Samples show no other harm.
            _ => {}
        }
    }

    pub(super) fn starve_since(&mut self, began: &Value) {
        let event = json!({"type": "machine-starved", "began": began, "runnable": 40, "cpus": 2});
        self.push(0, event);
    }

    /// Samples the voters for four seconds.
    pub(super) fn sample(&mut self, samples: &mut [Value], is_starved: bool) {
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
    pub(super) fn time_out(&mut self, error: &str, members: &Value, has_lost_writes: bool) {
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

    pub(super) fn with_timed_out_join(
        mut self,
        harm: Option<Harm>,
        is_starved: bool,
        rng: &mut Rng,
    ) -> Self {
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
    pub(super) fn with_reset_in(
        mut self,
        task: Value,
        error: Option<&str>,
        reset_nodes: usize,
    ) -> Self {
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

    pub(super) fn judge(self) -> CaseResult {
        self.decide().result
    }

    pub(super) fn decide(self) -> Decision {
        self.decide_with_verdicts().0
    }

    /// Also returns the verdicts that have not waited for the end.
    pub(super) fn decide_with_verdicts(self) -> (Decision, Vec<Judgement>) {
        let mut replay = Replay::default();
        for event in self.0 {
            replay.apply(&serde_json::from_value(event).expect("an event"));
        }
        let case = replay.case.expect("a case");
        let decision = case.judge.decide_case(&replay.state.cluster);
        (decision, case.replayed_verdicts)
    }
}

pub(super) fn stamp_of(event: &Value) -> Value {
    json!({"mono_ns": event["mono_ns"], "wall": event["wall"]})
}

fn members_of(event: &mut Value) -> &mut Vec<Value> {
    event["sample"]["members"].as_array_mut().expect("a list")
}
