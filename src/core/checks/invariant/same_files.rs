//! A control plane that has joined has the same files as the first one, with the same permissions and owners.
//!
//! Reason: the CIS Kubernetes Benchmark, section 1.1.

use super::comparison::{ControlPlanePair, short_path};
use super::{AfterJoin, InspectedJoin, InvariantInfo, JoinCheck, NoVerdict, Policy};
use joinder_model::event::Inspection;
use joinder_model::event::inspection::{
    FileContent, InspectedFile, KUBELET_CONFIGS, KUBELET_FLAGS, Kubeconfig, MANIFESTS_DIR,
    SHARED_KEYS,
};
use joinder_model::state::ClusterState;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "a joined control-plane node has the same files as the first one, with the same permissions, and no secret that everybody can read",
    evidence: "manifests, kubeconfigs, certificates, keys, the kubelet's files and etcd's data directory: whether they exist and are valid, their modes and owners",
    tolerance: "[what may differ](#what-may-differ)",
    inconclusive_if: "the files could not be read",
    advice: "compare /etc/kubernetes on both nodes, and what has written to it besides kubeadm",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy::OF_COMPARISON;

/// The credentials that bypass authorization, which `kubeadm join` does not create.
const SUPER_ADMIN: &str = "/etc/kubernetes/super-admin.conf";
/// Phases that write no file on the node, by the start of their names.
const PHASES_WITHOUT_FILES: [&str; 8] = [
    "addon",
    "bootstrap-token",
    "check-etcd",
    "control-plane-join/mark-control-plane",
    "mark-control-plane",
    "preflight",
    "show-join-command",
    "upload-",
];
/// kubeadm's files in `/etc/kubernetes` and in the directory of the manifests. Installers add others, also while kubeadm runs.
const KUBECONFIGS_AND_MANIFESTS: [&str; 10] = [
    "admin.conf",
    "bootstrap-kubelet.conf",
    "controller-manager.conf",
    "kubelet.conf",
    "scheduler.conf",
    "super-admin.conf",
    "etcd.yaml",
    "kube-apiserver.yaml",
    "kube-controller-manager.yaml",
    "kube-scheduler.yaml",
];
const PKI_DIR: &str = "/etc/kubernetes/pki";
/// The mode of kubeadm's directories for certificates, with the usual umask.
const PKI_DIR_MODE: u32 = 0o755;
const READ_BY_GROUP_AND_OTHERS: u32 = 0o044;
const ACCESS_BY_OTHERS: u32 = 0o007;

pub(super) type SameFiles = AfterJoin<Files>;

pub(super) struct Files;

impl JoinCheck for Files {
    /// Checks that kubeadm has written the same files on the joined control plane as on the first
    /// one, and that each of them is valid and has the right permissions.
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, NoVerdict> {
        let nodes = join.pair_with_first_control_plane()?;

        let authors = Authors::of_cluster(join.context.state);

        let mut flaws = Vec::new();
        if should_have_the_same_files(nodes)? {
            flaws = find_missing_and_extra_files(nodes, authors);
        }

        for (path, file) in &nodes.joined.files {
            let flaw = if authors.is_written_by_kubeadm(path, file) {
                find_flaw_of_file(path, file, nodes.first, authors)
            } else if file.is_new {
                find_open_secret(file)
            } else {
                None
            };
            flaws.extend(flaw.map(|flaw| format!("{} {flaw}", short_path(path))));
        }
        Ok(flaws)
    }
}

/// Who can have written the files that appeared while kubeadm ran.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Authors {
    OnlyKubeadm,
    /// An installer or a script has started kubeadm, and may add files of its own.
    KubeadmAndInstaller,
}

impl Authors {
    fn of_cluster(state: &ClusterState) -> Self {
        let mut runs = state.nodes.values().flat_map(|node| &node.kubeadm_runs);
        // Only a kubeadm that joinder has not started has a process ID.
        if runs.any(|run| run.pid.is_some() && run.is_milestone()) {
            Self::KubeadmAndInstaller
        } else {
            Self::OnlyKubeadm
        }
    }

    fn is_written_by_kubeadm(self, path: &str, file: &InspectedFile) -> bool {
        let is_installers = self == Self::KubeadmAndInstaller && has_foreign_name(path);

        // The kubelet creates a missing `hostPath` as a directory or an empty file, and kube-vip mounts this one on all nodes.
        let is_mount_point = path == SUPER_ADMIN
            && matches!(file.content, FileContent::Folder | FileContent::Invalid(_));
        file.is_new && !is_installers && !is_mount_point
    }
}

/// Whether kubeadm should have written the same set of files on both nodes. It need not if a phase
/// that writes files was skipped, or if its version or its feature gates differ.
fn should_have_the_same_files(nodes: ControlPlanePair<'_>) -> Result<bool, NoVerdict> {
    let skips_files = nodes.skipped_phases().any(may_write_files);
    Ok(!skips_files
        && !nodes.has_version_skew()
        && !nodes.has_cluster_setting_changed("featureGates")?)
}

fn may_write_files(phase: &str) -> bool {
    !PHASES_WITHOUT_FILES
        .iter()
        .any(|prefix| phase.starts_with(prefix))
}

/// Describes the files that kubeadm has written on only one of the two control planes.
/// `super-admin.conf` is rightly missing, because `kubeadm join` does not write it.
fn find_missing_and_extra_files(nodes: ControlPlanePair<'_>, authors: Authors) -> Vec<String> {
    let mut flaws = Vec::new();
    for path in written_paths(nodes.first, authors) {
        let is_optional = path == SUPER_ADMIN || is_key_of_external_ca(path, nodes.joined);
        if !is_optional && !nodes.joined.files.contains_key(path) {
            flaws.push(format!("{} is missing", short_path(path)));
        }
    }
    for path in written_paths(nodes.joined, authors) {
        if !nodes.first.files.contains_key(path) {
            flaws.push(format!(
                "has {}, which the first control plane does not have",
                short_path(path)
            ));
        }
    }
    flaws
}

/// Returns the paths of the files that kubeadm has written on a node. Folders are left out, because whether a folder
/// exists depends only on the files in it or on the configuration.
fn written_paths(node: &Inspection, authors: Authors) -> impl Iterator<Item = &str> {
    node.files
        .iter()
        .filter(move |(path, file)| {
            authors.is_written_by_kubeadm(path, file) && file.content != FileContent::Folder
        })
        .map(|(path, _)| path.as_str())
}

/// Whether this is a kubeconfig or a manifest that released versions of kubeadm do not write.
fn has_foreign_name(path: &str) -> bool {
    let (directory, name) = path.rsplit_once('/').unwrap_or_default();
    let is_kubeconfig = directory == "/etc/kubernetes" && path != PKI_DIR && path != MANIFESTS_DIR;
    (is_kubeconfig || directory == MANIFESTS_DIR) && !KUBECONFIGS_AND_MANIFESTS.contains(&name)
}

/// A node that was given a CA's certificate and its own certificates does not need that CA's key.
fn is_key_of_external_ca(path: &str, node: &Inspection) -> bool {
    let certificate = path
        .strip_suffix("ca.key")
        .map(|stem| format!("{stem}ca.crt"));
    SHARED_KEYS.contains(&path)
        && certificate.is_some_and(|path| node.files.get(&path).is_some_and(|file| !file.is_new))
}

/// Describes the first thing that is wrong with a file on the joined control plane: other
/// permissions than on the first control plane, or else a flaw of the file itself.
fn find_flaw_of_file(
    path: &str,
    file: &InspectedFile,
    first_node: &Inspection,
    authors: Authors,
) -> Option<String> {
    if let Some(file_on_first) = first_node.files.get(path)
        && authors.is_written_by_kubeadm(path, file_on_first)
        && let Some(difference) = compare_permissions(path, file_on_first, file)
    {
        return Some(difference);
    }
    check_file_by_itself(path, file)
}

/// Describes how the mode, or else the owner, of a file on the joined control plane differs from
/// the same file on the first. `None` if they agree.
fn compare_permissions(
    path: &str,
    first: &InspectedFile,
    joined: &InspectedFile,
) -> Option<String> {
    if !has_acceptable_mode(path, joined, first.mode) {
        Some(format!(
            "has mode {:o}, but {:o} on the first control plane",
            joined.mode, first.mode
        ))
    } else if first.owner != joined.owner {
        Some(format!(
            "belongs to {}, but to {} on the first control plane",
            joined.owner, first.owner
        ))
    } else {
        None
    }
}

/// Whether a file on the joined control plane has the Unix mode that the same file has on the first one. `init` and `join` may run with
/// different umasks, and differ themselves in who may read a certificate.
fn has_acceptable_mode(path: &str, file: &InspectedFile, mode_on_first: u32) -> bool {
    let is_public = matches!(
        file.content,
        FileContent::Certificates(_) | FileContent::PublicKey(_)
    ) || KUBELET_CONFIGS.contains(&path)
        || path == KUBELET_FLAGS;

    match file.content {
        FileContent::Folder if path.starts_with(PKI_DIR) => {
            file.mode & !(mode_on_first | PKI_DIR_MODE) == 0
        }
        FileContent::Folder => file.mode & !mode_on_first == 0,
        _ if is_public => (file.mode ^ mode_on_first) & !READ_BY_GROUP_AND_OTHERS == 0,
        _ => file.mode == mode_on_first,
    }
}

/// Describes what is wrong with a file of a joined control plane, without comparing it with the first control
/// plane's. `None` if the file is fine.
fn check_file_by_itself(path: &str, file: &InspectedFile) -> Option<String> {
    if path == SUPER_ADMIN {
        return Some("belongs only on the first control plane".into());
    }

    match &file.content {
        FileContent::Invalid(reason) => Some(format!("is {reason}")),
        _ => find_open_secret(file),
    }
}

fn find_open_secret(file: &InspectedFile) -> Option<String> {
    let holds_secret = match &file.content {
        FileContent::PrivateKey(_) => true,
        FileContent::Kubeconfig(kubeconfig) => has_credentials(kubeconfig),
        _ => false,
    };
    let is_open_to_others = file.mode & ACCESS_BY_OTHERS != 0;
    (holds_secret && is_open_to_others)
        .then(|| format!("holds a secret, and has mode {:o}", file.mode))
}

/// A kubeconfig for discovery only names a server and its CA.
fn has_credentials(kubeconfig: &Kubeconfig) -> bool {
    let settings = &kubeconfig.other_settings;
    kubeconfig.client.is_some() || settings.contains("token") || settings.contains("password")
}
