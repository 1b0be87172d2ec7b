//! A cluster that is dead fails, although each of its tasks has passed, and a large one passes. `scripts/verify examples breaks` has the clusters that are only useless.

use std::path::Path;

use crate::assertions::assert_contains;
use crate::{assert_exit_code, capacity, run_workflow, unwrapped_output};

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_lost_quorum_fails_the_run_and_shows_as_a_gap_without_an_end() {
    let _room = capacity::reserve_all();
    let artifacts = tempfile::tempdir().expect("a folder");
    let workflow = Path::new("workflows/breaks/alive-at-end.yaml");

    let output = run_workflow(workflow, "real-dead", artifacts.path(), &["--fast"]);

    // If joinder has measured a busy machine, it says so, and a cluster that does not respond is inconclusive.
    let text = unwrapped_output(&output);
    let was_busy = text
        .lines()
        .any(|line| line.contains("etcd has no quorum") && line.contains("; but "));
    assert_exit_code(&output, if was_busy { 102 } else { 100 });
    assert_contains(&text, "etcd has no quorum");
    assert_contains(&text, "(never ended)");
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_healthy_cluster_with_700_crds_passes() {
    let _room = capacity::reserve_all();
    let artifacts = tempfile::tempdir().expect("a folder");
    let workflow = Path::new("tests/data/many-crds.yaml");

    let output = run_workflow(workflow, "real-crds", artifacts.path(), &[]);

    assert_exit_code(&output, 0);
}
