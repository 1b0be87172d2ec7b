//! Tar archives for [`super::Runtime::put`].

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use tar::{Builder, EntryType, Header};
use tokio_util::io::ReaderStream;

/// Size of the pieces in which files are read.
const CHUNK: usize = 256 << 10;
/// Files are padded to a multiple of this size.
const BLOCK: u64 = 512;

/// Builds a tar archive: files belong to root and have a fixed time; folders are created as needed.
pub struct Archive {
    sealed: Vec<Part>,
    tar: Builder<Vec<u8>>,
    dirs: BTreeSet<String>,
}

/// A finished archive. Large files, mainly joinder itself, stay on disk until they are sent: sending to many nodes in parallel must not
/// need many copies in memory.
pub struct Tar(Vec<Part>);

enum Part {
    Bytes(Bytes),
    /// The size of a file, which is already open so that it cannot be replaced.
    File(File, u64),
}

impl Default for Archive {
    fn default() -> Self {
        Self {
            sealed: Vec::new(),
            tar: Builder::new(Vec::new()),
            dirs: BTreeSet::new(),
        }
    }
}

impl Archive {
    /// Adds a file at an absolute path.
    ///
    /// # Errors
    /// If the path does not fit into a tar header.
    pub fn file(&mut self, path: &str, mode: u32, bytes: &[u8]) -> io::Result<()> {
        let path = self.parents(path)?;
        self.tar.append_data(
            &mut header(EntryType::Regular, mode, bytes.len() as u64),
            path,
            bytes,
        )
    }

    /// Adds a copy of a local file at an absolute path.
    ///
    /// # Errors
    /// If it cannot be opened, or the path does not fit into a tar header.
    pub fn copy(&mut self, path: &str, mode: u32, from: &Path) -> io::Result<()> {
        let named = |e: io::Error| io::Error::new(e.kind(), format!("{}: {e}", from.display()));
        let file = File::open(from).map_err(named)?;
        let size = file.metadata().map_err(named)?.len();
        let path = self.parents(path)?;
        self.tar.append_data(
            &mut header(EntryType::Regular, mode, size),
            path,
            io::empty(),
        )?;
        self.sealed
            .push(Part::Bytes(std::mem::take(self.tar.get_mut()).into()));
        self.sealed.push(Part::File(file, size));
        self.tar
            .get_mut()
            .extend((size..size.next_multiple_of(BLOCK)).map(|_| 0));
        Ok(())
    }

    /// Adds a symbolic link at an absolute path.
    ///
    /// # Errors
    /// If a path does not fit into a tar header.
    pub fn link(&mut self, path: &str, to: &str) -> io::Result<()> {
        let path = self.parents(path)?;
        self.tar
            .append_link(&mut header(EntryType::Symlink, 0o777, 0), path, to)
    }

    /// The finished archive.
    ///
    /// # Errors
    /// Does not fail in practice: it is written to memory.
    pub fn finish(self) -> io::Result<Tar> {
        let mut parts = self.sealed;
        parts.push(Part::Bytes(self.tar.into_inner()?.into()));
        Ok(Tar(parts))
    }

    /// Adds the parent folders, except those that every image has: an entry for `/etc` would reset its mode.
    fn parents(&mut self, path: &str) -> io::Result<String> {
        let path = path.trim_start_matches('/').to_owned();
        for (end, _) in path.match_indices('/') {
            let dir = &path[..end];
            if (dir.contains('/') || dir == "kind") && self.dirs.insert(dir.to_owned()) {
                self.tar.append_data(
                    &mut header(EntryType::Directory, 0o755, 0),
                    format!("{dir}/"),
                    io::empty(),
                )?;
            }
        }
        Ok(path)
    }
}

impl From<Vec<u8>> for Tar {
    fn from(tar: Vec<u8>) -> Self {
        Self(vec![Part::Bytes(tar.into())])
    }
}

impl Tar {
    /// An archive with only this file, see [`Archive::file`].
    ///
    /// # Errors
    /// If the path does not fit into a tar header.
    pub fn of_file(path: &str, mode: u32, bytes: &[u8]) -> io::Result<Self> {
        let mut archive = Archive::default();
        archive.file(path, mode, bytes)?;
        archive.finish()
    }

    /// The archive's bytes, piece by piece.
    pub fn stream(self) -> impl Stream<Item = io::Result<Bytes>> + Send {
        stream::iter(self.0).flat_map(|part| match part {
            Part::Bytes(bytes) => stream::iter([Ok(bytes)]).left_stream(),
            Part::File(file, size) => {
                use tokio::io::AsyncReadExt;
                ReaderStream::with_capacity(tokio::fs::File::from_std(file).take(size), CHUNK)
                    .right_stream()
            }
        })
    }

    /// All bytes of the archive.
    ///
    /// # Errors
    /// If a local file cannot be read.
    pub fn read(self) -> io::Result<Vec<u8>> {
        let mut whole = Vec::new();
        for part in self.0 {
            match part {
                Part::Bytes(bytes) => whole.extend(bytes),
                Part::File(file, size) => file.take(size).read_to_end(&mut whole).map(drop)?,
            }
        }
        Ok(whole)
    }
}

/// The header of an entry that belongs to root and has a fixed time.
pub(crate) fn header(kind: EntryType, mode: u32, size: u64) -> Header {
    let mut header = Header::new_gnu();
    header.set_entry_type(kind);
    header.set_mode(mode);
    header.set_size(size);
    header.set_uid(0);
    header.set_gid(0);
    // some programs treat 0 as "no time"
    header.set_mtime(1);
    header
}

/// The regular files of an archive, with their absolute paths.
pub fn files(tar: &[u8]) -> io::Result<Vec<(String, Vec<u8>)>> {
    let mut files = Vec::new();
    for entry in tar::Archive::new(tar).entries()? {
        let mut entry = entry?;
        if entry.header().entry_type().is_file() {
            let mut bytes = Vec::new();
            entry.read_to_end(&mut bytes)?;
            files.push((format!("/{}", entry.path()?.display()), bytes));
        }
    }
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_the_folders_it_needs_once_and_no_top_folder() {
        let mut archive = Archive::default();
        archive
            .file("/etc/cni/net.d/10-pods.conflist", 0o644, b"{}")
            .expect("added");
        archive
            .file("/etc/cni/net.d/20.conflist", 0o644, b"{}")
            .expect("added");
        archive.link("/kind/a", "/usr/bin/a").expect("added");
        let bytes = archive.finish().expect("finished").read().expect("read");
        let names: Vec<String> = tar::Archive::new(&bytes[..])
            .entries()
            .expect("a tar")
            .map(|e| {
                e.expect("an entry")
                    .path()
                    .expect("a path")
                    .display()
                    .to_string()
            })
            .collect();
        assert_eq!(
            names,
            [
                "etc/cni/",
                "etc/cni/net.d/",
                "etc/cni/net.d/10-pods.conflist",
                "etc/cni/net.d/20.conflist",
                "kind/",
                "kind/a"
            ]
        );
    }
    #[tokio::test]
    async fn a_file_of_this_machine_is_in_it_as_if_it_had_been_read_before() {
        let dir = tempfile::tempdir().expect("a folder");
        for size in [0, 1, 512, 700_000] {
            let from = dir.path().join("program");
            let bytes = vec![7; size];
            std::fs::write(&from, &bytes).expect("written");
            let copied = || {
                let mut archive = Archive::default();
                archive.file("/kind/a", 0o644, b"before").expect("added");
                archive.copy("/kind/program", 0o755, &from).expect("added");
                archive.file("/kind/b", 0o644, b"behind").expect("added");
                archive.finish().expect("finished")
            };
            let mut archive = Archive::default();
            archive.file("/kind/a", 0o644, b"before").expect("added");
            archive.file("/kind/program", 0o755, &bytes).expect("added");
            archive.file("/kind/b", 0o644, b"behind").expect("added");
            let whole = archive.finish().expect("finished").read().expect("read");

            assert!(copied().read().expect("read") == whole, "{size}");
            let pieces: Vec<Bytes> = copied()
                .stream()
                .map(|piece| piece.expect("a piece"))
                .collect()
                .await;
            assert!(pieces.concat() == whole, "{size}");
            assert!(pieces.iter().all(|piece| piece.len() <= CHUNK), "{size}");
        }
    }
}
