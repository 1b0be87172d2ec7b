//! Docker's API. No other file uses bollard.

use std::collections::HashMap;
use std::io::Write;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use async_trait::async_trait;
use bollard::container::LogOutput;
use bollard::errors::Error;
use bollard::models::{
    ContainerCreateBody, ContainerInspectResponse, ContainerSummary, DeviceMapping,
    EndpointIpamConfig, EndpointSettings, HostConfig, HostConfigCgroupnsModeEnum, Ipam, IpamConfig,
    Mount, MountType, MountVolumeOptions, NetworkCreateRequest, NetworkingConfig, PortBinding,
    PortMap,
};
use bollard::{Docker, query_parameters as query};
use futures_util::{StreamExt, TryStreamExt};
use nix::sys::statfs::{self, statfs};
use tokio::fs::File;
use tokio_util::io::ReaderStream;

use super::api::{
    Container, ContainerSpec, Engine, Exec, Fault, Host, Image, Network, NetworkSpec, Pulling,
    Result, Runtime, RuntimeError, Volume, last_lines,
};
use super::archive::Tar;
use super::label::Labels;

mod endpoint;
mod exec;
mod login;
mod pull;

pub use endpoint::{Endpoint, Origin};

/// bollard's timeout for requests, in seconds. [`super::timeouts::Deadline`] has shorter timeouts for each call.
const REQUEST_LIMIT: u64 = 3600;
/// The oldest API with cgroup namespaces (Docker 20.10).
const MIN_API: (usize, usize) = (1, 41);
/// Size of the pieces in which image archives are read.
const PIECE: usize = 1 << 20;
/// Number of lines of a failed build's output in the error.
const LAST_LINES: usize = 10;
/// The option of a network that limits the size of its packets.
const MTU: &str = "com.docker.network.driver.mtu";

/// A connection to Docker.
pub struct DockerEngine {
    api: Docker,
    socket: String,
    /// The process that listens on the socket.
    pid: Option<i32>,
    /// The folder with the user's logins.
    config_dir: Option<PathBuf>,
}

impl DockerEngine {
    /// Connects to the engine that the `docker` program would use, and negotiates an API version.
    ///
    /// # Errors
    /// [`Fault::Unreachable`], [`Fault::Denied`], [`Fault::TooOld`].
    pub async fn connect() -> Result<Self> {
        let engine = Self::connect_to(&Endpoint::choose()?).await?;
        Ok(Self {
            config_dir: endpoint::config_dir(),
            ..engine
        })
    }

    /// Connects to `unix://PATH`, without the user's logins.
    ///
    /// # Errors
    /// As [`DockerEngine::connect`].
    pub async fn at(socket: &str) -> Result<Self> {
        Self::connect_to(&Endpoint {
            address: socket.to_owned(),
            origin: Origin::Variable,
        })
        .await
    }

    async fn connect_to(endpoint: &Endpoint) -> Result<Self> {
        let (op, socket, path) = (
            "reach the container engine at",
            &endpoint.address,
            endpoint.socket()?,
        );

        // Connect directly first: the API client does not distinguish a missing socket from missing permission.
        let stream = tokio::net::UnixStream::connect(path)
            .await
            .map_err(|error| endpoint.unreachable(&error))?;
        // 0 is a process in another pid namespace
        let pid = stream
            .peer_cred()
            .ok()
            .and_then(|peer| peer.pid())
            .filter(|pid| *pid > 0);
        drop(stream);

        let api = Docker::connect_with_unix(path, REQUEST_LIMIT, bollard::API_DEFAULT_VERSION)
            .map_err(on(op, socket))?;
        let api = api
            .with_request_modifier(login::correct_header)
            .negotiate_version()
            .await
            .map_err(on(op, socket))?;
        let version = api.client_version();
        if (version.major_version, version.minor_version) < MIN_API {
            return Err(endpoint.error(Fault::TooOld, format!("it speaks API {version}")));
        }

        Ok(Self {
            api,
            socket: socket.clone(),
            pid,
            config_dir: None,
        })
    }

    /// The MTU of the default bridge, as an option for a new network. New networks do not inherit it, and behind a VPN larger packets
    /// are lost. An engine without that bridge has its own default.
    async fn mtu_option(&self) -> Option<HashMap<String, String>> {
        let bridge = self.api.inspect_network("bridge", None).await.ok()?;
        Some(HashMap::from([bridge.options?.remove_entry(MTU)?]))
    }
}

#[async_trait]
impl Runtime for DockerEngine {
    async fn engine(&self) -> Result<Engine> {
        let op = "ask the container engine at";
        let version = self.api.version().await.map_err(on(op, &self.socket))?;
        let info = self.api.info().await.map_err(on(op, &self.socket))?;
        let is_podman = version
            .components
            .iter()
            .flatten()
            .any(|part| part.name.starts_with("Podman"));
        let status = info
            .driver_status
            .unwrap_or_default()
            .into_iter()
            .filter_map(|pair| <[String; 2]>::try_from(pair).ok());
        let filesystem = status
            .into_iter()
            .find_map(|[name, value]| (name == "Backing Filesystem").then_some(value));
        let store = info.docker_root_dir.unwrap_or_default();
        // containerd's image store and the storage drivers btrfs and zfs do not report a file system
        let filesystem = filesystem
            .or_else(|| local_filesystem(&store))
            .or(info.driver)
            .unwrap_or_default();
        Ok(Engine {
            name: format!(
                "{} {}",
                if is_podman { "Podman" } else { "Docker" },
                version.version.unwrap_or_default()
            ),
            api: self.api.client_version().to_string(),
            cgroup_version: info
                .cgroup_version
                .map(|v| v.to_string())
                .unwrap_or_default(),
            arch: version.arch.unwrap_or_default(),
            host: Host {
                kernel: info.kernel_version.unwrap_or_default(),
                store,
                filesystem,
                cgroup_driver: info
                    .cgroup_driver
                    .map(|d| d.to_string())
                    .unwrap_or_default(),
                rootless: info
                    .security_options
                    .unwrap_or_default()
                    .iter()
                    .any(|o| o.contains("rootless")),
                pid: self.pid,
            },
        })
    }

    async fn containers(&self, labels: &[String]) -> Result<Vec<Container>> {
        let options = query::ListContainersOptions {
            all: true,
            filters: filters(labels),
            ..Default::default()
        };
        Ok(self
            .api
            .list_containers(Some(options))
            .await?
            .into_iter()
            .map(summary)
            .collect())
    }

    async fn container(&self, name: &str) -> Result<Container> {
        Ok(inspected(self.api.inspect_container(name, None).await?))
    }

    async fn create(&self, spec: &ContainerSpec) -> Result<()> {
        let options = query::CreateContainerOptions {
            name: Some(spec.name.clone()),
            ..Default::default()
        };
        self.api.create_container(Some(options), body(spec)).await?;
        Ok(())
    }

    async fn start(&self, name: &str) -> Result<()> {
        Ok(self.api.start_container(name, None).await?)
    }

    async fn signal(&self, name: &str, signal: &str) -> Result<()> {
        let options = query::KillContainerOptions {
            signal: signal.to_owned(),
        };
        Ok(self.api.kill_container(name, Some(options)).await?)
    }

    async fn stop(&self, name: &str, grace: Duration) -> Result<()> {
        let options = query::StopContainerOptions {
            t: Some(i32::try_from(grace.as_secs()).unwrap_or(i32::MAX)),
            ..Default::default()
        };
        Ok(self.api.stop_container(name, Some(options)).await?)
    }

    async fn pause(&self, name: &str) -> Result<()> {
        Ok(self.api.pause_container(name).await?)
    }

    async fn resume(&self, name: &str) -> Result<()> {
        match self.api.unpause_container(name).await {
            Err(Error::DockerResponseServerError { message, .. })
                if message.contains("is not paused") =>
            {
                Ok(())
            }
            resumed => Ok(resumed?),
        }
    }

    async fn remove(&self, name: &str) -> Result<()> {
        let options = query::RemoveContainerOptions {
            force: true,
            v: true,
            link: false,
        };
        gone(self.api.remove_container(name, Some(options)).await)
    }

    async fn logs(&self, name: &str, lines: usize) -> Result<String> {
        let options = query::LogsOptions {
            stdout: true,
            stderr: true,
            tail: lines.to_string(),
            ..Default::default()
        };
        let pieces: Vec<LogOutput> = self.api.logs(name, Some(options)).try_collect().await?;
        Ok(pieces
            .into_iter()
            .map(|p| String::from_utf8_lossy(&p.into_bytes()).into_owned())
            .collect())
    }

    async fn put(&self, name: &str, tar: Tar) -> Result<()> {
        let options = query::UploadToContainerOptions {
            path: "/".into(),
            ..Default::default()
        };
        let tar = bollard::body_try_stream(tar.stream());
        Ok(self
            .api
            .upload_to_container(name, Some(options), tar)
            .await?)
    }

    async fn get(&self, name: &str, path: &str, to: &mut (dyn Write + Send)) -> Result<()> {
        let target = format!("{name}:{path}");
        let options = query::DownloadFromContainerOptions {
            path: path.to_owned(),
        };
        let mut pieces = self
            .api
            .download_from_container(name, Some(options))
            .boxed();
        while let Some(piece) = pieces.next().await {
            let piece = piece.map_err(on("read", &target))?;
            let op = "store the data read from";
            to.write_all(&piece).map_err(|e| RuntimeError {
                op,
                target: target.clone(),
                ..failed(Fault::Other, e.to_string())
            })?;
        }
        Ok(())
    }

    async fn exec(&self, name: &str, argv: &[String]) -> Result<Exec> {
        self.start_exec(name, argv, Vec::new(), false).await
    }

    async fn exec_code(&self, id: &str) -> Result<Option<i64>> {
        let found = self.api.inspect_exec(id).await?;
        // The exit code is missing while the process runs; some engines report 0 with `running`.
        Ok(if found.running.unwrap_or(false) {
            None
        } else {
            found.exit_code
        })
    }

    async fn networks(&self, labels: &[String]) -> Result<Vec<Network>> {
        let options = query::ListNetworksOptions {
            filters: filters(labels),
        };
        let list = self.api.list_networks(Some(options)).await?;
        Ok(list
            .into_iter()
            .map(|n| Network {
                name: n.name.unwrap_or_default(),
                labels: ordered(n.labels),
                subnet: n
                    .ipam
                    .and_then(|i| i.config)
                    .and_then(|c| c.into_iter().find_map(|c| c.subnet)),
            })
            .collect())
    }

    async fn create_network(&self, spec: &NetworkSpec) -> Result<()> {
        let request = NetworkCreateRequest {
            name: spec.name.clone(),
            driver: Some("bridge".into()),
            ipam: Some(Ipam {
                config: Some(vec![IpamConfig {
                    subnet: Some(spec.subnet.to_string()),
                    gateway: Some(spec.subnet.host(1).to_string()),
                    ..Default::default()
                }]),
                ..Default::default()
            }),
            labels: Some(spec.labels.clone().into_iter().collect()),
            options: self.mtu_option().await,
            ..Default::default()
        };
        self.api.create_network(request).await?;
        Ok(())
    }

    async fn remove_network(&self, name: &str) -> Result<()> {
        gone(self.api.remove_network(name).await)
    }

    async fn volumes(&self, labels: &[String]) -> Result<Vec<Volume>> {
        let options = query::ListVolumesOptions {
            filters: filters(labels),
        };
        let list = self.api.list_volumes(Some(options)).await?;
        Ok(list
            .volumes
            .unwrap_or_default()
            .into_iter()
            .map(|v| Volume {
                name: v.name,
                labels: ordered(Some(v.labels)),
            })
            .collect())
    }

    async fn remove_volume(&self, name: &str) -> Result<()> {
        let options = query::RemoveVolumeOptions { force: true };
        gone(self.api.remove_volume(name, Some(options)).await)
    }

    async fn images(&self, labels: &[String]) -> Result<Vec<Image>> {
        let options = query::ListImagesOptions {
            filters: filters(labels),
            ..Default::default()
        };
        let list = self.api.list_images(Some(options)).await?;
        Ok(list
            .into_iter()
            .map(|i| Image {
                id: i.id,
                // before API 1.43, untagged images have this name
                tags: i
                    .repo_tags
                    .into_iter()
                    .filter(|tag| tag != "<none>:<none>")
                    .collect(),
                labels: ordered(Some(i.labels)),
                created: i.created,
                arch: String::new(),
            })
            .collect())
    }

    async fn image(&self, name: &str) -> Result<Option<Image>> {
        match self
            .api
            .inspect_image(name)
            .await
            .map_err(RuntimeError::from)
        {
            Ok(i) => Ok(Some(Image {
                id: i.id.unwrap_or_default(),
                tags: i.repo_tags.unwrap_or_default(),
                labels: ordered(i.config.and_then(|c| c.labels)),
                created: i
                    .created
                    .and_then(|t| t.parse::<jiff::Timestamp>().ok())
                    .map_or(0, jiff::Timestamp::as_second),
                arch: i.architecture.unwrap_or_default(),
            })),
            Err(e) if e.is(Fault::NotFound) => Ok(None),
            Err(e) => Err(e),
        }
    }

    async fn load(&self, archive: &Path) -> Result<()> {
        let file = File::open(archive)
            .await
            .map_err(|e| failed(Fault::Other, e.to_string()))?;
        let pieces = ReaderStream::with_capacity(file, PIECE);
        let options = query::ImportImageOptions {
            quiet: true,
            ..Default::default()
        };
        let said: Vec<_> = self
            .api
            .import_image_stream(options, pieces, None)
            .try_collect()
            .await?;
        match said.into_iter().find_map(|info| info.error_detail?.message) {
            Some(message) => Err(failed(Fault::Other, message)),
            None => Ok(()),
        }
    }

    async fn build(&self, name: &str, context: Tar) -> Result<String> {
        let options = query::BuildImageOptions {
            t: Some(name.to_owned()),
            rm: true,
            forcerm: true,
            nocache: true,
            ..Default::default()
        };
        let context = bollard::body_try_stream(context.stream());
        let (mut build, mut said) = (
            self.api.build_image(options, None, Some(context)),
            String::new(),
        );
        loop {
            match build.try_next().await.map_err(RuntimeError::from) {
                Ok(Some(info)) => said.extend(info.stream),
                Ok(None) => return Ok(said),
                // the error only names the failed step; the reason is in the output
                Err(e) => {
                    return Err(RuntimeError {
                        said: format!("{}\n{}", e.said, last_lines(&said, LAST_LINES)),
                        ..e
                    });
                }
            }
        }
    }

    async fn pull(&self, name: &str, progress: &mut (dyn FnMut(Pulling) + Send)) -> Result<()> {
        self.pull_with_login(name, progress).await
    }

    async fn remove_image(&self, name: &str) -> Result<()> {
        let options = query::RemoveImageOptions {
            force: false,
            noprune: false,
            ..Default::default()
        };
        gone(
            self.api
                .remove_image(name, Some(options), None)
                .await
                .map(drop),
        )
    }
}

/// The file system of a folder on this machine, if it is one on which nodes need more.
fn local_filesystem(folder: &str) -> Option<String> {
    match statfs(folder).ok()?.filesystem_type() {
        statfs::BTRFS_SUPER_MAGIC => Some("btrfs".to_owned()),
        statfs::XFS_SUPER_MAGIC => Some("xfs".to_owned()),
        _ => None,
    }
}

fn filters(labels: &[String]) -> Option<HashMap<String, Vec<String>>> {
    (!labels.is_empty()).then(|| HashMap::from([("label".to_owned(), labels.to_vec())]))
}

fn ordered(labels: Option<HashMap<String, String>>) -> Labels {
    labels.unwrap_or_default().into_iter().collect()
}

/// The request that creates a container.
fn body(spec: &ContainerSpec) -> ContainerCreateBody {
    let owned = |list: &[String]| (!list.is_empty()).then(|| list.to_vec());
    let labels: HashMap<String, String> = spec.labels.clone().into_iter().collect();
    let ports: PortMap = spec
        .ports
        .iter()
        .map(|(inside, host)| {
            let binding = PortBinding {
                host_ip: Some("127.0.0.1".into()),
                host_port: Some(host.to_string()),
            };
            (format!("{inside}/tcp"), Some(vec![binding]))
        })
        .collect();
    let volume = |target: &String| Mount {
        target: Some(target.clone()),
        typ: Some(MountType::VOLUME),
        volume_options: Some(MountVolumeOptions {
            labels: Some(labels.clone()),
            ..Default::default()
        }),
        ..Default::default()
    };
    let device = |path: &String| DeviceMapping {
        path_on_host: Some(path.clone()),
        path_in_container: Some(path.clone()),
        cgroup_permissions: Some("rwm".into()),
    };
    let host_config = HostConfig {
        cap_add: owned(&spec.capabilities),
        devices: Some(spec.devices.iter().map(device).collect()),
        tmpfs: Some(
            spec.tmpfs
                .iter()
                .map(|t| (t.clone(), String::new()))
                .collect(),
        ),
        mounts: Some(spec.volumes.iter().map(volume).collect()),
        binds: owned(&spec.binds),
        port_bindings: Some(ports),
        network_mode: spec.network.as_ref().map(|(name, _)| name.clone()),
        ..if spec.unconfined {
            unconfined()
        } else {
            HostConfig::default()
        }
    };
    let networking_config = spec
        .network
        .as_ref()
        .map(|(name, address)| NetworkingConfig {
            endpoints_config: Some(HashMap::from([(
                name.clone(),
                EndpointSettings {
                    ipam_config: Some(EndpointIpamConfig {
                        ipv4_address: Some(address.to_string()),
                        ..Default::default()
                    }),
                    ..Default::default()
                },
            )])),
        });
    ContainerCreateBody {
        hostname: Some(spec.name.chars().take(63).collect()),
        image: Some(spec.image.clone()),
        entrypoint: owned(&spec.entrypoint),
        cmd: owned(&spec.cmd),
        env: owned(&spec.env),
        exposed_ports: Some(spec.ports.keys().map(|p| format!("{p}/tcp")).collect()),
        labels: Some(labels),
        stop_signal: spec.stop_signal.clone(),
        host_config: Some(host_config),
        networking_config,
        ..Default::default()
    }
}

/// The settings that systemd and containerd need, without `--privileged`.
fn unconfined() -> HostConfig {
    HostConfig {
        // seccomp: mount, unshare and keyctl; apparmor: mounts inside; the empty lists of masked and read-only paths are the API's form
        // of `systempaths=unconfined`, needed to remount /sys and to write /proc/sys
        security_opt: Some(vec![
            "seccomp=unconfined".into(),
            "apparmor=unconfined".into(),
        ]),
        masked_paths: Some(Vec::new()),
        readonly_paths: Some(Vec::new()),
        // nested containers get their own device rules, which must be allowed here too
        device_cgroup_rules: Some(vec!["a *:* rwm".into()]),
        // a daemon's defaults could put another program in front of systemd, or another user behind its root
        init: Some(false),
        userns_mode: Some("host".into()),
        // kubelet and systemd must see the same cgroup root
        cgroupns_mode: Some(HostConfigCgroupnsModeEnum::PRIVATE),
        ..Default::default()
    }
}

fn summary(c: ContainerSummary) -> Container {
    Container {
        id: c.id.unwrap_or_default(),
        name: c
            .names
            .and_then(|n| n.into_iter().next())
            .unwrap_or_default()
            .trim_start_matches('/')
            .to_owned(),
        labels: ordered(c.labels),
        image: c.image.unwrap_or_default(),
        state: c.state.map(|s| s.to_string()).unwrap_or_default(),
        exit_code: None,
        address: c
            .network_settings
            .and_then(|s| s.networks)
            .and_then(first_address),
        ports: c
            .ports
            .unwrap_or_default()
            .into_iter()
            .filter_map(|p| Some((p.private_port, p.public_port?)))
            .collect(),
    }
}

fn inspected(c: ContainerInspectResponse) -> Container {
    let state = c.state.unwrap_or_default();
    let config = c.config.unwrap_or_default();
    // The configured port bindings: the active ones are missing for a stopped container.
    let bindings = c
        .host_config
        .and_then(|h| h.port_bindings)
        .unwrap_or_default();
    let port = |(inside, hosts): (String, Option<Vec<PortBinding>>)| {
        let inside: u16 = inside.split('/').next()?.parse().ok()?;
        Some((inside, hosts?.first()?.host_port.as_ref()?.parse().ok()?))
    };
    Container {
        id: c.id.unwrap_or_default(),
        name: c
            .name
            .unwrap_or_default()
            .trim_start_matches('/')
            .to_owned(),
        labels: ordered(config.labels),
        image: config.image.unwrap_or_default(),
        state: state.status.map(|s| s.to_string()).unwrap_or_default(),
        exit_code: state.exit_code,
        address: c
            .network_settings
            .and_then(|s| s.networks)
            .and_then(first_address),
        ports: bindings.into_iter().filter_map(port).collect(),
    }
}

/// The configured address, if any: the active one is missing while a container is stopped.
fn first_address(networks: HashMap<String, EndpointSettings>) -> Option<Ipv4Addr> {
    networks.into_values().find_map(|n| {
        let fixed = n
            .ipam_config
            .and_then(|c| c.ipv4_address)
            .and_then(|a| a.parse().ok());
        fixed.or_else(|| n.ip_address?.parse().ok())
    })
}

fn gone(result: Result<(), Error>) -> Result<()> {
    match result.map_err(RuntimeError::from) {
        Err(e) if e.is(Fault::NotFound) => Ok(()),
        result => result,
    }
}

/// An error of the current call: [`super::timeouts`] adds what it does with what.
fn failed(fault: Fault, said: String) -> RuntimeError {
    RuntimeError {
        op: "",
        target: String::new(),
        said,
        fault,
    }
}

impl From<Error> for RuntimeError {
    fn from(error: Error) -> Self {
        match &error {
            Error::DockerResponseServerError {
                status_code,
                message,
            } => failed(answer(*status_code, message), message.clone()),
            Error::SocketNotFoundError(path) => {
                failed(Fault::Unreachable, format!("no socket at {path}"))
            }
            Error::RequestTimeoutError => failed(Fault::Late, error.to_string()),
            Error::HyperLegacyError { .. }
            | Error::HyperResponseError { .. }
            | Error::IOError { .. } => failed(Fault::Unreachable, chain(&error)),
            _ => failed(Fault::Other, chain(&error)),
        }
    }
}

/// Converts the error of a call that is not the whole of an engine call.
fn on(op: &'static str, target: &str) -> impl FnOnce(Error) -> RuntimeError {
    move |e| RuntimeError {
        op,
        target: target.to_owned(),
        ..e.into()
    }
}

/// Classifies an error by status and, where the engine only returns 500, by its text: Docker 20.10 and 28, Podman 5.
fn answer(status: u16, message: &str) -> Fault {
    let has = |words: &[&str]| words.iter().any(|w| message.contains(w));
    match status {
        404 if has(&["No such", "no such", "not found", "Could not find the file"]) => {
            Fault::NotFound
        }
        409 if has(&[
            "is already in use by container",
            "network with name",
            "already exists",
        ]) =>
        {
            Fault::NameTaken
        }
        _ if has(&["that name is already in use"]) => Fault::NameTaken,
        _ if has(&["port is already allocated", "address already in use"])
            && !has(&["Address already in use, requested ip"]) =>
        {
            Fault::PortTaken
        }
        _ if has(&[
            "Pool overlaps",
            "overlaps with existing",
            "non-overlapping IPv4 address pool",
            "invalid pool request",
            "is already used on the host",
        ]) =>
        {
            Fault::SubnetTaken
        }
        _ => Fault::Other,
    }
}

fn chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut next = error.source();
    while let Some(cause) = next {
        let cause_text = cause.to_string();
        if !text.contains(&cause_text) {
            text = format!("{text}: {cause_text}");
        }
        next = cause.source();
    }
    text
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn answers_are_sorted_by_what_can_be_done() {
        let cases = [
            (404, "No such container: x", Fault::NotFound),
            (404, "network x not found", Fault::NotFound),
            (
                404,
                "Could not find the file /a/b in container x",
                Fault::NotFound,
            ),
            (
                409,
                r#"Conflict. The container name "/x" is already in use by container "ab""#,
                Fault::NameTaken,
            ),
            (409, "network with name x already exists", Fault::NameTaken),
            (
                500,
                "driver failed programming external connectivity: Bind for 127.0.0.1:80 failed: port is already allocated",
                Fault::PortTaken,
            ),
            (
                500,
                "Error starting userland proxy: listen tcp4 127.0.0.1:80: bind: address already in use",
                Fault::PortTaken,
            ),
            (
                403,
                "Pool overlaps with other one on this address space",
                Fault::SubnetTaken,
            ),
            (
                500,
                r#"creating container storage: the container name "x" is already in use by ab: that name is already in use"#,
                Fault::NameTaken,
            ),
            (
                500,
                "subnet 10.1.0.0/16 is already used on the host or by another config",
                Fault::SubnetTaken,
            ),
            (500, "something new", Fault::Other),
        ];
        for (status, message, want) in cases {
            assert_eq!(answer(status, message), want, "{message}");
        }
    }

    #[test]
    fn a_node_is_not_privileged_and_its_ports_stay_on_loopback() {
        let spec = ContainerSpec {
            unconfined: true,
            ports: BTreeMap::from([(6443, 40_000)]),
            volumes: vec!["/var".into()],
            ..Default::default()
        };
        let host = body(&spec).host_config.expect("there");
        assert_ne!(host.privileged, Some(true));
        assert_eq!(
            (host.init, host.userns_mode.as_deref()),
            (Some(false), Some("host"))
        );
        let bound = host
            .port_bindings
            .expect("there")
            .remove("6443/tcp")
            .flatten()
            .expect("bound");
        assert_eq!(bound[0].host_ip.as_deref(), Some("127.0.0.1"));
        assert!(
            host.mounts.expect("there")[0].source.is_none(),
            "anonymous, so that it is removed with the container"
        );
    }
}
