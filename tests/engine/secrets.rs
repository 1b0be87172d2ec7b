//! Masking changes no verdict, live or in a replay.

use joinder_checks::plan::Plan;
use joinder_model::event::{CasePlan, Event, EventRecord, ExpectationKey, Verdict};
use joinder_run::replay::Replay;
use joinder_system::clock::Stamp;
use serde_json::json;

use crate::support::{Behavior, Rig, plan};

const WORKFLOW: &str = r#"
version: 2
vars: {firstToken: printed-secret-23, secondToken: absent-secret-23}
cluster:
  name: one
  controlPlanes: 2
  kubeadm: |
    kind: ClusterConfiguration
    apiServer: {extraArgs: [{name: a, value: x-{{ .vars.firstToken }}}]}
tasks:
- {name: init, init: {}}
- name: join
  join: {}
  expect:
    joins: {cp2: {fails: "{{ .vars.firstToken }} is refused"}}
    logs: {kubeadm: {some: ["{{ .vars.firstToken }}"], none: ["{{ .vars.secondToken }}"]}}
"#;

/// The event that begins a case's record. The rig does not publish it, but a replay needs it.
pub(crate) fn case_started(plan: &Plan) -> Event {
    let recorded = CasePlan {
        cluster: "one".into(),
        max_learners: 1,
        workflow: plan.workflow.clone(),
        ..CasePlan::default()
    };
    let event = json!({
        "type": "case-started", "index": 1, "of": 1, "case": "test", "choice": [], "repeat": "", "folder": "", "file": plan.file,
        "summary": "", "tasks": plan.outline(), "image": "node", "kubernetes": "v1.36.3", "etcd": "3.6.16", "plan": recorded,
    });
    serde_json::from_value(event).expect("an event")
}

#[tokio::test(start_paused = true)]
async fn expectations_on_secrets_are_judged_alike_live_and_from_the_masked_record() {
    let rig = Rig::new();
    let plan = plan(WORKFLOW);
    rig.nodes.set_behavior(
        "one-control-plane-2",
        Behavior::Fails("error execution phase etcd-join: printed-secret-23 is refused"),
    );

    let run = rig.run(&plan).await;

    let mut judgements = run.judgements();
    judgements.retain(|judgement| {
        matches!(
            judgement.name.expectation_key(),
            Some(ExpectationKey::Joins | ExpectationKey::Logs)
        )
    });
    let verdicts: Vec<Verdict> = judgements
        .iter()
        .map(|judgement| judgement.verdict)
        .collect();
    assert_eq!(verdicts, [Verdict::Pass; 2]);

    let start = EventRecord {
        seq: 0,
        time: Stamp::default(),
        event: case_started(&plan),
    }
    .mask_secrets();
    let mut replay = Replay::default();
    for record in [start].into_iter().chain(run.records) {
        assert!(!format!("{record:?}").contains("secret-23"), "{record:?}");
        assert_eq!(replay.apply(&record), [""; 0]);
    }
}
