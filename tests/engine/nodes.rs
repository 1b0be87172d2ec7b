//! Nodes that die, and kubeadm that fails or never ends.

use std::time::Duration;

use joinder_checks::plan::Plan;
use joinder_model::event::{Event, Outcome, Verdict};

use crate::assertions::assert_contains;
use crate::support::engine::FailingCalls;
use crate::support::{Behavior, REFUSE, Rig, plan, standard_plan};

#[tokio::test(start_paused = true)]
async fn a_node_that_dies_while_booting_is_reported_with_its_last_lines() {
    let rig = Rig::new();
    rig.engine
        .exit_on_start("one-control-plane-2", 7, "systemd: no cgroup\nexiting\n");

    let run = rig.run(&standard_plan("one", "parallel")).await;

    insta::assert_snapshot!(run.assert_aborted());
    assert_contains(&run.messages(), "systemd: no cgroup");
    run.assert_nothing_left();
}

#[tokio::test(start_paused = true)]
async fn retain_keeps_a_node_that_has_died_while_booting() {
    let rig = Rig::new();
    rig.engine.exit_on_start("one-control-plane-2", 7, "");

    let run = rig.run_and_retain(&standard_plan("one", "serial")).await;

    run.assert_aborted();
    assert_contains(&run.leftovers.join(", "), "container one-control-plane-2");
}

#[tokio::test(start_paused = true)]
async fn a_node_that_dies_during_its_join_fails_alone() {
    let rig = Rig::new();
    let node = "one-control-plane-3";
    rig.nodes.set_behavior(node, Behavior::Hangs);
    let plan = standard_plan("one", "parallel");

    let run = rig
        .run_and_act_after(&plan, Duration::from_secs(30), || {
            rig.engine.exit_now(node, 137, "");
        })
        .await;

    run.assert_first_failure("join");
    assert_contains(&run.failure_reason(), "1 of 3 nodes did not join");
    assert_contains(
        &run.failure_reason(),
        "lost the agent in one-control-plane-3",
    );
    run.assert_nothing_left();
}

#[tokio::test(start_paused = true)]
async fn kubeadm_that_fails_on_one_node_does_not_stop_the_others() {
    let error = "error execution phase etcd-join: error creating local etcd static pod manifest file: etcdserver: unhealthy cluster";

    for order in ["parallel", "serial"] {
        let rig = Rig::new();
        rig.nodes
            .set_behavior("one-control-plane-2", Behavior::Fails(error));

        let run = rig.run(&standard_plan("one", order)).await;

        run.assert_first_failure("join");
        assert_eq!(
            run.failure_reason(),
            format!(
                "1 of 3 nodes did not join\n  kubeadm join failed on one-control-plane-2 in phase etcd-join: {error}"
            ),
            "{order}"
        );
        let failures_in_etcd_phase = run.count(|event| {
            matches!(event, Event::KubeadmFinished { phase: Some(phase), exit_code: Some(1), .. } if phase == "etcd-join")
        });
        assert!(failures_in_etcd_phase > 0, "{order}");
        let successes_of_third_node = run.count(|event| {
            matches!(event, Event::KubeadmFinished { node, exit_code: Some(0), .. } if node == "one-control-plane-3")
        });
        assert!(successes_of_third_node > 0, "{order}");
        run.assert_nothing_left();
    }
}

#[tokio::test(start_paused = true)]
async fn kubeadm_is_inspected_after_its_tasks_timeout_but_not_after_a_signal() {
    let hanging_node = "one-control-plane-2";
    let hanging_rig = || {
        let rig = Rig::new();
        rig.nodes.set_behavior(hanging_node, Behavior::Hangs);
        rig
    };
    let plan = standard_plan("one", "parallel");
    let is_inspection = |event: &Event| matches!(event, Event::FailureInspected { .. });

    let timed_out = hanging_rig().run(&plan).await;
    let stopped = hanging_rig()
        .run_and_stop_after(&plan, Duration::from_mins(1))
        .await;

    let position = timed_out.position(is_inspection);
    let Event::FailureInspected { node, facts } = &timed_out.events[position] else {
        unreachable!("the position is that of an inspection");
    };
    assert_eq!(node, hanging_node);
    assert_contains(
        facts.kubeadm_error.as_deref().expect("an error"),
        "joinder has stopped it",
    );
    assert!(position < timed_out.position_of_task_end("join"));
    assert_eq!(stopped.count(is_inspection), 0);
}

#[tokio::test(start_paused = true)]
async fn kubeadm_that_never_ends_is_ended_at_the_tasks_limit() {
    for (node, task) in [
        ("one-control-plane-1", "init"),
        ("one-control-plane-2", "join"),
    ] {
        for behavior in [Behavior::Hangs, Behavior::IgnoresCancellation] {
            let rig = Rig::new();
            rig.nodes.set_behavior(node, behavior);

            let run = rig.run(&standard_plan("one", "parallel")).await;

            let timeout = Duration::from_mins(5);
            assert_eq!(run.outcome(task), Outcome::TimedOut { timeout });
            assert_eq!(rig.nodes.cancelled_nodes(), [node]);
            assert!(run.result.first_failure.is_some());
            run.assert_nothing_left();
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_balancer_that_cannot_be_updated_is_the_error_and_kubeadm_does_not_wait_for_it() {
    let rig = Rig::new();
    rig.nodes
        .set_behavior("one-control-plane-1", Behavior::WaitsForLoadBalancer);
    let tasks =
        "[{name: create, create: {}}, {name: pause, wait: {time: 2m}}, {name: init, init: {}}]";
    let plan = plan(&format!(
        "{{version: 2, cluster: {{name: one, controlPlanes: 3}}, tasks: {tasks}}}"
    ));
    let next_update = FailingCalls::Next {
        action: "write files",
        target: "one-lb".into(),
        times: 1,
    };

    // The rule is set during the pause, so that it hits `init` and not `create`.
    let run = rig
        .run_and_act_after(&plan, Duration::from_mins(1), || {
            rig.engine.fail_calls(next_update, REFUSE);
        })
        .await;

    let reason = run.failure_reason();
    assert!(reason.starts_with("cannot write files one-lb"), "{reason}");
    assert_eq!(rig.nodes.cancelled_nodes(), ["one-control-plane-1"]);
}

#[tokio::test(start_paused = true)]
async fn an_api_server_that_never_gets_ready_does_not_outlive_a_stop() {
    let rig = Rig::new();
    rig.nodes
        .set_behavior("one-control-plane-1", Behavior::NeverServesApi);
    let plan = standard_plan("one", "parallel");

    let run = rig.run_and_stop_after(&plan, Duration::from_secs(30)).await;

    assert_eq!(run.outcome("init"), Outcome::Stopped);
    assert!(run.duration < Duration::from_secs(40), "{:?}", run.duration);
}

#[tokio::test(start_paused = true)]
async fn in_flight_bounds_how_many_join_at_once() {
    let plan = plan(
        "{version: 2, cluster: {name: one, controlPlanes: 5}, tasks: [{name: init, init: {}}, {name: join, join: {inFlight: 2}}]}",
    );

    let run = Rig::new().run(&plan).await;

    run.assert_no_failure();
    let mut running_kubeadms = 0;
    let mut max_running_kubeadms = 0;
    for event in &run.events {
        match event {
            Event::KubeadmStarted { .. } => running_kubeadms += 1,
            Event::KubeadmFinished { .. } => running_kubeadms -= 1,
            _ => {}
        }
        max_running_kubeadms = max_running_kubeadms.max(running_kubeadms);
    }
    assert_eq!(max_running_kubeadms, 2);
}

/// A join for which `knownBad` says that all patch releases of kubeadm `minor` fail with this error.
fn plan_with_known_bug(error: &str, minor: &str) -> Plan {
    plan(&format!(
        "{{version: 2, cluster: {{name: one, controlPlanes: 2}},
               knownBad: [{{kubeadm: {{'{minor}': '>=0'}}, issue: kubernetes/kubeadm#3317, fails: {{step: join, error: '{error}'}}}}],
               tasks: [{{name: init, init: {{}}}}, {{name: join, join: {{}}}}, {{name: delete, force: true, delete: {{}}}}]}}"
    ))
}

#[tokio::test(start_paused = true)]
async fn a_failure_that_is_known_does_not_fail_the_run_and_any_other_does() {
    let failing_join = Behavior::Fails("error execution phase etcd: can only promote a learner");

    // The rig's kubeadm is 1.36.
    for (known_error, known_minor, join_fails, expected_verdict) in [
        (
            "can only promote",
            "1.36",
            true,
            Some(Verdict::KnownFailure),
        ),
        ("something else", "1.36", true, Some(Verdict::Fail)),
        ("can only promote", "1.36", false, Some(Verdict::Fail)),
        ("can only promote", "1.35", true, None),
    ] {
        let rig = Rig::new();
        if join_fails {
            rig.nodes
                .set_behavior("one-control-plane-2", failing_join.clone());
        }

        let run = rig
            .run(&plan_with_known_bug(known_error, known_minor))
            .await;

        let case = format!("{known_error:?} {known_minor} {join_fails}");
        let verdict = run
            .judgements()
            .into_iter()
            .find(|judgement| judgement.name.known_bad_issue().is_some())
            .map(|judgement| judgement.verdict);
        assert_eq!(verdict, expected_verdict, "{case}");
        let is_excused = expected_verdict == Some(Verdict::KnownFailure);
        assert_eq!(run.result.first_failure.is_none(), is_excused, "{case}");
        run.assert_nothing_left();
    }
}

#[tokio::test(start_paused = true)]
async fn what_could_not_be_sampled_is_inconclusive_and_never_passed() {
    // `init` is skipped, so there is no cluster to sample.
    let workflow = "{version: 2, cluster: {name: one}, tasks: [
        {name: init, when: {etcd: '<3.0'}, init: {}},
        {name: look, expect: {members: {voters: 9}, nodes: {ready: 42}}},
        {name: wait, wait: {time: 1s}, expect: {members: {voters: 9}}}]}";

    let run = Rig::new().run(&plan(workflow)).await;

    let mut verdicts_of_tasks = Vec::new();
    for event in &run.events {
        if let Event::Judged {
            task_index: 1..,
            judgement,
            ..
        } = event
        {
            verdicts_of_tasks.push(judgement.verdict);
        }
    }
    assert_eq!(verdicts_of_tasks, [Verdict::Inconclusive; 3]);
    assert!(run.result.inconclusive);
    run.assert_no_failure();
}
