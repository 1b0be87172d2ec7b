//! Checks that a user's binary is a kubeadm that fits the version of Kubernetes.

use joinder_containers::engine::ContainerEngine;
use joinder_system::stop::Stop;
use semver::Version;

use super::error::DiffError;
use super::session::{KubeadmBuild, Session, SessionSpec};

/// The scenarios need v1beta4, and dry runs of join and upgrade.
pub(crate) const OLDEST_COMPARED_MINOR: u64 = 32;

pub(crate) struct BinaryCheck<'a> {
    pub engine: &'a dyn ContainerEngine,
    pub stop: &'a Stop,
    /// Whether the binaries also have to work in a real cluster.
    pub(crate) has_cluster: bool,
}

impl BinaryCheck<'_> {
    /// Returns the version of the user's binary, if the build has one. The build's image only runs it, and may have any version.
    pub(crate) async fn run(
        &self,
        build: &KubeadmBuild,
        kubernetes: &Version,
    ) -> Result<Option<Version>, DiffError> {
        let Some(path) = build.kubeadm.clone() else {
            return Ok(None);
        };
        let session = SessionSpec {
            engine: self.engine,
            stop: self.stop,
            build,
            own_config: None,
        };

        match session.run(Session::read_version).await {
            Ok(version) if version.major == 0 => Err(DiffError::NoStamp { path }),
            Ok(version) => match advise_on_mismatch(&version, kubernetes, self.has_cluster) {
                None => Ok(Some(version)),
                Some(advice) => Err(DiffError::WrongVersion {
                    path,
                    actual: version.to_string(),
                    expected: kubernetes.to_string(),
                    advice,
                }),
            },
            Err(DiffError::Prepare { output, .. }) => Err(DiffError::NotKubeadm {
                path,
                reason: output.lines().next().unwrap_or_default().to_owned(),
            }),
            Err(error) => Err(error),
        }
    }
}

/// `None` if they fit. In a cluster, a build of the next minor version does while that has no release, and so no node image.
pub(super) fn advise_on_mismatch(
    kubeadm: &Version,
    kubernetes: &Version,
    has_cluster: bool,
) -> Option<String> {
    let minor = kubeadm.minor;
    let is_unreleased = kubeadm.patch == 0 && !kubeadm.pre.is_empty();
    let replace = format!(
        "write v1.{minor} wherever the command has v1.{}",
        kubernetes.minor
    );
    match minor.checked_sub(kubernetes.minor) {
        Some(0) => None,
        Some(_) if !has_cluster => None,
        Some(1) if is_unreleased => None,
        // kubeadm refuses to upgrade such a cluster.
        Some(_) if is_unreleased => Some(format!(
            "name release/latest-1.{}, or use --quick --no-cluster",
            minor - 1
        )),
        None if minor < OLDEST_COMPARED_MINOR && kubeadm.pre.is_empty() => Some(format!(
            "{replace}, without --quick or its options, which need Kubernetes 1.{OLDEST_COMPARED_MINOR} or newer"
        )),
        None if !kubeadm.pre.is_empty() => Some(format!(
            "{replace}, or if the branch is newer than that, run `git fetch --tags` for Kubernetes' own repository and build it again"
        )),
        _ => Some(replace),
    }
}
