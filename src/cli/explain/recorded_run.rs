//! The diagnoses of a run, from its events.

use std::path::{Path, PathBuf};

use crate::cause::{Clues, Diagnosis, Finding, diagnose};
use crate::cli::stderr;
use crate::event::Event;
use crate::record::{RecordError, events_file, read_events};
use crate::state::RunState;

/// Returns the folder of a recorded run if `path` is that folder or the events file in it, and otherwise `None`.
pub(super) fn find_run_folder(path: &Path) -> Option<PathBuf> {
    let folder = if path.is_dir() { path } else { path.parent()? };
    let events = events_file(folder);

    let names_folder_or_events = path.is_dir() || events == path;
    (names_folder_or_events && events.is_file()).then(|| folder.to_owned())
}

/// Reads the events of the run in `folder`, and returns a diagnosis for each kubeadm command that has failed. If no
/// command has failed, returns a single diagnosis that says so.
pub(super) fn diagnose_run(folder: &Path) -> Result<Vec<Diagnosis>, RecordError> {
    let mut run = RunState::default();
    let mut kubeadm_errors = Vec::new();
    let mut has_any_command_succeeded = false;

    let warnings = read_events(folder, |entry| {
        run.apply(entry);
        if let Event::KubeadmFinished {
            node,
            exit_code,
            error,
            ..
        } = &entry.event
        {
            has_any_command_succeeded |= *exit_code == Some(0);
            if let Some(error) = error {
                kubeadm_errors.push((node.clone(), error.clone()));
            }
        }
    })?;
    stderr::warn_each(&warnings.messages(run.finished.is_some()));

    let failures = run.cases().flat_map(|case| &case.kubeadm_failures);
    let mut diagnoses: Vec<Diagnosis> = failures.map(|failure| failure.diagnosis.clone()).collect();

    // Records from older versions of joinder contain no diagnoses, so kubeadm's error messages are diagnosed instead.
    if diagnoses.is_empty() {
        diagnoses.extend(
            kubeadm_errors
                .iter()
                .map(|(node, error)| diagnose(&Clues::from_error(node, error))),
        );
    }

    if diagnoses.is_empty() {
        diagnoses.push(Diagnosis {
            node: None,
            finding: Finding::NoFailure {
                succeeded: has_any_command_succeeded,
                harmless: Vec::new(),
            },
        });
    }
    Ok(diagnoses)
}
