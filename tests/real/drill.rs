//! Drills of real clusters: a healthy one passes, and those that only work until a failover or a renewal do not.

use std::path::Path;

use crate::assertions::assert_contains;
use crate::{assert_exit_code, capacity, leftovers, run_workflow, unwrapped_output};

#[test]
#[ignore = "needs an engine and joinder's images"]
fn three_control_planes_pass_each_stage() {
    let _room = capacity::reserve_all();
    let artifacts = tempfile::tempdir().expect("a directory");
    let flags = ["--fast", "--drill"];

    let output = run_workflow(
        Path::new("join/first"),
        "real-drill",
        artifacts.path(),
        &flags,
    );

    assert_exit_code(&output, 0);
    let text = unwrapped_output(&output);
    assert_contains(&text, "control-plane-3 has passed its renewal");
    assert!(!text.contains("n/a"), "{text}");
    assert_eq!(leftovers("real-drill"), [""; 0]);
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn an_endpoint_that_the_user_has_put_on_the_first_node_is_left_out() {
    let _room = capacity::reserve_all();
    let artifacts = tempfile::tempdir().expect("a directory");
    let flags = ["--fast", "--drill", "--endpoint", "first-node"];

    let output = run_workflow(
        Path::new("join/untimed"),
        "real-drill",
        artifacts.path(),
        &flags,
    );

    assert_exit_code(&output, 0);
    assert_contains(&unwrapped_output(&output), "the endpoint is the first node");
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_standby_without_permissions_fails_its_takeover() {
    assert_drill_fails(
        "standby-without-permissions",
        "control-plane-2 cannot take over",
    );
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_dead_server_behind_the_service_fails_the_loss() {
    assert_drill_fails(
        "dead-server-in-service",
        "sends connections where no API server responds",
    );
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_certificate_that_nothing_replaces_fails_the_renewal() {
    assert_drill_fails("embedded-kubelet-certificate", "kubelet.conf embeds");
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_kubelet_that_alone_does_not_rotate_fails_the_renewal() {
    assert_drill_fails("rotation-off-on-one-node", "its rotation is turned off");
}

fn assert_drill_fails(name: &str, reason: &str) {
    let _room = capacity::reserve_all();
    let artifacts = tempfile::tempdir().expect("a directory");
    let workflow = Path::new("tests/data").join(format!("{name}.yaml"));

    let output = run_workflow(&workflow, "real-drill", artifacts.path(), &["--fast"]);

    assert_exit_code(&output, 100);
    assert_contains(&unwrapped_output(&output), reason);
}
