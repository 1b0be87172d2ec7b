//! Tar archives, in which files travel into and out of containers.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read, Write};
use std::path::Path;

use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use tar::{Builder, EntryType, Header};
use tokio::io::AsyncReadExt;
use tokio_util::io::ReaderStream;

const READ_CHUNK_BYTES: usize = 256 << 10;
/// Files are padded to a multiple of this size.
const TAR_BLOCK_BYTES: u64 = 512;

/// Builds a tar archive: files belong to root and have a fixed time; folders are created as needed.
///
/// Paths in the archive are absolute. Adding an entry fails if its path does not fit into a tar header.
pub struct TarBuilder {
    finished_segments: Vec<Segment>,
    /// The bytes after the last finished segment.
    builder: Builder<Vec<u8>>,
    added_dirs: BTreeSet<String>,
}

/// A finished archive. Large files, mainly joinder itself, stay on disk until they are sent: sending to many nodes in parallel must not
/// need many copies in memory.
pub struct Tar {
    segments: Vec<Segment>,
}

enum Segment {
    Bytes(Bytes),
    /// The file is already open, so that it cannot be replaced.
    File {
        file: File,
        size: u64,
    },
}

impl Default for TarBuilder {
    fn default() -> Self {
        Self {
            finished_segments: Vec::new(),
            builder: Builder::new(Vec::new()),
            added_dirs: BTreeSet::new(),
        }
    }
}

impl TarBuilder {
    pub fn add_file(&mut self, path: &str, mode: u32, bytes: &[u8]) -> io::Result<()> {
        let path = path.trim_start_matches('/');
        self.add_parent_dirs(path)?;
        append_bytes(&mut self.builder, path, mode, bytes)
    }

    /// Adds the file `source` of this machine as `path`. The file is opened now, but only read when the archive is sent, so that it
    /// is not held in memory.
    pub fn add_local_file(&mut self, path: &str, mode: u32, source: &Path) -> io::Result<()> {
        let (file, size) =
            open_with_size(source).map_err(|error| error_with_path(&error, source))?;

        let relative_path = path.trim_start_matches('/');
        self.add_parent_dirs(relative_path)?;

        // Only the header is written now. It has the file's real size, although no content is passed yet.
        let mut header = fixed_header(EntryType::Regular, mode, size);
        self.builder
            .append_data(&mut header, relative_path, io::empty())?;

        // The archive is a list of segments, each in memory or on disk. The open file follows its header in that list.
        self.finish_segment();
        self.finished_segments.push(Segment::File { file, size });
        // The tar builder has seen no content, so it has not padded the file to a full block.
        self.pad_to_full_block(size);
        Ok(())
    }

    /// Moves the bytes that were built so far into a segment of their own.
    fn finish_segment(&mut self) {
        let bytes = std::mem::take(self.builder.get_mut());
        self.finished_segments.push(Segment::Bytes(bytes.into()));
    }

    /// Appends the zeros with which tar fills the last block of a file of this size.
    fn pad_to_full_block(&mut self, file_size: u64) {
        for _ in file_size..file_size.next_multiple_of(TAR_BLOCK_BYTES) {
            self.builder.get_mut().push(0);
        }
    }

    /// Adds a folder, and the folders above it that are still missing.
    pub fn add_dir(&mut self, path: &str) -> io::Result<()> {
        let dir = path.trim_matches('/');
        let is_top_level = !dir.contains('/');
        if is_top_level {
            return append_dir(&mut self.builder, dir);
        }

        self.add_parent_dirs(dir)?;
        self.add_dir_if_missing(dir)
    }

    pub fn add_symlink(&mut self, path: &str, target: &str) -> io::Result<()> {
        let path = path.trim_start_matches('/');
        self.add_parent_dirs(path)?;
        append_symlink(&mut self.builder, path, target)
    }

    /// Ends the archive and returns it. This does not fail in practice, because it only writes to memory.
    pub fn finish(self) -> io::Result<Tar> {
        let mut segments = self.finished_segments;
        segments.push(Segment::Bytes(self.builder.into_inner()?.into()));
        Ok(Tar { segments })
    }

    /// Adds an entry for each folder above the relative `path`, unless the archive already has one. Top-level folders
    /// other than `/kind` and `/kinder` are skipped.
    fn add_parent_dirs(&mut self, path: &str) -> io::Result<()> {
        for (end, _) in path.match_indices('/') {
            let dir = &path[..end];
            let is_top_level = !dir.contains('/');
            // An entry for a standard folder such as `/etc` would reset its mode. The other two may not exist yet, and
            // Docker 29.7.0 does not create them.
            if is_top_level && !matches!(dir, "kind" | "kinder") {
                continue;
            }
            self.add_dir_if_missing(dir)?;
        }
        Ok(())
    }

    fn add_dir_if_missing(&mut self, dir: &str) -> io::Result<()> {
        let is_missing = self.added_dirs.insert(dir.to_owned());
        if is_missing {
            append_dir(&mut self.builder, dir)?;
        }
        Ok(())
    }
}

impl From<Vec<u8>> for Tar {
    fn from(bytes: Vec<u8>) -> Self {
        Self {
            segments: vec![Segment::Bytes(bytes.into())],
        }
    }
}

impl Tar {
    pub fn with_single_file(path: &str, mode: u32, bytes: &[u8]) -> io::Result<Self> {
        let mut archive = TarBuilder::default();
        archive.add_file(path, mode, bytes)?;
        archive.finish()
    }

    /// The bytes of the archive in chunks. Local files are read as the stream advances.
    pub fn into_stream(self) -> impl Stream<Item = io::Result<Bytes>> + Send {
        stream::iter(self.segments).flat_map(|segment| match segment {
            Segment::Bytes(bytes) => stream::iter([Ok(bytes)]).left_stream(),
            Segment::File { file, size } => {
                let reader = tokio::fs::File::from_std(file).take(size);
                ReaderStream::with_capacity(reader, READ_CHUNK_BYTES).right_stream()
            }
        })
    }

    /// The whole archive in memory. Fails if one of its local files cannot be read.
    pub fn into_bytes(self) -> io::Result<Vec<u8>> {
        let mut archive = Vec::new();
        for segment in self.segments {
            match segment {
                Segment::Bytes(bytes) => archive.extend_from_slice(&bytes),
                Segment::File { file, size } => {
                    file.take(size).read_to_end(&mut archive)?;
                }
            }
        }
        Ok(archive)
    }
}

/// The header of an entry that belongs to root and has a fixed time.
pub(crate) fn fixed_header(kind: EntryType, mode: u32, size: u64) -> Header {
    let mut header = Header::new_gnu();
    header.set_entry_type(kind);
    header.set_mode(mode);
    header.set_size(size);
    header.set_uid(0);
    header.set_gid(0);
    // Some programs treat 0 as "no time".
    header.set_mtime(1);
    header
}

pub(crate) fn append_bytes(
    builder: &mut Builder<impl Write>,
    path: &str,
    mode: u32,
    bytes: &[u8],
) -> io::Result<()> {
    let mut header = fixed_header(EntryType::Regular, mode, bytes.len() as u64);
    builder.append_data(&mut header, path, bytes)
}

pub(crate) fn append_dir(builder: &mut Builder<impl Write>, path: &str) -> io::Result<()> {
    let mut header = fixed_header(EntryType::Directory, 0o755, 0);
    builder.append_data(&mut header, format!("{path}/"), io::empty())
}

pub(crate) fn append_symlink(
    builder: &mut Builder<impl Write>,
    path: &str,
    target: &str,
) -> io::Result<()> {
    let mut header = fixed_header(EntryType::Symlink, 0o777, 0);
    builder.append_link(&mut header, path, target)
}

fn open_with_size(path: &Path) -> io::Result<(File, u64)> {
    let file = File::open(path)?;
    let size = file.metadata()?.len();
    Ok((file, size))
}

pub(crate) fn error_with_path(error: &io::Error, path: &Path) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

/// The absolute paths and the contents of an archive's regular files.
pub fn read_files(tar: &[u8]) -> io::Result<Vec<(String, Vec<u8>)>> {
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

/// Returns the contents of the first regular file in an archive that is expected to hold exactly one.
pub fn read_single_file(tar: &[u8]) -> io::Result<Vec<u8>> {
    match read_files(tar)?.into_iter().next() {
        Some((_path, bytes)) => Ok(bytes),
        None => Err(io::Error::new(
            io::ErrorKind::NotFound,
            "the archive contains no file",
        )),
    }
}

#[cfg(test)]
pub(crate) fn entry_paths(tar: &[u8]) -> Vec<String> {
    let mut paths = Vec::new();
    for entry in tar::Archive::new(tar).entries().expect("a tar") {
        let entry = entry.expect("an entry");
        paths.push(entry.path().expect("a path").display().to_string());
    }
    paths
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parent_folders_are_added_once_except_top_folders() {
        let mut archive = TarBuilder::default();
        archive
            .add_file("/etc/cni/net.d/10-pods.conflist", 0o644, b"{}")
            .unwrap();
        archive
            .add_file("/etc/cni/net.d/20.conflist", 0o644, b"{}")
            .unwrap();
        archive.add_symlink("/kind/a", "/usr/bin/a").unwrap();
        archive.add_file("/kinder/patches/b", 0o644, b"").unwrap();

        let bytes = archive.finish().unwrap().into_bytes().unwrap();

        assert_eq!(
            entry_paths(&bytes),
            [
                "etc/cni/",
                "etc/cni/net.d/",
                "etc/cni/net.d/10-pods.conflist",
                "etc/cni/net.d/20.conflist",
                "kind/",
                "kind/a",
                "kinder/",
                "kinder/patches/",
                "kinder/patches/b"
            ]
        );
    }

    /// An archive with two small files, and between them whatever `add_entry` adds.
    fn archive_around(add_entry: impl FnOnce(&mut TarBuilder) -> io::Result<()>) -> Tar {
        let mut archive = TarBuilder::default();
        archive.add_file("/kind/a", 0o644, b"before").unwrap();
        add_entry(&mut archive).unwrap();
        archive.add_file("/kind/b", 0o644, b"after").unwrap();
        archive.finish().unwrap()
    }

    #[tokio::test]
    async fn a_local_file_gives_the_same_archive_as_its_bytes() {
        let dir = tempfile::tempdir().unwrap();
        let source = dir.path().join("program");

        for size in [0, 1, 512, 700_000] {
            let bytes = vec![7; size];
            std::fs::write(&source, &bytes).unwrap();
            let in_memory =
                archive_around(|archive| archive.add_file("/kind/program", 0o755, &bytes));
            let expected = in_memory.into_bytes().unwrap();

            let to_read =
                archive_around(|archive| archive.add_local_file("/kind/program", 0o755, &source));
            assert!(to_read.into_bytes().unwrap() == expected, "{size}");

            let to_stream =
                archive_around(|archive| archive.add_local_file("/kind/program", 0o755, &source));
            let chunks: Vec<Bytes> = to_stream.into_stream().map(Result::unwrap).collect().await;
            assert!(chunks.concat() == expected, "{size}");
            assert!(
                chunks.iter().all(|chunk| chunk.len() <= READ_CHUNK_BYTES),
                "{size}"
            );
        }
    }
}
