//! Where the clients that list and watch run.

use std::collections::BTreeSet;

use joinder_checks::invariant::Invariant::{AnyApiServer, CompleteWatches, FreshReads};
use joinder_model::event::{Event, Server, Verdict, WatchStep};

use crate::invariants::verdict;
use crate::support::{FinishedRun, PROBE_TOKEN, Rig};
use crate::working_cluster::run_after_join;

const WAIT: &str = "{name: wait, wait: {time: 15s}}";

async fn run(rig: &Rig, keys: &str, tasks: &[&str]) -> FinishedRun {
    run_after_join(rig, &format!("load: {{rate: 5}}, {keys}"), "", tasks).await
}

/// The server and the node of each start of a watcher that is not one after a failover.
fn starts(run: &FinishedRun) -> Vec<(Server, &str)> {
    let mut starts = Vec::new();
    for event in &run.events {
        if let Event::WatcherReported { report } = event
            && !report.watcher.is_failover
            && matches!(report.steps.first(), Some(WatchStep::Started(_)))
        {
            starts.push((report.watcher.server, report.watcher.node.as_str()));
        }
    }
    starts.sort_unstable();
    starts
}

#[tokio::test(start_paused = true)]
async fn each_server_is_asked_and_its_watcher_outlives_a_restart_of_its_node() {
    let restart = "{name: restart, restart: {nodes: cp2}}";
    let run = run(
        &Rig::new(),
        "",
        &[WAIT, restart, "{name: later, wait: {time: 15s}}"],
    )
    .await;

    run.assert_passed();
    for invariant in [FreshReads, CompleteWatches, AnyApiServer] {
        assert_eq!(verdict(&run, invariant), Some(Verdict::Pass));
    }
    let nodes = ["one-control-plane-1", "one-control-plane-2"];
    let each_once =
        [Server::Etcd, Server::ApiServer].map(|server| nodes.map(|node| (server, node)));
    assert_eq!(starts(&run), each_once.concat());

    let listed = run.events.iter().filter_map(|event| match event {
        Event::Listed { list } => Some(list.node.as_str()),
        _ => None,
    });
    assert_eq!(listed.collect::<BTreeSet<_>>(), nodes.into());
    assert!(!format!("{:?}", run.events).contains(PROBE_TOKEN));
}

#[tokio::test(start_paused = true)]
async fn a_template_can_choose_whether_a_violation_is_demanded() {
    for (condition, exit_code) in [("false", 0), ("true", 100)] {
        let entry = format!("'{{{{ if {condition} }}}}complete-watches{{{{ end }}}}'");
        let keys = format!("invariants: {{violated: [{entry}]}},");

        let run = run(&Rig::new(), &keys, &[WAIT]).await;

        assert_eq!(run.exit_code(), exit_code);
    }
}
