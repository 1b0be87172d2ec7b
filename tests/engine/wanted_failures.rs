//! Joins that are expected to fail: the run goes on only if they fail in exactly the expected way.

use crate::assertions::assert_contains;
use crate::support::{Behavior, FinishedRun, Rig, plan};

pub(crate) const TOO_MANY_LEARNERS: &str =
    "error execution phase etcd-join: etcdserver: too many learner members in cluster";

/// Runs a serial join in which etcd refuses the third control plane, with this value for `expect.joins`. A task `look` follows it.
async fn run_with_failing_third_join(joins: &str) -> FinishedRun {
    let rig = Rig::new();
    rig.nodes
        .set_behavior("one-control-plane-3", Behavior::Fails(TOO_MANY_LEARNERS));
    let plan = plan(&format!(
        "{{version: 2, cluster: {{name: one, controlPlanes: 3}}, tasks: [
           {{name: init, init: {{}}}},
           {{name: join, join: {{order: serial}}, expect: {{joins: {joins}, members: {{voters: 2}}}}}},
           {{name: look, expect: {{members: {{voters: 2}}}}}},
           {{name: delete, force: true, delete: {{}}}}]}}"
    ));
    rig.run(&plan).await
}

#[tokio::test(start_paused = true)]
async fn a_join_that_fails_as_it_should_does_not_end_the_run() {
    let run = run_with_failing_third_join("{cp3: {fails: too many learner}}").await;

    run.assert_no_failure();
    assert!(!run.result.inconclusive, "{}", run.messages());
    assert!(run.outcome("look").passed(), "the next task runs");
}

#[tokio::test(start_paused = true)]
async fn another_error_another_node_or_no_word_of_it_counts() {
    for joins in [
        "{cp3: {fails: unhealthy cluster}}",
        "{cp2: {fails: too many learner}}",
        "ok",
    ] {
        let run = run_with_failing_third_join(joins).await;

        run.assert_first_failure("join");
        assert!(
            !run.outcome("look").passed(),
            "{joins}: the next task is skipped"
        );
    }
}

/// With `joins: oracle`, joinder predicts the result of each join from the cluster's state before it.
const PREDICTED_JOIN: &str = "{version: 2, cluster: {name: one, controlPlanes: 2}, tasks: [
           {name: init, init: {}},
           {name: join, join: {order: serial}, expect: {joins: oracle}},
           {name: delete, force: true, delete: {}}]}";

#[tokio::test(start_paused = true)]
async fn what_the_oracle_cannot_predict_is_inconclusive() {
    let run = Rig::new().run(&plan(PREDICTED_JOIN)).await;

    run.assert_no_failure();
    assert!(run.result.inconclusive, "{}", run.messages());
}

#[tokio::test(start_paused = true)]
async fn of_a_node_that_another_join_has_left_its_files_in_nothing_is_predicted() {
    let rig = Rig::new();
    rig.add_to_image(&[("/etc/kubernetes/kubelet.conf", "of another join")]);

    let run = rig.run(&plan(PREDICTED_JOIN)).await;

    assert!(run.result.inconclusive, "{}", run.messages());
    assert_contains(
        &run.judgement("joins").actual,
        "one-control-plane-2 was not reset after its last join",
    );
}
