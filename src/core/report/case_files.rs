//! The files that are written next to events.jsonl.
//!
//! `junit_runner.xml` is rewritten at each change, so it exists however joinder ends. A case with more than 100 tasks writes it
//! less often.

use std::io::{self, Read};
use std::iter::successors;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::case_queries::has_several_cases;
use super::ci::junit;
use super::{health, html, repro, trace};
use joinder_model::state::{Case, RunState};
use joinder_system::clock::Stamp;
use joinder_system::file::{open_regular, write_atomic};

pub(super) const READABLE_BY_ALL: u32 = 0o644;

/// The name of each kind of report, and a text near its start by which joinder recognizes its own.
const SIGNATURES: [(&str, &str); 6] = [
    (html::CASE_PAGE_FILE, PAGE_SIGNATURE),
    (html::INDEX_FILE, PAGE_SIGNATURE),
    (trace::FILE_NAME, r#""otherData":{"case":"#),
    (junit::FILE_NAME, "<testsuite failures="),
    (repro::REPRO_FILE, repro::SIGNATURE),
    (health::RESTARTS_FILE, health::RESTARTS_SIGNATURE),
];
const PAGE_SIGNATURE: &str = "– joinder</title>";
const MAX_SIGNATURE_OFFSET: u64 = 16 << 10;
/// How many names of one report are searched for files of an earlier run.
const MAX_LISTED_NAMES: usize = 8;

/// Where a report goes: to `path`, unless a user or a task has put a file there. Then `report.html` becomes
/// `report.joinder.html`, or else `report.joinder.joinder.html`, and so on.
pub(super) fn avoid_foreign_file(mut path: PathBuf) -> PathBuf {
    let Some((_name, signature)) = SIGNATURES.iter().find(|(name, _)| path.ends_with(name)) else {
        return path;
    };
    while path.symlink_metadata().is_ok() && !has_signature(&path, signature) {
        path = alternative_path(&path);
    }
    path
}

/// The name that joinder's report of this kind has in `dir`.
pub(super) fn report_name(dir: &Path, usual_name: &str) -> String {
    let path = avoid_foreign_file(dir.join(usual_name));
    path.file_name().unwrap_or_default().display().to_string()
}

/// The reports that joinder has written into `dir` itself.
pub(super) fn list_reports(dir: &Path) -> Vec<PathBuf> {
    let mut reports = Vec::new();
    for (name, signature) in SIGNATURES {
        let paths = successors(Some(dir.join(name)), |path| Some(alternative_path(path)));
        reports.extend(
            paths
                .take(MAX_LISTED_NAMES)
                .filter(|path| has_signature(path, signature)),
        );
    }
    reports
}

fn alternative_path(path: &Path) -> PathBuf {
    let extension = path.extension().unwrap_or_default();
    path.with_extension(format!("joinder.{}", extension.display()))
}

fn has_signature(path: &Path, signature: &str) -> bool {
    let mut head = Vec::new();
    let is_readable = open_regular(path)
        .and_then(|file| file.take(MAX_SIGNATURE_OFFSET).read_to_end(&mut head))
        .is_ok();
    is_readable && String::from_utf8_lossy(&head).contains(signature)
}

pub(super) struct ReportFile {
    /// Relative to the run's folder.
    pub(super) path: PathBuf,
    pub(super) content: io::Result<Vec<u8>>,
}

impl ReportFile {
    fn in_case_folder(case: &Case, name: &str, content: io::Result<Vec<u8>>) -> Self {
        Self {
            path: Path::new(&case.folder).join(name),
            content,
        }
    }

    /// Writes the file completely, or leaves the old one unchanged.
    pub(super) fn write_into(self, run_dir: &Path) -> io::Result<()> {
        let path = avoid_foreign_file(run_dir.join(self.path));
        // This one is meant to be edited.
        if has_signature(&path, repro::SIGNATURE) && path.extension() == Some("yaml".as_ref()) {
            return Ok(());
        }
        write_atomic(&path, &self.content?, READABLE_BY_ALL)
    }
}

/// The files of a case that has just ended or was interrupted.
pub(super) fn render_case_files(
    run_dir: &Path,
    run: &RunState,
    case: &Case,
    now: Stamp,
) -> Vec<ReportFile> {
    let mut files = vec![
        render_junit_file(case, now),
        render_page_file(run_dir, run, case),
        ReportFile::in_case_folder(case, trace::FILE_NAME, Ok(trace::render_trace(run, case))),
    ];
    for (name, text) in [
        (repro::REPRO_FILE, repro::render_repro(case)),
        (health::RESTARTS_FILE, health::render_last_lines(case)),
    ] {
        files.extend(text.map(|text| ReportFile::in_case_folder(case, name, Ok(text.into()))));
    }
    files
}

pub(super) fn render_page_file(run_dir: &Path, run: &RunState, case: &Case) -> ReportFile {
    ReportFile::in_case_folder(
        case,
        html::CASE_PAGE_FILE,
        html::render_page(run_dir, run, case),
    )
}

/// `None` for a run with only one case.
pub(super) fn render_index_file(run_dir: &Path, run: &RunState) -> Option<ReportFile> {
    has_several_cases(run).then(|| ReportFile {
        path: html::INDEX_FILE.into(),
        content: html::render_index(run_dir, run),
    })
}

pub(super) fn render_junit_file(case: &Case, now: Stamp) -> ReportFile {
    ReportFile::in_case_folder(case, junit::FILE_NAME, junit::render_case(case, now))
}

/// The JUnit file of a run that ended before its first case.
pub(super) fn render_junit_file_without_case(exit_code: u8, duration: Duration) -> ReportFile {
    ReportFile {
        path: junit::FILE_NAME.into(),
        content: junit::render_run_without_case(exit_code, duration),
    }
}
