//! Why a case could not be set up.

use std::io;
use std::path::PathBuf;

use super::frontend::PreflightError;
use crate::pods::PodsError;
use joinder_cluster::CreateError;
use joinder_cluster::kubeadm::overrides::PatchError;
use joinder_containers::image::ImageError;
use joinder_model::event::UsedImage;
use joinder_tasks::plan::UnsupportedPlan;
use joinder_tasks::step::VersionGapError;

#[derive(Debug, thiserror::Error)]
pub(crate) enum SetupError {
    #[error("the artifacts are incomplete: {0}")]
    Artifacts(std::io::Error),
    #[error(transparent)]
    Pods(PodsError),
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
    #[error(
        "{file} has the fault slowNetwork, which nodes cannot use here: {reason}\nhint: run `sudo modprobe sch_netem` on the engine's machine, or use `bandwidth`. The module may be in the package linux-modules-extra-$(uname -r) on Ubuntu, or kernel-modules-extra on Fedora and RHEL"
    )]
    NoNetem { file: String, reason: String },
    #[error("{file} runs only etcd; remove --kubeadm and --kubelet")]
    KubernetesProgramForEtcd { file: String },
    #[error("cannot read {}", path.display())]
    UnreadableProgram { path: PathBuf, source: io::Error },
    #[error("{} is not a Linux binary\nhint: on Apple silicon, `make WHAT=cmd/kubeadm KUBE_BUILD_PLATFORMS=linux/arm64` builds one in _output/local/bin/linux/arm64", path.display())]
    NotLinuxProgram { path: PathBuf },
    #[error("{} is a directory, not a binary\nhint: in a checkout of Kubernetes, `make WHAT=cmd/kubeadm` builds _output/bin/kubeadm", path.display())]
    DirectoryAsProgram { path: PathBuf },
    /// The planner has checked these documents, so this is a bug.
    #[error("{reason}")]
    KubeadmDocuments { reason: PatchError },
}
