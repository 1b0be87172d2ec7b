//! What the running etcd really does, as the kernel sees it: where its files are, and on which sockets it answers strangers.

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
use super::connect::{connect, in_time};
use crate::agent::procfs_reader::Proc;
use crate::agent::{PROBE_SOURCE, http_client, tls};
use crate::event::inspection::{Listener, StoredFile};

/// etcd serves this to clients and to peers, but not on its port for metrics, which needs no certificate.
const CLIENT_AND_PEER_PATH: &str = "/version";

/// The etcd that runs on this node.
pub(super) struct EtcdProcess(Process);

impl EtcdProcess {
    pub(super) fn find() -> Result<Self, InspectError> {
        let etcd = Proc::of_node()
            .find(&["etcd"])
            .pop()
            .ok_or_else(|| InspectError::Missing("a running etcd".into()))?;
        Ok(Self(Process::new(etcd.pid.cast_signed())?))
    }

    /// Where its database and its write-ahead log are.
    pub(super) fn storage(&self) -> Result<Vec<StoredFile>, InspectError> {
        let in_container = self.0.mountinfo()?.0;
        let on_node = Process::myself()?.mountinfo()?.0;

        let open_files: Vec<PathBuf> = self
            .descriptors()?
            .filter_map(|target| {
                if let FDTarget::Path(path) = target {
                    Some(path)
                } else {
                    None
                }
            })
            .collect();
        let database = open_files.iter().find(|path| path.ends_with("snap/db"));
        let log = open_files
            .iter()
            .find(|path| path.extension().is_some_and(|extension| extension == "wal"));
        let located = [database, log].map(|path| locate(path?, &in_container, &on_node));
        located
            .into_iter()
            .collect::<Option<_>>()
            .ok_or_else(|| InspectError::Missing("an open database or log of etcd".into()))
    }

    /// Asks on each socket on which it listens, with and without TLS, and without a certificate.
    pub(super) async fn ask_anonymously(&self) -> Result<Vec<Listener>, InspectError> {
        let own: BTreeSet<u64> = self
            .descriptors()?
            .filter_map(|target| {
                if let FDTarget::Socket(inode) = target {
                    Some(inode)
                } else {
                    None
                }
            })
            .collect();
        // a kernel without IPv6 has no such table
        let sockets = self
            .0
            .tcp()?
            .into_iter()
            .chain(self.0.tcp6().unwrap_or_default());
        let listening = sockets
            .filter(|socket| socket.state == TcpState::Listen && own.contains(&socket.inode));
        let addresses: BTreeSet<SocketAddr> =
            listening.map(|socket| socket.local_address).collect();
        if addresses.is_empty() {
            return Err(InspectError::Missing(
                "a socket on which etcd listens".into(),
            ));
        }
        try_join_all(
            addresses
                .into_iter()
                .map(|address| in_time(address, ask_listener(address))),
        )
        .await
    }

    fn descriptors(&self) -> Result<impl Iterator<Item = FDTarget>, InspectError> {
        // one that is closed meanwhile is no error
        Ok(self.0.fd()?.flatten().map(|descriptor| descriptor.target))
    }
}

/// Finds the file system of a path in the container, and the same file among the mounts of the node.
fn locate(path: &Path, in_container: &[MountInfo], on_node: &[MountInfo]) -> Option<StoredFile> {
    // of several mounts at one place, the last hides the others
    let mount = in_container
        .iter()
        .filter(|mount| path.starts_with(&mount.mount_point))
        .max_by_key(|mount| mount.mount_point.as_os_str().len())?;
    let in_file_system = Path::new(&mount.root).join(path.strip_prefix(&mount.mount_point).ok()?);

    let is_volume = mount.mount_point != Path::new("/");
    let views = on_node.iter().filter(|other| {
        is_volume && other.majmin == mount.majmin && in_file_system.starts_with(&other.root)
    });
    let widest = views.min_by_key(|other| other.root.len());
    let node_path = widest.and_then(|other| {
        Some(
            other
                .mount_point
                .join(in_file_system.strip_prefix(&other.root).ok()?),
        )
    });
    Some(StoredFile {
        path: path.display().to_string(),
        on_node: node_path.map(|path| path.display().to_string()),
        file_system: mount.fs_type.clone(),
    })
}

async fn ask_listener(address: SocketAddr) -> Result<Listener, InspectError> {
    let ip = if address.ip().is_unspecified() {
        IpAddr::V4(Ipv4Addr::LOCALHOST)
    } else {
        address.ip().to_canonical()
    };
    let target = SocketAddr::new(ip, address.port());

    let over_http = is_served(connect(target, Some(PROBE_SOURCE)).await?, target).await;
    let connector = TlsConnector::from(Arc::new(tls::anonymous_client()));
    let over_https = match connector
        .connect(
            ServerName::from(ip),
            connect(target, Some(PROBE_SOURCE)).await?,
        )
        .await
    {
        Ok(stream) => is_served(stream, target).await,
        Err(_) => false,
    };

    let schemes = [("http", over_http), ("https", over_https)]
        .into_iter()
        .filter(|(_, is_served)| *is_served);
    Ok(Listener {
        address,
        served_anonymously: schemes.map(|(scheme, _)| scheme.to_owned()).collect(),
    })
}

/// With TLS 1.3 a client learns only from the answer to its first request that it is refused.
async fn is_served(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    target: SocketAddr,
) -> bool {
    matches!(
        http_client::exchange(stream, &target.to_string(), CLIENT_AND_PEER_PATH, None).await,
        Ok((200, _))
    )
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
        let locate = |path: &str| {
            locate(Path::new(path), &in_container, &on_node)
                .map(|file| (file.on_node, file.file_system))
        };

        assert_eq!(
            locate("/data/member/snap/db"),
            Some((Some("/var/lib/etcd/member/snap/db".into()), "ext4".into()))
        );
        assert_eq!(
            locate("/database/member/snap/db"),
            Some((None, "overlay".into()))
        );
    }
}
