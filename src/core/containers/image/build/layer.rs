//! Image layers: reproducible tar files with their digests.

use std::collections::{BTreeSet, HashMap};
use std::ffi::OsString;
use std::fs::{self, File, Metadata};
use std::io::{self, BufWriter, Read, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::write::GzEncoder;
use sha2::{Digest, Sha256};
use tar::{Builder, EntryType, Header, HeaderMode};

use crate::engine::archive::{append_bytes, append_dir, append_symlink, fixed_header};
use crate::image::error::{ImageError, PathContext};
use crate::image::host::files::run_blocking;

/// For reading and writing layers and archives of them.
pub(super) const IO_BUFFER_BYTES: usize = 1 << 20;
/// The bits of a mode without the file type.
pub(super) const PERMISSION_BITS: u32 = 0o7777;

/// A finished layer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Layer {
    pub(super) file: PathBuf,
    /// SHA-256 of the uncompressed tar, in hexadecimal.
    pub(super) diff_id: String,
}

/// The format of a layer on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Packing {
    Plain,
    /// For blobs that stay compressed in a node's store.
    Gzip,
}

/// Creates an uncompressed layer at `path`, and lets `fill` add its contents, in a separate thread. An error begins
/// with `cannot ACTION PATH`.
pub(super) async fn write_layer_in_thread(
    action: &'static str,
    path: PathBuf,
    fill: impl FnOnce(&mut LayerWriter) -> io::Result<()> + Send + 'static,
) -> Result<Layer, ImageError> {
    run_blocking(move || {
        let mut layer = LayerWriter::create(&path, Packing::Plain).path_context(action, &path)?;
        fill(&mut layer).path_context(action, &path)?;
        layer.finish().path_context(action, &path)
    })
    .await
}

/// Writes the tar file of an image layer. Paths in a layer have no leading slash.
pub(super) struct LayerWriter {
    builder: Builder<HashingWriter>,
    path: PathBuf,
    added_dirs: BTreeSet<String>,
}

impl LayerWriter {
    /// Creates the tar file of an image layer at `path`. The uncompressed bytes are hashed as they are written, because
    /// an image's configuration names each layer by that digest.
    pub(super) fn create(path: &Path, packing: Packing) -> io::Result<Self> {
        let file = BufWriter::with_capacity(IO_BUFFER_BYTES, File::create(path)?);
        let output = match packing {
            Packing::Plain => Output::Plain(file),
            Packing::Gzip => Output::Gzip(Box::new(GzEncoder::new(file, Compression::fast()))),
        };

        let mut builder = Builder::new(HashingWriter {
            hasher: Sha256::new(),
            output,
        });
        builder.mode(HeaderMode::Deterministic);
        Ok(Self {
            builder,
            path: path.to_owned(),
            added_dirs: BTreeSet::new(),
        })
    }

    /// Adds a folder and all folders above it.
    ///
    /// They all get the default mode. Do not use this if one of them has another mode in a lower layer, because that
    /// mode would be overridden.
    pub(super) fn add_dir_with_parents(&mut self, path: &str) -> io::Result<()> {
        self.add_parent_dirs(path)?;
        self.add_dir(path)
    }

    /// Adds the folders above `path`, such as `usr` and `usr/bin` for `usr/bin/etcd`, with the default mode.
    pub(super) fn add_parent_dirs(&mut self, path: &str) -> io::Result<()> {
        for (slash_index, _slash) in path.match_indices('/') {
            self.add_dir(&path[..slash_index])?;
        }
        Ok(())
    }

    /// Adds a folder, unless the layer already has it.
    pub(super) fn add_dir(&mut self, path: &str) -> io::Result<()> {
        let is_new = self.added_dirs.insert(path.to_owned());
        if is_new {
            append_dir(&mut self.builder, path)?;
        }
        Ok(())
    }

    pub(super) fn add_file(&mut self, path: &str, mode: u32, bytes: &[u8]) -> io::Result<()> {
        append_bytes(&mut self.builder, path, mode, bytes)
    }

    /// Adds an executable copy of a local file.
    pub(super) fn add_program(&mut self, path: &str, source: &Path) -> io::Result<()> {
        let file = File::open(source)?;
        let size = file.metadata()?.len();
        let mut header = fixed_header(EntryType::Regular, 0o755, size);
        self.builder.append_data(&mut header, path, file.take(size))
    }

    pub(super) fn add_symlink(&mut self, path: &str, target: &str) -> io::Result<()> {
        append_symlink(&mut self.builder, path, target)
    }

    /// Copies an entry of another tar archive into this layer, under a new path.
    ///
    /// For a symbolic link, the target is passed on separately, because a long target does not fit into the copied
    /// header.
    pub(super) fn add_entry(
        &mut self,
        path: &Path,
        entry: &mut tar::Entry<'_, impl Read>,
    ) -> io::Result<()> {
        let mut header = entry.header().clone();
        match entry.link_name()? {
            Some(target) if header.entry_type().is_symlink() => {
                self.builder.append_link(&mut header, path, target)
            }
            _ => self.builder.append_data(&mut header, path, entry),
        }
    }

    /// Adds everything below the local folder `root`, sorted by name. Owners, modes, times and hard links are
    /// preserved.
    ///
    /// The folders in `emptied_dirs` are added without their contents. Devices and sockets are skipped.
    pub(super) fn add_tree(&mut self, root: &Path, emptied_dirs: &[&str]) -> io::Result<()> {
        let mut tree_walk = TreeWalk {
            layer: self,
            root,
            emptied_dirs,
            first_paths: HashMap::new(),
        };
        tree_walk.add_children(Path::new(""))
    }

    /// Like [`Self::add_tree`], with the contents of all folders.
    pub(super) fn add_whole_tree(&mut self, root: &Path) -> io::Result<()> {
        self.add_tree(root, &[])
    }

    pub(super) fn finish(self) -> io::Result<Layer> {
        let writer = self.builder.into_inner()?;
        writer.output.finish()?;
        Ok(Layer {
            file: self.path,
            diff_id: format!("{:x}", writer.hasher.finalize()),
        })
    }
}

/// Adds a local folder to a layer. Paths are relative to `root`.
struct TreeWalk<'a> {
    layer: &'a mut LayerWriter,
    root: &'a Path,
    emptied_dirs: &'a [&'a str],
    /// Where each file was added. Its further names become hard links to that path.
    first_paths: HashMap<FileId, PathBuf>,
}

#[derive(PartialEq, Eq, Hash)]
struct FileId {
    device: u64,
    inode: u64,
}

impl TreeWalk<'_> {
    /// Adds the folders, links and regular files in `dir`, which is relative to the root of the walk, sorted by name.
    /// Devices and sockets are skipped.
    fn add_children(&mut self, dir: &Path) -> io::Result<()> {
        for name in sorted_names(&self.root.join(dir))? {
            let path = dir.join(name);
            let metadata = self.root.join(&path).symlink_metadata()?;

            if metadata.is_dir() {
                self.add_dir(&path, &metadata)?;
            } else if metadata.is_symlink() {
                self.add_symlink(&path, &metadata)?;
            } else if metadata.is_file() {
                self.add_file(path, &metadata)?;
            }
        }
        Ok(())
    }

    /// Adds a folder and, unless it is one of the folders that stay empty, its contents.
    fn add_dir(&mut self, path: &Path, metadata: &Metadata) -> io::Result<()> {
        let mut header = header_from_metadata(metadata)?;
        let with_trailing_slash = path.join("");
        self.layer
            .added_dirs
            .insert(path.to_string_lossy().into_owned());
        self.layer
            .builder
            .append_data(&mut header, with_trailing_slash, io::empty())?;

        let is_emptied = self.emptied_dirs.iter().any(|dir| Path::new(dir) == path);
        if !is_emptied {
            self.add_children(path)?;
        }
        Ok(())
    }

    fn add_symlink(&mut self, path: &Path, metadata: &Metadata) -> io::Result<()> {
        let mut header = header_from_metadata(metadata)?;
        header.set_size(0);
        let target = fs::read_link(self.root.join(path))?;
        self.layer.builder.append_link(&mut header, path, target)
    }

    /// Adds a regular file. If the same file was added before under another name, it becomes a hard link.
    fn add_file(&mut self, path: PathBuf, metadata: &Metadata) -> io::Result<()> {
        let mut header = header_from_metadata(metadata)?;
        let id = FileId {
            device: metadata.dev(),
            inode: metadata.ino(),
        };

        let has_several_names = metadata.nlink() > 1;
        if has_several_names && let Some(first_path) = self.first_paths.get(&id) {
            header.set_entry_type(EntryType::Link);
            header.set_size(0);
            return self
                .layer
                .builder
                .append_link(&mut header, path, first_path);
        }

        let contents = File::open(self.root.join(&path))?.take(metadata.len());
        self.layer
            .builder
            .append_data(&mut header, &path, contents)?;
        self.first_paths.insert(id, path);
        Ok(())
    }
}

fn sorted_names(dir: &Path) -> io::Result<Vec<OsString>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(dir)? {
        names.push(entry?.file_name());
    }
    names.sort();
    Ok(names)
}

/// A tar header with a file's type, size, mode, owner and modification time.
fn header_from_metadata(metadata: &Metadata) -> io::Result<Header> {
    let mut header = Header::new_gnu();
    header.set_metadata_in_mode(metadata, HeaderMode::Complete);
    header.set_mode(metadata.mode() & PERMISSION_BITS);
    // Owners are stored by number only, because the image has other user names than this machine.
    header.set_username("")?;
    header.set_groupname("")?;
    Ok(header)
}

/// Hashes the bytes before they are compressed.
struct HashingWriter {
    hasher: Sha256,
    output: Output,
}

impl Write for HashingWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = match &mut self.output {
            Output::Plain(file) => file.write(bytes)?,
            Output::Gzip(encoder) => encoder.write(bytes)?,
        };
        self.hasher.update(&bytes[..written]);
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

enum Output {
    Plain(BufWriter<File>),
    Gzip(Box<GzEncoder<BufWriter<File>>>),
}

impl Output {
    fn finish(self) -> io::Result<()> {
        match self {
            Self::Plain(mut file) => file.flush(),
            Self::Gzip(encoder) => encoder.finish()?.flush(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;
    use crate::image::checksum::Algorithm;

    /// A line for each entry: type, mode, path, and the target of a link.
    fn describe_entries(layer: &Layer) -> Vec<String> {
        let mut archive = tar::Archive::new(File::open(&layer.file).unwrap());
        let mut lines = Vec::new();
        for entry in archive.entries().unwrap() {
            let entry = entry.unwrap();
            let kind = entry.header().entry_type();
            let mode = entry.header().mode().unwrap();
            let line = format!("{kind:?} {mode:o} {}", entry.path().unwrap().display());
            lines.push(match entry.link_name().unwrap() {
                Some(target) => format!("{line} -> {}", target.display()),
                None => line,
            });
        }
        lines
    }

    #[test]
    fn a_tree_keeps_modes_links_and_order_but_not_the_contents_of_emptied_folders() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().join("root");
        for path in ["etc", "proc/1", "usr/bin"] {
            fs::create_dir_all(root.join(path)).unwrap();
        }
        for (path, mode) in [
            ("usr/bin/b", 0o4755),
            ("etc/shadow", 0o640),
            ("proc/1/stat", 0o644),
        ] {
            fs::write(root.join(path), path).unwrap();
            fs::set_permissions(root.join(path), fs::Permissions::from_mode(mode)).unwrap();
        }
        fs::hard_link(root.join("usr/bin/b"), root.join("usr/bin/c")).unwrap();
        symlink("usr/bin", root.join("bin")).unwrap();

        let mut writer = LayerWriter::create(&dir.path().join("a.tar"), Packing::Plain).unwrap();
        writer.add_tree(&root, &["proc"]).unwrap();
        let layer = writer.finish().unwrap();

        let expected = [
            "Symlink 777 bin -> usr/bin",
            "Directory 755 etc/",
            "Regular 640 etc/shadow",
            "Directory 755 proc/",
            "Directory 755 usr/",
            "Directory 755 usr/bin/",
            "Regular 4755 usr/bin/b",
            "Link 4755 usr/bin/c -> usr/bin/b",
        ];
        assert_eq!(describe_entries(&layer), expected);
        assert_eq!(
            layer.diff_id,
            Algorithm::Sha256.hash_file(&layer.file).unwrap()
        );
    }

    fn write_example_layer(path: &Path, packing: Packing) -> Layer {
        let mut writer = LayerWriter::create(path, packing).unwrap();
        writer.add_dir_with_parents("kind/bin").unwrap();
        writer.add_dir_with_parents("kind/images").unwrap();
        writer
            .add_file("kind/version", 0o644, b"v1.36.3\n")
            .unwrap();
        writer
            .add_symlink("kind/bin/kubeadm", "/usr/bin/kubeadm")
            .unwrap();
        writer.finish().unwrap()
    }

    #[test]
    fn the_same_contents_give_the_same_digest_compressed_or_not() {
        let dir = tempfile::tempdir().unwrap();

        let first = write_example_layer(&dir.path().join("a"), Packing::Plain);
        let second = write_example_layer(&dir.path().join("b"), Packing::Plain);
        let compressed = write_example_layer(&dir.path().join("c"), Packing::Gzip);

        assert_eq!(first.diff_id, second.diff_id);
        assert_eq!(
            fs::read(&first.file).unwrap(),
            fs::read(&second.file).unwrap()
        );
        assert_eq!(
            first.diff_id, compressed.diff_id,
            "the digest is of the uncompressed tar"
        );
        assert_eq!(fs::read(&compressed.file).unwrap()[..2], [0x1f, 0x8b]);

        let expected = [
            "Directory 755 kind/",
            "Directory 755 kind/bin/",
            "Directory 755 kind/images/",
            "Regular 644 kind/version",
        ];
        assert_eq!(describe_entries(&first)[..4], expected);
    }
}
