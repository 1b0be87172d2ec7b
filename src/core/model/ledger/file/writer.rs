//! Appends rounds to a ledger.

use std::collections::HashSet;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;

use super::{LedgerEntry, PlannedCases, RunPart};
use crate::state::{Case, RunState};
use crate::text::Account;
use joinder_system::append_log::AppendLog;
use joinder_system::file::check_replaceable;
use joinder_system::input;

/// How much of an existing file is read to decide whether it is a ledger.
const MAX_INSPECTED_BYTES: u64 = 1 << 20;

/// A ledger that a run appends to.
pub struct LedgerWriter {
    log: AppendLog,
    /// The lines that [`Self::append_once`] leaves out.
    known_lines: HashSet<String>,
    pub schedule: LedgerSchedule,
}

/// What the lines of a run say about its other rounds, so that a merge notices if the run ends early.
#[derive(Clone, Debug, Default)]
pub enum LedgerSchedule {
    #[default]
    Unknown,
    /// This is one of several runs whose ledgers are merged.
    Part(RunPart),
    Whole {
        cases: Arc<PlannedCases>,
        /// `--until-fail` alone has only an upper limit.
        requires_all_rounds: bool,
    },
}

impl LedgerWriter {
    /// Opens a ledger to append rounds to it, and creates it if it is missing. An existing file that appending would
    /// damage is refused.
    pub fn open(path: &Path) -> io::Result<Self> {
        // For the files that joinder reads, `-` means standard input.
        if path == Path::new("-") {
            return Err(io::Error::other(
                "--ledger takes a file that runs append to; name one",
            ));
        }
        // This refuses anything but a regular file. Opening a FIFO, for example, could block.
        check_replaceable(path)?;

        let log = AppendLog::open(path)?;
        if !input::is_plain_utf8(&File::open(path)?)? {
            return Err(io::Error::other(
                "rounds cannot be appended to a compressed or UTF-16 file; name a new file, and merge both",
            ));
        }
        if !may_be_ledger(path)? {
            return Err(io::Error::other(
                "it exists, and is not a results file; name one, or a new file",
            ));
        }
        Ok(Self {
            log,
            known_lines: HashSet::new(),
            schedule: LedgerSchedule::Unknown,
        })
    }

    /// For rounds of other machines, which may arrive twice.
    pub fn open_for_merging(path: &Path) -> io::Result<Self> {
        let mut ledger = Self::open(path)?;
        let content = std::fs::read(path)?;
        ledger.known_lines = String::from_utf8_lossy(&content)
            .lines()
            .map(str::to_owned)
            .collect();
        Ok(ledger)
    }

    pub fn append_once(&mut self, line: &str) -> io::Result<()> {
        if self.known_lines.insert(line.to_owned()) {
            self.log.append(line)?;
        }
        Ok(())
    }

    /// Appends a case that has ended, unless a signal stopped it. With an `artifacts_error`, it does not count as passed.
    pub fn append(
        &mut self,
        run: &RunState,
        case: &Case,
        account: Option<Account>,
        artifacts_error: Option<&str>,
    ) -> io::Result<()> {
        let Some(mut round) = LedgerEntry::from_case(run, case) else {
            return self.append_stopped_run();
        };
        round.account = account.map(Box::new);
        match &self.schedule {
            LedgerSchedule::Unknown => {}
            LedgerSchedule::Part(part) => round.part = Some(part.clone()),
            LedgerSchedule::Whole {
                cases,
                requires_all_rounds,
            } => {
                cases.record_in(&mut round, case.index);
                round.planned_rounds =
                    (*requires_all_rounds && case.rounds > 1).then_some(case.rounds);
            }
        }
        if let Some(error) = artifacts_error {
            round.note_incomplete_artifacts(case, error);
        }
        self.log.append(&serde_json::to_string(&round)?)
    }

    fn append_stopped_run(&mut self) -> io::Result<()> {
        if let LedgerSchedule::Whole { cases, .. } = &self.schedule
            && let Some(run) = cases.describe_stopped_run()
        {
            self.log.append(&serde_json::to_string(&run)?)?;
        }
        Ok(())
    }
}

/// Guesses from its beginning whether a file is a ledger, so that no other file is appended to by mistake.
fn may_be_ledger(path: &Path) -> io::Result<bool> {
    let mut bytes = Vec::new();
    input::open(path)?
        .take(MAX_INSPECTED_BYTES)
        .read_to_end(&mut bytes)?;
    let text = String::from_utf8_lossy(&bytes);
    // Each line of a ledger begins with this key. It may be anywhere, because the first line may be damaged.
    if text.contains(r#""format""#) {
        return Ok(true);
    }

    // An empty file is fine too. So is one in which a crash has left only NUL bytes or a first few bytes, such as
    // `{"for`.
    let content = text.trim_matches(['\0', '\n', '\r', ' ']);
    let start_of_every_ledger = r#"{"format""#;
    Ok(start_of_every_ledger.starts_with(content))
}
