//! Events are the contract: which come in which order, and what holds of any run.

use std::time::Duration;

use joinder_model::event::{Event, Operation, SpanKind};

use crate::support::{FinishedRun, Rig, plan, standard_plan};

/// The JSON fields that say what an event is and what it is about, as JSON pointers.
const DESCRIBING_FIELDS: [&str; 12] = [
    "/type",
    "/found",
    "/task",
    "/work",
    "/on",
    "/node",
    "/name",
    "/moment",
    "/phase",
    "/judgement/name",
    "/judgement/verdict",
    "/outcome/is",
];

/// Whether the order of this event is a contract. Samples and output come as they happen, spans are published when they are
/// known, and the judgements of invariants are tested in tests/engine/invariants.rs.
fn has_fixed_place(event: &Event) -> bool {
    !matches!(
        event,
        Event::EtcdSampled { .. }
            | Event::KubeadmLine { .. }
            | Event::Noticed { .. }
            | Event::JoinSpan { .. }
            | Event::Judged { task_index: 0, .. }
    )
}

/// One line for each event with a fixed place: its type and what it is about, without times.
fn describe(events: &[Event]) -> Vec<String> {
    let mut lines = Vec::new();
    for event in events.iter().filter(|event| has_fixed_place(event)) {
        let json = serde_json::to_value(event).expect("JSON");
        let words: Vec<&str> = DESCRIBING_FIELDS
            .iter()
            .filter_map(|field| json.pointer(field)?.as_str())
            .collect();
        lines.push(words.join(" "));
    }
    lines
}

fn position_of_deletion(run: &FinishedRun) -> usize {
    run.position(|event| matches!(event, Event::TaskStarted { name, .. } if name == "delete"))
}

#[tokio::test(start_paused = true)]
async fn a_serial_run_publishes_its_events_in_order() {
    let run = Rig::new().run(&standard_plan("one", "serial")).await;

    let lines = describe(&run.events);
    insta::assert_snapshot!(lines.join("\n"));
}

#[tokio::test(start_paused = true)]
async fn a_parallel_run_publishes_the_events_of_each_node_in_order() {
    let run = Rig::new().run(&standard_plan("one", "parallel")).await;

    let mut lines = describe(&run.events);
    lines.retain(|line| line.contains("one-control-plane-3"));
    insta::assert_snapshot!(lines.join("\n"));
}

#[tokio::test(start_paused = true)]
async fn the_timeline_of_each_join_is_published_before_the_cluster_is_deleted() {
    let run = Rig::new().run(&standard_plan("one", "parallel")).await;

    let before_deletion = &run.events[..position_of_deletion(&run)];
    for joined_node in ["one-control-plane-2", "one-control-plane-3", "one-worker-1"] {
        // The span of kind `Join` is the whole join, and the other spans are its parts.
        let mut whole_joins = Vec::new();
        let mut sum_of_parts = Duration::ZERO;

        for event in before_deletion {
            if let Event::JoinSpan {
                node,
                kind,
                duration,
                ..
            } = event
                && node == joined_node
            {
                if *kind == SpanKind::Join {
                    whole_joins.push(*duration);
                } else {
                    sum_of_parts += *duration;
                }
            }
        }

        assert_eq!(whole_joins, [sum_of_parts], "{joined_node}");
    }
}

#[tokio::test(start_paused = true)]
async fn no_event_names_a_node_after_it_was_deleted() {
    let run = Rig::new().run(&standard_plan("one", "parallel")).await;

    let after_deletion_began = &run.events[position_of_deletion(&run) + 1..];
    assert_eq!(
        describe(after_deletion_began),
        [
            "worked delete one",
            "cleaned",
            "evidence step passed",
            "evidence window",
            "task-finished delete passed"
        ]
    );
}

#[tokio::test(start_paused = true)]
async fn kubeadm_init_does_not_wait_for_the_other_nodes() {
    let text = "{version: 2, cluster: {controlPlanes: 3}, tasks: [{name: init, init: {}}]}";

    let run = Rig::new().run(&plan(text)).await;

    run.assert_no_failure();
    let kubeadm_started = run.position(|event| matches!(event, Event::KubeadmStarted { .. }));
    let nodes_created = run.position(|event| {
        matches!(event, Event::OperationFinished { operation, .. } if *operation == Operation::CreateNodes)
    });
    assert!(kubeadm_started < nodes_created);
}
