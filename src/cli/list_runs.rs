//! `joinder get runs`: the runs in a folder, read from the first and last events of each.

use std::fs::{self, File};
use std::io::{self, BufRead, Read, Seek, SeekFrom};
use std::path::Path;

use anyhow::Context;
use serde::Serialize;
use serde_json::{Value, json};

use joinder_frontend::stdout::Printout;
use joinder_frontend::{CommandResult, OutputFormat, stderr};
use joinder_model::record::events_file;
use joinder_system::input;

/// The cases of a run begin after its first event and perhaps some notes.
const MAX_LINES_BEFORE_FIRST_CASE: u64 = 20;
const MAX_LINE_BYTES: u64 = 64 << 10;

/// A run as described by its events; fields are missing if the file is damaged.
#[derive(Debug, Default, PartialEq, Eq, Serialize)]
struct RecordedRun {
    /// The name of the run's folder.
    name: String,
    #[serde(rename = "run")]
    id: Option<String>,
    /// RFC 3339.
    began: Option<String>,
    /// The file of its first case.
    workflow: Option<String>,
    /// `None` if the run is still going or was killed.
    exit: Option<u64>,
}

impl RecordedRun {
    fn row(&self) -> [String; 4] {
        let began = without_fraction_of_second(self.began.as_deref().unwrap_or("?"));
        let workflow = self.workflow.as_deref().unwrap_or("?");
        let exit = match self.exit {
            Some(code) => code.to_string(),
            None => "unfinished".to_owned(),
        };
        [self.name.clone(), began, workflow.to_owned(), exit]
    }
}

/// Turns `2026-05-01T10:00:00.123Z` into `2026-05-01T10:00:00Z`.
fn without_fraction_of_second(time: &str) -> String {
    match time.split_once('.') {
        Some((seconds, _fraction)) => format!("{seconds}Z"),
        None => time.to_owned(),
    }
}

pub(super) fn list_runs(dir: &Path, format: OutputFormat) -> CommandResult {
    let runs = find_runs(dir)?;
    if runs.is_empty() && format.is_text() {
        stderr::print(&format!("no runs in {}", dir.display()));
    }

    let rows = runs.iter().map(RecordedRun::row).collect();
    Printout::table(["NAME", "BEGAN", "WORKFLOW", "EXIT"], rows, json!(runs)).print(format)
}

/// The runs in `dir`, oldest first, or `dir` itself if it is a run.
fn find_runs(dir: &Path) -> anyhow::Result<Vec<RecordedRun>> {
    if let Some(run) = read_run_folder(dir, dir.display().to_string())? {
        return Ok(vec![run]);
    }
    let is_missing = dir.try_exists().is_ok_and(|exists| !exists);
    if is_missing {
        return Ok(Vec::new());
    }

    let mut runs = read_runs_in_subfolders(dir)?;
    runs.sort_by_key(|run| (run.began.clone(), run.name.clone()));
    Ok(runs)
}

fn read_runs_in_subfolders(dir: &Path) -> anyhow::Result<Vec<RecordedRun>> {
    let entries =
        fs::read_dir(dir).with_context(|| format!("cannot read directory {}", dir.display()))?;

    let mut runs = Vec::new();
    for entry in entries.flatten() {
        // A link does not count as a folder here, so `latest` does not list a run twice.
        let is_folder = entry.file_type().is_ok_and(|kind| kind.is_dir());
        if is_folder {
            let name = entry.file_name().to_string_lossy().into_owned();
            runs.extend(read_run_folder(&entry.path(), name)?);
        }
    }
    Ok(runs)
}

/// Reads the run in `folder`, which is to be listed as `name`. Returns `None` if the folder has no events file, and
/// so does not belong to a run.
fn read_run_folder(folder: &Path, name: String) -> anyhow::Result<Option<RecordedRun>> {
    let events = events_file(folder);
    if !events.is_file() {
        return Ok(None);
    }

    let run =
        read_run(&events, name).with_context(|| format!("cannot read {}", events.display()))?;
    Ok(Some(run))
}

/// Reads a run's ID, start time, first workflow and exit code from its events file, which has one JSON object per line. Only the
/// first lines and the last one are read, because the file can be very large.
fn read_run(events: &Path, name: String) -> io::Result<RecordedRun> {
    let mut run = RecordedRun {
        name,
        ..RecordedRun::default()
    };

    read_first_events(events, &mut run)?;
    run.exit = read_exit_code(events)?;
    Ok(run)
}

/// Fills in the ID, the start time and the first workflow of `run` from the first lines of its events file.
fn read_first_events(events: &Path, run: &mut RecordedRun) -> io::Result<()> {
    let max_head_bytes = MAX_LINES_BEFORE_FIRST_CASE * MAX_LINE_BYTES;
    let mut head = input::open(events)?.take(max_head_bytes);
    for _ in 0..MAX_LINES_BEFORE_FIRST_CASE {
        let mut line = Vec::new();
        head.read_until(b'\n', &mut line)?;
        // A damaged line is skipped; later ones may be fine.
        let Ok(event) = serde_json::from_slice::<Value>(&line) else {
            continue;
        };

        if event["type"] == "run-started" {
            run.id = string_field(&event, "run");
            // `wall` is the event's time by the wall clock.
            run.began = string_field(&event, "wall");
        } else if event["type"] == "case-started" {
            run.workflow = string_field(&event, "file");
            break;
        }
    }
    Ok(())
}

fn string_field(event: &Value, key: &str) -> Option<String> {
    event[key].as_str().map(str::to_owned)
}

/// The exit code in the last event of the file. `None` if that is not `run-finished`, because the run is still going or was
/// killed.
fn read_exit_code(events: &Path) -> io::Result<Option<u64>> {
    let tail = read_tail(events)?;
    let last_line = tail
        .trim_ascii_end()
        .rsplit(|byte| *byte == b'\n')
        .next()
        .unwrap_or_default();
    let last_event: Value = serde_json::from_slice(last_line).unwrap_or_default();

    if last_event["type"] == "run-finished" {
        Ok(last_event["exit"].as_u64())
    } else {
        Ok(None)
    }
}

/// Reads the end of a file, enough to contain its last line.
fn read_tail(path: &Path) -> io::Result<Vec<u8>> {
    let mut file = File::open(path)?;
    if !input::is_plain_utf8(&file)? {
        // A file that is compressed, or in another encoding, can only be decoded from its start.
        return read_last_line(input::open(path)?);
    }

    let length = file.metadata()?.len();
    file.seek(SeekFrom::Start(length.saturating_sub(MAX_LINE_BYTES)))?;
    let mut tail = Vec::new();
    file.take(MAX_LINE_BYTES).read_to_end(&mut tail)?;
    Ok(tail)
}

/// The last line that is not blank.
fn read_last_line(mut reader: impl BufRead) -> io::Result<Vec<u8>> {
    let mut last_line = Vec::new();
    loop {
        let mut line = Vec::new();
        let length = reader
            .by_ref()
            .take(MAX_LINE_BYTES)
            .read_until(b'\n', &mut line)?;
        if length == 0 {
            return Ok(last_line);
        }
        if !line.trim_ascii().is_empty() {
            last_line = line;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STARTED: &str = r#"{"seq":1,"mono_ns":1,"wall":"2026-12-01T15:03:21.302137231Z","type":"run-started","run":"ab","format":2}"#;
    const CASE: &str = r#"{"seq":2,"mono_ns":2,"wall":"2026-12-01T15:03:22Z","type":"case-started","file":"workflows/join/single.yaml"}"#;
    const FINISHED: &str = r#"{"seq":3,"mono_ns":3,"wall":"2026-12-01T15:03:23Z","type":"run-finished","exit":100,"took":{"secs":1,"nanos":0}}"#;

    fn run_with_events(text: &str) -> RecordedRun {
        let dir = tempfile::tempdir().expect("a folder");
        fs::create_dir(dir.path().join("ab")).expect("made");
        fs::write(dir.path().join("ab/events.jsonl"), text).expect("written");
        std::os::unix::fs::symlink("ab", dir.path().join("latest")).expect("linked");

        let mut runs = find_runs(dir.path()).expect("read");
        assert_eq!(runs.len(), 1, "the link does not count");
        let from_run_folder = find_runs(&dir.path().join("ab")).expect("read");
        assert_eq!(
            from_run_folder[0].exit, runs[0].exit,
            "a run's own folder is read too"
        );
        runs.remove(0)
    }

    #[test]
    fn a_complete_file_gives_all_fields() {
        let run = run_with_events(&format!("{STARTED}\n{CASE}\n{FINISHED}\n"));

        assert_eq!(run.id.as_deref(), Some("ab"));
        assert_eq!(run.exit, Some(100));
        assert_eq!(run.workflow.as_deref(), Some("workflows/join/single.yaml"));
        assert_eq!(run.began.as_deref(), Some("2026-12-01T15:03:21.302137231Z"));
    }

    #[test]
    fn a_torn_file_gives_the_fields_that_it_has() {
        let complete = format!("{STARTED}\n{CASE}\n{FINISHED}\n");
        for length in 0..complete.len() - 1 {
            let run = run_with_events(&complete[..length]);
            assert_eq!(run.exit, None, "{length}");
            assert_eq!(
                run.workflow.is_some(),
                length > STARTED.len() + CASE.len(),
                "{length}"
            );
        }

        assert_eq!(run_with_events("\0\0\0\nnot json\n").began, None);
        let after_torn_line = run_with_events(&format!("half of a li\n{STARTED}\n{CASE}\n"));
        assert_eq!(after_torn_line.id.as_deref(), Some("ab"));
    }

    #[test]
    fn a_folder_that_is_not_there_holds_no_run() {
        assert_eq!(find_runs(Path::new("/no/such/folder")).expect("fine"), []);
    }
}
