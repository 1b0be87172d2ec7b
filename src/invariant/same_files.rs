//! A control plane that has joined has the same files as the first one, with the same permissions and owners.

use super::comparison::{Comparison, file_name};
use super::{About, AfterJoin, InspectedJoin, JoinCheck, Unjudged};
use crate::event::inspection::{Content, File};

pub(super) const ABOUT: About = About {
    title: "same-files",
    wanted: "a joined control plane has the same files as the first one, with the same permissions, and no secret that everybody can read",
    evidence: "manifests, kubeconfigs, certificates, keys, the kubelet's files and etcd's data folder: whether they exist and are valid, their modes and owners",
    tolerance: "only the first has `super-admin.conf`; who may read a public key; files that kubeadm did not write; skipped phases",
    inconclusive: "the files could not be read",
    origin: "the CIS Kubernetes Benchmark, section 1.1",
    needs_inspection: true,
    ..About::USUAL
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
    fn flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, Unjudged> {
        let nodes = join.comparison()?;
        let mut flaws = if should_have_the_same_files(nodes)? {
            missing_and_extra(nodes)
        } else {
            Vec::new()
        };
        for (path, file) in nodes.joined.files.iter().filter(|(_, file)| file.is_new) {
            let first = nodes.first.files.get(path).filter(|first| first.is_new);
            let flaw = first
                .and_then(|first| compare(first, file))
                .or_else(|| check_alone(path, file));
            flaws.extend(flaw.map(|flaw| format!("{} {flaw}", file_name(path))));
        }
        Ok(flaws)
    }
}

fn should_have_the_same_files(nodes: Comparison<'_>) -> Result<bool, Unjudged> {
    let skips_files = nodes.skipped_phases().any(|phase| {
        !PHASES_WITHOUT_FILES
            .iter()
            .any(|start| phase.starts_with(start))
    });
    Ok(!skips_files && !nodes.has_version_skew() && !nodes.has_changed("featureGates")?)
}

fn missing_and_extra(nodes: Comparison<'_>) -> Vec<String> {
    // folders follow from the files in them, or from the configuration
    let is_written = |(_, file): &(&String, &File)| file.is_new && file.content != Content::Folder;
    let missing = nodes
        .first
        .files
        .iter()
        .filter(is_written)
        .filter(|(path, _)| *path != SUPER_ADMIN && !nodes.joined.files.contains_key(*path));
    let extra = nodes
        .joined
        .files
        .iter()
        .filter(is_written)
        .filter(|(path, _)| !nodes.first.files.contains_key(*path));

    let missing = missing.map(|(path, _)| format!("{} is missing", file_name(path)));
    missing
        .chain(extra.map(|(path, _)| {
            format!(
                "has {}, which the first control plane does not have",
                file_name(path)
            )
        }))
        .collect()
}

fn compare(first: &File, joined: &File) -> Option<String> {
    let differing = first.mode ^ joined.mode;
    let differing = match joined.content {
        // `init` and `join` write these with different functions
        Content::Certificates(_) | Content::PublicKey(_) => differing & !READ_BY_GROUP_AND_OTHERS,
        Content::Folder => differing & joined.mode,
        _ => differing,
    };
    if differing != 0 {
        return Some(format!(
            "has mode {:o}, but {:o} on the first control plane",
            joined.mode, first.mode
        ));
    }
    (first.owner != joined.owner).then(|| {
        format!(
            "belongs to {}, but to {} on the first control plane",
            joined.owner, first.owner
        )
    })
}

/// What is wrong with a file even if the first control plane has it too.
fn check_alone(path: &str, file: &File) -> Option<String> {
    match &file.content {
        _ if path == SUPER_ADMIN => Some("belongs only on the first control plane".into()),
        Content::Invalid(why) => Some(format!("is {why}")),
        Content::PrivateKey(_) | Content::Kubeconfig(_) if file.mode & ACCESS_BY_OTHERS != 0 => {
            Some(format!("holds a secret, and has mode {:o}", file.mode))
        }
        _ => None,
    }
}
