//! Lost writes and crashes of etcd: joinder always looks for them, and only a declaration excuses them.

use joinder_agent::Call;
use joinder_checks::invariant::Invariant;
use joinder_model::event::Verdict;

use crate::assertions::assert_contains;
use crate::invariants::verdict;
use crate::support::{FinishedRun, Rig};
use crate::working_cluster::{message, run_after_join};

const LOAD: &str = "load: {rate: 2},";
const WAIT: &str = "{name: wait, wait: {time: 2s}}";
const LATER: &str = "{name: later, wait: {time: 2s}}";
const FORGET: &str = "exec: {nodes: cp1, command: [forget, own/]}";
const LOSS: &str = "breaks: {nodes: all, harm: [lost-writes]}";

async fn run(keys: &str, tasks: &[&str]) -> FinishedRun {
    run_after_join(&Rig::new(), &format!("{LOAD} {keys}"), "", tasks).await
}

fn end_etcd(end: &str) -> String {
    format!("{{name: end, exec: {{nodes: cp2, command: [end-etcd, '{{\"is\": \"{end}\"}}']}}}}")
}

#[tokio::test(start_paused = true)]
async fn lost_writes_fail_whatever_else_their_task_has() {
    let fault = "faults: [{id: dead, on: {after: 0s}, do: {kill: {what: etcd, nodes: cp2}}}]";

    for (keys, task) in [
        ("", format!("{{name: loss, {FORGET}}}")),
        ("", format!("{{name: loss, {FORGET}, ignoreError: true}}")),
        ("", format!("{{name: loss, {FORGET}, {fault}}}")),
        (
            "",
            format!("{{name: both, group: {{tasks: [{{name: loss, {FORGET}}}, {LATER}]}}}}"),
        ),
        (
            "",
            format!("{{name: loss, {FORGET}, breaks: {{nodes: all, harm: [outage, crash]}}}}"),
        ),
        (
            "",
            format!("{{name: loss, {FORGET}, breaks: {{nodes: cp1, harm: [lost-writes]}}}}"),
        ),
        (
            "",
            format!(
                "{{name: loss, {FORGET}, ignoreError: true, expect: {{lostWrites: {{max: 1}}}}}}"
            ),
        ),
        (
            "invariants: {off: [one-cluster]},",
            format!("{{name: loss, {FORGET}}}"),
        ),
    ] {
        let run = run(keys, &[WAIT, &task]).await;

        assert_eq!(
            verdict(&run, Invariant::WritesKept),
            Some(Verdict::Fail),
            "{task}"
        );
        assert_eq!(run.exit_code(), 100, "{task}");
        let advice = &run.judgement("damage-lost-writes").advice;
        assert_contains(&advice[0], "unsafe-no-fsync");
    }
}

#[tokio::test(start_paused = true)]
async fn a_declared_loss_covers_neither_an_earlier_nor_a_later_one() {
    let declared = format!("{{name: declared, {FORGET}, {LOSS}}}");
    let undeclared = format!("{{name: undeclared, {FORGET}}}");

    run("", &[WAIT, &declared, LATER]).await.assert_passed();
    for tasks in [
        [WAIT, &undeclared, LATER, &declared],
        [WAIT, &declared, LATER, &undeclared],
    ] {
        run("", &tasks)
            .await
            .assert_first_failure("damage-lost-writes");
    }
}

#[tokio::test(start_paused = true)]
async fn writes_are_read_back_before_all_nodes_are_reset() {
    let loss = format!("{{name: loss, {FORGET}}}");

    let run = run("", &[WAIT, &loss, "{name: reset, reset: {nodes: all}}"]).await;

    run.assert_first_failure("damage-lost-writes");
}

#[tokio::test(start_paused = true)]
async fn a_later_outage_hides_no_loss() {
    let loss = format!("{{name: loss, {FORGET}}}");
    let kill = "{on: {after: 0s}, do: {kill: {what: etcd, nodes: control-planes}}}";
    let unhealed = "{name: early, fault: {do: {kill: {what: etcd, nodes: cp2}}}}";

    for outage in [
        "{name: down, exec: {nodes: cp1, command: [lose-quorum]}, breaks: {nodes: cp2, harm: [outage]}}",
        "{name: down, fault: {do: {kill: {what: etcd, nodes: control-planes}}}}",
        &format!("{{name: down, wait: {{time: 2s}}, faults: [{kill}]}}"),
    ] {
        for earlier in [LATER, unhealed] {
            let run = run("", &[WAIT, earlier, &loss, outage]).await;

            run.assert_first_failure("damage-lost-writes");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn writes_that_cannot_be_read_from_a_living_cluster_are_inconclusive() {
    let rig = Rig::new();
    rig.nodes
        .refuse_calls(|call| matches!(call, Call::FinalRead { .. }));

    let run = run_after_join(&rig, LOAD, "", &[WAIT]).await;

    assert_eq!(
        verdict(&run, Invariant::WritesKept),
        Some(Verdict::Inconclusive)
    );
    assert_eq!(run.exit_code(), 102);
}

#[tokio::test(start_paused = true)]
async fn no_time_is_spent_on_the_writes_during_an_intended_outage() {
    let outage = "{name: down, exec: {nodes: cp1, command: [lose-quorum]}, breaks: {nodes: cp2, harm: [outage]}}";

    let healthy = run("", &[WAIT]).await;
    let down = run("", &[WAIT, outage]).await;

    down.assert_passed();
    assert!(down.duration.as_secs() <= healthy.duration.as_secs() + 5);
}

#[tokio::test(start_paused = true)]
async fn a_crash_fails_the_case_at_its_end_and_says_where_and_why() {
    let run = run("", &[&end_etcd("out-of-memory"), WAIT]).await;

    run.assert_first_failure("no-etcd-crash");
    assert!(run.outcome("wait").passed());
    assert_contains(
        message(&run, Invariant::NoEtcdCrash),
        "etcd on one-control-plane-2 was killed for lack of memory (OOMKilled) at ",
    );
    let advice = run.judgement("no-etcd-crash").advice.join("\n");
    assert_contains(&advice, "`breaks: {nodes: cp2, harm: [crash]}`");
    assert_contains(&run.messages(), "logs of the nodes are in");
}

#[tokio::test(start_paused = true)]
async fn an_end_on_sigterm_is_shown_and_a_kill_needs_a_declaration_for_its_node() {
    for (end, keys, expected) in [
        ("orderly", "", Verdict::Pass),
        ("killed", "", Verdict::Fail),
        (
            "killed",
            "breaks: {nodes: cp2, harm: [crash]},",
            Verdict::Pass,
        ),
        (
            "killed",
            "breaks: {nodes: cp1, harm: [crash]},",
            Verdict::Fail,
        ),
        (
            "killed",
            "breaks: {nodes: cp2, harm: [outage]},",
            Verdict::Fail,
        ),
        (
            "out-of-memory",
            "breaks: {nodes: cp2, harm: [kill]},",
            Verdict::Fail,
        ),
    ] {
        // The sampler reports the end while the group still runs.
        let group = format!(
            "{{name: both, {keys} group: {{tasks: [{}, {LATER}]}}}}",
            end_etcd(end)
        );

        let run = run("", &[&group, WAIT]).await;

        assert_eq!(
            verdict(&run, Invariant::NoEtcdCrash),
            Some(expected),
            "{end} {keys}"
        );
        assert_contains(
            message(&run, Invariant::NoEtcdCrash),
            "etcd on one-control-plane-2",
        );
        assert_eq!(
            run.judgement("no-etcd-crash").shows_intended_harm,
            expected == Verdict::Pass && !keys.is_empty(),
            "{end} {keys}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_known_bug_excuses_a_crash_only_if_it_names_that() {
    let check = "{name: check, exec: {nodes: cp1, command: ['false']}}";

    for (damage, expected) in [
        ("", Verdict::Fail),
        (", damage: [crash]", Verdict::KnownFailure),
    ] {
        let bug = format!(
            "knownBad: [{{kubeadm: {{'1.36': '>=1.36.0'}}, issue: x/y#1, fails: {{step: check, error: exit{damage}}}}}],"
        );

        let run = run(&bug, &[&end_etcd("killed"), WAIT, check]).await;

        assert_eq!(verdict(&run, Invariant::NoEtcdCrash), Some(expected));
    }
}
