//! What differs between versions of kubeadm. For etcd that is in `upstream/etcd.rs`; `workflow/value/version.rs` compares versions for workflows.

use semver::Version;

use crate::event::upstream::etcd;

/// The rules for one version of Kubernetes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Policy {
    version: Version,
    /// Is the configuration API v1beta4? Default: if this kubeadm supports it.
    v1beta4: Option<bool>,
}

impl Policy {
    /// The rules for `v1.36.3` or `1.36.3`.
    ///
    /// # Errors
    /// If that is not a version, or one that is too old.
    pub fn of(version: &str) -> Result<Self, String> {
        let version = Version::parse(version.trim().trim_start_matches('v'))
            .map_err(|e| format!("{version:?} is not a Kubernetes version such as v1.36.3: {e}"))?;
        if (version.major, version.minor) < (1, 22) {
            return Err(format!(
                "kubeadm {version} is too old to read joinder's configuration; use Kubernetes 1.22 or newer"
            ));
        }
        Ok(Self {
            version,
            v1beta4: None,
        })
    }

    /// The same with another version of the configuration API.
    ///
    /// # Errors
    /// When there is no such version.
    pub fn with_config_api(self, api: &str) -> Result<Self, String> {
        let v1beta4 = match api {
            "v1beta3" if self.at_least(37) => {
                return Err(format!(
                    "kubeadm {} cannot read v1beta3, which was removed in 1.37; use v1beta4",
                    self.version
                ));
            }
            "v1beta4" if !self.at_least(31) => {
                return Err(format!(
                    "kubeadm {} does not know v1beta4, which came with 1.31; use v1beta3",
                    self.version
                ));
            }
            "v1beta3" => false,
            "v1beta4" => true,
            _ => {
                return Err(format!(
                    "{api:?} is not a version of kubeadm's configuration; use v1beta3 or v1beta4"
                ));
            }
        };
        Ok(Self {
            v1beta4: Some(v1beta4),
            ..self
        })
    }

    /// v1beta4 came with 1.31. It writes extra arguments as a list of name and value, v1beta3 as a map.
    pub fn v1beta4(&self) -> bool {
        self.v1beta4.unwrap_or_else(|| self.at_least(31))
    }

    /// Is it Kubernetes 1.`minor` or newer?
    pub(super) fn at_least(&self, minor: u64) -> bool {
        self.version.major > 1 || self.version.minor >= minor
    }

    /// Version of kubeadm's configuration API.
    pub fn config_api(&self) -> &'static str {
        if self.v1beta4() {
            "kubeadm.k8s.io/v1beta4"
        } else {
            "kubeadm.k8s.io/v1beta3"
        }
    }

    /// How `check-etcd` judges etcd's health (`app/util/etcd/etcd.go`, `getClusterStatus`). kubernetes/kubernetes#138403 changed it in 1.37,
    /// and #138538 to #138541 in these patch releases.
    pub fn health(&self) -> Health {
        let needs_majority = matches!(
            (self.version.minor, self.version.patch),
            (33, 12..) | (34, 8..) | (35, 5..) | (36, 1..)
        );
        if needs_majority || self.at_least(37) {
            Health::Majority
        } else {
            Health::Each
        }
    }

    /// Checks that the configuration has kubeadm's timeouts.
    ///
    /// # Errors
    /// They came with 1.31.
    pub fn timeouts(&self) -> Result<(), String> {
        let missing = || {
            format!(
                "kubeadm {} has no `timeouts` in its configuration; use Kubernetes 1.31 or newer, or remove them",
                self.version
            )
        };
        if self.at_least(31) {
            Ok(())
        } else {
            Err(missing())
        }
    }

    /// Checks that this kubeadm can start an etcd of this version.
    ///
    /// # Errors
    /// Since 1.36 it always writes flags that came with etcd 3.6 (`phases/etcd/local.go`).
    pub fn runs_etcd(&self, etcd: &str) -> Result<(), String> {
        let is_old = Version::parse(etcd).is_ok_and(|etcd| (etcd.major, etcd.minor) < (3, 6));
        if !is_old || !self.at_least(36) {
            return Ok(());
        }
        Err(format!(
            "kubeadm {} starts etcd with flags that {etcd} does not have; use etcd 3.6 or newer, or Kubernetes 1.35 or older",
            self.version
        ))
    }

    /// Checks that a join can be run in stages.
    ///
    /// # Errors
    /// Before 1.33 etcd's phase is part of `control-plane-join`, and the kubelet waits for its certificate before it.
    pub fn stages(&self) -> Result<(), String> {
        if self.at_least(33) {
            return Ok(());
        }
        Err(format!(
            "kubeadm {} has no phase etcd-join, which `order: staged` needs; use Kubernetes 1.33 or newer, or `order: parallel`",
            self.version
        ))
    }
}

/// An `encryptionAlgorithm` with which joinder could not watch the cluster.
#[derive(Debug, thiserror::Error)]
#[error(
    "joinder cannot read {0} keys, which it needs to ask etcd; use an RSA or ECDSA algorithm, such as ECDSA-P256"
)]
pub struct UnsupportedKeyAlgorithm(String);

/// Checks an `encryptionAlgorithm`. Names that kubeadm does not know are left to kubeadm.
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
pub enum Health {
    /// Each started voter answers; alarms are ignored.
    Each,
    /// More than half of the started voters answer without errors. An alarm of one member is an error in every answer.
    Majority,
}

impl Health {
    /// Does it pass with this many of the started voters healthy?
    pub fn passes(self, healthy: usize, started: usize) -> bool {
        healthy
            >= if self == Self::Each {
                started
            } else {
                etcd::quorum(started)
            }
    }
}

/// The phases of `kubeadm join` on a control plane that its first of three runs in stages skips: etcd's phase, and all after it. The kubelet
/// waits for its certificate after etcd's phase (`cmd/kubeadm/app/cmd/join.go`): by default since 1.33 (feature gate
/// `ControlPlaneKubeletLocalMode`), always since 1.36.
pub const SKIPPED_BEFORE_ETCD: &str =
    "etcd-join,kubelet-wait-bootstrap,control-plane-join,wait-control-plane";
/// What the third run skips: etcd's phase, and all before it.
pub const SKIPPED_AFTER_ETCD: &str =
    "preflight,control-plane-prepare,check-etcd,kubelet-start,etcd-join";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_configuration_api_follows_the_version() {
        for (version, api) in [
            ("v1.30.14", "kubeadm.k8s.io/v1beta3"),
            ("v1.31.0", "kubeadm.k8s.io/v1beta4"),
            ("1.37.2", "kubeadm.k8s.io/v1beta4"),
        ] {
            assert_eq!(Policy::of(version).map(|p| p.config_api()), Ok(api));
        }
        assert!(Policy::of("latest").is_err());
        for (version, wanted, api) in [
            ("v1.36.3", "v1beta3", Some("kubeadm.k8s.io/v1beta3")),
            ("v1.36.3", "v1beta4", Some("kubeadm.k8s.io/v1beta4")),
            ("v1.37.2", "v1beta3", None),
            ("v1.30.0", "v1beta4", None),
            ("v1.36.3", "v1", None),
        ] {
            let policy = Policy::of(version).and_then(|p| p.with_config_api(wanted));
            assert_eq!(
                policy.ok().map(|p| p.config_api()),
                api,
                "{version} {wanted}"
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
                Policy::of(last_with_each).map(|policy| policy.health()),
                Ok(Health::Each),
                "{last_with_each}"
            );
            assert_eq!(
                Policy::of(first_with_majority).map(|policy| policy.health()),
                Ok(Health::Majority),
                "{first_with_majority}"
            );
        }
    }

    #[test]
    fn an_etcd_before_3_6_needs_kubeadm_before_1_36() {
        let runs = |kubernetes, etcd| {
            Policy::of(kubernetes)
                .expect("a version")
                .runs_etcd(etcd)
                .is_ok()
        };
        assert!(
            runs("v1.35.4", "3.5.35")
                && runs("v1.36.3", "3.6.0")
                && runs("v1.36.3", "3.7.4")
                && !runs("v1.36.3", "3.5.35")
        );
    }

    #[test]
    fn stages_need_the_phase_etcd_join() {
        let stages = |version| Policy::of(version).expect("a version").stages();
        assert!(stages("v1.32.9").is_err_and(|why| why.contains("1.32.9 has no phase etcd-join")));
        assert!(stages("v1.33.0").is_ok() && stages("v1.37.2").is_ok());
    }
}
