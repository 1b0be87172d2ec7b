//! Seeded property tests: harm in a recorded run is only excused by a declaration of its kind, its node and its time.

use fastrand::Rng;
use serde_json::{Value, json};

use super::record_fixture::{Record, stamp_of};
use joinder_model::event::Harm;

const RUNS: [&str; 2] = ["join-serial", "join-parallel"];
/// Those that can be done to a cluster whose joins are over.
const HARMS: [Harm; 6] = [
    Harm::LostWrites,
    Harm::MembersDisagree,
    Harm::SecondCluster,
    Harm::LostMember,
    Harm::Crash,
    Harm::Alarm,
];
const VICTIM: &str = "cp3";
const BYSTANDER: &str = "cp2";

/// A task in the edited workflow.
#[derive(Clone)]
struct EditedTask {
    keys: Value,
    /// The other tasks of its group, if it is in one.
    siblings: Vec<Value>,
    harm: Option<Harm>,
}

/// What the run has after its joins.
struct Scenario {
    after_joins: Record,
}

/// Tasks that declare nothing, although they look as if they might do harm.
fn draw_undeclared_task(rng: &mut Rng) -> Value {
    let tasks = [
        json!({"exec": {"nodes": "first", "command": ["crictl", "ps"]}}),
        json!({"exec": {"nodes": VICTIM, "script": "kubeadm reset -f; etcdctl del --prefix /"}}),
        json!({"exec": {"nodes": "first", "command": ["kubectl", "get", "pod", "nosuch"], "exitCode": 1}}),
        json!({"exec": {"nodes": VICTIM, "command": ["false"]}, "ignoreError": true}),
        json!({"cmd": "./job.sh", "args": ["do", "kubeadm-reset"]}),
        json!({"wait": {"time": "1s"}}),
    ];
    rng.choice(tasks).expect("a task")
}

fn declare(mut task: Value, nodes: &str, harm: &[Harm]) -> Value {
    task["breaks"] = json!({"nodes": nodes, "harm": harm});
    task
}

impl EditedTask {
    fn new(keys: Value, harm: Option<Harm>) -> Self {
        Self {
            keys,
            siblings: Vec::new(),
            harm,
        }
    }

    fn to_json(&self, position: usize) -> Value {
        let mut tasks = [std::slice::from_ref(&self.keys), &self.siblings].concat();
        for (number, task) in tasks.iter_mut().enumerate() {
            task["name"] = json!(format!("task {position}.{number}"));
        }
        if self.siblings.is_empty() {
            return tasks.remove(0);
        }
        json!({"name": format!("group {position}"), "group": {"tasks": tasks}})
    }

    fn count_indexes(&self) -> usize {
        match self.siblings.len() {
            0 => 1,
            siblings => siblings + 2,
        }
    }
}

impl Scenario {
    fn new(run: &str) -> Self {
        let mut record = Record::read(run);
        let mut events = record.0.iter();
        let end = events.position(|event| event["type"] == "task-finished" && event["index"] == 2);
        record.0.truncate(end.expect("a join") + 1);
        record.0[1]["plan"]["has_intents"] = json!(true);
        // Usage says nothing about harm, and is most of the record.
        record.0.retain(|event| event["type"] != "used");
        Self {
            after_joins: record,
        }
    }

    /// Returns the first failure, and the advice of the verdicts.
    fn judge(&self, tasks: &[EditedTask]) -> (Option<String>, String) {
        let mut record = self.after_joins.clone();
        let planned = record.0[1]["plan"]["workflow"]["tasks"].as_array_mut();
        let planned = planned.expect("tasks");
        planned.truncate(2);
        planned.extend(tasks.iter().enumerate().map(|(at, task)| task.to_json(at)));

        let mut next_index = 3;
        for task in tasks {
            let indexes = next_index..next_index + task.count_indexes();
            next_index = indexes.end;
            record.run_task(indexes, task.harm);
        }

        let (decision, earlier_verdicts) = record.decide_with_verdicts();
        let verdicts = earlier_verdicts.iter().chain(&decision.case_verdicts);
        let advice: Vec<String> = verdicts.flat_map(|it| it.advice.clone()).collect();
        (decision.result.first_failure, advice.join("\n"))
    }
}

impl Record {
    /// The harm is over when the task ends, as far as it can be. Then the cluster works for longer than any tolerance.
    fn run_task(&mut self, indexes: std::ops::Range<usize>, harm: Option<Harm>) {
        let began = self.now();
        for index in indexes.clone() {
            self.push(
                1,
                json!({"type": "task-started", "index": index, "name": ""}),
            );
        }

        let mut healthy = self.voter_samples();
        healthy.retain(|sample| !self.was_reset(&sample["node"]));
        let mut samples = healthy.clone();
        self.write_on_each(&samples);
        if let Some(harm) = harm {
            self.harm_victim(harm, &mut samples);
        }
        self.sample(&mut samples, false);

        let took = json!({"secs": 1, "nanos": 0});
        let passed = json!({"is": "passed"});
        for index in indexes.rev() {
            self.push(1, json!({"type": "evidence", "index": index, "found": "step", "outcome": passed, "began": began, "ended": self.now()}));
            self.push(1, json!({"type": "task-finished", "index": index, "name": "", "outcome": passed, "counts": false, "took": took}));
        }

        healthy.truncate(samples.len());
        for _ in 0..2 {
            self.sample(&mut healthy, false);
            self.write_on_each(&healthy);
        }
    }

    fn was_reset(&self, node: &Value) -> bool {
        let mut events = self.0.iter();
        events.any(|event| event["node"] == *node && event["argv"][1] == "reset")
    }

    fn write_on_each(&mut self, samples: &[Value]) {
        for sample in samples {
            let now = self.now();
            let node = sample["node"].as_str().expect("a name");
            let call = json!({
                "client": format!("writer {node}"), "node": node, "op": "write", "key": "register/0", "value": 1,
                "began": now, "ended": now, "end": {"is": "ok"}, "revision": 1,
            });
            self.push(1, json!({"type": "called", "call": call}));
        }
    }

    fn harm_victim(&mut self, harm: Harm, samples: &mut Vec<Value>) {
        let victim = samples.last_mut().expect("a voter");
        let node = victim["node"].clone();
        match harm {
            Harm::Crash => {
                let end = json!({"is": "out-of-memory"});
                self.push(1, json!({"type": "noticed", "node": node, "seen": self.now(), "notice": "etcd-ended", "end": end}));
            }
            Harm::Alarm => {
                victim["sample"]["status"]["errors"] = json!(["memberID:1 alarm:NOSPACE"]);
            }
            Harm::SecondCluster => victim["sample"]["status"]["cluster"] = json!("1"),
            Harm::MembersDisagree => victim["sample"]["members"][0]["name"] = json!("other"),
            Harm::LostMember => {
                let reset = json!({"type": "kubeadm-started", "node": node, "pid": 9999, "argv": ["kubeadm", "reset", "-f"]});
                self.push(1, reset.clone());
                self.finish_kubeadm(&reset, None);
                samples.pop();
            }
            _ => self.lose_write_of(&node),
        }
    }

    fn lose_write_of(&mut self, node: &Value) {
        let node = node.as_str().expect("a name");
        let now = self.now();
        let call = json!({
            "client": format!("writer {node}"), "node": node, "op": "write", "key": format!("own/{node}/999999"), "value": 1,
            "began": now, "ended": now, "end": {"is": "ok"}, "revision": 1,
        });
        self.push(1, json!({"type": "called", "call": call}));
        self.push(1, json!({"type": "note", "text": "it is gone"}));

        let mut kept = json!({});
        for sample in self.voter_samples() {
            kept[format!("own/{}/", sample["node"].as_str().expect("a name"))] =
                json!([[0, 999_998]]);
        }
        let began = stamp_of(self.0.last().expect("an event"));
        let read = json!({"began": began, "own": kept, "registers": []});
        self.push(1, json!({"type": "writes-read-back", "read": read}));
    }
}

/// Calls `check` for each kind of harm, with a drawn task that does it.
fn for_each_harm(check: impl Fn(&Scenario, Harm, Value, &mut Rng) + Sync) {
    std::thread::scope(|threads| {
        for (seed, run) in (0..).zip(RUNS) {
            let check = &check;
            threads.spawn(move || {
                let (scenario, mut rng) = (Scenario::new(run), Rng::with_seed(seed));
                for harm in HARMS {
                    let task = draw_undeclared_task(&mut rng);
                    check(&scenario, harm, task, &mut rng);
                }
            });
        }
    });
}

#[test]
fn a_task_that_declares_nothing_never_turns_a_failure_into_a_pass() {
    for_each_harm(|scenario, harm, task, rng| {
        let mut tasks = vec![EditedTask::new(task, Some(harm))];
        assert!(scenario.judge(&tasks).0.is_some(), "{harm:?}");

        tasks[0].siblings.push(draw_undeclared_task(rng));
        tasks.insert(0, EditedTask::new(draw_undeclared_task(rng), None));
        tasks.push(EditedTask::new(draw_undeclared_task(rng), None));
        assert!(scenario.judge(&tasks).0.is_some(), "{harm:?}");
    });
}

#[test]
fn a_declaration_for_another_node_kind_or_time_excuses_nothing() {
    for_each_harm(|scenario, harm, task, rng| {
        let other_kinds: Vec<Harm> = HARMS.into_iter().filter(|kind| *kind != harm).collect();
        let elsewhere = EditedTask::new(declare(draw_undeclared_task(rng), VICTIM, &[harm]), None);
        let culprit = |keys| EditedTask::new(keys, Some(harm));

        let mut wrong_declarations = vec![
            vec![culprit(declare(task.clone(), VICTIM, &other_kinds))],
            vec![elsewhere.clone(), culprit(task.clone())],
            vec![culprit(task.clone()), elsewhere],
        ];
        // If two lists differ, either node may have the wrong one.
        if harm != Harm::MembersDisagree {
            wrong_declarations.push(vec![culprit(declare(task, BYSTANDER, &[harm]))]);
        }
        for (number, tasks) in wrong_declarations.iter().enumerate() {
            assert!(scenario.judge(tasks).0.is_some(), "{harm:?}, {number}");
        }
    });
}

#[test]
fn the_line_that_a_failure_prints_makes_it_pass() {
    for_each_harm(|scenario, harm, mut task, _| {
        let (_, advice) = scenario.judge(&[EditedTask::new(task.clone(), Some(harm))]);
        if harm == Harm::SecondCluster {
            assert!(
                !advice.contains("breaks: "),
                "a split outlasts it: {advice}"
            );
            return;
        }
        let line = advice
            .split('`')
            .rfind(|it| it.starts_with("breaks"))
            .expect("a line to add");
        assert!(line.contains(harm.as_str()), "{advice}");

        task["breaks"] = serde_saphyr::from_str::<Value>(line).expect("YAML")["breaks"].take();
        let (failure, advice) = scenario.judge(&[EditedTask::new(task, Some(harm))]);
        assert_eq!(failure, None, "{line}: {advice}");
    });
}

#[test]
fn a_declaration_that_has_ended_too_early_is_pointed_out() {
    let script = json!({"exec": {"nodes": VICTIM, "script": "./break-later.sh"}});
    let tasks = [
        EditedTask::new(declare(script, VICTIM, &[Harm::Crash]), None),
        EditedTask::new(json!({"wait": {"time": "1s"}}), Some(Harm::Crash)),
    ];

    let (_, advice) = Scenario::new(RUNS[0]).judge(&tasks);

    assert!(
        advice.contains("\"task 0.0\" declares such harm"),
        "{advice}"
    );
}

#[test]
fn only_the_kubelet_that_follows_an_upgrade_may_kill_etcd() {
    // Each wait has 4 s.
    let fails = |happenings: &str| {
        let mut record = Scenario::new(RUNS[0]).after_joins;
        let mut samples = record.voter_samples();
        let node = samples[0]["node"].clone();
        for happening in happenings.split(' ') {
            let seen = record.now();
            match happening {
                "upgrade" | "init" | "phase" => {
                    let argv = match happening {
                        "phase" => vec!["kubeadm", "init", "phase", "upload-config"],
                        command => vec!["kubeadm", command, "node"],
                    };
                    let started = json!({"type": "kubeadm-started", "node": node, "argv": argv});
                    record.push(1, started.clone());
                    record.finish_kubeadm(&started, None);
                }
                "kubelet" => record.push(1, json!({"type": "noticed", "node": node, "seen": seen, "notice": "process-started", "component": "kubelet", "times": 2})),
                "kill" => record.push(1, json!({"type": "noticed", "node": node, "seen": seen, "notice": "etcd-ended", "end": {"is": "killed"}})),
                "bind" | "panic" => {
                    let message = match happening {
                        "bind" => "discovery failed: listen tcp 10.0.0.1:2380: bind: address already in use",
                        _ => "panic: tocommit(9) is out of range",
                    };
                    let end = json!({"is": "failed", "exit_code": 1, "message": message});
                    record.push(1, json!({"type": "noticed", "node": node, "seen": seen, "notice": "etcd-ended", "end": end}));
                }
                waits => (0..waits.parse().expect("a number")).for_each(|_| record.sample(&mut samples, false)),
            }
        }
        let failure = record.judge().first_failure;
        failure.is_some_and(|failure| failure.contains("no-etcd-crash"))
    };

    assert!(!fails("upgrade 10 kubelet 1 kill"));
    assert!(!fails("upgrade 1 kubelet bind kill"));
    assert!(fails("upgrade 1 kubelet panic kill"));
    assert!(fails("upgrade 1 bind"));
    assert!(!fails("upgrade 1 phase 1 kubelet 1 kill"));
    assert!(fails("upgrade 1 kill"));
    assert!(fails("kubelet 1 kill"));
    assert!(fails("upgrade 1 kubelet 10 kill"));
    assert!(fails("upgrade 1 kubelet 10 kubelet 1 kill"));
    assert!(fails("upgrade 1 kubelet 1 kill 1 kill"));
    assert!(fails("upgrade 1 init 1 kubelet 1 kill"));
}
