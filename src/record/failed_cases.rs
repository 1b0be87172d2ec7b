//! The cases of an earlier run that failed or were inconclusive, from its events.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::read::{RebuildError, unmasked_events};
use crate::event::Event;

/// A case to be run again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailedCase {
    /// Its name.
    pub name: String,
    /// Its file as given on the command line; empty if it did not come from a file.
    pub file: String,
    /// Its matrix values.
    pub choice: Vec<(String, String)>,
    /// Its seed.
    pub seed: u64,
    /// Variables from the command line.
    pub vars: Vec<(String, String)>,
    /// The command that runs the case again.
    pub repeat: String,
}

/// The failed and inconclusive cases of the run in `dir`, in order, and problems with the events. A case without an end counts too.
///
/// # Errors
/// If the events cannot be used, or contain no failure but are incomplete.
pub fn failed_cases(dir: &Path) -> Result<(Vec<FailedCase>, Vec<String>), RebuildError> {
    let path = || dir.join("events.jsonl");
    let mut open = BTreeMap::new();
    let (mut ended, mut began, mut of) = (None, BTreeSet::new(), 0);
    let doubts = unmasked_events(dir, |entry| match entry.event {
        Event::CaseStarted {
            index,
            of: all,
            case: name,
            file,
            choice,
            seed,
            vars,
            repeat,
            ..
        } => {
            began.insert(index);
            of = all;
            open.insert(
                index,
                FailedCase {
                    name,
                    file,
                    choice,
                    seed,
                    vars,
                    repeat,
                },
            );
        }
        Event::CaseFinished {
            index,
            failed: None,
            inconclusive: false,
            ..
        } => drop(open.remove(&index)),
        Event::RunFinished { exit, .. } => ended = Some(exit),
        _ => {}
    })?;
    let mut doubts = doubts.words(ended.is_some());
    // a run with --until-fail stops at the first failure
    let missing = of.saturating_sub(began.len());
    if missing > 0 {
        doubts.push(format!("{missing} of {of} cases never started"));
    }
    // exit codes for a failed or inconclusive case
    let bad = ended.filter(|exit| [100, 102].contains(exit));
    match bad {
        Some(exit) if open.is_empty() => Err(RebuildError::NotWhole(path(), exit)),
        None if open.is_empty() && !doubts.is_empty() => {
            Err(RebuildError::Doubtful(path(), doubts))
        }
        _ => Ok((open.into_values().collect(), doubts)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::fixture::Script;

    #[test]
    fn what_failed_and_what_has_no_end_is_run_again() {
        let dir = tempfile::tempdir().expect("a folder");
        let script = Script::matrix();
        let lines: Vec<String> = script
            .entries
            .iter()
            .map(|entry| serde_json::to_string(entry).expect("JSON"))
            .collect();
        std::fs::write(dir.path().join("events.jsonl"), lines.join("\n") + "\n").expect("written");
        let found = failed_cases(dir.path())
            .expect("read")
            .0
            .into_iter()
            .map(|case| (case.choice[0].1.clone(), case.seed));
        assert_eq!(
            found.collect::<Vec<_>>(),
            [("parallel".to_owned(), 7), ("it's all".to_owned(), 7)]
        );
        assert!(failed_cases(&dir.path().join("no-such-run")).is_err());
        let failing = Script::failing()
            .entries
            .into_iter()
            .filter(|entry| !matches!(entry.event, Event::CaseStarted { .. }));
        let lost: Vec<String> = failing
            .map(|entry| serde_json::to_string(&entry).expect("JSON"))
            .collect();
        std::fs::write(dir.path().join("events.jsonl"), lost.join("\n") + "\n").expect("written");
        let why = failed_cases(dir.path())
            .expect_err("what failed is lost")
            .to_string();
        assert!(
            why.contains("exit code 100, but no failed case is recorded"),
            "{why}"
        );
        // a run that was stopped after its first case, which passed
        let first = Script::matrix()
            .entries
            .into_iter()
            .take_while(|entry| !matches!(entry.event, Event::CaseStarted { index: 2, .. }));
        let stopped: Vec<String> = first
            .map(|entry| serde_json::to_string(&entry).expect("JSON"))
            .collect();
        std::fs::write(dir.path().join("events.jsonl"), stopped.join("\n") + "\n")
            .expect("written");
        let why = failed_cases(dir.path())
            .expect_err("the others may have failed")
            .to_string();
        assert!(
            why.contains("the run has no end") && why.contains("never started"),
            "{why}"
        );
    }
}
