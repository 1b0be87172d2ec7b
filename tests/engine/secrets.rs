//! Masking changes no verdict, live or in a replay.

use joinder::event::{CasePlan, Event, EventRecord, Verdict};
use joinder::plan::Plan;
use joinder::runner::Replay;
use joinder::sys::clock::Stamp;
use joinder::sys::stop::Stop;
use serde_json::json;

use crate::support::{Rig, Script, plan};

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

fn case_started(plan: &Plan) -> Event {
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
    let (rig, plan) = (Rig::new(), plan(WORKFLOW));
    rig.nodes.script(
        "one-control-plane-2",
        Script::Fails("error execution phase etcd-join: printed-secret-23 is refused"),
    );

    let ran = rig.run(&plan, "r1", &Stop::new()).await;

    let verdicts = ran.events.iter().filter_map(|event| match event {
        Event::Judged { judgement, .. } if ["joins", "logs"].contains(&judgement.key()) => {
            Some(judgement.verdict)
        }
        _ => None,
    });
    assert_eq!(verdicts.collect::<Vec<_>>(), [Verdict::Pass; 2]);

    let start = EventRecord {
        seq: 0,
        time: Stamp::default(),
        event: case_started(&plan),
    }
    .mask_secrets();
    let mut replay = Replay::default();
    for entry in [start].into_iter().chain(ran.entries) {
        assert!(!format!("{entry:?}").contains("secret-23"), "{entry:?}");
        assert_eq!(replay.apply(&entry), None);
    }
}
