//! Recorded runs, from a join to a run that was stopped: `joinder report` reads each without a warning, and from its events alone the same
//! verdicts follow, word for word, as live.

use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

use flate2::read::GzDecoder;
use joinder::event::{Event, EventRecord};
use joinder::report::rebuild_report;
use joinder::runner::Replay;

/// What the test cases of the JUnit files below a folder came to: how many passed or were skipped, and which did not.
fn junit(dir: &Path) -> String {
    let mut folders = vec![dir.to_owned()];
    folders.extend(
        fs::read_dir(dir)
            .expect("listed")
            .map(|entry| entry.expect("an entry").path())
            .filter(|path| path.is_dir()),
    );
    folders.sort();
    let xml: String = folders
        .iter()
        .filter_map(|folder| fs::read_to_string(folder.join("junit_runner.xml")).ok())
        .collect();
    let (mut passed, mut skipped, mut others) = (0, 0, String::new());
    for case in xml.split("<testcase ").skip(1) {
        let name = case
            .split(" name=\"")
            .nth(1)
            .and_then(|rest| rest.split('"').next())
            .expect("a name");
        match ["failure", "error", "skipped"]
            .into_iter()
            .find(|end| case.contains(&format!("<{end}>")))
        {
            None => passed += 1,
            Some("skipped") => skipped += 1,
            Some(end) => others.extend(["  ", end, ": ", name, "\n"]),
        }
    }
    format!("{passed} passed, {skipped} skipped\n{others}")
}

/// Makes the report of a run again, and judges it again.
fn replay(path: &Path) -> String {
    let name = path
        .file_name()
        .expect("a name")
        .to_string_lossy()
        .replace(".jsonl.gz", "");
    let mut text = String::new();
    GzDecoder::new(fs::File::open(path).expect("opened"))
        .read_to_string(&mut text)
        .unwrap_or_else(|e| panic!("{name}: {e}"));
    let dir = tempfile::tempdir().expect("a folder");
    fs::write(dir.path().join("events.jsonl"), &text).expect("written");
    let rebuilt = rebuild_report(dir.path()).unwrap_or_else(|e| panic!("{name}: {e}"));
    assert_eq!(rebuilt.warnings, [""; 0], "{name}");

    let (mut run, mut wrong, mut exit) = (Replay::comparing_wording(), Vec::new(), 0);
    for line in text.lines() {
        let recorded_entry: EventRecord = serde_json::from_str(line).expect("an event");
        wrong.extend(run.apply(&recorded_entry));
        if let Event::RunFinished {
            exit_code: code, ..
        } = recorded_entry.event
        {
            exit = code;
        }
    }
    assert!(wrong.is_empty(), "{name}:\n{}", wrong.join("\n"));
    format!("{name}: exit code {exit}, {}", junit(dir.path()))
}

/// `scripts/support/record-runs` makes them.
#[test]
fn recorded_runs_are_read_without_a_warning_and_judged_again_as_they_were() {
    let mut paths: Vec<PathBuf> = fs::read_dir("tests/data/runs")
        .expect("listed")
        .map(|entry| entry.expect("an entry").path())
        .collect();
    paths.sort();
    let all: Vec<String> = std::thread::scope(|threads| {
        let replays: Vec<_> = paths
            .iter()
            .map(|path| threads.spawn(|| replay(path)))
            .collect();
        replays
            .into_iter()
            .map(|replay| replay.join().expect("replayed"))
            .collect()
    });
    insta::assert_snapshot!(all.concat());
}

#[test]
fn the_replay_decides_the_case_by_itself() {
    let mut text = String::new();
    GzDecoder::new(fs::File::open("tests/data/runs/breaks-time.jsonl.gz").expect("opened"))
        .read_to_string(&mut text)
        .expect("read");

    let mut replay = Replay::default();
    let mut differences = Vec::new();
    for line in text.lines() {
        let mut entry: EventRecord = serde_json::from_str(line).expect("an event");
        if let Event::CaseFinished {
            failed_task: failed,
            ..
        } = &mut entry.event
        {
            *failed = None;
        }
        differences.extend(replay.apply(&entry));
    }

    assert!(
        matches!(&differences[..], [difference] if difference.contains("was passed, and is now failed")),
        "{differences:?}"
    );
}
