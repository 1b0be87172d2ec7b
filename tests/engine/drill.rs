//! Where `--drill` puts its tasks, and the drill of etcd alone. Kubernetes is drilled in `tests/real`.

use joinder_agent::Call;
use joinder_model::event::{DrillReport, DrillStage, Event, EventRecord, StageResult};
use joinder_run::kinder_language::plan_workflow_text;
use joinder_run::planner::PlanOptions;
use joinder_system::stop::Stop;

use crate::support::{FinishedRun, Rig, plan};

/// The names of the tasks, or the error.
fn plan_with_flag(tasks: &[&str]) -> String {
    let tasks: Vec<String> = (1..)
        .zip(tasks)
        .map(|(n, step)| format!("{{name: t{n}, {step}}}"))
        .collect();
    let text = format!("{{version: 2, tasks: [{}]}}", tasks.join(", "));
    let options = PlanOptions {
        drill: true,
        ..PlanOptions::default()
    };

    match plan_workflow_text("test.yaml".as_ref(), &text, &options) {
        Ok(planned) => {
            let names: Vec<&str> = planned.plans[0].tasks.iter().map(|it| &*it.name).collect();
            assert_eq!(
                planned.plans[0].workflow["tasks"][names.len() - 1]["name"],
                names[names.len() - 1]
            );
            names.join(", ")
        }
        Err(problems) => problems.to_string(),
    }
}

#[test]
fn the_flag_adds_one_drill_before_the_end_of_each_cluster() {
    let (init, delete) = ("init: {}", "delete: {}");
    for (tasks, expected) in [
        (&[init][..], "t1, drill"),
        (&[init, delete], "t1, drill, t2"),
        (&[init, delete, init], "t1, drill, t2, t3, drill 2"),
        (&[init, "reset: {nodes: all}", delete], "t1, drill, t2, t3"),
        (&[init, "drill: {}", delete], "t1, t2, t3"),
        (&["create: {}", delete], "t1, t2"),
        (&["cmd: 'true'"], "t1"),
    ] {
        assert_eq!(plan_with_flag(tasks), expected);
    }
}

#[test]
fn cluster_api_and_groups_refuse_a_drill() {
    assert!(plan_with_flag(&["capi: {replicas: 3}"]).contains("Cluster API manages"));
    let group = "group: {tasks: [{name: inner, drill: {}}]}";
    assert!(plan_with_flag(&["init: {}", group]).contains("`drill` cannot run in a group"));
}

async fn run_drill(rig: &Rig, members: usize, stop: &Stop, on_kill: impl Fn()) -> FinishedRun {
    let workflow = format!(
        "{{version: 2, cluster: {{name: one, etcd: {{members: {members}}}}},
          tasks: [{{name: init, init: {{}}}}, {{name: wait, wait: {{time: 2s}}}}, {{name: drill, drill: {{}}}}]}}"
    );
    let mut end_etcd = |record: &EventRecord| {
        if let Event::IntentBegan { nodes, .. } = &record.event {
            rig.nodes.stop_etcd(&nodes[0]);
            on_kill();
        }
    };
    rig.run_and_watch(&plan(&workflow), stop, &mut end_etcd)
        .await
}

fn report(run: &FinishedRun) -> &DrillReport {
    let found = run.events.iter().find_map(|event| match event {
        Event::Drilled { report } => Some(report),
        _ => None,
    });
    found.expect("a drill")
}

#[tokio::test(start_paused = true)]
async fn two_voters_survive_no_loss_and_the_drill_says_so() {
    for (members, omissions) in [
        (3, &[][..]),
        (
            2,
            &["with 2 voters, this cluster survives no loss of a member"],
        ),
    ] {
        let run = run_drill(&Rig::new(), members, &Stop::new(), || {}).await;

        run.assert_no_failure();
        let report = report(&run);
        assert_eq!(report.omissions, omissions);
        assert_eq!(report.nodes.len(), members);
        for node in &report.nodes {
            assert_eq!(
                node.stages[&DrillStage::Loss] == StageResult::NotApplicable,
                members == 2
            );
            assert!(matches!(
                node.stages[&DrillStage::Boot],
                StageResult::Passed { .. }
            ));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_failure_names_the_node_and_the_stage_and_the_node_still_boots() {
    let rig = Rig::new();
    let refuse_writes = || {
        rig.nodes
            .refuse_calls(|call| matches!(call, Call::Fill { .. }));
    };

    let run = run_drill(&rig, 3, &Stop::new(), refuse_writes).await;

    let reason = run.failure_reason();
    assert!(
        reason.starts_with(
            "the cluster does not survive the loss of one-etcd-1: etcd serves no write"
        ),
        "{reason}"
    );
    let [first, second, _] = &report(&run).nodes[..] else {
        panic!("three nodes")
    };
    assert_eq!(first.stages[&DrillStage::Loss], StageResult::Failed);
    assert!(matches!(
        first.stages[&DrillStage::Boot],
        StageResult::Passed { .. }
    ));
    assert!(second.stages.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_signal_fails_no_stage() {
    let stop = Stop::new();

    let run = run_drill(&Rig::new(), 3, &stop, || stop.soft.cancel()).await;

    run.assert_no_failure();
    run.assert_nothing_left();
    assert_eq!(
        report(&run).nodes[0].stages[&DrillStage::Loss],
        StageResult::Stopped
    );
}
