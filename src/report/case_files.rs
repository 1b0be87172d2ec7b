//! The files that are written next to events.jsonl.

use std::io;
use std::path::{Path, PathBuf};

use super::ci::junit;
use super::{html, trace};
use crate::state::{Case, State};
use crate::sys::clock::Stamp;

/// A file's path below the run's folder, and its content.
pub(super) type Drawn = (PathBuf, io::Result<Vec<u8>>);

/// The files of a case that has just ended or was interrupted.
pub(super) fn of_case(run: &State, case: &Case, now: Stamp) -> Vec<Drawn> {
    let mut files = vec![(
        Path::new(&case.folder).join(junit::FILE),
        junit::xml(case, now),
    )];
    files.extend(pages(run, case));
    files
}

/// The files about the whole run. The last case's page is written again, because the exit code is now known.
pub(super) fn of_run(run: &State) -> Vec<Drawn> {
    let mut files: Vec<Drawn> = run
        .cases()
        .last()
        .into_iter()
        .flat_map(|case| pages(run, case))
        .collect();
    if run.cases().any(|case| case.of > 1) {
        files.push((html::INDEX.into(), html::index(run)));
    }
    files
}

fn pages(run: &State, case: &Case) -> [Drawn; 2] {
    let folder = Path::new(&case.folder);
    [
        (folder.join(html::FILE), html::page(run, case)),
        (folder.join(trace::FILE), trace::json(run, case)),
    ]
}
