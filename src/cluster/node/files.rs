//! The files that are written into a node before it starts, in one archive.

use std::io;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use serde_json::json;

use super::path;
use super::pod_network::{self, PodNetwork};
use crate::agent;
use crate::engine::{Archive, Tar};
use crate::sys::wait::patience;

/// Files of this machine that replace those of the image.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Overrides {
    /// joinder itself, to serve as the agent; default: the running program.
    pub joinder: Option<PathBuf>,
    /// kubeadm.
    pub kubeadm: Option<PathBuf>,
    /// kubelet.
    pub kubelet: Option<PathBuf>,
    /// etcd, replacing the one in the image's etcd image.
    pub etcd: Option<PathBuf>,
    /// The folder of a saved cluster, if the nodes are a fork of it.
    pub saved: Option<PathBuf>,
}

/// The file of the node with this index, in the folder of a saved cluster.
pub fn saved_file(dir: &Path, index: u8) -> PathBuf {
    dir.join(format!("node-{index}.tar"))
}

/// A file for a node: path, mode, contents.
pub type NodeFile = (String, u32, Vec<u8>);

/// The archive for the node with this `index`.
pub(super) fn archive(
    index: u8,
    gateway: Ipv4Addr,
    pods: &PodNetwork,
    overrides: &Overrides,
    files: &[NodeFile],
) -> io::Result<Tar> {
    let mut archive = begin(overrides, files)?;
    // Pods must not inherit the engine's 127.0.0.11: CoreDNS would forward to itself and stop with "Loop detected".
    archive.file(
        path::RESOLV,
        0o644,
        format!("nameserver {gateway}\n").as_bytes(),
    )?;
    archive.file(
        path::START,
        0o755,
        include_bytes!("../../../images/node/start"),
    )?;
    archive.file(
        path::PREPARE,
        0o755,
        include_bytes!("../../../images/node/prepare"),
    )?;
    pods.add_files(&mut archive)?;
    pod_network::add_services(&mut archive)?;
    for (from, to) in [
        (&overrides.kubeadm, path::KUBEADM),
        (&overrides.kubelet, path::KUBELET),
        (&overrides.etcd, path::ETCD_OVERRIDE),
    ] {
        replace(&mut archive, from.as_deref(), to)?;
    }
    if let Some(dir) = &overrides.saved {
        archive.copy(path::FORK, 0o600, &saved_file(dir, index))?;
    }
    for (name, bytes) in patches() {
        archive.file(&format!("{}/{name}", path::PATCHES), 0o644, &bytes)?;
    }
    archive.finish()
}

/// Patches for kubeadm's static pods: on a slow machine the kubelet would restart those that answer late. 8 is kubeadm's own threshold.
pub fn patches() -> Vec<(String, Vec<u8>)> {
    if patience() == 1 {
        return Vec::new();
    }
    let patch = |name: &str| {
        let more = json!({"spec": {"containers": [{"name": name, "livenessProbe": {"failureThreshold": 8 * patience()}}]}});
        (
            format!("{name}0+strategic.json"),
            more.to_string().into_bytes(),
        )
    };
    [
        "etcd",
        "kube-apiserver",
        "kube-controller-manager",
        "kube-scheduler",
    ]
    .map(patch)
    .into()
}

/// The archive for a container that runs only joinder.
pub fn archive_with_agent(overrides: &Overrides, files: &[NodeFile]) -> io::Result<Tar> {
    begin(overrides, files)?.finish()
}

/// The archive for a node with etcd alone, which has no systemd to configure.
pub(super) fn archive_of_etcd(overrides: &Overrides, files: &[NodeFile]) -> io::Result<Tar> {
    let mut archive = begin(overrides, files)?;
    replace(&mut archive, overrides.etcd.as_deref(), path::ETCD_PROGRAM)?;
    archive.finish()
}

fn begin(overrides: &Overrides, files: &[NodeFile]) -> io::Result<Archive> {
    let mut archive = Archive::default();
    // the running program, even if it was called by another name
    let joinder = overrides
        .joinder
        .as_deref()
        .unwrap_or(Path::new("/proc/self/exe"));
    archive.copy(agent::PATH, 0o755, joinder)?;
    for (path, mode, bytes) in files {
        archive.file(path, *mode, bytes)?;
    }
    Ok(archive)
}

fn replace(archive: &mut Archive, from: Option<&Path>, to: &str) -> io::Result<()> {
    let Some(from) = from else { return Ok(()) };
    archive.copy(to, 0o755, from)
}
