//! Invariants while a case runs: what a violation stops, and how the other invariants are judged then.

use joinder_checks::invariant::Invariant;
use joinder_checks::judge::CaseResult;
use joinder_checks::plan::Plan;
use joinder_model::event::{Event, INVARIANTS_TASK, Judgement, Outcome, Verdict};

use crate::support::{Behavior, FinishedRun, REFUSE, Rig, every_call, plan, standard_plan};

/// The judgements of invariants, which belong to no task of the workflow.
pub(crate) fn invariant_judgements(run: &FinishedRun) -> Vec<&Judgement> {
    let mut judgements = Vec::new();
    for event in &run.events {
        if let Event::Judged {
            task_index: 0,
            task_name,
            judgement,
        } = event
            && task_name == INVARIANTS_TASK
        {
            judgements.push(judgement);
        }
    }
    judgements
}

/// The verdict on an invariant; `None` if it was not judged.
pub(crate) fn verdict(run: &FinishedRun, invariant: Invariant) -> Option<Verdict> {
    invariant_judgements(run)
        .into_iter()
        .find(|judgement| judgement.name == invariant.check_id())
        .map(|judgement| judgement.verdict)
}

/// A plan whose task `fill` makes etcd raise an alarm, followed by `wait`, `look` and `delete`.
/// `extra_keys` are top-level keys of the workflow, each followed by a comma.
fn plan_with_alarm(extra_keys: &str) -> Plan {
    plan(&format!(
        "{{version: 2, cluster: {{name: one, controlPlanes: 1}}, {extra_keys} tasks: [
           {{name: init, init: {{}}}},
           {{name: fill, exec: {{nodes: first, command: [fill-up]}}}},
           {{name: wait, timeout: 5m, wait: {{time: 2m}}}},
           {{name: look, expect: {{members: {{voters: 1}}}}}},
           {{name: delete, force: true, delete: {{}}}}]}}"
    ))
}

#[tokio::test(start_paused = true)]
async fn each_is_judged_once_and_what_could_be_seen_holds() {
    let run = Rig::new().run(&standard_plan("one", "parallel")).await;

    let judgements = invariant_judgements(&run);
    assert_eq!(run.result, CaseResult::default(), "{judgements:?}");
    let names: Vec<_> = judgements
        .iter()
        .map(|judgement| judgement.name.clone())
        .collect();
    assert_eq!(names, Invariant::ALL.map(Invariant::check_id));
    let lines: Vec<String> = judgements
        .iter()
        .map(|judgement| format!("{} {:?}", judgement.name, judgement.verdict))
        .collect();
    insta::assert_snapshot!(lines.join("\n"));

    // Only judgements follow the last task.
    let last_task_end = run.last_position(|event| matches!(event, Event::TaskFinished { .. }));
    for event in &run.events[last_task_end + 1..] {
        assert!(matches!(event, Event::Judged { .. }), "{event:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_broken_one_ends_ordinary_work_and_leaves_cleanup_alone() {
    let run = Rig::new().run(&plan_with_alarm("")).await;

    run.assert_first_failure("no-alarm");
    assert_eq!(run.exit_code(), 100);
    assert_eq!(run.outcome("wait"), Outcome::Stopped);
    let reason = "no-alarm does not hold".into();
    assert_eq!(run.outcome("look"), Outcome::Skipped { reason });
    assert_eq!(run.outcome("delete"), Outcome::Passed);
    run.assert_nothing_left();

    let violation = run.position(|event| matches!(event, Event::Judged { task_index: 0, .. }));
    assert!(
        violation < run.position_of_task_end("wait"),
        "the violation is published at once"
    );
    assert_eq!(
        invariant_judgements(&run).len(),
        Invariant::ALL.len(),
        "the others are judged too"
    );
}

#[tokio::test(start_paused = true)]
async fn without_fail_fast_the_case_goes_on_and_fails_at_its_end() {
    let rig = Rig::new();

    let run = rig
        .run(&plan_with_alarm("invariants: {failFast: false},"))
        .await;

    assert!(
        run.outcomes().iter().all(Outcome::passed),
        "{:?}",
        run.outcomes()
    );
    run.assert_first_failure("no-alarm");
    assert_eq!(verdict(&run, Invariant::NoAlarm), Some(Verdict::Fail));
    assert!(run.messages().contains("logs of the nodes are in"));
}

#[tokio::test(start_paused = true)]
async fn one_that_is_off_is_not_judged() {
    let rig = Rig::new();

    let run = rig
        .run(&plan_with_alarm("invariants: {off: [no-alarm]},"))
        .await;

    run.assert_passed();
    assert_eq!(verdict(&run, Invariant::NoAlarm), None);
}

#[tokio::test(start_paused = true)]
async fn other_data_on_one_voter_is_found_at_the_end_of_a_task() {
    let rig = Rig::new();
    rig.nodes.corrupt_etcd_data("one-control-plane-2");

    let run = rig.run(&standard_plan("one", "serial")).await;

    run.assert_first_failure("I10 data-equal");
}

#[tokio::test(start_paused = true)]
async fn what_is_left_has_its_own_exit_code() {
    let rig = Rig::new();
    rig.engine.fail_calls(
        every_call("remove container", "one-control-plane-1"),
        REFUSE,
    );
    let workflow =
        "{version: 2, cluster: {name: one, controlPlanes: 1}, tasks: [{name: init, init: {}}]}";

    let run = rig.run(&plan(workflow)).await;

    assert_eq!(verdict(&run, Invariant::NothingLeft), Some(Verdict::Fail));
    assert_eq!(run.exit_code(), 101);
}

/// Runs a join that fails with an error that names no cause, while `knownBad` says that the task `known_bad_task` fails.
async fn run_with_vague_join_error(known_bad_task: &str) -> FinishedRun {
    let rig = Rig::new();
    let error = "error execution phase etcd-join: timed out waiting for the condition";
    rig.nodes
        .set_behavior("one-control-plane-2", Behavior::Fails(error));
    let workflow = format!(
        "{{version: 2, cluster: {{name: one, controlPlanes: 2}},
               knownBad: [{{kubeadm: {{\"1.36\": \">=1.36.0\"}}, issue: x/y#1, fails: {{step: {known_bad_task}, error: timed out}}}}],
               tasks: [{{name: init, init: {{}}}}, {{name: join, join: {{}}}}, {{name: other, wait: {{time: 1s}}}}]}}"
    );

    rig.run(&plan(&workflow)).await
}

#[tokio::test(start_paused = true)]
async fn what_a_known_failure_breaks_is_known_with_it() {
    let known_for_join = run_with_vague_join_error("join").await;
    known_for_join.assert_passed();
    assert_eq!(
        verdict(&known_for_join, Invariant::Cause),
        Some(Verdict::KnownFailure)
    );

    let known_for_other_task = run_with_vague_join_error("other").await;
    assert_eq!(
        verdict(&known_for_other_task, Invariant::Cause),
        Some(Verdict::Fail)
    );
}
