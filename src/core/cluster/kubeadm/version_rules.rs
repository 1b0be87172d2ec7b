//! What differs between versions of kubeadm. For etcd that is in `upstream/etcd.rs`; `workflow/value/version.rs` compares versions for workflows.

use semver::Version;
use thiserror::Error;

use super::api_versions::{V1BETA3, V1BETA4};
use joinder_containers::image::kubernetes_releases::has_change;
use joinder_model::event::upstream::etcd;

/// Until 1.34, this feature gate of kubeadm can turn the phase `etcd-join` off.
pub(super) const LOCAL_MODE_GATE: &str = "ControlPlaneKubeletLocalMode";

/// The rules for one version of Kubernetes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VersionRules {
    version: Version,
    /// Default: the newest that this kubeadm knows.
    chosen_config_api: Option<ConfigApi>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ConfigApi {
    V1beta3,
    V1beta4,
}

/// Why a version of kubeadm cannot be used, or cannot do what was asked for.
#[derive(Debug, Error)]
pub enum VersionError {
    #[error("{text:?} is not a Kubernetes version such as v1.36.3: {source}")]
    Invalid { text: String, source: semver::Error },
    #[error("kubeadm {0} is too old to read joinder's configuration; use Kubernetes 1.22 or newer")]
    TooOld(Version),
    #[error(
        "kubeadm {0} has no `timeouts` in its configuration; use Kubernetes 1.31 or newer, or remove them from the workflow (`joinder get workflow NAME` prints an example)"
    )]
    NoTimeouts(Version),
    #[error(
        "kubeadm {kubeadm} starts etcd with flags that {etcd} does not have; use etcd 3.6 or newer, or Kubernetes 1.35 or older"
    )]
    EtcdTooOld { kubeadm: Version, etcd: String },
    #[error(
        "kubeadm {kubeadm} starts etcd with flags that {etcd} has removed; use etcd 3.6 or older, or Kubernetes 1.34 or newer"
    )]
    EtcdTooNew { kubeadm: Version, etcd: String },
    #[error(
        "with `{LOCAL_MODE_GATE}: false`, kubeadm skips the phase etcd-join, which `order: staged` needs; remove that feature gate, or use `order: parallel`"
    )]
    SkippedEtcdJoinPhase,
    #[error(
        "kubeadm {0} has no phase etcd-join, which `order: staged` needs; use Kubernetes 1.33 or newer, or `order: parallel`"
    )]
    NoEtcdJoinPhase(Version),
    #[error(
        "kubeadm {0} cannot run its phase etcd-join as a command; use a newer patch version, at least 1.33.7 or 1.34.3"
    )]
    HiddenEtcdJoinPhase(Version),
    #[error("kubeadm {0} cannot read v1beta3, which was removed in 1.37; use v1beta4")]
    V1beta3Removed(Version),
    #[error("kubeadm {0} does not know v1beta4, which came with 1.31; use v1beta3")]
    V1beta4Unknown(Version),
    #[error("{0:?} is not a version of kubeadm's configuration; use v1beta3 or v1beta4")]
    UnknownConfigApi(String),
}

impl VersionRules {
    /// Returns the rules for a version of Kubernetes, written as `v1.36.3` or `1.36.3`.
    ///
    /// # Errors
    /// If the text is not a version, or the version is older than 1.22.
    pub fn for_version(text: &str) -> Result<Self, VersionError> {
        let without_prefix = text.trim().trim_start_matches('v');
        let version = Version::parse(without_prefix).map_err(|source| VersionError::Invalid {
            text: text.to_owned(),
            source,
        })?;
        if (version.major, version.minor) < (1, 22) {
            return Err(VersionError::TooOld(version));
        }

        Ok(Self {
            version,
            chosen_config_api: None,
        })
    }

    /// Chooses the version of kubeadm's configuration API by its name, if this kubeadm can read it.
    pub(crate) fn with_config_api(self, name: &str) -> Result<Self, VersionError> {
        let api = match name {
            "v1beta3" => ConfigApi::V1beta3,
            "v1beta4" => ConfigApi::V1beta4,
            _ => return Err(VersionError::UnknownConfigApi(name.to_owned())),
        };
        if api == ConfigApi::V1beta3 && self.is_at_least_minor(37) {
            return Err(VersionError::V1beta3Removed(self.version));
        }
        if api == ConfigApi::V1beta4 && !self.is_at_least_minor(31) {
            return Err(VersionError::V1beta4Unknown(self.version));
        }

        Ok(Self {
            chosen_config_api: Some(api),
            ..self
        })
    }

    /// Returns whether kubeadm's configuration is written in v1beta4 rather than v1beta3. Unless the user has chosen
    /// one, v1beta4 is used from Kubernetes 1.31 on, which introduced it.
    pub fn uses_v1beta4(&self) -> bool {
        match self.chosen_config_api {
            Some(api) => api == ConfigApi::V1beta4,
            None => self.is_at_least_minor(31),
        }
    }

    pub(super) fn minor(&self) -> u64 {
        self.version.minor
    }

    /// Is it Kubernetes 1.`minor` or newer?
    pub(super) fn is_at_least_minor(&self, minor: u64) -> bool {
        self.version.major > 1 || self.version.minor >= minor
    }

    /// The `apiVersion` of kubeadm's documents.
    pub fn config_api_version(&self) -> &'static str {
        if self.uses_v1beta4() {
            V1BETA4
        } else {
            V1BETA3
        }
    }

    /// How many etcd voters this kubeadm's `check-etcd` phase requires to be healthy.
    ///
    /// kubernetes/kubernetes#138403 changed that from each voter to a majority in 1.37, and #138538 to #138541 backported the change.
    pub fn etcd_health_check(&self) -> HealthCheck {
        if has_change(&self.version, |release| release.majority_check_since) {
            HealthCheck::Majority
        } else {
            HealthCheck::Each
        }
    }

    /// Whether the API server may call kubelets because of a `ClusterRoleBinding`, which only `init` and `upgrade apply` create. Before
    /// kubernetes/kubernetes#138957, a group in its certificate allowed that.
    pub fn needs_kubelet_client_binding(&self) -> bool {
        has_change(&self.version, |release| {
            release.kubelet_client_binding_since
        })
    }

    pub(super) fn has_timeouts(&self) -> bool {
        self.is_at_least_minor(31)
    }

    /// Checks that this kubeadm's configuration has `timeouts`, which came with 1.31.
    pub fn check_has_timeouts(&self) -> Result<(), VersionError> {
        if !self.has_timeouts() {
            return Err(VersionError::NoTimeouts(self.version.clone()));
        }
        Ok(())
    }

    /// Checks that this kubeadm can start an etcd of this version. Since 1.36, kubeadm always passes flags that came with etcd 3.6,
    /// and up to 1.33 two `--experimental-*` flags that 3.7 has removed (`phases/etcd/local.go`). A version that cannot be parsed is
    /// accepted.
    pub fn check_can_start_etcd(&self, etcd_version: &str) -> Result<(), VersionError> {
        let Ok(Version { major, minor, .. }) = Version::parse(etcd_version) else {
            return Ok(());
        };

        let kubeadm = self.version.clone();
        let etcd = etcd_version.to_owned();
        if (major, minor) < (3, 6) && self.is_at_least_minor(36) {
            Err(VersionError::EtcdTooOld { kubeadm, etcd })
        } else if (major, minor) >= (3, 7) && !self.is_at_least_minor(34) {
            Err(VersionError::EtcdTooNew { kubeadm, etcd })
        } else {
            Ok(())
        }
    }

    /// Returns whether `kubeadm join` has the separate phase `etcd-join`. Before 1.33, etcd joins as a part of
    /// `control-plane-join`, after the kubelet has waited for its certificate.
    pub(super) fn has_etcd_join_phase(&self) -> bool {
        self.is_at_least_minor(33)
    }

    /// Checks that the phase `etcd-join` can be run alone. The first releases with it hide it, and run it only within `kubeadm join`.
    pub(super) fn check_has_etcd_join_command(&self) -> Result<(), VersionError> {
        if !has_change(&self.version, |release| release.etcd_join_command_since) {
            return Err(VersionError::HiddenEtcdJoinPhase(self.version.clone()));
        }
        Ok(())
    }

    /// Checks that a join can be split into three runs of kubeadm: before the phase `etcd-join`, that phase, and after it.
    pub fn check_can_join_in_stages(&self) -> Result<(), VersionError> {
        if !self.has_etcd_join_phase() {
            return Err(VersionError::NoEtcdJoinPhase(self.version.clone()));
        }
        self.check_has_etcd_join_command()
    }
}

/// An `encryptionAlgorithm` with which joinder could not watch the cluster.
#[derive(Debug, Error)]
#[error(
    "joinder cannot read {0} keys, which it needs to ask etcd; use an RSA or ECDSA algorithm, such as ECDSA-P256"
)]
pub struct UnsupportedKeyAlgorithm(String);

/// Checks that joinder can read the keys of this `encryptionAlgorithm`. Unknown names pass, and are left for kubeadm to refuse.
///
/// # Errors
/// For ML-DSA, which kubeadm has since 1.38 (kubernetes/kubernetes#142037).
pub fn check_key_algorithm(algorithm: &str) -> Result<(), UnsupportedKeyAlgorithm> {
    if algorithm.starts_with("ML-DSA") {
        return Err(UnsupportedKeyAlgorithm(algorithm.to_owned()));
    }
    Ok(())
}

/// How many voters kubeadm's `check-etcd` must find healthy before a join.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HealthCheck {
    /// Each started voter answers; alarms are ignored.
    Each,
    /// More than half of the started voters answer without errors. An alarm of one member is an error in every answer.
    Majority,
}

impl HealthCheck {
    /// Returns whether this check passes if `healthy` of the `started` voters are healthy.
    pub fn passes(self, healthy: usize, started: usize) -> bool {
        match self {
            Self::Each => healthy >= started,
            Self::Majority => healthy >= etcd::quorum(started),
        }
    }
}

/// The phases of `kubeadm join` on a control plane that its first of three runs in stages skips: etcd's phase, and all after it. The kubelet
/// waits for its certificate after etcd's phase (`cmd/kubeadm/app/cmd/join.go`): by default since 1.33 (feature gate
/// `ControlPlaneKubeletLocalMode`), always since 1.36.
pub const PHASES_FROM_ETCD_ON: &str =
    "etcd-join,kubelet-wait-bootstrap,control-plane-join,wait-control-plane";
/// What the third run skips: etcd's phase, and all before it.
pub const PHASES_THROUGH_ETCD: &str =
    "preflight,control-plane-prepare,check-etcd,kubelet-start,etcd-join";

#[cfg(test)]
mod tests {
    use super::*;

    fn rules(version: &str) -> VersionRules {
        VersionRules::for_version(version).expect("a version")
    }

    #[test]
    fn the_configuration_api_follows_the_version() {
        for (version, api) in [
            ("v1.30.14", "kubeadm.k8s.io/v1beta3"),
            ("v1.31.0", "kubeadm.k8s.io/v1beta4"),
            ("1.37.2", "kubeadm.k8s.io/v1beta4"),
        ] {
            assert_eq!(rules(version).config_api_version(), api);
        }
        assert!(VersionRules::for_version("latest").is_err());

        for (version, chosen, api) in [
            ("v1.36.3", "v1beta3", Some("kubeadm.k8s.io/v1beta3")),
            ("v1.36.3", "v1beta4", Some("kubeadm.k8s.io/v1beta4")),
            ("v1.37.2", "v1beta3", None),
            ("v1.30.0", "v1beta4", None),
            ("v1.36.3", "v1", None),
        ] {
            let result = rules(version).with_config_api(chosen);
            assert_eq!(
                result.ok().map(|rules| rules.config_api_version()),
                api,
                "{version} {chosen}"
            );
        }
    }

    #[test]
    fn check_etcd_needs_each_voter_or_more_than_half_by_version() {
        for (last_with_each, first_with_majority) in [
            ("v1.32.13", "v1.37.0"),
            ("v1.33.11", "v1.33.12"),
            ("v1.34.7", "v1.34.8"),
            ("v1.35.4", "v1.35.5"),
            ("v1.36.0", "v1.36.1"),
            ("v1.31.14", "v1.38.0-alpha.1.12+0123456789abcd"),
        ] {
            assert_eq!(
                rules(last_with_each).etcd_health_check(),
                HealthCheck::Each,
                "{last_with_each}"
            );
            assert_eq!(
                rules(first_with_majority).etcd_health_check(),
                HealthCheck::Majority,
                "{first_with_majority}"
            );
        }
    }

    #[test]
    fn etcd_must_have_the_flags_that_kubeadm_passes() {
        for (kubernetes, etcd, can_start) in [
            ("v1.35.4", "3.5.35", true),
            ("v1.36.3", "3.6.0", true),
            ("v1.36.3", "3.7.4", true),
            ("v1.36.3", "3.5.35", false),
            ("v1.29.4", "3.7.0", false),
            ("v1.33.13", "3.7.0-rc.0", false),
            ("v1.33.4", "3.6.16", true),
            ("v1.34.0", "3.7.4", true),
        ] {
            assert_eq!(
                rules(kubernetes).check_can_start_etcd(etcd).is_ok(),
                can_start,
                "{kubernetes} {etcd}"
            );
        }
    }

    #[test]
    fn stages_need_the_phase_etcd_join() {
        let error = rules("v1.32.9")
            .check_can_join_in_stages()
            .expect_err("too old");
        assert!(error.to_string().contains("1.32.9 has no phase etcd-join"));

        for version in ["v1.33.0", "v1.33.6", "v1.34.2"] {
            let result = rules(version).check_can_join_in_stages();
            assert!(
                matches!(result, Err(VersionError::HiddenEtcdJoinPhase(_))),
                "{version}"
            );
        }
        for version in ["v1.33.7", "v1.34.3", "v1.35.0", "v1.37.2", "v1.99.0"] {
            assert!(
                rules(version).check_can_join_in_stages().is_ok(),
                "{version}"
            );
        }
    }
}
