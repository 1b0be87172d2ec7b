//! Timeouts for all engine calls, so that a hanging engine gives an error and does not hang joinder.

use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use tokio::sync::OnceCell;

use super::api::{
    Container, ContainerEngine, ContainerSpec, EngineInfo, Exec, Image, Network, NetworkSpec,
    PullProgress, Volume,
};
use super::archive::Tar;
use super::docker::DockerEngine;
use super::error::{EngineError, EngineErrorKind, Result};
use super::label::Labels;
use joinder_system::clock::human_duration;
use joinder_system::wait::{extend_by_patience, timeout};

/// For queries and small changes.
pub const QUERY_TIMEOUT: Duration = Duration::from_secs(30);
/// For creating, starting and removing containers on a busy machine.
const LIFECYCLE_TIMEOUT: Duration = Duration::from_mins(2);
/// For archives and images.
const TRANSFER_TIMEOUT: Duration = Duration::from_mins(30);

/// Awaits an engine call, and fails with [`EngineErrorKind::TimedOut`] if it takes longer than `limit`.
///
/// `action` and `target`, such as "start container" and its name, are put into each error that does not name its own action yet.
pub async fn call_with_timeout<T>(
    limit: Duration,
    action: &'static str,
    target: &str,
    call: impl Future<Output = Result<T>>,
) -> Result<T> {
    match timeout(limit, call).await {
        Ok(Err(error)) if !error.has_action() => Err(error.with_action(action, target)),
        Ok(result) => result,
        Err(_elapsed) => Err(timeout_error(limit).with_action(action, target)),
    }
}

fn timeout_error(limit: Duration) -> EngineError {
    // `timeout` has multiplied the limit by the factor of `--patience`, the flag for slow machines.
    let time_waited = human_duration(extend_by_patience(limit));
    let message = format!("no answer from the engine in {time_waited}");
    EngineError::new(EngineErrorKind::TimedOut, message)
}

/// Adds a timeout to each call of another engine. By default, each call tries to connect to Docker until one has succeeded.
#[derive(Default)]
pub struct TimeoutEngine {
    inner: OnceCell<Arc<dyn ContainerEngine>>,
    /// Number of calls that create something and have no answer, or no answer yet.
    unanswered_creations: AtomicUsize,
}

impl TimeoutEngine {
    pub fn new(inner: Arc<dyn ContainerEngine>) -> Self {
        Self {
            inner: inner.into(),
            ..Self::default()
        }
    }

    pub async fn connect() -> Result<Self> {
        let engine = Self::default();
        engine.inner().await?;
        Ok(engine)
    }

    async fn inner(&self) -> Result<&Arc<dyn ContainerEngine>> {
        let connect = || async {
            let call = Box::pin(DockerEngine::connect());
            let docker = call_with_timeout(QUERY_TIMEOUT, "reach", "the container engine", call);
            let engine: Arc<dyn ContainerEngine> = Arc::new(docker.await?);
            Ok(engine)
        };
        self.inner.get_or_try_init(connect).await
    }

    /// Makes a call that creates something, and counts it in `unanswered_creations` until the engine answers. If the call times out
    /// or this future is dropped, it stays counted, because the engine may still create the object.
    async fn track_creation<T>(
        &self,
        action: &'static str,
        target: &str,
        call: impl Future<Output = Result<T>>,
    ) -> Result<T> {
        self.unanswered_creations.fetch_add(1, Ordering::Relaxed);
        let result = call_with_timeout(LIFECYCLE_TIMEOUT, action, target, call).await;

        let has_timed_out = result
            .as_ref()
            .is_err_and(|error| error.has_kind(EngineErrorKind::TimedOut));
        if !has_timed_out {
            self.unanswered_creations.fetch_sub(1, Ordering::Relaxed);
        }
        result
    }
}

#[async_trait]
impl ContainerEngine for TimeoutEngine {
    fn has_unanswered_creations(&self) -> bool {
        self.unanswered_creations.load(Ordering::Relaxed) > 0
    }

    async fn info(&self) -> Result<EngineInfo> {
        let call = self.inner().await?.info();
        call_with_timeout(QUERY_TIMEOUT, "reach", "the container engine", call).await
    }

    async fn list_containers(&self, labels: &[String]) -> Result<Vec<Container>> {
        let call = self.inner().await?.list_containers(labels);
        call_with_timeout(
            QUERY_TIMEOUT,
            "list containers with",
            &labels.join(" "),
            call,
        )
        .await
    }

    async fn inspect_container(&self, name: &str) -> Result<Container> {
        let call = self.inner().await?.inspect_container(name);
        call_with_timeout(QUERY_TIMEOUT, "inspect container", name, call).await
    }

    async fn create_container(&self, spec: &ContainerSpec) -> Result<()> {
        let call = self.inner().await?.create_container(spec);
        self.track_creation("create container", &spec.name, call)
            .await
    }

    async fn start_container(&self, name: &str) -> Result<()> {
        let call = self.inner().await?.start_container(name);
        call_with_timeout(LIFECYCLE_TIMEOUT, "start container", name, call).await
    }

    async fn signal_container(&self, name: &str, signal: &str) -> Result<()> {
        let call = self.inner().await?.signal_container(name, signal);
        call_with_timeout(QUERY_TIMEOUT, "signal container", name, call).await
    }

    async fn stop_container(&self, name: &str, grace: Duration) -> Result<()> {
        let call = self.inner().await?.stop_container(name, grace);
        call_with_timeout(LIFECYCLE_TIMEOUT + grace, "stop container", name, call).await
    }

    async fn pause_container(&self, name: &str) -> Result<()> {
        let call = self.inner().await?.pause_container(name);
        call_with_timeout(QUERY_TIMEOUT, "pause container", name, call).await
    }

    async fn resume_container(&self, name: &str) -> Result<()> {
        let call = self.inner().await?.resume_container(name);
        call_with_timeout(QUERY_TIMEOUT, "resume container", name, call).await
    }

    async fn remove_container(&self, name: &str) -> Result<()> {
        let call = self.inner().await?.remove_container(name);
        call_with_timeout(LIFECYCLE_TIMEOUT, "remove container", name, call).await
    }

    async fn container_logs(&self, name: &str, lines: usize) -> Result<String> {
        let call = self.inner().await?.container_logs(name, lines);
        call_with_timeout(QUERY_TIMEOUT, "read the log of container", name, call).await
    }

    async fn upload_archive(&self, name: &str, tar: Tar) -> Result<()> {
        let call = self.inner().await?.upload_archive(name, tar);
        call_with_timeout(TRANSFER_TIMEOUT, "write files into container", name, call).await
    }

    async fn download_archive(
        &self,
        name: &str,
        path: &str,
        writer: &mut (dyn Write + Send),
    ) -> Result<()> {
        let call = self.inner().await?.download_archive(name, path, writer);
        call_with_timeout(TRANSFER_TIMEOUT, "read files from container", name, call).await
    }

    async fn exec(&self, name: &str, argv: &[String]) -> Result<Exec> {
        let call = self.inner().await?.exec(name, argv);
        call_with_timeout(QUERY_TIMEOUT, "run a command in container", name, call).await
    }

    async fn exec_exit_code(&self, id: &str) -> Result<Option<i64>> {
        let call = self.inner().await?.exec_exit_code(id);
        call_with_timeout(QUERY_TIMEOUT, "inspect exec", id, call).await
    }

    async fn list_networks(&self, labels: &[String]) -> Result<Vec<Network>> {
        let call = self.inner().await?.list_networks(labels);
        call_with_timeout(QUERY_TIMEOUT, "list networks with", &labels.join(" "), call).await
    }

    async fn create_network(&self, spec: &NetworkSpec) -> Result<()> {
        let call = self.inner().await?.create_network(spec);
        self.track_creation("create network", &spec.name, call)
            .await
    }

    async fn remove_network(&self, id: &str) -> Result<()> {
        let call = self.inner().await?.remove_network(id);
        call_with_timeout(LIFECYCLE_TIMEOUT, "remove network", id, call).await
    }

    async fn get_or_create_volume(&self, name: &str, labels: &Labels) -> Result<Volume> {
        let call = self.inner().await?.get_or_create_volume(name, labels);
        self.track_creation("create volume", name, call).await
    }

    async fn list_volumes(&self, labels: &[String]) -> Result<Vec<Volume>> {
        let call = self.inner().await?.list_volumes(labels);
        call_with_timeout(QUERY_TIMEOUT, "list volumes with", &labels.join(" "), call).await
    }

    async fn remove_volume(&self, name: &str) -> Result<()> {
        let call = self.inner().await?.remove_volume(name);
        call_with_timeout(LIFECYCLE_TIMEOUT, "remove volume", name, call).await
    }

    async fn list_images(&self, labels: &[String]) -> Result<Vec<Image>> {
        let call = self.inner().await?.list_images(labels);
        call_with_timeout(QUERY_TIMEOUT, "list images with", &labels.join(" "), call).await
    }

    async fn inspect_image(&self, name: &str) -> Result<Option<Image>> {
        let call = self.inner().await?.inspect_image(name);
        call_with_timeout(QUERY_TIMEOUT, "inspect image", name, call).await
    }

    async fn load_image(&self, archive: &Path) -> Result<()> {
        let target = archive.display().to_string();
        let call = self.inner().await?.load_image(archive);
        call_with_timeout(TRANSFER_TIMEOUT, "load image archive", &target, call).await
    }

    async fn save_image(&self, name: &str, writer: &mut (dyn Write + Send)) -> Result<()> {
        let call = self.inner().await?.save_image(name, writer);
        call_with_timeout(TRANSFER_TIMEOUT, "save image", name, call).await
    }

    async fn build_image(&self, name: &str, context: Tar) -> Result<String> {
        let call = self.inner().await?.build_image(name, context);
        call_with_timeout(TRANSFER_TIMEOUT, "build image", name, call).await
    }

    async fn pull_image(
        &self,
        name: &str,
        on_progress: &mut (dyn FnMut(PullProgress) + Send),
    ) -> Result<()> {
        let call = self.inner().await?.pull_image(name, on_progress);
        call_with_timeout(TRANSFER_TIMEOUT, "pull image", name, call).await
    }

    async fn tag_image(&self, image: &str, repository: &str, tag: &str) -> Result<()> {
        let call = self.inner().await?.tag_image(image, repository, tag);
        call_with_timeout(LIFECYCLE_TIMEOUT, "tag image", image, call).await
    }

    async fn remove_image(&self, name: &str) -> Result<()> {
        let call = self.inner().await?.remove_image(name);
        call_with_timeout(LIFECYCLE_TIMEOUT, "remove image", name, call).await
    }
}
