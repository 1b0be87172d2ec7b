//! The real tests of `scripts/test` without `--all`. They need no privileges, work with any node image, and judge no times.

use std::path::Path;

use crate::assertions::assert_contains;
use crate::faults::proxied_calls_of;
use crate::{assert_exit_code, capacity, combined_output, leftovers, run_workflow};

#[test]
#[ignore = "needs an engine and a node image"]
fn two_control_planes_join_in_parallel() {
    let _room = capacity::reserve(3);
    let artifacts = tempfile::tempdir().expect("a directory");

    let output = run_workflow(
        Path::new("join/first"),
        "real-first",
        artifacts.path(),
        &["--fast", "--verbose"],
    );

    assert_exit_code(&output, 0);
    assert_contains(&combined_output(&output), "voters 3, learners 0, started 3");
    assert_eq!(leftovers("real-first"), [""; 0]);
}

#[test]
#[ignore = "needs an engine and a node image"]
fn one_refused_request_to_the_api_server_ends_a_join() {
    let _room = capacity::reserve(2);
    // The workflow passes only if the fault was triggered, and kubeadm has failed with the proxy's answer.
    let args = ["--case", "resource=secrets", "--fast"];
    let calls_to_etcd = proxied_calls_of(
        "real-refused",
        "workflows/bugs/join-read-refused.yaml",
        &args,
    );

    assert!(calls_to_etcd.is_empty(), "{calls_to_etcd:?}");
}
