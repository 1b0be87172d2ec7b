//! The commands that describe joinder and the machine, from outside. Needs no engine.

use std::fs::{self, File};
use std::path::Path;

use serde_json::Value;

use crate::assertions::assert_contains;
use crate::support::{assert_exit_code, command, joinder, json_of, path_arg, stderr_of, stdout_of};

#[test]
fn output_that_cannot_be_written_is_exit_1() {
    for args in [
        &["version"][..],
        &["get", "runs", "-o", "json"],
        &["completion", "bash"],
        &["run", "--dry-run", "workflows/join/single.yaml"],
    ] {
        let full_disk = File::options()
            .write(true)
            .open("/dev/full")
            .expect("opened");
        let read_only = File::open("/dev/null").expect("opened");

        for (stdout, expected_error) in [
            (full_disk, "No space left on device"),
            (read_only, "Bad file descriptor"),
        ] {
            let output = command(args)
                .stdout(stdout)
                .output()
                .expect("joinder starts");

            let stderr = stderr_of(&output);
            assert_eq!(output.status.code(), Some(1), "{args:?}: {stderr}");
            assert_contains(&stderr, expected_error);
        }
    }
}

#[test]
fn the_version_is_printed_in_each_form_without_an_engine() {
    let version = env!("CARGO_PKG_VERSION");

    let json = json_of(&joinder(&["version", "-o", "json"]));
    assert_eq!(json["version"], version);
    assert_eq!(json["engine"], Value::Null);
    assert!(json["events"].as_u64().expect("a format number") > 0);
    assert!(
        json["kubernetes"]
            .as_str()
            .expect("a version")
            .starts_with('v'),
        "{json}"
    );

    let yaml = stdout_of(&joinder(&["version", "-o", "yaml"]));
    assert_eq!(serde_saphyr::from_str::<Value>(&yaml).expect("YAML"), json);

    let name = stdout_of(&joinder(&["version", "-o", "name"]));
    assert_eq!(name, format!("{version}\n"));

    let output = joinder(&["version"]);
    assert_exit_code(&output, 0);
    let text = stdout_of(&output);
    assert!(text.starts_with(&format!("joinder {version}, ")), "{text}");
    assert!(text.ends_with("engine: not reached\n"), "{text}");
}

/// The check of this name in the output of `doctor -o json`.
fn find_check<'a>(diagnosis: &'a Value, name: &str) -> &'a Value {
    let checks = diagnosis["checks"].as_array().expect("a list");
    checks
        .iter()
        .find(|check| check["name"] == name)
        .expect(name)
}

#[test]
fn the_doctor_without_an_engine_fails_with_the_remedy_and_guesses_nothing() {
    let output = joinder(&["doctor", "--nodes", "5", "-o", "json"]);

    assert_exit_code(&output, 4);
    let diagnosis = json_of(&output);
    assert_eq!(diagnosis["nodes"], 5);
    assert_eq!(diagnosis["ok"], false);
    assert_eq!(find_check(&diagnosis, "engine")["verdict"], "fail");
    let first_fix = diagnosis["checks"][0]["fix"].as_str().expect("a fix");
    assert_contains(first_fix, "systemctl start docker");
    for name in [
        "cgroups",
        "capabilities",
        "memory",
        "disk",
        "inotify instances",
        "subnets",
        "images",
    ] {
        assert_eq!(
            find_check(&diagnosis, name)["verdict"],
            "not-known",
            "{name}"
        );
    }

    let as_table = joinder(&["doctor"]);
    assert_exit_code(&as_table, 4);
    let table = stdout_of(&as_table);
    assert!(
        table
            .lines()
            .any(|line| line.starts_with("fail       engine ")),
        "{table}"
    );
    assert_contains(&table, "fix: ");

    assert!(stdout_of(&joinder(&["doctor", "-o", "name"])).starts_with("engine\n"));
    assert_exit_code(&joinder(&["doctor", "--nodes", "0"]), 2);
}

#[test]
fn proxy_variables_that_would_catch_the_clusters_are_reported() {
    let output = command(&["doctor", "-o", "json"])
        .env("https_proxy", "http://proxy:3128")
        .env("NO_PROXY", "localhost")
        .output()
        .expect("joinder starts");

    let diagnosis = json_of(&output);
    let check = find_check(&diagnosis, "proxy variables");
    assert_eq!(check["verdict"], "warn");
    assert_contains(
        check["fix"].as_str().expect("a fix"),
        "export NO_PROXY=localhost,",
    );
    assert!(
        !check.to_string().contains("3128"),
        "a proxy's address may hold a password: {check}"
    );
}

#[test]
fn completions_and_man_pages_know_every_verb() {
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        let script = stdout_of(&joinder(&["completion", shell]));
        for word in ["doctor", "kubeconfig", "node-image", "control-plane-nodes"] {
            assert!(script.contains(word), "{shell}: {word}");
        }
    }

    assert_exit_code(&joinder(&["completion", "tcsh"]), 2);

    let dir = tempfile::tempdir().expect("a folder");

    let output = joinder(&["man", &dir.path().join("man1").display().to_string()]);

    assert_exit_code(&output, 0);
    for page in [
        "joinder.1",
        "joinder-run.1",
        "joinder-create-cluster.1",
        "joinder-export-kubeconfig.1",
        "joinder-doctor.1",
    ] {
        let text = fs::read_to_string(dir.path().join("man1").join(page)).expect(page);
        assert!(text.contains(".SH SYNOPSIS"), "{page}");
    }

    assert_exit_code(&joinder(&["man", "/dev/null/man"]), 4);
}

#[test]
fn a_verb_with_a_typo_gets_the_closest_one() {
    for (typo, verb) in [("doctr", "doctor"), ("compleiton", "completion")] {
        let output = joinder(&[typo]);

        assert_exit_code(&output, 2);

        // more than one may be similar
        let message = stderr_of(&output);
        assert_contains(&message, "similar subcommand");
        assert_contains(&message, &format!("'{verb}'"));
    }
}

/// Writes the record of a run that began at this time, and whose last line is `end`.
fn write_run(dir: &Path, began: &str, end: &str) {
    let run_started =
        format!(r#"{{"seq":1,"mono_ns":1,"wall":"{began}","type":"run-started","run":"r"}}"#);
    let case_started = r#"{"seq":2,"mono_ns":1,"wall":"2026-12-01T00:00:00Z","type":"case-started","file":"a.yaml"}"#;

    fs::create_dir_all(dir).expect("made");
    fs::write(
        dir.join("events.jsonl"),
        [&run_started, case_started, end].join("\n"),
    )
    .expect("written");
}

#[test]
fn artifacts_are_listed_as_they_are() {
    let dir = tempfile::tempdir().expect("a folder");
    let finished = "{\"type\":\"run-finished\",\"exit\":102}\n";
    let truncated = r#"{"type":"task-st"#;
    write_run(
        &dir.path().join("later"),
        "2026-12-02T10:00:00.5Z",
        finished,
    );
    write_run(
        &dir.path().join("sooner"),
        "2026-12-01T10:00:00Z",
        truncated,
    );
    fs::create_dir(dir.path().join("none")).expect("made");
    let runs = path_arg(dir.path());

    assert_eq!(
        stdout_of(&joinder(&["get", "runs", runs])),
        "sooner\nlater\n"
    );

    let table = "NAME    BEGAN                 WORKFLOW  EXIT\nsooner  2026-12-01T10:00:00Z  a.yaml    unfinished\nlater   2026-12-02T10:00:00Z  a.yaml    102\n";
    assert_eq!(
        stdout_of(&joinder(&["get", "runs", runs, "-o", "table"])),
        table
    );

    let json = json_of(&joinder(&["get", "runs", runs, "-o", "json"]));
    assert_eq!(json[0]["exit"], Value::Null);
    assert_eq!(json[1]["exit"], 102);

    let no_folder = dir.path().join("later/events.jsonl");
    assert_exit_code(&joinder(&["get", "runs", path_arg(&no_folder)]), 4);
}

#[test]
fn a_kubeconfig_of_a_cluster_needs_an_engine_and_touches_nothing_without() {
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("config");

    let output = joinder(&["export", "kubeconfig", "--kubeconfig", path_arg(&file)]);

    assert_exit_code(&output, 4);
    assert_contains(&stderr_of(&output), "hint: is the engine running?");
    assert_eq!(fs::read_dir(dir.path()).expect("listed").count(), 0);
}

#[test]
fn a_run_is_reported_from_its_events_with_a_warning_if_they_are_truncated() {
    let dir = tempfile::tempdir().expect("a folder");
    let record = dir.path().join("events.jsonl");
    let page = dir.path().join("report.html");
    let report_args = ["report", path_arg(dir.path())];
    let events = include_bytes!("../data/failed/events.jsonl");

    let missing = joinder(&report_args);
    assert_exit_code(&missing, 4);
    assert_contains(&stderr_of(&missing), "events.jsonl");

    fs::write(&record, events).expect("written");
    let complete = joinder(&report_args);
    assert_exit_code(&complete, 0);
    assert_eq!(stdout_of(&complete).trim(), path_arg(&page));
    assert_contains(&stderr_of(&complete), "exit code 100");

    fs::write(&record, &events[..events.len() / 2]).expect("written");
    let truncated = joinder(&report_args);
    assert_exit_code(&truncated, 0);
    assert_contains(&stderr_of(&truncated), "the last line is incomplete");
    let html = fs::read_to_string(&page).expect("a page");
    assert!(html.contains(">Stopped<"), "nothing is claimed of the rest");
}

const DRY_RUNS: [[&str; 3]; 2] = [
    ["run", "workflows/join/single.yaml", "--dry-run"],
    ["create", "cluster", "--dry-run"],
];

#[test]
fn a_dry_run_refuses_a_program_that_does_not_exist() {
    for dry_run in DRY_RUNS {
        let output = command(&dry_run)
            .args(["--kubeadm", "no-such-kubeadm"])
            .output()
            .expect("joinder starts");

        assert_exit_code(&output, 4);
        assert_contains(&stderr_of(&output), "cannot read no-such-kubeadm");
    }
}

#[test]
fn a_dry_run_shows_the_image_and_the_programs_of_the_command_line() {
    let dir = tempfile::tempdir().expect("a folder");
    let kubeadm = dir.path().join("kubeadm");
    fs::write(&kubeadm, b"\x7fELF").expect("written");

    for dry_run in DRY_RUNS {
        let output = command(&dry_run)
            .args(["--image", "mine:1", "--kubeadm", path_arg(&kubeadm)])
            .output()
            .expect("joinder starts");

        assert_exit_code(&output, 0);
        let plan = stdout_of(&output);
        assert_contains(&plan, "Kubernetes of the image");
        assert_contains(&plan, ", image mine:1,");
        assert_contains(&plan, &format!("  kubeadm: {}\n", kubeadm.display()));
    }
}

#[test]
fn lint_names_the_file_also_if_a_warning_begins_like_its_name() {
    let dir = tempfile::tempdir().expect("a folder");
    let workflow = "version: 1\ntasks:\n- {name: a, cmd: echo, timeout: 90}\n";
    fs::write(dir.path().join("task"), workflow).expect("written");

    let output = command(&["lint", "task"])
        .current_dir(dir.path())
        .output()
        .expect("joinder starts");

    assert_contains(&stderr_of(&output), "warning: task: task-00 has 90 ns");
}
