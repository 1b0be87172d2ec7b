//! The diagnoses of a run, from its events.

use std::path::{Path, PathBuf};

use joinder_diagnosis::{Diagnosis, diagnose_case, diagnose_error};
use joinder_frontend::stderr;
use joinder_model::record::{EndEvent, RecordError, events_file, find_run_of_case, read_events};
use joinder_model::state::{Case, KubeadmCommand, RunState};
use joinder_model::text::Account;
use joinder_report::{account_of, diagnoses_of_account};

pub(super) struct RecordedRun {
    folder: PathBuf,
    /// The directory of the only case that is asked about.
    case_folder: Option<PathBuf>,
}

#[derive(Default)]
pub(super) struct RunAnswer {
    pub(super) diagnoses: Vec<Diagnosis>,
    /// Those of the cases that have failed without a known cause.
    pub(super) accounts: Vec<Account>,
}

impl RecordedRun {
    /// `None` unless `path` is the directory of a run, its events file, or the directory of one of its cases.
    pub(super) fn find(path: &Path) -> Option<Self> {
        let folder = if path.is_dir() { path } else { path.parent()? };
        let events = events_file(folder);
        if (path == folder || path == events) && events.is_file() {
            return Some(Self {
                folder: folder.to_owned(),
                case_folder: None,
            });
        }

        Some(Self {
            folder: find_run_of_case(path)?,
            case_folder: path.canonicalize().ok(),
        })
    }

    /// Adds at least one diagnosis for each case that has failed, and one for the run if nothing has.
    pub(super) fn explain(&self, answer: &mut RunAnswer) -> Result<(), RecordError> {
        let mut run = RunState::default();
        let warnings = read_events(&self.folder, |entry| drop(run.apply(entry)))?;
        // A record that lacks the run's last event gets a warning too.
        stderr::warn_each(&warnings.messages(EndEvent::present_if_some(run.finished)));

        let cases: Vec<&Case> = run
            .cases()
            .filter(|case| self.is_asked_about(case))
            .collect();
        let mut diagnoses = Vec::new();
        for case in &cases {
            let of_case = diagnose_one(case);
            if !has_cause(&of_case) {
                answer.accounts.extend(account_of(case));
            }
            diagnoses.extend(of_case);
        }
        if diagnoses.is_empty() {
            let has_succeeded = cases.iter().any(|case| has_successful_command(case));
            diagnoses.push(Diagnosis::of_run_without_error(has_succeeded, None));
        }
        answer.diagnoses.extend(diagnoses);
        Ok(())
    }

    fn is_asked_about(&self, case: &Case) -> bool {
        let folder = self.case_folder.as_ref();
        folder.is_none_or(|folder| folder.ends_with(&case.folder))
    }
}

/// For a case that has failed, the answer is that of its account.
fn diagnose_one(case: &Case) -> Vec<Diagnosis> {
    let mut diagnoses = diagnoses_of_account(case).unwrap_or_else(|| diagnose_each_command(case));
    if let Some(failure) = case.first_failure()
        && diagnoses.is_empty()
    {
        diagnoses.push(Diagnosis::of_run_without_error(
            has_successful_command(case),
            Some(failure.to_owned()),
        ));
    }
    diagnoses
}

/// Also those that were meant to fail.
fn diagnose_each_command(case: &Case) -> Vec<Diagnosis> {
    let diagnoses = diagnose_case(case, |_| true);
    if !diagnoses.is_empty() {
        return diagnoses;
    }
    // Old records have no facts.
    let commands = case.history.commands.iter();
    commands.flat_map(diagnose_error).collect()
}

fn has_cause(diagnoses: &[Diagnosis]) -> bool {
    diagnoses
        .iter()
        .any(|diagnosis| !diagnosis.causes().is_empty())
}

fn has_successful_command(case: &Case) -> bool {
    case.history
        .commands
        .iter()
        .any(KubeadmCommand::has_succeeded)
}
