//! `joinder report`: recreates all output from `events.jsonl`.

use std::path::{Path, PathBuf};

use super::case_files::{Drawn, of_case, of_run};
use super::html;
use super::terminal::summary;
use crate::record::read::{RebuildError, events, events_file};
use crate::state::State;
use crate::sys::file::write_atomic;

/// The result.
#[derive(Debug)]
pub struct Rebuilt {
    /// The page to open first.
    pub page: PathBuf,
    /// The run's closing lines; empty if it did not end.
    pub summary: String,
    /// Problems with the events.
    pub doubts: Vec<String>,
}

/// Recreates the pages, traces and JUnit files of the run in `dir`.
///
/// # Errors
/// If the events cannot be used, or a file cannot be written.
pub fn rebuild(dir: &Path) -> Result<Rebuilt, RebuildError> {
    let mut run = State::default();
    let mut written = Ok(());
    // written immediately, because a run may have a thousand rounds
    let write = |files: Vec<Drawn>| {
        files.into_iter().try_for_each(|(name, bytes)| {
            let path = dir.join(name);
            bytes
                .and_then(|bytes| write_atomic(&path, &bytes, 0o644))
                .map_err(|e| RebuildError::Write(path, e))
        })
    };
    let doubts = events(dir, |told| {
        run.apply(told);
        if let (Some(case), Ok(())) = (run.just_ended(), &written) {
            written = write(of_case(&run, case, told.at));
        }
    })?;
    written?;
    if run.cases().next().is_none() {
        return Err(RebuildError::NoCase(events_file(dir)));
    }
    if let Some(case) = &run.case {
        write(of_case(&run, case, doubts.last))?;
    }
    write(of_run(&run))?;
    let several = run.cases().any(|case| case.of > 1);
    Ok(Rebuilt {
        page: dir.join(if several { html::INDEX } else { html::FILE }),
        summary: summary::text(&run, None, false),
        doubts: doubts.words(run.finished.is_some()),
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::event::{Entry, FORMAT};
    use crate::record::read::unmasked_events;
    use crate::state::fixture::Script;

    fn lines(script: &Script) -> Vec<String> {
        script
            .entries
            .iter()
            .map(|told| serde_json::to_string(told).expect("json"))
            .collect()
    }

    /// A run's folder with these events, and the result of rebuilding it.
    fn of(events: &str) -> (tempfile::TempDir, Result<Rebuilt, RebuildError>) {
        let dir = tempfile::tempdir().expect("a folder");
        fs::write(dir.path().join("events.jsonl"), events).expect("written");
        let rebuilt = rebuild(dir.path());
        (dir, rebuilt)
    }

    fn names(dir: &Path) -> Vec<String> {
        let entries = fs::read_dir(dir).expect("listed").map(|entry| {
            entry
                .expect("an entry")
                .file_name()
                .to_string_lossy()
                .into_owned()
        });
        let mut names: Vec<String> = entries.collect();
        names.sort();
        names
    }

    #[test]
    fn all_of_a_run_is_made_from_its_events() {
        let (dir, rebuilt) = of(&(lines(&Script::failing()).join("\n") + "\n"));
        let rebuilt = rebuilt.expect("made");
        assert_eq!(
            names(dir.path()),
            [
                "events.jsonl",
                "junit_runner.xml",
                "report.html",
                "trace.json"
            ]
        );
        assert_eq!(
            (rebuilt.page, rebuilt.doubts.len()),
            (dir.path().join("report.html"), 0)
        );
        assert!(
            rebuilt.summary.contains("exit code 100"),
            "{}",
            rebuilt.summary
        );
        let (dir, rebuilt) = of(&lines(&Script::matrix()).join("\n"));
        assert_eq!(rebuilt.expect("made").page, dir.path().join("index.html"));
        assert_eq!(
            names(dir.path()),
            [
                "01-case",
                "02-case",
                "03-case",
                "events.jsonl",
                "index.html"
            ]
        );
        assert_eq!(
            names(&dir.path().join("02-case")),
            ["junit_runner.xml", "report.html", "trace.json"]
        );
    }

    #[test]
    fn wherever_the_file_is_torn_there_is_a_page_or_a_reason() {
        let whole = lines(&Script::passing()).join("\n") + "\n";
        for cut in (0..whole.len()).step_by(97) {
            let (dir, rebuilt) = of(&whole[..cut]);
            let case = whole[..cut]
                .lines()
                .any(|line| line.contains("case-started") && line.ends_with('}'));
            match rebuilt {
                Ok(rebuilt) => {
                    assert!(
                        dir.path().join("report.html").is_file() && case,
                        "cut at {cut}"
                    );
                    assert!(
                        rebuilt
                            .doubts
                            .iter()
                            .any(|doubt| doubt.contains("has no end")),
                        "cut at {cut}: {:?}",
                        rebuilt.doubts
                    );
                    let torn = !whole[..cut].ends_with('\n')
                        && serde_json::from_str::<Entry>(whole[..cut].lines().last().expect("one"))
                            .is_err();
                    assert_eq!(
                        rebuilt
                            .doubts
                            .iter()
                            .any(|doubt| doubt.contains("last line")),
                        torn,
                        "cut at {cut}"
                    );
                }
                Err(RebuildError::Empty { .. }) => {
                    assert!(cut < whole.find('\n').expect("a line"), "cut at {cut}")
                }
                Err(e) => assert!(
                    matches!(e, RebuildError::NoCase { .. }) && !case,
                    "cut at {cut}: {e}"
                ),
            }
        }
    }

    #[test]
    fn what_is_new_or_damaged_is_left_out_and_counted() {
        let mut all = lines(&Script::passing());
        let new =
            r#"{"seq":5,"mono_ns":1,"wall":"2026-12-01T15:03:21Z","type":"teleported","node":"x"}"#;
        all.insert(4, new.into());
        all.insert(7, new.into());
        all.insert(9, "\0\0not json".into());
        all.insert(9, r#"{"type":"note"}"#.into());
        all.insert(12, String::new());
        // a line of 10 MiB is read, but one beyond the limit is not kept
        let long = "x".repeat(10 << 20);
        all.insert(6, format!(r#"{{"seq":5,"mono_ns":1000000000,"wall":"2026-12-01T15:03:21Z","type":"output","index":1,"node":"","error":false,"line":"{long}"}}"#));
        let (dir, rebuilt) = of(&all.join("\n"));
        let doubts = rebuilt.expect("made").doubts;
        assert_eq!(doubts.len(), 3, "{doubts:?}");
        assert!(
            doubts[0].starts_with("2 events are of kinds that this version does not know"),
            "{doubts:?}"
        );
        assert!(doubts[1].starts_with("2 events are damaged"), "{doubts:?}");
        assert!(
            doubts[2].starts_with("1 event is repeated or out of order"),
            "{doubts:?}"
        );
        assert!(dir.path().join("report.html").is_file());
    }

    #[test]
    fn lines_that_are_lost_doubled_or_moved_are_noticed_by_their_numbers() {
        let all = lines(&Script::passing());
        let doubts = |all: Vec<String>| of(&(all.join("\n") + "\n")).1.expect("made").doubts;
        assert_eq!(doubts(all.clone()), [""; 0]);
        assert_eq!(
            doubts(all.iter().map(|line| format!("{line}\n")).collect()),
            [""; 0],
            "blank lines"
        );
        let lost = [&all[..4], &all[6..]].concat();
        assert_eq!(
            doubts(lost),
            ["2 events are missing; the report is incomplete"]
        );
        let doubled = [&all[..5], &all[4..]].concat();
        assert_eq!(
            doubts(doubled),
            ["1 event is repeated or out of order; the report may be wrong"]
        );
    }

    #[test]
    fn another_format_is_refused_with_its_number() {
        let text = lines(&Script::passing()).join("\n").replace(
            &format!("\"format\":{FORMAT}"),
            "\"format\":99,\"later\":true",
        );
        let (dir, rebuilt) = of(&text);
        let error = rebuilt.expect_err("refused").to_string();
        assert!(
            error.contains("has format 99") && error.contains("(0.1.0)"),
            "{error}"
        );
        assert_eq!(names(dir.path()), ["events.jsonl"], "nothing is written");
    }

    #[test]
    fn a_fifo_in_place_of_the_events_is_refused_and_not_waited_for() {
        let dir = tempfile::tempdir().expect("a folder");
        nix::unistd::mkfifo(
            &dir.path().join("events.jsonl"),
            nix::sys::stat::Mode::S_IRWXU,
        )
        .expect("made");
        let error = rebuild(dir.path()).expect_err("refused").to_string();
        assert!(error.contains("events.jsonl is no regular file"), "{error}");
    }

    #[test]
    fn no_case_is_written_outside_of_its_run() {
        for folder in ["../elsewhere", "/tmp/elsewhere", "a/../../b"] {
            let text = lines(&Script::passing())
                .join("\n")
                .replace("\"folder\":\"\"", &format!("\"folder\":\"{folder}\""));
            let (dir, rebuilt) = of(&text);
            assert!(
                matches!(rebuilt, Err(RebuildError::Folder { .. })),
                "{folder}"
            );
            assert_eq!(names(dir.path()), ["events.jsonl"]);
        }
        assert!(matches!(
            rebuild(Path::new("/no/such/folder")),
            Err(RebuildError::Read { .. })
        ));
    }

    #[test]
    fn the_pages_of_a_case_do_not_wait_for_those_of_later_ones() {
        let (dir, rebuilt) = of(&lines(&Script::matrix())
            .join("\n")
            .replace("03-case", "../03-case"));
        assert!(matches!(rebuilt, Err(RebuildError::Folder { .. })));
        assert_eq!(
            names(dir.path()),
            ["01-case", "02-case", "events.jsonl"],
            "a thousand rounds do not fit into memory"
        );
    }

    #[test]
    fn events_are_read_as_they_were_written_whatever_their_texts() {
        let dir = tempfile::tempdir().expect("a folder");
        let recorded = lines(&Script::failing()).join("\n") + "\n";
        let task = r#""name":"join""#;
        assert!(recorded.contains(task));

        crate::sys::arbitrary::check_texts(50, |text| {
            let written = recorded.replace(
                task,
                &format!(r#""name":{}"#, serde_json::Value::from(text)),
            );
            fs::write(dir.path().join("events.jsonl"), &written).expect("written");

            let mut read = String::new();
            let doubts = unmasked_events(dir.path(), |entry| {
                read += &(serde_json::to_string(&entry).expect("JSON") + "\n")
            });
            assert_eq!(doubts.expect("read").words(true), [""; 0]);
            assert_eq!(read, written);
        });
    }
}
