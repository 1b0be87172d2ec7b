//! Image layers, which are reproducible tar files with their digests, and archives of images in the format of `docker save`, which Docker,
//! Podman and containerd can load.

use std::collections::{BTreeSet, HashMap};
use std::fs::File;
use std::io::{self, BufWriter, Read, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tar::{Builder, EntryType, Header, HeaderMode};

use super::host;
use crate::engine::archive::header;
use crate::engine::label::Labels;

/// The permission bits of a mode, without the file type.
const PERMISSIONS: u32 = 0o7777;
/// The search path of programs in our images.
const PATH: &str = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// A finished layer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Layer {
    /// The file it is in.
    pub(crate) file: PathBuf,
    /// SHA-256 of the uncompressed tar, in hexadecimal.
    pub(crate) diff: String,
}

/// The format of a layer on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Packing {
    /// An uncompressed tar.
    Plain,
    /// Compressed with gzip, for blobs that stay compressed in a node's store.
    Gzip,
}

/// Writes a layer.
pub(crate) struct LayerWriter {
    tar: Builder<Sink>,
    path: PathBuf,
    dirs: BTreeSet<String>,
}

impl LayerWriter {
    /// Starts a layer in a new file.
    pub(crate) fn create(path: &Path, packing: Packing) -> io::Result<Self> {
        let file = BufWriter::with_capacity(1 << 20, File::create(path)?);
        let out = match packing {
            Packing::Plain => Out::Plain(file),
            Packing::Gzip => Out::Gzip(Box::new(GzEncoder::new(file, Compression::fast()))),
        };
        let mut tar = Builder::new(Sink {
            hash: Sha256::new(),
            out,
        });
        tar.mode(HeaderMode::Deterministic);
        Ok(Self {
            tar,
            path: path.to_owned(),
            dirs: BTreeSet::new(),
        })
    }

    /// Adds a folder and its missing parents. Do not use it for folders that have another mode in a lower layer.
    pub(crate) fn dir(&mut self, path: &str) -> io::Result<()> {
        for (end, _) in path.match_indices('/') {
            self.only_dir(&path[..end])?;
        }
        self.only_dir(path)
    }

    /// Adds a folder without its parents.
    pub(crate) fn only_dir(&mut self, path: &str) -> io::Result<()> {
        if self.dirs.insert(path.to_owned()) {
            self.tar.append_data(
                &mut header(EntryType::Directory, 0o755, 0),
                format!("{path}/"),
                io::empty(),
            )?;
        }
        Ok(())
    }

    /// Adds a file with these contents.
    pub(crate) fn bytes(&mut self, path: &str, mode: u32, bytes: &[u8]) -> io::Result<()> {
        self.tar.append_data(
            &mut header(EntryType::Regular, mode, bytes.len() as u64),
            path,
            bytes,
        )
    }

    /// Adds a copy of a local file.
    pub(crate) fn copy(&mut self, path: &str, mode: u32, from: &Path) -> io::Result<()> {
        let file = File::open(from)?;
        let size = file.metadata()?.len();
        self.tar.append_data(
            &mut header(EntryType::Regular, mode, size),
            path,
            file.take(size),
        )
    }

    /// Adds a symbolic link.
    pub(crate) fn link(&mut self, path: &str, to: &str) -> io::Result<()> {
        self.tar
            .append_link(&mut header(EntryType::Symlink, 0o777, 0), path, to)
    }

    /// Adds an entry of another archive under a new path.
    pub(crate) fn entry(
        &mut self,
        path: &Path,
        entry: &mut tar::Entry<'_, impl Read>,
    ) -> io::Result<()> {
        let mut header = entry.header().clone();
        match entry.link_name()? {
            Some(to) if header.entry_type().is_symlink() => {
                self.tar.append_link(&mut header, path, to)
            }
            _ => self.tar.append_data(&mut header, path, entry),
        }
    }

    /// Adds everything below a folder with owners, modes, times and hard links, sorted by name. The contents of folders in `hollow`
    /// are left out, and so are devices and sockets.
    pub(crate) fn tree(&mut self, root: &Path, hollow: &[&str]) -> io::Result<()> {
        let mut links = HashMap::new();
        self.below(root, Path::new(""), hollow, &mut links)
    }

    fn below(
        &mut self,
        root: &Path,
        at: &Path,
        hollow: &[&str],
        links: &mut HashMap<(u64, u64), PathBuf>,
    ) -> io::Result<()> {
        let mut names: Vec<_> = std::fs::read_dir(root.join(at))?
            .map(|e| Ok(e?.file_name()))
            .collect::<io::Result<_>>()?;
        names.sort();
        for name in names {
            let path = at.join(&name);
            let full = root.join(&path);
            let meta = full.symlink_metadata()?;
            let mut header = Header::new_gnu();
            header.set_metadata_in_mode(&meta, HeaderMode::Complete);
            header.set_mode(meta.mode() & PERMISSIONS);
            // owners by number only: the image has other users than this machine
            header.set_username("")?;
            header.set_groupname("")?;
            if meta.is_dir() {
                self.dirs.insert(path.to_string_lossy().into_owned());
                self.tar
                    .append_data(&mut header, path.join(""), io::empty())?;
                if !hollow.iter().any(|h| Path::new(h) == path) {
                    self.below(root, &path, hollow, links)?;
                }
            } else if meta.is_symlink() {
                header.set_size(0);
                self.tar
                    .append_link(&mut header, &path, std::fs::read_link(&full)?)?;
            } else if meta.is_file() {
                let id = (meta.dev(), meta.ino());
                if let Some(first) = links.get(&id).filter(|_| meta.nlink() > 1) {
                    header.set_entry_type(EntryType::Link);
                    header.set_size(0);
                    self.tar.append_link(&mut header, path, first)?;
                } else {
                    self.tar
                        .append_data(&mut header, &path, File::open(full)?.take(meta.len()))?;
                    links.insert(id, path);
                }
            }
        }
        Ok(())
    }

    /// Finishes the layer.
    pub(crate) fn finish(self) -> io::Result<Layer> {
        let sink = self.tar.into_inner()?;
        sink.out.finish()?;
        Ok(Layer {
            file: self.path,
            diff: format!("{:x}", sink.hash.finalize()),
        })
    }
}

struct Sink {
    hash: Sha256,
    out: Out,
}

enum Out {
    Plain(BufWriter<File>),
    Gzip(Box<GzEncoder<BufWriter<File>>>),
}

impl Out {
    fn finish(self) -> io::Result<()> {
        match self {
            Self::Plain(mut file) => file.flush(),
            Self::Gzip(gzip) => gzip.finish()?.flush(),
        }
    }
}

impl Write for Sink {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let n = match &mut self.out {
            Out::Plain(file) => file.write(bytes)?,
            Out::Gzip(gzip) => gzip.write(bytes)?,
        };
        self.hash.update(&bytes[..n]);
        Ok(n)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The configuration of an image.
#[derive(Clone, Debug, Default)]
pub(crate) struct Config {
    /// Creation time, RFC 3339.
    pub(crate) created: String,
    /// The entry point.
    pub(crate) entrypoint: Vec<String>,
    /// `NAME=value`, in addition to `PATH`.
    pub(crate) env: Vec<String>,
    /// Labels.
    pub(crate) labels: Labels,
    /// The signal that asks the first process to shut down.
    pub(crate) stop_signal: Option<String>,
}

impl Config {
    fn json(&self, layers: &[Layer]) -> Value {
        let env: Vec<&str> = std::iter::once(PATH)
            .chain(self.env.iter().map(String::as_str))
            .collect();
        json!({
            "architecture": host::arch(),
            "os": "linux",
            "created": self.created,
            "config": { "Env": env, "Labels": self.labels, "Entrypoint": self.entrypoint, "StopSignal": self.stop_signal },
            "rootfs": { "type": "layers", "diff_ids": layers.iter().map(|l| format!("sha256:{}", l.diff)).collect::<Vec<_>>() },
            "history": layers.iter().map(|_| json!({ "created": self.created, "created_by": "joinder" })).collect::<Vec<_>>(),
        })
    }
}

/// Writes an archive with one image; returns the image's id.
pub(crate) fn write_archive(
    path: &Path,
    name: &str,
    config: &Config,
    layers: &[Layer],
) -> io::Result<String> {
    let mut tar = Builder::new(BufWriter::with_capacity(1 << 20, File::create(path)?));
    let text = serde_json::to_vec(&config.json(layers))?;
    let id = format!("{:x}", Sha256::digest(&text));
    let mut paths = Vec::new();
    for layer in layers {
        let file = File::open(&layer.file)?;
        let inside = format!("{}/layer.tar", layer.diff);
        if !paths.contains(&inside) {
            tar.append_data(
                &mut header(EntryType::Regular, 0o644, file.metadata()?.len()),
                &inside,
                file,
            )?;
        }
        paths.push(inside);
    }
    let config_name = format!("{id}.json");
    tar.append_data(
        &mut header(EntryType::Regular, 0o644, text.len() as u64),
        &config_name,
        &text[..],
    )?;
    let manifest = serde_json::to_vec(
        &json!([{ "Config": config_name, "RepoTags": [name], "Layers": paths }]),
    )?;
    tar.append_data(
        &mut header(EntryType::Regular, 0o644, manifest.len() as u64),
        "manifest.json",
        &manifest[..],
    )?;
    tar.into_inner()?.flush()?;
    Ok(format!("sha256:{id}"))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn names(path: &Path) -> Vec<String> {
        let mut archive = tar::Archive::new(File::open(path).expect("there"));
        let entries = archive.entries().expect("a tar");
        entries
            .map(|e| {
                let e = e.expect("an entry");
                let link = e
                    .link_name()
                    .expect("readable")
                    .map(|l| format!(" -> {}", l.display()))
                    .unwrap_or_default();
                format!(
                    "{:?} {:o} {}{link}",
                    e.header().entry_type(),
                    e.header().mode().expect("a mode"),
                    e.path().expect("a path").display()
                )
            })
            .collect()
    }

    #[test]
    fn a_tree_keeps_modes_links_and_order_and_leaves_out_what_it_should() {
        use std::os::unix::fs::{PermissionsExt, symlink};
        let dir = tempfile::tempdir().expect("a folder");
        let root = dir.path().join("root");
        for d in ["etc", "proc/1", "usr/bin"] {
            std::fs::create_dir_all(root.join(d)).expect("made");
        }
        for (path, mode) in [
            ("usr/bin/b", 0o4755),
            ("etc/shadow", 0o640),
            ("proc/1/stat", 0o644),
        ] {
            std::fs::write(root.join(path), path).expect("written");
            std::fs::set_permissions(root.join(path), std::fs::Permissions::from_mode(mode))
                .expect("set");
        }
        std::fs::hard_link(root.join("usr/bin/b"), root.join("usr/bin/c")).expect("linked");
        symlink("usr/bin", root.join("bin")).expect("linked");
        let mut layer =
            LayerWriter::create(&dir.path().join("a.tar"), Packing::Plain).expect("created");
        layer.tree(&root, &["proc"]).expect("added");
        let layer = layer.finish().expect("finished");
        let want = [
            "Symlink 777 bin -> usr/bin",
            "Directory 755 etc/",
            "Regular 640 etc/shadow",
            "Directory 755 proc/",
            "Directory 755 usr/",
            "Directory 755 usr/bin/",
            "Regular 4755 usr/bin/b",
            "Link 4755 usr/bin/c -> usr/bin/b",
        ];
        assert_eq!(names(&layer.file), want);
        assert_eq!(
            layer.diff,
            crate::image::release::checksum::Kind::Sha256
                .of(&layer.file)
                .expect("read")
        );
    }

    #[test]
    fn the_same_contents_give_the_same_bytes_packed_or_not() {
        let dir = tempfile::tempdir().expect("a folder");
        let make = |name: &str, packing| {
            let mut layer = LayerWriter::create(&dir.path().join(name), packing).expect("created");
            layer.dir("kind/bin").expect("added");
            layer.dir("kind/images").expect("added");
            layer
                .bytes("kind/version", 0o644, b"v1.36.3\n")
                .expect("added");
            layer
                .link("kind/bin/kubeadm", "/usr/bin/kubeadm")
                .expect("added");
            layer.finish().expect("finished")
        };
        let (a, b, packed) = (
            make("a", Packing::Plain),
            make("b", Packing::Plain),
            make("c", Packing::Gzip),
        );
        assert_eq!(
            (&a.diff, std::fs::read(&a.file).expect("read")),
            (&b.diff, std::fs::read(&b.file).expect("read"))
        );
        assert_eq!(a.diff, packed.diff, "the digest is of the uncompressed tar");
        assert_eq!(
            std::fs::read(&packed.file).expect("read")[..2],
            [0x1f, 0x8b]
        );
        let want = [
            "Directory 755 kind/",
            "Directory 755 kind/bin/",
            "Directory 755 kind/images/",
            "Regular 644 kind/version",
        ];
        assert_eq!(names(&a.file)[..4], want);
    }

    fn read(path: &Path) -> BTreeMap<String, Vec<u8>> {
        let mut archive = tar::Archive::new(File::open(path).expect("there"));
        let entries = archive.entries().expect("a tar");
        entries
            .map(|e| {
                let mut e = e.expect("an entry");
                let mut bytes = Vec::new();
                e.read_to_end(&mut bytes).expect("read");
                (e.path().expect("a path").display().to_string(), bytes)
            })
            .collect()
    }

    #[test]
    fn an_archive_is_whole_and_its_digests_are_right() {
        let dir = tempfile::tempdir().expect("a folder");
        let layer = |name: &str| {
            let mut layer =
                LayerWriter::create(&dir.path().join(name), Packing::Plain).expect("created");
            layer.bytes(name, 0o755, name.as_bytes()).expect("added");
            layer.finish().expect("finished")
        };
        let layers = [layer("etcd"), layer("pause")];
        let config = Config {
            created: "2026-07-22T18:07:38Z".into(),
            entrypoint: vec!["/pause".into(), "-P".into()],
            env: Vec::new(),
            labels: Labels::from([("a".into(), "b".into())]),
            stop_signal: Some("SIGRTMIN+3".into()),
        };
        let (one, two) = (dir.path().join("one.tar"), dir.path().join("two.tar"));
        let id = write_archive(&one, "example.com/pause:3", &config, &layers).expect("written");
        write_archive(&two, "example.com/pause:3", &config, &layers).expect("written");
        assert_eq!(
            std::fs::read(&one).expect("read"),
            std::fs::read(&two).expect("read")
        );

        let files = read(&one);
        let manifest: Value = serde_json::from_slice(&files["manifest.json"]).expect("JSON");
        assert_eq!(manifest[0]["RepoTags"], json!(["example.com/pause:3"]));
        let config_file = &files[manifest[0]["Config"].as_str().expect("named")];
        assert_eq!(id, format!("sha256:{:x}", Sha256::digest(config_file)));
        let config: Value = serde_json::from_slice(config_file).expect("JSON");
        for (i, diff) in config["rootfs"]["diff_ids"]
            .as_array()
            .expect("listed")
            .iter()
            .enumerate()
        {
            let bytes = &files[manifest[0]["Layers"][i].as_str().expect("named")];
            assert_eq!(
                diff.as_str().expect("text"),
                format!("sha256:{:x}", Sha256::digest(bytes))
            );
        }
        assert_eq!(config["config"]["StopSignal"], "SIGRTMIN+3");
        assert_eq!(config["config"]["Entrypoint"], json!(["/pause", "-P"]));
    }
}
