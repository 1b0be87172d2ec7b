//! How a command that runs in a pod learns its part, and hands over its results.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use flate2::Compression;
use flate2::write::GzEncoder;

use super::delivery::Delivery;
use super::pod_folder::{FOLDER_VARIABLE, PodFolder, read_json, write_json};
use super::protocol::Assignment;
use joinder_system::append_log::{AppendLog, LogCursor};
use joinder_system::{env, lock};

#[derive(Debug)]
pub struct Outbox {
    folder: PodFolder,
    pub assignment: Assignment,
    progress: Mutex<SendProgress>,
}

#[derive(Debug, Default)]
struct SendProgress {
    delivery_count: usize,
    /// What is before it has been sent.
    ledger_cursor: LogCursor,
}

impl Outbox {
    /// Opens the outbox through which this process hands over its results, if it runs as the command of a pod.
    ///
    /// Returns `None` in any other process. The pod's supervisor sets the variable that tells the two cases apart.
    pub(crate) fn of_this_process() -> io::Result<Option<Self>> {
        match env::var(FOLDER_VARIABLE) {
            Some(folder) => Self::open(PodFolder(folder.into())),
            None => Ok(None),
        }
    }

    /// Opens the outbox in a pod's folder. Returns `None` if the pod has not received its assignment yet.
    pub(super) fn open(folder: PodFolder) -> io::Result<Option<Self>> {
        let Some(assignment) = read_json(&folder.assignment_file())? else {
            return Ok(None);
        };
        Ok(Some(Self {
            folder,
            assignment,
            progress: Mutex::default(),
        }))
    }

    /// Returns the folder to which a command in a pod must write its artifacts, whatever its `--artifacts` says.
    pub fn artifacts(&self) -> PathBuf {
        self.folder.artifacts()
    }

    /// Returns the ledger in which a command in a pod must record its rounds. Each delivery includes its new lines.
    pub fn ledger(&self) -> PathBuf {
        self.artifacts().join("rounds.jsonl")
    }

    /// Fills the pod's ledger, its file of test results, with those that the user's machine already has, so that the
    /// command skips that work. These lines count as sent, so they are not delivered again.
    pub fn continue_ledger(&self) -> io::Result<()> {
        if self.assignment.earlier_results.is_empty() {
            return Ok(());
        }

        let text = self.assignment.earlier_results.join("\n") + "\n";
        std::fs::create_dir_all(self.artifacts())?;
        std::fs::write(self.ledger(), &text)?;
        self.take_unsent_ledger_lines(&mut lock(&self.progress))?;
        Ok(())
    }

    /// Writes the result of a finished piece of work to the pod's folder, from where it is sent to the user's machine.
    ///
    /// `unit` is a unique name for that work. The result consists of the test results that were recorded since the last
    /// call, the `journal` lines of `joinder explore`, and the files and folders in `paths`, which must be below
    /// [`Self::artifacts`].
    pub fn send(&self, unit: &str, journal: Vec<String>, paths: &[PathBuf]) -> io::Result<()> {
        let mut progress = lock(&self.progress);
        let delivery = Delivery {
            unit: unit.to_owned(),
            part: self.assignment.part.index,
            rounds: self.take_unsent_ledger_lines(&mut progress)?,
            journal,
        };

        // The archive is written first, because the sending process reads it as soon as the delivery's file appears.
        self.pack(paths, &self.folder.archive_file(progress.delivery_count))?;
        write_json(
            &self.folder.delivery_file(progress.delivery_count),
            &delivery,
        )?;
        progress.delivery_count += 1;
        Ok(())
    }

    /// Returns the complete lines of the ledger (one for each test result) that were not sent yet, and marks them as
    /// sent.
    fn take_unsent_ledger_lines(&self, progress: &mut SendProgress) -> io::Result<Vec<String>> {
        if !self.ledger().exists() {
            return Ok(Vec::new());
        }
        let lines = AppendLog::open(&self.ledger())?.read_new_lines(&mut progress.ledger_cursor)?;

        // The lines name the pod's copies of the user's files. Without this prefix, they name the originals.
        let inputs_prefix = self.folder.inputs().display().to_string();
        Ok(lines
            .iter()
            .map(|line| String::from_utf8_lossy(line).replace(&inputs_prefix, ""))
            .collect())
    }

    /// Packs these files and folders into the new file `archive`, named by their paths below the artifacts folder.
    /// Paths that do not exist are skipped.
    fn pack(&self, paths: &[PathBuf], archive: &Path) -> io::Result<()> {
        let mut builder =
            tar::Builder::new(GzEncoder::new(File::create(archive)?, Compression::fast()));
        builder.follow_symlinks(false);
        // The inbox only unpacks regular entries, so a file with holes must not become a sparse entry.
        builder.sparse(false);

        for path in paths {
            let name = path
                .strip_prefix(self.artifacts())
                .map_err(io::Error::other)?;
            if path.is_dir() {
                builder.append_dir_all(name, path)?;
            } else if path.is_file() {
                builder.append_path_with_name(path, name)?;
            }
        }
        builder.into_inner()?.finish().map(drop)
    }
}
