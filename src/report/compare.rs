//! `joinder report DIR --compare OTHER`: writes a page for each case that two runs have in common.

use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;

use super::html;
use super::html::{COMPARISON, CaseState};
use crate::record::read::{RebuildError, events};
use crate::state::State;
use crate::sys::file::write_atomic;

/// The result of comparing two runs.
#[derive(Debug)]
pub struct Compared {
    /// The page of the first case that both have.
    pub page: PathBuf,
    /// Problems with the events of the other run.
    pub doubts: Vec<String>,
}

/// Why two runs cannot be compared.
#[derive(Debug, Error)]
pub enum CompareError {
    /// The events of one of them cannot be used.
    #[error(transparent)]
    Events(#[from] RebuildError),
    /// No two of their cases belong together.
    #[error(
        "{0} and {1} have no case in common; name two runs of the same workflow, or two runs with one case each"
    )]
    NothingInCommon(PathBuf, PathBuf),
    /// A page cannot be written.
    #[error("cannot write {0}: {1}")]
    Write(PathBuf, #[source] io::Error),
}

/// Compares cases of the same name, and writes the pages into `dir`. Two runs of one case each are compared whatever their names are.
///
/// # Errors
/// [`CompareError`].
pub fn compare(dir: &Path, other_dir: &Path) -> Result<Compared, CompareError> {
    let (run, other_run) = (Run::read(dir)?, Run::read(other_dir)?);
    let is_one_pair = run.cases.len() == 1 && other_run.cases.len() == 1;

    let mut first_page = None;
    for state in &run.cases {
        let Some(other) = other_run
            .cases
            .iter()
            .find(|other| is_one_pair || other.case.name == state.case.name)
        else {
            continue;
        };

        let path = dir.join(&state.case.folder).join(COMPARISON);
        let written =
            html::compare(state, other).and_then(|page| write_atomic(&path, &page, 0o644));
        written.map_err(|error| CompareError::Write(path.clone(), error))?;
        first_page.get_or_insert(path);
    }

    let page = first_page
        .ok_or_else(|| CompareError::NothingInCommon(dir.to_owned(), other_dir.to_owned()))?;
    let doubts = other_run
        .doubts
        .iter()
        .map(|doubt| format!("{}: {doubt}", other_dir.display()))
        .collect();
    Ok(Compared { page, doubts })
}

struct Run {
    cases: Vec<CaseState>,
    doubts: Vec<String>,
}

impl Run {
    fn read(dir: &Path) -> Result<Self, RebuildError> {
        let mut state = State::default();
        let mut cases = Vec::new();
        let doubts = events(dir, |entry| {
            state.apply(entry);
            cases.extend(state.just_ended().map(|case| CaseState::new(&state, case)));
        })?;

        // the case of a run that was killed has no end
        cases.extend(state.case.as_ref().map(|case| CaseState::new(&state, case)));
        for case in &mut cases {
            case.run.finished = state.finished;
        }
        Ok(Self {
            cases,
            doubts: doubts.words(state.finished.is_some()),
        })
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::state::fixture::Script;

    fn record(script: &Script) -> tempfile::TempDir {
        let dir = tempfile::tempdir().expect("a folder");
        let lines: Vec<String> = script
            .entries
            .iter()
            .map(|entry| serde_json::to_string(entry).expect("JSON"))
            .collect();
        fs::write(dir.path().join("events.jsonl"), lines.join("\n")).expect("written");
        dir
    }

    #[test]
    fn only_rows_whose_verdicts_differ_are_marked() {
        let (passing, failing) = (record(&Script::passing()), record(&Script::failing()));
        let page = |other: &Path| {
            fs::read_to_string(compare(passing.path(), other).expect("compared").page)
                .expect("written")
        };

        assert!(page(failing.path()).contains(r#"<tr class="differs">"#));
        assert!(!page(passing.path()).contains(r#"<tr class="differs">"#));
    }

    #[test]
    fn runs_with_several_cases_are_compared_case_by_case() {
        let (matrix, single) = (record(&Script::matrix()), record(&Script::passing()));

        let compared = compare(matrix.path(), matrix.path()).expect("compared");
        assert_eq!(compared.page, matrix.path().join("01-case/compare.html"));
        assert!(matrix.path().join("03-case/compare.html").is_file());

        let refused = compare(single.path(), matrix.path());
        assert!(
            matches!(refused, Err(CompareError::NothingInCommon(..))),
            "{refused:?}"
        );
    }
}
