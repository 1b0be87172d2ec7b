//! Faults over the fake engine: what triggers them, what proves their effect, and that nothing of them is left.

use std::time::Duration;

use joinder_checks::plan::Plan;
use joinder_model::event::{Event, FaultStatus, Harm, Outcome, Verdict};

use crate::assertions::assert_contains;
use crate::support::engine::FailingCalls;
use crate::support::{Behavior, FinishedRun, REFUSE, Rig, plan};

/// The tasks `init`, `join` (of the second of two nodes, with this fault and these expectations), `look` and `delete`.
fn plan_join_with_fault(fault: &str, expect: &str) -> Plan {
    plan(&format!(
        "{{version: 2, cluster: {{name: one, controlPlanes: 2}}, tasks: [
           {{name: init, init: {{}}}},
           {{name: join, join: {{nodes: cp2}}, faults: [{fault}], expect: {expect}}},
           {{name: look, expect: {{members: {{learners: {{min: 0}}}}}}}},
           {{name: delete, force: true, delete: {{}}}}]}}"
    ))
}

/// Runs a join with this fault, and expects that the node becomes a voter anyway.
async fn run_join_with_fault(rig: &Rig, fault: &str) -> FinishedRun {
    rig.run(&plan_join_with_fault(fault, JOIN_SUCCEEDS)).await
}

const JOIN_SUCCEEDS: &str = "{joins: ok, members: {voters: 2, learners: 0}}";

/// The statuses of a fault that was triggered, had its effect, and was undone.
const FULL_LIFECYCLE: [&str; 4] = ["armed", "triggered", "confirmed", "healed"];

/// The statuses that the fault with this id went through, in order.
fn statuses(run: &FinishedRun, fault_id: &str) -> Vec<&'static str> {
    let mut names = Vec::new();
    for event in &run.events {
        if let Event::FaultChanged { id, status, .. } = event
            && id == fault_id
        {
            names.push(status_name(status));
        }
    }
    names
}

fn status_name(status: &FaultStatus) -> &'static str {
    match status {
        FaultStatus::Armed => "armed",
        FaultStatus::Triggered { .. } => "triggered",
        FaultStatus::Confirmed { .. } => "confirmed",
        FaultStatus::Healed => "healed",
        FaultStatus::NeverTriggered => "never triggered",
        FaultStatus::Failed { .. } => "failed",
        FaultStatus::NotApplicable { .. } => "not applicable",
    }
}

/// The index of the first event in which a fault gets the status with this [`status_name`].
fn position_of_status(run: &FinishedRun, name: &str) -> usize {
    run.position(
        |event| matches!(event, Event::FaultChanged { status, .. } if status_name(status) == name),
    )
}

/// What a fault reported about etcd's members when it was triggered.
struct Outage {
    /// The nodes whose members cannot serve because of the fault.
    down_nodes: Vec<String>,
    lasts_until_healed: bool,
}

/// The outage that the run's only fault has intended.
fn outage(run: &FinishedRun) -> Outage {
    let mut down_nodes = Vec::new();
    for event in &run.events {
        if let Event::IntentBegan { nodes, harm, .. } = event
            && harm.contains(&Harm::Outage)
        {
            down_nodes.extend_from_slice(nodes);
        }
    }

    let end = run.position(|event| matches!(event, Event::IntentEnded { .. }));
    let is_healing = |status| matches!(status, &FaultStatus::Healed);
    Outage {
        down_nodes,
        lasts_until_healed: matches!(&run.events[end + 1], Event::FaultChanged { status, .. } if is_healing(status))
            && !matches!(
                &run.events[end - 1],
                Event::FaultChanged {
                    status: FaultStatus::Triggered { .. },
                    ..
                }
            ),
    }
}

/// Asserts the verdict of the judgement with this name, and returns its text on what was seen.
#[track_caller]
fn assert_verdict<'a>(run: &'a FinishedRun, name: &str, verdict: Verdict) -> &'a str {
    let judgement = run.judgement(name);
    assert_eq!(judgement.verdict, verdict, "{judgement:?}");
    &judgement.actual
}

/// Asserts that no fault is left in a node, and nothing in the engine.
#[track_caller]
fn assert_cleaned_up(rig: &Rig, run: &FinishedRun) {
    assert_eq!(rig.nodes.fault_leftovers(), Vec::<String>::new());
    run.assert_nothing_left();
    assert!(!run.result.has_leftovers);
}

#[tokio::test(start_paused = true)]
async fn a_lost_answer_is_shown_and_the_join_goes_on() {
    let rig = Rig::new();
    let fault = "{id: lost, on: {call: MemberPromote, node: cp2}, do: {dropAnswer: {times: 2}}}";

    let run = run_join_with_fault(&rig, fault).await;

    assert_eq!(
        statuses(&run, "lost"),
        ["armed", "triggered", "confirmed", "confirmed", "healed"]
    );
    let proof = assert_verdict(&run, "fault lost", Verdict::Pass);
    assert_eq!(proof, "MemberPromote dropped; MemberPromote dropped");
    run.assert_no_failure();
    assert_cleaned_up(&rig, &run);
}

#[tokio::test(start_paused = true)]
async fn a_fault_that_is_never_triggered_fails_its_step() {
    let rig = Rig::new();
    let delay_call = "{delay: {by: 1s}}";
    let kill_etcd = "{kill: {what: etcd, nodes: cp2}}";

    for (trigger, action) in [
        ("{call: MemberAdd, nth: 9}", delay_call),
        ("{call: MemberPromote, nth: 2}", delay_call),
        ("{event: member-removed}", kill_etcd),
        ("{phase: no-such}", kill_etcd),
        ("{line: no such text}", kill_etcd),
        ("{after: 9m}", kill_etcd),
    ] {
        let fault = format!("{{id: idle, on: {trigger}, do: {action}}}");

        let run = run_join_with_fault(&rig, &fault).await;

        assert_eq!(
            statuses(&run, "idle"),
            ["armed", "never triggered"],
            "{trigger}"
        );
        let reason = assert_verdict(&run, "fault idle", Verdict::Fail);
        assert!(reason.starts_with("never triggered"), "{reason}");
        if trigger.contains("phase") {
            assert_contains(reason, ": there was no phase no-such, but preflight, ");
        }
        run.assert_first_failure("join");
        assert_cleaned_up(&rig, &run);
    }
}

const KILL_KUBEADM_AFTER_MEMBER_ADD: &str =
    "{id: killed, on: {call: MemberAdd, at: answer}, do: {kill: {what: kubeadm, nodes: cp2}}}";

#[tokio::test(start_paused = true)]
async fn kubeadm_is_killed_while_its_call_stands_still_and_what_it_leaves_is_named() {
    let rig = Rig::new();
    let expect = "{joins: {cp2: {fails: it was killed, residue: unnamed-learner}}}";

    let run = rig
        .run(&plan_join_with_fault(KILL_KUBEADM_AFTER_MEMBER_ADD, expect))
        .await;

    assert_eq!(statuses(&run, "killed"), FULL_LIFECYCLE);
    assert_verdict(&run, "joins", Verdict::Pass);
    let outage = outage(&run);
    assert!(outage.down_nodes.is_empty(), "only kubeadm was killed");
    assert!(!outage.lasts_until_healed);

    // The join has failed as expected, so the run goes on.
    run.assert_no_failure();
    assert!(run.outcome("look").passed());
    assert_contains(&run.messages(), "left an unnamed learner");
    assert_cleaned_up(&rig, &run);
}

#[tokio::test(start_paused = true)]
async fn another_residue_than_the_wanted_one_counts() {
    for residue in ["none", "named-learner", "voter"] {
        let rig = Rig::new();
        let expect = format!("{{joins: {{cp2: {{fails: it was killed, residue: {residue}}}}}}}");

        let run = rig
            .run(&plan_join_with_fault(
                KILL_KUBEADM_AFTER_MEMBER_ADD,
                &expect,
            ))
            .await;

        run.assert_first_failure("join");
        assert_contains(&run.judgement("joins").actual, "unnamed-learner");
        assert_cleaned_up(&rig, &run);
    }
}

fn failure_by_dead_proxy() -> Outcome {
    Outcome::Failed {
        reason: "the proxy of etcd's calls: it was killed".into(),
    }
}

#[tokio::test(start_paused = true)]
async fn a_join_whose_proxy_dies_fails_with_just_that_reason() {
    let rig = Rig::new();
    rig.nodes
        .kill_proxy_at_call("one-control-plane-2", "MemberAdd");
    let fault = "{id: lost, on: {call: MemberPromote}, do: {dropAnswer: {times: 1}}}";

    let run = run_join_with_fault(&rig, fault).await;

    assert_eq!(run.outcome("join"), failure_by_dead_proxy());
    run.assert_first_failure("join");
    for leftover in rig.nodes.fault_leftovers() {
        assert!(!leftover.starts_with("proxy"), "{leftover}");
    }
    run.assert_nothing_left();
}

#[tokio::test(start_paused = true)]
async fn a_stop_in_the_middle_of_a_fault_undoes_it() {
    for fault in [
        "{id: x, on: {call: MemberPromote}, do: {hold: {at: request}}}",
        "{id: x, on: {phase: etcd}, do: {pause: {what: kubelet, nodes: cp2}}}",
        "{id: x, on: {phase: etcd}, do: {pause: {what: node, nodes: first}}}",
        "{id: x, on: {phase: etcd}, do: {partition: {from: cp2, to: first}}}",
        "{id: x, on: {phase: etcd}, do: {partition: {from: cp2, to: first}}, until: run-end}",
    ] {
        let rig = Rig::new();
        if fault.contains("phase") {
            rig.nodes
                .set_behavior("one-control-plane-2", Behavior::Hangs);
        }
        let plan = plan_join_with_fault(fault, JOIN_SUCCEEDS);

        // After a minute, kubeadm hangs or waits for the call that is held.
        let run = rig.run_and_stop_after(&plan, Duration::from_mins(1)).await;

        assert_eq!(
            run.outcome("join"),
            Outcome::Stopped,
            "{fault}: {:?}",
            run.outcomes()
        );
        let statuses = statuses(&run, "x");
        assert!(statuses.contains(&"triggered"), "{fault}: {statuses:?}");
        assert!(statuses.contains(&"healed"), "{fault}: {statuses:?}");
        assert_cleaned_up(&rig, &run);
    }
}

#[tokio::test(start_paused = true)]
async fn a_process_that_is_between_its_end_and_its_start_is_waited_for_and_one_that_never_comes_fails()
 {
    let fault = "{id: x, on: {event: learner-announced}, do: {pause: {what: kubelet, nodes: cp2}}, until: 1s}";

    for (absent_samples, comes_back_in_time) in [(20, true), (1000, false)] {
        let rig = Rig::new();
        rig.nodes
            .hide_process("one-control-plane-2", "kubelet", absent_samples);

        let run = run_join_with_fault(&rig, fault).await;

        if comes_back_in_time {
            assert_eq!(statuses(&run, "x"), FULL_LIFECYCLE);
            assert_verdict(&run, "fault x", Verdict::Pass);
        } else {
            assert_eq!(statuses(&run, "x"), ["armed", "failed"]);
            let reason = assert_verdict(&run, "fault x", Verdict::Fail);
            assert_contains(reason, "no kubelet runs on one-control-plane-2");
        }
        assert_cleaned_up(&rig, &run);
    }
}

#[tokio::test(start_paused = true)]
async fn processes_of_a_control_plane_are_killed_paused_and_restarted() {
    for (process, down_nodes) in [
        ("etcd", vec!["one-control-plane-1"]),
        ("kube-apiserver", vec![]),
        ("kube-controller-manager", vec![]),
        ("kube-scheduler", vec![]),
    ] {
        for (action, effect) in [
            ("kill", "has ended"),
            ("pause", "is paused"),
            ("restart", "was replaced by process 8"),
        ] {
            let rig = Rig::new();
            let fault = format!(
                "{{id: x, on: {{event: learner-announced}}, do: {{{action}: {{what: {process}, nodes: first}}}}}}"
            );

            let run = run_join_with_fault(&rig, &fault).await;

            assert_eq!(statuses(&run, "x"), FULL_LIFECYCLE, "{fault}");
            let proof = assert_verdict(&run, "fault x", Verdict::Pass);
            assert_eq!(
                proof,
                format!("{process} on one-control-plane-1 (process 7) {effect}")
            );
            let outage = outage(&run);
            assert_eq!(outage.down_nodes, down_nodes, "{fault}");
            assert_eq!(outage.lasts_until_healed, action == "pause", "{fault}");
            assert_cleaned_up(&rig, &run);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn without_disks_their_faults_are_announced_and_inconclusive() {
    for action in [
        "diskSlow: {nodes: cp2, rate: 1MiB}",
        "diskFull: {nodes: cp2, disk: kubernetes}",
        "powerOff: {}",
    ] {
        let rig = Rig::new();
        let fault = format!("{{id: disk, on: {{event: learner-announced}}, do: {{{action}}}}}");

        let run = run_join_with_fault(&rig, &fault).await;

        let warning = run.events.iter().position(|event| {
            matches!(event, Event::Warning { text, .. } if text.contains("no loop devices"))
        });
        let first_kubeadm = run
            .events
            .iter()
            .position(|event| matches!(event, Event::KubeadmStarted { .. }));
        assert!(warning.is_some() && warning < first_kubeadm, "{action}");

        let reason = assert_verdict(&run, "fault disk", Verdict::Inconclusive);
        assert_contains(reason, "no loop devices");
        assert_eq!(run.outcome("join"), Outcome::Passed);
        assert_eq!(run.exit_code(), 102);
        assert_cleaned_up(&rig, &run);
    }
}

#[tokio::test(start_paused = true)]
async fn a_line_of_kubeadm_triggers_a_fault() {
    let rig = Rig::new();
    let fault = "{id: still, on: {line: '[preflight]', node: cp2}, do: {pause: {what: etcd, nodes: first}}, until: 1s}";

    let run = run_join_with_fault(&rig, fault).await;

    assert_eq!(statuses(&run, "still"), FULL_LIFECYCLE);
    assert_cleaned_up(&rig, &run);
}

#[tokio::test(start_paused = true)]
async fn what_cannot_be_done_here_is_undecided_and_not_passed() {
    let rig = Rig::new();
    rig.nodes.remove_nft();
    let fault =
        "{id: cut, on: {event: learner-announced}, do: {partition: {from: cp2, to: first}}}";

    let run = run_join_with_fault(&rig, fault).await;

    assert_eq!(statuses(&run, "cut"), ["armed", "not applicable"]);
    let reason = assert_verdict(&run, "fault cut", Verdict::Inconclusive);
    assert_contains(reason, "no nft in this image");
    assert!(run.result.inconclusive);
    run.assert_no_failure();
    assert_cleaned_up(&rig, &run);
}

#[tokio::test(start_paused = true)]
async fn a_partition_is_shown_by_its_counter_and_ends_in_its_time() {
    let rig = Rig::new();
    let fault = "{id: cut, on: {event: learner-announced, node: cp2}, do: {partition: {from: cp2, to: first}}, until: 300ms}";

    let run = run_join_with_fault(&rig, fault).await;

    assert_eq!(statuses(&run, "cut"), FULL_LIFECYCLE);
    let proof = assert_verdict(&run, "fault cut", Verdict::Pass);
    assert_eq!(
        proof,
        "one-control-plane-1: 5 packets dropped; one-control-plane-2: 5 packets dropped"
    );
    let outage = outage(&run);
    assert_eq!(outage.down_nodes, ["one-control-plane-2"]);
    assert!(outage.lasts_until_healed);
    assert!(
        position_of_status(&run, "healed") < run.position_of_task_end("join"),
        "it ends by itself"
    );
    assert_cleaned_up(&rig, &run);
}

#[tokio::test(start_paused = true)]
async fn a_frozen_node_is_resumed_and_a_refusal_of_the_engine_is_reported() {
    let fault = "{id: ice, on: {event: learner-announced}, do: {pause: {what: node, nodes: cp2}}, until: 1s}";
    let working_rig = Rig::new();

    let run = run_join_with_fault(&working_rig, fault).await;

    let proof = assert_verdict(&run, "fault ice", Verdict::Pass);
    assert_eq!(proof, "container one-control-plane-2 is paused");

    // The same run again, with the engine refusing one of the fault's two calls.
    let calls = working_rig.engine.calls();
    for (action, expected_reason) in [
        ("pause container", "could not be injected"),
        ("resume container", "could not be healed"),
    ] {
        let index = calls
            .iter()
            .position(|call| call.action == action)
            .expect("such a call");
        let rig = Rig::new();
        rig.engine.fail_calls(FailingCalls::Nth(index + 1), REFUSE);

        let run = run_join_with_fault(&rig, fault).await;

        let statuses = statuses(&run, "ice");
        assert!(statuses.contains(&"failed"), "{action}: {statuses:?}");
        let reason = assert_verdict(&run, "fault ice", Verdict::Fail);
        assert_contains(reason, expected_reason);
        run.assert_first_failure("join");
        assert_cleaned_up(&rig, &run);
    }
}

#[tokio::test(start_paused = true)]
async fn all_nodes_end_at_once_and_start_after_the_step() {
    let rig = Rig::new();
    let fault = "{id: dark, on: {event: learner-announced}, do: {crashAll: {}}}";

    let run = rig
        .run(&plan_join_with_fault(fault, "{joins: {cp2: {fails: x}}}"))
        .await;

    assert_eq!(statuses(&run, "dark"), FULL_LIFECYCLE);
    let proof = assert_verdict(&run, "fault dark", Verdict::Pass);
    assert_eq!(
        proof,
        "container one-control-plane-1 has exited with code 137, container one-control-plane-2 has exited with code 137"
    );
    let outage = outage(&run);
    assert_eq!(
        outage.down_nodes,
        ["one-control-plane-1", "one-control-plane-2"]
    );
    assert!(outage.lasts_until_healed);
    assert_cleaned_up(&rig, &run);
}

#[tokio::test(start_paused = true)]
async fn a_fault_until_the_runs_end_is_undone_before_the_nodes_go() {
    let rig = Rig::new();
    let fault = "{id: cut, on: {event: learner-announced}, do: {partition: {from: cp2, to: first}}, until: run-end}";

    let run = run_join_with_fault(&rig, fault).await;

    assert_verdict(&run, "fault cut", Verdict::Pass);
    let healed = position_of_status(&run, "healed");
    assert!(healed > run.position_of_task_end("look"));
    assert!(healed < run.position(|event| matches!(event, Event::Cleaned { .. })));
    assert_cleaned_up(&rig, &run);
}

#[tokio::test(start_paused = true)]
async fn verdicts_are_sorted_also_with_a_fault_until_the_runs_end() {
    // `b` sends its verdict first, because it is not healed when the step ends.
    let faults = "{id: b, on: {event: learner-announced}, do: {partition: {from: cp2, to: first}}, until: run-end},
        {id: a, on: {event: learner-announced}, do: {pause: {what: kubelet, nodes: first}}}";

    let run = run_join_with_fault(&Rig::new(), faults).await;

    let fault_names: Vec<String> = run
        .judgements()
        .iter()
        .map(|judgement| judgement.name.to_string())
        .filter(|name| name.starts_with("fault "))
        .collect();
    assert_eq!(fault_names, ["fault a", "fault b"]);
}

#[tokio::test(start_paused = true)]
async fn calls_are_watched_without_a_fault_if_the_join_asks_for_it() {
    let rig = Rig::new();
    rig.nodes
        .kill_proxy_at_call("one-control-plane-2", "MemberPromote");
    let workflow = "{version: 2, cluster: {name: one, controlPlanes: 2}, tasks: [
           {name: init, init: {}}, {name: join, join: {watchCalls: true}}, {name: delete, force: true, delete: {}}]}";

    let run = rig.run(&plan(workflow)).await;

    // The death of the proxy shows that there was one.
    assert_eq!(run.outcome("join"), failure_by_dead_proxy());
    assert_cleaned_up(&rig, &run);
}

#[tokio::test(start_paused = true)]
async fn proxies_of_slow_nodes_start_in_parallel() {
    let workflow = "{version: 2, cluster: {name: one, controlPlanes: 3}, tasks: [
           {name: init, init: {}}, {name: join, join: {watchCalls: true}}, {name: delete, force: true, delete: {}}]}";

    let mut durations = Vec::new();
    for delay in [Duration::ZERO, Duration::from_secs(10)] {
        let rig = Rig::new();
        rig.nodes.delay_proxies(delay);

        let run = rig.run(&plan(workflow)).await;

        run.assert_no_failure();
        assert_cleaned_up(&rig, &run);
        durations.push(run.duration);
    }

    // One after the other, the proxies of the two joining nodes would add 20 seconds.
    assert!(
        durations[1] < durations[0] + Duration::from_secs(15),
        "{durations:?}"
    );
}

/// A workflow in which the task `break` sets this fault before the join. `heal_task` is empty, or a task and a comma.
fn workflow_with_fault_task(fault: &str, heal_task: &str) -> String {
    format!(
        "{{version: 2, cluster: {{name: one, controlPlanes: 2}}, tasks: [
           {{name: init, init: {{}}}}, {{name: break, fault: {fault}}},
           {{name: join, join: {{nodes: cp2}}}},
           {heal_task}{{name: delete, force: true, delete: {{}}}}]}}"
    )
}

#[tokio::test(start_paused = true)]
async fn a_fault_of_its_own_lasts_until_it_is_healed() {
    let rig = Rig::new();
    let fault = "{id: cut, do: {partition: {from: cp2, to: first}}}";
    let workflow = workflow_with_fault_task(fault, "{name: mend, heal: cut}, ");

    let run = rig.run(&plan(&workflow)).await;

    assert_eq!(statuses(&run, "cut"), FULL_LIFECYCLE);
    assert_verdict(&run, "fault cut", Verdict::Pass);
    assert!(position_of_status(&run, "triggered") < run.position_of_task_end("break"));
    let healed = position_of_status(&run, "healed");
    assert!(healed > run.position_of_task_end("join"));
    assert!(healed < run.position_of_task_end("mend"));
    run.assert_no_failure();
    assert_cleaned_up(&rig, &run);
}

#[tokio::test(start_paused = true)]
async fn healing_is_skipped_like_the_fault() {
    let rig = Rig::new();
    let skipped_fault =
        "{id: cut, do: {partition: {from: cp2, to: first}}}, when: {kubernetes: '<1.0'}";
    let workflow = workflow_with_fault_task(skipped_fault, "{name: mend, heal: cut}, ");

    let run = rig.run(&plan(&workflow)).await;

    run.assert_no_failure();
    let reason = "there is no fault \"cut\" to heal: its task was skipped, or failed".to_owned();
    assert_eq!(run.outcome("mend"), Outcome::Skipped { reason });
    assert_cleaned_up(&rig, &run);
}

#[tokio::test(start_paused = true)]
async fn a_fault_that_no_task_heals_ends_before_the_nodes_go_and_is_judged() {
    // A join calls `MemberPromote`, but never `MemberRemove`.
    for (method, verdict, first_failure) in [
        ("MemberPromote", Verdict::Pass, None),
        ("MemberRemove", Verdict::Fail, Some("break")),
    ] {
        let rig = Rig::new();
        let fault = format!("{{id: x, on: {{call: {method}}}, do: {{dropAnswer: {{times: 1}}}}}}");

        let run = rig.run(&plan(&workflow_with_fault_task(&fault, ""))).await;

        assert_verdict(&run, "fault x", verdict);
        assert_eq!(
            run.result.first_failure.as_deref(),
            first_failure,
            "{fault}"
        );
        assert!(run.outcome("join").passed(), "{fault}");
        assert_cleaned_up(&rig, &run);
    }
}

#[tokio::test(start_paused = true)]
async fn a_manifest_is_changed_and_put_back() {
    let rig = Rig::new();

    for (key, value) in [("flag", "--no-such=1"), ("image", "nowhere/etcd:0")] {
        let fault = format!(
            "{{id: edited, on: {{phase: etcd}}, do: {{manifest: {{nodes: cp2, of: etcd, {key}: {value}}}}}}}"
        );

        let run = run_join_with_fault(&rig, &fault).await;

        assert_eq!(statuses(&run, "edited"), FULL_LIFECYCLE);
        let proof = assert_verdict(&run, "fault edited", Verdict::Pass);
        assert_eq!(
            proof,
            format!("one-control-plane-2: a container of etcd was created with {value}")
        );
        assert_cleaned_up(&rig, &run);
    }
}

/// Puts a real certificate and key into the node image, both as etcd's CA and as its peer certificate.
fn add_etcd_pki_to_image(rig: &Rig) {
    let certificate = include_str!("../data/pki/p256.crt");
    let key = include_str!("../data/pki/p256.key");

    rig.add_to_image(&[
        ("/etc/kubernetes/pki/etcd/ca.crt", certificate),
        ("/etc/kubernetes/pki/etcd/ca.key", key),
        ("/etc/kubernetes/pki/etcd/peer.crt", certificate),
        ("/etc/kubernetes/pki/etcd/peer.key", key),
    ]);
}

#[tokio::test(start_paused = true)]
async fn a_certificate_is_bad_for_a_while_and_then_what_it_was() {
    for (flaw, expected_text) in [
        ("expired", "has expired or is not yet valid"),
        ("not-yet-valid", "has expired or is not yet valid"),
        ("wrong-ca", "signed by unknown authority"),
        (
            "missing-san",
            "certificate is valid for|does not match any of DNSNames",
        ),
    ] {
        let rig = Rig::new();
        add_etcd_pki_to_image(&rig);
        let fault = format!(
            "{{id: bad, on: {{phase: etcd}}, do: {{certificate: {{nodes: cp2, of: etcd-peer, flaw: {flaw}}}}}}}"
        );

        let run = run_join_with_fault(&rig, &fault).await;

        let proof = assert_verdict(&run, "fault bad", Verdict::Pass);
        assert_contains(
            proof,
            &format!("one-control-plane-2: x509: certificate {expected_text}"),
        );
        assert_eq!(statuses(&run, "bad"), FULL_LIFECYCLE, "{flaw}");
        assert_cleaned_up(&rig, &run);
    }
}

#[tokio::test(start_paused = true)]
async fn a_certificate_cannot_be_bad_where_there_is_no_ca_to_sign_it() {
    let fault = "{id: bad, on: {phase: etcd}, do: {certificate: {nodes: cp2, of: etcd-server, flaw: expired}}}";

    let run = run_join_with_fault(&Rig::new(), fault).await;

    assert_eq!(statuses(&run, "bad"), ["armed", "not applicable"]);
    let reason = assert_verdict(&run, "fault bad", Verdict::Inconclusive);
    assert_eq!(
        reason,
        "it does not apply here: one-control-plane-2: there is no /etc/kubernetes/pki/etcd/server.crt"
    );
}
