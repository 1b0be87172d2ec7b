//! What `node/session.sh` records of a scenario. It holds private keys, so it is never stored.

use std::collections::BTreeMap;
use std::io::{self, Read};

use jiff::Timestamp;

/// By absolute path. That of a directory ends with a slash.
pub(super) type Files = BTreeMap<String, File>;

#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct File {
    pub(super) mode: u32,
    pub(super) user: u64,
    pub(super) group: u64,
    /// For a symbolic link, its target.
    pub(super) content: String,
}

#[derive(Clone, Default)]
pub(super) struct Record {
    /// When kubeadm ended, by the container's clock.
    pub(super) time: Timestamp,
    /// The exit code, `waits` or `timeout`; empty if kubeadm was not started.
    pub(super) exit: String,
    /// kubeadm's arguments and configuration file, as the shell has expanded them.
    pub(super) input: String,
    /// What containerd has logged.
    pub(super) runtime_log: String,
    pub(super) stdout: String,
    pub(super) stderr: String,
    /// The output of everything but kubeadm.
    pub(super) setup: String,
    pub(super) services: String,
    /// The API server's audit log.
    pub(super) requests: String,
    pub(super) before: Files,
    pub(super) after: Files,
}

impl Record {
    pub(super) fn from_archive(archive: &[u8]) -> io::Result<Self> {
        let mut record = Self::default();
        for entry in tar::Archive::new(archive).entries()? {
            let entry = entry?;
            let name = entry.path_bytes().into_owned();
            match name.as_slice() {
                b"./before" => record.before = read_files(entry)?,
                b"./after" => record.after = read_files(entry)?,
                b"./stdout" => record.stdout = read_text(entry)?,
                b"./stderr" => record.stderr = without_coverage_errors(&read_text(entry)?),
                b"./input" => record.input = read_text(entry)?,
                b"./runtime-log" => record.runtime_log = read_text(entry)?,
                b"./setup" => record.setup = read_text(entry)?,
                b"./services" => record.services = read_text(entry)?,
                b"./requests" => record.requests = read_text(entry)?,
                b"./exit" => {
                    record.time = Timestamp::from_second(entry.header().mtime()?.cast_signed())
                        .map_err(io::Error::other)?;
                    record.exit = read_text(entry)?;
                }
                _ => {}
            }
        }
        Ok(record)
    }
}

/// After `--rootfs`, a kubeadm that was built with `-cover` does not find the directory for its counters.
fn without_coverage_errors(stderr: &str) -> String {
    let lines = stderr.split_inclusive('\n');
    lines
        .filter(|line| !line.starts_with("error: coverage "))
        .collect()
}

fn read_files(archive: impl Read) -> io::Result<Files> {
    let mut files = Files::new();
    for entry in tar::Archive::new(archive).entries()? {
        let entry = entry?;
        let path = format!("/{}", entry.path()?.display());
        let link_target = entry
            .link_name()?
            .map(|target| target.display().to_string());
        let file = File {
            mode: entry.header().mode()?,
            user: entry.header().uid()?,
            group: entry.header().gid()?,
            content: link_target.map_or_else(|| read_text(entry), Ok)?,
        };
        files.insert(path, file);
    }
    Ok(files)
}

fn read_text(mut reader: impl Read) -> io::Result<String> {
    let mut bytes = Vec::new();
    reader.read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
