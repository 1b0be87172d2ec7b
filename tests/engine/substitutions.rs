//! What only shows to be skipped while a case runs keeps that case from passing.

use std::time::Duration;

use joinder_agent::Call;
use joinder_model::event::Verdict;

use crate::assertions::assert_contains;
use crate::support::{Rig, plan};
use crate::working_cluster::run_after_join;

const LOSE_QUORUM: &str = "{name: stop, exec: {nodes: cp1, command: [lose-quorum]}, breaks: {nodes: all, harm: [outage]}}";
const WAIT: &str = "{name: wait, wait: {time: 5s}}";

#[tokio::test(start_paused = true)]
async fn a_condition_on_a_version_that_stays_unknown_is_inconclusive() {
    for (keys, subject) in [
        (
            "when: {kubernetes: '>=1.30'}, wait: {time: 1s}",
            "of task \"check\"",
        ),
        (
            "expect: {members: {voters: 3, when: {etcd: '>=3.5'}}}",
            "of `members` in task \"check\"",
        ),
    ] {
        let tasks = format!("[{{name: job, cmd: 'true'}}, {{name: check, {keys}}}]");

        let run = Rig::new()
            .run_in_real_time(&plan(&format!("{{version: 2, tasks: {tasks}}}")))
            .await;

        assert_eq!(run.exit_code(), 102, "{keys}");
        assert_contains(&run.judgement("tested-as-asked").actual, subject);
    }
}

#[tokio::test(start_paused = true)]
async fn writes_that_were_not_read_before_a_lasting_outage_are_inconclusive() {
    let rig = Rig::new();
    rig.nodes
        .refuse_calls(|call| matches!(call, Call::FinalRead { .. }));

    let run = run_after_join(&rig, "load: {rate: 2},", "", &[WAIT, LOSE_QUORUM]).await;

    assert_eq!(run.exit_code(), 102, "{:#?}", run.judgements());
    let judgement = run.judgement("tested-as-asked");
    assert_eq!(judgement.verdict, Verdict::Inconclusive);
    assert_contains(&judgement.actual, "before task \"stop\"");

    let advised_key = judgement.actual.split('`').nth(1).expect("a key");
    let keys = format!("load: {{rate: 2}}, {advised_key},");
    run_after_join(&Rig::new(), &keys, "", &[WAIT, LOSE_QUORUM])
        .await
        .assert_passed();
}

#[tokio::test(start_paused = true)]
async fn a_later_read_makes_up_for_one_that_has_failed() {
    let rig = Rig::new();
    rig.nodes
        .refuse_calls(|call| matches!(call, Call::FinalRead { .. }));
    let workflow = plan(&format!(
        "{{version: 2, cluster: {{name: one}}, load: {{rate: 2}},
           tasks: [{{name: init, init: {{}}}}, {WAIT}, {{name: long, wait: {{time: 1m}}, breaks: {{nodes: all, harm: [outage]}}}}]}}"
    ));

    let allow_reads = || rig.nodes.refuse_calls(|_| false);
    let run = rig
        .run_and_act_after(&workflow, Duration::from_secs(45), allow_reads)
        .await;

    run.position(|event| format!("{event:?}").contains("UnreadWrites"));
    run.assert_passed();
}
