//! The container engine calls that joinder needs, their types, and their errors, which are classified by what the caller can do about them.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::net::Ipv4Addr;
use std::path::Path;
use std::pin::Pin;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::stream::BoxStream;
use thiserror::Error;
use tokio::io::AsyncWrite;

use super::archive::{Tar, files};
use super::label::Labels;
pub use crate::sys::process::Pipe;

/// The engine's description of itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Engine {
    /// Name and version, `Docker 20.10.24`.
    pub name: String,
    /// API version in use, `1.41`.
    pub api: String,
    /// `1` or `2`.
    pub cgroup_version: String,
    /// The architecture of its containers, with Go's names, `amd64`.
    pub arch: String,
    /// The machine that it runs on.
    pub host: Host,
}

/// The machine that the engine runs on, as reported by the engine. Unknown values are empty or 0.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Host {
    /// The kernel's release.
    pub kernel: String,
    /// The folder for images, containers and volumes.
    pub store: String,
    /// The file system of that folder: `extfs`, `xfs`, `btrfs`.
    pub filesystem: String,
    /// `cgroupfs`, `systemd` or `none`.
    pub cgroup_driver: String,
    /// Whether it runs rootless.
    pub rootless: bool,
    /// The process that listens on its socket, if it runs on this machine.
    pub pid: Option<i32>,
}

impl Engine {
    /// In one line.
    pub fn describe(&self) -> String {
        format!(
            "{} (API {}, cgroup v{})",
            self.name, self.api, self.cgroup_version
        )
    }
}

/// A container to create. Anything not set here uses the engine's defaults.
#[derive(Clone, Debug, Default)]
pub struct ContainerSpec {
    /// Name and host name.
    pub name: String,
    /// Image name or id.
    pub image: String,
    /// Replaces the image's entry point when not empty.
    pub entrypoint: Vec<String>,
    /// Arguments after the entry point.
    pub cmd: Vec<String>,
    /// `NAME=value`.
    pub env: Vec<String>,
    /// Labels of the container and of its anonymous volumes.
    pub labels: Labels,
    /// Linux capabilities to add, without the `CAP_` prefix.
    pub capabilities: Vec<String>,
    /// Run without seccomp, `AppArmor`, masked and read-only paths, with all devices allowed and a private cgroup
    /// namespace. Still not `--privileged`.
    pub unconfined: bool,
    /// Device nodes to pass in, same path inside.
    pub devices: Vec<String>,
    /// Paths that get a tmpfs.
    pub tmpfs: Vec<String>,
    /// Paths that get an anonymous volume, which is removed with the container.
    pub volumes: Vec<String>,
    /// Folders of the engine's machine to mount, `FROM:TO` or `FROM:TO:ro`.
    pub binds: Vec<String>,
    /// Signal that asks the first process to shut down.
    pub stop_signal: Option<String>,
    /// Network and fixed address.
    pub network: Option<(String, Ipv4Addr)>,
    /// Container ports, and the ports on 127.0.0.1 that lead to them.
    pub ports: BTreeMap<u16, u16>,
}

/// An existing container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Container {
    /// The engine's id.
    pub id: String,
    /// Its name, without the leading slash.
    pub name: String,
    /// Its labels.
    pub labels: Labels,
    /// The image that it was created from, as named at that time.
    pub image: String,
    /// `created`, `running`, `paused`, `exited`, …
    pub state: String,
    /// Exit code, if it has exited and the engine was asked for this container alone.
    pub exit_code: Option<i64>,
    /// Address in the first network that has one.
    pub address: Option<Ipv4Addr>,
    /// Host ports by container port.
    pub ports: BTreeMap<u16, u16>,
}

/// A bridge network to create.
#[derive(Clone, Debug)]
pub struct NetworkSpec {
    /// Its name.
    pub name: String,
    /// First three bytes of the /24.
    pub subnet: Subnet,
    /// Labels.
    pub labels: Labels,
}

/// A /24 by its first three bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Subnet(pub [u8; 3]);

impl Subnet {
    /// The address with this last byte.
    pub fn host(self, last: u8) -> Ipv4Addr {
        let [a, b, c] = self.0;
        Ipv4Addr::new(a, b, c, last)
    }

    /// The subnet that holds an address.
    pub fn of(address: Ipv4Addr) -> Self {
        let [a, b, c, _] = address.octets();
        Self([a, b, c])
    }
}

impl std::fmt::Display for Subnet {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/24", self.host(0))
    }
}

/// An existing network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Network {
    /// Its name.
    pub name: String,
    /// Its labels.
    pub labels: Labels,
    /// Its first IPv4 subnet in CIDR form.
    pub subnet: Option<String>,
}

/// An existing volume.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Volume {
    /// Its name.
    pub name: String,
    /// Its labels.
    pub labels: Labels,
}

/// An existing image.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Image {
    /// `sha256:…`.
    pub id: String,
    /// `name:tag` forms; empty for a dangling image.
    pub tags: Vec<String>,
    /// Its labels.
    pub labels: Labels,
    /// Seconds since the epoch; 0 where unknown.
    pub created: i64,
    /// The processor that it is for, in Go's words; empty where unknown.
    pub arch: String,
}

/// The progress of a pull.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pulling {
    /// The current action in the engine's words: `Downloading`, `Extracting`.
    pub doing: String,
    /// Bytes done, over all layers.
    pub done: u64,
    /// Total bytes of the layers that were started.
    pub total: u64,
}

/// A process's output in pieces, which are not lines. Ends when the process ends.
pub type Pieces = BoxStream<'static, Result<(Pipe, Bytes)>>;

/// A process started in a container. Dropping it does not end the process: the engine has no call for that.
pub struct Exec {
    /// The engine's id.
    pub id: String,
    /// Its standard input.
    pub input: Pin<Box<dyn AsyncWrite + Send>>,
    /// Its output.
    pub output: Pieces,
}

/// The engine. Errors name the object of the call. Removing something that does not exist succeeds.
#[async_trait]
pub trait Runtime: Send + Sync {
    /// Whether a call timed out that may still create something. Only implementations with timeouts can know.
    fn has_open_calls(&self) -> bool {
        false
    }

    /// Describes the engine.
    async fn engine(&self) -> Result<Engine>;

    /// Containers with all these labels (`key` or `key=value`), running or not.
    async fn containers(&self, labels: &[String]) -> Result<Vec<Container>>;
    /// One container by name; [`super::Fault::NotFound`] if it does not exist.
    async fn container(&self, name: &str) -> Result<Container>;
    /// Creates a container without starting it.
    async fn create(&self, spec: &ContainerSpec) -> Result<()>;
    /// Starts a container; does nothing if it is running.
    async fn start(&self, name: &str) -> Result<()>;
    /// Sends a signal (`SIGKILL`, `SIGHUP`, …) to the first process of a container.
    async fn signal(&self, name: &str, signal: &str) -> Result<()>;
    /// Sends a container its stop signal, and KILL after `grace`; returns when it has ended. Does nothing if it has ended already.
    async fn stop(&self, name: &str, grace: Duration) -> Result<()>;
    /// Freezes all processes of a container.
    async fn pause(&self, name: &str) -> Result<()>;
    /// Resumes a frozen container; does nothing if it is not frozen.
    async fn resume(&self, name: &str) -> Result<()>;
    /// Kills and removes a container with its anonymous volumes.
    async fn remove(&self, name: &str) -> Result<()>;
    /// The last lines of the first process's output.
    async fn logs(&self, name: &str, lines: usize) -> Result<String>;

    /// Unpacks a tar archive to `/` in a container, running or not.
    async fn put(&self, name: &str, tar: Tar) -> Result<()>;
    /// Writes a file or folder of a container to `to` as a tar archive.
    async fn get(&self, name: &str, path: &str, to: &mut (dyn Write + Send)) -> Result<()>;
    /// Starts a process in a running container.
    async fn exec(&self, name: &str, argv: &[String]) -> Result<Exec>;
    /// The exit code of an exec; `None` while it runs.
    async fn exec_code(&self, id: &str) -> Result<Option<i64>>;

    /// Networks with all these labels; all networks if the list is empty.
    async fn networks(&self, labels: &[String]) -> Result<Vec<Network>>;
    /// Creates a network; [`super::Fault::SubnetTaken`] if the subnet overlaps with another one.
    async fn create_network(&self, spec: &NetworkSpec) -> Result<()>;
    /// Removes a network.
    async fn remove_network(&self, name: &str) -> Result<()>;
    /// Volumes with all these labels.
    async fn volumes(&self, labels: &[String]) -> Result<Vec<Volume>>;
    /// Removes a volume.
    async fn remove_volume(&self, name: &str) -> Result<()>;

    /// Images with all these labels.
    async fn images(&self, labels: &[String]) -> Result<Vec<Image>>;
    /// One image by name or id; `None` if it does not exist.
    async fn image(&self, name: &str) -> Result<Option<Image>>;
    /// Loads a `docker save` archive from a file.
    async fn load(&self, archive: &Path) -> Result<()>;
    /// Builds and names an image from a build context with a `Dockerfile`, using the engine's builder. Returns the builder's output.
    async fn build(&self, name: &str, context: Tar) -> Result<String>;
    /// Pulls an image, with the credentials of `docker login`. The engine uses its own proxies.
    async fn pull(&self, name: &str, progress: &mut (dyn FnMut(Pulling) + Send)) -> Result<()>;
    /// Removes an image's name; the last name also removes the image.
    async fn remove_image(&self, name: &str) -> Result<()>;
}

/// Reads the file in a tar archive that contains only one.
///
/// # Errors
/// If the archive is invalid or contains no file.
pub fn only_file(tar: &[u8]) -> io::Result<Vec<u8>> {
    let file = files(tar)?.into_iter().next();
    file.map(|(_, bytes)| bytes)
        .ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "the archive contains no file"))
}

/// The last `most` lines of a text.
pub fn last_lines(text: &str, most: usize) -> String {
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(most)..].join("\n")
}

/// The kind of a failed engine call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Nothing listens on the engine's socket, or the connection was lost.
    Unreachable,
    /// This user has no access to the engine.
    Denied,
    /// The engine is too old for joinder.
    TooOld,
    /// No such container, network, volume, image or exec; or a registry does not give the image to this user.
    NotFound,
    /// The name is taken.
    NameTaken,
    /// The host port is taken.
    PortTaken,
    /// The subnet overlaps with another network, or it has no free address.
    SubnetTaken,
    /// No answer in time. The call may still have been executed.
    Late,
    /// Anything else.
    Other,
}

/// A failed engine call: the action, its object, and the engine's message.
#[derive(Debug, Error)]
#[error("cannot {op} {target}: {said}{}", hint(*.fault))]
pub struct RuntimeError {
    /// The action, as a verb phrase: `create container`. Empty until [`super::timeouts::limited`] has set it and the object.
    pub op: &'static str,
    /// The object of the action.
    pub target: String,
    /// The engine's message.
    pub said: String,
    /// The kind of failure.
    pub fault: Fault,
}

impl RuntimeError {
    /// Whether the call failed in this way.
    pub fn is(&self, fault: Fault) -> bool {
        self.fault == fault
    }
}

fn hint(fault: Fault) -> &'static str {
    match fault {
        Fault::Unreachable => {
            "\nhint: is the engine running? Start it (`systemctl start docker`, or `dockerd &` where there is no init system), or name its socket in DOCKER_HOST"
        }
        Fault::Denied => {
            "\nhint: this user may not talk to the engine: run as root, or join the group that owns the socket (`usermod -aG docker USER`, then log in again)"
        }
        Fault::TooOld => "\nhint: joinder needs Docker 20.10 (API 1.41) or newer",
        Fault::Late => "\nhint: the engine did not answer in time and may still execute the call",
        _ => "",
    }
}

/// The result of an engine call.
pub type Result<T, E = RuntimeError> = std::result::Result<T, E>;
