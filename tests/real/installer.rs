//! kubeadm is judged whoever starts it. `scripts/verify kubespray` and `scripts/verify examples install` have the long cases.

use std::fs;
use std::path::Path;

use crate::assertions::assert_contains;
use crate::{assert_exit_code, capacity, combined_output, joinder, leftovers, run, run_workflow};

#[test]
#[ignore = "needs an engine and joinder's images"]
fn the_joins_of_the_example_installer_are_judged_and_its_secrets_are_masked() {
    let _room = capacity::reserve(2);
    let artifacts = tempfile::tempdir().expect("a folder");

    let output = joinder(&[
        "run",
        "-v",
        "--name",
        "real-install",
        "workflows/install/shell.yaml",
        "--artifacts",
    ])
    .arg(artifacts.path())
    .env("DOCKER", "/usr/bin/docker")
    .output()
    .expect("joinder starts");

    assert_exit_code(&output, 0);
    let events = fs::read_to_string(artifacts.path().join("events.jsonl")).expect("a record");
    assert_contains(
        &events,
        "real-install-control-plane-2 joined, and is a voter that serves",
    );
    assert_contains(&events, "true of real-install-control-plane-2");
    assert_contains(&events, r#""--certificate-key","[redacted]""#);
    assert_eq!(leftovers("real-install"), [""; 0]);
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn the_shim_is_transparent_and_a_kubeadm_that_avoids_it_is_inconclusive() {
    let _room = capacity::reserve(1);
    let artifacts = tempfile::tempdir().expect("a folder");
    let workflow = Path::new("tests/data/installer/shim.yaml");

    let output = run_workflow(workflow, "real-shim", artifacts.path(), &[]);

    assert_exit_code(&output, 102);
    assert_contains(&combined_output(&output), "/root/kubeadm is not watched");
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn kubeadm_gets_the_added_flags_however_an_installer_calls_it() {
    let _room = capacity::reserve(1);
    let artifacts = tempfile::tempdir().expect("a folder");
    let workflow = Path::new("tests/data/installer/added-flags.yaml");

    let output = run_workflow(workflow, "real-flags", artifacts.path(), &[]);

    assert_exit_code(&output, 0);
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn the_guards_succeed_without_changing_the_kernel() {
    let _room = capacity::reserve(1);
    let artifacts = tempfile::tempdir().expect("a folder");
    let workflow = Path::new("tests/data/installer/guards.yaml");

    assert_exit_code(
        &run_workflow(workflow, "real-guards", artifacts.path(), &[]),
        0,
    );
}

#[test]
#[ignore = "needs an engine, joinder's images, Ansible and sudo"]
fn a_careless_installer_reaches_only_the_test_cluster_and_does_not_pass() {
    let _room = capacity::reserve(2);
    let artifacts = tempfile::tempdir().expect("a directory");

    let output = joinder(&[
        "run",
        "--name",
        "real-careless",
        "tests/data/installer/careless.yaml",
        "--artifacts",
    ])
    .arg(artifacts.path())
    .env("PATH", "/usr/bin:/bin")
    .output()
    .expect("joinder starts");

    assert_exit_code(&output, 100);
    let events = fs::read_to_string(artifacts.path().join("events.jsonl")).expect("a record");
    for expected in [
        r#""line":"node/real-careless-control-plane-1""#,
        "each way was refused",
        "joinder kept Ansible from running tasks outside the test nodes",
        "reports success although an upgrade has failed",
        r#""mistake":"failed-join-ignored""#,
        "has not joined real-careless-worker-1",
    ] {
        assert!(
            events.contains(expected),
            "{expected}: {}",
            combined_output(&output)
        );
    }
}

#[test]
#[ignore = "needs an engine, joinder's images, Ansible and ssh"]
fn an_installer_for_machines_works_unchanged() {
    let _room = capacity::reserve(2);
    let artifacts = tempfile::tempdir().expect("a directory");
    let workflow = Path::new("tests/data/installer/habits.yaml");

    let output = run_workflow(workflow, "real-habits", artifacts.path(), &[]);

    assert_exit_code(&output, 0);
    let text = combined_output(&output);
    assert_contains(&text, "control-plane-2: kubeadm reset --v=5 --force");
    assert_eq!(text.matches("joinder adds --ignore-preflight").count(), 1);

    let events = fs::read_to_string(artifacts.path().join("events.jsonl")).expect("a record");
    let start_of_each_private_key = "b3BlbnNzaC1rZXktdjE";
    assert_contains(&events, "BEGIN OPENSSH PRIVATE KEY");
    assert!(!events.contains(start_of_each_private_key));
}

#[test]
#[ignore = "needs an engine, joinder's images and ssh"]
fn a_reset_that_costs_the_quorum_ends_the_task_and_is_its_cause() {
    let _room = capacity::reserve(2);
    let artifacts = tempfile::tempdir().expect("a directory");
    let workflow = Path::new("tests/data/installer/endless-retry.yaml");

    let output = run_workflow(workflow, "real-endless", artifacts.path(), &[]);

    assert_exit_code(&output, 100);
    let text = combined_output(&output);
    assert_contains(&text, "etcd has lost its quorum: kubeadm reset has wiped");
    assert_contains(
        &text,
        "The installer has reset a node before its etcd member",
    );
    let explanation = run(&["explain", artifacts.path().to_str().expect("UTF-8")]);
    assert_contains(
        &combined_output(&explanation),
        "only then let it reset the failed node",
    );
}
