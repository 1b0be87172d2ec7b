//! An engine for dry runs of actions on a cluster: agents run no commands, and files that are written are kept in memory, where later
//! reads find them. Both are reported.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use futures_util::{StreamExt, stream};
use tokio::io::{AsyncBufReadExt, BufReader, duplex};

use crate::agent;
use crate::engine::api::Pipe;
use crate::engine::{
    Container, ContainerSpec, Engine, Exec, Fault, Image, Network, NetworkSpec, Pulling, Runtime,
    RuntimeError, Tar, Volume,
};
use crate::sys::lock;

type Result<T> = std::result::Result<T, RuntimeError>;

/// Receives what would be done.
pub type Tell = Arc<dyn Fn(&str) + Send + Sync>;

/// Buffer size between host and agent.
const PIPE: usize = 64 * 1024;

/// Wraps an engine.
pub struct Pretend {
    real: Arc<dyn Runtime>,
    publish: Tell,
    /// The archives in which files were written, by container and path. Each has one file.
    written: Mutex<BTreeMap<(String, String), Vec<u8>>>,
}

impl Pretend {
    /// Wraps `real`, which is only read.
    pub fn new(real: Arc<dyn Runtime>, publish: Tell) -> Self {
        Self {
            real,
            publish,
            written: Mutex::default(),
        }
    }

    fn write(&self, name: &str, tar: Tar) -> std::io::Result<()> {
        let tar = tar.read()?;
        for entry in tar::Archive::new(&tar[..]).entries()? {
            let mut entry = entry?;
            if !entry.header().entry_type().is_file() {
                continue;
            }
            let (path, mut bytes) = (format!("/{}", entry.path()?.display()), Vec::new());
            entry.read_to_end(&mut bytes)?;
            (self.publish)(&format!("{name}: write {path}{}", shown(&path, &bytes)));
            lock(&self.written).insert((name.to_owned(), path), tar.clone());
        }
        Ok(())
    }
}

fn failed(said: String) -> RuntimeError {
    RuntimeError {
        op: "pretend to change",
        target: "the cluster".into(),
        said,
        fault: Fault::Other,
    }
}

/// The result of calls that no action makes.
fn unused<T>() -> Result<T> {
    Err(failed("a dry run cannot do this".into()))
}

/// How a written file is reported: kubeadm's configuration with its text, others only with their size.
fn shown(path: &str, bytes: &[u8]) -> String {
    if path == super::path::KUBEADM_CONFIG {
        let text = String::from_utf8_lossy(bytes);
        return format!("\n    {}", text.trim_end().replace('\n', "\n    "));
    }
    format!(" ({} bytes)", bytes.len())
}

#[async_trait]
impl Runtime for Pretend {
    async fn engine(&self) -> Result<Engine> {
        unused()
    }

    async fn containers(&self, labels: &[String]) -> Result<Vec<Container>> {
        self.real.containers(labels).await
    }

    async fn container(&self, name: &str) -> Result<Container> {
        self.real.container(name).await
    }

    async fn create(&self, _: &ContainerSpec) -> Result<()> {
        unused()
    }

    async fn start(&self, _: &str) -> Result<()> {
        unused()
    }

    async fn signal(&self, _: &str, _: &str) -> Result<()> {
        unused()
    }

    async fn stop(&self, _: &str, _: Duration) -> Result<()> {
        unused()
    }

    async fn pause(&self, _: &str) -> Result<()> {
        unused()
    }

    async fn resume(&self, _: &str) -> Result<()> {
        unused()
    }

    async fn remove(&self, _: &str) -> Result<()> {
        unused()
    }

    async fn logs(&self, _: &str, _: usize) -> Result<String> {
        unused()
    }

    async fn put(&self, name: &str, tar: Tar) -> Result<()> {
        self.write(name, tar).map_err(|e| failed(e.to_string()))
    }

    async fn get(&self, name: &str, path: &str, to: &mut (dyn Write + Send)) -> Result<()> {
        let kept = lock(&self.written)
            .get(&(name.to_owned(), path.to_owned()))
            .cloned();
        let Some(tar) = kept else {
            return self.real.get(name, path, to).await;
        };
        to.write_all(&tar).map_err(|e| failed(e.to_string()))
    }

    /// Starts an agent: all commands are run by agents.
    async fn exec(&self, name: &str, _: &[String]) -> Result<Exec> {
        let (input, requests) = duplex(PIPE);
        let start = (
            BufReader::new(requests).lines(),
            self.publish.clone(),
            name.to_owned(),
        );
        let output = stream::unfold(start, async |(mut lines, publish, name)| {
            let line = lines.next_line().await.ok()??;
            let reply = agent::pretend(&line, |argv| {
                publish(&format!("{name}: run {}", crate::sys::shell::line(argv)))
            });
            Some((Ok((Pipe::Out, reply.into())), (lines, publish, name)))
        });
        Ok(Exec {
            id: name.to_owned(),
            input: Box::pin(input),
            output: output.boxed(),
        })
    }

    async fn exec_code(&self, _: &str) -> Result<Option<i64>> {
        unused()
    }

    async fn networks(&self, _: &[String]) -> Result<Vec<Network>> {
        unused()
    }

    async fn create_network(&self, _: &NetworkSpec) -> Result<()> {
        unused()
    }

    async fn remove_network(&self, _: &str) -> Result<()> {
        unused()
    }

    async fn volumes(&self, _: &[String]) -> Result<Vec<Volume>> {
        unused()
    }

    async fn remove_volume(&self, _: &str) -> Result<()> {
        unused()
    }

    async fn images(&self, _: &[String]) -> Result<Vec<Image>> {
        unused()
    }

    async fn image(&self, name: &str) -> Result<Option<Image>> {
        self.real.image(name).await
    }

    async fn load(&self, _: &Path) -> Result<()> {
        unused()
    }

    async fn build(&self, _: &str, _: Tar) -> Result<String> {
        unused()
    }

    async fn pull(&self, _: &str, _: &mut (dyn FnMut(Pulling) + Send)) -> Result<()> {
        unused()
    }

    async fn remove_image(&self, _: &str) -> Result<()> {
        unused()
    }
}
