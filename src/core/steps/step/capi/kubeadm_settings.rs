//! Translates kubeadm's documents into the `KubeadmConfigSpec` of Cluster API's v1beta2, and refuses what that has no place for.

use std::collections::BTreeSet;

use semver::Version;
use serde_json::{Value, json};
use thiserror::Error;

use crate::step::go_duration::parse_go_duration;
use joinder_cluster::kubeadm::api_versions::{FLAG_LISTS, remove_value, set_value};
use joinder_cluster::kubeadm::config::{ClusterSettings, ConfigError};
use joinder_cluster::kubeadm::shared_documents::SharedDocuments;
use joinder_cluster::kubeadm::version_rules::VersionRules;
use joinder_model::workflow::NodeSettings;

/// Documents that Cluster API's kubeadm configuration has no place for. They are added to the file for `kubeadm init`.
const EXTRA_DOCUMENTS_FILE: &str = "/etc/joinder/kubeadm.yaml";
const APPEND_EXTRA_DOCUMENTS: &str = "[ ! -e /run/kubeadm/kubeadm.yaml ] || cat /etc/joinder/kubeadm.yaml >>/run/kubeadm/kubeadm.yaml";

/// Cluster API matches a Node with its Machine by this. cloud-init replaces the part in braces by the node's name.
const PROVIDER_ID: &str = "joinder:///{{ ds.meta_data.instance_id }}";
const KUBELET_FLAGS: &str = "/nodeRegistration/kubeletExtraArgs";

const FIRST_MINOR_WITH_ENCRYPTION_ALGORITHM: u64 = 12;

// The fields that have the same name and form in Cluster API (`api/bootstrap/kubeadm/v1beta2/kubeadm_types.go`).
const CLUSTER_FIELDS: [&str; 24] = [
    "/apiServer/certSANs",
    "/apiServer/extraArgs",
    "/apiServer/extraEnvs",
    "/apiServer/extraVolumes",
    "/certificatesDir",
    "/controlPlaneEndpoint",
    "/controllerManager/extraArgs",
    "/controllerManager/extraEnvs",
    "/controllerManager/extraVolumes",
    "/dns/imageRepository",
    "/dns/imageTag",
    "/encryptionAlgorithm",
    "/etcd/local/dataDir",
    "/etcd/local/extraArgs",
    "/etcd/local/extraEnvs",
    "/etcd/local/imageRepository",
    "/etcd/local/imageTag",
    "/etcd/local/peerCertSANs",
    "/etcd/local/serverCertSANs",
    "/featureGates",
    "/imageRepository",
    "/scheduler/extraArgs",
    "/scheduler/extraEnvs",
    "/scheduler/extraVolumes",
];
const NODE_FIELDS: [&str; 9] = [
    "/nodeRegistration/criSocket",
    "/nodeRegistration/ignorePreflightErrors",
    "/nodeRegistration/imagePullPolicy",
    "/nodeRegistration/imagePullSerial",
    KUBELET_FLAGS,
    "/nodeRegistration/name",
    "/nodeRegistration/taints",
    "/patches/directory",
    "/skipPhases",
];
const INIT_FIELDS: [&str; 2] = [
    "/localAPIEndpoint/advertiseAddress",
    "/localAPIEndpoint/bindPort",
];
const JOIN_FIELDS: [&str; 3] = [
    "/caCertPath",
    "/controlPlane/localAPIEndpoint/advertiseAddress",
    "/controlPlane/localAPIEndpoint/bindPort",
];

/// Cluster API sets these itself. In a configuration file, they only identify the user's own cluster, so they are dropped.
pub(super) const IDENTITY_FIELDS: [&str; 2] = ["clusterName", "bootstrapTokens"];

const TIMEOUTS: [&str; 6] = [
    "/timeouts/controlPlaneComponentHealthCheck",
    "/timeouts/discovery",
    "/timeouts/etcdAPICall",
    "/timeouts/kubeletHealthCheck",
    "/timeouts/kubernetesAPICall",
    "/timeouts/tlsBootstrap",
];
const HEALTH_CHECK_SECONDS: &str = "/timeouts/controlPlaneComponentHealthCheckSeconds";

/// Cluster API counts a duration in one unit, whose name ends that of the field.
#[derive(Clone, Copy)]
struct Unit {
    name: &'static str,
    nanoseconds: i64,
}

const SECONDS: Unit = Unit {
    name: "Seconds",
    nanoseconds: 1_000_000_000,
};
const DAYS: Unit = Unit {
    name: "Days",
    nanoseconds: 24 * 60 * 60 * SECONDS.nanoseconds,
};

const MAX_CERTIFICATE_DAYS: i64 = 1_095;
const MAX_CA_DAYS: i64 = 36_500;
const DEFAULT_CA_DAYS: i64 = 3_650;

/// Why Cluster API cannot give kubeadm the workflow's settings.
#[derive(Debug, Error)]
pub(super) enum UnsupportedSetting {
    #[error("`capi` cannot pass on `{field}` of the {kind}; remove it")]
    Field { kind: String, field: String },
    #[error("Cluster API takes `{field}` only as a whole number of {unit} from {min} to {max}")]
    Duration {
        field: String,
        unit: String,
        min: i64,
        max: i64,
    },
    #[error("Cluster API takes each flag only once, but `{list}` repeats `{flag}`")]
    RepeatedFlag { list: String, flag: String },
    #[error("`capi` sets the kubelet's flag `provider-id` itself; remove it")]
    ProviderId,
    #[error(
        "Cluster API needs the same `timeouts.controlPlaneComponentHealthCheck` in the InitConfiguration and the JoinConfiguration"
    )]
    DifferentHealthChecks,
    #[error(
        "Cluster API has `encryptionAlgorithm` since 1.{FIRST_MINOR_WITH_ENCRYPTION_ALGORITHM}; use a newer version, or remove it"
    )]
    EncryptionAlgorithm,
    #[error(transparent)]
    Documents(#[from] ConfigError),
}

/// kubeadm's settings, in the places where Cluster API has them.
#[derive(Debug)]
pub(super) struct ClusterApiSettings {
    pub(super) kubeadm_config_spec: Value,
    /// kubeadm's `networking.dnsDomain`, which belongs into the `Cluster`.
    pub(super) service_domain: Option<Value>,
}

/// Translates joinder's configuration for kubeadm. `cluster_api` is the version of the managers, or `None` for a build from source.
pub(super) fn translate(
    settings: &ClusterSettings,
    node_settings: &[NodeSettings],
    cluster_api: Option<&Version>,
) -> Result<ClusterApiSettings, Vec<UnsupportedSetting>> {
    let SharedDocuments {
        mut cluster,
        init,
        join,
        components,
    } = shared_documents(settings, node_settings).map_err(|error| vec![error.into()])?;
    let extra_documents = write_documents(&components).map_err(|error| vec![error.into()])?;

    // The `Cluster` has the network. It gets the subnets from the topology, which has read them from the same patches.
    let service_domain = remove_value(&mut cluster, "/networking/dnsDomain");
    remove_value(&mut cluster, "/networking/podSubnet");
    remove_value(&mut cluster, "/networking/serviceSubnet");

    let mut problems = Vec::new();
    let cluster = cluster_section(cluster, &mut problems);
    let init = node_section(init, &INIT_FIELDS, &mut problems);
    let join = node_section(join, &JOIN_FIELDS, &mut problems);

    if init.pointer(HEALTH_CHECK_SECONDS) != join.pointer(HEALTH_CHECK_SECONDS) {
        problems.push(UnsupportedSetting::DifferentHealthChecks);
    }
    let lacks_algorithm =
        cluster_api.is_some_and(|version| version.minor < FIRST_MINOR_WITH_ENCRYPTION_ALGORITHM);
    if lacks_algorithm && cluster.get("encryptionAlgorithm").is_some() {
        problems.push(UnsupportedSetting::EncryptionAlgorithm);
    }
    if !problems.is_empty() {
        return Err(problems);
    }

    Ok(ClusterApiSettings {
        kubeadm_config_spec: json!({
            "format": "cloud-config",
            "files": [{"path": EXTRA_DOCUMENTS_FILE, "content": extra_documents}],
            "preKubeadmCommands": [APPEND_EXTRA_DOCUMENTS],
            "clusterConfiguration": cluster,
            "initConfiguration": init,
            "joinConfiguration": join,
        }),
        service_domain,
    })
}

fn shared_documents(
    settings: &ClusterSettings,
    node_settings: &[NodeSettings],
) -> Result<SharedDocuments, ConfigError> {
    let mut settings = settings.clone();
    // The ECDSA keys of `--fast` are no setting of the user's, and not every Cluster API could pass them on.
    settings.from_workflow.is_fast = false;
    let rules = VersionRules::for_version(&settings.kubernetes)?;
    SharedDocuments::new(&settings, &rules, node_settings)
}

fn write_documents(documents: &[Value]) -> Result<String, ConfigError> {
    let mut text = String::new();
    for document in documents {
        let yaml = serde_saphyr::to_string(document)
            .map_err(|error| ConfigError::Yaml(Box::new(error)))?;
        text.extend(["---\n", &yaml]);
    }
    Ok(text)
}

fn cluster_section(document: Value, problems: &mut Vec<UnsupportedSetting>) -> Value {
    let mut section = Section::new(document, problems);
    section.move_fields(&CLUSTER_FIELDS);

    let ca_days = section.move_duration("/caCertificateValidityPeriod", DAYS, 1, MAX_CA_DAYS);
    // A certificate must not outlive its CA.
    let max_days = MAX_CERTIFICATE_DAYS.min(ca_days.unwrap_or(DEFAULT_CA_DAYS));
    section.move_duration("/certificateValidityPeriod", DAYS, 1, max_days);
    section.finish()
}

/// Translates an `InitConfiguration` or a `JoinConfiguration`, which has `own_fields` besides the common ones.
fn node_section(
    mut document: Value,
    own_fields: &[&str],
    problems: &mut Vec<UnsupportedSetting>,
) -> Value {
    // Only `kubeadm upgrade` uses this one.
    remove_value(&mut document, "/timeouts/upgradeManifests");

    let mut section = Section::new(document, problems);
    section.move_fields(&NODE_FIELDS);
    section.move_fields(own_fields);
    for pointer in TIMEOUTS {
        section.move_duration(pointer, SECONDS, 0, i32::MAX.into());
    }
    let mut result = section.finish();

    let mut flags = flags_at(&result, KUBELET_FLAGS).to_vec();
    if flags.iter().any(|flag| flag["name"] == "provider-id") {
        problems.push(UnsupportedSetting::ProviderId);
    }
    flags.push(json!({"name": "provider-id", "value": PROVIDER_ID}));
    set_value(&mut result, KUBELET_FLAGS, flags.into());
    result
}

/// A document of kubeadm whose settings are moved to Cluster API's fields one by one, so that none can be lost unnoticed.
struct Section<'a> {
    kind: String,
    remaining: Value,
    result: Value,
    problems: &'a mut Vec<UnsupportedSetting>,
}

impl<'a> Section<'a> {
    fn new(mut document: Value, problems: &'a mut Vec<UnsupportedSetting>) -> Self {
        let kind = document["kind"].as_str().unwrap_or_default().to_owned();
        remove_value(&mut document, "/kind");
        remove_value(&mut document, "/apiVersion");
        for field in IDENTITY_FIELDS {
            remove_value(&mut document, &format!("/{field}"));
        }
        Self {
            kind,
            remaining: document,
            result: json!({}),
            problems,
        }
    }

    fn move_fields(&mut self, pointers: &[&str]) {
        for pointer in pointers {
            // Cluster API refuses an empty value, which asks kubeadm for its default. But `taints: []` asks for none.
            if let Some(value) = remove_value(&mut self.remaining, pointer)
                && (!is_empty(&value) || pointer.ends_with("/taints"))
            {
                set_value(&mut self.result, pointer, value);
            }
        }
    }

    /// Returns the number of units, if the document has a duration here that Cluster API can take.
    fn move_duration(&mut self, pointer: &str, unit: Unit, min: i64, max: i64) -> Option<i64> {
        let value = remove_value(&mut self.remaining, pointer)?;
        let count = value
            .as_str()
            .and_then(|text| parse_go_duration(text).ok())
            .filter(|nanoseconds| nanoseconds % unit.nanoseconds == 0)
            .map(|nanoseconds| nanoseconds / unit.nanoseconds)
            .filter(|count| (min..=max).contains(count));

        match count {
            Some(count) => {
                let target = format!("{pointer}{}", unit.name);
                set_value(&mut self.result, &target, count.into());
            }
            None => self.problems.push(UnsupportedSetting::Duration {
                field: field_name(pointer),
                unit: unit.name.to_lowercase(),
                min,
                max,
            }),
        }
        count
    }

    /// Reports the settings that were not moved, and repeated flags. Returns Cluster API's section.
    fn finish(self) -> Value {
        for field in names_of_settings(&self.remaining) {
            let kind = self.kind.clone();
            self.problems
                .push(UnsupportedSetting::Field { kind, field });
        }

        for pointer in FLAG_LISTS {
            let mut names = BTreeSet::new();
            for flag in flags_at(&self.result, pointer) {
                let name = flag["name"].as_str().unwrap_or_default();
                if !names.insert(name) {
                    self.problems.push(UnsupportedSetting::RepeatedFlag {
                        list: field_name(pointer),
                        flag: name.to_owned(),
                    });
                }
            }
        }
        self.result
    }
}

fn flags_at<'a>(section: &'a Value, pointer: &str) -> &'a [Value] {
    match section.pointer(pointer) {
        Some(Value::Array(flags)) => flags,
        _ => &[],
    }
}

fn is_empty(value: &Value) -> bool {
    *value == json!({}) || *value == json!([]) || *value == ""
}

/// The names of all values in a map at any depth, such as `dns.disabled`. An empty value and `false` are kubeadm's defaults.
fn names_of_settings(map: &Value) -> Vec<String> {
    let mut names = Vec::new();
    for (key, value) in map.as_object().into_iter().flatten() {
        if value.is_object() {
            let inner_names = names_of_settings(value);
            names.extend(inner_names.iter().map(|inner| format!("{key}.{inner}")));
        } else if !is_empty(value) && *value != false {
            names.push(key.clone());
        }
    }
    names
}

/// Turns the JSON pointer `/timeouts/discovery` into `timeouts.discovery`.
fn field_name(pointer: &str) -> String {
    pointer.trim_start_matches('/').replace('/', ".")
}

#[cfg(test)]
pub(super) mod tests {
    use super::super::settings_check::planned_settings;
    use super::*;
    use joinder_cluster::Topology;

    /// For a workflow with this `cluster` section.
    pub(in crate::step::capi) fn translated(cluster: &str) -> ClusterApiSettings {
        let spec = serde_saphyr::from_str(cluster).expect("a cluster");
        let topology = Topology::from_spec(&spec, None).expect("a topology");
        translate(&planned_settings(&topology), &spec.nodes, None).expect("supported")
    }

    #[test]
    fn kubeadm_gets_the_same_settings_as_without_cluster_api() {
        let settings = translated(
            "
fast: true
timeouts: {etcdAPICall: 10s}
kubeadm: |
  kind: ClusterConfiguration
  caCertificateValidityPeriod: 480h
  certificateValidityPeriod: 48h
  dns: {imageTag: v1.12.0, disabled: false}
  networking: {dnsDomain: corp.local}
  scheduler: {extraArgs: {v: '4'}, extraVolumes: []}
  ---
  kind: InitConfiguration
  nodeRegistration: {kubeletExtraArgs: [{name: max-pods, value: '7'}], taints: []}
  ---
  kind: JoinConfiguration
  skipPhases: [check-etcd]
  timeouts: {kubeletHealthCheck: 1m30s}
  ---
  kind: KubeletConfiguration
  maxPods: 9
nodes:
- {nodes: secondaries, kubeadm: '{kind: JoinConfiguration, patches: {directory: /etc/patches}}'}
- {nodes: cp1, kubeadm: '{kind: InitConfiguration, skipPhases: [addon/coredns]}'}
",
        );

        insta::assert_json_snapshot!("kubeadm_config_spec", settings.kubeadm_config_spec);
        assert_eq!(settings.service_domain, Some(json!("corp.local")));
    }

    #[test]
    fn the_algorithm_of_keys_is_passed_on() {
        let settings =
            translated("kubeadm: '{kind: ClusterConfiguration, encryptionAlgorithm: ECDSA-P256}'");

        let cluster = &settings.kubeadm_config_spec["clusterConfiguration"];
        assert_eq!(cluster["encryptionAlgorithm"], "ECDSA-P256");
    }
}
