//! A case whose cluster lacks settings of the user's configuration file.

use joinder_checks::plan::Plan;
use joinder_model::event::{Event, EventRecord, Verdict};
use joinder_run::replay::Replay;
use joinder_system::clock::Stamp;

use crate::assertions::assert_contains;
use crate::secrets::case_started;
use crate::support::{Behavior, Rig, plan};

fn plan_with_audit_flag(node_settings: &str) -> Plan {
    plan(&format!(
        "
version: 2
cluster:
  name: one
  controlPlanes: 2
  kubeadm: tests/data/config-mistakes/audit-policy-flag.yaml
  nodes: [{node_settings}]
tasks:
- {{name: init, init: {{}}}}
- {{name: join, join: {{}}}}
"
    ))
}

#[tokio::test(start_paused = true)]
async fn a_pass_without_a_file_is_inconclusive_live_and_in_the_replay() {
    let plan = plan_with_audit_flag("");

    let run = Rig::new().run(&plan).await;

    assert_eq!(run.exit_code(), 102);
    let judgement = run.judgement("config-complete");
    assert_eq!(judgement.verdict, Verdict::Inconclusive);
    assert_contains(&judgement.actual, "--volume FROM:/etc/audit/policy.yaml");

    let end = Event::CaseFinished {
        index: 1,
        failed_task: None,
        inconclusive: true,
        has_leftovers: false,
        stopped: false,
        duration: std::time::Duration::ZERO,
    };
    let [start, end] = [case_started(&plan), end].map(|event| EventRecord {
        seq: 0,
        time: Stamp::default(),
        event,
    });
    let mut replay = Replay::default();
    for record in [start].into_iter().chain(run.records).chain([end]) {
        assert!(!format!("{record:?}").contains("192.0.2."), "{record:?}");
        assert_eq!(replay.apply(&record), [""; 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn the_other_adaptations_leave_a_pass_a_pass() {
    let plan = plan_with_audit_flag("{nodes: all, files: {/etc/audit/policy.yaml: x}}");

    let run = Rig::new().run(&plan).await;

    assert_eq!(run.exit_code(), 0);
    run.position(|event| {
        matches!(event, Event::ConfigAdapted { adaptation } if adaptation.settings == ["addresses and host names", "imageRepository"])
    });
}

#[tokio::test(start_paused = true)]
async fn a_failure_stays_a_failure_without_the_file() {
    let rig = Rig::new();
    rig.nodes.set_behavior(
        "one-control-plane-2",
        Behavior::Fails("error execution phase etcd-join: unknown certificate authority"),
    );

    assert_eq!(rig.run(&plan_with_audit_flag("")).await.exit_code(), 100);
}
