//! `knownBad` in a running case: it excuses only the failure that it names, and nothing in the user's own build.

use joinder::event::{Event, Verdict};
use joinder::runner::CaseResult;
use joinder::sys::stop::Stop;

use crate::support::{FinishedRun, Rig, Script, plan};
use crate::wanted_failures::FULL;

/// Runs `init` and this task, which is called `check`, with one known bug of this kubeadm.
async fn run(rig: &Rig, fails: &str, task: &str) -> FinishedRun {
    let workflow = format!(
        "{{version: 2, cluster: {{name: one, controlPlanes: 3}},
           knownBad: [{{issue: x/y#1, kubeadm: {{'1.36': '>=1.36.0'}}, fails: {{step: check, {fails}}}}}],
           tasks: [{{name: init, init: {{}}}}, {{name: check, {task}}}]}}"
    );
    rig.run(&plan(&workflow), "r1", &Stop::new()).await
}

#[track_caller]
fn assert_result(ran: &FinishedRun, verdict: Verdict, text: &str) {
    let on_the_bug = ran.events.iter().find_map(|event| match event {
        Event::Judged { judgement, .. } if judgement.name == "known bad: x/y#1" => Some(judgement),
        _ => None,
    });
    let judgement = on_the_bug.expect("a verdict on the known bug");
    assert!(
        judgement.verdict == verdict && judgement.actual.contains(text),
        "{judgement:?}"
    );
    assert_eq!(
        ran.result,
        CaseResult {
            first_failure: (verdict == Verdict::Fail).then(|| "check".to_owned()),
            ..CaseResult::default()
        }
    );
}

#[tokio::test(start_paused = true)]
async fn one_expectation_does_not_excuse_another() {
    let task = "expect: {members: {voters: 5, within: 1s}, nodes: {ready: 5, within: 1s}}";
    assert_result(
        &run(&Rig::new(), "error: voters", task).await,
        Verdict::Fail,
        "something else has failed too: nodes",
    );
    assert_result(
        &run(&Rig::new(), "error: voters, also: [nodes]", task).await,
        Verdict::KnownFailure,
        "has the bug",
    );
}

#[tokio::test(start_paused = true)]
async fn one_failed_join_does_not_excuse_another() {
    for (second_error, verdict) in [
        (FULL, Verdict::KnownFailure),
        (
            "error execution phase etcd-join: permission denied",
            Verdict::Fail,
        ),
    ] {
        let rig = Rig::new();
        rig.nodes.script("one-control-plane-2", Script::Fails(FULL));
        rig.nodes
            .script("one-control-plane-3", Script::Fails(second_error));
        assert_result(
            &run(&rig, "error: too many learner", "join: {}").await,
            verdict,
            "has the bug",
        );
    }
}

#[tokio::test(start_paused = true)]
async fn one_text_in_a_log_does_not_excuse_another() {
    let task = "join: {}, expect: {logs: {kubeadm: {none: [Announced, Marking]}}}";
    assert_result(
        &run(&Rig::new(), "error: Announced", task).await,
        Verdict::Fail,
        "failed too: logs kubeadm: \"Marking\"",
    );
}

#[tokio::test(start_paused = true)]
async fn an_own_image_has_the_bug_or_does_not_have_it() {
    let unfixed = Rig {
        has_own_image: true,
        ..Rig::new()
    };
    unfixed
        .nodes
        .script("one-control-plane-2", Script::Fails(FULL));
    assert_result(
        &run(&unfixed, "error: too many learner", "join: {}").await,
        Verdict::Fail,
        "this build has the bug",
    );

    let fixed = Rig {
        has_own_image: true,
        ..Rig::new()
    };
    assert_result(
        &run(&fixed, "error: too many learner", "join: {}").await,
        Verdict::Pass,
        "this build does not have it",
    );
}
