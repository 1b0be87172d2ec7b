//! A run erases neither another run nor a file of its user, and stops if it cannot write.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use tempfile::TempDir;

use crate::assertions::assert_contains;
use crate::results::{QUALIFY, joinder_in, project_with_script};
use crate::support::{assert_exit_code, command, json_of, stderr_of, stdout_of};

fn read(path: impl AsRef<Path>) -> String {
    fs::read_to_string(path).expect("read")
}

fn write(dir: &TempDir, name: &str, text: &str) {
    let path = dir.path().join(name);
    fs::create_dir_all(path.parent().expect("a parent")).expect("created");
    fs::write(path, text).expect("written");
}

/// The subdirectories of `dir` that have a record.
fn runs_in(dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir).expect("listed").flatten();
    entries
        .map(|entry| entry.path())
        .filter(|path| path.join("events.jsonl").exists())
        .collect()
}

/// As on Prow, with `ARTIFACTS=out`. The tasks find joinder in `$JOINDER`.
fn joinder_with_variable(dir: &TempDir, command_line: &str) -> Output {
    let args: Vec<&str> = command_line.split(' ').collect();
    command(&args)
        .current_dir(dir)
        .env("ARTIFACTS", "out")
        .env("JOINDER", env!("CARGO_BIN_EXE_joinder"))
        .output()
        .expect("joinder starts")
}

#[test]
fn an_earlier_run_moves_into_a_subdirectory_and_other_files_stay() {
    for (failing_command, case_folder) in [
        ("run a.yaml", ""),
        ("test workflow a.yaml", ""),
        ("run a.yaml b.yaml", "01-a"),
    ] {
        let dir = project_with_script("touch $ARTIFACTS/of-script; false");
        write(&dir, "pass.yaml", "{version: 1, tasks: [{cmd: 'true'}]}");
        write(&dir, "out/01-notes/mine", "mine");
        let out = dir.path().join("out");

        assert!(
            !joinder_with_variable(&dir, failing_command)
                .status
                .success()
        );
        assert_exit_code(&joinder_with_variable(&dir, "run pass.yaml"), 0);

        assert_contains(&read(out.join("junit_runner.xml")), r#"failures="0""#);
        let [earlier_run] = &runs_in(&out)[..] else {
            panic!("{failing_command}: not one earlier run");
        };
        let earlier_case = earlier_run.join(case_folder);
        assert_contains(
            &read(earlier_case.join("junit_runner.xml")),
            r#"failures="1""#,
        );
        for name in ["report.html", "trace.json", "task-00-work-log.txt"] {
            assert!(earlier_case.join(name).exists(), "{name}");
        }
        assert!(!out.join("task-00-work-log.txt").exists() && !out.join("index.html").exists());
        assert_eq!(out.join("of-script").exists(), case_folder.is_empty());
        assert_eq!(read(out.join("01-notes/mine")), "mine");
    }
}

#[test]
fn only_the_directories_of_its_cases_and_both_copies_of_its_record_move_with_a_run() {
    let dir = project_with_script("true");
    let out = dir.path().join("out");
    joinder_with_variable(&dir, "run a.yaml --repeat 10");
    fs::create_dir(out.join("2027-01-05")).expect("created");
    let junit = read(out.join("01-a_round_1/junit_runner.xml"));
    write(&dir, "out/10-mine/junit_runner.xml", &junit);
    let gzip = Command::new("gzip")
        .args(["--keep", "events.jsonl"])
        .current_dir(&out)
        .status();
    assert!(gzip.expect("gzip starts").success());

    assert_exit_code(&joinder_with_variable(&dir, "run a.yaml"), 0);

    assert!(out.join("2027-01-05").exists() && out.join("10-mine").exists());
    for name in ["10-a_round_10", "events.jsonl.gz"] {
        assert!(runs_in(&out)[0].join(name).exists(), "{name}");
    }
}

#[test]
fn the_other_name_of_a_page_gives_way_too() {
    let dir = project_with_script("true");
    write(&dir, "out/report.html", "mine");
    write(&dir, "out/report.joinder.html", "mine");
    let out = dir.path().join("out");

    for _ in 0..2 {
        assert_exit_code(&joinder_with_variable(&dir, "run a.yaml"), 0);

        assert_eq!(read(out.join("report.joinder.html")), "mine");
        assert_contains(
            &read(out.join("report.joinder.joinder.html")),
            "<!doctype html>",
        );
    }
    assert!(
        runs_in(&out)[0]
            .join("report.joinder.joinder.html")
            .exists()
    );
}

#[test]
fn the_results_of_kinder_itself_are_an_earlier_run() {
    let dir = project_with_script("true");
    write(&dir, "out/junit_runner.xml", "of kinder");
    write(&dir, "out/task-00-work-log.txt", "of kinder");

    assert_exit_code(&joinder_in(&dir, "test workflow a.yaml out"), 0);

    assert_eq!(
        read(dir.path().join("out/earlier/junit_runner.xml")),
        "of kinder"
    );
}

#[test]
fn a_directory_in_use_is_never_shared() {
    for (outer, inner, inner_code, folder_in_use) in [
        ("a.yaml", "run in.yaml", 0, "out"),
        ("a.yaml", "test workflow in.yaml $ARTIFACTS", 0, "out"),
        ("a.yaml b.yaml", "run in.yaml", 0, "out/01-a"),
        ("a.yaml", "run in.yaml --artifacts $ARTIFACTS", 4, "out"),
    ] {
        let dir = project_with_script(&format!("$JOINDER {inner}; test $? = {inner_code}"));
        let workflow = "{version: 1, tasks: [{cmd: sh, args: [-c, 'touch $ARTIFACTS/of-inner']}]}";
        write(&dir, "in.yaml", workflow);

        assert_exit_code(&joinder_with_variable(&dir, &format!("run {outer}")), 0);

        let folder = dir.path().join(folder_in_use);
        let inner_runs = runs_in(&folder);
        assert_eq!(inner_runs.len(), usize::from(inner_code == 0), "{inner}");
        assert!(inner_runs.iter().all(|run| run.join("of-inner").exists()));
        assert_contains(&read(folder.join("junit_runner.xml")), "task-00-work");
    }
}

#[test]
fn pages_give_way_to_the_files_of_users_and_scripts() {
    let dir = project_with_script("echo mine >$ARTIFACTS/report.html");
    write(&dir, "out/index.html", "mine\n");
    let out = dir.path().join("out");

    for (files, page) in [
        ("a.yaml", "report.joinder.html"),
        ("a.yaml b.yaml", "index.joinder.html"),
    ] {
        assert_exit_code(&joinder_with_variable(&dir, &format!("run {files}")), 0);
        let report = joinder_in(&dir, "report out");

        assert_eq!(stdout_of(&report), format!("out/{page}\n"));
        assert_contains(&read(out.join(page)), "<!doctype html>");
        assert_eq!(read(out.join("index.html")), "mine\n");
        assert_eq!(read(out.join("report.html")), "mine\n");
    }
}

#[test]
fn a_command_that_needs_the_name_of_a_foreign_file_is_refused() {
    for (command_line, name) in [
        ("run a.yaml", "events.jsonl"),
        ("run a.yaml", "junit_runner.xml"),
        ("run a.yaml b.yaml", "02-b/notes"),
        (QUALIFY, "qualify.md"),
        (QUALIFY, "kubeadm-diff.json"),
    ] {
        let dir = project_with_script("touch ran");
        write(&dir, &format!("out/{name}"), "mine");

        let output = joinder_in(&dir, &format!("{command_line} --artifacts out"));

        assert_exit_code(&output, 4);
        assert_contains(&stderr_of(&output), "is not from an earlier run");
        assert_eq!(read(dir.path().join("out").join(name)), "mine");
        assert!(!dir.path().join("ran").exists());
    }
}

/// No file can grow beyond `max_kib`, which to its writer is like a full disk.
fn joinder_with_little_space(dir: &TempDir, max_kib: u32, command_line: &str) -> Output {
    let script = format!(r#"trap "" XFSZ; ulimit -f {max_kib}; exec "$0" {command_line}"#);
    Command::new("bash")
        .args(["-c", &script, env!("CARGO_BIN_EXE_joinder")])
        .current_dir(dir)
        .output()
        .expect("bash starts")
}

#[test]
fn a_full_disk_stops_the_run_but_not_its_cleanup() {
    let dir = tempfile::tempdir().expect("a directory");
    let workflow = "{version: 1, tasks: [{cmd: sh, args: [-c, 'seq 3000; sleep 20']},
        {cmd: touch, args: [went-on]}, {cmd: touch, args: [cleaned], force: true}]}";
    write(&dir, "w.yaml", workflow);

    let output = joinder_with_little_space(&dir, 256, "run w.yaml --artifacts out -o json");

    assert_exit_code(&output, 4);
    assert!(!dir.path().join("went-on").exists() && dir.path().join("cleaned").exists());
    assert_contains(&stderr_of(&output), "out/events.jsonl: File too large");
    assert_eq!(json_of(&output)["cases"][0]["result"], "stopped");
}

#[test]
fn a_ledger_that_cannot_grow_is_named_and_nothing_passes() {
    let dir = project_with_script("true");
    joinder_in(&dir, "run a.yaml --ledger ledger");
    write(
        &dir,
        "ledger",
        &read(dir.path().join("ledger")).repeat(2000),
    );

    let output = joinder_with_little_space(
        &dir,
        256,
        "run a.yaml --artifacts out --ledger ledger -o json",
    );

    assert_exit_code(&output, 4);
    assert_contains(
        &stderr_of(&output),
        "error: the artifacts are incomplete: ledger: ",
    );
    assert!(!stderr_of(&output).contains("rounds are appended"));
    assert_eq!(json_of(&output)["cases"][0]["result"], "inconclusive");
}

#[test]
fn a_round_without_its_artifacts_is_not_passed_in_the_ledger() {
    for (script, max_kib, rounds) in [
        ("true", 12, 1),
        ("true", 12, 2),
        // This is only noticed when the run ends.
        ("rm out/events.jsonl", 256, 1),
    ] {
        let dir = project_with_script(script);
        let command_line = format!("run a.yaml --repeat {rounds} --artifacts out");

        assert_exit_code(&joinder_with_little_space(&dir, max_kib, &command_line), 4);

        let report = joinder_in(&dir, "report --rounds out/rounds.jsonl");
        assert_exit_code(&report, 102);
        assert_contains(&stdout_of(&report), "| 0 | 0 |");
    }
}
