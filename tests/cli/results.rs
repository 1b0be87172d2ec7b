//! Exit codes of commands that sum up earlier results: nothing passes whose evidence is missing.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::process::Output;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::assertions::assert_contains;
use crate::support::{assert_exit_code, command, json_of, stderr_of, stdout_of};

/// A directory with the workflows `a.yaml` and `b.yaml`, which run this script and need no engine.
pub(crate) fn project_with_script(script: &str) -> TempDir {
    let dir = tempfile::tempdir().expect("a directory");
    let workflow =
        format!("{{version: 1, tasks: [{{name: work, cmd: sh, args: [-c, '{script}']}}]}}");
    for name in ["a.yaml", "b.yaml"] {
        fs::write(dir.path().join(name), &workflow).expect("written");
    }
    dir
}

pub(crate) fn joinder_in(dir: impl AsRef<Path>, command_line: &str) -> Output {
    let args: Vec<&str> = command_line.split_whitespace().collect();
    command(&args)
        .current_dir(dir)
        .output()
        .expect("joinder starts")
}

#[test]
fn a_merge_names_the_cases_that_an_interrupted_run_has_not_reached() {
    for files in ["a.yaml stops.yaml b.yaml", "stops.yaml b.yaml"] {
        let dir = project_with_script("true");
        let interrupts_once = "test -e again || { touch again; kill $PPID; sleep 20; }";
        let workflow =
            json!({"version": 1, "tasks": [{"cmd": "sh", "args": ["-c", interrupts_once]}]});
        fs::write(dir.path().join("stops.yaml"), workflow.to_string()).unwrap();
        assert_exit_code(&joinder_in(&dir, &format!("run {files} --ledger x")), 143);

        for (later_run, unreached) in [
            ("run b.yaml --offline", &["stops", "b"][..]),
            ("run stops.yaml", &["b"]),
            ("run b.yaml", &[]),
        ] {
            assert_exit_code(&joinder_in(&dir, &format!("{later_run} --ledger x")), 0);

            let merge = joinder_in(&dir, "report --rounds x");

            assert_exit_code(&merge, if unreached.is_empty() { 0 } else { 102 });
            let table = stdout_of(&merge);
            assert_eq!(
                table.matches("has no round").count(),
                unreached.len(),
                "{table}"
            );
            for name in unreached {
                assert_contains(&table, &format!("{name} has no round"));
            }
        }
    }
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
        ("a1 a2", "shard 3/3 is missing"),
        ("a2", "shard 1/3 and 1 more are missing"),
        ("a1 a3 b1 b2", "shard 2/3 is missing"),
        ("a1 a2 cut", "shard 3/3 has only 1 of its 2 rounds"),
    ] {
        let output = joinder_in(&dir, &format!("report --rounds {ledgers}"));

        assert_exit_code(&output, 102);
        assert_contains(&stdout_of(&output), gap);
        assert_contains(&stderr_of(&output), gap);
    }
}

#[test]
fn an_interrupted_run_lacks_rounds_until_it_is_repeated() {
    for (signal, flags, code) in [
        ("TERM", "--repeat 4", 102),
        ("KILL", "--repeat 4", 102),
        ("TERM", "--repeat 4 --until-fail", 102),
        ("TERM", "--until-fail", 0),
    ] {
        let dir = project_with_script(&format!(
            "mkdir 1 || mkdir 2 || ! mkdir 3 || (sleep 1; kill -{signal} $PPID; sleep 5)"
        ));
        joinder_in(&dir, &format!("run a.yaml {flags} --ledger ledger"));

        let report = joinder_in(&dir, "report --rounds ledger");

        assert_exit_code(&report, code);
        let has_gap = stderr_of(&report).contains("has only 2 of its 4 rounds");
        assert_eq!(has_gap, code == 102, "{flags}: {report:?}");

        joinder_in(&dir, "run a.yaml --repeat 5 --ledger ledger");
        assert_exit_code(&joinder_in(&dir, "report --rounds ledger"), 0);
    }
}

#[test]
fn a_run_that_until_fail_has_ended_lacks_no_rounds() {
    let dir = project_with_script("mkdir first");
    joinder_in(
        &dir,
        "run a.yaml b.yaml --repeat 3 --until-fail --ledger ledger",
    );

    let report = joinder_in(&dir, "report --rounds ledger");

    assert_exit_code(&report, 100);
    assert_eq!(stderr_of(&report), "");
}

#[test]
fn an_upgrade_image_is_refused_unless_a_case_uses_it() {
    let dir = tempfile::tempdir().expect("a directory");

    for (workflows, code) in [
        ("join/first", 2),
        ("join/first lifecycle/upgrade", 0),
        // `qualify` passes the flag to these.
        ("lifecycle/upgrade", 0),
        ("lifecycle/unusual --var to=v1.37.3", 0),
        ("lifecycle/bare --var to=v1.37.3", 0),
        ("join/newer-nodes --var to=v1.37.3", 0),
    ] {
        let output = joinder_in(
            &dir,
            &format!("run {workflows} --upgrade-image mine:1 --dry-run"),
        );

        assert_exit_code(&output, code);
        let is_refused = stderr_of(&output).contains("no selected case would use --upgrade-image");
        assert_eq!(is_refused, code == 2, "{workflows}");
    }
}

#[test]
fn a_merge_of_runs_exits_as_one_run_of_its_rounds_would() {
    let dir = project_with_script("true");
    joinder_in(&dir, "run a.yaml --ledger passed");
    joinder_in(&dir, "run a.yaml --repeat 2 --part 1/2 --ledger half");
    let passed = fs::read_to_string(dir.path().join("passed")).unwrap();
    let known_bug = json!([{"check": "work", "saw": "a known bug"}]);
    for (name, key, value) in [
        ("failed", "outcome", json!("failed")),
        ("inconclusive", "outcome", json!("inconclusive")),
        ("known", "known", known_bug),
        ("third", "round", json!(3)),
    ] {
        let mut round: Value = serde_json::from_str(&passed).unwrap();
        round["run"] = json!(name);
        round[key] = value;
        fs::write(dir.path().join(name), format!("{round}\n")).unwrap();
    }
    fs::write(dir.path().join("torn"), &passed[..passed.len() / 2]).unwrap();

    for (ledgers, codes) in [
        ("known", [0, 0, 0]),
        ("failed", [100, 100, 100]),
        ("inconclusive", [102, 0, 100]),
        ("inconclusive failed half", [100, 100, 100]),
        ("half", [102, 102, 100]),
        ("third", [102, 102, 100]),
        ("torn", [102, 102, 100]),
    ] {
        let flags = ["", "--inconclusive pass", "--inconclusive fail"];
        for (flag, code) in flags.into_iter().zip(codes) {
            let output = joinder_in(&dir, &format!("report --rounds passed {ledgers} {flag}"));

            assert_eq!(
                output.status.code(),
                Some(code),
                "{ledgers} {flag}: {output:?}"
            );
            assert_contains(&stdout_of(&output), "| conclusive rounds |");
        }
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

/// Two releases without an upgrade between them.
pub(crate) const QUALIFY: &str = "qualify v1.37.3 --against v1.35.4";

/// A directory whose `rounds.jsonl` has enough rounds of each test of [`QUALIFY`] with these versions. They have passed,
/// unless `edit` changes them.
pub(crate) fn qualification(versions: &[&str], edit: impl Fn(&mut Value)) -> TempDir {
    let dir = tempfile::tempdir().expect("a directory");
    let tests = json_of(&joinder_in(&dir, &format!("{QUALIFY} --list -o json")));

    let mut ledger = String::new();
    for test in tests.as_array().expect("a list") {
        for version in versions {
            for number in 1..=20 {
                let mut round = json!({
                    "format": 1, "run": version, "joinder": "0.3.0", "began": "2026-12-25T00:00:00Z",
                    "workflow": test["workflow"], "case": test["case"], "round": number, "seed": 1,
                    "kubernetes": version, "etcd": "3.6.16", "image": "joinder/node", "custom": [],
                    "outcome": "passed", "reasons": [], "ms": {"case": 1},
                });
                edit(&mut round);
                let _ = writeln!(ledger, "{round}");
            }
        }
    }
    fs::write(dir.path().join("rounds.jsonl"), ledger).expect("written");
    dir
}

pub(crate) fn fail_at_init(round: &mut Value) {
    round["outcome"] = json!("failed");
    round["reasons"] =
        json!([{"check": "init", "saw": "kubeadm init failed: no space left on device"}]);
}

#[test]
fn an_own_build_does_not_qualify_if_nothing_works_on_either_side() {
    let dir = qualification(&["v1.37.3", "own"], |round| {
        fail_at_init(round);
        if round["kubernetes"] == "own" {
            round["kubernetes"] = json!("v1.37.3");
            round["image"] = json!("my/node:fix");
            round["own_id"] = json!("0123456789ab");
        }
    });
    let merge = "qualify v1.37.3 --image my/node:fix --against v1.37.3 --merge rounds.jsonl";

    let output = joinder_in(&dir, merge);

    assert_exit_code(&output, 102);
    assert_contains(&stdout_of(&output), "tests failed with both versions");
    assert_exit_code(
        &joinder_in(&dir, &format!("{merge} --inconclusive fail")),
        100,
    );
}

#[test]
fn a_qualification_has_the_same_exit_code_on_one_machine_in_a_part_and_merged() {
    let versions = ["v1.37.3", "v1.35.4"];
    let without_evidence = qualification(&versions, |round| {
        if round["kubernetes"] == "v1.37.3" && round["workflow"] != "join/parallel" {
            round["outcome"] = json!("inconclusive");
        }
    });

    for (dir, code) in [
        (qualification(&versions, |_| {}), 0),
        (qualification(&versions, fail_at_init), 102),
        (without_evidence, 102),
    ] {
        for flags in [
            "--artifacts .",
            "--artifacts . --part 1/2",
            "--merge rounds.jsonl",
        ] {
            assert_exit_code(&joinder_in(&dir, &format!("{QUALIFY} {flags}")), code);
        }
    }
}

#[test]
fn a_merged_qualification_needs_the_parts_with_the_old_version_too() {
    let dir = qualification(&["v1.37.3"], |_| {});

    let output = joinder_in(&dir, &format!("{QUALIFY} --merge rounds.jsonl"));

    assert_exit_code(&output, 102);
    assert_contains(&stdout_of(&output), "a shard is missing");
}

#[test]
fn only_a_ledger_of_an_older_joinder_may_lack_a_test_that_was_added() {
    for (joinder, code, text) in [
        (
            "0.3.0",
            0,
            "newer than the results file: `lifecycle/unusual`",
        ),
        ("0.4.0-dev", 102, "a shard is missing"),
    ] {
        let dir = qualification(&["v1.37.3", "v1.35.4"], |round| {
            round["joinder"] = json!(joinder);
            if round["workflow"] == "lifecycle/unusual" {
                round["workflow"] = json!("other");
            }
        });

        let output = joinder_in(&dir, &format!("{QUALIFY} --merge rounds.jsonl"));

        assert_exit_code(&output, code);
        assert_contains(&stdout_of(&output), text);
    }
}

#[test]
fn a_quick_qualification_plans_only_its_one_test() {
    let dir = tempfile::tempdir().expect("a directory");
    let config = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v1.36.3\n";
    std::fs::write(dir.path().join("own.yaml"), config).expect("written");

    let output = joinder_in(&dir, "qualify --quick --config own.yaml --list");

    assert_eq!(stdout_of(&output), "lifecycle/unusual\n");
}

#[test]
fn an_incomplete_old_ledger_keeps_its_round_and_gets_todays_tests() {
    let dir = qualification(&["v1.37.3"], |_| {});
    let ledger = dir.path().join("rounds.jsonl");
    let text = fs::read_to_string(&ledger).unwrap();
    fs::write(&ledger, text.split_inclusive('\n').next().unwrap()).unwrap();

    let plan = stdout_of(&joinder_in(
        &dir,
        &format!("{QUALIFY} --artifacts . --dry-run"),
    ));
    let page = stdout_of(&joinder_in(
        &dir,
        &format!("{QUALIFY} --merge rounds.jsonl"),
    ));

    assert_contains(&plan, "lifecycle/unusual");
    assert_contains(&page, "incomplete: only 1 of ");
}

#[test]
fn a_wrong_file_of_accepted_changes_is_noticed_before_anything_runs() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("notes"), "my notes\n").unwrap();
    fs::write(dir.path().join("conflict"), "\n<<<<<<< HEAD\n").unwrap();

    for (flags, code, message) in [
        ("notes --accept", 2, "not a file of accepted changes"),
        ("- --accept", 2, "cannot write to a pipe"),
        ("conflict", 4, "conflict:2: this is an unresolved merge"),
        ("misspelt", 0, "misspelt does not exist"),
    ] {
        let output = joinder_in(
            &dir,
            &format!("qualify v1.36.3 --against v1.36.2 --quick --dry-run --accepted {flags}"),
        );

        assert_exit_code(&output, code);
        assert_contains(&stderr_of(&output), message);
    }
}

#[test]
fn damage_fails_a_qualification_even_if_the_old_version_does_it_too() {
    for check in ["I10 data-equal", "damage-unstarted-voter"] {
        let dir = qualification(&["v1.37.3", "v1.35.4"], |round| {
            if round["workflow"] == "join/parallel" {
                round["outcome"] = json!("failed");
                round["reasons"] =
                    json!([{"check": format!("invariants / {check}"), "saw": "damage"}]);
            }
        });

        for flags in ["--merge rounds.jsonl", "--artifacts . --budget 1s"] {
            let output = joinder_in(&dir, &format!("{QUALIFY} {flags} --inconclusive pass"));

            assert_exit_code(&output, 100);
        }
    }
}

#[test]
fn a_qualification_has_no_budget_unless_it_is_given_one() {
    let dir = tempfile::tempdir().unwrap();

    for (flag, line) in [("", "budget: none"), ("--budget 90m", "budget: 90m")] {
        let output = joinder_in(&dir, &format!("{QUALIFY} --dry-run {flag}"));

        assert_contains(&stdout_of(&output), line);
    }
}

#[test]
fn rounds_with_shortened_upgrades_are_not_pooled_with_plain_ones() {
    let dir = qualification(&["v1.37.3"], |round| {
        round["fast_upgrades"] = json!(round["round"] == 1);
    });

    let output = joinder_in(&dir, "report --rounds rounds.jsonl");

    assert_contains(&stdout_of(&output), "fast upgrades");
}

#[test]
fn times_that_two_releases_of_joinder_have_measured_are_not_compared() {
    let are_times_compared = |old_joinder: &str| {
        let dir = qualification(&["v1.37.3", "v1.35.4"], |round| {
            round["ms"] = json!({"case": 9, "init": 3, "joins": 5});
            if round["kubernetes"] == "v1.35.4" {
                round["joinder"] = json!(old_joinder);
            }
        });
        let output = joinder_in(&dir, &format!("{QUALIFY} --merge rounds.jsonl"));

        assert_exit_code(&output, 0);
        !stdout_of(&output).contains("Times: not compared")
    };

    assert!(are_times_compared("0.3.0"));
    assert!(!are_times_compared("0.2.0"));
}
