//! The diagnoses of a run, from its events.

use std::path::{Path, PathBuf};

use crate::cause::{Clues, Diagnosis, Finding, diagnose};
use crate::cli::stderr;
use crate::event::Event;
use crate::record::{RecordError, events_file, read_events};
use crate::state::RunState;

/// The folder of the run that `path` names, by that folder or by its events file.
pub(super) fn find_run_folder(path: &Path) -> Option<PathBuf> {
    let folder = if path.is_dir() { path } else { path.parent()? };
    let events = events_file(folder);

    (events.is_file() && (path.is_dir() || events == path)).then(|| folder.to_owned())
}

/// One diagnosis for each kubeadm command that has failed, or one that says that none has.
pub(super) fn diagnose_run(folder: &Path) -> Result<Vec<Diagnosis>, RecordError> {
    let mut run = RunState::default();
    let mut errors = Vec::new();
    let mut succeeded = false;

    let warnings = read_events(folder, |entry| {
        run.apply(entry);
        if let Event::KubeadmFinished {
            node,
            exit_code,
            error,
            ..
        } = &entry.event
        {
            succeeded |= *exit_code == Some(0);
            errors.extend(error.as_ref().map(|error| (node.clone(), error.clone())));
        }
    })?;
    stderr::warn_each(&warnings.messages(run.finished.is_some()));

    let failures = run.cases().flat_map(|case| &case.kubeadm_failures);
    let mut diagnoses: Vec<Diagnosis> = failures.map(|failure| failure.diagnosis.clone()).collect();

    // Older versions of joinder have collected no facts.
    if diagnoses.is_empty() {
        diagnoses.extend(
            errors
                .iter()
                .map(|(node, error)| diagnose(&Clues::from_error(node, error))),
        );
    }

    if diagnoses.is_empty() {
        diagnoses.push(Diagnosis {
            node: None,
            finding: Finding::NoFailure {
                succeeded,
                harmless: Vec::new(),
            },
        });
    }
    Ok(diagnoses)
}
