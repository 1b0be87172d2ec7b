//! Missing evidence is never a pass. The invariants, expectations and faults come from their tables, the last two with the examples in
//! their documentation, so a new one is covered without a change here.

use std::io::Read;

use flate2::read::GzDecoder;
use joinder::agent::Call;
use joinder::engine::EngineErrorKind;
use joinder::event::{Event, EventRecord, Evidence, Judgement, NotCollected, Notice, Verdict};
use joinder::expect::{Expectations, JudgeContext, TaskWindow};
use joinder::invariant::{CaseSetup, Invariant, InvariantChecker, InvariantVerdict, Invariants};
use joinder::plan::Workflow;
use joinder::runner::CaseResult;
use joinder::state::RunState;
use joinder::sys::stop::Stop;
use serde_json::{Value, json};

use crate::support::engine::{FailingCalls, FailureMode};
use crate::support::{Blindness, Rig, plan, workflow};

/// The keys of a table, each with the tasks of its example.
fn examples(table: &str) -> Vec<(String, Vec<Value>)> {
    let schema = schemars::schema_for!(Workflow).to_value();
    let definitions = &schema["$defs"];
    let maps = definitions[table]["oneOf"]
        .as_array()
        .cloned()
        .unwrap_or_else(|| vec![definitions[table].clone()]);

    let mut examples = Vec::new();
    for (key, entry) in maps
        .iter()
        .flat_map(|map| map["properties"].as_object().expect("keys"))
    {
        let reference = entry["$ref"]
            .as_str()
            .or(entry["anyOf"][0]["$ref"].as_str())
            .expect("a type");
        let description = definitions[reference.trim_start_matches("#/$defs/")]["description"]
            .as_str()
            .expect("documentation");
        let example = description
            .split("```yaml\n")
            .nth(1)
            .and_then(|rest| rest.split("```").next());
        let example = example.unwrap_or_else(|| panic!("{key} has no example"));
        examples.push((key.clone(), serde_saphyr::from_str(example).expect("tasks")));
    }
    examples
}

/// The events of a real run. In `join-parallel`, etcd refuses one of two joining nodes until the other one votes.
struct Recording(Vec<EventRecord>);

impl Recording {
    fn read(name: &str) -> Self {
        let mut text = String::new();
        let file = std::fs::File::open(format!("tests/data/runs/{name}.jsonl.gz")).expect("opened");
        GzDecoder::new(file)
            .read_to_string(&mut text)
            .expect("read");
        Self(
            text.lines()
                .map(|line| serde_json::from_str(line).expect("an event"))
                .collect(),
        )
    }

    /// The same with each event changed, or left out if `change` returns false.
    fn changed(&self, change: impl Fn(&mut Event) -> bool) -> Self {
        let mut entries = self.0.clone();
        entries.retain_mut(|entry| {
            matches!(entry.event, Event::Evidence { .. }) || change(&mut entry.event)
        });
        Self(entries)
    }

    fn reworded(&self, text: &str) -> Self {
        self.changed(|event| {
            if let Event::KubeadmLine { line, .. } = event {
                *line = line.replace(text, "other words");
            }
            true
        })
    }

    /// Judges other expectations than the recorded ones at the end of the first task that leaves three or more members.
    fn judge(&self, expect: &Value, evidence: &[Evidence]) -> Vec<Judgement> {
        let mut state = RunState::default();
        let (mut step, mut end) = (None, None);
        for entry in &self.0 {
            state.apply(entry);
            match &entry.event {
                Event::Evidence {
                    evidence: Evidence::StepEnded { began, ended, .. },
                    ..
                } => step = Some((*began, *ended)),
                Event::Evidence {
                    evidence:
                        Evidence::Members {
                            members: Ok(members),
                        },
                    ..
                } if members.len() > 2 => end = Some(entry.time),
                Event::Evidence {
                    evidence: Evidence::Window { only_for: None, .. },
                    ..
                } if end.is_some() => {
                    end = Some(entry.time);
                    break;
                }
                _ => {}
            }
        }

        let (from, ended) = step.expect("a step");
        let window = TaskWindow {
            start: from,
            end: end.expect("a task that ends with three members"),
        };
        let tasks = json!([{"name": "init", "init": {}}, {"name": "join", "join": {"watchCalls": true}, "expect": expect}]);
        let plan = plan(
            &json!({"version": 2, "cluster": {"controlPlanes": 3}, "tasks": tasks}).to_string(),
        );
        let seen = JudgeContext {
            state: &state.cluster,
            topology: &plan.topology,
            versions: (None, None),
            window,
            step_ended: ended,
            evidence,
        };
        plan.tasks[1].expect.assess(&seen).judgements
    }

    fn judge_invariants(&self) -> Vec<InvariantVerdict> {
        let mut invariants = InvariantChecker::new(&Invariants::default(), CaseSetup::default());
        let mut state = RunState::default();
        let mut verdicts = Vec::new();
        for entry in &self.0 {
            state.apply(entry);
            verdicts.extend(invariants.apply(entry, &state.cluster));
        }
        verdicts.extend(invariants.finish(&state.cluster));
        verdicts
    }

    #[track_caller]
    fn assert_verdict(&self, expect: &Value, verdict: Verdict, text: &str) {
        let judgement = self.judge(expect, &[]).remove(0);
        assert!(
            judgement.verdict == verdict && judgement.actual.contains(text),
            "{expect}: {judgement:?}"
        );
    }
}

/// What each expectation publishes if it cannot collect its evidence.
fn failed_evidence() -> Vec<Evidence> {
    let why = || "no answer".to_owned();
    vec![
        Evidence::Prediction {
            nodes: Vec::new(),
            preconditions: Err(why()),
        },
        Evidence::Members {
            members: Err(why()),
        },
        Evidence::Nodes {
            nodes: Err(why()),
            elapsed: std::time::Duration::ZERO,
        },
        Evidence::FinalRead { read: Err(why()) },
    ]
}

#[test]
fn no_expectation_passes_or_fails_without_evidence() {
    let run = Recording::read("join-parallel");
    let nothing = run.changed(|_| false);
    let only_commands =
        run.changed(|event| matches!(event, Event::NodeUp { .. } | Event::KubeadmStarted { .. }));
    let examples = examples("Expectations");
    assert_eq!(examples.len(), Expectations::KEYS.len());

    for (key, tasks) in examples {
        let wanted: Vec<&Value> = tasks
            .iter()
            .filter_map(|task| task["expect"].get(&key))
            .collect();
        assert_ne!(wanted.len(), 0, "the example of {key} does not use it");

        for expect in wanted.into_iter().map(|wanted| json!({&key: wanted})) {
            let judgements = [
                nothing.judge(&expect, &[]),
                only_commands.judge(&expect, &failed_evidence()),
            ]
            .concat();
            assert_ne!(judgements.len(), 0, "{key} has no verdict");

            // joinder's own clock times the step
            for judgement in judgements
                .iter()
                .filter(|judgement| judgement.name != "time step")
            {
                assert!(
                    judgement.verdict == Verdict::Inconclusive && !judgement.actual.is_empty(),
                    "{judgement:?}"
                );
            }
        }
    }
}

/// Turns what an event reports of the cluster into the failure to collect it. False if there is no event for such a failure.
fn fail_to_collect(event: &mut Event) -> bool {
    let why = || "no answer".to_owned();
    match event {
        Event::Inspected { inspection, .. } => *inspection = Err(NotCollected(why())),
        Event::Noticed {
            notice: notice @ Notice::DataHash { .. },
            ..
        } => *notice = Notice::NoDataHash { reason: why() },
        Event::EtcdSampled { .. } | Event::Noticed { .. } | Event::MemberMilestone { .. } => {
            return false;
        }
        _ => {}
    }
    true
}

#[test]
fn no_invariant_passes_or_fails_without_evidence() {
    let entries = include_str!("../data/invariants/events.jsonl")
        .lines()
        .map(|line| serde_json::from_str(line).expect("an event"));
    let verdicts = Recording(entries.collect())
        .changed(fail_to_collect)
        .judge_invariants();
    assert_eq!(verdicts.len(), Invariant::ALL.len());

    for InvariantVerdict {
        invariant,
        judgement,
        ..
    } in verdicts
    {
        let expected = match invariant {
            // joinder itself is the witness
            Invariant::Limits | Invariant::NothingLeft => Verdict::Pass,
            // no kubeadm has failed, the workflow asks for no proxy, and no learner was seen
            Invariant::Cause | Invariant::Endpoints | Invariant::Promoted => Verdict::NotApplicable,
            _ => Verdict::Inconclusive,
        };
        assert!(
            judgement.verdict == expected && !judgement.actual.is_empty(),
            "{judgement:?}"
        );
    }
}

#[test]
fn an_inspection_that_an_old_record_lacks_is_not_applicable() {
    let verdicts = Recording::read("join-parallel").judge_invariants();
    let of_inspections = verdicts
        .iter()
        .filter(|verdict| verdict.invariant.info().needs_inspection);
    assert_eq!(
        of_inspections
            .map(|verdict| verdict.judgement.verdict)
            .collect::<Vec<_>>(),
        [Verdict::NotApplicable; 10]
    );
}

#[tokio::test(start_paused = true)]
async fn an_inspection_that_fails_makes_the_case_inconclusive() {
    let rig = Rig::new();
    rig.nodes
        .refuse_calls(|call| matches!(call, Call::Inspect { .. }));
    let ran = rig
        .run(&workflow("one", "serial"), "r1", &Stop::new())
        .await;
    assert_eq!(
        ran.result,
        CaseResult {
            inconclusive: true,
            ..CaseResult::default()
        }
    );
}

#[tokio::test(start_paused = true)]
async fn no_fault_passes_without_its_proof() {
    for (key, tasks) in examples("Action") {
        for blindness in [Blindness::Empty, Blindness::Errors] {
            let rig = Rig::new();
            rig.nodes.blind(blindness);
            // the engine gives the proof for whole nodes
            for (op, number) in [
                ("signal container", 1),
                ("signal container", 2),
                ("pause container", 1),
                ("pause container", 2),
            ] {
                let when = FailingCalls::Next {
                    action: op,
                    target: format!("one-control-plane-{number}"),
                    times: usize::MAX,
                };
                rig.engine
                    .fail_calls(when, FailureMode::Refuse(EngineErrorKind::NotFound));
            }

            // a trigger that never occurs would hide the proof
            let mut tasks = tasks.clone();
            for fault in tasks
                .iter_mut()
                .filter_map(|task| task.get_mut("faults")?.as_array_mut())
                .flatten()
            {
                if fault["on"].get("call").is_none() {
                    fault["on"] = json!({"after": "100ms"});
                }
            }
            tasks.insert(0, json!({"name": "first", "init": {}}));
            let workflow = json!({"version": 2, "cluster": {"name": "one", "controlPlanes": 2}, "tasks": tasks});

            let ran = rig
                .run(&plan(&workflow.to_string()), "r1", &Stop::new())
                .await;

            let judged = ran.events.iter().filter_map(|event| {
                if let Event::Judged { judgement, .. } = event {
                    Some(judgement)
                } else {
                    None
                }
            });
            let faults: Vec<&Judgement> = judged
                .filter(|judgement| judgement.key() == "fault")
                .collect();
            assert_ne!(faults.len(), 0, "{key} was not judged: {}", ran.reason());
            assert!(
                faults
                    .iter()
                    .all(|fault| fault.verdict >= Verdict::Inconclusive),
                "{key}, {blindness:?}: {faults:?}"
            );
        }
    }
}

#[test]
fn the_parts_of_real_joins_are_trusted() {
    for name in [
        "join-parallel",
        "join-serial",
        "join-staged",
        "join-five",
        "cluster-scale",
    ] {
        Recording::read(name).assert_verdict(
            &json!({"time": {"span": {"slot-wait": {"max": "1h"}}}}),
            Verdict::Pass,
            "took",
        );
    }
}

#[test]
fn a_reworded_line_of_kubeadm_leaves_the_parts_of_a_join_inconclusive() {
    let run = Recording::read("join-parallel");
    let expect = json!({"time": {"span": {"slot-wait": {"max": "1h"}}}});

    for (text, part) in [
        ("Discovering cluster-info", "discovery"),
        ("Fetching init configuration", "preflight"),
        ("Announced new etcd member", "etcd-start"),
        ("Waiting for", "kubelet-certificate"),
        ("Failed to add etcd member", "slot-wait"),
    ] {
        run.reworded(text).assert_verdict(
            &expect,
            Verdict::Inconclusive,
            &format!("the start of {part}"),
        );
    }

    // only the member lists still show the wait
    let silent = run
        .reworded("Failed to add etcd member")
        .reworded("too many learner")
        .reworded("unhealthy cluster");
    silent.assert_verdict(&expect, Verdict::Inconclusive, "the start of slot-wait");
    silent.reworded("Adding etcd member").assert_verdict(
        &expect,
        Verdict::Inconclusive,
        "the start of slot-wait",
    );
    silent.assert_verdict(
        &json!({"time": {"node": {"max": "1h"}}}),
        Verdict::Pass,
        "took",
    );
}

#[test]
fn a_renamed_metric_of_etcd_is_named() {
    let run = Recording::read("join-parallel");
    let renamed = run.changed(|event| {
        if let Event::MetricsSampled { metrics, .. } = event {
            (metrics.db_size, metrics.peer_sent_bytes, metrics.fsync_p99) = (0, 0, None);
        }
        true
    });

    for (key, max, metric) in [
        ("dbSize", "1GiB", "etcd_mvcc_db_total_size_in_bytes"),
        ("peerBytes", "1GiB", "etcd_network_peer_sent_bytes_total"),
        ("fsyncP99", "1h", "etcd_disk_wal_fsync_duration_seconds"),
    ] {
        for of in ["each", "sum", "leader"] {
            let expect = json!({"resources": {"etcd": {key: {"max": max, "of": of}}}});
            run.assert_verdict(&expect, Verdict::Pass, "");
            renamed.assert_verdict(&expect, Verdict::Inconclusive, metric);
        }
    }
}

#[test]
fn a_node_that_was_not_measured_is_not_left_out() {
    let run = Recording::read("join-parallel");
    let partial = run.changed(
        |event| !matches!(event, Event::UsageSampled { node, .. } if node.ends_with("plane-1")),
    );

    for component in ["node", "etcd", "kube-apiserver", "kubelet"] {
        for of in ["each", "sum"] {
            let expect = |max| json!({"resources": {component: {"rss": {"max": max, "of": of}}}});
            run.assert_verdict(&expect("99GiB"), Verdict::Pass, "");
            partial.assert_verdict(
                &expect("99GiB"),
                Verdict::Inconclusive,
                "plane-1 was not measured",
            );
            partial.assert_verdict(&expect("1B"), Verdict::Fail, "");
        }
    }
}

#[test]
fn a_learner_that_was_missed_is_not_left_out() {
    let missed = Recording::read("join-parallel").changed(|event| match event {
        Event::EtcdSampled { sample, .. } => {
            sample.members.iter_mut().for_each(|list| {
                list.retain(|member| {
                    !member.is_learner || !member.has_address([10, 213, 0, 13].into())
                });
            });
            true
        }
        event => !matches!(event, Event::MemberMilestone { .. }),
    });

    let judgements = missed.judge(&json!({"promotion": {"max": "1h"}}), &[]);

    assert_eq!(
        judgements
            .iter()
            .map(|judgement| judgement.verdict)
            .collect::<Vec<_>>(),
        [Verdict::Pass, Verdict::Inconclusive]
    );
}
