//! `joinder report`: recreates all output from `events.jsonl`.
//!
//! `joinder report` trusts nothing in `events.jsonl`. Damaged lines and unknown events are counted and skipped; files are
//! written only below the run's folder.

use std::path::{Path, PathBuf};

use super::case_files::{ReportFile, avoid_foreign_file, render_case_files, render_index_file};
use super::case_queries::has_several_cases;
use super::html;
use super::terminal::output_mode::View;
use super::terminal::summary::render_summary;
use joinder_model::event::{Event, EventRecord};
use joinder_model::record::{EndEvent, RecordError, RecordReader, describe_damage, events_file};
use joinder_model::state::{Purpose, RunState};

#[derive(Debug)]
pub struct RebuiltReport {
    /// The page to open first.
    pub page: PathBuf,
    /// The run's closing lines, as far as its record goes.
    pub summary: String,
    /// The same with every verdict.
    pub verbose_summary: String,
    /// Problems with the events.
    pub warnings: Vec<String>,
}

/// Recreates the pages, traces and JUnit files of the run in `dir` from its recorded events.
pub fn rebuild_report(dir: &Path) -> Result<RebuiltReport, RecordError> {
    rebuild_report_with(dir, |_| {})
}

/// The same, and passes each event on to `on_event`, so that the record is read only once.
pub fn rebuild_report_with(
    dir: &Path,
    mut on_event: impl FnMut(&EventRecord),
) -> Result<RebuiltReport, RecordError> {
    let mut run = RunState::only_for(Purpose::Reporting);
    let mut reader = RecordReader::open(dir)?;
    while let Some(entry) = reader.next_event()? {
        // The state has only the cluster of the newest case. What is damaged further on cannot have been part of this one.
        if matches!(entry.event, Event::CaseStarted { .. }) {
            let warnings = reader.warnings().messages(EndEvent::Present);
            write_last_case(dir, &mut run, &warnings)?;
        }
        run.apply(&entry);
        on_event(&entry);
    }
    if run.cases().next().is_none() {
        return Err(RecordError::NoCase {
            path: events_file(dir),
        });
    }

    let end_event = EndEvent::present_if_some(run.finished);
    let warnings = reader.warnings().messages(end_event);
    // Only the run's last case depends on how the run ends.
    let ends_between_cases = run.current_case.is_none()
        && (run.finished_cases.last()).is_some_and(|case| case.index < case.case_count);
    let end_for_case = if ends_between_cases {
        EndEvent::Present
    } else {
        end_event
    };
    write_last_case(dir, &mut run, &reader.warnings().messages(end_for_case))?;
    write_files(dir, render_index_file(dir, &run))?;

    let first_page = if has_several_cases(&run) {
        html::INDEX_FILE
    } else {
        html::CASE_PAGE_FILE
    };
    let artifacts_to_mention = None;
    let use_colour = false;
    Ok(RebuiltReport {
        page: avoid_foreign_file(dir.join(first_page)),
        summary: render_summary(&run, artifacts_to_mention, View::Plain, use_colour),
        verbose_summary: render_summary(&run, artifacts_to_mention, View::Verbose, use_colour),
        warnings,
    })
}

/// `warnings` are those about the record up to here.
fn write_last_case(dir: &Path, run: &mut RunState, warnings: &[String]) -> Result<(), RecordError> {
    if let Some(case) = run.last_case_mut() {
        case.record_damage = describe_damage(warnings);
    }
    match run.cases().last() {
        Some(case) => write_files(dir, render_case_files(dir, run, case, run.cluster.now)),
        None => Ok(()),
    }
}

fn write_files(dir: &Path, files: impl IntoIterator<Item = ReportFile>) -> Result<(), RecordError> {
    for file in files {
        let path = dir.join(&file.path);
        file.write_into(dir)
            .map_err(|cause| RecordError::Write { path, cause })?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use joinder_model::event::EVENT_FORMAT;
    use joinder_model::record::fixture::{json_lines, record_text, run_folder};
    use joinder_model::state::fixture::RunFixture;

    fn file_names(dir: &Path) -> Vec<String> {
        let mut names = Vec::new();
        for entry in fs::read_dir(dir).expect("listed") {
            names.push(entry.expect("an entry").file_name().display().to_string());
        }
        names.sort();
        names
    }

    fn has_warning(report: &RebuiltReport, text: &str) -> bool {
        report.warnings.iter().any(|warning| warning.contains(text))
    }

    #[test]
    fn a_case_keeps_its_result_if_the_run_is_killed_before_the_next() {
        let mut entries = RunFixture::rounds().entries;
        let is_end = |entry: &EventRecord| matches!(entry.event, Event::CaseFinished { .. });
        entries.truncate(entries.iter().position(is_end).expect("a case") + 1);
        let dir = run_folder(&record_text(&entries));

        let report = rebuild_report(dir.path()).expect("made");

        assert!(has_warning(&report, "no end"));
        assert!(
            report.summary.contains("cases        1 passed"),
            "{}",
            report.summary
        );
    }

    #[test]
    fn all_files_of_a_case_are_made_from_its_events() {
        let dir = run_folder(&record_text(&RunFixture::failing().entries));

        let report = rebuild_report(dir.path()).expect("made");

        assert_eq!(
            file_names(dir.path()),
            [
                "events.jsonl",
                "junit_runner.xml",
                "report.html",
                "trace.json"
            ]
        );
        assert_eq!(report.page, dir.path().join("report.html"));
        assert_eq!(report.warnings.len(), 0);
        assert!(
            report.summary.contains("exit code 100"),
            "{}",
            report.summary
        );
    }

    #[test]
    fn several_cases_get_their_folders_and_an_index() {
        let dir = run_folder(&json_lines(&RunFixture::matrix().entries).join("\n"));

        let report = rebuild_report(dir.path()).expect("made");

        assert_eq!(report.page, dir.path().join("index.html"));
        assert_eq!(
            file_names(dir.path()),
            [
                "01-case",
                "02-case",
                "03-case",
                "events.jsonl",
                "index.html"
            ]
        );
        assert_eq!(
            file_names(&dir.path().join("02-case")),
            ["junit_runner.xml", "report.html", "trace.json"]
        );
    }

    #[test]
    fn wherever_the_file_is_cut_there_is_a_page_or_a_reason() {
        let complete = record_text(&RunFixture::passing().entries);
        for cut in (0..complete.len()).step_by(97) {
            let record = &complete[..cut];
            let dir = run_folder(record);
            let has_case = record
                .lines()
                .any(|line| line.contains("case-started") && line.ends_with('}'));

            match rebuild_report(dir.path()) {
                Ok(report) => {
                    assert!(
                        dir.path().join("report.html").is_file() && has_case,
                        "cut at {cut}"
                    );
                    assert!(
                        has_warning(&report, "has no end"),
                        "cut at {cut}: {:?}",
                        report.warnings
                    );

                    let last_line = record.lines().last().expect("a line");
                    let is_cut_in_line = !record.ends_with('\n')
                        && serde_json::from_str::<EventRecord>(last_line).is_err();
                    assert_eq!(
                        has_warning(&report, "last line"),
                        is_cut_in_line,
                        "cut at {cut}"
                    );
                }
                Err(RecordError::NoEvent { .. }) => {
                    assert!(cut < complete.find('\n').expect("a line"), "cut at {cut}");
                }
                Err(error) => assert!(
                    matches!(error, RecordError::NoCase { .. }) && !has_case,
                    "cut at {cut}: {error}"
                ),
            }
        }
    }

    #[test]
    fn unknown_and_damaged_events_are_left_out_and_counted() {
        let mut lines = json_lines(&RunFixture::passing().entries);
        let unknown =
            r#"{"seq":5,"mono_ns":1,"wall":"2026-12-01T15:03:21Z","type":"teleported","node":"x"}"#;
        lines.insert(4, unknown.into());
        lines.insert(7, unknown.into());
        lines.insert(9, "\0\0not json".into());
        lines.insert(9, r#"{"type":"note"}"#.into());
        lines.insert(12, String::new());
        // a line of 10 MiB is below the limit
        let long = "x".repeat(10 << 20);
        lines.insert(6, format!(r#"{{"seq":5,"mono_ns":1000000000,"wall":"2026-12-01T15:03:21Z","type":"output","index":1,"node":"","error":false,"line":"{long}"}}"#));
        let dir = run_folder(&lines.join("\n"));

        let warnings = rebuild_report(dir.path()).expect("made").warnings;

        assert_eq!(warnings.len(), 3, "{warnings:?}");
        assert!(
            warnings[0].starts_with("2 events are of kinds that this version does not know"),
            "{warnings:?}"
        );
        assert!(
            warnings[1].starts_with("2 events are damaged"),
            "{warnings:?}"
        );
        assert!(
            warnings[2].starts_with("1 event is repeated or out of order"),
            "{warnings:?}"
        );
        assert!(dir.path().join("report.html").is_file());
    }

    #[test]
    fn another_format_is_refused_with_its_number() {
        let record = record_text(&RunFixture::passing().entries).replace(
            &format!("\"format\":{EVENT_FORMAT}"),
            "\"format\":99,\"later\":true",
        );
        let dir = run_folder(&record);

        let error = rebuild_report(dir.path()).expect_err("refused").to_string();

        assert!(
            error.contains("has format 99") && error.contains("(0.1.0)"),
            "{error}"
        );
        assert_eq!(
            file_names(dir.path()),
            ["events.jsonl"],
            "nothing is written"
        );
    }

    #[test]
    fn no_case_is_written_outside_of_its_run() {
        for folder in ["../elsewhere", "/tmp/elsewhere", "a/../../b"] {
            let record = record_text(&RunFixture::passing().entries)
                .replace("\"folder\":\"\"", &format!("\"folder\":\"{folder}\""));
            let dir = run_folder(&record);

            let result = rebuild_report(dir.path());

            assert!(
                matches!(result, Err(RecordError::FolderOutsideRun { .. })),
                "{folder}"
            );
            assert_eq!(file_names(dir.path()), ["events.jsonl"]);
        }
    }

    #[test]
    fn a_missing_folder_is_refused() {
        let result = rebuild_report(Path::new("/no/such/folder"));
        assert!(matches!(result, Err(RecordError::Read { .. })));
    }

    #[test]
    fn the_pages_of_a_case_do_not_wait_for_those_of_later_ones() {
        let record = record_text(&RunFixture::matrix().entries).replace("03-case", "../03-case");
        let dir = run_folder(&record);

        let result = rebuild_report(dir.path());

        assert!(matches!(result, Err(RecordError::FolderOutsideRun { .. })));
        assert_eq!(
            file_names(dir.path()),
            ["01-case", "events.jsonl"],
            "a thousand rounds do not fit into memory"
        );
    }

    #[test]
    fn the_page_and_the_junit_file_of_a_damaged_record_say_so_and_do_not_pass() {
        let lines = json_lines(&RunFixture::passing().entries);
        let garbage = ["not json".to_owned()];
        for (lines, is_damaged) in [
            (lines.clone(), false),
            ([&lines[..4], &lines[5..]].concat(), true),
            ([&lines[..5], &lines[4..]].concat(), true),
            ([&lines[..], &garbage[..]].concat(), true),
            (lines[..lines.len() - 1].to_vec(), true),
        ] {
            let dir = run_folder(&(lines.join("\n") + "\n"));

            let report = rebuild_report(dir.path()).expect("made");

            let page = fs::read_to_string(report.page).expect("a page");
            assert_eq!(page.contains("The record is damaged"), is_damaged);
            assert_eq!(page.contains(r#"<header class="pass">"#), !is_damaged);
            let junit = fs::read_to_string(dir.path().join("junit_runner.xml")).expect("a file");
            assert_eq!(junit.contains("The record is damaged"), is_damaged);
            assert_eq!(junit.contains("<error"), is_damaged);
        }
    }

    #[test]
    fn the_index_of_a_damaged_record_says_so() {
        let mut lines = json_lines(&RunFixture::matrix().entries);
        lines.remove(3);
        let dir = run_folder(&lines.join("\n"));

        let report = rebuild_report(dir.path()).expect("made");

        let index = fs::read_to_string(report.page).expect("a page");
        assert!(index.contains("1 event is missing"), "{index}");
        assert!(!index.contains("badge pass"), "{index}");
    }

    #[test]
    fn the_terminal_and_the_index_agree_on_a_matrix_that_was_killed() {
        let lines = json_lines(&RunFixture::matrix().entries);
        let last_task = (lines.iter()).rposition(|line| line.contains("task-started"));
        let dir = run_folder(&lines[..=last_task.expect("a task")].join("\n"));

        let report = rebuild_report(dir.path()).expect("made");

        let index = fs::read_to_string(report.page).expect("a page");
        for text in [&index, &report.summary] {
            assert!(text.contains("1 failed, 1 stopped, 1 passed"), "{text}");
        }
        assert_eq!(index.matches("The record is damaged").count(), 1);
        assert!(
            report
                .summary
                .trim_end()
                .ends_with("the run does, during init")
        );
    }
}
