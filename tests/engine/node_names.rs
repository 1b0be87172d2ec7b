//! A node whose member, Node object and static pods have another name than its container.

use crate::support::{Behavior, Rig, plan};

#[tokio::test(start_paused = true)]
async fn a_node_with_a_name_of_its_own_joins_is_waited_for_is_reset_and_joins_again() {
    let rig = Rig::new();
    rig.nodes.set_behavior(
        "one-control-plane-2",
        Behavior::Named("master-02.lab.example"),
    );
    let plan = plan(
        "{version: 2, cluster: {name: one, controlPlanes: 2}, tasks: [
           {name: init, init: {}},
           {name: join, join: {nodes: cp2}, expect: {members: {names: [one-control-plane-1, master-02.lab.example]}}},
           {name: voter, wait: {until: voter, within: 10s}},
           {name: ready, wait: {until: ready, within: 10s}},
           {name: reset, reset: {nodes: cp2}, expect: {nodes: {ready: 1, within: 5s}}},
           {name: join again, join: {nodes: cp2}, expect: {nodes: {ready: 2, within: 5s}}}]}",
    );

    let run = rig.run(&plan).await;

    run.assert_no_failure();
    assert!(!run.result.inconclusive, "{}", run.messages());
}
