//! `knownBad` in a running case: it excuses only the failure that it names, and nothing in the user's own build.

use joinder_checks::judge::CaseResult;
use joinder_model::event::Verdict;

use crate::assertions::assert_contains;
use crate::support::{Behavior, FinishedRun, Rig, plan};
use crate::wanted_failures::TOO_MANY_LEARNERS;

/// Runs `init` and a task `check` with the keys `task_keys`. A known bug of this kubeadm says that `check` fails as `fails_keys` describe.
async fn run_with_known_bug(rig: &Rig, fails_keys: &str, task_keys: &str) -> FinishedRun {
    let workflow = format!(
        "{{version: 2, cluster: {{name: one, controlPlanes: 3}},
           knownBad: [{{issue: x/y#1, kubeadm: {{'1.36': '>=1.36.0'}}, fails: {{step: check, {fails_keys}}}}}],
           tasks: [{{name: init, init: {{}}}}, {{name: check, {task_keys}}}]}}"
    );
    rig.run(&plan(&workflow)).await
}

/// Asserts the verdict on the known bug and a part of its text, and that the case fails exactly if that verdict is `Fail`.
#[track_caller]
fn assert_known_bug_verdict(run: &FinishedRun, verdict: Verdict, text: &str) {
    let judgement = run.judgement("known bad: x/y#1");
    assert_eq!(judgement.verdict, verdict, "{judgement:?}");
    assert_contains(&judgement.actual, text);

    let mut expected = CaseResult::default();
    if verdict == Verdict::Fail {
        expected.first_failure = Some("check".to_owned());
    }
    assert_eq!(run.result, expected);
}

#[tokio::test(start_paused = true)]
async fn one_expectation_does_not_excuse_another() {
    let task = "expect: {members: {voters: 5, within: 1s}, nodes: {ready: 5, within: 1s}}";

    let run = run_with_known_bug(&Rig::new(), "error: voters", task).await;
    assert_known_bug_verdict(&run, Verdict::Fail, "something else has failed too: nodes");

    let run = run_with_known_bug(&Rig::new(), "error: voters, also: [nodes]", task).await;
    assert_known_bug_verdict(&run, Verdict::KnownFailure, "has the bug");
}

#[tokio::test(start_paused = true)]
async fn one_failed_join_does_not_excuse_another() {
    for (second_error, verdict) in [
        (TOO_MANY_LEARNERS, Verdict::KnownFailure),
        (
            "error execution phase etcd-join: permission denied",
            Verdict::Fail,
        ),
    ] {
        let rig = Rig::new();
        rig.nodes
            .set_behavior("one-control-plane-2", Behavior::Fails(TOO_MANY_LEARNERS));
        rig.nodes
            .set_behavior("one-control-plane-3", Behavior::Fails(second_error));

        let run = run_with_known_bug(&rig, "error: too many learner", "join: {}").await;
        assert_known_bug_verdict(&run, verdict, "has the bug");
    }
}

#[tokio::test(start_paused = true)]
async fn one_text_in_a_log_does_not_excuse_another() {
    let task = "join: {}, expect: {logs: {kubeadm: {none: [Announced, Marking]}}}";

    let run = run_with_known_bug(&Rig::new(), "error: Announced", task).await;
    assert_known_bug_verdict(&run, Verdict::Fail, "failed too: logs kubeadm: \"Marking\"");
}

#[tokio::test(start_paused = true)]
async fn an_own_image_has_the_bug_or_does_not_have_it() {
    let unfixed = Rig {
        has_own_image: true,
        ..Rig::new()
    };
    unfixed
        .nodes
        .set_behavior("one-control-plane-2", Behavior::Fails(TOO_MANY_LEARNERS));

    let run = run_with_known_bug(&unfixed, "error: too many learner", "join: {}").await;
    assert_known_bug_verdict(&run, Verdict::Fail, "this build has the bug");

    let fixed = Rig {
        has_own_image: true,
        ..Rig::new()
    };

    let run = run_with_known_bug(&fixed, "error: too many learner", "join: {}").await;
    assert_known_bug_verdict(&run, Verdict::Pass, "this build does not have it");
}

#[tokio::test(start_paused = true)]
async fn a_known_error_excuses_damage_only_if_the_bug_names_it() {
    for (fails, code) in [
        ("error: too many learner", 100),
        ("error: too many learner, residue: voter", 100),
        ("error: too many learner, residue: voter, damage: []", 100),
        ("error: too many learner, damage: [lost-member]", 100),
        ("error: too many learner, damage: [unstarted-voter]", 0),
    ] {
        let rig = Rig::new();
        rig.nodes.set_behavior(
            "one-control-plane-2",
            Behavior::LeavesVoter(TOO_MANY_LEARNERS),
        );
        let workflow = format!(
            "{{version: 2, cluster: {{name: one, controlPlanes: 2}}, load: {{off: true}}, invariants: {{off: [learner-first]}},
               knownBad: [{{issue: x/y#1, kubeadm: {{'1.36': '>=1.36.0'}}, fails: {{step: join, {fails}}}}}],
               tasks: [{{name: init, init: {{}}}}, {{name: join, join: {{}}}}]}}"
        );

        let run = rig.run(&plan(&workflow)).await;

        assert_eq!(run.exit_code(), code, "{fails}: {:#?}", run.judgements());
    }
}
