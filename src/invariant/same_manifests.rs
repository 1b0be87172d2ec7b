//! A control plane that has joined runs the same static pods as the first one.

use serde_json::Value;

use super::comparison::{Allowed, Comparison, FieldPath};
use super::{About, AfterJoin, InspectedJoin, JoinCheck, Unjudged};
use crate::event::inspection::MANIFESTS;

pub(super) const ABOUT: About = About {
    title: "same-manifests",
    wanted: "a joined control plane has the same static pods as the first one",
    evidence: "the manifests of etcd, the API server, the controller manager and the scheduler, field by field",
    tolerance: "names, addresses, etcd's `--initial-cluster`, and what configuration or patches ask for; between two versions, only flags that both have are compared",
    inconclusive: "the files or kubeadm's configuration could not be read",
    origin: "`init` and `join` write them with different code",
    needs_inspection: true,
    ..About::USUAL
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
const ELSEWHERE: [&str; 8] = [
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
    fn flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, Unjudged> {
        let nodes = join.comparison()?;
        let mut flaws = Vec::new();
        for pod in &STATIC_PODS {
            let path = pod.path();
            if nodes.files_on_both().any(|file| file.path == path) {
                flaws.extend(
                    pod.allowed_differences(nodes)?
                        .other_differences(&path, nodes),
                );
            }
        }
        Ok(flaws)
    }
}

impl StaticPod {
    fn path(&self) -> String {
        format!("{MANIFESTS}/{}.yaml", self.name)
    }

    fn container(&self) -> FieldPath {
        FieldPath::of(&["spec", "containers", self.name])
    }

    fn flag(&self, name: &str) -> FieldPath {
        self.container().and("command").and(&format!("--{name}"))
    }

    fn allowed_differences(&self, nodes: Comparison<'_>) -> Result<Allowed, Unjudged> {
        let mut allowed = Allowed {
            has_other_defaults: nodes.has_version_skew(),
            ..Allowed::default()
        };
        // the invariant `initial-cluster` judges these
        allowed
            .free
            .extend(["initial-cluster", "initial-cluster-state"].map(|name| self.flag(name)));
        if nodes.first.inputs.node.health_check_timeout
            != nodes.joined.inputs.node.health_check_timeout
        {
            allowed
                .free
                .push(self.container().and("startupProbe").and("failureThreshold"));
        }
        allowed.add_patches(self.name, &self.path(), nodes);
        allowed
            .fixed
            .extend(self.configured_fields(nodes.joined.inputs.cluster.as_ref()?));

        for setting in nodes.changed_cluster_settings()? {
            let segments = setting.path.segments();
            let is_about_another_pod = STATIC_PODS
                .iter()
                .any(|pod| pod.name != self.name && segments.starts_with(pod.section));
            match segments.strip_prefix(self.section).unwrap_or(&segments) {
                _ if is_about_another_pod => {}
                [key, ..] if ELSEWHERE.contains(key) || key.ends_with("SANs") => {}
                ["extraArgs", name, ..] => allowed.free.push(self.flag(name)),
                ["extraEnvs", name, ..] => allowed.free.push(self.container().and("env").and(name)),
                ["extraVolumes", name, ..] => {
                    allowed.free.extend([
                        FieldPath::of(&["spec", "volumes", name]),
                        self.container().and("volumeMounts").and(name),
                    ]);
                }
                // versions, images, networks, folders and feature gates, which show in several places
                _ => {
                    allowed.has_other_defaults = true;
                    allowed.changed_values.extend(
                        setting
                            .values
                            .into_iter()
                            .filter(|value| !["", "true", "false"].contains(&value.as_str())),
                    );
                }
            }
        }
        Ok(allowed)
    }

    /// The flags and variables that the `ClusterConfiguration` sets.
    fn configured_fields(&self, cluster: &Value) -> Vec<FieldPath> {
        let section = self.section.iter().fold(cluster, |value, key| &value[key]);
        let names: Vec<&str> = match &section["extraArgs"] {
            // v1beta3
            Value::Object(args) => args.keys().map(String::as_str).collect(),
            args => args
                .as_array()
                .into_iter()
                .flatten()
                .filter_map(|arg| arg["name"].as_str())
                .collect(),
        };
        names
            .into_iter()
            .map(|name| self.flag(name))
            .chain([self.container().and("env")])
            .collect()
    }
}
