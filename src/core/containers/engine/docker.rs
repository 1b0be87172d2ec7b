//! Docker's API. Only this file and those in `docker/` use bollard.

mod api_version;
mod classify_error;
mod endpoint;
mod exec;
mod login;
mod pull;
mod request;
mod response;

use std::collections::HashMap;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use async_trait::async_trait;
use bollard::container::LogOutput;
use bollard::errors::Error as ApiError;
use bollard::{Docker, query_parameters as query};
use bytes::Bytes;
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt};
use tokio::fs::File;
use tokio::net::UnixStream;
use tokio_util::io::ReaderStream;

use super::api::{
    Container, ContainerEngine, ContainerSpec, EngineInfo, Exec, Image, Network, NetworkSpec,
    PullProgress, Volume, last_lines,
};
use super::archive::Tar;
use super::error::{EngineError, EngineErrorKind, Result};
use super::label::Labels;
use classify_error::{ignore_not_found, with_action};
use endpoint::CONNECT_ACTION;
pub use endpoint::Endpoint;
pub(crate) use endpoint::EndpointSource;
pub use exec::TerminalSize;

/// bollard's timeout. [`super::timeouts::TimeoutEngine`] has shorter ones for each call.
const REQUEST_TIMEOUT_SECONDS: u64 = 3600;
/// The oldest API with cgroup namespaces (Docker 20.10).
const MIN_API_VERSION: (usize, usize) = (1, 41);
const IMAGE_CHUNK_BYTES: usize = 1 << 20;
/// Number of lines of a failed build's output in the error.
const BUILD_OUTPUT_LINES: usize = 10;
/// The option of a network that limits the size of its packets.
const MTU_OPTION: &str = "com.docker.network.driver.mtu";

/// A connection to Docker.
pub struct DockerEngine {
    api: Docker,
    address: String,
    listener_pid: Option<i32>,
    /// The folder with the user's logins.
    config_dir: Option<PathBuf>,
}

impl DockerEngine {
    /// Connects to the engine that the `docker` program would use, and negotiates an API version.
    ///
    /// # Errors
    /// [`EngineErrorKind::Unreachable`], [`EngineErrorKind::Denied`], [`EngineErrorKind::TooOld`].
    pub async fn connect() -> Result<Self> {
        let mut engine = Self::connect_to(&Endpoint::choose()?).await?;
        engine.config_dir = endpoint::config_dir();
        Ok(engine)
    }

    /// Connects to the engine at an address of the form `unix://PATH`. Pulls through this connection do not use the
    /// credentials of `docker login`.
    pub async fn connect_to_address(address: &str) -> Result<Self> {
        let endpoint = Endpoint {
            address: address.to_owned(),
            source: EndpointSource::Variable,
        };
        Self::connect_to(&endpoint).await
    }

    /// Connects to the engine at `endpoint`, and negotiates an API version. Fails if the engine is too old.
    ///
    /// `config_dir` is left unset, so pulls through this connection do not use the credentials of `docker login`.
    async fn connect_to(endpoint: &Endpoint) -> Result<Self> {
        let socket_path = endpoint.socket_path()?;

        // Try the socket directly first, because the API client does not tell a missing socket from missing permission.
        let stream = UnixStream::connect(socket_path)
            .await
            .map_err(|error| endpoint.connect_error(&error))?;
        let listener_pid = peer_pid(&stream);
        drop(stream);

        let api = create_api_client(socket_path)
            .await
            .map_err(with_action(CONNECT_ACTION, &endpoint.address))?;
        let version = api.client_version();
        if (version.major_version, version.minor_version) < MIN_API_VERSION {
            return Err(endpoint.error(EngineErrorKind::TooOld, format!("it speaks API {version}")));
        }

        Ok(Self {
            api,
            address: endpoint.address.clone(),
            listener_pid,
            config_dir: None,
        })
    }

    /// Returns the driver options that give a new network the same MTU as Docker's default bridge. A new network does
    /// not inherit that MTU, and larger packets would be lost in a VPN.
    ///
    /// Returns `None` if there is no default bridge, or if it sets no MTU.
    async fn mtu_option(&self) -> Option<HashMap<String, String>> {
        let bridge = self.api.inspect_network("bridge", None).await.ok()?;
        let mtu = bridge.options?.remove_entry(MTU_OPTION)?;
        Some(HashMap::from([mtu]))
    }
}

async fn create_api_client(socket_path: &str) -> Result<Docker, ApiError> {
    let client = Docker::connect_with_unix(
        socket_path,
        REQUEST_TIMEOUT_SECONDS,
        bollard::API_DEFAULT_VERSION,
    )?;
    let client = client.negotiate_version().await?;

    let version = client.client_version();
    Ok(client.with_request_modifier(move |request| {
        api_version::add_version_prefix(login::correct_auth_header(request), version)
    }))
}

/// Converts the error of a failed build, and appends the end of the build's output. The engine's own message only names
/// the failed step, not the reason.
fn build_error(api_error: ApiError, output: &str) -> EngineError {
    let mut error = EngineError::from(api_error);
    let end_of_output = last_lines(output, BUILD_OUTPUT_LINES);
    error.message = format!("{}\n{end_of_output}", error.message);
    error
}

/// Returns the id of the process at the other end of a socket. Returns `None` if it is unknown, which includes a
/// process in another pid namespace, for which the kernel reports 0.
fn peer_pid(stream: &UnixStream) -> Option<i32> {
    stream.peer_cred().ok()?.pid().filter(|pid| *pid > 0)
}

/// Copies a download from the engine to `writer`. `source` names the downloaded file or image in errors.
async fn write_chunks(
    mut chunks: BoxStream<'_, Result<Bytes, ApiError>>,
    source: &str,
    writer: &mut (dyn Write + Send),
) -> Result<()> {
    while let Some(chunk) = chunks.next().await {
        let chunk = chunk.map_err(with_action("read", source))?;
        if let Err(error) = writer.write_all(&chunk) {
            let error = EngineError::new(EngineErrorKind::Other, error.to_string());
            return Err(error.with_action("store the data read from", source));
        }
    }
    Ok(())
}

#[async_trait]
impl ContainerEngine for DockerEngine {
    async fn info(&self) -> Result<EngineInfo> {
        let action = "ask the container engine at";
        let version = self
            .api
            .version()
            .await
            .map_err(with_action(action, &self.address))?;
        let info = self
            .api
            .info()
            .await
            .map_err(with_action(action, &self.address))?;

        Ok(EngineInfo {
            address: self.address.clone(),
            name: response::product_and_version(&version),
            api_version: self.api.client_version().to_string(),
            cgroup_version: response::text_or_empty(info.cgroup_version.as_ref()),
            arch: version.arch.unwrap_or_default(),
            host: response::host_from_info(info, self.listener_pid),
        })
    }

    async fn list_containers(&self, labels: &[String]) -> Result<Vec<Container>> {
        let options = query::ListContainersOptions {
            all: true,
            filters: request::label_filters(labels),
            ..Default::default()
        };
        let summaries = (self.api.list_containers(Some(options)).await)
            .or_else(response::accept_unknown_states)?;
        Ok(summaries.into_iter().map(Container::from).collect())
    }

    async fn inspect_container(&self, name: &str) -> Result<Container> {
        let details = self.api.inspect_container(name, None).await?;
        Ok(details.into())
    }

    async fn create_container(&self, spec: &ContainerSpec) -> Result<()> {
        let options = query::CreateContainerOptions {
            name: Some(spec.name.clone()),
            ..Default::default()
        };
        self.api
            .create_container(Some(options), request::container_body(spec))
            .await?;

        // Before API 1.44, a container can only be created with one network.
        if let Some(attachment) = &spec.second_network {
            let body = request::connect_body(&spec.name, attachment, 1);
            self.api.connect_network(&attachment.network, body).await?;
        }
        Ok(())
    }

    async fn start_container(&self, name: &str) -> Result<()> {
        Ok(self.api.start_container(name, None).await?)
    }

    async fn signal_container(&self, name: &str, signal: &str) -> Result<()> {
        let options = query::KillContainerOptions {
            signal: signal.to_owned(),
        };
        Ok(self.api.kill_container(name, Some(options)).await?)
    }

    async fn stop_container(&self, name: &str, grace: Duration) -> Result<()> {
        let grace_seconds = i32::try_from(grace.as_secs()).unwrap_or(i32::MAX);
        let options = query::StopContainerOptions {
            // `t` is the time until Docker kills the container.
            t: Some(grace_seconds),
            ..Default::default()
        };
        Ok(self.api.stop_container(name, Some(options)).await?)
    }

    async fn pause_container(&self, name: &str) -> Result<()> {
        Ok(self.api.pause_container(name).await?)
    }

    async fn resume_container(&self, name: &str) -> Result<()> {
        match self.api.unpause_container(name).await {
            // A container that is not paused is in the wanted state already.
            Err(ApiError::DockerResponseServerError { message, .. })
                if message.contains("is not paused") =>
            {
                Ok(())
            }
            result => Ok(result?),
        }
    }

    async fn remove_container(&self, name: &str) -> Result<()> {
        let options = query::RemoveContainerOptions {
            force: true,
            // `v` also removes the container's anonymous volumes.
            v: true,
            link: false,
        };
        ignore_not_found(self.api.remove_container(name, Some(options)).await)
    }

    async fn container_logs(&self, name: &str, lines: usize) -> Result<String> {
        let options = query::LogsOptions {
            stdout: true,
            stderr: true,
            tail: lines.to_string(),
            ..Default::default()
        };
        let chunks: Vec<LogOutput> = self.api.logs(name, Some(options)).try_collect().await?;

        let mut log = String::new();
        for chunk in chunks {
            log.push_str(&String::from_utf8_lossy(&chunk.into_bytes()));
        }
        Ok(log)
    }

    async fn upload_archive(&self, name: &str, tar: Tar) -> Result<()> {
        let options = query::UploadToContainerOptions {
            path: "/".into(),
            ..Default::default()
        };
        let body = bollard::body_try_stream(tar.into_stream());
        self.api
            .upload_to_container(name, Some(options), body)
            .await?;
        Ok(())
    }

    async fn download_archive(
        &self,
        name: &str,
        path: &str,
        writer: &mut (dyn Write + Send),
    ) -> Result<()> {
        let source = format!("{name}:{path}");
        let options = query::DownloadFromContainerOptions {
            path: path.to_owned(),
        };
        let chunks = self.api.download_from_container(name, Some(options));
        write_chunks(chunks.boxed(), &source, writer).await
    }

    async fn exec(&self, name: &str, argv: &[String]) -> Result<Exec> {
        let extra_env = Vec::new();
        let tty = false;
        self.start_exec(name, argv, extra_env, tty).await
    }

    async fn exec_exit_code(&self, id: &str) -> Result<Option<i64>> {
        let exec = self.api.inspect_exec(id).await?;
        // Some engines report the exit code 0 while the process runs.
        if exec.running == Some(true) {
            return Ok(None);
        }
        Ok(exec.exit_code)
    }

    async fn list_networks(&self, labels: &[String]) -> Result<Vec<Network>> {
        let options = query::ListNetworksOptions {
            filters: request::label_filters(labels),
        };
        let networks = self.api.list_networks(Some(options)).await?;
        Ok(networks.into_iter().map(Network::from).collect())
    }

    async fn create_network(&self, spec: &NetworkSpec) -> Result<()> {
        let body = request::network_body(spec, self.mtu_option().await);
        self.api.create_network(body).await?;
        Ok(())
    }

    async fn remove_network(&self, id: &str) -> Result<()> {
        ignore_not_found(self.api.remove_network(id).await)
    }

    async fn get_or_create_volume(&self, name: &str, labels: &Labels) -> Result<Volume> {
        let body = request::volume_body(name, labels);
        Ok(self.api.create_volume(body).await?.into())
    }

    async fn list_volumes(&self, labels: &[String]) -> Result<Vec<Volume>> {
        let options = query::ListVolumesOptions {
            filters: request::label_filters(labels),
        };
        let response = self.api.list_volumes(Some(options)).await?;
        let volumes = response.volumes.unwrap_or_default();
        Ok(volumes.into_iter().map(Volume::from).collect())
    }

    async fn remove_volume(&self, name: &str) -> Result<()> {
        let options = query::RemoveVolumeOptions { force: true };
        ignore_not_found(self.api.remove_volume(name, Some(options)).await)
    }

    async fn list_images(&self, labels: &[String]) -> Result<Vec<Image>> {
        let options = query::ListImagesOptions {
            filters: request::label_filters(labels),
            ..Default::default()
        };
        let summaries = self.api.list_images(Some(options)).await?;
        Ok(summaries.into_iter().map(Image::from).collect())
    }

    async fn inspect_image(&self, name: &str) -> Result<Option<Image>> {
        let result = self.api.inspect_image(name).await;
        match result.map_err(EngineError::from) {
            Ok(details) => Ok(Some(details.into())),
            Err(error) if error.has_kind(EngineErrorKind::NotFound) => Ok(None),
            Err(error) => Err(error),
        }
    }

    async fn load_image(&self, archive: &Path) -> Result<()> {
        let file = File::open(archive)
            .await
            .map_err(|error| EngineError::new(EngineErrorKind::Other, error.to_string()))?;
        let chunks = ReaderStream::with_capacity(file, IMAGE_CHUNK_BYTES);

        let options = query::ImportImageOptions {
            quiet: true,
            ..Default::default()
        };
        let no_credentials = None;
        let replies: Vec<_> = self
            .api
            .import_image_stream(options, chunks, no_credentials)
            .try_collect()
            .await?;

        // The engine may report a failure in one of its replies, although the request has succeeded.
        let first_error = replies
            .into_iter()
            .find_map(|reply| reply.error_detail?.message);
        match first_error {
            Some(message) => Err(EngineError::new(EngineErrorKind::Other, message)),
            None => Ok(()),
        }
    }

    async fn save_image(&self, name: &str, writer: &mut (dyn Write + Send)) -> Result<()> {
        write_chunks(self.api.export_image(name).boxed(), name, writer).await
    }

    async fn build_image(&self, name: &str, context: Tar) -> Result<String> {
        // `t` is the image's tag. `rm` and `forcerm` remove intermediate containers, also after a failure.
        let options = query::BuildImageOptions {
            t: Some(name.to_owned()),
            rm: true,
            forcerm: true,
            nocache: true,
            ..Default::default()
        };
        let no_credentials = None;
        let body = bollard::body_try_stream(context.into_stream());
        let mut replies = self.api.build_image(options, no_credentials, Some(body));

        let mut output = String::new();
        while let Some(reply) = replies.next().await {
            let progress = reply.map_err(|error| build_error(error, &output))?;
            output.push_str(&progress.stream.unwrap_or_default());
        }
        Ok(output)
    }

    async fn pull_image(
        &self,
        name: &str,
        on_progress: &mut (dyn FnMut(PullProgress) + Send),
    ) -> Result<()> {
        self.pull_with_login(name, on_progress).await
    }

    async fn tag_image(&self, image: &str, repository: &str, tag: &str) -> Result<()> {
        let options = query::TagImageOptions {
            repo: Some(repository.to_owned()),
            tag: Some(tag.to_owned()),
        };
        Ok(self.api.tag_image(image, Some(options)).await?)
    }

    async fn remove_image(&self, name: &str) -> Result<()> {
        let options = query::RemoveImageOptions {
            // Fail if a container uses the image.
            force: false,
            // Also remove its untagged parent images.
            noprune: false,
            ..Default::default()
        };
        let no_credentials = None;
        ignore_not_found(
            self.api
                .remove_image(name, Some(options), no_credentials)
                .await,
        )
    }
}
