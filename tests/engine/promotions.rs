//! The proof of promotions before a cluster ends.

use joinder_checks::invariant::Invariant;
use joinder_model::event::{Event, Verdict};

use crate::invariants::verdict;
use crate::support::{FinishedRun, Rig, standard_plan};
use crate::working_cluster::{message, run_after_join};

const TIMEOUT: &str = "Error: context deadline exceeded";
const DELETE: &str = "{name: delete, delete: {}}";

fn has_ended_observation(run: &FinishedRun) -> bool {
    run.count(|event| matches!(event, Event::ObservationEnded)) > 0
}

#[tokio::test(start_paused = true)]
async fn each_promoted_voter_leads_after_the_last_sample_and_call() {
    let rig = Rig::new();

    let run = run_after_join(&rig, "load: {rate: 2},", "", &[DELETE]).await;

    assert_eq!(
        message(&run, Invariant::CanLead),
        "one-control-plane-2 has led"
    );
    assert_eq!(
        message(&run, Invariant::StableLeader),
        "one leader all the time"
    );
    let last_observation = run.last_position(|event| {
        matches!(
            event,
            Event::EtcdSampled { .. }
                | Event::ClientCallFinished { .. }
                | Event::WritesReadBack { .. }
        )
    });
    assert!(last_observation < run.position(|event| matches!(event, Event::ObservationEnded)));
}

#[tokio::test(start_paused = true)]
async fn only_a_cluster_that_is_kept_gets_its_leader_back() {
    let (kept, deleted, plan) = (Rig::new(), Rig::new(), standard_plan("one", "serial"));

    let run = kept.run_and_retain(&plan).await;
    deleted.run(&plan).await;

    assert_eq!(verdict(&run, Invariant::CanLead), Some(Verdict::Pass));
    let leaders = [kept, deleted].map(|rig| rig.nodes.leader_of_cluster_of("one-control-plane-1"));
    assert_eq!(
        leaders.map(Option::unwrap),
        ["one-control-plane-1", "one-control-plane-3"]
    );
}

#[tokio::test(start_paused = true)]
async fn a_voter_gets_two_attempts_and_only_etcds_own_errors_count() {
    for (errors, expected) in [
        (&[TIMEOUT][..], Verdict::Pass),
        (&[TIMEOUT, TIMEOUT], Verdict::Fail),
        (
            &["Error: etcdserver: bad leader transferee"; 2],
            Verdict::Fail,
        ),
        (
            &["Error: etcdserver: permission denied"; 2],
            Verdict::NotApplicable,
        ),
        (&["sh: crictl: not found"; 2], Verdict::Inconclusive),
        (&["Error: no leader endpoint given at [cp1]"], Verdict::Pass),
    ] {
        let rig = Rig::new();
        rig.nodes.fail_etcdctl(errors);

        let run = run_after_join(&rig, "", "", &[DELETE]).await;

        assert_eq!(
            verdict(&run, Invariant::CanLead),
            Some(expected),
            "{errors:?}"
        );
        assert_eq!(
            run.result.first_failure.is_some(),
            expected == Verdict::Fail
        );
        run.assert_nothing_left();
    }
}

#[tokio::test(start_paused = true)]
async fn a_disturbed_cluster_keeps_its_leader() {
    for (keys, task) in [
        (
            "",
            "{name: fault, fault: {id: cut, do: {partition: {from: cp2, to: cp1}}}}",
        ),
        ("", "{name: fail, exec: {nodes: cp1, command: ['false']}}"),
        (
            "",
            "{name: break, exec: {nodes: cp1, command: [lose-quorum]}, breaks: {nodes: all, harm: [outage]}}",
        ),
        (
            "invariants: {off: [no-alarm]},",
            "{name: fill, exec: {nodes: cp1, command: [fill-up]}}, {name: wait, wait: {time: 5s}}",
        ),
        (
            "invariants: {off: [can-lead]},",
            "{name: wait, wait: {time: 1s}}",
        ),
    ] {
        let keys = format!("{keys} load: {{rate: 2}},");

        let run = run_after_join(&Rig::new(), &keys, "", &[task, DELETE]).await;

        assert!(!has_ended_observation(&run), "{keys} {task}");
    }
}
