//! Stores the results of a Job on the user's machine, each unit once.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use flate2::read::GzDecoder;
use tar::EntryType;

use super::delivery::Delivery;
use super::error::PodsError;
use joinder_model::ledger::file::LedgerWriter;
use joinder_run::runner::IN_PROGRESS_FOLDER;
use joinder_system::append_log::{AppendLog, LogCursor};

pub struct Inbox {
    folder: PathBuf,
    /// Has a line for each delivery that is stored completely.
    delivery_log: AppendLog,
    ledger: Option<LedgerWriter>,
    /// In the order of their arrival.
    pub(super) deliveries: Vec<Delivery>,
    stored_units: BTreeSet<String>,
}

impl Inbox {
    /// Opens the store for the results that a Job's pods deliver, and loads those that an earlier process has put into
    /// `folder`. Each delivery has files, which go into `folder`, and lines with test results, which are appended to
    /// the file `ledger`.
    ///
    /// # Errors
    /// If another joinder process has the inbox open, or a file cannot be used.
    pub(crate) fn open(
        folder: &Path,
        run_id: &str,
        ledger: Option<&Path>,
    ) -> Result<Self, PodsError> {
        let path = folder
            .join(IN_PROGRESS_FOLDER)
            .join(format!("received-{run_id}.jsonl"));
        let delivery_log = AppendLog::open_exclusively(&path)
            .map_err(PodsError::file(&path))?
            .ok_or_else(|| PodsError::InboxInUse(folder.to_owned()))?;

        let deliveries = read_delivery_log(&delivery_log).map_err(PodsError::file(&path))?;
        let stored_units = deliveries
            .iter()
            .map(|delivery| delivery.unit.clone())
            .collect();
        let ledger = match ledger {
            Some(path) => {
                Some(LedgerWriter::open_for_merging(path).map_err(PodsError::file(path))?)
            }
            None => None,
        };
        Ok(Self {
            folder: folder.to_owned(),
            delivery_log,
            ledger,
            deliveries,
            stored_units,
        })
    }

    /// Stores a delivery and the artifacts in its archive, and returns `true`. Returns `false`, and stores nothing, if
    /// the same unit of work has been delivered before.
    ///
    /// If the process is killed during this call, it is safe to store the same delivery again.
    pub(super) fn store(&mut self, delivery: &Delivery, archive: File) -> Result<bool, PodsError> {
        if self.stored_units.contains(&delivery.unit) {
            return Ok(false);
        }

        self.write(delivery, archive)
            .map_err(PodsError::file(&self.folder))?;
        self.stored_units.insert(delivery.unit.clone());
        self.deliveries.push(delivery.clone());
        Ok(true)
    }

    pub(super) fn stored_units_of_part(&self, part: usize) -> Vec<String> {
        let deliveries = self
            .deliveries
            .iter()
            .filter(|delivery| delivery.part == part);
        deliveries.map(|delivery| delivery.unit.clone()).collect()
    }

    /// Unpacks the delivery's artifacts, and appends its rounds to the ledger. The delivery is logged last, so that it
    /// only counts as stored once everything else is written.
    fn write(&mut self, delivery: &Delivery, archive: File) -> io::Result<()> {
        unpack_regular_files(archive, &self.folder)?;

        if let Some(ledger) = &mut self.ledger {
            for round in &delivery.rounds {
                ledger.append_once(round)?;
            }
        }

        self.delivery_log.append(&serde_json::to_string(delivery)?)
    }

    /// Removes the files that were only needed while the Job existed.
    pub(super) fn discard_progress(self) {
        // An error is ignored, because leftover files do no harm.
        let _ = fs::remove_dir_all(self.folder.join(IN_PROGRESS_FOLDER));
    }
}

/// Unpacks the regular files of a `.tar.gz` archive into `folder`. Other entries are skipped, because a link could
/// redirect later files out of the folder.
fn unpack_regular_files(archive: File, folder: &Path) -> io::Result<()> {
    let mut archive = tar::Archive::new(GzDecoder::new(archive));
    for entry in archive.entries()? {
        let mut entry = entry?;
        if entry.header().entry_type() == EntryType::Regular {
            entry.unpack_in(folder)?;
        }
    }
    Ok(())
}

/// Reads all deliveries from the log, which has one line of JSON for each.
fn read_delivery_log(log: &AppendLog) -> io::Result<Vec<Delivery>> {
    let lines = log.read_new_lines(&mut LogCursor::default())?;
    lines
        .iter()
        .map(|line| Ok(serde_json::from_slice(line)?))
        .collect()
}
