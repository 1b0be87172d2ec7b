//! Why a case could not be set up.

use std::io;
use std::path::PathBuf;

use super::frontend::PreflightError;
use super::substitutions::SubstitutionError;
use joinder_checks::plan::UnsupportedPlan;
use joinder_cluster::CreateError;
use joinder_cluster::kubeadm::overrides::PatchError;
use joinder_containers::image::ImageError;
use joinder_model::event::UsedImage;
use joinder_steps::step::VersionGapError;

#[derive(Debug, thiserror::Error)]
pub enum SetupError {
    #[error("the artifacts are incomplete: {0}")]
    Artifacts(std::io::Error),
    #[error(transparent)]
    Cluster(#[from] CreateError),
    #[error(transparent)]
    Preflight(PreflightError),
    #[error(transparent)]
    Image(#[from] ImageError),
    #[error("{file} cannot run with the image {image}: {reason}")]
    UnsupportedImage {
        file: String,
        image: String,
        reason: Box<UnsupportedPlan>,
    },
    #[error("task {task:?}: {reason}")]
    UnsupportedUpgrade {
        task: String,
        reason: VersionGapError,
    },
    #[error("task {task:?} needs another node image")]
    MissingUpgradeImage {
        task: String,
        source: Box<ImageError>,
    },
    #[error(
        "--upgrade-image {} has Kubernetes {} and etcd {}, but task {task:?} upgrades to {target}; name another image, or change the step",
        image.name, image.kubernetes, image.etcd
    )]
    WrongUpgradeImage {
        image: Box<UsedImage>,
        task: String,
        target: String,
    },
    #[error(transparent)]
    Substitution(#[from] SubstitutionError),
    #[error(
        "{file} has the fault slowNetwork, which nodes cannot use here: {reason}\nhint: run `sudo modprobe sch_netem` on the engine's machine, or use `bandwidth`. The module may be in the package linux-modules-extra-$(uname -r) on Ubuntu, or kernel-modules-extra on Fedora and RHEL"
    )]
    NoNetem { file: String, reason: String },
    #[error("{file} runs only etcd; remove --kubeadm and --kubelet")]
    KubernetesProgramForEtcd { file: String },
    #[error("cannot read {}", path.display())]
    UnreadableProgram { path: PathBuf, source: io::Error },
    #[error("{} is not a Linux binary\nhint: name the binary itself, not an archive or a script. {}", path.display(), advise_cross_build(program))]
    NotLinuxProgram {
        path: PathBuf,
        program: &'static str,
    },
    #[error("{} is a directory, not a binary\nhint: {}", path.display(), advise_build(program))]
    DirectoryAsProgram {
        path: PathBuf,
        program: &'static str,
    },
    /// The planner has checked these documents, so this is a bug.
    #[error("{reason}")]
    KubeadmDocuments { reason: PatchError },
}

fn advise_build(program: &str) -> String {
    match program {
        "etcd" => "in a checkout of etcd, `make` builds bin/etcd".to_owned(),
        _ => format!(
            "in a checkout of Kubernetes, `make WHAT=cmd/{program}` builds _output/bin/{program}"
        ),
    }
}

fn advise_cross_build(program: &str) -> String {
    match program {
        "etcd" => "On a Mac, `GOOS=linux make` builds one as bin/etcd".to_owned(),
        _ => format!(
            "On Apple silicon, `make WHAT=cmd/{program} KUBE_BUILD_PLATFORMS=linux/arm64` builds one in _output/local/bin/linux/arm64"
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hint_builds_the_binary_that_was_asked_for() {
        for (program, other) in [("etcd", "kube"), ("kubelet", "kubeadm")] {
            let path = PathBuf::from("file");
            for error in [
                SetupError::NotLinuxProgram {
                    path: path.clone(),
                    program,
                },
                SetupError::DirectoryAsProgram { path, program },
            ] {
                let message = error.to_string();
                assert!(
                    message.contains(program) && !message.contains(other),
                    "{message}"
                );
            }
        }
    }
}
