//! `--rerun-failed` tests what the earlier run has tested.

use std::fs;

use serde_json::json;
use tempfile::TempDir;

use crate::assertions::assert_contains;
use crate::results::{joinder_in, project_with_script};
use crate::support::{assert_exit_code, command, stderr_of, stdout_of};

/// A directory with the record `out` of a run of `w.yaml` with these flags, whose case has not ended.
fn project_with_record(flags: &str) -> TempDir {
    let dir = project_with_script("false");
    joinder_in(&dir, "run a.yaml --artifacts out");
    let workflow = "{version: 2, tasks: [{name: init, init: {}}]}";
    fs::write(dir.path().join("w.yaml"), workflow).expect("written");
    let config = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n";
    for name in ["my config.yaml", "other.yaml"] {
        fs::write(dir.path().join(name), config).expect("written");
    }

    let path = dir.path().join("out/events.jsonl");
    let record = fs::read_to_string(&path).expect("read");
    let repeat_command = json!(format!("joinder run w.yaml {flags}")).to_string();
    let record = record
        .replace(r#""joinder run a.yaml""#, &repeat_command)
        .replace("a.yaml", "w.yaml");
    fs::write(path, record).expect("written");
    dir
}

#[test]
fn a_rerun_has_the_recorded_flags_unless_it_overrides_them() {
    let dir = project_with_record(
        "--seed 3 --etcd-version 3.6.5 --kubeadm /bin/true --config 'my config.yaml' --fast",
    );

    for (given, flags, config) in [
        (
            "",
            "--etcd-version=3.6.5 --kubeadm=/bin/true '--config=my config.yaml' --fast",
            "my config.yaml",
        ),
        (
            "--config other.yaml --image mine",
            "--kubeadm=/bin/true --fast",
            "other.yaml",
        ),
    ] {
        let output = joinder_in(&dir, &format!("run --rerun-failed out --dry-run {given}"));

        assert_exit_code(&output, 0);
        assert_contains(&stderr_of(&output), &format!("of that run: {flags}\n"));
        assert_contains(&stdout_of(&output), config);
    }
}

#[test]
fn a_rerun_is_refused_if_it_cannot_have_a_recorded_flag() {
    for (flags, problem, replacement) in [
        ("--config gone.yaml", "gone.yaml", "--config other.yaml"),
        (
            "--kubeadm gone",
            "give --kubeadm again",
            "--kubeadm /bin/true",
        ),
        ("--volume ./gone:/x", "./gone", "--volume ./out:/x"),
        ("--image '[redacted]'", "has a secret", "--image mine"),
    ] {
        let dir = project_with_record(flags);

        let refused = joinder_in(&dir, "run --rerun-failed out --dry-run");
        let accepted = joinder_in(
            &dir,
            &format!("run --rerun-failed out --dry-run {replacement}"),
        );

        assert_exit_code(&refused, 2);
        assert_contains(&stderr_of(&refused), problem);
        assert_exit_code(&accepted, 0);
    }
}

#[test]
fn flags_after_a_masked_variable_are_kept() {
    let dir = tempfile::tempdir().expect("a directory");
    let workflow = "{version: 1, vars: {password: x, note: x}, tasks: [{cmd: 'false'}]}";
    fs::write(dir.path().join("w.yaml"), workflow).expect("written");

    for secret in ["password=Zq17hunter", "password=Zq17 it's"] {
        let run = |args: &[&str]| {
            let mut joinder = command(args);
            joinder.args(["--var", secret, "--artifacts", "out"]);
            joinder.current_dir(&dir).output().expect("joinder starts")
        };

        run(&[
            "run",
            "w.yaml",
            "--var",
            "note=a\n--fast",
            "--patience",
            "3",
        ]);
        let rerun = run(&["run", "--rerun-failed", "out"]);

        assert_exit_code(&rerun, 100);
        assert_contains(&stderr_of(&rerun), "of that run: --patience=3\n");
        let record = fs::read_to_string(dir.path().join("out/events.jsonl")).expect("read");
        assert!(record.contains(r#""patience":3"#) && !record.contains("Zq17"));
    }
}

#[test]
fn a_recorded_online_overrides_the_environment() {
    let dir = project_with_record("--online");

    let output = command(&["run", "--rerun-failed", "out", "--dry-run"])
        .env("JOINDER_OFFLINE", "1")
        .current_dir(&dir)
        .output()
        .expect("joinder starts");

    assert_exit_code(&output, 0);
    assert_contains(&stderr_of(&output), "of that run: --online\n");
}

#[test]
fn a_rerun_in_another_directory_says_where_to_run_it() {
    let dir = project_with_record("");

    let output = joinder_in(dir.path().join("out"), "run --rerun-failed . --dry-run");

    assert_contains(
        &stderr_of(&output),
        "w.yaml is not a file; run this command in the working directory of that run",
    );
}
