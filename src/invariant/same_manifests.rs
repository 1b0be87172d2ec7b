//! A control plane that has joined runs the same static pods as the first one.

use serde_json::Value;

use super::comparison::{AllowedDifferences, ChangedSetting, Comparison, FieldPath};
use super::{AfterJoin, InspectedJoin, InvariantInfo, JoinCheck, Unjudged};
use crate::event::inspection::MANIFESTS_DIR;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    title: "same-manifests",
    requirement: "a joined control plane has the same static pods as the first one",
    evidence: "the manifests of etcd, the API server, the controller manager and the scheduler, field by field",
    tolerance: "names, addresses, etcd's `--initial-cluster`, and what configuration or patches ask for; between two versions, only flags that both have are compared",
    inconclusive_if: "the files or kubeadm's configuration could not be read",
    origin: "`init` and `join` write them with different code",
    needs_inspection: true,
    ..InvariantInfo::DEFAULTS
};

pub(super) type SameManifests = AfterJoin<Manifests>;

pub(super) struct Manifests;

/// A static pod, and the part of the `ClusterConfiguration` that is about it.
struct StaticPod {
    name: &'static str,
    section: &'static [&'static str],
}

const STATIC_PODS: [StaticPod; 4] = [
    StaticPod {
        name: "etcd",
        section: &["etcd", "local"],
    },
    StaticPod {
        name: "kube-apiserver",
        section: &["apiServer"],
    },
    StaticPod {
        name: "kube-controller-manager",
        section: &["controllerManager"],
    },
    StaticPod {
        name: "kube-scheduler",
        section: &["scheduler"],
    },
];

/// Settings of the `ClusterConfiguration` that do not show in any manifest.
const SETTINGS_NOT_IN_MANIFESTS: [&str; 8] = [
    "apiVersion",
    "caCertificateValidityPeriod",
    "certificateValidityPeriod",
    "clusterName",
    "controlPlaneEndpoint",
    "dns",
    "encryptionAlgorithm",
    "proxy",
];

impl JoinCheck for Manifests {
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, Unjudged> {
        let nodes = join.comparison()?;

        let mut flaws = Vec::new();
        for pod in &STATIC_PODS {
            let manifest = pod.manifest_path();
            if nodes.paths_on_both().any(|path| path == manifest) {
                let allowed = pod.allowed_differences(nodes)?;
                flaws.extend(allowed.find_other_differences(&manifest, nodes));
            }
        }
        Ok(flaws)
    }
}

impl StaticPod {
    fn manifest_path(&self) -> String {
        format!("{MANIFESTS_DIR}/{}.yaml", self.name)
    }

    fn container_field(&self, key: &str) -> FieldPath {
        FieldPath::from_segments(&["spec", "containers", self.name, key])
    }

    fn flag(&self, name: &str) -> FieldPath {
        self.container_field("command").join(&format!("--{name}"))
    }

    fn allowed_differences(&self, nodes: Comparison<'_>) -> Result<AllowedDifferences, Unjudged> {
        let mut allowed = AllowedDifferences {
            // The invariant `initial-cluster` judges these.
            free_fields: vec![
                self.flag("initial-cluster"),
                self.flag("initial-cluster-state"),
            ],
            shared_fields: self.configured_fields(nodes.joined.kubeadm_inputs.cluster.as_ref()?),
            changed_values: Vec::new(),
            has_other_defaults: nodes.has_version_skew(),
        };

        if nodes.first.kubeadm_inputs.node.health_check_timeout
            != nodes.joined.kubeadm_inputs.node.health_check_timeout
        {
            let threshold = self
                .container_field("startupProbe")
                .join("failureThreshold");
            allowed.free_fields.push(threshold);
        }

        allowed.add_patches(self.name, &self.manifest_path(), nodes);
        for setting in nodes.changed_cluster_settings()? {
            self.allow_changed_setting(setting, &mut allowed);
        }
        Ok(allowed)
    }

    /// Allows what follows from a change of the `ClusterConfiguration` since `init`.
    fn allow_changed_setting(&self, setting: ChangedSetting, allowed: &mut AllowedDifferences) {
        let segments = setting.path.segments();
        let is_for_another_pod = STATIC_PODS
            .iter()
            .any(|pod| pod.name != self.name && segments.starts_with(pod.section));
        if is_for_another_pod {
            return;
        }

        match segments.strip_prefix(self.section).unwrap_or(&segments) {
            [key, ..] if SETTINGS_NOT_IN_MANIFESTS.contains(key) || key.ends_with("SANs") => {}
            ["extraArgs", name, ..] => allowed.free_fields.push(self.flag(name)),
            ["extraEnvs", name, ..] => allowed
                .free_fields
                .push(self.container_field("env").join(name)),
            ["extraVolumes", name, ..] => {
                let volume = FieldPath::from_segments(&["spec", "volumes", name]);
                let mount = self.container_field("volumeMounts").join(name);
                allowed.free_fields.extend([volume, mount]);
            }
            // Versions, images, networks, folders and feature gates show in several places.
            _ => {
                let distinctive_values = setting
                    .values
                    .into_iter()
                    .filter(|value| !matches!(value.as_str(), "" | "true" | "false"));
                allowed.changed_values.extend(distinctive_values);
                allowed.has_other_defaults = true;
            }
        }
    }

    /// The flags and variables that the `ClusterConfiguration` sets.
    fn configured_fields(&self, cluster: &Value) -> Vec<FieldPath> {
        let section = self.section.iter().fold(cluster, |value, key| &value[key]);

        let mut fields = vec![self.container_field("env")];
        for name in argument_names(&section["extraArgs"]) {
            fields.push(self.flag(name));
        }
        fields
    }
}

/// `extraArgs` is a map in v1beta3, and a list of names and values in later versions.
fn argument_names(extra_args: &Value) -> Vec<&str> {
    match extra_args {
        Value::Object(args) => args.keys().map(String::as_str).collect(),
        Value::Array(args) => args.iter().filter_map(|arg| arg["name"].as_str()).collect(),
        _ => Vec::new(),
    }
}
