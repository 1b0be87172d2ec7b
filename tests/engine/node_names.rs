//! A node whose member, Node object and static pods have another name than its container.

use joinder::sys::stop::Stop;

use crate::support::{Rig, Script, plan};

#[tokio::test(start_paused = true)]
async fn a_node_with_a_name_of_its_own_joins_is_waited_for_is_reset_and_joins_again() {
    let rig = Rig::new();
    rig.nodes.script(
        "one-control-plane-2",
        Script::Named("master-02.lab.example"),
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

    let ran = rig.run(&plan, "r1", &Stop::new()).await;

    assert_eq!(
        (ran.result.first_failure.as_deref(), ran.result.inconclusive),
        (None, false),
        "{}\n{}",
        ran.reason(),
        ran.messages()
    );
}
