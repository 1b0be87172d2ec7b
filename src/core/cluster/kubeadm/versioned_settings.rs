//! Fields and feature gates of kubeadm's configuration that only some versions have.

use thiserror::Error;

use super::overrides::{
    CLUSTER_CONFIGURATION, INIT_CONFIGURATION, JOIN_CONFIGURATION, KubeadmOverrides,
};
use super::version_rules::{LOCAL_MODE_GATE, VersionError, VersionRules};

const FIRST_MINOR_WITH_V1BETA4: u64 = 31;
/// An older kubeadm ignores these, so a test would not have the cluster that it asks for.
const V1BETA4_FIELDS: [(&str, &str); 13] = [
    (CLUSTER_CONFIGURATION, "/apiServer/extraEnvs"),
    (CLUSTER_CONFIGURATION, "/caCertificateValidityPeriod"),
    (CLUSTER_CONFIGURATION, "/certificateValidityPeriod"),
    (CLUSTER_CONFIGURATION, "/controllerManager/extraEnvs"),
    (CLUSTER_CONFIGURATION, "/dns/disabled"),
    (CLUSTER_CONFIGURATION, "/encryptionAlgorithm"),
    (CLUSTER_CONFIGURATION, "/etcd/local/extraEnvs"),
    (CLUSTER_CONFIGURATION, "/proxy/disabled"),
    (CLUSTER_CONFIGURATION, "/scheduler/extraEnvs"),
    (INIT_CONFIGURATION, "/nodeRegistration/imagePullSerial"),
    (INIT_CONFIGURATION, "/timeouts"),
    (JOIN_CONFIGURATION, "/nodeRegistration/imagePullSerial"),
    (JOIN_CONFIGURATION, "/timeouts"),
];
/// The first and the last minor version in which each gate can be turned off (`features/features.go`).
const SWITCHABLE_GATES: [(&str, u64, u64); 4] = [
    ("EtcdLearnerMode", 27, 31),
    ("WaitForAllControlPlaneComponents", 30, 33),
    (LOCAL_MODE_GATE, 31, 34),
    ("NodeLocalCRISocket", 32, 35),
];

#[derive(Debug, Error, PartialEq, Eq)]
pub enum MissingSetting {
    #[error(
        "kubeadm 1.{minor} ignores `{field}` in {kind}; use Kubernetes 1.{FIRST_MINOR_WITH_V1BETA4} or newer, or remove it"
    )]
    Field {
        minor: u64,
        kind: &'static str,
        field: String,
    },
    #[error(
        "kubeadm 1.{minor} refuses `{gate}: {is_enabled}`; use Kubernetes 1.{first} to 1.{last}, or remove that feature gate"
    )]
    Gate {
        minor: u64,
        gate: &'static str,
        is_enabled: bool,
        first: u64,
        last: u64,
    },
}

impl KubeadmOverrides {
    /// Checks that this kubeadm has the fields and feature gates of the user's documents.
    pub fn check_settings_exist(&self, rules: &VersionRules) -> Result<(), MissingSetting> {
        let minor = rules.minor();
        for (kind, pointer) in V1BETA4_FIELDS {
            if minor < FIRST_MINOR_WITH_V1BETA4 && self.setting(kind, pointer).is_some() {
                let field = pointer.trim_start_matches('/').replace('/', ".");
                return Err(MissingSetting::Field { minor, kind, field });
            }
        }

        for (gate, first, last) in SWITCHABLE_GATES {
            let Some(is_enabled) = self.feature_gate(gate) else {
                continue;
            };
            // The next version has locked the gate, and the one after it has removed it.
            let last_for_value = last + u64::from(is_enabled);
            if !(first..=last_for_value).contains(&minor) {
                return Err(MissingSetting::Gate {
                    minor,
                    gate,
                    is_enabled,
                    first,
                    last,
                });
            }
        }
        Ok(())
    }

    /// Checks that this kubeadm, with the user's feature gates, has a phase `etcd-join` that can be run alone.
    pub fn check_can_join_in_stages(&self, rules: &VersionRules) -> Result<(), VersionError> {
        if rules.has_etcd_join_phase() && self.feature_gate(LOCAL_MODE_GATE) == Some(false) {
            return Err(VersionError::SkippedEtcdJoinPhase);
        }
        rules.check_can_join_in_stages()
    }

    fn feature_gate(&self, gate: &str) -> Option<bool> {
        self.cluster_setting(&format!("/featureGates/{gate}"))?
            .as_bool()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_setting_is_refused_only_with_the_versions_that_lack_it() {
        for (setting, version, refusal) in [
            (
                "dns: {disabled: true}",
                "1.30.3",
                Some("ignores `dns.disabled`"),
            ),
            ("dns: {disabled: true}", "1.31.0", None),
            ("dns: {imageTag: a}", "1.29.4", None),
            ("featureGates: {EtcdLearnerMode: false}", "1.31.4", None),
            (
                "featureGates: {EtcdLearnerMode: false}",
                "1.32.0",
                Some("1.27 to 1.31"),
            ),
            ("featureGates: {EtcdLearnerMode: true}", "1.32.0", None),
            (
                "featureGates: {EtcdLearnerMode: true}",
                "1.33.0",
                Some("1.27 to 1.31"),
            ),
            (
                "featureGates: {NodeLocalCRISocket: true}",
                "1.31.4",
                Some("1.32 to 1.35"),
            ),
        ] {
            let documents = format!("kind: ClusterConfiguration\n{setting}");
            let overrides = KubeadmOverrides::from_documents(Some(&documents)).unwrap();
            let rules = VersionRules::for_version(version).unwrap();

            let error = overrides.check_settings_exist(&rules).err();

            let text = error.as_ref().map(ToString::to_string).unwrap_or_default();
            assert_eq!(error.is_some(), refusal.is_some(), "{setting} {version}");
            assert!(text.contains(refusal.unwrap_or_default()), "{text}");
        }
    }
}
