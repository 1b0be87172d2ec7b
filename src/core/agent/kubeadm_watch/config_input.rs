//! Reads the `--config` of a watched kubeadm without taking it away from kubeadm.

use std::io::{self, PipeReader, PipeWriter, Write};
use std::os::fd::AsRawFd;
use std::path::Path;
use std::{fs, process, thread};

use super::report::{KubeadmCommand, config_copy_path};
use joinder_system::file::write_atomic;

#[derive(Default)]
pub(super) struct ConfigInput {
    /// `None` if the command has no such file, or if it cannot be read, which kubeadm will report.
    contents: Option<Vec<u8>>,
    /// Takes the place of a pipe that has been read. A file would hide that a pipe cannot be read twice.
    replay: Option<(PipeReader, PipeWriter)>,
}

impl ConfigInput {
    pub(super) fn read(command: &KubeadmCommand) -> io::Result<Self> {
        let args = command.args();
        let is_needed = args.changes_cluster() || args.checks_kernel();
        let Some(path) = args.flag("config").filter(|_| is_needed) else {
            return Ok(Self::default());
        };

        let contents = fs::read(path).ok();
        let is_used_up = contents.is_some() && !Path::new(path).is_file();
        Ok(Self {
            contents,
            replay: is_used_up.then(io::pipe).transpose()?,
        })
    }

    pub(super) fn contents(&self) -> &[u8] {
        self.contents.as_deref().unwrap_or_default()
    }

    /// The flag that overrides the caller's, if that has led to a pipe.
    pub(super) fn replay_flag(&self) -> Option<String> {
        let (reader, _) = self.replay.as_ref()?;
        Some(format!(
            "--config=/proc/{}/fd/{}",
            process::id(),
            reader.as_raw_fd()
        ))
    }

    /// Returns the pipe, which must stay open until kubeadm has ended.
    pub(super) fn hand_to_kubeadm(self, pid: u32) -> Option<PipeReader> {
        let contents = self.contents?;
        // Without a copy, the inspection is inconclusive.
        let _ = write_atomic(Path::new(&config_copy_path(pid)), &contents, 0o600);

        let (reader, mut writer) = self.replay?;
        thread::spawn(move || writer.write_all(&contents));
        Some(reader)
    }
}
