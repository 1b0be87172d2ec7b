//! `joinder report DIR --compare OTHER`: writes a page for each case that two runs have in common.

use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;

use super::html::{COMPARISON_FILE, CaseWithRun, render_comparison};
use crate::record::{RecordError, read_events};
use crate::state::RunState;
use crate::sys::file::write_atomic;

#[derive(Debug)]
pub struct RunComparison {
    /// The page of the first case that both runs have.
    pub page: PathBuf,
    /// Problems with the events of the other run.
    pub warnings: Vec<String>,
}

#[derive(Debug, Error)]
pub enum CompareError {
    #[error(transparent)]
    Events(#[from] RecordError),
    #[error(
        "{0} and {1} have no case in common; name two runs of the same workflow, or two runs with one case each"
    )]
    NothingInCommon(PathBuf, PathBuf),
    #[error("cannot write {0}: {1}")]
    Write(PathBuf, #[source] io::Error),
}

/// Compares cases of the same name, and writes the pages into `dir`. Two runs of one case each are compared whatever their names are.
pub fn compare_runs(dir: &Path, other_dir: &Path) -> Result<RunComparison, CompareError> {
    let run = RecordedRun::read(dir)?;
    let other_run = RecordedRun::read(other_dir)?;
    let ignores_names = run.cases.len() == 1 && other_run.cases.len() == 1;

    let mut first_page = None;
    for recorded in &run.cases {
        let counterpart = other_run
            .cases
            .iter()
            .find(|other| ignores_names || other.case.name == recorded.case.name);
        let Some(counterpart) = counterpart else {
            continue;
        };

        let path = dir.join(&recorded.case.folder).join(COMPARISON_FILE);
        render_comparison(recorded, counterpart)
            .and_then(|page| write_atomic(&path, &page, 0o644))
            .map_err(|error| CompareError::Write(path.clone(), error))?;
        first_page.get_or_insert(path);
    }

    let Some(page) = first_page else {
        return Err(CompareError::NothingInCommon(
            dir.to_owned(),
            other_dir.to_owned(),
        ));
    };
    let warnings = other_run
        .warnings
        .iter()
        .map(|warning| format!("{}: {warning}", other_dir.display()))
        .collect();
    Ok(RunComparison { page, warnings })
}

struct RecordedRun {
    cases: Vec<CaseWithRun>,
    warnings: Vec<String>,
}

impl RecordedRun {
    /// Reads the run in `dir`, and keeps each case with the state that the run had at the case's
    /// end.
    fn read(dir: &Path) -> Result<Self, RecordError> {
        let mut state = RunState::default();
        let mut cases = Vec::new();
        let warnings = read_events(dir, |entry| {
            state.apply(entry);
            if let Some(case) = state.just_ended() {
                cases.push(CaseWithRun::new(&state, case));
            }
        })?;

        // the case of a run that was killed has no end
        if let Some(case) = &state.current_case {
            cases.push(CaseWithRun::new(&state, case));
        }
        // The pages show the run's exit code, which was not known yet when the cases ended.
        for case in &mut cases {
            case.run.finished = state.finished;
        }

        Ok(Self {
            cases,
            warnings: warnings.messages(state.finished.is_some()),
        })
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::record::fixture::{json_lines, run_folder};
    use crate::state::fixture::RunFixture;

    fn record(fixture: &RunFixture) -> tempfile::TempDir {
        run_folder(&json_lines(&fixture.entries).join("\n"))
    }

    fn comparison_page(dir: &Path, other_dir: &Path) -> String {
        let comparison = compare_runs(dir, other_dir).expect("compared");
        fs::read_to_string(comparison.page).expect("written")
    }

    #[test]
    fn only_rows_whose_verdicts_differ_are_marked() {
        let passing = record(&RunFixture::passing());
        let failing = record(&RunFixture::failing());
        let marked_row = r#"<tr class="differs">"#;

        assert!(comparison_page(passing.path(), failing.path()).contains(marked_row));
        assert!(!comparison_page(passing.path(), passing.path()).contains(marked_row));
    }

    #[test]
    fn runs_with_several_cases_are_compared_case_by_case() {
        let matrix = record(&RunFixture::matrix());
        let single = record(&RunFixture::passing());

        let compared = compare_runs(matrix.path(), matrix.path()).expect("compared");
        assert_eq!(compared.page, matrix.path().join("01-case/compare.html"));
        assert!(matrix.path().join("03-case/compare.html").is_file());

        let refused = compare_runs(single.path(), matrix.path());
        assert!(
            matches!(refused, Err(CompareError::NothingInCommon(..))),
            "{refused:?}"
        );
    }
}
