//! What the running etcd really does, as the kernel sees it: where its files are, and on which sockets it answers anonymous clients.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures_util::future::try_join_all;
use procfs::net::TcpState;
use procfs::process::{FDTarget, MountInfo, Process};
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsConnector;

use super::InspectError;
use super::connect::{connect_directly, with_probe_timeout};
use crate::agent::http_client::{Method, request_over};
use crate::agent::procfs_reader::ProcFs;
use crate::agent::{PROBE_SOURCE, tls};
use crate::event::inspection::{Listener, StoredFile};

/// etcd serves this to clients and to peers, but not on its port for metrics, which needs no certificate.
const CLIENT_AND_PEER_PATH: &str = "/version";

/// The etcd that runs on this node.
pub(super) struct EtcdProcess(Process);

impl EtcdProcess {
    pub(super) fn find() -> Result<Self, InspectError> {
        let etcd = ProcFs::of_node()
            .find_oldest(&["etcd"])
            .pop()
            .ok_or_else(|| InspectError::missing("a running etcd"))?;
        Ok(Self(Process::new(etcd.pid.cast_signed())?))
    }

    /// Where its database and its write-ahead log are.
    pub(super) fn locate_storage(&self) -> Result<Vec<StoredFile>, InspectError> {
        let container_mounts = self.0.mountinfo()?.0;
        let node_mounts = Process::myself()?.mountinfo()?.0;

        let open_files = self.open_files()?;
        let database = open_files.iter().find(|path| path.ends_with("snap/db"));
        let log = open_files
            .iter()
            .find(|path| path.extension().is_some_and(|extension| extension == "wal"));

        let mut storage = Vec::new();
        for path in [database, log] {
            let file = path
                .and_then(|path| locate_file(path, &container_mounts, &node_mounts))
                .ok_or_else(|| InspectError::missing("an open database or log of etcd"))?;
            storage.push(file);
        }
        Ok(storage)
    }

    /// Sends a request to each socket on which it listens, with and without TLS, and without a certificate.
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

    fn listening_addresses(&self) -> Result<BTreeSet<SocketAddr>, InspectError> {
        let inodes = self.socket_inodes()?;
        let mut sockets = self.0.tcp()?;
        // a kernel without IPv6 has no such table
        sockets.extend(self.0.tcp6().unwrap_or_default());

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
        // one that is closed meanwhile is no error
        Ok(self.0.fd()?.flatten().map(|descriptor| descriptor.target))
    }
}

/// Finds the file system of a path in the container, and the same file among the mounts of the node.
fn locate_file(
    path: &Path,
    container_mounts: &[MountInfo],
    node_mounts: &[MountInfo],
) -> Option<StoredFile> {
    // of several mounts at one place, the last hides the others
    let mount = container_mounts
        .iter()
        .filter(|mount| path.starts_with(&mount.mount_point))
        .max_by_key(|mount| mount.mount_point.as_os_str().len())?;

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

/// The path of a file of a volume, in the node's mount that shows most of the same file system.
fn find_on_node(path: &Path, volume: &MountInfo, node_mounts: &[MountInfo]) -> Option<PathBuf> {
    let in_volume = path.strip_prefix(&volume.mount_point).ok()?;
    let in_file_system = Path::new(&volume.root).join(in_volume);

    let widest = node_mounts
        .iter()
        .filter(|mount| mount.majmin == volume.majmin && in_file_system.starts_with(&mount.root))
        .min_by_key(|mount| mount.root.len())?;
    let in_mount = in_file_system.strip_prefix(&widest.root).ok()?;
    Some(widest.mount_point.join(in_mount))
}

async fn probe_listener(address: SocketAddr) -> Result<Listener, InspectError> {
    let ip = if address.ip().is_unspecified() {
        IpAddr::V4(Ipv4Addr::LOCALHOST)
    } else {
        address.ip().to_canonical()
    };
    let target = SocketAddr::new(ip, address.port());
    let mut schemes = Vec::new();

    let stream = connect_directly(target, Some(PROBE_SOURCE)).await?;
    if is_served(stream, target).await {
        schemes.push("http");
    }

    let connector = TlsConnector::from(Arc::new(tls::anonymous_client()));
    let stream = connect_directly(target, Some(PROBE_SOURCE)).await?;
    if let Ok(stream) = connector.connect(ServerName::from(ip), stream).await
        && is_served(stream, target).await
    {
        schemes.push("https");
    }

    Ok(Listener {
        address,
        served_anonymously: schemes.into_iter().map(str::to_owned).collect(),
    })
}

/// With TLS 1.3 a client learns only from the answer to its first request that it is refused.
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
