//! The container engine calls that joinder needs, and their types.

use std::collections::BTreeMap;
use std::fmt;
use std::io::Write;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::Path;
use std::pin::Pin;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::stream::BoxStream;
use ipnet::{Ipv4Net, Ipv6Net};
use tokio::io::AsyncWrite;

use super::archive::Tar;
pub use super::archive::read_single_file;
pub use super::error::Result;
use super::label::Labels;
pub use joinder_system::process::Pipe;

/// The engine's description of itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EngineInfo {
    /// Name and version, `Docker 20.10.24`.
    pub name: String,
    /// Where it is reached, `unix:///var/run/docker.sock`.
    pub address: String,
    /// The version in use, `1.41`.
    pub api_version: String,
    /// `1` or `2`.
    pub cgroup_version: String,
    /// The architecture of its containers, with Go's names, `amd64`.
    pub arch: String,
    pub host: EngineHost,
}

impl EngineInfo {
    pub fn describe(&self) -> String {
        format!(
            "{} (API {}, cgroup v{})",
            self.name, self.api_version, self.cgroup_version
        )
    }
}

/// The machine that the engine runs on, as reported by the engine. Unknown values are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EngineHost {
    /// The kernel's release.
    pub kernel: String,
    /// The folder for images, containers and volumes.
    pub data_dir: String,
    /// The file system of that folder: `extfs`, `xfs`, `btrfs`.
    pub filesystem: String,
    /// `cgroupfs`, `systemd` or `none`.
    pub cgroup_driver: String,
    pub is_rootless: bool,
    /// Whether it writes its rules with nftables instead of iptables, an option since Docker 29.
    pub uses_nftables: bool,
    /// The process that listens on its socket, if it runs on this machine.
    pub pid: Option<i32>,
}

/// A container to create. Anything not set here uses the engine's defaults.
#[derive(Clone, Debug, Default)]
pub struct ContainerSpec {
    pub name: String,
    /// Default: its name.
    pub hostname: Option<String>,
    /// Further entries of its `/etc/hosts`.
    pub hosts: BTreeMap<String, IpAddr>,
    /// Where the engine sends DNS queries for names other than those of containers. Default: to its machine's name servers.
    pub name_server: Option<IpAddr>,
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
    /// Run without seccomp, `AppArmor`, `SELinux`, masked and read-only paths, with all devices allowed and a private cgroup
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
    pub network: Option<NetworkAttachment>,
    /// The network of its second interface.
    pub second_network: Option<NetworkAttachment>,
    /// Container ports, and the ports on 127.0.0.1 that lead to them.
    pub ports: BTreeMap<u16, u16>,
}

/// The network that a container is connected to, and its fixed address there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NetworkAttachment {
    /// The name of the network.
    pub network: String,
    pub address: Ipv4Addr,
    /// Only in a network with IPv6.
    pub ipv6_address: Option<Ipv6Addr>,
}

impl NetworkAttachment {
    /// The interface's MAC address. It is the one that Docker derived from the IPv4 address before version 28; later versions and Podman
    /// would choose a random one at each start.
    pub fn mac_address(&self) -> String {
        let bytes = self.address.octets().map(|byte| format!("{byte:02x}"));
        format!("02:42:{}", bytes.join(":"))
    }
}

/// An existing container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Container {
    pub id: String,
    /// Without the leading slash.
    pub name: String,
    pub labels: Labels,
    /// The image that it was created from, as named at that time.
    pub image: String,
    /// `created`, `running`, `paused`, `exited`, …
    pub state: String,
    /// Only known if it has exited and the engine was asked for this container alone.
    pub exit_code: Option<i64>,
    /// When it was last started, in the engine's words. Only known if the engine was asked for this container alone.
    pub started_at: Option<String>,
    /// Address in the first network that has one.
    pub address: Option<Ipv4Addr>,
    /// The same for IPv6. Only a running container has one.
    pub ipv6_address: Option<Ipv6Addr>,
    /// Host ports by container port.
    pub ports: BTreeMap<u16, u16>,
}

impl Container {
    pub fn is_running(&self) -> bool {
        self.state == "running"
    }
}

/// A bridge network to create.
#[derive(Clone, Debug)]
pub struct NetworkSpec {
    pub name: String,
    pub subnet: Subnet,
    /// Whether it also has the IPv6 addresses of its subnet.
    pub has_ipv6: bool,
    /// Whether it has no route to other networks, and no published ports.
    pub is_internal: bool,
    pub labels: Labels,
}

/// A /24 by its first three bytes, and the /64 that goes with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Subnet(pub [u8; 3]);

impl Subnet {
    pub fn containing(address: Ipv4Addr) -> Self {
        let [a, b, c, _] = address.octets();
        Self([a, b, c])
    }

    pub fn address(self, last_byte: u8) -> Ipv4Addr {
        let [a, b, c] = self.0;
        Ipv4Addr::new(a, b, c, last_byte)
    }

    /// Returns the unique local IPv6 address that is written with the same digits as the IPv4 address that ends in
    /// `last_byte`. For example, `10.213.7.11` becomes `fd00:10:213:7::11`.
    pub fn ipv6_address(self, last_byte: u8) -> Ipv6Addr {
        let [a, b, c] = self.0.map(with_same_digits_in_hex);
        Ipv6Addr::new(0xfd00, a, b, c, 0, 0, 0, with_same_digits_in_hex(last_byte))
    }

    pub fn ipv4_range(self) -> Ipv4Net {
        Ipv4Net::new_assert(self.address(0), 24)
    }

    pub fn ipv6_range(self) -> Ipv6Net {
        Ipv6Net::new_assert(self.ipv6_address(0), 64)
    }
}

/// Returns the number whose hexadecimal digits are the decimal digits of `number`. For example, 213 becomes 0x213.
fn with_same_digits_in_hex(number: u8) -> u16 {
    let number = u16::from(number);
    let hundreds = number / 100;
    let tens = number / 10 % 10;
    let ones = number % 10;

    hundreds * 0x100 + tens * 0x10 + ones
}

impl fmt::Display for Subnet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/24", self.address(0))
    }
}

/// An existing network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Network {
    /// Docker before 25 lets two networks have the same name.
    pub id: String,
    pub name: String,
    pub labels: Labels,
    /// Its first IPv4 subnet in CIDR form.
    pub subnet: Option<String>,
}

/// An existing volume.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Volume {
    pub name: String,
    pub labels: Labels,
}

/// An existing image.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Image {
    /// `sha256:…`.
    pub id: String,
    /// `name:tag` forms; empty for a dangling image.
    pub tags: Vec<String>,
    pub labels: Labels,
    /// Seconds since the epoch; 0 where unknown.
    pub created: i64,
    /// The processor that it is for, with Go's names; empty where unknown.
    pub arch: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PullProgress {
    /// As the engine names it: `Downloading`, `Extracting`.
    pub status: String,
    /// Over all layers.
    pub done_bytes: u64,
    /// Of the layers that were started.
    pub total_bytes: u64,
}

/// Some bytes that a process has written. They need not be whole lines.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutputChunk {
    pub pipe: Pipe,
    pub bytes: Bytes,
}

/// A process's output. Ends when the process ends.
pub type ExecOutputStream = BoxStream<'static, Result<OutputChunk>>;

/// A process started in a container. Dropping it does not end the process: the engine has no call for that.
pub struct Exec {
    pub id: String,
    /// Its standard input.
    pub input: Pin<Box<dyn AsyncWrite + Send>>,
    pub output: ExecOutputStream,
}

/// The engine. Errors name the object of the call. Removing something that does not exist succeeds.
#[async_trait]
pub trait ContainerEngine: Send + Sync {
    /// Returns whether a call that creates something has not been answered, so that the engine may still create the
    /// object. Only an implementation that tracks its calls can know this; the default is `false`.
    fn has_unanswered_creations(&self) -> bool {
        false
    }

    async fn info(&self) -> Result<EngineInfo>;

    /// Containers with all these labels (`key` or `key=value`), running or not.
    async fn list_containers(&self, labels: &[String]) -> Result<Vec<Container>>;

    /// Returns the container with this name. Fails with [`super::EngineErrorKind::NotFound`] if it does not exist.
    async fn inspect_container(&self, name: &str) -> Result<Container>;

    /// Creates a container, but does not start it.
    async fn create_container(&self, spec: &ContainerSpec) -> Result<()>;

    /// Starts a container. Does nothing if it is already running.
    async fn start_container(&self, name: &str) -> Result<()>;

    /// Sends a signal (`SIGKILL`, `SIGHUP`, …) to the first process of a container.
    async fn signal_container(&self, name: &str, signal: &str) -> Result<()>;

    /// Sends a container its stop signal, and KILL after `grace`; returns when it has ended. Does nothing if it has ended already.
    async fn stop_container(&self, name: &str, grace: Duration) -> Result<()>;

    /// Freezes all processes of a container.
    async fn pause_container(&self, name: &str) -> Result<()>;

    /// Lets the processes of a paused container continue. Does nothing if the container is not paused.
    async fn resume_container(&self, name: &str) -> Result<()>;

    /// Kills and removes a container with its anonymous volumes.
    async fn remove_container(&self, name: &str) -> Result<()>;

    /// The last lines of the first process's output.
    async fn container_logs(&self, name: &str, lines: usize) -> Result<String>;

    /// Unpacks a tar archive to `/` in a container, running or not.
    async fn upload_archive(&self, name: &str, tar: Tar) -> Result<()>;

    /// Writes a file or folder of a container to `writer` as a tar archive.
    async fn download_archive(
        &self,
        name: &str,
        path: &str,
        writer: &mut (dyn Write + Send),
    ) -> Result<()>;

    /// Starts a process in a running container.
    async fn exec(&self, name: &str, argv: &[String]) -> Result<Exec>;

    /// Returns the exit code of a process that [`Self::exec`] has started, or `None` while it is still running.
    async fn exec_exit_code(&self, id: &str) -> Result<Option<i64>>;

    /// Networks with all these labels; all networks if the list is empty.
    async fn list_networks(&self, labels: &[String]) -> Result<Vec<Network>>;

    /// Creates a network. Fails with [`super::EngineErrorKind::SubnetTaken`] if its subnet overlaps with another one.
    async fn create_network(&self, spec: &NetworkSpec) -> Result<()>;

    /// Removes the network with this ID or name.
    async fn remove_network(&self, id: &str) -> Result<()>;

    /// Creates a volume unless one has this name, in one atomic step. Returns the volume that has the name now.
    async fn get_or_create_volume(&self, name: &str, labels: &Labels) -> Result<Volume>;

    /// Volumes with all these labels.
    async fn list_volumes(&self, labels: &[String]) -> Result<Vec<Volume>>;

    async fn remove_volume(&self, name: &str) -> Result<()>;

    /// Images with all these labels.
    async fn list_images(&self, labels: &[String]) -> Result<Vec<Image>>;

    /// An image by name or id; `None` if it does not exist.
    async fn inspect_image(&self, name: &str) -> Result<Option<Image>>;

    /// Loads a `docker save` archive from a file.
    async fn load_image(&self, archive: &Path) -> Result<()>;

    /// Writes an image to `writer`, as `docker save` does.
    async fn save_image(&self, name: &str, writer: &mut (dyn Write + Send)) -> Result<()>;

    /// Builds and names an image from a build context with a `Dockerfile`, using the engine's builder. Returns the builder's output.
    async fn build_image(&self, name: &str, context: Tar) -> Result<String>;

    /// Pulls an image, with the credentials of `docker login`. The engine uses its own proxies.
    async fn pull_image(
        &self,
        name: &str,
        on_progress: &mut (dyn FnMut(PullProgress) + Send),
    ) -> Result<()>;

    /// Gives the image with this name or id one more name, `repository:tag`.
    async fn tag_image(&self, image: &str, repository: &str, tag: &str) -> Result<()>;

    /// Removes an image's name; the last name also removes the image.
    async fn remove_image(&self, name: &str) -> Result<()>;
}

pub fn last_lines(text: &str, max_lines: usize) -> String {
    let lines: Vec<&str> = text.lines().collect();
    let first = lines.len().saturating_sub(max_lines);
    lines[first..].join("\n")
}
