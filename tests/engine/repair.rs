//! What failed joins leave, and its repair.

use std::time::Duration;

use joinder_agent::Call;
use joinder_model::event::Verdict;
use tokio::time::sleep;

use crate::assertions::assert_contains;
use crate::support::{Behavior, FinishedRun, Rig, plan};

/// A task in which cp2 joins, and its kubeadm is killed when etcd has carried out this call.
fn join_killed_after(call: &str) -> String {
    join_killed_at(call, "answer")
}

/// A task in which cp2 joins, and its kubeadm is killed at the `request` or the `answer` of this call to etcd.
fn join_killed_at(call: &str, stage: &str) -> String {
    format!(
        "{{name: join, join: {{nodes: cp2}}, expect: {{joins: {{cp2: {{fails: it was killed}}}}}},
           faults: [{{id: killed, on: {{call: {call}, at: {stage}}}, do: {{kill: {{what: kubeadm, nodes: cp2}}}}}}]}}"
    )
}

/// Runs these tasks between `init` and `delete`, for three control planes, without the invariants that a killed join breaks.
async fn run_tasks(rig: &Rig, tasks: &[&str]) -> FinishedRun {
    let plan = plan(&format!(
        "{{version: 2, cluster: {{name: one, controlPlanes: 3}}, invariants: {{off: [started, cause, truthful]}}, tasks: [
           {{name: init, init: {{}}}}, {}, {{name: delete, force: true, delete: {{}}}}]}}",
        tasks.join(", ")
    ));
    rig.run(&plan).await
}

const JOIN_AGAIN: &str =
    "{name: again, join: {nodes: cp2}, expect: {joins: ok, members: {voters: 2, learners: 0}}}";

#[tokio::test(start_paused = true)]
async fn a_learner_that_the_reset_leaves_is_taken_out_and_the_node_joins_again() {
    let rig = Rig::new();
    rig.nodes
        .set_behavior("one-control-plane-2", Behavior::LeavesMember);
    let repair = "{name: repair, repair: {}, expect: {members: {voters: 1, learners: 0}}}";

    let run = run_tasks(&rig, &[&join_killed_after("MemberAdd"), repair, JOIN_AGAIN]).await;

    run.assert_no_failure();
    let text = "repaired one-control-plane-2: kubeadm reset; removed its unnamed-learner 2 from etcd via one-control-plane-1";
    assert_contains(&run.messages(), text);
    assert_eq!(run.reset_nodes().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn only_a_learner_that_has_never_run_can_be_kept_for_the_next_join() {
    for (call, stage, kept_count) in [("MemberAdd", "answer", 1), ("MemberPromote", "request", 0)] {
        let rig = Rig::new();
        rig.nodes
            .set_behavior("one-control-plane-2", Behavior::LeavesMember);
        let repair = format!(
            "{{name: repair, repair: {{keepUnusedLearner: true}}, expect: {{members: {{voters: 1, learners: {kept_count}}}}}}}"
        );

        let run = run_tasks(&rig, &[&join_killed_at(call, stage), &repair, JOIN_AGAIN]).await;

        run.assert_no_failure();
        assert_eq!(run.reset_nodes().len(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn what_the_reset_itself_removes_is_attributed_to_it() {
    let rig = Rig::new();
    let repair = "{name: repair, repair: {nodes: cp2}}";

    let run = run_tasks(&rig, &[&join_killed_after("MemberAdd"), repair, JOIN_AGAIN]).await;

    run.assert_no_failure();
    assert_contains(
        &run.messages(),
        "kubeadm reset; that also removed its unnamed-learner from etcd",
    );
}

#[tokio::test(start_paused = true)]
async fn a_voter_goes_out_of_etcd_before_its_data_goes() {
    let rig = Rig::new();
    let repair = "{name: repair, repair: {nodes: cp2}}";

    let run = run_tasks(
        &rig,
        &[&join_killed_after("MemberPromote"), repair, JOIN_AGAIN],
    )
    .await;

    run.assert_no_failure();

    // The fake `kubeadm reset` would remove the member itself, so this message shows that joinder removed it first.
    assert_contains(
        &run.messages(),
        "kubeadm reset; removed its voter 2 from etcd via one-control-plane-1",
    );
}

#[tokio::test(start_paused = true)]
async fn a_voter_is_only_removed_once_its_kubelet_has_stopped() {
    let rig = Rig::new();
    rig.nodes
        .set_program_output("one-control-plane-2", "systemctl", &["no bus"], 1);
    let repair = "{name: repair, ignoreError: true, repair: {nodes: cp2}}";
    let check = "{name: check, expect: {members: {voters: 2}}}";

    let run = run_tasks(&rig, &[&join_killed_after("MemberPromote"), repair, check]).await;

    run.assert_no_failure();
    assert!(run.reset_nodes().is_empty());
}

#[tokio::test(start_paused = true)]
async fn nothing_to_repair_is_reported_and_nothing_is_done() {
    let rig = Rig::new();
    let repair_all = "{name: all, repair: {}}";
    let repair_two = "{name: one, repair: {nodes: [cp2, cp3]}}";

    let run = run_tasks(&rig, &["{name: join, join: {}}", repair_all, repair_two]).await;

    run.assert_no_failure();
    for text in [
        "no failed joins and no orphaned learners",
        "nothing to repair on one-control-plane-3: its last join did not fail",
    ] {
        assert!(run.messages().contains(text), "{text}: {}", run.messages());
    }

    assert_eq!(
        run.reset_nodes().len(),
        0,
        "a node that has joined is not reset"
    );
}

#[tokio::test(start_paused = true)]
async fn a_voter_stays_where_it_is_needed_for_the_quorum() {
    let rig = Rig::new();
    let join_third = "{name: third, join: {nodes: cp3}, expect: {joins: {cp3: {fails: it was killed, residue: voter}}},
        faults: [{id: killed, on: {call: MemberPromote, node: cp3, at: answer}, do: {kill: {what: kubeadm, nodes: cp3}}}]}";
    let kill_node = "{name: dead, fault: {id: dead, do: {kill: {what: node, nodes: cp2}}}}";

    let run = run_tasks(
        &rig,
        &[
            "{name: second, join: {nodes: cp2}}",
            join_third,
            kill_node,
            "{name: repair, repair: {nodes: cp3}}",
        ],
    )
    .await;

    run.assert_first_failure("repair");
    let expected_reason = "cannot repair one-control-plane-3: only 1 of the 2 remaining voters answer, so the quorum would be lost";
    let reason = run.outcome("repair").reason().unwrap_or_default();
    assert_contains(&reason, expected_reason);
    assert_eq!(run.reset_nodes().len(), 0, "nothing was touched");
}

#[tokio::test(start_paused = true)]
async fn the_learner_of_a_node_that_is_dead_is_taken_out_without_a_reset() {
    let rig = Rig::new();
    let kill_node = "{name: dead, fault: {id: dead, do: {kill: {what: node, nodes: cp2}}}}";
    let join_third = "{name: third, join: {nodes: cp3}, expect: {joins: ok}}";

    let run = run_tasks(
        &rig,
        &[
            &join_killed_after("MemberAdd"),
            kill_node,
            "{name: repair, repair: {}}",
            join_third,
        ],
    )
    .await;

    run.assert_no_failure();
    let text = "so nothing could be reset; removed its unnamed-learner 2 from etcd via one-control-plane-1";
    assert_contains(&run.messages(), text);
    assert_eq!(run.reset_nodes().len(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_learner_that_has_started_is_taken_out_whether_the_reset_does_it_or_not() {
    for (reset_leaves_member, expected_message) in [
        (
            true,
            "removed its named-learner 2 from etcd via one-control-plane-1",
        ),
        (false, "that also removed its named-learner from etcd"),
    ] {
        let rig = Rig::new();
        if reset_leaves_member {
            rig.nodes
                .set_behavior("one-control-plane-2", Behavior::LeavesMember);
        }
        let repair = "{name: repair, repair: {}, expect: {members: {voters: 1, learners: 0}}}";

        let run = run_tasks(
            &rig,
            &[
                &join_killed_at("MemberPromote", "request"),
                repair,
                JOIN_AGAIN,
            ],
        )
        .await;

        run.assert_no_failure();
        assert_contains(&run.messages(), expected_message);
    }
}

fn is_for_api_server(call: &Call) -> bool {
    matches!(call, Call::ApiGet { .. })
}

fn needs_etcd(call: &Call) -> bool {
    is_for_api_server(call) || matches!(call, Call::Members { .. } | Call::SampleEtcd { .. })
}

/// Runs `task` after a join. The calls that match fail from before its start until about 20 s later.
async fn run_during_restart(task: &str, matches: fn(&Call) -> bool) -> FinishedRun {
    let join = "{name: join, join: {}}";
    let time_to_join = run_tasks(&Rig::new(), &[join]).await.duration;

    let rig = Rig::new();
    let restart = async {
        sleep(time_to_join + Duration::from_secs(10)).await;
        rig.nodes.refuse_calls(matches);
        sleep(Duration::from_secs(40)).await;
        rig.nodes.refuse_calls(|_| false);
    };
    let tasks = [join, "{name: pause, wait: {time: 30s}}", task];
    let (run, ()) = tokio::join!(run_tasks(&rig, &tasks), restart);
    run
}

#[tokio::test(start_paused = true)]
async fn a_reset_waits_for_members_and_api_servers_that_restart() {
    for failing_calls in [needs_etcd, is_for_api_server] {
        let run = run_during_restart("{name: reset, reset: {nodes: cp3}}", failing_calls).await;

        run.assert_no_failure();
        let messages = run.messages();
        assert!(!messages.contains("no node is left"), "{messages}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_drain_waits_for_api_servers_that_restart() {
    let task = "{name: drain, reset: {nodes: cp3, only: [drain]}}";

    let run = run_during_restart(task, is_for_api_server).await;

    run.assert_no_failure();
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_waits_for_api_servers_that_restart() {
    let task = "{name: upgrade, upgrade: {to: current}}";

    let run = run_during_restart(task, is_for_api_server).await;

    // The wait for new images comes after kubeadm, and never ends, because the fake pods have another version.
    assert_contains(&run.failure_reason(), "static pods run v1.36.3");
}

#[tokio::test(start_paused = true)]
async fn a_reset_stops_waiting_once_the_other_members_have_lost_their_leader() {
    let join = "{name: join, join: {}}";
    let time_to_join = run_tasks(&Rig::new(), &[join]).await.duration;
    let rig = Rig::new();
    let lose_quorum = async {
        sleep(time_to_join + Duration::from_secs(10)).await;
        rig.nodes
            .refuse_calls(|call| is_for_api_server(call) || matches!(call, Call::Members { .. }));
        sleep(Duration::from_secs(25)).await;
        rig.nodes.remove_leader();
    };
    let tasks = [
        join,
        "{name: pause, wait: {time: 30s}}",
        "{name: reset, reset: {nodes: cp3}}",
    ];

    let (run, ()) = tokio::join!(run_tasks(&rig, &tasks), lose_quorum);

    let reason = run.outcome("reset").reason().unwrap_or_default();
    assert_contains(&reason, "there is no quorum");
    assert!(run.duration < time_to_join + Duration::from_mins(1));
}

#[tokio::test(start_paused = true)]
async fn after_a_failed_step_the_state_waits_for_the_quorum_only_with_a_time_limit_of_its_own() {
    for (within, has_quorum) in [("within: 1m", true), ("", false)] {
        let task = format!(
            "{{name: fails, exec: {{nodes: cp1, command: [date], output: {{contains: [never]}}}},
               expect: {{state: {{has: {{etcd: [has a quorum]}}, {within}}}}}}}"
        );

        let run = run_during_restart(&task, needs_etcd).await;

        assert_eq!(
            run.judgement("state").verdict == Verdict::Pass,
            has_quorum,
            "{within}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_reset_that_nobody_can_confirm_is_no_success() {
    let rig = Rig::new();
    let kill_node = "{name: dead, fault: {id: dead, do: {kill: {what: node, nodes: [cp1, cp2]}}}}";

    let run = run_tasks(
        &rig,
        &[
            "{name: join, join: {}}",
            kill_node,
            "{name: reset, reset: {nodes: cp3}}",
        ],
    )
    .await;

    run.assert_first_failure("reset");
    let reason = run.outcome("reset").reason().unwrap_or_default();
    let expected_reason = "kubeadm reset on one-control-plane-3 has left possibly its etcd member: there is no quorum that could remove it (one-control-plane-1, one-control-plane-2 did not answer)";
    assert!(reason.starts_with(expected_reason), "{reason}");
}

#[tokio::test(start_paused = true)]
async fn a_learner_without_a_name_that_a_reset_leaves_is_reported() {
    let rig = Rig::new();
    rig.nodes
        .set_behavior("one-control-plane-2", Behavior::LeavesMember);

    let run = run_tasks(
        &rig,
        &[
            &join_killed_after("MemberAdd"),
            "{name: reset, reset: {nodes: cp2}}",
        ],
    )
    .await;

    run.assert_no_failure();
    assert_contains(
        &run.messages(),
        "kubeadm reset on one-control-plane-2 left its unnamed learner 2, according to one-control-plane-1",
    );
}
