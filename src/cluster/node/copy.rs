//! Copies files into a node and out of it, to any path. The engine's archives do not include what is mounted inside (`/tmp`, `/run`),
//! so files are staged in a folder that the archives include. For a container that has neither an agent nor a shell, only the archives
//! are used.

use std::io::{self, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::boot::{Node, NodeError, Result};
use super::pack::{pack, pack_below, unpack};
use super::path;
use crate::engine::{Fault, Runtime};
use crate::event::Role;
use crate::sys::random;

/// Timeout for moving files inside a node.
const LIMIT: Duration = Duration::from_mins(10);

/// Moves what was staged to its target, by the rules of `docker cp`: into an existing folder; otherwise the path is the new name, and
/// its parent folder must exist.
const PLACE: &str = r#"set -eu
stage=$1 name=$2 to=$3
trap 'rm -rf -- "$stage"' EXIT
if [ ! -d "$to" ]; then
  case $to in */) [ -d "$stage/$name" ] || { echo "there is no folder $to"; exit 1; };; esac
  parent=$(dirname -- "$to")
  [ -d "$parent" ] || { echo "there is no folder $parent"; exit 1; }
fi
cp -RP --preserve=mode,timestamps,links -- "$stage/$name" "$to" 2>&1"#;

/// Prints the path under which the engine's archives include a file or folder; stages what they cannot include.
const FETCH: &str = r#"set -eu
from=$1 stage=$2
[ -e "$from" ] || { echo "there is no $from"; exit 1; }
[ -f "$from" ] || [ -d "$from" ] || { echo "$from is neither a file nor a folder"; exit 1; }
real=$(readlink -f -- "$from")
case $(stat -f -c %T -- "$real") in
tmpfs | ramfs | proc | sysfs | cgroup*)
  mkdir -p -m 700 -- "$stage"
  cp -RP --preserve=mode,timestamps,links -- "$real" "$stage/" 2>&1 || { rm -rf -- "$stage"; exit 1; }
  echo "$stage/$(basename -- "$real")" ;;
*) echo "$real" ;;
esac"#;

impl Node {
    /// Copies a file or folder of this machine to an absolute path; modes are kept, the owner is root. It goes into an existing folder;
    /// otherwise the path is its new name, and the parent folder must exist. Returns what was left out, with the reason.
    ///
    /// # Errors
    /// [`NodeError::Here`] if it cannot be read or is neither a file nor a folder, [`NodeError::Agent`] with the problem in the node.
    pub async fn copy_in(&self, from: &Path, to: &str) -> Result<Vec<String>> {
        let told = |source| NodeError::Here {
            file: from.display().to_string(),
            source,
        };
        let whole = from.canonicalize().map_err(told)?;
        let name = file_name(from)
            .or_else(|| file_name(&whole))
            .unwrap_or_else(|| "files".into());
        let stage = self.stage()?;
        let (tar, left_out) = {
            let (stage, name) = (stage.clone(), name.clone());
            aside(move || pack(&whole, &stage, &name))
                .await
                .map_err(told)?
        };
        self.runtime.put(&self.name, tar.into()).await?;
        self.script(PLACE, &[&stage, &name, to], LIMIT).await?;
        Ok(left_out)
    }

    /// Copies a file or folder of the node to a path of this machine, by the same rules. If the path is a link, it is followed.
    /// Returns what was left out, with the reason.
    ///
    /// # Errors
    /// [`NodeError::Agent`] if it does not exist or is neither a file nor a folder, [`NodeError::Here`] if it cannot be written.
    pub async fn copy_out(&self, from: &str, to: &Path) -> Result<Vec<String>> {
        let stage = self.stage()?;
        let seen = match self.role {
            // a container without a shell, in which nothing is mounted over the files
            Role::Etcd => from.to_owned(),
            Role::ControlPlane | Role::Worker => self.script(FETCH, &[from, &stage], LIMIT).await?,
        };
        let seen = seen.trim_end_matches('\n');
        let copied = copy_staged(self.runtime.as_ref(), &self.name, seen, from, to).await;
        if seen.starts_with(&stage) {
            self.script("rm -rf -- \"$1\"", &[&stage], LIMIT).await?;
        }
        copied
    }

    /// A new folder for staging.
    fn stage(&self) -> Result<String> {
        let word = random::word(8).map_err(|source| NodeError::Files {
            node: self.name.clone(),
            source,
        })?;
        Ok(format!("{}/{word}", path::COPY))
    }
}

/// Runs file operations on another thread, so that timeouts and signals keep working.
async fn aside<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(work)
        .await
        .map_err(io::Error::other)?
}

fn file_name(path: &Path) -> Option<String> {
    path.file_name()
        .map(|name| name.to_string_lossy().into_owned())
}

/// The target path for a copy of `from`.
fn target(from: &str, to: &Path) -> std::io::Result<PathBuf> {
    let missing = |what: &Path| {
        std::io::Error::new(
            std::io::ErrorKind::NotFound,
            format!("there is no folder {} here", what.display()),
        )
    };
    let name = file_name(Path::new(from)).unwrap_or_else(|| "root".into());
    if to.is_dir() {
        return Ok(to.join(name));
    }
    if to.as_os_str().as_encoded_bytes().ends_with(b"/") {
        // unlike `docker cp`, creates a folder that the user names with a final slash: a run must not fail for that
        std::fs::create_dir_all(to)?;
        return Ok(to.join(name));
    }
    match to.parent().filter(|parent| !parent.as_os_str().is_empty()) {
        Some(parent) if !parent.is_dir() => Err(missing(parent)),
        _ => Ok(to.to_owned()),
    }
}

/// Copies a file or folder of this machine to a path of a container, by the rules of `docker cp`. Returns what was left out, with the
/// reason.
///
/// # Errors
/// [`NodeError::Here`] if it cannot be read, or if the target folder does not exist.
pub async fn copy_into_container(
    runtime: &dyn Runtime,
    container: &str,
    from: &Path,
    to: &str,
) -> Result<Vec<String>> {
    let told = |source| NodeError::Here {
        file: from.display().to_string(),
        source,
    };
    let whole = from.canonicalize().map_err(told)?;
    let path = format!("/{}", to.trim_matches('/'));
    let path = path.trim_end_matches('/');
    let (dir, name) = if is_folder(runtime, container, path).await? {
        (
            path.to_owned(),
            file_name(from)
                .or_else(|| file_name(&whole))
                .unwrap_or_else(|| "files".into()),
        )
    } else {
        let (dir, name) = path.rsplit_once('/').unwrap_or(("", path));
        let missing = if to.ends_with('/') && !whole.is_dir() {
            path
        } else {
            dir
        };
        if missing == path || !is_folder(runtime, container, dir).await? {
            let source = io::Error::new(
                io::ErrorKind::NotFound,
                format!("there is no folder {missing}"),
            );
            return Err(NodeError::Here {
                file: container.to_owned(),
                source,
            });
        }
        (dir.to_owned(), name.to_owned())
    };
    let (tar, left_out) = aside(move || pack_below(&whole, &dir, &name))
        .await
        .map_err(told)?;
    runtime.put(container, tar.into()).await?;
    Ok(left_out)
}

/// Copies a file or folder of a container, running or not, to a path of this machine. Returns what was left out, with the reason.
///
/// # Errors
/// [`NodeError::Engine`] if it does not exist, [`NodeError::Here`] if it cannot be written.
pub async fn copy_from_container(
    runtime: &dyn Runtime,
    container: &str,
    from: &str,
    to: &Path,
) -> Result<Vec<String>> {
    copy_staged(runtime, container, from, from, to).await
}

/// The same for a copy of `from` that is at `stage`.
async fn copy_staged(
    runtime: &dyn Runtime,
    container: &str,
    stage: &str,
    from: &str,
    to: &Path,
) -> Result<Vec<String>> {
    let told = |source| NodeError::Here {
        file: to.display().to_string(),
        source,
    };
    let target = target(from, to).map_err(told)?;
    let mut tar = tempfile::tempfile().map_err(told)?;
    runtime.get(container, stage, &mut tar).await?;
    tar.seek(SeekFrom::Start(0)).map_err(told)?;
    aside(move || unpack(tar, &target)).await.map_err(told)
}

/// Is the path a folder, or a link to one? The engine returns `PATH/.` only for folders.
async fn is_folder(runtime: &dyn Runtime, container: &str, path: &str) -> Result<bool> {
    let mut first = First(false);
    match runtime
        .get(container, &format!("{path}/."), &mut first)
        .await
    {
        Ok(()) => Ok(true),
        Err(_) if first.0 => Ok(true),
        // the engine's "not a directory" has no `Fault` of its own
        Err(e) if e.is(Fault::NotFound) || e.is(Fault::Other) => Ok(false),
        Err(e) => Err(e.into()),
    }
}

/// Notes that there are bytes, then stops the transfer.
struct First(bool);

impl Write for First {
    fn write(&mut self, _: &[u8]) -> io::Result<usize> {
        self.0 = true;
        Err(io::Error::other("that is enough"))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::process::{Command, Output};

    use super::*;
    use crate::engine::ContainerSpec;
    use crate::engine::fake::FakeEngine;
    use crate::engine::label::Labels;

    fn sh(script: &str, args: &[&Path]) -> Output {
        Command::new("sh")
            .args(["-c", script, "joinder"])
            .args(args)
            .output()
            .expect("sh")
    }

    /// Stages a file or folder of this name and copies it to `to`; returns the error message, if any.
    fn place(dir: &Path, name: &str, to: &str) -> Option<String> {
        let stage = dir.join("stage");
        fs::create_dir_all(if name == "folder" {
            stage.join("folder/sub")
        } else {
            stage.clone()
        })
        .expect("made");
        fs::write(
            if name == "folder" {
                stage.join("folder/sub/a")
            } else {
                stage.join(name)
            },
            "new",
        )
        .expect("written");
        let output = sh(PLACE, &[&stage, Path::new(name), &dir.join(to)]);
        assert!(!stage.exists(), "nothing stays staged");
        (!output.status.success()).then(|| {
            String::from_utf8_lossy(&output.stdout).replace(&dir.display().to_string(), "")
        })
    }

    #[test]
    fn files_are_placed_as_docker_cp_places_them() {
        let dir = tempfile::tempdir().expect("a folder");
        let dir = dir.path();
        fs::create_dir(dir.join("there")).expect("made");
        for (name, to, result) in [
            ("file", "there", "there/file"),
            ("file", "there/", "there/file"),
            ("file", "there/other", "there/other"),
            ("folder", "there", "there/folder/sub/a"),
            ("folder", "there", "there/folder/sub/a"),
            ("folder", "new", "new/sub/a"),
            ("folder", "newer/", "newer/sub/a"),
        ] {
            assert_eq!(place(dir, name, to), None, "{name} to {to}");
            assert_eq!(fs::read_to_string(dir.join(result)).expect(result), "new");
        }
        assert_eq!(
            place(dir, "file", "no/such/file").as_deref(),
            Some("there is no folder /no/such\n")
        );
        assert_eq!(
            place(dir, "file", "no/").as_deref(),
            Some("there is no folder /no/\n")
        );
        let refused = place(dir, "folder", "there/file").expect("a file is no folder");
        assert!(refused.contains("cannot overwrite"), "{refused}");
    }

    #[test]
    fn what_the_engine_cannot_see_is_staged() {
        let dir = tempfile::tempdir().expect("a folder");
        let stage = dir.path().join("stage");
        let output = sh(FETCH, &[Path::new("/proc/version"), &stage]);
        assert_eq!(
            String::from_utf8_lossy(&output.stdout).trim(),
            stage.join("version").display().to_string()
        );
        assert!(!fs::read(stage.join("version")).expect("staged").is_empty());
        let missing = sh(FETCH, &[Path::new("/no/such"), &stage]);
        assert_eq!(
            (
                missing.status.code(),
                String::from_utf8_lossy(&missing.stdout).trim()
            ),
            (Some(1), "there is no /no/such")
        );
        let device = sh(FETCH, &[Path::new("/dev/null"), &stage]);
        let said = String::from_utf8_lossy(&device.stdout);
        assert_eq!(
            (device.status.code(), said.trim()),
            (Some(1), "/dev/null is neither a file nor a folder")
        );
    }

    #[tokio::test]
    async fn work_on_files_holds_up_nobody() {
        let (tell, told) = std::sync::mpsc::channel();
        let wait = aside(move || {
            told.recv_timeout(Duration::from_secs(5))
                .map_err(io::Error::other)
        });
        let (waited, sent) = tokio::join!(wait, async { tell.send(()) });
        sent.expect("somebody waits");
        waited.expect("told while it waited");
    }

    #[test]
    fn a_copy_out_goes_into_a_folder_or_gets_a_new_name() {
        let dir = tempfile::tempdir().expect("a folder");
        let dir = dir.path();
        assert_eq!(target("/etc/hosts", dir).expect("fine"), dir.join("hosts"));
        assert_eq!(
            target("/etc/hosts", &dir.join("h")).expect("fine"),
            dir.join("h")
        );
        assert!(target("/etc/hosts", &dir.join("no/h")).is_err());
        assert_eq!(
            target(
                "/etc/hosts",
                Path::new(&format!("{}/new/deep/", dir.display()))
            )
            .expect("made"),
            dir.join("new/deep/hosts")
        );
        assert!(dir.join("new/deep").is_dir());
    }

    async fn engine() -> FakeEngine {
        let engine = FakeEngine::new(std::sync::Arc::new(()));
        engine.add_image(
            "lb",
            Labels::new(),
            [("/etc/app/app.cfg".to_owned(), b"old".to_vec())],
        );
        engine
            .create(&ContainerSpec {
                name: "a-lb".into(),
                image: "lb".into(),
                ..ContainerSpec::default()
            })
            .await
            .expect("made");
        engine
    }

    #[tokio::test]
    async fn files_go_beside_an_agent_as_docker_cp_places_them() {
        let engine = engine().await;
        let dir = tempfile::tempdir().expect("a folder");
        let file = dir.path().join("new");
        fs::write(&file, "new").expect("written");
        fs::create_dir(dir.path().join("folder")).expect("made");
        fs::write(dir.path().join("folder/a"), "a").expect("written");
        for (from, to, there) in [
            ("new", "/etc/app", "/etc/app/new"),
            ("new", "/etc/app/", "/etc/app/new"),
            ("new", "/etc/app/app.cfg", "/etc/app/app.cfg"),
            ("new", "etc/other", "/etc/other"),
            ("new", "/top", "/top"),
            ("folder", "/etc/app", "/etc/app/folder/a"),
            ("folder", "/etc/made/", "/etc/made/a"),
        ] {
            copy_into_container(&engine, "a-lb", &dir.path().join(from), to)
                .await
                .unwrap_or_else(|e| panic!("{from} to {to}: {e}"));
            let found = engine
                .file("a-lb", there)
                .unwrap_or_else(|| panic!("{from} to {to}"));
            assert_eq!(
                found,
                if from == "new" {
                    b"new".to_vec()
                } else {
                    b"a".to_vec()
                },
                "{from} to {to}"
            );
        }
        for (to, says) in [
            ("/no/such", "a-lb: there is no folder /no"),
            ("/etc/none/", "a-lb: there is no folder /etc/none"),
        ] {
            let why = copy_into_container(&engine, "a-lb", &file, to)
                .await
                .expect_err(to)
                .to_string();
            assert_eq!(why, says);
        }
    }

    #[tokio::test]
    async fn files_come_out_without_an_agent() {
        let engine = engine().await;
        let dir = tempfile::tempdir().expect("a folder");
        let got = dir.path().join("app.cfg");
        assert_eq!(
            copy_from_container(&engine, "a-lb", "/etc/app/app.cfg", dir.path())
                .await
                .expect("there"),
            [""; 0]
        );
        assert_eq!(fs::read_to_string(got).expect("there"), "old");
        assert!(
            copy_from_container(&engine, "a-lb", "/no/such", dir.path())
                .await
                .is_err()
        );
    }
}
