//! A cluster of only etcd: created, grown and shrunk by member steps, and removed like any cluster.

use std::time::Duration;

use joinder_checks::plan::Plan;
use joinder_model::event::{Event, MemberMilestone, Outcome};
use tokio::time::Instant;

use crate::assertions::assert_contains;
use crate::support::engine::FailingCalls;
use crate::support::{ALL_FAILURE_MODES, Behavior, Rig, count_calls_before_deletion, plan};

/// A plan for `nodes` containers: `init` starts etcd with `members` voters, and then come these tasks, each after a comma.
fn etcd_plan(members: u8, nodes: u8, tasks: &str) -> Plan {
    plan(&format!(
        "{{version: 2, cluster: {{name: one, etcd: {{members: {members}, nodes: {nodes}, args: {{snapshot-count: 100}}}}}}, tasks: [
           {{name: init, init: {{}}, expect: {{members: {{voters: {members}, started: {members}}}}}}}{tasks}]}}"
    ))
}

/// Virtual time only passes while something waits, so without the task `look` no sample would show the learner.
const ADD_SECOND_MEMBER: &str = ",
  {name: add, member: {add: {node: etcd2}}},
  {name: look, wait: {time: 1s}},
  {name: start, member: {start: {node: etcd2}}},
  {name: promote, member: {promote: {node: etcd2, within: 10s}}, expect: {members: {voters: 2, learners: 0}, promotion: {max: 30s}}},
  {name: votes, wait: {until: voter, nodes: [etcd1, etcd2]}}";

#[tokio::test(start_paused = true)]
async fn a_learner_is_added_started_and_promoted_and_all_goes_again() {
    let rig = Rig::new();

    let run = rig.run(&etcd_plan(1, 2, ADD_SECOND_MEMBER)).await;

    run.assert_passed();
    for expected in [MemberMilestone::Started, MemberMilestone::Promoted] {
        let count = run.count(|event| {
            matches!(event, Event::MemberMilestone { name, milestone, .. } if name == "one-etcd-2" && *milestone == expected)
        });
        assert!(count > 0, "{expected:?}");
    }

    run.assert_nothing_left();
    assert_eq!(run.kubeconfig, None);
    assert_contains(
        &run.messages(),
        "added one-etcd-2 as a learner via one-etcd-1",
    );
}

#[tokio::test(start_paused = true)]
async fn founding_members_start_all_at_once() {
    let run = Rig::new().run(&etcd_plan(3, 3, "")).await;
    run.assert_passed();
}

#[tokio::test(start_paused = true)]
async fn a_refusal_is_what_was_wanted_or_fails_the_task() {
    let tasks = ",
      {name: first, member: {add: {node: etcd2}}},
      {name: second, member: {add: {node: etcd3}, fails: too many learner}},
      {name: early, member: {promote: {node: etcd2, within: 1s}, fails: in sync with leader}},
      {name: again, ignoreError: true, member: {add: {node: etcd3}}},
      {name: other, ignoreError: true, member: {add: {node: etcd3}, fails: already exists}},
      {name: well, ignoreError: true, member: {remove: {node: etcd2}, fails: member not found}}";

    let run = Rig::new().run(&etcd_plan(1, 3, tasks)).await;

    for task in ["first", "second", "early"] {
        assert_eq!(run.outcome(task), Outcome::Passed, "{task}");
    }
    for (task, expected_reason) in [
        ("again", "add one-etcd-3 as a learner"),
        ("other", "too many learner"),
        ("well", "expected an error with \"member not found\""),
    ] {
        assert!(
            matches!(run.outcome(task), Outcome::Failed { reason } if reason.contains(expected_reason)),
            "{task}: {:?}",
            run.outcome(task)
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_temporary_refusal_is_retried_as_long_as_the_task_allows() {
    let tasks = ",
      {name: first, member: {add: {node: etcd2}}},
      {name: waits, member: {add: {node: etcd3, within: 7s}, fails: too many learner}}";
    let began = Instant::now();

    let run = Rig::new().run(&etcd_plan(1, 3, tasks)).await;

    run.assert_passed();
    assert!(
        began.elapsed() >= Duration::from_millis(6_900),
        "{:?}",
        began.elapsed()
    );
}

#[tokio::test(start_paused = true)]
async fn etcd_that_ends_at_once_is_no_start() {
    let rig = Rig::new();
    rig.nodes
        .set_behavior("one-etcd-2", Behavior::Fails("bad flag"));

    let run = rig.run(&etcd_plan(1, 2, ", {name: add, member: {add: {node: etcd2}}}, {name: start, member: {start: {node: etcd2}}}")).await;

    run.assert_first_failure("start");
    assert_contains(&run.failure_reason(), "etcd does not run");
    run.assert_nothing_left();
}

#[tokio::test(start_paused = true)]
async fn a_member_comes_back_after_a_stop_and_after_its_removal() {
    let tasks = &format!(
        "{ADD_SECOND_MEMBER},
      {{name: unknown, ignoreError: true, member: {{start: {{node: etcd2}}}}}},
      {{name: stop, member: {{stop: {{node: etcd2, how: kill}}}}}},
      {{name: gone, ignoreError: true, member: {{stop: {{node: etcd2}}}}}},
      {{name: back, member: {{start: {{node: etcd2, until: serving}}}}}},
      {{name: restart, restart: {{nodes: etcd2, what: etcd}}}},
      {{name: remove, member: {{remove: {{node: etcd2}}}}, expect: {{members: {{voters: 1}}}}}},
      {{name: again, member: {{add: {{node: etcd2, as: voter}}}}}},
      {{name: joins, member: {{start: {{node: etcd2}}}}, expect: {{members: {{voters: 2}}}}}}"
    );

    let run = Rig::new().run(&etcd_plan(1, 2, tasks)).await;

    run.assert_passed();
    assert!(
        matches!(run.outcome("unknown"), Outcome::Failed { reason } if reason.contains("it is already running"))
    );
    assert!(
        matches!(run.outcome("gone"), Outcome::Failed { reason } if reason.contains("etcd does not run"))
    );
}

/// Whichever call fails, nothing is left. A call that fails during the deletion is tried again; an earlier one fails the run.
#[tokio::test(start_paused = true)]
async fn every_call_fails_once_in_each_way() {
    let tasks =
        ", {name: put, member: {put: {entries: 10}}}, {name: delete, force: true, delete: {}}";
    let plan = etcd_plan(2, 3, tasks);
    let undisturbed = Rig::new();
    undisturbed.run(&plan).await.assert_passed();
    let calls = undisturbed.engine.calls();
    let deletion_start = count_calls_before_deletion(&calls);
    assert!(deletion_start > 8, "{deletion_start} of {}", calls.len());
    assert!(
        deletion_start < calls.len(),
        "{deletion_start} of {}",
        calls.len()
    );

    for (index, call) in calls.iter().enumerate() {
        for mode in ALL_FAILURE_MODES {
            let rig = Rig::new();
            rig.engine.fail_calls(FailingCalls::Nth(index + 1), mode);

            let run = rig.run(&plan).await;

            let case = format!(
                "call {} ({call:?}), {mode:?}: {:?}",
                index + 1,
                run.outcomes()
            );
            assert_eq!(run.leftovers, [""; 0], "{case}");
            assert!(!run.result.has_leftovers, "{case}");
            assert!(run.reported_leftovers().is_empty(), "{case}");
            assert_eq!(
                run.has_failed_or_aborted(),
                index < deletion_start,
                "{case}"
            );
        }
    }
}
