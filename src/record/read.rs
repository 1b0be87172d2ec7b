//! Reads a record, which may be incomplete, damaged, malicious, or from another version.

use std::io;
use std::path::{Component, Path, PathBuf};

use serde::Deserialize;
use thiserror::Error;

use super::json_lines::{Line, describe_error, read_line};
use crate::event::{Entry, Event, FORMAT, OLDEST_FORMAT};
use crate::sys::clock::Stamp;
use crate::sys::input;

/// Why the files could not be recreated. The first value is the file.
#[derive(Debug, Error)]
pub enum RebuildError {
    /// The events cannot be read.
    #[error("cannot read {path}: {1}; name the artifacts folder of a run (`joinder get runs` lists them)", path = .0.display())]
    Read(PathBuf, io::Error),
    /// The events have another version's format; with the version that wrote it, in brackets.
    #[error("{path} has format {1}, but this joinder reads formats {OLDEST_FORMAT} to {FORMAT}; use the version that wrote it{2}", path = .0.display())]
    Format(PathBuf, u32, String),
    /// The file contains no event; with the reason.
    #[error("{path} contains no readable event: {1}", path = .0.display())]
    Empty(PathBuf, String),
    /// The file contains no case.
    #[error("{path} contains no case that started, so there is nothing to show; any report page next to it is from another run", path = .0.display())]
    NoCase(PathBuf),
    /// Nothing in it failed.
    #[error("{path} contains no failed case, so there is nothing to report", path = .0.display())]
    NothingFailed(PathBuf),
    /// Something failed, as the exit code says, but the event that says what is missing.
    #[error("{path} is incomplete: the run ended with exit code {1}, but no failed case is recorded", path = .0.display())]
    NotWhole(PathBuf, u8),
    /// The readable events contain no failure, but they are incomplete.
    #[error("{path} contains no failed case, but is incomplete: {doubts}", path = .0.display(), doubts = .1.join("; "))]
    Doubtful(PathBuf, Vec<String>),
    /// A case's folder is outside the run's folder.
    #[error("{path} refers to the folder {1:?}, which is not part of this run: the file was changed, or is not joinder's", path = .0.display())]
    Folder(PathBuf, String),
    /// A file cannot be written.
    #[error("cannot write {path}: {1}", path = .0.display())]
    Write(PathBuf, io::Error),
}

#[derive(Deserialize)]
struct Head {
    format: u32,
    joinder: Option<String>,
}

/// Problems found while reading the events.
pub struct Doubts {
    pub(crate) last: Stamp,
    unknown: usize,
    damaged: usize,
    /// Which is the first damaged line, and what is wrong with it.
    first_damage: Option<String>,
    torn: bool,
    /// Missing sequence numbers.
    missing: usize,
    /// Events that are out of order.
    astray: usize,
}

impl Doubts {
    /// The problems as text, for a run that has ended or not.
    pub(crate) fn words(&self, ended: bool) -> Vec<String> {
        let Self {
            unknown,
            damaged,
            torn,
            missing,
            astray,
            ..
        } = *self;
        // skipped events also leave gaps in the numbers
        let missing = missing.saturating_sub(unknown + damaged);
        let count = |n: usize, one: &str, more: &str, what: &str| match n {
            0 => None,
            1 => Some(format!("1 event {one} {what}")),
            _ => Some(format!("{n} events {more} {what}")),
        };
        let words = [
            count(
                unknown,
                "is of a kind",
                "are of kinds",
                "that this version does not know; skipped",
            ),
            count(
                damaged,
                "is",
                "are",
                &format!(
                    "damaged; skipped ({})",
                    self.first_damage.as_deref().unwrap_or_default()
                ),
            ),
            count(missing, "is", "are", "missing; the report is incomplete"),
            count(
                astray,
                "is",
                "are",
                "repeated or out of order; the report may be wrong",
            ),
            torn.then(|| {
                "the last line is incomplete: the run was killed, or is still going".into()
            }),
            (!ended).then(|| "the run has no end: it was killed, or is still going".into()),
        ];
        words.into_iter().flatten().collect()
    }
}

/// Passes on each event of the run in `dir`, in order and without secrets, and returns problems with the events. None of them is trusted.
///
/// # Errors
/// If the events cannot be used.
pub fn events(dir: &Path, mut apply: impl FnMut(&Entry)) -> Result<Doubts, RebuildError> {
    unmasked_events(dir, |entry| apply(&entry.masked()))
}

/// The record in a run's folder. It may have been compressed since.
pub fn events_file(dir: &Path) -> PathBuf {
    let [plain, compressed] = ["events.jsonl", "events.jsonl.gz"].map(|name| dir.join(name));
    if !plain.exists() && compressed.exists() {
        compressed
    } else {
        plain
    }
}

/// The same with the secrets that joinder 0.2.0 has recorded. Not for output.
pub(crate) fn unmasked_events(
    dir: &Path,
    mut apply: impl FnMut(Entry),
) -> Result<Doubts, RebuildError> {
    let path = events_file(dir);
    let failed = |e| RebuildError::Read(path.clone(), e);
    let mut reader = input::open(&path).map_err(failed)?;
    let (mut unknown, mut damaged, mut missing, mut astray, mut torn) = (0, 0, 0_usize, 0, false);
    let (mut highest, mut last) = (0, None);
    let mut first_damage = None;
    let mut line_number = 0;
    while let Some(Line { bytes, is_complete }) = read_line(&mut reader).map_err(failed)? {
        line_number += 1;
        if last.is_none()
            && let Ok(head) = serde_json::from_slice::<Head>(&bytes)
            && !(OLDEST_FORMAT..=FORMAT).contains(&head.format)
        {
            return Err(RebuildError::Format(
                path,
                head.format,
                head.joinder
                    .map(|version| format!(" ({version})"))
                    .unwrap_or_default(),
            ));
        }
        match serde_json::from_slice::<Entry>(&bytes) {
            Ok(told) => {
                last = Some(told.at);
                if told.seq > highest {
                    missing = missing.saturating_add(
                        usize::try_from(told.seq - highest - 1).unwrap_or(usize::MAX),
                    );
                    highest = told.seq;
                } else {
                    astray += 1;
                }
                if let Event::CaseStarted { folder, .. } = &told.event
                    && !Path::new(folder)
                        .components()
                        .all(|part| matches!(part, Component::Normal(_)))
                {
                    return Err(RebuildError::Folder(path, folder.clone()));
                }
                apply(told);
            }
            Err(_) if bytes.trim_ascii().is_empty() => {}
            Err(e) if !is_complete && (last.is_some() || e.is_eof()) => torn = true,
            // serde's text for an unknown variant
            Err(e) if e.to_string().starts_with("unknown variant") => unknown += 1,
            Err(e) => {
                damaged += 1;
                first_damage.get_or_insert_with(|| {
                    format!("line {line_number}: {}", describe_error(&bytes, &e))
                });
            }
        }
    }

    let Some(last) = last else {
        let cause = match first_damage {
            Some(damage) => damage,
            None if unknown > 0 => "this version knows none of their kinds".to_owned(),
            None if torn => "its only line is incomplete".to_owned(),
            None => "it is empty".to_owned(),
        };
        return Err(RebuildError::Empty(path, cause));
    };
    Ok(Doubts {
        last,
        unknown,
        damaged,
        first_damage,
        torn,
        missing,
        astray,
    })
}
