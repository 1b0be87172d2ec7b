//! An overloaded machine excuses timeouts, and nothing else.

use crate::support::{Behavior, Rig, plan};

const TIMEOUT: Behavior =
    Behavior::Fails("error execution phase etcd-join: context deadline exceeded");
const NO_ANSWER: Behavior = Behavior::Fails("error: cannot read linearizably: no answer in time");
const WRONG_RESULT: Behavior =
    Behavior::Fails("error execution phase etcd-join: unknown certificate authority");
const TIMEOUT_WITH_DAMAGE: Behavior =
    Behavior::LeavesVoter("error execution phase etcd-join: context deadline exceeded");
const WORKFLOW: &str = "
version: 2
cluster: {name: one, controlPlanes: 3}
load: {off: true}
tasks:
- {name: init, init: {}}
- {name: join, timeout: 30s, join: {order: parallel}, expect: {joins: ok, members: {voters: 3}}}
";

async fn exit_code(is_starved: bool, behaviors: &[Behavior], later_task: &str) -> u8 {
    let rig = Rig {
        is_starved,
        ..Rig::new()
    };
    rig.nodes
        .set_program_output("one-control-plane-1", "false", &[], 1);
    for (number, behavior) in (2..).zip(behaviors) {
        rig.nodes
            .set_behavior(&format!("one-control-plane-{number}"), behavior.clone());
    }
    rig.run(&plan(&format!("{WORKFLOW}{later_task}")))
        .await
        .exit_code()
}

#[tokio::test(start_paused = true)]
async fn timeouts_are_inconclusive_only_on_a_starved_machine() {
    assert_eq!(exit_code(true, &[], "").await, 0);
    for behaviors in [&[Behavior::Hangs][..], &[TIMEOUT], &[TIMEOUT, NO_ANSWER]] {
        assert_eq!(exit_code(true, behaviors, "").await, 102);
        assert_eq!(exit_code(false, behaviors, "").await, 100);
    }
}

#[tokio::test(start_paused = true)]
async fn a_wrong_result_fails_whatever_else_happens() {
    let failing_task = "- {name: check, force: true, exec: {nodes: cp1, command: ['false']}}";

    for seed in 0..12 {
        let mut rng = fastrand::Rng::with_seed(seed);
        let mut behaviors = Vec::from_iter(rng.choice([TIMEOUT, WRONG_RESULT, Behavior::Hangs]));
        let later_task = if rng.bool() {
            failing_task
        } else {
            let wrong = [WRONG_RESULT, TIMEOUT_WITH_DAMAGE][rng.usize(..2)].clone();
            behaviors.insert(rng.usize(..2), wrong);
            ""
        };

        assert_eq!(
            exit_code(seed % 4 != 0, &behaviors, later_task).await,
            100,
            "seed {seed}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_timeout_that_leaves_an_unstarted_voter_fails() {
    for behaviors in [&[TIMEOUT_WITH_DAMAGE][..], &[TIMEOUT, TIMEOUT_WITH_DAMAGE]] {
        assert_eq!(exit_code(true, behaviors, "").await, 100);
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_command_that_mentions_a_timeout_is_none() {
    for keys in [
        "command: ['false', 'timed out']",
        "command: ['false'], exitCode: 1, output: {contains: [deadline exceeded]}",
    ] {
        let task = format!("- {{name: check, exec: {{nodes: cp1, {keys}}}}}");

        assert_eq!(exit_code(true, &[], &task).await, 100, "{keys}");
    }
}

#[tokio::test(start_paused = true)]
async fn only_too_few_ready_nodes_can_be_a_matter_of_time() {
    for (ready, code) in [(4, 102), (2, 100)] {
        let task = format!("- {{name: look, expect: {{nodes: {{ready: {ready}, within: 5s}}}}}}");

        assert_eq!(exit_code(true, &[], &task).await, code, "{ready}");
    }
}
