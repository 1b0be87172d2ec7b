//! The exit codes of docs/reference/exit-codes.md that a run over the fake engine can have. The others are tested in
//! `tests/cli/command_line.rs` (0, 2, 3, 4, 130, 143), `tests/cli/commands.rs` (1) and `tests/real/cluster.rs` (130, 143, a remote code).

use joinder_checks::plan::Plan;

use crate::support::{Behavior, REFUSE, Rig, every_call, plan, standard_plan};

/// A worker is never a learner, so the expectation on its promotion is inconclusive.
const INCONCLUSIVE_TASKS: &str =
    "{name: init, init: {}}, {name: join, join: {nodes: workers}, expect: {promotion: {max: 30s}}}";

fn plan_with_tasks(tasks: &str) -> Plan {
    plan(&format!(
        "{{version: 2, cluster: {{name: one, workers: 1}}, tasks: [{tasks}]}}"
    ))
}

fn rig_with_failing_init() -> Rig {
    let rig = Rig::new();
    rig.nodes.set_behavior(
        "one-control-plane-1",
        Behavior::Fails("error execution phase etcd: no"),
    );
    rig
}

fn rig_that_cannot_remove() -> Rig {
    let rig = Rig::new();
    rig.engine.fail_calls(
        every_call("remove container", "one-control-plane-1"),
        REFUSE,
    );
    rig
}

#[tokio::test(start_paused = true)]
async fn each_way_to_end_has_its_code() {
    let unmet_expectation = "{name: init, init: {}, expect: {members: {voters: 9, within: 1s}}}";

    for (rig, plan, expected_code) in [
        (Rig::new(), standard_plan("one", "parallel"), 0),
        (rig_with_failing_init(), standard_plan("one", "serial"), 100),
        (Rig::new(), plan_with_tasks(unmet_expectation), 100),
        (Rig::new(), plan_with_tasks(INCONCLUSIVE_TASKS), 102),
        (
            rig_that_cannot_remove(),
            plan_with_tasks(INCONCLUSIVE_TASKS),
            102,
        ),
        (
            rig_that_cannot_remove(),
            plan_with_tasks("{name: create, create: {}}"),
            101,
        ),
    ] {
        let run = rig.run(&plan).await;

        assert_eq!(run.exit_code(), expected_code, "{:?}", run.result);
    }
}
