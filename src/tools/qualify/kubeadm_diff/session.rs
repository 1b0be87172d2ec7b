//! A temporary container with a build of kubeadm, and the shell in it that runs scenarios.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures_util::StreamExt;
use joinder_containers::engine::{ContainerEngine, ContainerSpec, Exec, Tar, TarBuilder};
use joinder_containers::image::container_that_may_mount;
use joinder_system::process::Pipe;
use joinder_system::stop::Stop;
use joinder_system::{random, wait};
use semver::Version;
use tokio::io::AsyncWriteExt;

use super::error::DiffError;
use super::help::{CommandHelp, Commands};

pub(super) const SCRIPTS: [(&str, &str); 5] = [
    ("/compare/session.sh", include_str!("node/session.sh")),
    ("/compare/servers.sh", include_str!("node/servers.sh")),
    ("/compare/setup.sh", include_str!("node/setup.sh")),
    ("/compare/stand_in.sh", include_str!("node/stand_in.sh")),
    ("/compare/foreign.sh", include_str!("node/foreign.sh")),
];
const OWN_CONFIG_PATH: &str = "/compare/own-config.yaml";
/// `session.sh` prefers the binaries in this directory to those of the image.
const BINARY_DIRECTORY: &str = "/compare/bin";
/// Longer than the time after which `session.sh` gives up a scenario.
const REPLY_TIMEOUT: Duration = Duration::from_mins(10);
const NAME_SUFFIX_LENGTH: usize = 8;

/// A node image, and the kubeadm that replaces the image's.
#[derive(Default)]
pub(crate) struct KubeadmBuild {
    pub image: String,
    pub kubeadm: Option<PathBuf>,
    /// The version of `kubeadm`, once that is checked.
    pub(crate) binary_version: Option<String>,
    /// The versions in the image, as in `v1.36.3` and `3.6.8`.
    pub kubernetes: String,
    pub etcd: String,
    /// Differs if the contents of either do.
    pub id: String,
}

pub(super) struct SessionSpec<'a> {
    pub(super) engine: &'a dyn ContainerEngine,
    pub(super) stop: &'a Stop,
    pub(super) build: &'a KubeadmBuild,
    pub(super) own_config: Option<&'a Path>,
}

pub(super) struct Session {
    shell: Exec,
    image: String,
}

impl SessionSpec<'_> {
    /// Does `work` in a new container, which is removed however that ends.
    pub(super) async fn run<T>(
        &self,
        work: impl AsyncFnOnce(&mut Session) -> Result<T, DiffError>,
    ) -> Result<T, DiffError> {
        self.with_container(async |session| self.until_stopped(work(session)).await)
            .await
    }

    /// Like [`Self::run`], with a container for each of two builds.
    pub(super) async fn run_pair<T>(
        old: &SessionSpec<'_>,
        new: &SessionSpec<'_>,
        work: impl AsyncFnOnce(&mut Session, &mut Session) -> Result<T, DiffError>,
    ) -> Result<T, DiffError> {
        // Only the inner call is stopped, so that both remove their container.
        old.with_container(async |first| new.run(async |second| work(first, second).await).await)
            .await
    }

    async fn until_stopped<T>(
        &self,
        work: impl Future<Output = Result<T, DiffError>>,
    ) -> Result<T, DiffError> {
        let result = self.stop.soft.run_until_cancelled(work).await;
        result.unwrap_or(Err(DiffError::Stopped))
    }

    async fn with_container<T>(
        &self,
        work: impl AsyncFnOnce(&mut Session) -> Result<T, DiffError>,
    ) -> Result<T, DiffError> {
        let name = format!("joinder-kubeadm-{}", random::word(NAME_SUFFIX_LENGTH)?);
        let mut container = ContainerSpec {
            // It ends by itself if joinder is killed.
            entrypoint: vec!["sleep".to_owned(), "1h".to_owned()],
            ..container_that_may_mount(&name, &self.build.image)
        };
        container.capabilities.push("NET_ADMIN".to_owned());
        self.engine.create_container(&container).await?;

        let result = match self.open_shell(&name).await {
            Ok(mut session) => Box::pin(work(&mut session)).await,
            Err(error) => Err(error),
        };
        self.engine.remove_container(&name).await?;
        result
    }

    async fn open_shell(&self, container: &str) -> Result<Session, DiffError> {
        self.engine
            .upload_archive(container, self.pack_files()?)
            .await?;
        self.engine.start_container(container).await?;

        let argv = ["unshare", "--net", "--mount", "--uts", "bash"].map(str::to_owned);
        let mut shell = self.engine.exec(container, &argv).await?;
        shell.input.write_all(b". /compare/session.sh\n").await?;
        Ok(Session {
            shell,
            image: self.build.image.clone(),
        })
    }

    fn pack_files(&self) -> io::Result<Tar> {
        let mut archive = TarBuilder::default();
        for (path, script) in SCRIPTS {
            archive.add_file(path, 0o644, script.as_bytes())?;
        }
        if let Some(kubeadm) = &self.build.kubeadm {
            archive.add_local_file(&format!("{BINARY_DIRECTORY}/kubeadm"), 0o755, kubeadm)?;
        }
        if let Some(config) = self.own_config {
            archive.add_local_file(OWN_CONFIG_PATH, 0o600, config)?;
        }
        archive.finish()
    }
}

impl Session {
    pub(super) async fn read_version(&mut self) -> Result<Version, DiffError> {
        let output = self
            .output_of("timeout 1m kubeadm version --output=short")
            .await?;
        // Without a stamp, it is `v0.0.0-master+$Format:%H$`.
        let version = output
            .trim()
            .trim_start_matches('v')
            .trim_end_matches("+$Format:%H$");
        Version::parse(version).map_err(|_| match output.trim() {
            "" => self.error("`kubeadm version` prints nothing"),
            text => self.error(&format!("`kubeadm version` prints `{text}`")),
        })
    }

    pub(super) async fn read_commands(&mut self) -> Result<Commands, DiffError> {
        let mut commands = Commands::new();
        let mut pending = vec![String::new()];
        while let Some(command) = pending.pop() {
            let help =
                CommandHelp::parse(&self.output_of(&format!("kubeadm {command} --help")).await?);
            let subcommands = help.subcommands.iter().filter(|name| *name != "help");
            pending.extend(
                subcommands.map(|name| format!("{command} {name}").trim_start().to_owned()),
            );
            commands.insert(command, help);
        }
        Ok(commands)
    }

    /// Copies what a kubeadm that was built with `-cover` has counted so far.
    pub(super) async fn download_coverage(&mut self, directory: &Path) -> Result<(), DiffError> {
        let archive = self.request("reply_with_coverage").await?;
        Ok(tar::Archive::new(archive.as_slice()).unpack(directory)?)
    }

    /// Returns the output of a command that must succeed.
    pub(super) async fn output_of(&mut self, command: &str) -> Result<String, DiffError> {
        let reply = self.request(&format!("reply_to {command}")).await?;
        let reply = String::from_utf8_lossy(&reply);
        match reply.rsplit_once('\n').unwrap_or_default() {
            (output, "0") => Ok(output.to_owned()),
            (output, code) => {
                Err(self.error(&format!("`{command}` has exited with {code}: {output}")))
            }
        }
    }

    /// Runs code that prints a line with the size of its reply, and then the reply.
    pub(super) async fn request(&mut self, script: &str) -> Result<Vec<u8>, DiffError> {
        self.shell
            .input
            .write_all(format!("{script}\n").as_bytes())
            .await?;
        self.shell.input.flush().await?;
        wait::timeout(REPLY_TIMEOUT, self.read_reply())
            .await
            .map_err(io::Error::from)?
    }

    async fn read_reply(&mut self) -> Result<Vec<u8>, DiffError> {
        let mut stdout = Vec::new();
        let mut stderr = Vec::new();
        while let Some(chunk) = self.shell.output.next().await.transpose()? {
            match chunk.pipe {
                Pipe::Out => stdout.extend_from_slice(&chunk.bytes),
                Pipe::Err => stderr.extend_from_slice(&chunk.bytes),
            }
            if let Some(reply) = complete_reply(&stdout) {
                return Ok(reply.to_vec());
            }
        }
        Err(self.error(&format!(
            "its shell has ended. {}",
            String::from_utf8_lossy(&stderr)
        )))
    }

    pub(super) fn error(&self, output: &str) -> DiffError {
        DiffError::Prepare {
            image: self.image.clone(),
            output: output.trim().to_owned(),
        }
    }
}

fn complete_reply(bytes: &[u8]) -> Option<&[u8]> {
    let line_end = bytes.iter().position(|byte| *byte == b'\n')?;
    let size: usize = std::str::from_utf8(&bytes[..line_end]).ok()?.parse().ok()?;
    bytes[line_end + 1..].get(..size)
}
