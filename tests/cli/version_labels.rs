//! A minor version or one of kinder's labels works wherever a version of Kubernetes is named.

use std::fs;
use std::process::Output;

use crate::assertions::assert_contains;
use crate::support::{assert_exit_code, command, stderr_of, stdout_of};

const WORKFLOW: &str = "version: 2\ncluster: {kubernetes: release/stable-1.36}\ntasks:\n- {name: a, init: {}}\n- {name: b, upgrade: {to: ci/latest}}\n";

/// With a directory as the release server.
fn run(line: &str) -> Output {
    let dir = tempfile::tempdir().expect("a directory");
    for (name, text) in [
        ("server/ci/latest.txt", "v1.37.1-5+abc\n"),
        ("server/release/stable-1.36.txt", "v1.36.9\n"),
        ("w.yaml", WORKFLOW),
        ("unknown.yaml", &WORKFLOW.replace("ci/latest", "ci/other")),
    ] {
        let path = dir.path().join(name);
        fs::create_dir_all(path.with_file_name("")).expect("created");
        fs::write(path, text).expect("written");
    }
    command(&line.split(' ').collect::<Vec<_>>())
        .env("JOINDER_RELEASES", dir.path().join("server"))
        .current_dir(&dir)
        .output()
        .expect("joinder starts")
}

#[test]
fn labels_and_minor_versions_become_exact_versions() {
    for (line, expected) in [
        ("run w.yaml", "v1.36.9"),
        ("run w.yaml", "v1.37.1-5+abc"),
        (
            "run join/first --kubernetes ci/latest",
            "Kubernetes v1.37.1-5+abc",
        ),
        ("explore join release/stable-1.36", "Kubernetes v1.36.9"),
        ("qualify ci/latest --against v1.36", "new:    v1.37.1-5+abc"),
        ("build node-image --kubernetes v1.36", "v1.36.9"),
        (
            "build node-image --kubernetes release/stable-1.36",
            "v1.36.9",
        ),
    ] {
        let output = run(&format!("{line} --dry-run"));

        assert_exit_code(&output, 0);
        assert_contains(&(stdout_of(&output) + &stderr_of(&output)), expected);
    }
}

#[test]
fn an_unknown_label_is_one_error_at_its_line() {
    let output = run("lint unknown.yaml");

    assert_exit_code(&output, 3);
    assert_eq!(stderr_of(&output).matches("unknown.yaml:5").count(), 1);
}
