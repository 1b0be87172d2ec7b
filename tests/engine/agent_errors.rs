//! An error of an agent reaches the record.

use std::sync::atomic::{AtomicUsize, Ordering};

use joinder_agent::Call;
use joinder_model::event::{Event, NodeChange};

use crate::support::{Rig, plan};

#[tokio::test(start_paused = true)]
#[should_panic(expected = "add these scripts")]
async fn a_script_that_the_fake_agent_does_not_know_fails_the_test_even_if_its_error_is_ignored() {
    let text = "{version: 2, tasks: [{name: init, init: {}},
        {name: unknown, ignoreError: true, exec: {nodes: cp1, command: [sh, -c, 'echo new', joinder]}}]}";

    Rig::new().run(&plan(text)).await;
}

#[tokio::test(start_paused = true)]
async fn the_reason_why_measuring_ended_is_recorded() {
    let rig = Rig::new();
    rig.nodes
        .refuse_calls(|call| matches!(call, Call::SampleNode(_)));

    let run = rig
        .run(&plan("{version: 2, tasks: [{name: init, init: {}}]}"))
        .await;

    let reason = run.events.iter().find_map(|event| match event {
        Event::NodeChanged {
            change: NodeChange::AgentLost { reason },
            ..
        } => Some(reason.as_str()),
        _ => None,
    });
    assert_eq!(reason, Some("out of file descriptors"));
}

#[tokio::test(start_paused = true)]
async fn a_client_that_cannot_run_is_reported_once() {
    let rig = Rig::new();
    rig.nodes
        .refuse_calls(|call| matches!(call, Call::Load { .. }));
    let text = "{version: 2, cluster: {workers: 1}, load: {rate: 1}, tasks: [{name: init, init: {}}, {name: join, join: {}}]}";

    let warnings = rig.run(&plan(text)).await.messages();

    assert_eq!(
        warnings
            .matches("has failed and is started again: out of file descriptors")
            .count(),
        1,
        "{warnings}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_voter_that_misses_a_few_reads_is_asked_again() {
    static READS: AtomicUsize = AtomicUsize::new(0);
    let rig = Rig::new();
    rig.nodes.refuse_calls(|call| {
        matches!(call, Call::Members { .. }) && READS.fetch_add(1, Ordering::Relaxed) < 3
    });
    let text = "{version: 2, cluster: {etcd: {members: 1, nodes: 2}}, invariants: {off: [started]},
        tasks: [{name: init, init: {}}, {name: add, member: {add: {node: etcd2}}}]}";

    let run = rig.run(&plan(text)).await;

    assert_eq!(run.exit_code(), 0, "{}", run.messages());
    assert!(READS.load(Ordering::Relaxed) > 4);
}
