//! `joinder report`: recreates the output files of a run from its events.

use std::path::{Path, PathBuf};

use super::{Ended, EnvironmentError, Exit, stderr, stdout};
use crate::ledger::merge;
use crate::record::{events, events_file};
use crate::report::{compare, issue, rebuild};
use crate::runner::Replay;

pub(super) fn report(
    dir: Option<&Path>,
    as_issue: bool,
    rounds: &[PathBuf],
    other_dir: Option<&Path>,
) -> Ended {
    let warn = |doubt: &String| stderr::say(&format!("warning: {doubt}"));
    let Some(dir) = dir else {
        let merged = merge(rounds)?;
        merged.doubts.iter().for_each(warn);
        if merged.table.is_empty() {
            let why = "these files contain no rounds; --rounds takes the ledgers that `joinder run --repeat` writes";
            return Err(EnvironmentError(why.into()).into());
        }
        return stdout::document(&merged.table);
    };
    let dir = run_folder(dir)?;
    if as_issue {
        let (text, doubts) = issue(dir)?;
        doubts.iter().for_each(warn);
        return stdout::document(&text);
    }
    let rebuilt = rebuild(dir)?;
    stderr::say(rebuilt.summary.trim_matches('\n'));
    rebuilt.doubts.iter().for_each(warn);
    // the verdicts are derived again, because this version may judge better than the one that recorded the run
    let mut run = Replay::default();
    events(dir, |told| {
        run.apply(told)
            .iter()
            .for_each(|text| warn(&format!("judged again, {text}")))
    })?;

    let Some(other_dir) = other_dir else {
        return stdout::write(&format!("{}\n", rebuilt.page.display()));
    };
    let compared = compare(dir, other_dir).map_err(|error| Exit::BadEnvironment.because(error))?;
    compared.doubts.iter().for_each(warn);
    stdout::write(&format!("{}\n", compared.page.display()))
}

/// A run is named by its folder, or by the record in it.
fn run_folder(path: &Path) -> Result<&Path, EnvironmentError> {
    if path != Path::new("-") && !path.is_file() {
        return Ok(path);
    }

    let folder = path
        .parent()
        .filter(|folder| !folder.as_os_str().is_empty())
        .unwrap_or(Path::new("."));
    if events_file(folder).file_name() == path.file_name() {
        return Ok(folder);
    }
    Err(EnvironmentError(format!(
        "{} is not the folder of a run, into which the report is written; for a ledger, use --rounds",
        path.display()
    )))
}
