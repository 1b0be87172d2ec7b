//! The files that are written into a node before it starts, in one archive.

use std::io;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use serde_json::json;

use super::path;
use super::pod_network::{self, PodNetwork};
use crate::agent;
use crate::engine::{Tar, TarBuilder};
use crate::sys::wait::patience_factor;

/// The static pods of a control plane.
const STATIC_PODS: [&str; 4] = [
    "etcd",
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
];
/// After how many failed liveness probes kubeadm lets the kubelet restart a static pod.
const KUBEADM_FAILURE_THRESHOLD: u32 = 8;

/// Files of this machine that replace those of the image.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FileOverrides {
    /// joinder itself, to serve as the agent; default: the running program.
    pub joinder: Option<PathBuf>,
    pub kubeadm: Option<PathBuf>,
    pub kubelet: Option<PathBuf>,
    /// Replaces the program in the image's etcd image.
    pub etcd: Option<PathBuf>,
    /// The folder of a saved cluster, if the nodes are a fork of it.
    pub saved_cluster: Option<PathBuf>,
}

/// The file of the node with this index, in the folder of a saved cluster.
pub fn saved_file(dir: &Path, index: u8) -> PathBuf {
    dir.join(format!("node-{index}.tar"))
}

/// A file to write into a node.
#[derive(Clone, Debug)]
pub struct NodeFile {
    pub path: String,
    pub mode: u32,
    pub contents: Vec<u8>,
}

impl NodeFile {
    pub fn new(path: &str, mode: u32, contents: impl Into<Vec<u8>>) -> Self {
        Self {
            path: path.to_owned(),
            mode,
            contents: contents.into(),
        }
    }
}

pub(super) fn kubernetes_node_archive(
    index: u8,
    gateway: Ipv4Addr,
    pods: &PodNetwork,
    overrides: &FileOverrides,
    files: &[NodeFile],
) -> io::Result<Tar> {
    let mut archive = base_archive(overrides, files)?;

    // Pods must not inherit the engine's 127.0.0.11: CoreDNS would forward to itself and stop with "Loop detected".
    let resolv_conf = format!("nameserver {gateway}\n");
    archive.add_file(path::POD_RESOLV_CONF, 0o644, resolv_conf.as_bytes())?;
    add_boot_scripts(&mut archive)?;
    pods.add_files(&mut archive)?;
    pod_network::add_services(&mut archive)?;

    add_program(&mut archive, overrides.kubeadm.as_deref(), path::KUBEADM)?;
    add_program(&mut archive, overrides.kubelet.as_deref(), path::KUBELET)?;
    add_program(&mut archive, overrides.etcd.as_deref(), path::ETCD_OVERRIDE)?;

    if let Some(dir) = &overrides.saved_cluster {
        archive.add_local_file(path::FORK_ARCHIVE, 0o600, &saved_file(dir, index))?;
    }
    for (name, contents) in slow_machine_patches() {
        archive.add_file(&format!("{}/{name}", path::PATCHES_DIR), 0o644, &contents)?;
    }
    archive.finish()
}

/// The archive for a node with etcd alone, which has no systemd to configure.
pub(super) fn etcd_node_archive(overrides: &FileOverrides, files: &[NodeFile]) -> io::Result<Tar> {
    let mut archive = base_archive(overrides, files)?;
    add_program(&mut archive, overrides.etcd.as_deref(), path::ETCD_PROGRAM)?;
    archive.finish()
}

/// The archive for a container that runs only joinder.
pub fn archive_with_agent(overrides: &FileOverrides, files: &[NodeFile]) -> io::Result<Tar> {
    base_archive(overrides, files)?.finish()
}

/// An open archive with joinder and these files.
fn base_archive(overrides: &FileOverrides, files: &[NodeFile]) -> io::Result<TarBuilder> {
    // the running program, even if it was called by another name
    let joinder = overrides
        .joinder
        .as_deref()
        .unwrap_or(Path::new("/proc/self/exe"));

    let mut archive = TarBuilder::default();
    archive.add_local_file(agent::PROGRAM_PATH, 0o755, joinder)?;
    for file in files {
        archive.add_file(&file.path, file.mode, &file.contents)?;
    }
    Ok(archive)
}

fn add_boot_scripts(archive: &mut TarBuilder) -> io::Result<()> {
    let start = include_bytes!("../../../images/node/start");
    let prepare = include_bytes!("../../../images/node/prepare");

    archive.add_file(path::START_SCRIPT, 0o755, start)?;
    archive.add_file(path::PREPARE_SCRIPT, 0o755, prepare)
}

/// Without a `replacement`, the image's program stays.
fn add_program(archive: &mut TarBuilder, replacement: Option<&Path>, path: &str) -> io::Result<()> {
    match replacement {
        Some(program) => archive.add_local_file(path, 0o755, program),
        None => Ok(()),
    }
}

/// Patches for kubeadm's static pods, as file name and contents: on a slow machine the kubelet would restart pods that answer late.
pub fn slow_machine_patches() -> Vec<(String, Vec<u8>)> {
    if patience_factor() == 1 {
        return Vec::new();
    }

    let probe = json!({"failureThreshold": KUBEADM_FAILURE_THRESHOLD * patience_factor()});
    let mut patches = Vec::new();
    for name in STATIC_PODS {
        let patch = json!({"spec": {"containers": [{"name": name, "livenessProbe": probe}]}});
        patches.push((
            format!("{name}0+strategic.json"),
            patch.to_string().into_bytes(),
        ));
    }
    patches
}
