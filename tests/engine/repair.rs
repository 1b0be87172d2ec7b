//! What failed joins leave, and its repair.

use joinder::event::Event;
use joinder::sys::stop::Stop;

use crate::support::{FinishedRun, Rig, Script, plan};

/// kubeadm of cp2 is killed when its member is there, at one call or another.
fn killed(call: &str) -> String {
    killed_at(call, "answer")
}

fn killed_at(call: &str, at: &str) -> String {
    format!(
        "{{name: join, join: {{nodes: cp2}}, expect: {{joins: {{cp2: {{fails: it was killed}}}}}},
           faults: [{{id: killed, on: {{call: {call}, at: {at}}}, do: {{kill: {{what: kubeadm, nodes: cp2}}}}}}]}}"
    )
}

async fn run(rig: &Rig, tasks: &[&str]) -> FinishedRun {
    let plan = plan(&format!(
        "{{version: 2, cluster: {{name: one, controlPlanes: 3}}, invariants: {{off: [started, cause, truthful]}}, tasks: [
           {{name: init, init: {{}}}}, {}, {{name: delete, force: true, delete: {{}}}}]}}",
        tasks.join(", ")
    ));
    rig.run(&plan, "r1", &Stop::new()).await
}

fn resets(ran: &FinishedRun) -> usize {
    ran.events
        .iter()
        .filter(|e| matches!(e, Event::KubeadmStarted { argv, .. } if argv[1] == "reset"))
        .count()
}

const AGAIN: &str =
    "{name: again, join: {nodes: cp2}, expect: {joins: ok, members: {voters: 2, learners: 0}}}";

#[tokio::test(start_paused = true)]
async fn a_learner_that_the_reset_leaves_is_taken_out_and_the_node_joins_again() {
    let rig = Rig::new();
    rig.nodes
        .script("one-control-plane-2", Script::LeavesMember);
    let repair = "{name: repair, repair: {}, expect: {members: {voters: 1, learners: 0}}}";
    let ran = run(&rig, &[&killed("MemberAdd"), repair, AGAIN]).await;
    assert_eq!(ran.result.first_failure, None, "{}", ran.messages());
    let text = "repaired one-control-plane-2: kubeadm reset; removed its unnamed-learner 2 from etcd via one-control-plane-1";
    assert!(ran.messages().contains(text), "{}", ran.messages());
    assert_eq!(resets(&ran), 1);
}

#[tokio::test(start_paused = true)]
async fn what_the_reset_itself_removes_is_attributed_to_it() {
    let rig = Rig::new();
    let repair = "{name: repair, repair: {nodes: cp2}}";
    let ran = run(&rig, &[&killed("MemberAdd"), repair, AGAIN]).await;
    assert_eq!(ran.result.first_failure, None, "{}", ran.messages());
    assert!(
        ran.messages()
            .contains("kubeadm reset; that also removed its unnamed-learner from etcd"),
        "{}",
        ran.messages()
    );
}

#[tokio::test(start_paused = true)]
async fn a_voter_goes_out_of_etcd_before_its_data_goes() {
    let rig = Rig::new();
    let repair = "{name: repair, repair: {nodes: cp2}}";
    let ran = run(&rig, &[&killed("MemberPromote"), repair, AGAIN]).await;
    assert_eq!(ran.result.first_failure, None, "{}", ran.messages());
    // this reset takes its member out, if it is still there
    assert!(
        ran.messages()
            .contains("kubeadm reset; removed its voter 2 from etcd via one-control-plane-1"),
        "{}",
        ran.messages()
    );
}

#[tokio::test(start_paused = true)]
async fn nothing_to_repair_is_reported_and_nothing_is_done() {
    let rig = Rig::new();
    let all = "{name: all, repair: {}}";
    let one = "{name: one, repair: {nodes: [cp2, cp3]}}";
    let ran = run(&rig, &["{name: join, join: {}}", all, one]).await;
    assert_eq!(ran.result.first_failure, None, "{}", ran.messages());
    for text in [
        "no failed joins and no orphaned learners",
        "nothing to repair on one-control-plane-3: its last join did not fail",
    ] {
        assert!(ran.messages().contains(text), "{text}: {}", ran.messages());
    }
    assert_eq!(resets(&ran), 0, "who has joined stays");
}

#[tokio::test(start_paused = true)]
async fn a_voter_stays_where_it_is_needed_for_the_quorum() {
    let rig = Rig::new();
    let third = "{name: third, join: {nodes: cp3}, expect: {joins: {cp3: {fails: it was killed, residue: voter}}},
        faults: [{id: killed, on: {call: MemberPromote, node: cp3, at: answer}, do: {kill: {what: kubeadm, nodes: cp3}}}]}";
    let dead = "{name: dead, fault: {id: dead, do: {kill: {what: node, nodes: cp2}}}}";
    let ran = run(
        &rig,
        &[
            "{name: second, join: {nodes: cp2}}",
            third,
            dead,
            "{name: repair, repair: {nodes: cp3}}",
        ],
    )
    .await;
    assert_eq!(
        ran.result.first_failure.as_deref(),
        Some("repair"),
        "{}",
        ran.messages()
    );
    let why = "cannot repair one-control-plane-3: only 1 of the 2 remaining voters answer, so the quorum would be lost";
    let reason = ran.outcome("repair").reason().unwrap_or_default();
    assert!(reason.contains(why), "{reason}");
    assert_eq!(resets(&ran), 0, "nothing was touched");
}

#[tokio::test(start_paused = true)]
async fn the_learner_of_a_node_that_is_dead_is_taken_out_without_a_reset() {
    let rig = Rig::new();
    let dead = "{name: dead, fault: {id: dead, do: {kill: {what: node, nodes: cp2}}}}";
    let third = "{name: third, join: {nodes: cp3}, expect: {joins: ok}}";
    let ran = run(
        &rig,
        &[
            &killed("MemberAdd"),
            dead,
            "{name: repair, repair: {}}",
            third,
        ],
    )
    .await;
    assert_eq!(ran.result.first_failure, None, "{}", ran.messages());
    let text = "so nothing could be reset; removed its unnamed-learner 2 from etcd via one-control-plane-1";
    assert!(ran.messages().contains(text), "{}", ran.messages());
    assert_eq!(resets(&ran), 0);
}

#[tokio::test(start_paused = true)]
async fn a_learner_that_has_started_is_taken_out_whether_the_reset_does_it_or_not() {
    for (leaves, text) in [
        (
            true,
            "removed its named-learner 2 from etcd via one-control-plane-1",
        ),
        (false, "that also removed its named-learner from etcd"),
    ] {
        let rig = Rig::new();
        if leaves {
            rig.nodes
                .script("one-control-plane-2", Script::LeavesMember);
        }
        let repair = "{name: repair, repair: {}, expect: {members: {voters: 1, learners: 0}}}";
        let ran = run(
            &rig,
            &[&killed_at("MemberPromote", "request"), repair, AGAIN],
        )
        .await;
        assert_eq!(ran.result.first_failure, None, "{}", ran.messages());
        assert!(ran.messages().contains(text), "{}", ran.messages());
    }
}

#[tokio::test(start_paused = true)]
async fn a_reset_that_nobody_can_confirm_is_no_success() {
    let rig = Rig::new();
    let dead = "{name: dead, fault: {id: dead, do: {kill: {what: node, nodes: [cp1, cp2]}}}}";
    let ran = run(
        &rig,
        &[
            "{name: join, join: {}}",
            dead,
            "{name: reset, reset: {nodes: cp3}}",
        ],
    )
    .await;
    assert_eq!(
        ran.result.first_failure.as_deref(),
        Some("reset"),
        "{}",
        ran.messages()
    );
    let reason = ran.outcome("reset").reason().unwrap_or_default();
    let why = "kubeadm reset on one-control-plane-3 has left possibly its etcd member: there is no quorum that could remove it (one-control-plane-1, one-control-plane-2 did not answer)";
    assert!(reason.starts_with(why), "{reason}");
}

#[tokio::test(start_paused = true)]
async fn a_learner_without_a_name_that_a_reset_leaves_is_reported() {
    let rig = Rig::new();
    rig.nodes
        .script("one-control-plane-2", Script::LeavesMember);
    let ran = run(
        &rig,
        &[&killed("MemberAdd"), "{name: reset, reset: {nodes: cp2}}"],
    )
    .await;
    assert_eq!(ran.result.first_failure, None, "{}", ran.messages());
    assert!(
        ran.messages().contains("kubeadm reset on one-control-plane-2 left its unnamed learner 2, according to one-control-plane-1"),
        "{}",
        ran.messages()
    );
}
