//! When the invariants that probe the whole cluster apply, and what a workflow can declare to be exempt.

use std::time::Duration;

use joinder_agent::{Call, Probe};
use joinder_checks::invariant::Invariant;
use joinder_model::event::{Event, Verdict};

use crate::invariants::{invariant_judgements, verdict};
use crate::support::{FinishedRun, Rig, plan};

const LOSE_QUORUM: &str = "{name: break, exec: {nodes: cp1, command: [lose-quorum]}}";
const LOSE_QUORUM_ON_PURPOSE: &str = "{name: break, exec: {nodes: cp1, command: [lose-quorum]}, breaks: {nodes: cp2, harm: [outage]}}";
const KUBECTL_FAILS: &str = "{name: down, exec: {nodes: cp1, command: [kubectl], exitCode: 1}}";
const WAIT: &str = "{name: wait, wait: {time: 5s}}";
const DELETE: &str = "{name: delete, force: true, delete: {}}";
const FAULT: &str = "{name: fault, fault: {id: cut, do: {partition: {from: cp2, to: cp1}}}}";
const SCHEDULER_PAUSED: &str =
    "{name: fault, fault: {id: stuck, do: {pause: {what: kube-scheduler, nodes: cp2}}}}";
const RECOVERED_OUTAGE: &str =
    "{name: early, wait: {time: 1s}, breaks: {nodes: all, harm: [outage]}}";
const API_OUTAGE: &str = "{name: api, wait: {time: 1s}, breaks: {nodes: all, harm: [api-outage]}}";
const ALL_READY: &str = "{name: ready, expect: {nodes: {ready: 2}}}";

/// Runs these tasks after two control planes were set up. Each of the workflow's `keys` and `cluster_keys` is followed by a comma.
pub(crate) async fn run_after_join(
    rig: &Rig,
    keys: &str,
    cluster_keys: &str,
    tasks: &[&str],
) -> FinishedRun {
    for failing_program in ["kubectl", "false"] {
        rig.nodes
            .set_program_output("one-control-plane-1", failing_program, &[], 1);
    }
    let workflow = format!(
        "{{version: 2, {keys} cluster: {{{cluster_keys} name: one, controlPlanes: 2}},
          tasks: [{{name: init, init: {{}}}}, {{name: join, join: {{}}}}, {}]}}",
        tasks.join(", ")
    );
    rig.run(&plan(&workflow)).await
}

pub(crate) fn message(run: &FinishedRun, invariant: Invariant) -> &str {
    let mut judgements = invariant_judgements(run).into_iter();
    let judgement = judgements.find(|judgement| judgement.name == invariant.check_id());
    &judgement.expect("a verdict").actual
}

fn rig_without_services() -> Rig {
    let rig = Rig::new();
    rig.nodes
        .fail_probes(|probe| matches!(probe, Probe::Connect { .. } | Probe::Resolve { .. }));
    rig
}

#[tokio::test(start_paused = true)]
async fn a_dead_cluster_fails_and_the_message_says_how_to_declare_that() {
    let unrelated_failure = "{name: other, exec: {nodes: cp1, command: ['false'], exitCode: 1}}";
    let bug_of_other_version = "knownBad: [{kubeadm: {'1.31': '>=1.31.0'}, issue: x/y#1, fails: {step: break, error: exit}}],";

    for (keys, tasks) in [
        ("", &[LOSE_QUORUM][..]),
        ("", &[LOSE_QUORUM, DELETE]),
        ("", &[LOSE_QUORUM, DELETE, "{name: again, init: {}}"]),
        ("", &[LOSE_QUORUM, unrelated_failure]),
        ("", &[KUBECTL_FAILS, WAIT, LOSE_QUORUM]),
        ("", &[LOSE_QUORUM, WAIT, KUBECTL_FAILS]),
        ("", &[SCHEDULER_PAUSED, LOSE_QUORUM]),
        ("", &[LOSE_QUORUM, API_OUTAGE]),
        ("load: {rate: 2},", &[RECOVERED_OUTAGE, WAIT, LOSE_QUORUM]),
        ("", &["{name: reset, reset: {nodes: cp2}}", LOSE_QUORUM]),
        ("", &[FAULT, WAIT, "{name: heal, heal: cut}", LOSE_QUORUM]),
        ("load: {off: true},", &[KUBECTL_FAILS, LOSE_QUORUM]),
        (
            "invariants: {off: [no-alarm], failFast: false},",
            &[LOSE_QUORUM],
        ),
        (bug_of_other_version, &[LOSE_QUORUM]),
        ("invariants: {off: [write-gap]},", &[LOSE_QUORUM]),
    ] {
        let run = run_after_join(&Rig::new(), keys, "", tasks).await;

        let message = message(&run, Invariant::AliveAtEnd);
        assert!(
            message.contains("etcd has no quorum"),
            "{keys} {tasks:?}: {message}"
        );
        let advice = run.judgement("alive-at-end").advice.last().expect("advice");
        assert!(
            advice.contains("`breaks: {nodes: ") && advice.contains("outage]}`"),
            "{advice:?}"
        );
        run.assert_first_failure("alive-at-end");
        run.assert_nothing_left();
    }
}

#[tokio::test(start_paused = true)]
async fn a_quorum_without_an_api_is_not_alive() {
    let rig = Rig::new();
    rig.nodes
        .fail_probes(|probe| matches!(probe, Probe::ApiWrite { .. }));

    let run = run_after_join(&rig, "", "", &[DELETE]).await;

    run.assert_first_failure("alive-at-end");
    assert!(message(&run, Invariant::AliveAtEnd).contains("the API serves no write"));
}

#[tokio::test(start_paused = true)]
async fn without_clients_a_declared_outage_of_the_api_lasts_until_the_next_task() {
    for (tasks, expected) in [
        ([WAIT, API_OUTAGE], Verdict::Pass),
        ([API_OUTAGE, WAIT], Verdict::Fail),
    ] {
        let rig = Rig::new();
        rig.nodes
            .fail_probes(|probe| matches!(probe, Probe::ApiWrite { .. }));

        let run = run_after_join(&rig, "", "", &tasks).await;

        assert_eq!(verdict(&run, Invariant::AliveAtEnd), Some(expected));
    }
}

#[tokio::test(start_paused = true)]
async fn a_declared_outage_is_exempt() {
    let known_bug = "knownBad: [{kubeadm: {'1.36': '>=1.36.0'}, issue: x/y#1, fails: {step: use, error: exit}}],";
    let failing_task = "{name: use, exec: {nodes: cp1, command: [kubectl]}}";
    let alarm = "{name: fill, exec: {nodes: cp1, command: [fill-up]}}";

    for (keys, tasks, reason) in [
        (
            "",
            &[FAULT, WAIT, LOSE_QUORUM, DELETE][..],
            "intends the outage",
        ),
        (
            "",
            &[LOSE_QUORUM_ON_PURPOSE, WAIT, KUBECTL_FAILS],
            "intends the outage",
        ),
        (
            "",
            &["{name: reset, reset: {nodes: all}}"],
            "intends the outage",
        ),
        ("", &[DELETE, "{name: create, create: {}}"], "has a quorum"),
        (
            "load: {off: true},",
            &[LOSE_QUORUM_ON_PURPOSE, WAIT],
            "intends the outage",
        ),
        (
            "invariants: {off: [no-alarm]},",
            &[alarm, WAIT, LOSE_QUORUM],
            "alarm",
        ),
        (
            "invariants: {violated: [alive-at-end]},",
            &[LOSE_QUORUM],
            "no quorum",
        ),
        (known_bug, &[LOSE_QUORUM, failing_task], "\"use\" failed"),
    ] {
        let run = run_after_join(&Rig::new(), keys, "", tasks).await;

        let message = message(&run, Invariant::AliveAtEnd);
        assert!(message.contains(reason), "{keys} {tasks:?}: {message}");
        assert_eq!(run.result.first_failure, None, "{keys} {tasks:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_quorum_that_a_step_has_stopped_is_exempt_but_one_stopped_member_is_no_excuse() {
    for (members, expected) in [(2, Verdict::NotApplicable), (3, Verdict::Fail)] {
        let rig = Rig::new();
        rig.nodes.fail_probes(|_| true);
        let workflow = format!(
            "{{version: 2, cluster: {{name: one, etcd: {{members: {members}}}}},
              tasks: [{{name: init, init: {{}}}}, {WAIT}, {{name: stop, member: {{stop: {{node: etcd2}}}}}}]}}"
        );

        let run = rig.run(&plan(&workflow)).await;

        assert_eq!(verdict(&run, Invariant::AliveAtEnd), Some(expected));
    }
}

#[tokio::test(start_paused = true)]
async fn a_probe_that_cannot_be_sent_is_inconclusive() {
    let rig = Rig::new();
    rig.nodes
        .refuse_calls(|call| matches!(call, Call::Probe { .. }));

    let run = run_after_join(&rig, "", "", &[ALL_READY]).await;

    for invariant in [Invariant::Services, Invariant::Dns, Invariant::AliveAtEnd] {
        assert_eq!(verdict(&run, invariant), Some(Verdict::Inconclusive));
    }
    assert_eq!(run.exit_code(), 102);
}

fn task_duration(run: &FinishedRun, task: &str) -> Duration {
    let found = run.events.iter().find_map(|event| match event {
        Event::TaskFinished { name, duration, .. } if name == task => Some(*duration),
        _ => None,
    });
    found.expect("the task has ended")
}

#[tokio::test(start_paused = true)]
async fn a_ready_cluster_without_services_fails_outside_the_time_of_its_task() {
    let run = run_after_join(&rig_without_services(), "", "", &[ALL_READY]).await;

    run.assert_first_failure("services");
    assert_eq!(verdict(&run, Invariant::Dns), Some(Verdict::Fail));
    assert_eq!(verdict(&run, Invariant::Leases), Some(Verdict::Pass));
    assert!(task_duration(&run, "ready") < Duration::from_secs(5));
}

#[tokio::test(start_paused = true)]
async fn dns_is_not_required_where_the_workflow_does_not_ask_for_it() {
    for (cluster_keys, tasks) in [
        ("", &[WAIT][..]),
        ("", &["{name: ready, expect: {nodes: {ready: {min: 1}}}}"]),
        ("", &[FAULT, ALL_READY]),
        (
            "kubeadm: '{kind: ClusterConfiguration, dns: {disabled: true}}',",
            &[ALL_READY],
        ),
        (
            "kubeadm: '{kind: ClusterConfiguration, proxy: {disabled: true}}',",
            &[ALL_READY],
        ),
        (
            "kubeadm: '{kind: InitConfiguration, skipPhases: [addon]}',",
            &[ALL_READY],
        ),
        (
            "nodes: [{nodes: cp1, kubeadm: '{kind: InitConfiguration, skipPhases: [addon/coredns]}'}],",
            &[ALL_READY],
        ),
    ] {
        let run = run_after_join(&rig_without_services(), "", cluster_keys, tasks).await;

        assert_eq!(
            verdict(&run, Invariant::Dns),
            Some(Verdict::NotApplicable),
            "{cluster_keys} {tasks:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn the_network_is_not_probed_without_a_pod_network() {
    let rig = rig_without_services();
    rig.nodes
        .set_program_output("one-control-plane-2", "test", &[], 1);

    let run = run_after_join(&rig, "", "", &[ALL_READY]).await;

    run.assert_passed();
    assert!(message(&run, Invariant::Services).contains("pod network"));
}

#[tokio::test(start_paused = true)]
async fn a_gap_that_is_open_at_the_end_of_a_step_is_watched_beyond_its_bound() {
    let task =
        "{name: break, exec: {nodes: cp1, command: [lose-quorum]}, expect: {writeGap: {max: 10s}}}";

    let run = run_after_join(&Rig::new(), "", "", &[task]).await;

    assert!(task_duration(&run, "break") > Duration::from_secs(10));
}

#[tokio::test(start_paused = true)]
async fn a_wait_for_all_nodes_to_be_ready_starts_the_probes() {
    for (nodes, expected) in [
        ("", Verdict::Fail),
        (", nodes: all", Verdict::Fail),
        (", nodes: first", Verdict::NotApplicable),
    ] {
        let wait = format!("{{name: ready, wait: {{until: ready{nodes}}}}}");

        let run = run_after_join(&rig_without_services(), "", "", &[&wait]).await;

        assert_eq!(verdict(&run, Invariant::Services), Some(expected), "{wait}");
    }
}
