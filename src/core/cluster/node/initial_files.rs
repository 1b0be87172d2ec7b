//! The files that are written into a node before it starts, in one archive.
//!
//! All files go into a node before it starts, in one archive. Later copies go through `/kind/copy`, because the engine unpacks
//! archives below what is mounted inside the node.
//!
//! A user's own etcd (`--etcd`) replaces the binary in the image's unpacked layer. Importing an image takes seconds per node,
//! and its tag would change what kubeadm writes.

use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use serde_json::json;

use super::path;
use super::pod_network::{self, PodNetwork};
use joinder_containers::engine::{Tar, TarBuilder};
use joinder_system::wait::patience_factor;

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
pub(crate) fn saved_file(dir: &Path, index: u8) -> PathBuf {
    dir.join(format!("node-{index}.tar"))
}

/// A file to write into a node. If its path ends with `/`, it is a folder.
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

/// Builds the archive that is unpacked in a control plane or worker before it starts: joinder's agent, `extra_files`, boot scripts, the
/// pods' network, and the programs that replace those of the image.
pub(super) fn kubernetes_node_archive(
    node_index: u8,
    pod_name_server: IpAddr,
    pods: &PodNetwork,
    overrides: &FileOverrides,
    extra_files: &[NodeFile],
) -> io::Result<Tar> {
    let mut archive = base_archive(overrides, extra_files)?;

    add_pod_resolv_conf(&mut archive, pod_name_server)?;
    add_boot_scripts(&mut archive)?;
    add_devices_slice(&mut archive)?;
    archive.add_file(
        path::ETCDCTL_WRAPPER,
        0o755,
        include_bytes!("../../../../images/node/etcdctl"),
    )?;
    pods.add_files(&mut archive)?;
    pod_network::add_services(&mut archive)?;

    replace_program(&mut archive, overrides.kubeadm.as_deref(), path::KUBEADM)?;
    replace_program(&mut archive, overrides.kubelet.as_deref(), path::KUBELET)?;
    replace_program(&mut archive, overrides.etcd.as_deref(), path::ETCD_OVERRIDE)?;
    if overrides.kubeadm.is_some() {
        archive.add_file(path::KUBEADM_OVERRIDE_MARK, 0o644, b"")?;
    }

    // In a fork, which is a cluster that starts from a saved one, each node gets the files of the saved node with the same index.
    if let Some(dir) = &overrides.saved_cluster {
        archive.add_local_file(path::FORK_ARCHIVE, 0o600, &saved_file(dir, node_index))?;
    }

    add_patches_if_slow_machine(&mut archive)?;
    archive.finish()
}

/// The archive for a node with etcd alone, which has no systemd to configure.
pub(super) fn etcd_node_archive(overrides: &FileOverrides, files: &[NodeFile]) -> io::Result<Tar> {
    let mut archive = base_archive(overrides, files)?;
    replace_program(&mut archive, overrides.etcd.as_deref(), path::ETCD_PROGRAM)?;
    archive.finish()
}

/// The archive for a container that runs only joinder.
pub(crate) fn archive_with_agent(overrides: &FileOverrides, files: &[NodeFile]) -> io::Result<Tar> {
    base_archive(overrides, files)?.finish()
}

/// Begins an archive with what every container gets: joinder itself as the agent, and these files.
fn base_archive(overrides: &FileOverrides, files: &[NodeFile]) -> io::Result<TarBuilder> {
    let running_program = Path::new("/proc/self/exe");
    let joinder = overrides.joinder.as_deref().unwrap_or(running_program);

    let mut archive = TarBuilder::default();
    archive.add_local_file(joinder_agent::PROGRAM_PATH, 0o755, joinder)?;
    for file in files {
        if file.path.ends_with('/') {
            archive.add_dir(&file.path)?;
        } else {
            archive.add_file(&file.path, file.mode, &file.contents)?;
        }
    }
    Ok(archive)
}

fn add_boot_scripts(archive: &mut TarBuilder) -> io::Result<()> {
    let start = include_bytes!("../../../../images/node/start");
    let prepare = include_bytes!("../../../../images/node/prepare");

    archive.add_file(path::START_SCRIPT, 0o755, start)?;
    archive.add_file(path::PREPARE_SCRIPT, 0o755, prepare)
}

/// `After=` makes systemd load the slice without starting it. That line is in a drop-in, because a fork gets the unit files of its saved node.
fn add_devices_slice(archive: &mut TarBuilder) -> io::Result<()> {
    let slice = include_bytes!("../../../../images/node/kubepods-devices.slice");
    let drop_in = b"[Unit]\nAfter=kubepods-devices.slice\n";

    archive.add_file(path::DEVICES_SLICE, 0o644, slice)?;
    archive.add_file(path::DEVICES_SLICE_DROP_IN, 0o644, drop_in)
}

/// Pods must not inherit Docker's name server 127.0.0.11: CoreDNS would forward to itself and stop with "Loop detected".
fn add_pod_resolv_conf(archive: &mut TarBuilder, name_server: IpAddr) -> io::Result<()> {
    let resolv_conf = format!("nameserver {name_server}\n");
    archive.add_file(path::POD_RESOLV_CONF, 0o644, resolv_conf.as_bytes())
}

fn add_patches_if_slow_machine(archive: &mut TarBuilder) -> io::Result<()> {
    for PatchFile { name, contents } in slow_machine_patches() {
        archive.add_file(&format!("{}/{name}", path::PATCHES_DIR), 0o644, &contents)?;
    }
    Ok(())
}

/// Adds `replacement` to the archive at `path`. Without a replacement nothing is added, so the image's program stays.
fn replace_program(
    archive: &mut TarBuilder,
    replacement: Option<&Path>,
    path: &str,
) -> io::Result<()> {
    match replacement {
        Some(program) => archive.add_local_file(path, 0o755, program),
        None => Ok(()),
    }
}

/// A file for kubeadm's folder of patches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PatchFile {
    /// kubeadm reads the target and the kind of patch from it: `etcd0+strategic.json`.
    pub name: String,
    pub contents: Vec<u8>,
}

/// Patches for kubeadm's static pods on a slow machine, where the kubelet would restart pods that only answer late. They multiply the number
/// of liveness probes that may fail by the factor of `--patience`. Without that flag the list is empty.
pub fn slow_machine_patches() -> Vec<PatchFile> {
    let factor = patience_factor();
    if factor == 1 {
        return Vec::new();
    }

    let probe = json!({"failureThreshold": KUBEADM_FAILURE_THRESHOLD * factor});
    let mut patches = Vec::new();
    for pod in STATIC_PODS {
        let patch = json!({"spec": {"containers": [{"name": pod, "livenessProbe": probe}]}});
        patches.push(PatchFile {
            name: strategic_patch_file_name(pod),
            contents: patch.to_string().into_bytes(),
        });
    }
    patches
}

/// Returns the file name for joinder's patch of a static pod, in the form that kubeadm expects: `TARGET[SUFFIX]+TYPE.json`.
/// The suffix `0` keeps the name apart from those of the user's patches.
fn strategic_patch_file_name(pod: &str) -> String {
    format!("{pod}0+strategic.json")
}
