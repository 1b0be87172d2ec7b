//! Packs files of this machine into an archive for a node, and unpacks a node's archive on this machine.

use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Component, Path, PathBuf};

use tar::{Builder, EntryType, Header};

use joinder_system::size::human_size;

/// The error for devices, FIFOs and sockets.
const NOT_FILE_OR_FOLDER: &str = "neither a file nor a directory";

/// The reason for skipping an entry that would be written through a link, which could lead anywhere.
const THROUGH_LINK: &str = "its name leads through a link";

/// The bits of a mode without setuid, setgid and the sticky bit.
const PERMISSION_BITS: u32 = 0o777;

/// An archive that unpacks below `/`. Modes and links are kept, and the owner is root.
#[derive(Debug)]
pub(super) struct Packed {
    pub(super) tar: Vec<u8>,
    /// What was left out, with the reason.
    pub(super) skipped: Vec<String>,
}

/// Packs a file or folder so that it unpacks to `dir/name`. `dir` is created, for root only.
pub(super) fn pack_into_new_dir(from: &Path, dir: &str, name: &str) -> io::Result<Packed> {
    let dir = dir.trim_start_matches('/');
    let mut tar = Builder::new(Vec::new());
    append_new_dir(&mut tar, dir, 0o700)?;
    append_tree(tar, from, dir, name)
}

/// Packs a file or folder so that it unpacks to `to`. The folders above it are created.
pub(super) fn pack_at(from: &Path, to: &Path) -> io::Result<Packed> {
    let to = to.to_string_lossy();
    let name = to.trim_matches('/');

    let mut tar = Builder::new(Vec::new());
    for (end, _) in name.match_indices('/') {
        append_new_dir(&mut tar, &name[..end], 0o755)?;
    }
    append_tree(tar, from, "", name)
}

fn append_new_dir(tar: &mut Builder<Vec<u8>>, dir: &str, mode: u32) -> io::Result<()> {
    let mut header = Header::new_gnu();
    header.set_entry_type(EntryType::Directory);
    header.set_mode(mode);
    header.set_size(0);
    tar.append_data(&mut header, format!("{dir}/"), io::empty())
}

/// Checks that a file or folder can be packed, and that its files have at most `max_bytes` in total.
pub(crate) fn check_can_pack(from: &Path, max_bytes: u64) -> io::Result<()> {
    let mut total_bytes = 0;
    let mut pending = vec![PendingEntry::top(from, "")?];
    while let Some(entry) = pending.pop() {
        if entry.metadata.is_dir() {
            pending.extend(list_children(&entry)?);
        } else if entry.metadata.is_file() {
            File::open(&entry.host_path)?;
            total_bytes += entry.metadata.len();
        }

        if total_bytes > max_bytes {
            let message = format!("it is larger than {}", human_size(max_bytes));
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, message));
        }
    }
    Ok(())
}

/// Packs a file or folder so that it unpacks to `dir/name`. `dir` itself is not changed.
pub(super) fn pack_into_existing_dir(from: &Path, dir: &str, name: &str) -> io::Result<Packed> {
    let tar = Builder::new(Vec::new());
    append_tree(tar, from, dir.trim_start_matches('/'), name)
}

/// Something on this machine that is still to be packed.
struct PendingEntry {
    host_path: PathBuf,
    /// Its path below the target folder.
    name: PathBuf,
    metadata: fs::Metadata,
}

impl PendingEntry {
    /// The file or folder at which packing begins. Unlike the entries below it, it is followed if it is a link.
    fn top(host_path: &Path, name: &str) -> io::Result<Self> {
        let metadata = fs::metadata(host_path)?;
        if !metadata.is_dir() && !metadata.is_file() {
            return Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                NOT_FILE_OR_FOLDER,
            ));
        }

        Ok(Self {
            host_path: host_path.to_owned(),
            name: PathBuf::from(name),
            metadata,
        })
    }

    fn header_without_contents(&self) -> Header {
        let size = 0;
        root_owned_header(&self.metadata, size)
    }
}

/// Appends the file or folder `from` to the archive as `dir/name`, with everything below it, and finishes the archive. Devices, FIFOs and
/// sockets below `from` are skipped, and listed in the result.
fn append_tree(
    mut tar: Builder<Vec<u8>>,
    from: &Path,
    dir: &str,
    name: &str,
) -> io::Result<Packed> {
    let mut skipped = Vec::new();
    let mut pending = vec![PendingEntry::top(from, name)?];
    while let Some(entry) = pending.pop() {
        let target = Path::new(dir).join(&entry.name);

        if entry.metadata.is_dir() {
            append_folder(&mut tar, &target, &entry)?;
            pending.extend(list_children(&entry)?);
        } else if entry.metadata.is_file() {
            append_file(&mut tar, &target, &entry.host_path)?;
        } else if entry.metadata.is_symlink() {
            append_symlink(&mut tar, &target, &entry)?;
        } else {
            skipped.push(format!("{}: {NOT_FILE_OR_FOLDER}", entry.name.display()));
        }
    }

    Ok(Packed {
        tar: tar.into_inner()?,
        skipped,
    })
}

/// The entries directly in a folder of this machine, each with the name that it gets in the archive. Links are not followed.
fn list_children(folder: &PendingEntry) -> io::Result<Vec<PendingEntry>> {
    let mut children = Vec::new();
    for child in fs::read_dir(&folder.host_path)? {
        let child = child?;
        children.push(PendingEntry {
            host_path: child.path(),
            name: folder.name.join(child.file_name()),
            metadata: child.metadata()?,
        });
    }
    Ok(children)
}

/// Appends a folder as `target`, without what is in it.
fn append_folder(
    tar: &mut Builder<Vec<u8>>,
    target: &Path,
    folder: &PendingEntry,
) -> io::Result<()> {
    let mut header = folder.header_without_contents();
    let with_final_slash = target.join("");
    tar.append_data(&mut header, with_final_slash, io::empty())
}

fn append_symlink(
    tar: &mut Builder<Vec<u8>>,
    target: &Path,
    link: &PendingEntry,
) -> io::Result<()> {
    let mut header = link.header_without_contents();
    let points_to = fs::read_link(&link.host_path)?;
    tar.append_link(&mut header, target, points_to)
}

/// Appends the regular file `host_path` as `target`. It is read into memory first, so that the size in the header is right even if the
/// file changes meanwhile.
fn append_file(tar: &mut Builder<Vec<u8>>, target: &Path, host_path: &Path) -> io::Result<()> {
    let file = File::open(host_path)?;
    let metadata = file.metadata()?;
    let mut contents = Vec::new();
    file.take(metadata.len()).read_to_end(&mut contents)?;

    let mut header = root_owned_header(&metadata, contents.len() as u64);
    tar.append_data(&mut header, target, &contents[..])
}

fn root_owned_header(metadata: &fs::Metadata, size: u64) -> Header {
    let mut header = Header::new_gnu();
    header.set_metadata(metadata);
    header.set_uid(0);
    header.set_gid(0);
    header.set_size(size);
    header
}

/// Unpacks a node's archive of one file or folder, which becomes `to`. Returns the entries that were skipped, each with the reason.
///
/// The names in the archive cannot be trusted, so nothing is written outside of `to`.
pub(super) fn unpack(tar: impl Read, to: &Path) -> io::Result<Vec<String>> {
    let mut unpacker = Unpacker {
        root: to,
        skipped: Vec::new(),
        symlinks: Vec::new(),
        folders: Vec::new(),
    };

    for entry in tar::Archive::new(tar).entries()? {
        unpacker.unpack_entry(entry?)?;
    }
    unpacker.finish()
}

struct Unpacker<'a> {
    root: &'a Path,
    skipped: Vec<String>,
    /// Created after all files, so that no file is written through a link.
    symlinks: Vec<PendingSymlink>,
    /// Get their modes last, so that read-only folders can be filled.
    folders: Vec<PendingFolder>,
}

/// Where and with which mode an entry of the archive is unpacked.
struct Placement {
    /// The entry's name in the archive.
    name: PathBuf,
    /// Its path below the root.
    relative_path: PathBuf,
    mode: u32,
}

struct PendingSymlink {
    /// Its name in the archive.
    name: PathBuf,
    /// Its path below the root.
    relative_path: PathBuf,
    target: PathBuf,
}

struct PendingFolder {
    path: PathBuf,
    mode: u32,
}

impl Unpacker<'_> {
    /// Writes one entry of an untrusted archive below the target folder, or records why it is skipped. Nothing is written through a
    /// symbolic link, which could lead anywhere.
    fn unpack_entry(&mut self, mut entry: tar::Entry<'_, impl Read>) -> io::Result<()> {
        let name = entry.path()?.into_owned();
        let Some(relative_path) = safe_path_below_top_folder(&name) else {
            self.skip(&name, "its name leads out of the directory");
            return Ok(());
        };
        if self.has_symlink_as_ancestor(&relative_path) {
            self.skip(&name, THROUGH_LINK);
            return Ok(());
        }

        let place = Placement {
            name,
            relative_path,
            mode: entry.header().mode()? & PERMISSION_BITS,
        };
        match entry.header().entry_type() {
            EntryType::Directory => self.create_folder(&place)?,
            // tar has three types for ordinary files
            EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse => {
                write_file(
                    &self.host_path(&place.relative_path),
                    place.mode,
                    &mut entry,
                )?;
            }
            // symbolic links are created last, so that no file is written through them
            EntryType::Symlink => self.postpone_symlink(place, entry.link_name()?.as_deref()),
            EntryType::Link => self.copy_hard_link(&place, entry.link_name()?.as_deref())?,
            _ => self.skip(&place.name, NOT_FILE_OR_FOLDER),
        }
        Ok(())
    }

    /// Creates a folder of the archive, unless a symbolic link is in its place. [`Self::finish`] sets its mode.
    fn create_folder(&mut self, place: &Placement) -> io::Result<()> {
        if self.is_symlink(&place.relative_path) {
            self.skip(&place.name, THROUGH_LINK);
            return Ok(());
        }

        let path = self.host_path(&place.relative_path);
        fs::create_dir_all(&path)?;
        self.folders.push(PendingFolder {
            path,
            mode: place.mode,
        });
        Ok(())
    }

    /// Unpacks a hard link as a copy of its `target`, which must be a file that was unpacked earlier.
    fn copy_hard_link(&mut self, place: &Placement, target: Option<&Path>) -> io::Result<()> {
        let Some(original) = target.and_then(|target| self.find_unpacked_file(target)) else {
            self.skip(&place.name, "a link to a file that is not in the directory");
            return Ok(());
        };

        let path = self.host_path(&place.relative_path);
        write_file(&path, place.mode, &mut File::open(original)?)
    }

    /// Keeps a symbolic link of the archive, to be created after all files. It is skipped unless its `target` is
    /// certain to be inside the unpacked folder.
    fn postpone_symlink(&mut self, place: Placement, target: Option<&Path>) {
        match target {
            Some(target) if link_stays_inside(&place.relative_path, target) => {
                self.symlinks.push(PendingSymlink {
                    name: place.name,
                    relative_path: place.relative_path,
                    target: target.to_owned(),
                });
            }
            _ => self.skip(&place.name, "a link that may lead out of the directory"),
        }
    }

    fn host_path(&self, relative: &Path) -> PathBuf {
        // joining an empty path would add a slash
        if relative.as_os_str().is_empty() {
            self.root.to_owned()
        } else {
            self.root.join(relative)
        }
    }

    /// Whether there is a symbolic link at this path below the root. The root itself does not count: the user has chosen it.
    fn is_symlink(&self, relative: &Path) -> bool {
        let is_root = relative.as_os_str().is_empty();
        !is_root && self.root.join(relative).is_symlink()
    }

    /// Whether one of the folders between the root and this path is a symbolic link.
    fn has_symlink_as_ancestor(&self, relative: &Path) -> bool {
        let mut folders = relative.ancestors().skip(1);
        folders.any(|folder| self.is_symlink(folder))
    }

    /// The path on this machine to which the archive's entry of this name was unpacked.
    ///
    /// Returns `None` if no regular file is there, or if the name could lead out of the target folder, by `..` or by a symbolic link.
    fn find_unpacked_file(&self, name: &Path) -> Option<PathBuf> {
        let relative_path = safe_path_below_top_folder(name)?;
        if self.has_symlink_as_ancestor(&relative_path) {
            return None;
        }

        let path = self.root.join(relative_path);
        match path.symlink_metadata() {
            Ok(metadata) if metadata.is_file() => Some(path),
            _ => None,
        }
    }

    fn skip(&mut self, name: &Path, reason: &str) {
        self.skipped.push(format!("{}: {reason}", name.display()));
    }

    /// Does what had to wait until all files were written. Returns the entries that were skipped.
    fn finish(mut self) -> io::Result<Vec<String>> {
        for link in std::mem::take(&mut self.symlinks) {
            self.create_symlink(link)?;
        }

        // inner folders come first, since the mode of an outer folder may deny access to them
        for folder in self.folders.into_iter().rev() {
            fs::set_permissions(folder.path, Permissions::from_mode(folder.mode))?;
        }
        Ok(self.skipped)
    }

    /// Creates a symbolic link of the archive. It is skipped if its path leads through another link, which could point
    /// anywhere.
    fn create_symlink(&mut self, link: PendingSymlink) -> io::Result<()> {
        if self.has_symlink_as_ancestor(&link.relative_path) {
            self.skip(&link.name, THROUGH_LINK);
            return Ok(());
        }

        let path = self.host_path(&link.relative_path);
        remove_file_or_link(&path)?;
        symlink(link.target, path)
    }
}

/// Writes a file and its missing parent folders. An existing file or link at `path` is replaced; the link is not followed.
fn write_file(path: &Path, mode: u32, contents: &mut impl Read) -> io::Result<()> {
    if let Some(parent) = path.parent()
        && !parent.as_os_str().is_empty()
    {
        fs::create_dir_all(parent)?;
    }
    remove_file_or_link(path)?;

    io::copy(contents, &mut File::create(path)?)?;
    fs::set_permissions(path, Permissions::from_mode(mode))
}

/// Makes room for a new file by removing the file or link at `path`. A device, FIFO or socket there is an error.
fn remove_file_or_link(path: &Path) -> io::Result<()> {
    let Ok(metadata) = path.symlink_metadata() else {
        // usually nothing is there; otherwise the caller's write fails and says why
        return Ok(());
    };

    if metadata.is_file() || metadata.is_symlink() {
        fs::remove_file(path)
    } else if metadata.is_dir() {
        // the caller's write fails and says why
        Ok(())
    } else {
        let message = format!("{} is no regular file", path.display());
        Err(io::Error::new(io::ErrorKind::AlreadyExists, message))
    }
}

/// The name of an archive's entry without its first component. Returns `None` if the name is absolute or contains `..`.
fn safe_path_below_top_folder(name: &Path) -> Option<PathBuf> {
    let mut parts = Vec::new();
    for component in name.components() {
        match component {
            Component::Normal(part) => parts.push(part),
            Component::CurDir => {}
            Component::ParentDir | Component::RootDir | Component::Prefix(_) => return None,
        }
    }
    Some(parts.into_iter().skip(1).collect())
}

/// Whether a symbolic link in the unpacked folder certainly points to something in that folder. `link` is its path
/// relative to the folder.
///
/// For the link `a/link`, the target `../b` stays inside, and `../../b` or `/b` does not. Neither does `b/../c`,
/// because `b` may itself be a link.
fn link_stays_inside(link: &Path, target: &Path) -> bool {
    // An empty path means that the link would replace the unpacked folder itself.
    let Some(parent) = link.parent() else {
        return false;
    };

    let link_depth = parent.components().count();
    let mut steps_up = 0;
    let mut has_passed_name = false;
    for component in target.components() {
        match component {
            Component::Normal(_) => has_passed_name = true,
            Component::CurDir => {}
            Component::ParentDir if has_passed_name => return false,
            Component::ParentDir => steps_up += 1,
            Component::RootDir | Component::Prefix(_) => return false,
        }
    }
    steps_up <= link_depth
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::FileTypeExt;
    use std::os::unix::net::UnixListener;

    use nix::sys::stat::Mode;
    use nix::unistd::mkfifo;

    use super::*;

    fn mode(path: &Path) -> u32 {
        fs::symlink_metadata(path)
            .expect("there")
            .permissions()
            .mode()
            & 0o777
    }

    fn builder() -> Builder<Vec<u8>> {
        Builder::new(Vec::new())
    }

    /// The archive as the engine returns it: without the folders above.
    fn strip_folders(tar: &[u8], count: usize) -> Vec<u8> {
        let mut stripped = builder();
        for entry in tar::Archive::new(tar).entries().expect("a tar") {
            let mut entry = entry.expect("an entry");
            let path: PathBuf = entry
                .path()
                .expect("a path")
                .components()
                .skip(count)
                .collect();
            if path.as_os_str().is_empty() {
                continue;
            }

            let mut header = entry.header().clone();
            let link_target = entry
                .link_name()
                .expect("read")
                .map(std::borrow::Cow::into_owned);
            let appended = match link_target {
                Some(target) => stripped.append_link(&mut header, path, target),
                None => stripped.append_data(&mut header, path, &mut entry),
            };
            appended.expect("added");
        }
        stripped.into_inner().expect("a tar")
    }

    /// Writes the names into the header itself: the crate refuses hostile ones.
    fn append_unchecked(
        tar: &mut Builder<Vec<u8>>,
        name: &str,
        kind: EntryType,
        link: Option<&str>,
    ) {
        let contents: &[u8] = if link.is_none() { b"evil" } else { b"" };
        let mut header = Header::new_gnu();
        header.set_entry_type(kind);
        header.set_mode(0o644);
        header.set_size(contents.len() as u64);

        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        if let Some(link) = link {
            header.as_old_mut().linkname[..link.len()].copy_from_slice(link.as_bytes());
        }
        header.set_cksum();
        tar.append(&header, contents).expect("added");
    }

    #[test]
    fn a_folder_comes_back_as_it_went() {
        let dir = tempfile::tempdir().expect("a folder");
        let from = dir.path().join("from");
        fs::create_dir_all(from.join("sub")).expect("made");
        fs::write(from.join("sub/run.sh"), "#!/bin/sh").expect("written");
        fs::set_permissions(from.join("sub/run.sh"), Permissions::from_mode(0o751)).expect("set");
        fs::set_permissions(from.join("sub"), Permissions::from_mode(0o555)).expect("set");
        symlink("sub/run.sh", from.join("link")).expect("linked");

        let packed = pack_into_new_dir(&from, "/kind/copy/x", "from").expect("packed");
        let to = dir.path().join("to");
        let skipped = unpack(&strip_folders(&packed.tar, 3)[..], &to).expect("unpacked");

        assert_eq!(skipped, [""; 0]);
        assert_eq!(
            fs::read_to_string(to.join("link")).expect("through the link"),
            "#!/bin/sh"
        );
        assert_eq!(mode(&to.join("sub/run.sh")), 0o751);
        assert_eq!(mode(&to.join("sub")), 0o555);
    }

    #[test]
    fn what_is_neither_a_file_nor_a_folder_is_not_read() {
        let dir = tempfile::tempdir().expect("a folder");
        fs::create_dir(dir.path().join("sub")).expect("made");
        fs::write(dir.path().join("sub/file"), "text").expect("written");
        let pipe = dir.path().join("sub/pipe");
        mkfifo(&pipe, Mode::S_IRWXU).expect("made");

        let packed = pack_into_new_dir(dir.path(), "/stage", "top").expect("packed");

        assert_eq!(
            packed.skipped,
            ["top/sub/pipe: neither a file nor a directory"]
        );
        let names: Vec<PathBuf> = tar::Archive::new(&packed.tar[..])
            .entries()
            .expect("a tar")
            .map(|entry| {
                entry
                    .expect("an entry")
                    .path()
                    .expect("a path")
                    .into_owned()
            })
            .collect();
        assert_eq!(
            names,
            ["stage", "stage/top", "stage/top/sub", "stage/top/sub/file"].map(PathBuf::from)
        );

        for special in [&*pipe, Path::new("/dev/null")] {
            let error = pack_into_new_dir(special, "/stage", "top").expect_err("no file");
            assert_eq!(error.to_string(), NOT_FILE_OR_FOLDER);
        }
    }

    #[test]
    fn a_file_is_read_as_far_as_it_is_long() {
        // a file in /proc has size 0 but contents: a header with a wrong size would break all later entries
        let packed =
            pack_into_new_dir(Path::new("/proc/self/status"), "/stage", "status").expect("packed");

        let sizes: Vec<u64> = tar::Archive::new(&packed.tar[..])
            .entries()
            .expect("a tar")
            .map(|entry| entry.expect("an entry").size())
            .collect();
        assert_eq!(sizes, [0, 0]);
    }

    #[test]
    fn what_is_neither_a_file_nor_a_link_is_not_replaced() {
        let dir = tempfile::tempdir().expect("a folder");
        let socket = dir.path().join("socket");
        let _listener = UnixListener::bind(&socket).expect("bound");

        for (kind, name, link, to) in [
            (EntryType::Regular, "top", None, &*socket),
            (EntryType::Symlink, "top/socket", Some("a"), dir.path()),
        ] {
            let mut tar = builder();
            append_unchecked(&mut tar, name, kind, link);

            let error = unpack(&tar.into_inner().expect("a tar")[..], to).expect_err("a socket");

            assert_eq!(
                error.to_string(),
                format!("{} is no regular file", socket.display())
            );
            let metadata = socket.symlink_metadata().expect("there");
            assert!(metadata.file_type().is_socket());
        }
    }

    #[test]
    fn nothing_is_written_outside_of_the_target() {
        let dir = tempfile::tempdir().expect("a folder");
        let outside = dir.path().join("outside");
        fs::write(&outside, "mine").expect("written");

        let mut tar = builder();
        for (name, kind, link) in [
            ("top/../../outside", EntryType::Regular, None),
            ("/outside", EntryType::Regular, None),
            ("top/up", EntryType::Symlink, Some("../outside")),
            ("top/root", EntryType::Symlink, Some("/etc")),
            ("top/hard", EntryType::Link, Some("../outside")),
            ("top/pipe", EntryType::Fifo, Some("")),
            ("top/there", EntryType::Symlink, Some("sub/fine")),
            ("top/there", EntryType::Regular, None),
            ("top/sub/fine", EntryType::Regular, None),
        ] {
            append_unchecked(&mut tar, name, kind, link);
        }

        let to = dir.path().join("to");
        fs::create_dir(&to).expect("made");
        symlink(&outside, to.join("there")).expect("linked");

        let skipped = unpack(&tar.into_inner().expect("a tar")[..], &to).expect("unpacked");

        assert_eq!(skipped.len(), 6, "{skipped:#?}");
        assert_eq!(fs::read_to_string(&outside).expect("there"), "mine");
        assert_eq!(
            fs::read_to_string(to.join("sub/fine")).expect("there"),
            "evil"
        );
        assert!(!to.join("up").exists() && !to.join("root").exists());
        assert!(!Path::new("/outside").exists());
    }

    /// Unpacks entries, each a name, a kind and the target of a link, and returns those that were skipped.
    fn unpack_entries(entries: &[(&str, EntryType, Option<&str>)], to: &Path) -> Vec<String> {
        let mut tar = builder();
        for &(name, kind, link) in entries {
            append_unchecked(&mut tar, name, kind, link);
        }
        unpack(&tar.into_inner().expect("a tar")[..], to).expect("unpacked")
    }

    #[test]
    fn a_chain_of_links_does_not_lead_out_of_the_target() {
        let dir = tempfile::tempdir().expect("a folder");
        let outside = dir.path().join("outside");
        fs::write(&outside, "mine").expect("written");
        let to = dir.path().join("to");
        fs::create_dir_all(to.join("sub")).expect("made");

        let skipped = unpack_entries(
            &[
                ("top/sub/up", EntryType::Symlink, Some("..")),
                ("top/sub/out", EntryType::Symlink, Some("up/..")),
                ("top/sub/up/out", EntryType::Symlink, Some("..")),
                ("top/out", EntryType::Symlink, Some("sub/up/..")),
            ],
            &to,
        );

        assert_eq!(
            skipped,
            [
                "top/sub/out: a link that may lead out of the directory",
                "top/out: a link that may lead out of the directory",
                "top/sub/up/out: its name leads through a link",
            ]
        );
        assert!(to.join("sub/up").is_symlink());
        assert!(!to.join("out/outside").exists() && !to.join("sub/out/outside").exists());
    }

    #[test]
    fn the_target_itself_does_not_become_a_link() {
        let dir = tempfile::tempdir().expect("a folder");
        let to = dir.path().join("to");

        let skipped = unpack_entries(&[("top", EntryType::Symlink, Some("outside"))], &to);

        assert_eq!(skipped, ["top: a link that may lead out of the directory"]);
        assert!(!to.is_symlink());
    }

    #[test]
    fn a_link_that_is_in_the_target_already_is_not_followed() {
        let dir = tempfile::tempdir().expect("a folder");
        let outside = dir.path().join("outside");
        fs::create_dir(&outside).expect("made");
        fs::write(outside.join("file"), "mine").expect("written");
        let mode_before = mode(&outside);
        let to = dir.path().join("to");
        fs::create_dir(&to).expect("made");
        symlink(&outside, to.join("link")).expect("linked");

        let skipped = unpack_entries(
            &[
                ("top/link", EntryType::Directory, Some("")),
                ("top/copy", EntryType::Link, Some("top/link/file")),
                ("top/link/file", EntryType::Regular, None),
                ("top/link/file", EntryType::Symlink, Some("other")),
            ],
            &to,
        );

        assert_eq!(skipped.len(), 4, "{skipped:#?}");
        assert_eq!(mode(&outside), mode_before);
        assert_eq!(fs::read(outside.join("file")).expect("there"), b"mine");
        assert!(!to.join("copy").exists());
    }
}
