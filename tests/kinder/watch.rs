//! What the watch of a cluster means for a job if there is nothing to attach to.

use crate::assertions::assert_contains;
use crate::support::Rig;

fn rig_that_runs(command: &str) -> Rig {
    let rig = Rig::with_workflow(&format!(
        "{{version: 1, tasks: [{{name: create, cmd: sh, args: [-c, '{command}']}}]}}"
    ));
    rig.add_program("kinder", "true");
    rig
}

#[test]
fn without_an_engine_a_watched_job_passes_with_its_own_testcases() {
    let rig = rig_that_runs("kinder create cluster --name=a");

    let output = rig.test_workflow(&[]).assert_exit_code(0);

    assert_contains(&output.stderr, "cannot reach the container engine");
    assert_contains(&output.stdout, "SUCCESS!");
    assert_eq!(rig.junit().len(), 1);
}

#[test]
fn enforcing_needs_an_engine() {
    let rig = rig_that_runs("./hack/e2e.sh");

    for output in [
        rig.test_workflow(&["--enforce-invariants"]),
        rig.test_workflow_with_env("JOINDER_ENFORCE_INVARIANTS", "1"),
    ] {
        assert_contains(&output.assert_exit_code(1).stderr, "the container engine");
    }
}

#[test]
fn a_dry_run_says_what_is_watched() {
    for version in [1, 2] {
        let rig = Rig::with_workflow(&format!(
            "{{version: {version}, tasks: [{{name: a, cmd: kind, args: [create, cluster]}}]}}"
        ));

        let plan = rig
            .joinder(&["run", "w.yaml", "--dry-run"])
            .assert_exit_code(0)
            .stdout;

        assert_contains(&plan, "watches: ");
        assert!(!plan.contains("nodes:"), "{plan}");
    }
}
