//! A control plane that has joined runs the same static pods as the first one.
//!
//! Reason: `init` and `join` write them with different code.

use serde_json::Value;

use super::comparison::{AllowedDifferences, ChangedSetting, ControlPlanePair, FieldPath};
use super::{AfterJoin, InspectedJoin, InvariantInfo, JoinCheck, NoVerdict, Policy};
use joinder_model::event::inspection::MANIFESTS_DIR;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "a joined control-plane node has the same static pods as the first one",
    evidence: "the manifests of etcd, the API server, the controller manager and the scheduler, field by field",
    tolerance: "[what may differ](#what-may-differ)",
    inconclusive_if: "the files or kubeadm's configuration could not be read",
    advice: "compare the saved manifests of both nodes, and the patches of the join",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy::OF_COMPARISON;

pub(super) type SameManifests = AfterJoin<Manifests>;

pub(super) struct Manifests;

/// A static pod, and the part of the `ClusterConfiguration` that is about it.
struct StaticPod {
    name: &'static str,
    config_section: &'static [&'static str],
}

const STATIC_PODS: [StaticPod; 4] = [
    StaticPod {
        name: "etcd",
        config_section: &["etcd", "local"],
    },
    StaticPod {
        name: "kube-apiserver",
        config_section: &["apiServer"],
    },
    StaticPod {
        name: "kube-controller-manager",
        config_section: &["controllerManager"],
    },
    StaticPod {
        name: "kube-scheduler",
        config_section: &["scheduler"],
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

/// kubeadm copies these from its own environment, in either case.
const PROXY_VARIABLES: [&str; 5] = [
    "ALL_PROXY",
    "FTP_PROXY",
    "HTTP_PROXY",
    "HTTPS_PROXY",
    "NO_PROXY",
];
/// kubeadm mounts each of these directories with CA certificates only if the host has it.
const OPTIONAL_VOLUMES: [&str; 6] = [
    "etc-ca-certificates",
    "etc-pki",
    "etc-pki-ca-trust",
    "etc-pki-tls-certs",
    "usr-local-share-ca-certificates",
    "usr-share-ca-certificates",
];

impl JoinCheck for Manifests {
    /// Compares the manifest of each static pod on the joined control plane with that on the first,
    /// and describes the differences that nothing accounts for.
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, NoVerdict> {
        let nodes = join.pair_with_first_control_plane()?;

        let mut flaws = Vec::new();
        for pod in &STATIC_PODS {
            let manifest = pod.manifest_path();
            if nodes.files_written_on_both().any(|path| path == manifest) {
                let allowed = pod.allowed_differences(nodes)?;
                flaws.extend(allowed.find_forbidden_differences(&manifest, nodes));
            }
        }

        if let (Some(fault), Some(flaw)) = (join.context.state.active_fault(), flaws.first_mut()) {
            *flaw = format!(
                "{flaw} (the fault {fault} was active, so kubeadm may not have written this)"
            );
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

    fn volume_fields(&self, name: &str) -> [FieldPath; 2] {
        let volume = FieldPath::from_segments(&["spec", "volumes", name]);
        [volume, self.container_field("volumeMounts").join(name)]
    }

    /// Returns how this pod's manifest may differ between the first and the joined control plane,
    /// given their kubeadm configurations, patches and versions. Fails if a configuration could not
    /// be read.
    fn allowed_differences(
        &self,
        nodes: ControlPlanePair<'_>,
    ) -> Result<AllowedDifferences, NoVerdict> {
        let cluster_configuration = nodes.joined.kubeadm_inputs.cluster.as_ref()?;
        let mut allowed = AllowedDifferences {
            ignored_fields: self.fields_to_ignore(nodes),
            cluster_wide_fields: self.cluster_wide_fields(cluster_configuration),
            changed_values: Vec::new(),
            defaults_may_differ: nodes.has_version_skew(),
        };

        allowed.add_patches(self.name, &self.manifest_path(), nodes);
        for setting in nodes.changed_cluster_settings()? {
            self.allow_changed_setting(setting, &mut allowed);
        }
        Ok(allowed)
    }

    /// Returns the fields of this pod's manifest that rightly have another value on the joined
    /// control plane than on the first.
    fn fields_to_ignore(&self, nodes: ControlPlanePair<'_>) -> Vec<FieldPath> {
        // These flags of etcd depend on who was a member at the time. Another invariant checks them.
        let mut fields = vec![
            self.flag("initial-cluster"),
            self.flag("initial-cluster-state"),
        ];

        for name in PROXY_VARIABLES {
            let env = self.container_field("env");
            fields.extend([env.join(name), env.join(&name.to_lowercase())]);
        }
        fields.extend(
            OPTIONAL_VOLUMES
                .into_iter()
                .flat_map(|name| self.volume_fields(name)),
        );

        // kubeadm derives the startup probe's threshold from its timeout for health checks.
        let first_timeout = &nodes.first.kubeadm_inputs.node.health_check_timeout;
        let joined_timeout = &nodes.joined.kubeadm_inputs.node.health_check_timeout;
        if first_timeout != joined_timeout {
            let startup_probe = self.container_field("startupProbe");
            fields.push(startup_probe.join("failureThreshold"));
        }
        fields
    }

    /// Extends `allowed` by the differences that one changed setting of the `ClusterConfiguration` causes in this
    /// pod's manifest. If `apiServer.extraArgs.v` was changed after `kubeadm init`, for example, only the joined
    /// node's API server has the new `--v`.
    fn allow_changed_setting(&self, setting: ChangedSetting, allowed: &mut AllowedDifferences) {
        let full_path = setting.path.segments();
        if self.is_setting_of_another_pod(&full_path) {
            return;
        }

        // For the API server, `apiServer.extraArgs.v` becomes `extraArgs.v`. The path of a setting
        // for the whole cluster stays as it is.
        let path = full_path
            .strip_prefix(self.config_section)
            .unwrap_or(&full_path);
        if is_absent_from_manifests(path) {
            return;
        }

        match self.fields_for_extra_arg_env_or_volume(path) {
            // An item of `extraArgs`, `extraEnvs` or `extraVolumes` shows in known fields.
            Some(fields) => allowed.ignored_fields.extend(fields),
            // Other settings, such as versions, images and networks, can show anywhere.
            None => allowed.allow_effects_of_changed_setting(setting.values),
        }
    }

    /// Whether a setting is in the section of the `ClusterConfiguration` that belongs to another
    /// static pod, such as `apiServer` if this pod is etcd.
    fn is_setting_of_another_pod(&self, setting_path: &[&str]) -> bool {
        STATIC_PODS
            .iter()
            .any(|pod| pod.name != self.name && setting_path.starts_with(pod.config_section))
    }

    /// Returns the fields of this pod's manifest that kubeadm writes for one item of `extraArgs`,
    /// `extraEnvs` or `extraVolumes`: the flag `--v` for the setting `extraArgs.v.value`. Returns `None` for any
    /// other setting.
    fn fields_for_extra_arg_env_or_volume(&self, setting_path: &[&str]) -> Option<Vec<FieldPath>> {
        match setting_path {
            ["extraArgs", name, ..] => Some(vec![self.flag(name)]),
            ["extraEnvs", name, ..] => Some(vec![self.container_field("env").join(name)]),
            ["extraVolumes", name, ..] => Some(self.volume_fields(name).into()),
            _ => None,
        }
    }

    /// Returns the fields of this pod's manifest that the `ClusterConfiguration` in `cluster` sets
    /// alike on all nodes: the environment, and the flags from `extraArgs`.
    fn cluster_wide_fields(&self, cluster: &Value) -> Vec<FieldPath> {
        // The settings of etcd, for example, are at `cluster["etcd"]["local"]`.
        let mut pod_settings = cluster;
        for key in self.config_section {
            pod_settings = &pod_settings[key];
        }

        let mut fields = vec![self.container_field("env")];
        // An external etcd may run on the first control plane, and all nodes then name that address.
        if cluster["etcd"]["external"].is_object() {
            fields.push(self.flag("etcd-servers"));
        }
        for name in argument_names(&pod_settings["extraArgs"]) {
            fields.push(self.flag(name));
        }
        fields
    }
}

/// Whether the setting of the `ClusterConfiguration` at this path has no effect on any static pod's
/// manifest. Lists such as `certSANs` only affect certificates.
fn is_absent_from_manifests(setting_path: &[&str]) -> bool {
    setting_path
        .first()
        .is_some_and(|key| SETTINGS_NOT_IN_MANIFESTS.contains(key) || key.ends_with("SANs"))
}

/// Returns the names of the flags in `extraArgs`, which is a map in v1beta3, and a list of names
/// and values in later versions.
fn argument_names(extra_args: &Value) -> Vec<&str> {
    match extra_args {
        Value::Object(args) => args.keys().map(String::as_str).collect(),
        Value::Array(args) => args.iter().filter_map(|arg| arg["name"].as_str()).collect(),
        _ => Vec::new(),
    }
}
