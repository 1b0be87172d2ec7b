//! Seeded property tests: no result passes once a required file or record is missing, unreadable or of another build, or a
//! failure is added. `tests/engine` has those for live runs and searches.

use std::fs;
use std::io::Write;
use std::path::Path;

use fastrand::Rng;
use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::results::{QUALIFY, fail_at_init, joinder_in, project_with_script, qualification};
use crate::support::{assert_exit_code, stderr_of, stdout_of};

const VERSIONS: [&str; 2] = ["v1.37.3", "v1.35.4"];
const LEDGER: &str = "rounds.jsonl";
const DIFF: &str = "kubeadm-diff.json";
const STEPS: [&str; 2] = [
    "kubeadm-steps-v1.37.3.json.gz",
    "kubeadm-steps-v1.35.4.json.gz",
];

type Damage = fn(&Path, &mut Rng);

const DAMAGES_OF_QUALIFY: [Damage; 11] = [
    |dir, _| fs::remove_file(dir.join(DIFF)).expect("removed"),
    |dir, rng| spoil_file(&dir.join(DIFF), rng),
    |dir, rng| spoil_file(&dir.join(STEPS[rng.usize(..2)]), rng),
    |dir, rng| spoil_file(&dir.join(LEDGER), rng),
    |dir, rng| {
        edit_diff(dir, |diff| {
            diff[0][rng.usize(..2)][1] = json!("another binary");
        });
    },
    |dir, _| edit_diff(dir, |diff| diff[1]["compared_count"] = json!(0)),
    |dir, _| {
        edit_diff(dir, |diff| {
            diff[1]["undecided"] = json!({"too slow": ["kubeadm init"]});
        });
    },
    |dir, _| edit_diff(dir, add_panic),
    |dir, rng| edit_rounds_of_any_test(dir, rng, fail_at_init),
    |dir, rng| edit_rounds_of_any_test(dir, rng, |round| round["own_id"] = json!("0123456789ab")),
    |dir, rng| edit_rounds_of_any_test(dir, rng, |round| round["workflow"] = json!("other")),
];
/// The damages up to this index take away the comparison of kubeadm, or the rounds that it belongs to.
const LAST_DAMAGE_THAT_HIDES_A_PANIC: u64 = 4;

/// Removes the file, or loses its end or its middle.
fn spoil_file(path: &Path, rng: &mut Rng) {
    let mut bytes = fs::read(path).expect("read");
    let position = rng.usize(..bytes.len() / 2);
    match rng.usize(..3) {
        0 => return fs::remove_file(path).expect("removed"),
        1 => bytes.truncate(position),
        _ => bytes[position..position + 20].fill(0),
    }
    fs::write(path, bytes).expect("written");
}

fn add_panic(diff: &mut Value) {
    diff[1]["problems"] =
        json!([{"affected": "New", "description": "panic: nil", "scenarios": ["kubeadm init"]}]);
}

fn edit_diff(dir: &Path, edit: impl FnOnce(&mut Value)) {
    let mut diff = serde_json::from_slice(&fs::read(dir.join(DIFF)).expect("read")).expect("JSON");
    edit(&mut diff);
    fs::write(dir.join(DIFF), diff.to_string()).expect("written");
}

fn edit_ledger(path: &Path, edit: impl FnOnce(&mut Vec<Value>)) {
    let text = fs::read_to_string(path).expect("read");
    let mut rounds = text
        .lines()
        .map(|line| serde_json::from_str(line).expect("JSON"))
        .collect();
    edit(&mut rounds);
    let lines: Vec<String> = rounds.iter().map(|round| format!("{round}\n")).collect();
    fs::write(path, lines.concat()).expect("written");
}

fn edit_rounds_of_any_test(dir: &Path, rng: &mut Rng, edit: fn(&mut Value)) {
    edit_ledger(&dir.join(LEDGER), |rounds| {
        let workflow = rounds[rng.usize(..rounds.len())]["workflow"].clone();
        let is_chosen = |round: &&mut Value| {
            round["workflow"] == workflow && round["kubernetes"] == VERSIONS[0]
        };
        rounds.iter_mut().filter(is_chosen).for_each(edit);
    });
}

fn copy_files(from: &TempDir) -> TempDir {
    let copy = tempfile::tempdir().expect("a directory");
    for entry in fs::read_dir(from).expect("listed").flatten() {
        if entry.path().is_file() {
            fs::copy(entry.path(), copy.path().join(entry.file_name())).expect("copied");
        }
    }
    copy
}

fn passed_qualification() -> TempDir {
    let dir = qualification(&VERSIONS, |round| {
        round["joinder"] = json!(env!("CARGO_PKG_VERSION"));
    });
    edit_ledger(&dir.path().join(LEDGER), |rounds| {
        rounds.retain(|round| round["round"] == 1 || round["workflow"] == "join/parallel");
    });

    let report = json!({"compared_count": 9, "step_count": 0, "changes": [], "problems": [], "undecided": {}, "untried": []});
    let diff = json!([VERSIONS.map(|version| json!([version, null])), report]);
    fs::write(dir.path().join(DIFF), diff.to_string()).expect("written");

    let steps = json!({"init": {
        "command": "init", "scenario_size": 0, "relations": {"arrives": []}, "outcome": {"Exited": 0}, "message": "",
        "documents": [], "dry_run_effects": [], "has_invalid_json": false,
    }});
    for name in STEPS {
        let file = fs::File::create(dir.path().join(name)).expect("created");
        write!(GzEncoder::new(file, Compression::fast()), "{steps}").expect("written");
    }
    dir
}

#[test]
fn no_damaged_qualification_passes_when_it_is_merged_or_continued() {
    let commands =
        ["--merge rounds.jsonl", "--artifacts ."].map(|flags| format!("{QUALIFY} {flags}"));
    let passed = passed_qualification();
    for command in &commands {
        assert_exit_code(&joinder_in(&passed, command), 0);
    }

    for (seed, damage) in (0..22).zip(DAMAGES_OF_QUALIFY.iter().cycle()) {
        let dir = copy_files(&passed);
        let mut rng = Rng::with_seed(seed);
        // Each damage meets a qualification that has passed, and one that has failed.
        let has_failed = seed % 2 == 1;
        if has_failed {
            edit_diff(dir.path(), add_panic);
        }
        damage(dir.path(), &mut rng);
        let is_ledger_spoiled = fs::read(dir.path().join(LEDGER)).map_or(true, |bytes| {
            let mut values = serde_json::Deserializer::from_slice(&bytes).into_iter::<Value>();
            values.any(|value| value.is_err())
        });
        let shows_failure = has_failed && seed % 11 > LAST_DAMAGE_THAT_HIDES_A_PANIC;

        for command in &commands {
            let output = joinder_in(&dir, command);

            let code = output.status.code();
            let is_right = match code {
                Some(100) => true,
                Some(102) => !shows_failure,
                // The command has not judged anything, and says why.
                Some(4) => {
                    let error = stderr_of(&output);
                    // The undamaged one passes without an engine, so this one has noticed that work is missing.
                    let needs_engine = command.contains("--artifacts");
                    (is_ledger_spoiled && error.contains(LEDGER))
                        || (needs_engine && error.contains("cannot reach the container engine"))
                }
                _ => false,
            };
            assert!(is_right, "seed {seed}, {command}: {output:?}");
            assert!(
                !stdout_of(&output).contains("No new problem"),
                "seed {seed}"
            );
        }
    }
}

#[test]
fn no_merge_of_runs_passes_with_a_damaged_part() {
    let passed = project_with_script("true");
    for part in 1..=3 {
        joinder_in(
            &passed,
            &format!("run a.yaml b.yaml --repeat 3 --part {part}/3 --ledger part{part}"),
        );
    }
    let merge = "report --rounds part1 part2 part3";
    assert_exit_code(&joinder_in(&passed, merge), 0);

    for seed in 0..24 {
        let dir = copy_files(&passed);
        let mut rng = Rng::with_seed(seed);
        let part = dir.path().join(format!("part{}", rng.usize(1..=3)));
        match rng.usize(..3) {
            0 => spoil_file(&part, &mut rng),
            1 => edit_ledger(&part, |rounds| drop(rounds.remove(rng.usize(..2)))),
            _ => edit_ledger(&part, |rounds| rounds[1] = rounds[0].clone()),
        }

        let output = joinder_in(&dir, merge);

        assert!(
            matches!(output.status.code(), Some(4 | 102)),
            "seed {seed}: {output:?}"
        );
    }
}
