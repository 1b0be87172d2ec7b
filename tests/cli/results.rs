//! Exit codes of commands that sum up earlier results: nothing passes whose evidence is missing.

use std::fs;
use std::path::Path;
use std::process::Output;

use tempfile::TempDir;

use crate::assertions::assert_contains;
use crate::support::{assert_exit_code, command, stderr_of, stdout_of};

/// A directory with the workflows `a.yaml` and `b.yaml`, which run this script and need no engine.
fn project_with_script(script: &str) -> TempDir {
    let dir = tempfile::tempdir().expect("a directory");
    let workflow =
        format!("{{version: 1, tasks: [{{name: work, cmd: sh, args: [-c, '{script}']}}]}}");
    for name in ["a.yaml", "b.yaml"] {
        fs::write(dir.path().join(name), &workflow).expect("written");
    }
    dir
}

fn joinder_in(dir: impl AsRef<Path>, command_line: &str) -> Output {
    let args: Vec<&str> = command_line.split_whitespace().collect();
    command(&args)
        .current_dir(dir)
        .output()
        .expect("joinder starts")
}

#[test]
fn a_merge_of_runs_notices_a_missing_part_and_missing_rounds() {
    let dir = project_with_script("true");
    for part in 1..=3 {
        joinder_in(
            &dir,
            &format!("run a.yaml --repeat 6 --part {part}/3 --ledger a{part}"),
        );
        joinder_in(
            &dir,
            &format!("run b.yaml --repeat 2 --part {part}/3 --ledger b{part}"),
        );
    }
    let last_part = fs::read_to_string(dir.path().join("a3")).unwrap();
    fs::write(dir.path().join("cut"), last_part.lines().next().unwrap()).unwrap();

    assert_exit_code(&joinder_in(&dir, "report --rounds a1 a2 a3 b1 b2"), 0);
    for (ledgers, gap) in [
        ("a1 a2", "part 3/3 is missing"),
        ("a2", "part 1/3 and 1 more are missing"),
        ("a1 a3 b1 b2", "part 2/3 is missing"),
        ("a1 a2 cut", "part 3/3 has only 1 of its 2 rounds"),
    ] {
        let output = joinder_in(&dir, &format!("report --rounds {ledgers}"));

        assert_exit_code(&output, 102);
        assert_contains(&stdout_of(&output), gap);
        assert_contains(&stderr_of(&output), gap);
    }
}

#[test]
fn a_rerun_repeats_a_stopped_case_and_does_not_pass_cases_that_never_started() {
    for (files, code) in [("a.yaml", 0), ("a.yaml b.yaml", 102)] {
        // The first time, the task terminates the joinder that has started it.
        let dir =
            project_with_script("if mkdir first; then kill $PPID; sleep 60; else touch again; fi");
        assert_exit_code(
            &joinder_in(&dir, &format!("run {files} --artifacts out")),
            143,
        );

        let rerun = joinder_in(&dir, "run --rerun-failed out --inconclusive pass");

        assert_exit_code(&rerun, code);
        assert!(dir.path().join("again").exists());
    }
}

#[test]
fn a_rerun_does_not_need_the_rounds_that_until_fail_has_left_out() {
    for (files, code) in [("a.yaml", 0), ("a.yaml b.yaml", 102)] {
        let dir = project_with_script("! mkdir first");
        let first = joinder_in(
            &dir,
            &format!("run {files} --repeat 3 --until-fail --artifacts out"),
        );
        assert_exit_code(&first, 100);

        assert_exit_code(&joinder_in(&dir, "run --rerun-failed out"), code);
    }
}
