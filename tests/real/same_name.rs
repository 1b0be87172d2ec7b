//! Two CI jobs on one runner share the default name of a cluster.

use std::fs;

use crate::cluster::spawn_workflow;
use crate::{capacity, leftovers};

const WORKFLOW: &str = "version: 2
tasks: [{name: create, create: {}}, {name: stay, wait: {time: 3s}}]";

#[test]
#[ignore = "needs an engine and joinder's images"]
fn of_two_runs_that_start_together_one_passes_and_one_is_refused() {
    let _room = capacity::reserve(1);
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("same-name.yaml");
    fs::write(&file, WORKFLOW).expect("written");
    let workflow = file.to_str().expect("text");

    let runs =
        ["a", "b"].map(|job| spawn_workflow(workflow, "real-same", &folder.path().join(job)));
    let mut exit_codes = runs.map(|mut run| run.wait().expect("ends").code());

    exit_codes.sort_unstable();
    assert_eq!(exit_codes, [Some(0), Some(4)]);
    assert_eq!(leftovers("real-same"), [""; 0]);
}
