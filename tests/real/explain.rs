//! `joinder explain --live` in a real cluster. `scripts/verify-causes` has the broken ones.

use std::path::Path;

use crate::{assert_exit_code, run_workflow};

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_healthy_node_gets_no_cause_and_is_not_written_to() {
    let artifacts = tempfile::tempdir().expect("a folder");
    let workflow = Path::new("workflows/repairs/healthy.yaml");

    let output = run_workflow(workflow, "real-live", artifacts.path(), &["--fast"]);

    assert_exit_code(&output, 0);
}
