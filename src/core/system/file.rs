//! Atomic writes, and safe opening of files.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Component, Path, PathBuf};

use nix::fcntl::OFlag;
use tempfile::NamedTempFile;

/// Turns `/a/../b/` into `/b`, without looking at any file.
pub fn resolve_parent_components(path: &Path) -> PathBuf {
    let mut resolved = PathBuf::new();
    for component in path.components() {
        if component == Component::ParentDir {
            resolved.pop();
        } else {
            resolved.push(component);
        }
    }
    resolved
}

/// Writes `bytes` to `path` with the given mode, through a temporary file in the same folder and a rename.
///
/// # Errors
/// File system errors, and if `path` is not accepted by [`check_replaceable`]. `path` is then unchanged.
pub fn write_atomic(path: &Path, bytes: &[u8], mode: u32) -> io::Result<()> {
    check_replaceable(path)?;
    let dir = match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        _ => Path::new("."),
    };
    fs::create_dir_all(dir)?;

    let mut temporary = NamedTempFile::new_in(dir)?;
    temporary.write_all(bytes)?;
    temporary
        .as_file()
        .set_permissions(Permissions::from_mode(mode))?;

    temporary.persist(path).map_err(|failure| failure.error)?;
    Ok(())
}

/// Opens a file for reading, and refuses anything but a regular file: reading a FIFO could block forever, and a device may never
/// end.
///
/// # Errors
/// If the path is not a regular file.
pub fn open_regular(path: &Path) -> io::Result<File> {
    // Without `O_NONBLOCK`, opening a FIFO would already wait for a writer.
    let file = OpenOptions::new()
        .read(true)
        .custom_flags(OFlag::O_NONBLOCK.bits())
        .open(path)?;
    if file.metadata()?.is_file() {
        Ok(file)
    } else {
        Err(not_regular_error(path))
    }
}

fn not_regular_error(path: &Path) -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidInput,
        format!("{} is no regular file", path.display()),
    )
}

/// Checks that `path` may be written: it is a regular file, a link to one, or does not exist yet. Anything else is refused, because
/// a rename would replace a device with a file, and opening a FIFO blocks until there is a reader.
///
/// # Errors
/// If the path is anything else.
pub fn check_replaceable(path: &Path) -> io::Result<()> {
    match fs::metadata(path) {
        Ok(metadata) if !metadata.is_file() => Err(not_regular_error(path)),
        Ok(_) => Ok(()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_with_the_mode_and_leaves_no_temporary_file() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("sub/config");

        write_atomic(&path, b"one", 0o600).expect("written");
        write_atomic(&path, b"two", 0o600).expect("written again");

        assert_eq!(fs::read(&path).expect("read"), b"two");
        let mode = fs::metadata(&path).expect("it exists").permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
        let entries = fs::read_dir(dir.path().join("sub")).expect("listed");
        assert_eq!(entries.count(), 1);
    }

    #[test]
    fn only_a_regular_file_is_read_and_a_fifo_does_not_block() {
        let dir = tempfile::tempdir().expect("a folder");
        let fifo = dir.path().join("fifo");
        let regular = dir.path().join("regular");
        nix::unistd::mkfifo(&fifo, nix::sys::stat::Mode::S_IRUSR).expect("made");
        fs::write(&regular, "one").expect("written");
        for path in [fifo.as_path(), dir.path(), Path::new("/dev/zero")] {
            let message = open_regular(path).expect_err("no file").to_string();
            assert_eq!(message, format!("{} is no regular file", path.display()));
        }
        assert_eq!(
            io::read_to_string(open_regular(&regular).expect("a file")).expect("read"),
            "one"
        );
    }

    #[test]
    fn only_a_regular_file_is_replaced() {
        use std::os::unix::fs::symlink;
        use std::os::unix::net::UnixListener;
        let dir = tempfile::tempdir().expect("a folder");
        let [socket, null, regular, link] =
            ["socket", "null", "regular", "link"].map(|name| dir.path().join(name));
        let _bound = UnixListener::bind(&socket).expect("bound");
        symlink("/dev/null", &null).expect("linked");
        for path in [&socket, &null] {
            let before = fs::symlink_metadata(path).expect("there").file_type();
            let message = write_atomic(path, b"one", 0o600)
                .expect_err("no file")
                .to_string();
            assert_eq!(message, format!("{} is no regular file", path.display()));
            assert_eq!(
                fs::symlink_metadata(path).expect("there").file_type(),
                before
            );
        }
        fs::write(&regular, "one").expect("written");
        symlink(&regular, &link).expect("linked");
        write_atomic(&link, b"two", 0o600).expect("a link to a regular file is accepted");
    }
}
