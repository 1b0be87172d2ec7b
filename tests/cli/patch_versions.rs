//! Which patch release `qualify` takes for a minor version.

use std::fs;
use std::path::Path;
use std::process::Output;

use serde_json::json;
use tempfile::TempDir;

use crate::assertions::assert_contains;
use crate::results::qualification;
use crate::support::{assert_exit_code, command, json_of, stderr_of, stdout_of};

const COMMAND: &str = "v1.37 --against v1.35";
const FOLDER: &str = "_artifacts/qualify-v1.37.3";

/// The release server has patch releases that are newer than kind's images, or no labels at all.
fn dry_run(dir: &TempDir, arguments: &str, has_labels: bool) -> Output {
    let labels = dir.path().join("server/release");
    fs::create_dir_all(&labels).expect("created");
    if has_labels {
        fs::write(labels.join("stable-1.37.txt"), "v1.37.5").expect("written");
        fs::write(labels.join("stable-1.35.txt"), "v1.35.13\n").expect("written");
    }

    command(&["qualify", "--dry-run"])
        .args(arguments.split(' '))
        .env("JOINDER_RELEASES", dir.path().join("server"))
        .env_remove("JOINDER_OFFLINE")
        .current_dir(dir)
        .output()
        .expect("joinder starts")
}

/// All that a dry run in `dir` prints.
fn plan(dir: &TempDir, arguments: &str, has_labels: bool) -> String {
    let output = dry_run(dir, arguments, has_labels);
    assert_exit_code(&output, 0);
    stdout_of(&output) + &stderr_of(&output)
}

#[track_caller]
fn assert_compares(plan: &str, new: &str, old: &str) {
    assert_contains(plan, &format!("new:    {new} "));
    assert_contains(plan, &format!("old:    {old} "));
}

/// A directory whose `folder` has those rounds of a whole qualification of 1.37.3 against 1.35.4 that `is_kept` selects.
fn with_rounds(folder: &str, is_kept: impl Fn(&str) -> bool) -> TempDir {
    let dir = qualification(&["v1.37.3", "v1.35.4"], |round| {
        round["joinder"] = json!(env!("CARGO_PKG_VERSION"));
    });
    let ledger = fs::read_to_string(dir.path().join("rounds.jsonl")).expect("read");
    let kept: String = ledger
        .split_inclusive('\n')
        .filter(|line| is_kept(line))
        .collect();

    let folder = dir.path().join(Path::new(folder));
    fs::create_dir_all(&folder).expect("created");
    fs::write(folder.join("rounds.jsonl"), kept).expect("written");
    dir
}

#[test]
fn a_minor_version_is_its_newest_patch_release() {
    let dir = tempfile::tempdir().expect("a directory");

    for flags in ["", " --quick"] {
        let plan = plan(&dir, &format!("{COMMAND}{flags}"), true);

        assert_compares(&plan, "v1.37.5", "v1.35.13");
        assert_contains(&plan, "v1.37 is v1.37.5, its newest patch release");
        assert!(!plan.contains("warning"), "{plan}");
    }
}

#[test]
fn a_patch_release_is_compared_with_the_one_before_it() {
    let dir = tempfile::tempdir().expect("a directory");

    for (new, old) in [("v1.37.5", "v1.37.4"), ("v1.37.3", "v1.37.2")] {
        let plan = plan(&dir, &format!("{new} --against v1.37"), true);

        assert_compares(&plan, new, old);
        assert!(!plan.contains("warning"), "{plan}");
    }
}

#[test]
fn a_later_patch_release_is_only_compared_with_if_it_is_named() {
    let dir = tempfile::tempdir().expect("a directory");

    for new in ["v1.37.0", "v1.37.0-rc.1"] {
        let output = dry_run(&dir, &format!("{new} --against v1.37"), true);

        assert_exit_code(&output, 2);
        assert_contains(
            &stderr_of(&output),
            "--against v1.37 means v1.37.5, which is newer",
        );
        assert_compares(
            &plan(&dir, &format!("{new} --against v1.37.5"), true),
            new,
            "v1.37.5",
        );
    }
}

#[test]
fn without_the_release_server_only_a_quick_check_takes_a_published_image() {
    let dir = tempfile::tempdir().expect("a directory");

    let refusal = dry_run(&dir, COMMAND, false);
    let plan = plan(&dir, &format!("{COMMAND} --quick"), false);

    assert_exit_code(&refusal, 4);
    for expected in ["release/stable-1.37.txt", "such as v1.37.0", "--offline"] {
        assert_contains(&stderr_of(&refusal), expected);
    }
    assert_compares(&plan, "v1.37.0", "v1.35.8");
    assert_contains(&plan, "warning: v1.37.0 may not be the newest");
}

#[test]
fn each_test_is_either_planned_or_named_with_the_reason_why_not() {
    let dir = tempfile::tempdir().expect("a directory");
    let list = command(&["qualify", "--list", "-o", "json"])
        .output()
        .expect("joinder starts");
    let tests = json_of(&list);

    for (arguments, reason) in [
        (
            "v1.37.3 --against v1.34.4",
            "by at most one minor version: ",
        ),
        (
            "v1.37.3 --against v1.34.4",
            "not known for both minor versions: ",
        ),
        ("v1.31.9 --against v1.31.2", "1.32 or newer on both sides: "),
        (
            "v1.37.3 --against v1.36.3 --kubelet /bin/true",
            "they run with --image: ",
        ),
    ] {
        let plan = plan(&dir, arguments, false);

        assert_contains(&plan, reason);
        for test in tests.as_array().expect("a list") {
            assert_contains(&plan, test["workflow"].as_str().expect("a name"));
        }
    }
}

#[test]
fn offline_it_does_not_ask() {
    let dir = tempfile::tempdir().expect("a directory");

    let plan = plan(&dir, &format!("{COMMAND} --offline"), true);

    assert_compares(&plan, "v1.37.0", "v1.35.8");
    assert!(!plan.contains("warning"), "{plan}");
}

#[test]
fn an_unfinished_qualification_keeps_its_versions() {
    for (folder, flags) in [(FOLDER, ""), ("out", " --artifacts out")] {
        let dir = with_rounds(folder, |line| line.contains("join/parallel"));

        let plan = plan(&dir, &format!("{COMMAND}{flags}"), true);

        assert_compares(&plan, "v1.37.3", "v1.35.4");
        assert_contains(&plan, "warning: v1.37.5 is newer than v1.37.3");
    }
}

#[test]
fn a_finished_or_a_quick_qualification_does_not_hold_back_the_next_one() {
    let finished = with_rounds(FOLDER, |_| true);
    let quick = with_rounds(FOLDER, |line| line.contains("lifecycle/unusual"));

    for dir in [finished, quick] {
        assert_compares(&plan(&dir, COMMAND, true), "v1.37.5", "v1.35.13");
    }
}

#[test]
fn a_quick_qualification_does_not_choose_the_etcd_of_a_full_one() {
    let dir = with_rounds(FOLDER, |line| line.contains("lifecycle/unusual"));

    let plan = plan(&dir, "v1.37.3 --against v1.35.4", true);

    assert_contains(&plan, "v1.37.3 with the etcd that its kubeadm installs");
}

#[test]
fn a_qualification_against_another_version_is_not_continued() {
    let dir = with_rounds(FOLDER, |line| line.contains("join/parallel"));
    fs::create_dir_all(dir.path().join("server/release")).expect("created");
    fs::write(dir.path().join("server/release/stable-1.36.txt"), "v1.36.9").expect("written");

    let plan = plan(&dir, "v1.37 --against v1.36", true);

    assert_compares(&plan, "v1.37.5", "v1.36.9");
}

#[test]
fn an_own_image_and_the_release_each_keep_their_version() {
    for (own_version, against) in [("v1.37.0", "v1.37.3"), ("v1.37.4-rc.0.5+abcdef", "v1.37")] {
        let dir = qualification(&[own_version, "v1.37.3"], |round| {
            round["workflow"] = json!("join/parallel");
            round["case"] = json!("");
            if round["kubernetes"] == own_version {
                round["image"] = json!("my/node:fix");
            }
        });

        let arguments = format!("v1.37 --image my/node:fix --against {against} --artifacts .");

        assert_compares(&plan(&dir, &arguments, true), own_version, "v1.37.3");
    }
}

#[test]
fn a_merge_without_the_old_version_is_inconclusive() {
    let dir = qualification(&["v1.37.3"], |_| {});

    let output = command(&[
        "qualify",
        "--merge",
        "rounds.jsonl",
        "--against",
        "v1.35",
        "v1.37",
    ])
    .current_dir(&dir)
    .output()
    .expect("joinder starts");

    assert_exit_code(&output, 102);
    assert_contains(&stdout_of(&output), "a shard is missing");
}
