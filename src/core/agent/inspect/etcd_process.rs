//! What the running etcd really does, as the kernel sees it: where its files are, and on which sockets it answers anonymous clients.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures_util::future::try_join_all;
use procfs::net::TcpState;
use procfs::process::{FDTarget, MountInfo, MountInfos, Process};
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::InspectError;
use super::probe_connection::{connect_directly, with_probe_timeout};
use crate::http_client::{Method, request_over};
use crate::procfs_reader::ProcFs;
use crate::{PROBE_SOURCE, tls};
use joinder_model::event::inspection::{Listener, StoredFile};

/// etcd serves this to clients and to peers, but not on its port for metrics, which needs no certificate.
const CLIENT_AND_PEER_PATH: &str = "/version";

/// The etcd that runs on this node.
pub(super) struct EtcdProcess {
    process: Process,
}

impl EtcdProcess {
    pub(super) fn find() -> Result<Self, InspectError> {
        let etcd = ProcFs::of_node()
            .find_oldest(&["etcd"])
            .pop()
            .ok_or_else(|| InspectError::missing("a running etcd"))?;
        let process = Process::new(etcd.pid.cast_signed())?;
        Ok(Self { process })
    }

    /// Finds etcd's database and its write-ahead log among its open files, and for each, where it is stored on the node.
    pub(super) fn locate_storage(&self) -> Result<Vec<StoredFile>, InspectError> {
        // etcd runs in a container, whereas this process sees the mounts of the node.
        let MountInfos(container_mounts) = self.process.mountinfo()?;
        let MountInfos(node_mounts) = Process::myself()?.mountinfo()?;

        let open_files = self.open_files()?;
        locate_database_and_log(&open_files, &container_mounts, &node_mounts)
            .ok_or_else(|| InspectError::missing("an open database or log of etcd"))
    }

    /// Finds its database or a write-ahead log that has been deleted. The kernel marks the path of such an open file.
    pub(super) fn find_deleted_data(&self) -> Result<Option<String>, InspectError> {
        let open_files = self.open_files()?;
        let mut paths = open_files.iter().map(|path| path.display().to_string());
        Ok(paths.find(|marked| {
            let path = marked.strip_suffix(" (deleted)").map(Path::new);
            path.is_some_and(|path| path.ends_with("snap/db") || is_write_ahead_log(path))
        }))
    }

    /// Tests on each socket on which etcd listens whether it serves a client that has no certificate.
    pub(super) async fn probe_listeners(&self) -> Result<Vec<Listener>, InspectError> {
        let addresses = self.listening_addresses()?;
        if addresses.is_empty() {
            return Err(InspectError::missing("a socket on which etcd listens"));
        }

        let probes = addresses
            .into_iter()
            .map(|address| with_probe_timeout(address, probe_listener(address)));
        try_join_all(probes).await
    }

    /// Returns the addresses of the TCP sockets on which this process listens. The kernel's table lists the sockets of
    /// all processes, so this process's sockets are selected by their inodes.
    fn listening_addresses(&self) -> Result<BTreeSet<SocketAddr>, InspectError> {
        let inodes = self.socket_inodes()?;
        let mut sockets = self.process.tcp()?;
        // A kernel without IPv6 has no such table.
        sockets.extend(self.process.tcp6().unwrap_or_default());

        let listening = sockets
            .into_iter()
            .filter(|socket| socket.state == TcpState::Listen && inodes.contains(&socket.inode));
        Ok(listening.map(|socket| socket.local_address).collect())
    }

    fn open_files(&self) -> Result<Vec<PathBuf>, InspectError> {
        let paths = self.descriptors()?.filter_map(|target| match target {
            FDTarget::Path(path) => Some(path),
            _ => None,
        });
        Ok(paths.collect())
    }

    fn socket_inodes(&self) -> Result<BTreeSet<u64>, InspectError> {
        let inodes = self.descriptors()?.filter_map(|target| match target {
            FDTarget::Socket(inode) => Some(inode),
            _ => None,
        });
        Ok(inodes.collect())
    }

    fn descriptors(&self) -> Result<impl Iterator<Item = FDTarget>, InspectError> {
        // `flatten` skips descriptors that are closed while the list is read.
        Ok(self
            .process
            .fd()?
            .flatten()
            .map(|descriptor| descriptor.target))
    }
}

/// Describes where etcd's database and write-ahead log are stored. `None` unless both are among the `open_files` and
/// can be located.
fn locate_database_and_log(
    open_files: &[PathBuf],
    container_mounts: &[MountInfo],
    node_mounts: &[MountInfo],
) -> Option<Vec<StoredFile>> {
    let database = open_files.iter().find(|path| path.ends_with("snap/db"))?;
    let log = open_files.iter().find(|path| is_write_ahead_log(path))?;
    Some(vec![
        locate_file(database, container_mounts, node_mounts)?,
        locate_file(log, container_mounts, node_mounts)?,
    ])
}

fn is_write_ahead_log(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "wal")
}

/// Describes where a file in etcd's container is stored: on which kind of file system, and, if it is in a volume, under which path
/// on the node. `None` if no mount contains it.
fn locate_file(
    path: &Path,
    container_mounts: &[MountInfo],
    node_mounts: &[MountInfo],
) -> Option<StoredFile> {
    let mount = find_mount_of(path, container_mounts)?;
    let is_volume = mount.mount_point != Path::new("/");
    let node_path = if is_volume {
        find_on_node(path, mount, node_mounts)
    } else {
        None
    };

    Some(StoredFile {
        path: path.display().to_string(),
        node_path: node_path.map(|path| path.display().to_string()),
        file_system: mount.fs_type.clone(),
    })
}

/// Finds the mount that holds a file: the one with the longest matching path. If several have the same path, the last
/// hides the others, and `max_by_key` returns the last.
fn find_mount_of<'a>(path: &Path, mounts: &'a [MountInfo]) -> Option<&'a MountInfo> {
    mounts
        .iter()
        .filter(|mount| path.starts_with(&mount.mount_point))
        .max_by_key(|mount| mount.mount_point.as_os_str().len())
}

/// Translates the `path` of a file in a container, where it is below the mount `volume`, into its path on the node.
/// `None` if the node has not mounted that part of the file system.
fn find_on_node(path: &Path, volume: &MountInfo, node_mounts: &[MountInfo]) -> Option<PathBuf> {
    let path_in_file_system = to_file_system_path(path, volume)?;

    // Of the node's mounts that contain the file, take the one that shows the most of the file system.
    let node_mount = node_mounts
        .iter()
        .filter(|mount| is_same_file_system(mount, volume))
        .filter(|mount| path_in_file_system.starts_with(&mount.root))
        .min_by_key(|mount| mount.root.len())?;
    to_mounted_path(&path_in_file_system, node_mount)
}

/// Whether two mounts have the same device number (`major:minor`).
fn is_same_file_system(mount: &MountInfo, other: &MountInfo) -> bool {
    mount.majmin == other.majmin
}

/// Translates a path below a mount into the path within the mounted file system. If the file system's folder `/etcd`
/// is mounted at `/data`, then `/data/db` gives `/etcd/db`.
fn to_file_system_path(mounted_path: &Path, mount: &MountInfo) -> Option<PathBuf> {
    replace_prefix(mounted_path, &mount.mount_point, Path::new(&mount.root))
}

/// The reverse of [`to_file_system_path`].
fn to_mounted_path(path_in_file_system: &Path, mount: &MountInfo) -> Option<PathBuf> {
    replace_prefix(
        path_in_file_system,
        Path::new(&mount.root),
        &mount.mount_point,
    )
}

/// Replaces `old_prefix` at the start of a path with `new_prefix`. Returns `None` if the path does not start with
/// `old_prefix`.
fn replace_prefix(path: &Path, old_prefix: &Path, new_prefix: &Path) -> Option<PathBuf> {
    let rest = path.strip_prefix(old_prefix).ok()?;
    Some(new_prefix.join(rest))
}

/// Tests whether etcd serves a client without a certificate on one of its sockets, over HTTP and over HTTPS. The connections come
/// from [`PROBE_SOURCE`], so that their refusals can be recognised in etcd's log.
async fn probe_listener(address: SocketAddr) -> Result<Listener, InspectError> {
    let target = reachable_address(address);
    let mut served_schemes = Vec::new();

    let http_stream = connect_directly(target, Some(PROBE_SOURCE)).await?;
    if is_served(http_stream, target).await {
        served_schemes.push("http");
    }

    let https_stream = connect_directly(target, Some(PROBE_SOURCE)).await?;
    if is_served_over_tls(https_stream, target).await {
        served_schemes.push("https");
    }

    Ok(Listener {
        address,
        served_anonymously: served_schemes.into_iter().map(str::to_owned).collect(),
    })
}

/// The address at which a listening socket is reached. For a socket that listens on all addresses, that is localhost.
fn reachable_address(listener: SocketAddr) -> SocketAddr {
    let ip = if listener.ip().is_unspecified() {
        IpAddr::V4(Ipv4Addr::LOCALHOST)
    } else {
        listener.ip().to_canonical()
    };
    SocketAddr::new(ip, listener.port())
}

/// Whether etcd serves a request over this connection after a TLS handshake without a client certificate.
async fn is_served_over_tls(stream: TcpStream, target: SocketAddr) -> bool {
    let connector = TlsConnector::from(Arc::new(tls::anonymous_client()));
    match connector
        .connect(ServerName::from(target.ip()), stream)
        .await
    {
        Ok(tls_stream) => is_served(tls_stream, target).await,
        Err(_) => false,
    }
}

/// Whether etcd answers a request over this connection with 200. A successful handshake proves nothing: with TLS 1.3, a client
/// learns only at its first request that it is refused.
async fn is_served(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    target: SocketAddr,
) -> bool {
    let server = target.to_string();
    let response = request_over(stream, Method::Get, &server, CLIENT_AND_PEER_PATH).await;
    response.is_ok_and(|response| response.status == 200)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mounts(lines: &[&str]) -> Vec<MountInfo> {
        lines
            .iter()
            .map(|line| MountInfo::from_line(line).expect("a mount"))
            .collect()
    }

    #[test]
    fn a_file_in_a_volume_is_found_on_the_node_and_one_in_the_container_is_not() {
        let on_node = mounts(&[
            "1 0 0:40 / / rw - overlay overlay rw",
            "2 1 8:1 /volumes/a/_data /var rw - ext4 /dev/sda1 rw",
            "3 2 8:1 /volumes/a/_data/lib/etcd /mnt/other rw - ext4 /dev/sda1 rw",
            "4 1 0:77 / /run/containerd/task/rootfs rw - overlay overlay rw",
        ]);
        let in_container = mounts(&[
            "9 8 0:77 / / rw - overlay overlay rw",
            "10 9 8:1 /volumes/a/_data/lib/etcd /data rw - ext4 /dev/sda1 rw",
        ]);

        let path = Path::new("/data/member/snap/db");
        let file = locate_file(path, &in_container, &on_node).expect("in a mount");
        assert_eq!(
            file.node_path.as_deref(),
            Some("/var/lib/etcd/member/snap/db")
        );
        assert_eq!(file.file_system, "ext4");

        let path = Path::new("/database/member/snap/db");
        let file = locate_file(path, &in_container, &on_node).expect("in a mount");
        assert_eq!(file.node_path, None);
        assert_eq!(file.file_system, "overlay");
    }
}
