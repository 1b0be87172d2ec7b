//! An engine for dry runs of actions on a cluster: agents run no commands, and files that are written are kept in memory, where later
//! reads find them. Both are reported.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::stream::{self, BoxStream, StreamExt};
use tokio::io::{AsyncBufReadExt, BufReader, DuplexStream, Lines, duplex};

use super::path::KUBEADM_CONFIG;
use joinder_containers::engine::api::Pipe;
use joinder_containers::engine::label::Labels;
use joinder_containers::engine::{
    Container, ContainerEngine, ContainerSpec, EngineError, EngineErrorKind, EngineInfo, Exec,
    Image, Network, NetworkSpec, OutputChunk, PullProgress, Tar, Volume,
};
use joinder_system::{lock, shell};

type Result<T> = std::result::Result<T, EngineError>;

/// Receives what would be done.
pub(crate) type DryRunSink = Arc<dyn Fn(&str) + Send + Sync>;

/// Between host and agent.
const PIPE_BUFFER_SIZE: usize = 64 * 1024;

/// Wraps an engine, which is only read.
pub struct DryRunEngine {
    real: Arc<dyn ContainerEngine>,
    report: DryRunSink,
    /// The archives in which files were written. Each has one file.
    written: Mutex<BTreeMap<FileLocation, Vec<u8>>>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct FileLocation {
    container: String,
    path: String,
}

impl DryRunEngine {
    pub fn new(real: Arc<dyn ContainerEngine>, report: DryRunSink) -> Self {
        Self {
            real,
            report,
            written: Mutex::default(),
        }
    }

    /// Pretends to upload an archive to a container, and tells the user which files would be written.
    fn pretend_upload(&self, container: &str, archive: Tar) -> io::Result<()> {
        let archive_bytes = archive.into_bytes()?;
        for entry in tar::Archive::new(&archive_bytes[..]).entries()? {
            let mut entry = entry?;
            if !entry.header().entry_type().is_file() {
                continue;
            }

            let path = format!("/{}", entry.path()?.display());
            let mut contents = Vec::new();
            entry.read_to_end(&mut contents)?;
            let details = describe_contents(&path, &contents);
            (self.report)(&format!("{container}: write {path}{details}"));

            // a dry run's archives have only one file, so the whole archive can answer a later download of that file
            let location = FileLocation {
                container: container.to_owned(),
                path,
            };
            lock(&self.written).insert(location, archive_bytes.clone());
        }
        Ok(())
    }
}

/// An agent that reports commands instead of running them.
struct DryRunAgent {
    container: String,
    requests: Lines<BufReader<DuplexStream>>,
    report: DryRunSink,
}

impl DryRunAgent {
    /// Turns the agent into the stream of its standard output: one reply for each request, until the host closes the connection.
    fn into_output(self) -> BoxStream<'static, Result<OutputChunk>> {
        let chunks = stream::unfold(self, async |mut agent| {
            let chunk = OutputChunk {
                pipe: Pipe::Out,
                bytes: agent.next_reply().await?,
            };
            Some((Ok(chunk), agent))
        });
        chunks.boxed()
    }

    /// Reads the next request and returns a made-up reply. A command is reported instead of run. Returns `None` once the host has closed
    /// the connection.
    async fn next_reply(&mut self) -> Option<Bytes> {
        let Ok(Some(request)) = self.requests.next_line().await else {
            return None;
        };

        let reply = joinder_agent::dry_run_reply(&request, |argv| {
            let command = shell::command_line(argv);
            (self.report)(&format!("{}: run {command}", self.container));
        });
        Some(reply.into())
    }
}

fn dry_run_error(message: String) -> EngineError {
    EngineError {
        action: "pretend to change",
        target: "the cluster".into(),
        message,
        kind: EngineErrorKind::Other,
        specific_hint: None,
    }
}

/// Returns the error for an engine call that a dry run does not support, because no action on a cluster needs it.
fn unsupported<T>() -> Result<T> {
    Err(dry_run_error("a dry run cannot do this".into()))
}

/// Describes a file that a dry run would write: kubeadm's configuration by its indented text, and others by their size.
fn describe_contents(path: &str, contents: &[u8]) -> String {
    if path == KUBEADM_CONFIG {
        let text = String::from_utf8_lossy(contents);
        return format!("\n    {}", text.trim_end().replace('\n', "\n    "));
    }
    format!(" ({} bytes)", contents.len())
}

#[async_trait]
impl ContainerEngine for DryRunEngine {
    async fn info(&self) -> Result<EngineInfo> {
        unsupported()
    }

    async fn list_containers(&self, labels: &[String]) -> Result<Vec<Container>> {
        self.real.list_containers(labels).await
    }

    async fn inspect_container(&self, name: &str) -> Result<Container> {
        self.real.inspect_container(name).await
    }

    async fn create_container(&self, _: &ContainerSpec) -> Result<()> {
        unsupported()
    }

    async fn start_container(&self, _: &str) -> Result<()> {
        unsupported()
    }

    async fn signal_container(&self, _: &str, _: &str) -> Result<()> {
        unsupported()
    }

    async fn stop_container(&self, _: &str, _: Duration) -> Result<()> {
        unsupported()
    }

    async fn pause_container(&self, _: &str) -> Result<()> {
        unsupported()
    }

    async fn resume_container(&self, _: &str) -> Result<()> {
        unsupported()
    }

    async fn remove_container(&self, _: &str) -> Result<()> {
        unsupported()
    }

    async fn container_logs(&self, _: &str, _: usize) -> Result<String> {
        unsupported()
    }

    async fn upload_archive(&self, name: &str, tar: Tar) -> Result<()> {
        self.pretend_upload(name, tar)
            .map_err(|error| dry_run_error(error.to_string()))
    }

    /// Writes a file's archive to `to`. A dry run keeps its uploads in memory, so such a file comes from there, and any
    /// other from the real container.
    async fn download_archive(
        &self,
        container: &str,
        path: &str,
        to: &mut (dyn Write + Send),
    ) -> Result<()> {
        let location = FileLocation {
            container: container.to_owned(),
            path: path.to_owned(),
        };
        let written = lock(&self.written).get(&location).cloned();

        match written {
            Some(tar) => to
                .write_all(&tar)
                .map_err(|error| dry_run_error(error.to_string())),
            None => self.real.download_archive(container, path, to).await,
        }
    }

    /// joinder only uses `exec` to start its agent in a node. A dry run starts nothing, and connects the caller to a stand-in in this
    /// process, which reports commands instead of running them.
    async fn exec(&self, name: &str, _: &[String]) -> Result<Exec> {
        let (request_writer, request_reader) = duplex(PIPE_BUFFER_SIZE);
        let agent = DryRunAgent {
            container: name.to_owned(),
            requests: BufReader::new(request_reader).lines(),
            report: self.report.clone(),
        };

        Ok(Exec {
            id: name.to_owned(),
            input: Box::pin(request_writer),
            output: agent.into_output(),
        })
    }

    async fn exec_exit_code(&self, _: &str) -> Result<Option<i64>> {
        unsupported()
    }

    async fn list_networks(&self, _: &[String]) -> Result<Vec<Network>> {
        unsupported()
    }

    async fn create_network(&self, _: &NetworkSpec) -> Result<()> {
        unsupported()
    }

    async fn remove_network(&self, _: &str) -> Result<()> {
        unsupported()
    }

    async fn get_or_create_volume(&self, _: &str, _: &Labels) -> Result<Volume> {
        unsupported()
    }

    async fn list_volumes(&self, _: &[String]) -> Result<Vec<Volume>> {
        unsupported()
    }

    async fn remove_volume(&self, _: &str) -> Result<()> {
        unsupported()
    }

    async fn list_images(&self, _: &[String]) -> Result<Vec<Image>> {
        unsupported()
    }

    async fn inspect_image(&self, name: &str) -> Result<Option<Image>> {
        self.real.inspect_image(name).await
    }

    async fn load_image(&self, _: &Path) -> Result<()> {
        unsupported()
    }

    async fn save_image(&self, _: &str, _: &mut (dyn Write + Send)) -> Result<()> {
        unsupported()
    }

    async fn build_image(&self, _: &str, _: Tar) -> Result<String> {
        unsupported()
    }

    async fn pull_image(&self, _: &str, _: &mut (dyn FnMut(PullProgress) + Send)) -> Result<()> {
        unsupported()
    }

    async fn tag_image(&self, _: &str, _: &str, _: &str) -> Result<()> {
        unsupported()
    }

    async fn remove_image(&self, _: &str) -> Result<()> {
        unsupported()
    }
}
