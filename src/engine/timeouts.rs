//! Timeouts for all engine calls, so that a hanging engine gives an error and does not hang joinder.

use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use async_trait::async_trait;

use super::api::{
    Container, ContainerSpec, Engine, Exec, Image, Network, NetworkSpec, Pulling, Runtime, Volume,
};
use super::archive::Tar;
use super::error::{Fault, Result, RuntimeError};
use crate::sys::clock::human;
use crate::sys::wait::{extended, timeout};

/// For queries and small changes.
// RENAME: QUERY_TIMEOUT
pub const SHORT: Duration = Duration::from_secs(30);
/// For creating, starting and removing containers on a busy machine.
const LIFECYCLE_TIMEOUT: Duration = Duration::from_mins(2);
/// For archives and images.
const TRANSFER_TIMEOUT: Duration = Duration::from_mins(30);

/// Ends `call` at `limit` with [`Fault::Late`]. Errors that name no action yet get `action` and `target`.
// RENAME: call_with_timeout
pub async fn limited<T>(
    limit: Duration,
    action: &'static str,
    target: &str,
    call: impl Future<Output = Result<T>>,
) -> Result<T> {
    match timeout(limit, call).await {
        Ok(Err(error)) if !error.has_action() => Err(error.with_action(action, target)),
        Ok(result) => result,
        Err(_elapsed) => {
            let message = format!("no answer from the engine in {}", human(extended(limit)));
            Err(RuntimeError::new(Fault::Late, message).with_action(action, target))
        }
    }
}

/// Adds a timeout to each call of another engine.
// RENAME: TimeoutEngine
pub struct Deadline {
    inner: Arc<dyn Runtime>,
    /// Number of calls that create something and have no answer, or no answer yet.
    unanswered_creations: AtomicUsize,
}

impl Deadline {
    pub fn new(inner: Arc<dyn Runtime>) -> Self {
        Self {
            inner,
            unanswered_creations: AtomicUsize::new(0),
        }
    }

    /// Makes a call that creates something. It stays counted if it times out or the caller is dropped.
    async fn track_creation(
        &self,
        action: &'static str,
        target: &str,
        call: impl Future<Output = Result<()>>,
    ) -> Result<()> {
        self.unanswered_creations.fetch_add(1, Ordering::Relaxed);
        let result = limited(LIFECYCLE_TIMEOUT, action, target, call).await;

        let has_timed_out = result.as_ref().is_err_and(|error| error.is(Fault::Late));
        if !has_timed_out {
            self.unanswered_creations.fetch_sub(1, Ordering::Relaxed);
        }
        result
    }
}

#[async_trait]
impl Runtime for Deadline {
    fn has_open_calls(&self) -> bool {
        self.unanswered_creations.load(Ordering::Relaxed) > 0
    }

    async fn engine(&self) -> Result<Engine> {
        let call = self.inner.engine();
        limited(SHORT, "reach", "the container engine", call).await
    }

    async fn containers(&self, labels: &[String]) -> Result<Vec<Container>> {
        let call = self.inner.containers(labels);
        limited(SHORT, "list containers with", &labels.join(" "), call).await
    }

    async fn container(&self, name: &str) -> Result<Container> {
        let call = self.inner.container(name);
        limited(SHORT, "inspect container", name, call).await
    }

    async fn create(&self, spec: &ContainerSpec) -> Result<()> {
        let call = self.inner.create(spec);
        self.track_creation("create container", &spec.name, call)
            .await
    }

    async fn start(&self, name: &str) -> Result<()> {
        let call = self.inner.start(name);
        limited(LIFECYCLE_TIMEOUT, "start container", name, call).await
    }

    async fn signal(&self, name: &str, signal: &str) -> Result<()> {
        let call = self.inner.signal(name, signal);
        limited(SHORT, "signal container", name, call).await
    }

    async fn stop(&self, name: &str, grace: Duration) -> Result<()> {
        let call = self.inner.stop(name, grace);
        limited(LIFECYCLE_TIMEOUT + grace, "stop container", name, call).await
    }

    async fn pause(&self, name: &str) -> Result<()> {
        let call = self.inner.pause(name);
        limited(SHORT, "pause container", name, call).await
    }

    async fn resume(&self, name: &str) -> Result<()> {
        let call = self.inner.resume(name);
        limited(SHORT, "resume container", name, call).await
    }

    async fn remove(&self, name: &str) -> Result<()> {
        let call = self.inner.remove(name);
        limited(LIFECYCLE_TIMEOUT, "remove container", name, call).await
    }

    async fn logs(&self, name: &str, lines: usize) -> Result<String> {
        let call = self.inner.logs(name, lines);
        limited(SHORT, "read the log of container", name, call).await
    }

    async fn put(&self, name: &str, tar: Tar) -> Result<()> {
        let call = self.inner.put(name, tar);
        limited(TRANSFER_TIMEOUT, "write files into container", name, call).await
    }

    async fn get(&self, name: &str, path: &str, writer: &mut (dyn Write + Send)) -> Result<()> {
        let call = self.inner.get(name, path, writer);
        limited(TRANSFER_TIMEOUT, "read files from container", name, call).await
    }

    async fn exec(&self, name: &str, argv: &[String]) -> Result<Exec> {
        let call = self.inner.exec(name, argv);
        limited(SHORT, "run a command in container", name, call).await
    }

    async fn exec_code(&self, id: &str) -> Result<Option<i64>> {
        let call = self.inner.exec_code(id);
        limited(SHORT, "inspect exec", id, call).await
    }

    async fn networks(&self, labels: &[String]) -> Result<Vec<Network>> {
        let call = self.inner.networks(labels);
        limited(SHORT, "list networks with", &labels.join(" "), call).await
    }

    async fn create_network(&self, spec: &NetworkSpec) -> Result<()> {
        let call = self.inner.create_network(spec);
        self.track_creation("create network", &spec.name, call)
            .await
    }

    async fn remove_network(&self, name: &str) -> Result<()> {
        let call = self.inner.remove_network(name);
        limited(LIFECYCLE_TIMEOUT, "remove network", name, call).await
    }

    async fn volumes(&self, labels: &[String]) -> Result<Vec<Volume>> {
        let call = self.inner.volumes(labels);
        limited(SHORT, "list volumes with", &labels.join(" "), call).await
    }

    async fn remove_volume(&self, name: &str) -> Result<()> {
        let call = self.inner.remove_volume(name);
        limited(LIFECYCLE_TIMEOUT, "remove volume", name, call).await
    }

    async fn images(&self, labels: &[String]) -> Result<Vec<Image>> {
        let call = self.inner.images(labels);
        limited(SHORT, "list images with", &labels.join(" "), call).await
    }

    async fn image(&self, name: &str) -> Result<Option<Image>> {
        let call = self.inner.image(name);
        limited(SHORT, "inspect image", name, call).await
    }

    async fn load(&self, archive: &Path) -> Result<()> {
        let target = archive.display().to_string();
        let call = self.inner.load(archive);
        limited(TRANSFER_TIMEOUT, "load image archive", &target, call).await
    }

    async fn build(&self, name: &str, context: Tar) -> Result<String> {
        let call = self.inner.build(name, context);
        limited(TRANSFER_TIMEOUT, "build image", name, call).await
    }

    async fn pull(&self, name: &str, on_progress: &mut (dyn FnMut(Pulling) + Send)) -> Result<()> {
        let call = self.inner.pull(name, on_progress);
        limited(TRANSFER_TIMEOUT, "pull image", name, call).await
    }

    async fn remove_image(&self, name: &str) -> Result<()> {
        let call = self.inner.remove_image(name);
        limited(LIFECYCLE_TIMEOUT, "remove image", name, call).await
    }
}
