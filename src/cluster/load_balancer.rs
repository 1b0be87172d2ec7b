//! The load balancer in front of the API servers: a container of the node image, in which joinder forwards connections.
//!
//! Its backends are stored only in a file in the container, so that other joinder processes find them.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::Arc;

use tokio::sync::Mutex;

use crate::agent::{self, BACKENDS};
use crate::cluster::node::path::API_PORT;
use crate::cluster::node::{Overrides, archive_with_agent};
use crate::engine::{ContainerSpec, Fault, Runtime, RuntimeError, Tar, api};

/// How often a change is repeated that another process overwrites.
const TRIES: usize = 5;

/// A running load balancer.
pub(super) struct LoadBalancer {
    name: String,
    runtime: Arc<dyn Runtime>,
    /// The current backends; `None` if other processes may change them.
    backends: Mutex<Option<BTreeMap<String, Ipv4Addr>>>,
}

impl LoadBalancer {
    /// Creates and starts it, without backends.
    pub(super) async fn create(
        mut spec: ContainerSpec,
        overrides: &Overrides,
        runtime: &Arc<dyn Runtime>,
    ) -> Result<Self, RuntimeError> {
        let this = Self {
            name: spec.name.clone(),
            runtime: runtime.clone(),
            backends: Mutex::new(Some(BTreeMap::new())),
        };
        spec.entrypoint = [
            agent::PATH,
            agent::COMMAND,
            "--balance",
            &API_PORT.to_string(),
        ]
        .map(str::to_owned)
        .into();
        spec.stop_signal = Some("SIGTERM".into());
        runtime.create(&spec).await?;
        let backends = (
            BACKENDS.to_owned(),
            0o644,
            list(&BTreeMap::new()).into_bytes(),
        );
        this.put(archive_with_agent(overrides, &[backends])).await?;
        runtime.start(&spec.name).await?;
        Ok(this)
    }

    /// An existing one.
    pub(super) fn existing(name: String, runtime: Arc<dyn Runtime>) -> Self {
        Self {
            name,
            runtime,
            backends: Mutex::new(None),
        }
    }

    /// The nodes that it forwards to.
    pub(super) async fn backends(&self) -> Result<BTreeMap<String, Ipv4Addr>, RuntimeError> {
        let mut tar = Vec::new();
        self.runtime.get(&self.name, BACKENDS, &mut tar).await?;
        let text =
            api::only_file(&tar).map_err(|e| self.failed("read the backends of", e.to_string()))?;
        Ok(parse(&String::from_utf8_lossy(&text)))
    }

    /// Changes the backends; open connections stay. A change that could not be written is not remembered, so that it can be tried again.
    pub(super) async fn change(
        &self,
        change: impl Fn(&mut BTreeMap<String, Ipv4Addr>),
    ) -> Result<(), RuntimeError> {
        let mut known = self.backends.lock().await;
        for _ in 0..TRIES {
            let before = match &*known {
                Some(backends) => backends.clone(),
                None => self.backends().await?,
            };
            let mut changed = before.clone();
            change(&mut changed);
            if changed == before {
                return Ok(());
            }
            self.put(Tar::of_file(BACKENDS, 0o644, list(&changed).as_bytes()))
                .await?;
            if known.is_some() {
                *known = Some(changed);
                return Ok(());
            }
            // another process may have overwritten this change with what it had read before: check it
        }
        Err(self.failed(
            "write the backends of",
            "another process keeps changing them".into(),
        ))
    }

    async fn put(&self, files: std::io::Result<Tar>) -> Result<(), RuntimeError> {
        let files = files.map_err(|e| self.failed("prepare the files of", e.to_string()))?;
        self.runtime.put(&self.name, files).await
    }

    fn failed(&self, op: &'static str, said: String) -> RuntimeError {
        RuntimeError {
            op,
            target: self.name.clone(),
            said,
            fault: Fault::Other,
        }
    }
}

fn list(backends: &BTreeMap<String, Ipv4Addr>) -> String {
    let lines = backends
        .iter()
        .map(|(node, address)| format!("{address}:{API_PORT} {node}\n"));
    std::iter::once("# API servers that get connections; joinder writes this file\n".to_owned())
        .chain(lines)
        .collect()
}

/// Parses the output of [`list`].
fn parse(text: &str) -> BTreeMap<String, Ipv4Addr> {
    let backend = |line: &str| {
        let (address, node) = line.split_once(' ')?;
        Some((node.to_owned(), *address.parse::<SocketAddrV4>().ok()?.ip()))
    };
    text.lines().filter_map(backend).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_of_backends_can_be_read_back() {
        let backends = BTreeMap::from([
            ("b".into(), Ipv4Addr::new(10, 0, 0, 2)),
            ("a".into(), Ipv4Addr::new(10, 0, 0, 1)),
        ]);
        let text = list(&backends);
        assert!(
            text.starts_with("# ") && text.ends_with("\n10.0.0.1:6443 a\n10.0.0.2:6443 b\n"),
            "{text}"
        );
        assert_eq!(parse(&text), backends);
    }
}
