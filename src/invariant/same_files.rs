//! A control plane that has joined has the same files as the first one, with the same permissions and owners.

use super::comparison::{Comparison, file_name};
use super::{AfterJoin, InspectedJoin, InvariantInfo, JoinCheck, Unjudged};
use crate::event::Inspection;
use crate::event::inspection::{FileContent, InspectedFile};

pub(super) const INFO: InvariantInfo = InvariantInfo {
    title: "same-files",
    requirement: "a joined control plane has the same files as the first one, with the same permissions, and no secret that everybody can read",
    evidence: "manifests, kubeconfigs, certificates, keys, the kubelet's files and etcd's data folder: whether they exist and are valid, their modes and owners",
    tolerance: "only the first has `super-admin.conf`; who may read a public key; files that kubeadm did not write; skipped phases",
    inconclusive_if: "the files could not be read",
    origin: "the CIS Kubernetes Benchmark, section 1.1",
    needs_inspection: true,
    ..InvariantInfo::DEFAULTS
};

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
const READ_BY_GROUP_AND_OTHERS: u32 = 0o044;
const ACCESS_BY_OTHERS: u32 = 0o007;

pub(super) type SameFiles = AfterJoin<Files>;

pub(super) struct Files;

impl JoinCheck for Files {
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, Unjudged> {
        let nodes = join.comparison()?;

        let mut flaws = Vec::new();
        if should_have_the_same_files(nodes)? {
            flaws = find_missing_and_extra_files(nodes);
        }

        for (path, file) in nodes.joined.files.iter().filter(|(_, file)| file.is_new) {
            let difference = match nodes.first.files.get(path) {
                Some(first) if first.is_new => compare_permissions(first, file),
                _ => None,
            };
            if let Some(flaw) = difference.or_else(|| check_file_by_itself(path, file)) {
                flaws.push(format!("{} {flaw}", file_name(path)));
            }
        }
        Ok(flaws)
    }
}

fn should_have_the_same_files(nodes: Comparison<'_>) -> Result<bool, Unjudged> {
    let skips_files = nodes.skipped_phases().any(may_write_files);
    Ok(!skips_files && !nodes.has_version_skew() && !nodes.has_changed("featureGates")?)
}

fn may_write_files(phase: &str) -> bool {
    !PHASES_WITHOUT_FILES
        .iter()
        .any(|prefix| phase.starts_with(prefix))
}

fn find_missing_and_extra_files(nodes: Comparison<'_>) -> Vec<String> {
    let mut flaws = Vec::new();
    for path in written_paths(nodes.first) {
        if path != SUPER_ADMIN && !nodes.joined.files.contains_key(path) {
            flaws.push(format!("{} is missing", file_name(path)));
        }
    }
    for path in written_paths(nodes.joined) {
        if !nodes.first.files.contains_key(path) {
            flaws.push(format!(
                "has {}, which the first control plane does not have",
                file_name(path)
            ));
        }
    }
    flaws
}

/// The files that kubeadm has written on a node. Folders follow from the files in them, or from the configuration.
fn written_paths(node: &Inspection) -> impl Iterator<Item = &str> {
    node.files
        .iter()
        .filter(|(_, file)| file.is_new && file.content != FileContent::Folder)
        .map(|(path, _)| path.as_str())
}

fn compare_permissions(first: &InspectedFile, joined: &InspectedFile) -> Option<String> {
    let relevant_bits = match joined.content {
        // `init` and `join` write these with different functions.
        FileContent::Certificates(_) | FileContent::PublicKey(_) => !READ_BY_GROUP_AND_OTHERS,
        // A folder may be stricter than on the first control plane.
        FileContent::Folder => joined.mode,
        _ => u32::MAX,
    };

    if (first.mode ^ joined.mode) & relevant_bits != 0 {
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

/// What is wrong with a file even if the first control plane has it too.
fn check_file_by_itself(path: &str, file: &InspectedFile) -> Option<String> {
    match &file.content {
        _ if path == SUPER_ADMIN => Some("belongs only on the first control plane".into()),
        FileContent::Invalid(reason) => Some(format!("is {reason}")),
        FileContent::PrivateKey(_) | FileContent::Kubeconfig(_)
            if file.mode & ACCESS_BY_OTHERS != 0 =>
        {
            Some(format!("holds a secret, and has mode {:o}", file.mode))
        }
        _ => None,
    }
}
