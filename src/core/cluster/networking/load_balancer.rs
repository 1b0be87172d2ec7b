//! The load balancer in front of the API servers: a container of the node image, in which joinder forwards connections.
//!
//! Its backends are stored only in a file in the container, so that other joinder processes find them.
//!
//! It needs no image of its own, and forwards only to the API servers that answer `/readyz`.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use tokio::sync::Mutex;

use crate::layout::addresses::NetworkOptions;
use crate::node::{FileOverrides, NodeFile, archive_with_agent};
use joinder_agent::BACKENDS_FILE;
use joinder_containers::engine::{
    ContainerEngine, ContainerSpec, EngineError, EngineErrorKind, Tar, api,
};
use joinder_model::workflow::Endpoint;

/// How often a change is repeated that another process overwrites.
const MAX_ATTEMPTS: usize = 5;

/// The API servers that get connections, by the names of their nodes.
pub(crate) type Backends = BTreeMap<String, SocketAddr>;

/// A running load balancer.
pub struct LoadBalancer {
    name: String,
    engine: Arc<dyn ContainerEngine>,
    /// `None` if other processes may change the backends.
    cached_backends: Mutex<Option<Backends>>,
}

impl LoadBalancer {
    /// Creates and starts the load balancer's container, in which joinder itself forwards connections to the API servers. It has no
    /// backends yet.
    pub(crate) async fn create(
        mut spec: ContainerSpec,
        network: NetworkOptions,
        overrides: &FileOverrides,
        engine: &Arc<dyn ContainerEngine>,
    ) -> Result<Self, EngineError> {
        spec.entrypoint = command_line(network);
        spec.stop_signal = Some("SIGTERM".into());
        engine.create_container(&spec).await?;

        let load_balancer = Self {
            name: spec.name.clone(),
            engine: engine.clone(),
            cached_backends: Mutex::new(Some(Backends::new())),
        };
        let backends_file = NodeFile::new(BACKENDS_FILE, 0o644, format_backends(&Backends::new()));
        load_balancer
            .put_files(archive_with_agent(overrides, &[backends_file]))
            .await?;

        engine.start_container(&spec.name).await?;
        Ok(load_balancer)
    }

    pub(crate) fn existing(name: String, engine: Arc<dyn ContainerEngine>) -> Self {
        Self {
            name,
            engine,
            cached_backends: Mutex::new(None),
        }
    }

    pub async fn pause(&self) -> Result<(), EngineError> {
        self.engine.pause_container(&self.name).await
    }

    pub async fn resume(&self) -> Result<(), EngineError> {
        self.engine.resume_container(&self.name).await
    }

    pub async fn is_paused(&self) -> bool {
        let container = self.engine.inspect_container(&self.name).await;
        container.is_ok_and(|container| container.state == "paused")
    }

    /// Applies `update` to the backends, and writes the result to the load balancer's file. Open connections are not affected.
    ///
    /// If this process created the load balancer, nobody else changes the file, and its contents are cached.
    pub(crate) async fn update_backends(
        &self,
        update: impl Fn(&mut Backends),
    ) -> Result<(), EngineError> {
        let mut cache = self.cached_backends.lock().await;
        let Some(cached) = cache.as_mut() else {
            return self.update_shared_backends(update).await;
        };

        let mut updated = cached.clone();
        update(&mut updated);
        if updated != *cached {
            self.write_backends(&updated).await?;
            // only after the write has succeeded, so that a failed change can be tried again
            *cached = updated;
        }
        Ok(())
    }

    /// Applies `update` to backends that other processes change too. One of them may overwrite the change with what it had read before,
    /// so the file is read again after each write, until `update` changes nothing.
    async fn update_shared_backends(
        &self,
        update: impl Fn(&mut Backends),
    ) -> Result<(), EngineError> {
        for _ in 0..MAX_ATTEMPTS {
            let current = self.read_backends().await?;
            let mut updated = current.clone();
            update(&mut updated);
            if updated == current {
                return Ok(());
            }
            self.write_backends(&updated).await?;
        }

        Err(self.error(
            "write the backends of",
            "another process keeps changing them".into(),
        ))
    }

    /// Downloads the file of backends from the load balancer's container, and parses it.
    async fn read_backends(&self) -> Result<Backends, EngineError> {
        let mut tar = Vec::new();
        self.engine
            .download_archive(&self.name, BACKENDS_FILE, &mut tar)
            .await?;

        let contents = api::read_single_file(&tar)
            .map_err(|error| self.error("read the backends of", error.to_string()))?;
        Ok(parse_backends(&String::from_utf8_lossy(&contents)))
    }

    async fn write_backends(&self, backends: &Backends) -> Result<(), EngineError> {
        let text = format_backends(backends);
        self.put_files(Tar::with_single_file(BACKENDS_FILE, 0o644, text.as_bytes()))
            .await
    }

    /// Uploads an archive to the container, or reports why the archive could not be built.
    async fn put_files(&self, archive: io::Result<Tar>) -> Result<(), EngineError> {
        let archive =
            archive.map_err(|error| self.error("prepare the files of", error.to_string()))?;
        self.engine.upload_archive(&self.name, archive).await
    }

    fn error(&self, action: &'static str, message: String) -> EngineError {
        EngineError {
            action,
            target: self.name.clone(),
            message,
            kind: EngineErrorKind::Other,
            specific_hint: None,
        }
    }
}

/// The command line that runs joinder's agent as a load balancer.
fn command_line(network: NetworkOptions) -> Vec<String> {
    let mut argv = vec![
        joinder_agent::PROGRAM_PATH.into(),
        joinder_agent::SUBCOMMAND.into(),
        "--balance".into(),
        network.endpoint_port.to_string(),
    ];
    if network.endpoint == Endpoint::TcpLoadBalancer {
        argv.push("--tcp-checks".into());
    }
    argv
}

/// The text of the load balancer's file: a comment, then a line `ADDRESS:PORT NODE` for each backend.
fn format_backends(backends: &Backends) -> String {
    let mut text = "# API servers that get connections; joinder writes this file\n".to_owned();
    text.extend(
        backends
            .iter()
            .map(|(node, address)| format!("{address} {node}\n")),
    );
    text
}

/// Parses lines of the form `ADDRESS:PORT NODE`, and skips all others.
fn parse_backends(text: &str) -> Backends {
    let mut backends = Backends::new();
    for line in text.lines() {
        if let Some((socket, node)) = line.split_once(' ')
            && let Ok(socket) = socket.parse()
        {
            backends.insert(node.to_owned(), socket);
        }
    }
    backends
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_of_backends_can_be_read_back() {
        let backends = BTreeMap::from([
            ("b".into(), ([10, 0, 0, 2], 6443).into()),
            ("a".into(), ([10, 0, 0, 1], 6443).into()),
        ]);

        let text = format_backends(&backends);

        assert!(
            text.starts_with("# ") && text.ends_with("\n10.0.0.1:6443 a\n10.0.0.2:6443 b\n"),
            "{text}"
        );
        assert_eq!(parse_backends(&text), backends);
    }
}
