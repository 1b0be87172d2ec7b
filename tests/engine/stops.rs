//! The first signal ends ordinary work and leaves nothing; the second one leaves, and says what.

use std::time::Duration;

use crate::support::engine::{FailingCalls, FailureMode};
use joinder::event::{Event, Evidence, Outcome, Verdict};
use joinder::plan::Plan;
use joinder::sys::stop::Stop;

use crate::support::{FinishedRun, Rig, Script, plan, workflow};
use crate::wanted_failures::FULL;

/// The number of calls of an undisturbed run.
async fn calls() -> usize {
    let rig = Rig::new();
    rig.run(&workflow("one", "parallel"), "r1", &Stop::new())
        .await;
    rig.engine.calls().len()
}

#[tokio::test(start_paused = true)]
async fn a_soft_stop_at_every_call_leaves_nothing() {
    for nth in 1..=calls().await {
        let rig = Rig::new();
        let stop = Stop::new();
        rig.engine.cancel_at_call(nth, stop.soft.clone());
        let ran = rig.run(&workflow("one", "parallel"), "r1", &stop).await;
        let what = format!("stop at call {nth}: {:?}", ran.outcomes());
        assert_eq!(ran.left, [""; 0], "{what}");
        assert_eq!(
            (
                ran.result.first_failure.as_deref(),
                ran.result.has_leftovers
            ),
            (None, false),
            "{what}"
        );
        assert!(ran.result.stopped, "it shows nothing: {what}");
        assert!(ran.took < Duration::from_secs(30), "{what}: {:?}", ran.took);
        let outcomes = ran.outcomes();
        assert!(outcomes.last().is_some_and(Outcome::passed), "{what}");
        let stopped = outcomes.iter().filter(|o| **o == Outcome::Stopped).count();
        assert_eq!(stopped, usize::from(!outcomes[2].passed()), "{what}");
    }
}

/// Runs a plan, and stops it softly after this time.
async fn stopped_after(time: Duration, rig: &Rig, plan: &Plan) -> FinishedRun {
    let stop = Stop::new();
    let signal = async {
        tokio::time::sleep(time).await;
        stop.soft.cancel();
    };
    tokio::join!(rig.run(plan, "r1", &stop), signal).0
}

/// Asserts that a run counts as stopped, and that no task or verdict has failed.
fn assert_only_stopped(ran: &FinishedRun, what: &str) {
    assert_eq!(
        (ran.result.stopped, ran.result.first_failure.as_deref()),
        (true, None),
        "{what}: {:?}",
        ran.outcomes()
    );
    for event in &ran.events {
        assert!(
            !matches!(event, Event::Judged { judgement, .. } if judgement.verdict == Verdict::Fail),
            "{what}: {event:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_stop_while_an_expectation_waits_is_not_a_failure() {
    let known = "knownBad: [{kubeadm: {'1.36': '>=1.36.0'}, issue: 'a/b#1', fails: {step: join, error: 'nodes: '}}],";
    for (error, head, expect) in [
        (None, "", "{nodes: {ready: 9}}"),
        (None, "", "{members: {voters: 9}}"),
        (
            Some(FULL),
            "",
            "{joins: {cp2: {fails: too many}}, nodes: {ready: 9}}",
        ),
        (Some(FULL), known, "{nodes: {ready: 9}}"),
    ] {
        let tasks =
            format!("[{{name: init, init: {{}}}}, {{name: join, join: {{}}, expect: {expect}}}]");
        let plan = plan(&format!(
            "{{version: 2, cluster: {{name: one, controlPlanes: 2}}, {head} tasks: {tasks}}}"
        ));
        let rig = || {
            let rig = Rig::new();
            if let Some(error) = error {
                rig.nodes
                    .script("one-control-plane-2", Script::Fails(error));
            }
            rig
        };
        let whole = rig().run(&plan, "r1", &Stop::new()).await.took;
        let ran = stopped_after(whole.saturating_sub(Duration::from_secs(2)), &rig(), &plan).await;
        let step_ended = |event: &Event| {
            matches!(
                event,
                Event::Evidence {
                    task_index: 2,
                    evidence: Evidence::StepEnded { .. }
                }
            )
        };
        assert!(
            ran.events.iter().any(step_ended),
            "{expect}: the signal must come after the step"
        );
        assert_only_stopped(&ran, expect);
        assert_eq!(ran.outcome("join"), Outcome::Stopped, "{expect}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_stop_at_every_call_fails_no_fault() {
    // without a `delete` task, so that the last calls come after the last task
    let plan = plan(
        "{version: 2, cluster: {name: one, controlPlanes: 2}, tasks: [
           {name: init, init: {}, faults: [{id: early, on: {phase: etcd}, do: {pause: {what: kubelet, nodes: cp1}}, until: 1s}]},
           {name: later, fault: {id: later, on: {event: learner-announced}, do: {partition: {from: cp2, to: first}}, until: 1s}},
           {name: join, join: {}}]}",
    );
    let rig = Rig::new();
    assert_eq!(
        rig.run(&plan, "r1", &Stop::new())
            .await
            .result
            .first_failure,
        None
    );
    for nth in 1..=rig.engine.calls().len() {
        let (rig, stop) = (Rig::new(), Stop::new());
        rig.engine.cancel_at_call(nth, stop.soft.clone());
        assert_only_stopped(
            &rig.run(&plan, "r1", &stop).await,
            &format!("stop at call {nth}"),
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_stop_does_not_hide_a_failure_that_let_other_tasks_continue() {
    let wait = "{name: wait, timeout: 9m, wait: {time: 8m}}";
    for (tasks, failed) in [
        (
            format!(
                "{{name: both, group: {{keepGoing: true, tasks: [{{name: nine, expect: {{members: {{voters: 9}}}}}}, {wait}]}}}}"
            ),
            "both",
        ),
        (
            format!("{{name: fill, exec: {{nodes: first, command: [fill-up]}}}}, {wait}"),
            "no-alarm",
        ),
    ] {
        let head =
            "version: 2, cluster: {name: one, controlPlanes: 1}, invariants: {failFast: false}";
        let plan = plan(&format!(
            "{{{head}, tasks: [{{name: init, init: {{}}}}, {tasks}]}}"
        ));
        let rig = Rig::new();
        let ran = stopped_after(Duration::from_mins(2), &rig, &plan).await;
        assert_eq!(ran.outcome("wait"), Outcome::Stopped);
        assert_eq!(
            (ran.result.first_failure.as_deref(), ran.result.stopped),
            (Some(failed), false)
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_stop_after_a_failure_does_not_hide_it() {
    let run = async |nth: usize| {
        let (rig, stop) = (Rig::new(), Stop::new());
        rig.nodes.script(
            "one-control-plane-2",
            Script::Fails("error execution phase etcd: no"),
        );
        rig.engine.cancel_at_call(nth, stop.soft.clone());
        let ran = rig.run(&workflow("one", "parallel"), "r1", &stop).await;
        (ran.result, rig.engine.calls().len())
    };
    let (_, all) = run(usize::MAX).await;
    let mut failed = 0;
    for nth in 1..=all {
        let (result, _) = run(nth).await;
        assert_eq!(
            result.stopped,
            result.first_failure.is_none(),
            "stop at call {nth}: {result:?}"
        );
        failed += usize::from(!result.stopped);
    }
    assert!((1..all).contains(&failed), "{failed} of {all}");
}

#[tokio::test(start_paused = true)]
async fn a_hard_stop_at_every_call_ends_at_once_and_names_what_is_left() {
    for nth in 1..=calls().await {
        let rig = Rig::new();
        let stop = Stop::new();
        rig.engine.cancel_at_call(nth, stop.hard.clone());
        let ran = rig.run(&workflow("one", "parallel"), "r1", &stop).await;
        let what = format!(
            "hard stop at call {nth}: {:?} {:?}",
            ran.outcomes(),
            ran.reported_leftovers()
        );
        assert!(ran.took < Duration::from_secs(5), "{what}: {:?}", ran.took);
        assert_eq!(ran.result.has_leftovers, !ran.left.is_empty(), "{what}");
        for left in &ran.left {
            assert!(
                ran.reported_leftovers()
                    .iter()
                    .any(|reported| reported.starts_with(left.as_str())),
                "{left} is not told: {what}"
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_hard_stop_does_not_wait_for_an_engine_that_hangs() {
    let rig = Rig::new();
    let stop = Stop::new();
    let first = "one-control-plane-1".to_owned();
    rig.engine.fail_calls(
        FailingCalls::Next {
            action: "start container",
            target: first,
            times: usize::MAX,
        },
        FailureMode::Hang,
    );
    let late = async {
        tokio::time::sleep(Duration::from_secs(10)).await;
        rig.engine.fail_calls(
            FailingCalls::Next {
                action: "list containers",
                target: String::new(),
                times: usize::MAX,
            },
            FailureMode::Hang,
        );
        stop.soft.cancel();
        tokio::time::sleep(Duration::from_secs(1)).await;
        stop.hard.cancel();
    };
    let plan = workflow("one", "parallel");
    let (ran, ()) = tokio::join!(rig.run(&plan, "r1", &stop), late);
    assert!(ran.took < Duration::from_secs(20), "{:?}", ran.took);
    assert!(ran.result.has_leftovers);
    let reported = ran.reported_leftovers().join("\n");
    assert!(
        reported.contains("io.joinder.run=r1"),
        "how to find what could not even be listed: {reported}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_stop_ends_a_boot_whose_agent_never_answers() {
    let rig = Rig::new();
    rig.nodes.mute("one-control-plane-2");
    let plan = workflow("one", "parallel");
    let ran = stopped_after(Duration::from_secs(5), &rig, &plan).await;
    assert_eq!(ran.outcomes()[0], Outcome::Stopped);
    assert_eq!(ran.left, [""; 0]);
    assert!(ran.took < Duration::from_secs(10), "{:?}", ran.took);
}

#[tokio::test(start_paused = true)]
async fn a_stop_does_not_wait_for_a_call_that_hangs_and_removes_what_it_makes_later() {
    let rig = Rig::new();
    let target = "one-control-plane-2".to_owned();
    rig.engine.fail_calls(
        FailingCalls::Next {
            action: "create container",
            target,
            times: 1,
        },
        FailureMode::ExecuteAfter(Duration::from_secs(25)),
    );
    let plan = workflow("one", "parallel");
    let ran = stopped_after(Duration::from_secs(5), &rig, &plan).await;
    assert_eq!(ran.outcomes()[0], Outcome::Stopped);
    assert_eq!((ran.left, ran.result.has_leftovers), (vec![], false));
    assert!(ran.took < Duration::from_mins(1), "{:?}", ran.took);
}

#[tokio::test(start_paused = true)]
async fn a_stop_does_not_wait_for_a_late_node() {
    for join in [
        "{jitter: 9m, seed: 1}",
        "{order: serial, provision: {delay: 4m}}",
        "{provision: {delay: 9m, upFront: true}}",
    ] {
        let rig = Rig::new();
        let tasks = format!("[{{name: init, init: {{}}}}, {{name: join, join: {join}}}]");
        let plan = plan(&format!(
            "{{version: 2, cluster: {{name: one, controlPlanes: 3}}, tasks: {tasks}}}"
        ));
        let ran = stopped_after(Duration::from_secs(30), &rig, &plan).await;
        assert_eq!(ran.outcomes()[1], Outcome::Stopped);
        assert!(ran.took < Duration::from_secs(40), "{:?}", ran.took);
    }
}

#[tokio::test(start_paused = true)]
async fn a_stop_in_the_middle_of_kubeadm_ends_it_in_its_node() {
    for node in ["one-control-plane-1", "one-control-plane-3"] {
        for script in [Script::Hangs, Script::Stubborn] {
            let rig = Rig::new();
            rig.nodes.script(node, script.clone());
            let plan = workflow("one", "parallel");
            let ran = stopped_after(Duration::from_secs(30), &rig, &plan).await;
            assert_eq!(
                ran.outcomes()
                    .iter()
                    .filter(|o| **o == Outcome::Stopped)
                    .count(),
                1,
                "{:?}",
                ran.outcomes()
            );
            assert_eq!(rig.nodes.cancelled(), [node]);
            assert_eq!(ran.left, [""; 0]);
            // what does not end when it is told to is given up on
            assert!(
                ran.took < Duration::from_secs(55),
                "{node} {script:?}: {:?}",
                ran.took
            );
        }
    }
}
