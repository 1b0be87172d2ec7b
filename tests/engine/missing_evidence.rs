//! Missing evidence is never a pass. The invariants, expectations and faults come from their tables, the last two with the examples in
//! their documentation, so a new one is covered without a change here.

use std::io::Read;

use flate2::read::GzDecoder;
use joinder_agent::Call;
use joinder_checks::expect::{Expectations, JudgeContext, RunningVersions};
use joinder_checks::invariant::{
    CaseSetup, Invariant, InvariantChecker, InvariantVerdict, Invariants, Need,
};
use joinder_checks::judge::CaseResult;
use joinder_checks::plan::Plan;
use joinder_containers::engine::EngineErrorKind;
use joinder_model::event::{
    CheckId, Event, EventRecord, Evidence, Judgement, NotCollected, Notice, ProbeFailure, Verdict,
};
use joinder_model::state::RunState;
use joinder_run::planner::Workflow;
use joinder_system::time_range::TimeRange;
use serde_json::{Value, json};

use crate::support::engine::FailureMode;
use crate::support::{HiddenEvidence, Rig, every_call, plan, standard_plan};

/// For each key of the schema's type `table`, such as `Expectations`, the tasks of the example in that key's documentation.
fn documented_examples(table: &str) -> Vec<(String, Vec<Value>)> {
    let schema = schemars::schema_for!(Workflow).to_value();
    let definitions = &schema["$defs"];
    // An enum has one object for each variant; a struct is one object.
    let objects = match definitions[table]["oneOf"].as_array() {
        Some(variants) => variants.clone(),
        None => vec![definitions[table].clone()],
    };

    let mut examples = Vec::new();
    for object in &objects {
        for (key, property) in object["properties"].as_object().expect("keys") {
            let documentation = documentation_of_type(property, definitions);
            let yaml =
                first_yaml_block(documentation).unwrap_or_else(|| panic!("{key} has no example"));
            examples.push((key.clone(), serde_saphyr::from_str(yaml).expect("tasks")));
        }
    }
    examples
}

/// The description of the type that a property of the schema refers to, directly or as an `Option`.
fn documentation_of_type<'a>(property: &Value, definitions: &'a Value) -> &'a str {
    let reference = property["$ref"]
        .as_str()
        .or(property["anyOf"][0]["$ref"].as_str())
        .expect("a type");
    let type_name = reference.trim_start_matches("#/$defs/");
    definitions[type_name]["description"]
        .as_str()
        .expect("documentation")
}

fn first_yaml_block(markdown: &str) -> Option<&str> {
    let (_, rest) = markdown.split_once("```yaml\n")?;
    rest.split("```").next()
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

    /// A copy in which `change` has edited each event, without the events for which it returns false. `Evidence` events stay as they are.
    fn changed(&self, change: impl Fn(&mut Event) -> bool) -> Self {
        let mut records = self.0.clone();
        records.retain_mut(|record| {
            matches!(record.event, Event::Evidence { .. }) || change(&mut record.event)
        });
        Self(records)
    }

    /// A copy in which kubeadm prints other words instead of `text`, as a later release might.
    fn reworded(&self, text: &str) -> Self {
        self.changed(|event| {
            if let Event::KubeadmLine { line, .. } = event {
                *line = line.replace(text, "other words");
            }
            true
        })
    }

    /// Replays the record to the end of the first task that leaves three or more members, and judges `expect` instead of that task's
    /// own expectations. That end is the task's `Window` event.
    fn judge(&self, expect: &Value, evidence: &[Evidence]) -> Vec<Judgement> {
        let mut state = RunState::default();
        let mut last_step = None;
        let mut window_end = None;
        for record in &self.0 {
            state.apply(record);
            match &record.event {
                Event::Evidence {
                    evidence: Evidence::StepEnded { began, ended, .. },
                    ..
                } => last_step = Some((*began, *ended)),
                Event::Evidence {
                    evidence:
                        Evidence::Members {
                            members: Ok(members),
                        },
                    ..
                } if members.len() > 2 => window_end = Some(record.time),
                Event::Evidence {
                    evidence: Evidence::Window { only_for: None, .. },
                    ..
                } if window_end.is_some() => {
                    window_end = Some(record.time);
                    break;
                }
                _ => {}
            }
        }

        let (step_began, step_ended) = last_step.expect("a step");
        let window = TimeRange {
            start: step_began,
            end: window_end.expect("a task that ends with three members"),
        };
        let tasks = json!([{"name": "init", "init": {}}, {"name": "join", "join": {"watchCalls": true}, "expect": expect}]);
        let plan = plan(
            &json!({"version": 2, "cluster": {"controlPlanes": 3}, "tasks": tasks}).to_string(),
        );
        let context = JudgeContext {
            state: &state.cluster,
            topology: &plan.topology,
            versions: RunningVersions::default(),
            window,
            step_ended,
            evidence,
        };
        plan.tasks[1].expect.assess(&context).judgements
    }

    fn judge_invariants(&self) -> Vec<InvariantVerdict> {
        let mut invariants = InvariantChecker::new(&Invariants::default(), CaseSetup::default());
        let mut state = RunState::default();
        let mut verdicts = Vec::new();
        for record in &self.0 {
            state.apply(record);
            verdicts.extend(invariants.apply(record, &state.cluster));
        }
        verdicts.extend(invariants.finish(&state.cluster));
        verdicts
    }

    #[track_caller]
    fn assert_verdict(&self, expect: &Value, verdict: Verdict, text: &str) {
        let judgement = self.judge(expect, &[]).remove(0);
        assert_eq!(judgement.verdict, verdict, "{expect}: {judgement:?}");
        assert!(judgement.actual.contains(text), "{expect}: {judgement:?}");
    }
}

fn no_answer() -> NotCollected {
    NotCollected("no answer".to_owned())
}

/// What each expectation publishes if it cannot collect its evidence.
fn failed_evidence() -> Vec<Evidence> {
    vec![
        Evidence::Prediction {
            nodes: Vec::new(),
            preconditions: Err(no_answer()),
        },
        Evidence::Members {
            members: Err(no_answer()),
        },
        Evidence::Nodes {
            nodes: Err(no_answer()),
            elapsed: std::time::Duration::ZERO,
        },
        Evidence::FinalRead {
            read: Err(no_answer()),
        },
    ]
}

#[test]
fn no_expectation_passes_or_fails_without_evidence() {
    let run = Recording::read("join-parallel");
    let nothing = run.changed(|_| false);
    let only_commands =
        run.changed(|event| matches!(event, Event::NodeUp { .. } | Event::KubeadmStarted { .. }));
    let examples = documented_examples("Expectations");
    assert_eq!(examples.len(), Expectations::KEYS.len());

    for (key, tasks) in examples {
        let example_values: Vec<&Value> = tasks
            .iter()
            .filter_map(|task| task["expect"].get(&key))
            .collect();
        assert_ne!(
            example_values.len(),
            0,
            "the example of {key} does not use it"
        );

        for expect in example_values.into_iter().map(|value| json!({&key: value})) {
            let judgements = [
                nothing.judge(&expect, &[]),
                only_commands.judge(&expect, &failed_evidence()),
            ]
            .concat();
            assert_ne!(judgements.len(), 0, "{key} has no verdict");

            // The time of the whole step needs no evidence, because joinder measures it itself.
            for judgement in judgements
                .iter()
                .filter(|judgement| judgement.name != CheckId::parse("time step"))
            {
                assert_eq!(judgement.verdict, Verdict::Inconclusive, "{judgement:?}");
                assert!(!judgement.actual.is_empty(), "{judgement:?}");
            }
        }
    }
}

/// Turns an event that reports something of the cluster into the failure to collect it.
/// Returns false if the event must be dropped, because such a failure leaves no event.
fn fail_to_collect(event: &mut Event) -> bool {
    match event {
        Event::Inspected { inspection, .. } => *inspection = Err(no_answer()),
        Event::Probed { result, .. } => *result = Err(ProbeFailure::NotCollected(no_answer())),
        Event::Noticed { notice, .. } if matches!(notice, Notice::DataHash { .. }) => {
            let reason = "no answer".to_owned();
            *notice = Notice::NoDataHash { reason };
        }
        Event::EtcdSampled { .. } | Event::Noticed { .. } | Event::MemberMilestone { .. } => {
            return false;
        }
        _ => {}
    }
    true
}

#[test]
fn no_invariant_passes_or_fails_without_evidence() {
    let records = include_str!("../data/invariants/events.jsonl")
        .lines()
        .map(|line| serde_json::from_str(line).expect("an event"));
    let verdicts = Recording(records.collect())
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
            // These two are about joinder's own work, and need nothing from the nodes.
            Invariant::Limits | Invariant::NothingLeft => Verdict::Pass,
            // no kubeadm has failed, the workflow asks for no proxy, no learner was seen, and the record has no probe of the API servers, the static pods or the leadership
            Invariant::Cause
            | Invariant::Endpoints
            | Invariant::Promoted
            | Invariant::StaticPods
            | Invariant::CanLead
            | Invariant::AnyApiServer => Verdict::NotApplicable,
            _ => Verdict::Inconclusive,
        };
        assert_eq!(judgement.verdict, expected, "{judgement:?}");
        assert!(!judgement.actual.is_empty(), "{judgement:?}");
    }
}

#[test]
fn an_inspection_that_an_old_record_lacks_is_not_applicable() {
    let verdicts = Recording::read("join-parallel").judge_invariants();

    let of_inspections = verdicts
        .iter()
        .filter(|verdict| verdict.invariant.policy().needs(Need::Inspection));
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

    let run = rig.run(&standard_plan("one", "serial")).await;

    assert_eq!(
        run.result,
        CaseResult {
            inconclusive: true,
            ..CaseResult::default()
        }
    );
}

/// A rig on which no fault can prove its effect: the nodes hide it, and the engine refuses to signal or pause them.
fn rig_without_fault_evidence(hidden_evidence: HiddenEvidence) -> Rig {
    let rig = Rig::new();
    rig.nodes.hide_fault_evidence(hidden_evidence);
    for action in ["signal container", "pause container"] {
        for node in ["one-control-plane-1", "one-control-plane-2"] {
            rig.engine.fail_calls(
                every_call(action, node),
                FailureMode::Refuse(EngineErrorKind::NotFound),
            );
        }
    }
    rig
}

/// A plan of `init` and the tasks of a fault's example. Each trigger that is no call to etcd is replaced by a short delay, because
/// a fault that is never triggered would fail for that reason, and not for its missing proof.
fn plan_of_fault_example(mut tasks: Vec<Value>) -> Plan {
    for task in &mut tasks {
        let Some(Value::Array(faults)) = task.get_mut("faults") else {
            continue;
        };
        for fault in faults {
            if fault["on"].get("call").is_none() {
                fault["on"] = json!({"after": "100ms"});
            }
        }
    }
    tasks.insert(0, json!({"name": "first", "init": {}}));

    let workflow =
        json!({"version": 2, "cluster": {"name": "one", "controlPlanes": 2}, "tasks": tasks});
    plan(&workflow.to_string())
}

#[tokio::test(start_paused = true)]
async fn no_fault_passes_without_its_proof() {
    for (key, tasks) in documented_examples("Action") {
        for hidden_evidence in [HiddenEvidence::Empty, HiddenEvidence::Errors] {
            let rig = rig_without_fault_evidence(hidden_evidence);

            let run = rig.run(&plan_of_fault_example(tasks.clone())).await;

            let mut faults = run.judgements();
            faults.retain(|judgement| matches!(judgement.name, CheckId::Fault { .. }));
            assert_ne!(
                faults.len(),
                0,
                "{key} was not judged: {}",
                run.failure_reason()
            );
            // Verdicts are ordered from good to bad.
            assert!(
                faults
                    .iter()
                    .all(|fault| fault.verdict >= Verdict::Inconclusive),
                "{key}, {hidden_evidence:?}: {faults:?}"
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

    // Without any line on the refusals, only the member lists still show that a node waited.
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
            metrics.db_size = 0;
            metrics.peer_sent_bytes = 0;
            metrics.fsync_p99 = None;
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
    // No sample and no milestone shows the third control plane as a learner.
    let third_address = [10, 213, 0, 13].into();
    let missed = Recording::read("join-parallel").changed(|event| {
        if let Event::EtcdSampled { sample, .. } = event
            && let Some(members) = &mut sample.members
        {
            members.retain(|member| !(member.is_learner && member.has_address(third_address)));
        }
        !matches!(event, Event::MemberMilestone { .. })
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
