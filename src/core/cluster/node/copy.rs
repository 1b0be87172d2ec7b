//! Copies files into a node and out of it, to any path. The engine's archives do not include what is mounted inside (`/tmp`, `/run`),
//! so files are staged in a folder that the archives include. For a container that has neither an agent nor a shell, only the archives
//! are used.

use std::io::{self, Seek, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::connection::Node;
use super::copy_archive::{Packed, pack_into_existing_dir, pack_into_new_dir, unpack};
use super::node_error::{NodeError, Result};
use super::path;
use joinder_containers::engine::{ContainerEngine, EngineErrorKind};
use joinder_model::event::Role;
use joinder_system::random;

/// Timeout for moving files inside a node.
const MOVE_TIMEOUT: Duration = Duration::from_mins(10);
const STAGING_NAME_LENGTH: usize = 8;

const PLACE_SCRIPT: &str = include_str!("shell/place_staged.sh");

const STAGE_IF_MOUNTED_SCRIPT: &str = include_str!("shell/stage_if_mounted.sh");

impl Node {
    /// Copies a file or folder of this machine to an absolute path in the node, as `docker cp` does: into `to` if that is a folder, and
    /// otherwise to the new name `to`. Returns the entries that were skipped, each with the reason.
    ///
    /// The engine cannot write into what is mounted inside the node, such as `/tmp`. So the files are uploaded to a staging folder, and a
    /// script in the node moves them to their place. A node of etcd alone has neither such mounts nor a shell.
    ///
    /// # Errors
    /// [`NodeError::HostFile`] if `from` cannot be read, [`NodeError::Agent`] if the script fails.
    pub async fn copy_in(&self, from: &Path, to: &str) -> Result<Vec<String>> {
        if self.role == Role::Etcd {
            return copy_into_container(self.engine.as_ref(), &self.name, from, to).await;
        }

        let source = HostSource::resolve(from)?;
        let staging_dir = self.new_staging_dir()?;

        let packed = pack_for_staging(source.clone(), staging_dir.clone())
            .await
            .map_err(|error| NodeError::host_file(from, error))?;
        self.engine
            .upload_archive(&self.name, packed.tar.into())
            .await?;

        self.run_script(
            PLACE_SCRIPT,
            &[&staging_dir, &source.name, to],
            MOVE_TIMEOUT,
        )
        .await?;
        Ok(packed.skipped)
    }

    /// Copies a file or folder of the node to this machine, as `docker cp` does; if `from` is a link, it is followed. Returns the entries
    /// that were skipped, each with the reason.
    ///
    /// # Errors
    /// [`NodeError::Agent`] if `from` is neither a file nor a folder, [`NodeError::HostFile`] if `to` cannot be written.
    pub async fn copy_out(&self, from: &str, to: &Path) -> Result<Vec<String>> {
        // The engine cannot read mounts inside the node, such as `/tmp`. Files there are first copied to a staging
        // folder.
        let staging_dir = self.new_staging_dir()?;
        let readable_path = self.make_readable_for_engine(from, &staging_dir).await?;

        let result = download(self.engine.as_ref(), &self.name, &readable_path, from, to).await;

        let was_staged = readable_path.starts_with(&staging_dir);
        if was_staged {
            self.run_script("rm -rf -- \"$1\"", &[&staging_dir], MOVE_TIMEOUT)
                .await?;
        }
        result
    }

    /// Returns a path at which the engine can read the node's file or folder `path`. The engine cannot read what is
    /// mounted inside the node, such as `/tmp`, so such files are copied to `staging_dir` first.
    async fn make_readable_for_engine(&self, path: &str, staging_dir: &str) -> Result<String> {
        let output = match self.role {
            // an etcd node has no shell, and no mounts that the engine cannot read
            Role::Etcd => path.to_owned(),
            // prints the readable path, followed by a newline
            Role::ControlPlane | Role::Worker | Role::EtcdHost => {
                self.run_script(STAGE_IF_MOUNTED_SCRIPT, &[path, staging_dir], MOVE_TIMEOUT)
                    .await?
            }
        };
        Ok(output.trim_end_matches('\n').to_owned())
    }

    /// Chooses a random path in the node for a folder in which to stage a copy. The folder is not created.
    pub(super) fn new_staging_dir(&self) -> Result<String> {
        let name = random::word(STAGING_NAME_LENGTH)
            .map_err(|source| NodeError::files(&self.name, source))?;
        Ok(format!("{}/{name}", path::STAGING_DIR))
    }
}

/// A file or folder of this machine that is to be copied.
#[derive(Clone)]
struct HostSource {
    /// Absolute, and without links.
    real_path: PathBuf,
    /// The name of its copy, if that goes into an existing folder.
    name: String,
}

impl HostSource {
    /// Resolves the links in a path that is to be copied into a node, and chooses the name that the copy gets there.
    fn resolve(path: &Path) -> Result<Self> {
        let real_path = path
            .canonicalize()
            .map_err(|error| NodeError::host_file(path, error))?;
        // A path that ends in `..` has no file name until it is resolved, and `/` never has one.
        let name = file_name(path)
            .or_else(|| file_name(&real_path))
            .unwrap_or_else(|| "files".into());
        Ok(Self { real_path, name })
    }
}

/// Packs the source into an archive that creates `staging_dir` and unpacks into it.
async fn pack_for_staging(source: HostSource, staging_dir: String) -> io::Result<Packed> {
    run_blocking(move || pack_into_new_dir(&source.real_path, &staging_dir, &source.name)).await
}

/// Copies a file or folder of this machine to a path of a container, by the rules of `docker cp`. Returns the entries that were skipped,
/// each with the reason.
///
/// # Errors
/// [`NodeError::HostFile`] if it cannot be read, [`NodeError::CopyTarget`] if the target folder does not exist, or a file and a
/// folder would replace each other.
pub async fn copy_into_container(
    engine: &dyn ContainerEngine,
    container: &str,
    from: &Path,
    to: &str,
) -> Result<Vec<String>> {
    let source = HostSource::resolve(from)?;
    let target = find_container_target(engine, container, &source, to).await?;
    check_replaces_same_kind(engine, container, &source, &target).await?;

    let packed =
        run_blocking(move || pack_into_existing_dir(&source.real_path, &target.dir, &target.name))
            .await
            .map_err(|error| NodeError::host_file(from, error))?;

    engine.upload_archive(container, packed.tar.into()).await?;
    Ok(packed.skipped)
}

/// Where a copy goes in a container.
struct ContainerTarget {
    /// An existing folder.
    dir: String,
    name: String,
}

/// Decides the folder and the name that a copy to `to` gets in a container, as `docker cp` does. If `to` is an existing folder, the copy
/// goes into it and keeps its name. Otherwise the last part of `to` is the copy's name, and the folder before it must exist.
async fn find_container_target(
    engine: &dyn ContainerEngine,
    container: &str,
    source: &HostSource,
    to: &str,
) -> Result<ContainerTarget> {
    let target_path = absolute_without_final_slash(to);
    if is_folder(engine, container, &target_path).await? {
        return Ok(ContainerTarget {
            dir: target_path,
            name: source.name.clone(),
        });
    }

    // a final slash asks for a folder, so it cannot end the name of a copied file
    if to.ends_with('/') && !source.real_path.is_dir() {
        return Err(missing_folder_error(container, &target_path));
    }
    // `/etc/x` is split into `/etc` and `x`. The root folder is written as the empty string, and cannot be split.
    let Some((parent, new_name)) = target_path.rsplit_once('/') else {
        return Err(missing_folder_error(container, &target_path));
    };
    if !is_folder(engine, container, parent).await? {
        return Err(missing_folder_error(container, parent));
    }
    Ok(ContainerTarget {
        dir: parent.to_owned(),
        name: new_name.to_owned(),
    })
}

/// The engine would delete a whole folder to put a file in its place, and the other way round. `docker cp` refuses both.
async fn check_replaces_same_kind(
    engine: &dyn ContainerEngine,
    container: &str,
    source: &HostSource,
    target: &ContainerTarget,
) -> Result<()> {
    let path = format!("{}/{}", target.dir, target.name);
    let replaces_folder = is_folder(engine, container, &path).await?;
    let replaces_file = !replaces_folder && exists(engine, container, &path).await?;

    let is_source_folder = source.real_path.is_dir();
    let message = if replaces_folder && !is_source_folder {
        format!("cannot overwrite the directory {path} with a file")
    } else if replaces_file && is_source_folder {
        format!("cannot overwrite the file {path} with a directory")
    } else {
        return Ok(());
    };
    Err(NodeError::CopyTarget {
        container: container.to_owned(),
        source: io::Error::new(io::ErrorKind::AlreadyExists, message),
    })
}

/// Turns `etc/joinder/` into `/etc/joinder`. The root folder becomes the empty string.
fn absolute_without_final_slash(path: &str) -> String {
    match path.trim_matches('/') {
        "" => String::new(),
        relative => format!("/{relative}"),
    }
}

fn missing_folder_error(container: &str, folder: &str) -> NodeError {
    NodeError::CopyTarget {
        container: container.to_owned(),
        source: io::Error::new(
            io::ErrorKind::NotFound,
            format!("there is no directory {folder}"),
        ),
    }
}

/// Whether a path in a container is a folder, or a link to one.
async fn is_folder(engine: &dyn ContainerEngine, container: &str, path: &str) -> Result<bool> {
    // only a folder has this entry
    exists(engine, container, &format!("{path}/.")).await
}

/// Whether a container has this path. This starts a download, and aborts it when the first bytes arrive.
async fn exists(engine: &dyn ContainerEngine, container: &str, path: &str) -> Result<bool> {
    let mut writer = StopAtFirstBytes::default();
    let result = engine.download_archive(container, path, &mut writer).await;

    match result {
        Ok(()) => Ok(true),
        // the writer has aborted the download
        Err(_) if writer.got_bytes => Ok(true),
        Err(error) if error.has_kind(EngineErrorKind::NotFound) => Ok(false),
        // the engine's error "not a directory" has this kind
        Err(error) if error.has_kind(EngineErrorKind::Other) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Notes that there are bytes, then stops the transfer.
#[derive(Default)]
struct StopAtFirstBytes {
    got_bytes: bool,
}

impl Write for StopAtFirstBytes {
    fn write(&mut self, _: &[u8]) -> io::Result<usize> {
        self.got_bytes = true;
        Err(io::Error::other("that is enough"))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Copies a file or folder of a container, running or not, to a path of this machine. Returns what was left out, with the reason.
///
/// # Errors
/// [`NodeError::Engine`] if it does not exist, [`NodeError::HostFile`] if it cannot be written.
pub async fn copy_from_container(
    engine: &dyn ContainerEngine,
    container: &str,
    from: &str,
    to: &Path,
) -> Result<Vec<String>> {
    download(engine, container, from, from, to).await
}

/// Downloads `readable_path` from a container and unpacks it at `to`. Returns the entries that were skipped, each with
/// the reason.
///
/// `requested_path` is what the user asked for, such as a link to `readable_path`. It only gives the copy its name.
async fn download(
    engine: &dyn ContainerEngine,
    container: &str,
    readable_path: &str,
    requested_path: &str,
    to: &Path,
) -> Result<Vec<String>> {
    let target =
        prepare_host_target(requested_path, to).map_err(|error| NodeError::host_file(to, error))?;

    let mut tar_file = tempfile::tempfile().map_err(|error| NodeError::host_file(to, error))?;
    engine
        .download_archive(container, readable_path, &mut tar_file)
        .await?;

    run_blocking(move || {
        tar_file.rewind()?;
        unpack(tar_file, &target)
    })
    .await
    .map_err(|error| NodeError::host_file(to, error))
}

/// Decides the path that a copy of the container's `from` gets on this machine: inside `to` if that is a folder, otherwise `to` itself,
/// whose parent must exist. Unlike `docker cp`, this creates a missing folder if `to` ends with a slash.
fn prepare_host_target(from: &str, to: &Path) -> io::Result<PathBuf> {
    // only `/` has no file name
    let name = file_name(Path::new(from)).unwrap_or_else(|| "root".into());
    if to.is_dir() {
        return Ok(to.join(name));
    }

    let ends_with_slash = to.as_os_str().as_encoded_bytes().ends_with(b"/");
    if ends_with_slash {
        std::fs::create_dir_all(to)?;
        return Ok(to.join(name));
    }

    check_parent_exists(to)?;
    Ok(to.to_owned())
}

fn check_parent_exists(path: &Path) -> io::Result<()> {
    let Some(parent) = path.parent() else {
        return Ok(());
    };
    let is_current_folder = parent.as_os_str().is_empty();
    if is_current_folder || parent.is_dir() {
        return Ok(());
    }

    let message = format!("there is no directory {} here", parent.display());
    Err(io::Error::new(io::ErrorKind::NotFound, message))
}

/// Runs file operations on another thread, so that timeouts and signals keep working.
async fn run_blocking<T: Send + 'static>(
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

#[cfg(test)]
mod tests {
    use std::fs;
    use std::process::{Command, Output};

    use super::*;
    use joinder_containers::engine::ContainerSpec;
    use joinder_containers::engine::fake::FakeEngine;
    use joinder_containers::engine::label::Labels;

    fn sh(script: &str, args: &[&Path]) -> Output {
        Command::new("sh")
            .args(["-c", script, "joinder"])
            .args(args)
            .output()
            .expect("sh")
    }

    /// Stages a file, or a folder if the name is `folder`, and copies it to `to`; returns the error message, if any.
    fn place(dir: &Path, name: &str, to: &str) -> Option<String> {
        let stage = dir.join("stage");
        let file = stage.join(if name == "folder" {
            "folder/sub/a"
        } else {
            name
        });
        fs::create_dir_all(file.parent().expect("a parent")).expect("made");
        fs::write(file, "new").expect("written");

        let output = sh(PLACE_SCRIPT, &[&stage, Path::new(name), &dir.join(to)]);

        assert!(!stage.exists(), "nothing stays staged");
        if output.status.success() {
            return None;
        }
        Some(stdout(&output).replace(&dir.display().to_string(), ""))
    }

    fn stdout(output: &Output) -> String {
        String::from_utf8_lossy(&output.stdout).into_owned()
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
            Some("there is no directory /no/such\n")
        );
        assert_eq!(
            place(dir, "file", "no/").as_deref(),
            Some("there is no directory /no/\n")
        );
        let refused = place(dir, "folder", "there/file").expect("a file is no folder");
        assert!(refused.contains("cannot overwrite"), "{refused}");
    }

    #[test]
    fn what_the_engine_cannot_see_is_staged() {
        let dir = tempfile::tempdir().expect("a folder");
        let stage = dir.path().join("stage");

        let staged = sh(
            STAGE_IF_MOUNTED_SCRIPT,
            &[Path::new("/proc/version"), &stage],
        );
        assert_eq!(
            stdout(&staged).trim(),
            stage.join("version").display().to_string()
        );
        assert!(!fs::read(stage.join("version")).expect("staged").is_empty());

        let missing = sh(STAGE_IF_MOUNTED_SCRIPT, &[Path::new("/no/such"), &stage]);
        assert_eq!(missing.status.code(), Some(1));
        assert_eq!(stdout(&missing).trim(), "there is no /no/such");

        let device = sh(STAGE_IF_MOUNTED_SCRIPT, &[Path::new("/dev/null"), &stage]);
        assert_eq!(device.status.code(), Some(1));
        assert_eq!(
            stdout(&device).trim(),
            "/dev/null is neither a file nor a directory"
        );
    }

    #[tokio::test]
    async fn work_on_files_does_not_block_other_futures() {
        let (sender, receiver) = std::sync::mpsc::channel();
        let receive = run_blocking(move || {
            receiver
                .recv_timeout(Duration::from_secs(5))
                .map_err(io::Error::other)
        });

        let (received, sent) = tokio::join!(receive, async { sender.send(()) });

        sent.expect("the receiver waits");
        received.expect("sent while it waited");
    }

    #[test]
    fn a_copy_out_goes_into_a_folder_or_gets_a_new_name() {
        let dir = tempfile::tempdir().expect("a folder");
        let dir = dir.path();
        assert_eq!(
            prepare_host_target("/etc/hosts", dir).expect("fine"),
            dir.join("hosts")
        );
        assert_eq!(
            prepare_host_target("/etc/hosts", &dir.join("h")).expect("fine"),
            dir.join("h")
        );
        assert!(prepare_host_target("/etc/hosts", &dir.join("no/h")).is_err());
        assert_eq!(
            prepare_host_target(
                "/etc/hosts",
                Path::new(&format!("{}/new/deep/", dir.display()))
            )
            .expect("made"),
            dir.join("new/deep/hosts")
        );
        assert!(dir.join("new/deep").is_dir());
    }

    async fn engine_with_container() -> FakeEngine {
        let engine = FakeEngine::new(std::sync::Arc::new(()));
        engine.add_image(
            "lb",
            Labels::new(),
            [("/etc/app/app.cfg".to_owned(), b"old".to_vec())],
        );
        engine
            .create_container(&ContainerSpec {
                name: "a-lb".into(),
                image: "lb".into(),
                ..ContainerSpec::default()
            })
            .await
            .expect("made");
        engine
    }

    #[tokio::test]
    async fn without_an_agent_files_are_placed_as_docker_cp_places_them() {
        let engine = engine_with_container().await;
        let dir = tempfile::tempdir().expect("a folder");
        let file = dir.path().join("new");
        fs::write(&file, "new").expect("written");
        fs::create_dir(dir.path().join("folder")).expect("made");
        fs::write(dir.path().join("folder/a"), "a").expect("written");
        for (from, to, target) in [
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
                .unwrap_or_else(|error| panic!("{from} to {to}: {error}"));

            let expected = if from == "new" { "new" } else { "a" };
            let contents = engine
                .file("a-lb", target)
                .unwrap_or_else(|| panic!("{from} to {to}"));
            assert_eq!(contents, expected.as_bytes(), "{from} to {to}");
        }

        for (to, expected) in [
            ("/no/such", "a-lb: there is no directory /no"),
            ("/etc/none/", "a-lb: there is no directory /etc/none"),
        ] {
            let error = copy_into_container(&engine, "a-lb", &file, to)
                .await
                .expect_err(to)
                .to_string();
            assert_eq!(error, expected);
        }
    }

    #[tokio::test]
    async fn without_an_agent_a_file_and_a_folder_do_not_replace_each_other() {
        let engine = engine_with_container().await;
        let dir = tempfile::tempdir().expect("a folder");
        let file = dir.path().join("app");
        fs::write(&file, "new").expect("written");

        for (from, to, expected) in [
            (file.as_path(), "/etc", "the directory /etc/app with a file"),
            (
                dir.path(),
                "/etc/app/app.cfg",
                "the file /etc/app/app.cfg with a directory",
            ),
        ] {
            let result = copy_into_container(&engine, "a-lb", from, to).await;

            let error = result.expect_err(to).to_string();
            assert_eq!(error, format!("a-lb: cannot overwrite {expected}"));
        }
        assert_eq!(
            engine.file("a-lb", "/etc/app/app.cfg").expect("kept"),
            b"old"
        );
    }

    #[tokio::test]
    async fn files_come_out_without_an_agent() {
        let engine = engine_with_container().await;
        let dir = tempfile::tempdir().expect("a folder");
        let copy = dir.path().join("app.cfg");
        assert_eq!(
            copy_from_container(&engine, "a-lb", "/etc/app/app.cfg", dir.path())
                .await
                .expect("there"),
            [""; 0]
        );
        assert_eq!(fs::read_to_string(copy).expect("there"), "old");
        assert!(
            copy_from_container(&engine, "a-lb", "/no/such", dir.path())
                .await
                .is_err()
        );
    }
}
