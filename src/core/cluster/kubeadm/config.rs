//! kubeadm's configuration documents.
//!
//! kubeadm's configuration names the etcd of the node image, also if kubeadm would choose the same. So `--kubeadm` replaces
//! only kubeadm, and nodes pull nothing.

use std::net::IpAddr;
use std::time::Duration;

use serde_json::{Map, Value, json};
use thiserror::Error;

use super::discovery::DiscoveryError;

use super::overrides::{ALLOCATE_NODE_CIDRS, KubeadmOverrides, PatchError};
use super::version_rules::{VersionError, VersionRules};
use crate::node::{Node, path};
use crate::{Cluster, ExternalEtcd, Host, KubeadmSettings, NetworkOptions, PodSubnets, Secrets};
use joinder_model::event::JoinTimeouts;
use joinder_model::workflow::Endpoint;

/// Preflight errors that a container cannot avoid.
pub const IGNORED_PREFLIGHT_ERRORS: &[&str] = &[
    // wants to load the kernel's configuration from the host's module tree
    "SystemVerification",
    // br_netfilter is a module, and pods' packets are routed, not bridged
    "FileContent--proc-sys-net-bridge-bridge-nf-call-iptables",
    // a container sees the host's swap
    "Swap",
];

/// Limits how much longer leases get on a slow machine, because a restarted component has to wait until its old lease ends.
const MAX_LEASE_FACTOR: u32 = 4;

/// The defaults of the controller manager and the scheduler for the election of their leader, in seconds.
const LEASE_DURATION_SECONDS: u32 = 15;
const RENEW_DEADLINE_SECONDS: u32 = 10;

/// Why kubeadm's configuration cannot be written.
#[derive(Debug, Error)]
pub enum ConfigError {
    #[error(transparent)]
    Version(#[from] VersionError),
    #[error(transparent)]
    Discovery(#[from] DiscoveryError),
    #[error(transparent)]
    Patch(#[from] PatchError),
    #[error(transparent)]
    Yaml(Box<serde_saphyr::SerializeError>),
}

/// Settings that all nodes of a cluster share.
#[derive(Clone, Debug)]
pub struct ClusterSettings {
    /// `v1.36.3`.
    pub kubernetes: String,
    /// Tag of etcd's image, `3.6.16-0`; default: kubeadm's own.
    pub etcd_tag: Option<String>,
    /// kubeadm's settings in the workflow.
    pub from_workflow: KubeadmSettings,
    /// The cluster's name.
    pub name: String,
    /// `HOST:PORT` that leads to an API server.
    pub endpoint: String,
    pub network: NetworkOptions,
    pub secrets: Secrets,
    pub external_etcd: Option<ExternalEtcd>,
    /// What kubeadm's timeouts are multiplied with; more than 1 on a slow machine.
    pub timeout_factor: u32,
    /// The workflow's changes to the documents.
    pub kubeadm_overrides: KubeadmOverrides,
}

impl ClusterSettings {
    fn is_slow_machine(&self) -> bool {
        self.timeout_factor > 1
    }
}

/// The settings of one node.
#[derive(Clone, Debug)]
pub struct ConfiguredNode {
    /// The name of its Node object, or `None` to let kubeadm use the host name.
    name: Option<String>,
    /// One for each version of IP; the first is advertised.
    addresses: Vec<IpAddr>,
    /// Whether its kubeadm is of another version than the cluster and its node image.
    has_own_version: bool,
    /// Texts with the user's changes for this node alone, which are applied last.
    pub patches: Vec<String>,
}

impl ConfiguredNode {
    /// Collects what kubeadm's configuration needs to know about a node. The node is named after its container, unless
    /// the workflow gives it a host name.
    pub fn new(cluster: &Cluster, node: &Node) -> Self {
        let settings = cluster.settings_of(node);
        let name = if settings.hostname.is_some() {
            // without a name in its configuration, kubeadm uses the host name
            None
        } else {
            Some(node.name.clone())
        };
        Self {
            name,
            addresses: cluster.network.addresses(Host::node(node.index)),
            has_own_version: cluster.skew.contains_key(&node.name),
            patches: settings.kubeadm,
        }
    }
}

/// Returns the YAML of all documents that `kubeadm init` reads on this node, with the user's patches applied.
///
/// # Errors
/// If the workflow sets a timeout, and this version of kubeadm has no `timeouts`.
pub fn init_documents(
    cluster_settings: &ClusterSettings,
    rules: &VersionRules,
    node: &ConfiguredNode,
) -> Result<String, ConfigError> {
    let documents = vec![
        cluster_configuration(cluster_settings, rules),
        init_configuration(cluster_settings, rules, node)?,
        kubelet_configuration(rules),
        kube_proxy_configuration(),
    ];
    patch_and_write_yaml(cluster_settings, &node.patches, documents)
}

/// Returns the YAML of the settings that the kubelet and kube-proxy need in a container, for an installer's own configuration.
pub fn component_documents(
    cluster_settings: &ClusterSettings,
    rules: &VersionRules,
) -> Result<String, ConfigError> {
    let documents = vec![kubelet_configuration(rules), kube_proxy_configuration()];
    let no_config_patches_of_node = [];
    patch_and_write_yaml(cluster_settings, &no_config_patches_of_node, documents)
}

/// Builds kubeadm's `ClusterConfiguration`, before the user's patches are applied.
pub(super) fn cluster_configuration(
    cluster_settings: &ClusterSettings,
    rules: &VersionRules,
) -> Value {
    let network = cluster_settings.network;
    let subnets = PodSubnets::default_for(network.ip_family);
    let mut cluster = json!({
        "apiVersion": rules.config_api_version(),
        "kind": "ClusterConfiguration",
        "clusterName": cluster_settings.name,
        "kubernetesVersion": cluster_settings.kubernetes,
        "networking": {"podSubnet": subnets.list_pods()},
        "apiServer": {"certSANs": ["localhost", "127.0.0.1"]},
    });
    if network.endpoint != Endpoint::None {
        cluster["controlPlaneEndpoint"] = json!(cluster_settings.endpoint);
    }
    // kubeadm's default subnet for Services only has IPv4 addresses
    if network.ip_family.has_ipv6() {
        cluster["networking"]["serviceSubnet"] = json!(subnets.list_services());
    }

    // ECDSA saves the 3 s that kubeadm needs to generate RSA keys in each node. Only v1beta4 has this setting.
    if cluster_settings.from_workflow.is_fast && rules.uses_v1beta4() {
        cluster["encryptionAlgorithm"] = json!("ECDSA-P256");
    }

    set_controller_manager_and_scheduler_flags(&mut cluster, cluster_settings, rules);
    set_etcd(&mut cluster, cluster_settings, rules);
    cluster
}

fn set_controller_manager_and_scheduler_flags(
    cluster: &mut Value,
    cluster_settings: &ClusterSettings,
    rules: &VersionRules,
) {
    let lease_flags = lease_flags(cluster_settings);

    // joinder assigns the nodes' pod ranges itself
    let mut controller_manager_flags = vec![(ALLOCATE_NODE_CIDRS.to_owned(), "false".to_owned())];
    controller_manager_flags.extend_from_slice(&lease_flags);
    cluster["controllerManager"]["extraArgs"] = extra_args(rules, &controller_manager_flags);
    if !lease_flags.is_empty() {
        cluster["scheduler"]["extraArgs"] = extra_args(rules, &lease_flags);
    }
}

/// Writes `etcd` into a `ClusterConfiguration`: how to reach an external etcd, or the image and flags of the local one.
fn set_etcd(cluster: &mut Value, cluster_settings: &ClusterSettings, rules: &VersionRules) {
    if let Some(etcd) = &cluster_settings.external_etcd {
        cluster["etcd"] = etcd.kubeadm_setting();
        return;
    }

    if let Some(tag) = &cluster_settings.etcd_tag {
        cluster["etcd"]["local"]["imageTag"] = json!(tag);
    }
    let etcd_flags = &cluster_settings.from_workflow.etcd_args;
    if !etcd_flags.is_empty() {
        cluster["etcd"]["local"]["extraArgs"] = extra_args(rules, etcd_flags);
    }
}

/// Flags that give the controller manager and the scheduler longer leader leases on a slow machine, where they would otherwise lose their
/// lease and restart. On other machines the list is empty.
fn lease_flags(cluster_settings: &ClusterSettings) -> Vec<(String, String)> {
    if !cluster_settings.is_slow_machine() {
        return Vec::new();
    }

    let factor = cluster_settings.timeout_factor.min(MAX_LEASE_FACTOR);
    let lease_duration = format!("{}s", LEASE_DURATION_SECONDS * factor);
    let renew_deadline = format!("{}s", RENEW_DEADLINE_SECONDS * factor);
    vec![
        ("leader-elect-lease-duration".into(), lease_duration),
        ("leader-elect-renew-deadline".into(), renew_deadline),
    ]
}

/// Builds kubeadm's `InitConfiguration` for this node, before the user's patches are applied.
fn init_configuration(
    cluster_settings: &ClusterSettings,
    rules: &VersionRules,
    node: &ConfiguredNode,
) -> Result<Value, VersionError> {
    let mut init = json!({
        "apiVersion": rules.config_api_version(),
        "kind": "InitConfiguration",
        "bootstrapTokens": [{"token": cluster_settings.secrets.token}],
        "certificateKey": cluster_settings.secrets.certificate_key,
        "localAPIEndpoint": local_api_endpoint(cluster_settings, node),
        "nodeRegistration": node_registration(rules, node),
    });

    set_timeouts(&mut init, cluster_settings, rules)?;
    set_patches_dir(&mut init, cluster_settings);
    Ok(init)
}

/// Builds the `KubeletConfiguration` for kubelets that run in containers.
pub(super) fn kubelet_configuration(rules: &VersionRules) -> Value {
    let mut kubelet = json!({
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "cgroupDriver": "systemd",
        "failSwapOn": false,
        "resolvConf": path::POD_RESOLV_CONF,
        // These values turn off the eviction of pods and the removal of images, because disk and memory are the host's.
        "evictionHard": {"memory.available": "0%", "nodefs.available": "0%", "imagefs.available": "0%"},
        "imageGCHighThresholdPercent": 100,
    });

    // 1.31 introduced this setting. `false` lets the kubelet start on cgroup v1, which it refuses by default since
    // 1.35.
    if rules.is_at_least_minor(31) {
        kubelet["failCgroupV1"] = json!(false);
    }
    kubelet
}

pub(super) fn kube_proxy_configuration() -> Value {
    json!({
        "apiVersion": "kubeproxy.config.k8s.io/v1alpha1",
        "kind": "KubeProxyConfiguration",
        // nf_conntrack_max is the host's and cannot be set from a container
        "conntrack": {"maxPerCore": 0},
    })
}

/// Returns the YAML of the `JoinConfiguration` for this node, with the user's patches applied.
///
/// # Errors
/// If the workflow sets a timeout, and this version of kubeadm has no `timeouts`.
pub fn join_document(
    cluster_settings: &ClusterSettings,
    rules: &VersionRules,
    node: &ConfiguredNode,
    is_control_plane: bool,
    discovery: &Value,
) -> Result<String, ConfigError> {
    let mut join = json!({
        "apiVersion": rules.config_api_version(),
        "kind": "JoinConfiguration",
        "discovery": discovery,
        "nodeRegistration": node_registration(rules, node),
    });
    if is_control_plane {
        join["controlPlane"] = json!({
            "certificateKey": cluster_settings.secrets.certificate_key,
            "localAPIEndpoint": local_api_endpoint(cluster_settings, node),
        });
    }

    set_timeouts(&mut join, cluster_settings, rules)?;
    set_patches_dir(&mut join, cluster_settings);
    patch_and_write_yaml(cluster_settings, &node.patches, vec![join])
}

/// Returns the YAML of the `UpgradeConfiguration` for an upgrade to `version`, with the user's patches applied. This kind
/// of document exists since v1beta4, and has a section for each subcommand of `kubeadm upgrade`.
///
/// # Errors
/// If the workflow sets a timeout, and this version of kubeadm has no `timeouts`.
pub fn upgrade_document(
    cluster_settings: &ClusterSettings,
    rules: &VersionRules,
    version: &str,
) -> Result<String, ConfigError> {
    let ignored = match &cluster_settings.kubeadm_overrides.ignored_preflight_errors {
        Some(errors) => json!(errors),
        None => json!(IGNORED_PREFLIGHT_ERRORS),
    };

    let mut upgrade = json!({
        "apiVersion": rules.config_api_version(),
        "kind": "UpgradeConfiguration",
        "apply": {
            "ignorePreflightErrors": ignored,
            "kubernetesVersion": version,
            // also keeps kubeadm from asking for a confirmation
            "forceUpgrade": true,
            "allowExperimentalUpgrades": true,
            "allowRCUpgrades": true,
        },
        "node": {"ignorePreflightErrors": ignored},
        "plan": {
            "kubernetesVersion": version,
            "allowExperimentalUpgrades": true,
            "allowRCUpgrades": true,
            "ignorePreflightErrors": ignored,
        },
        "diff": {"kubernetesVersion": version},
    });
    // kubeadm patches the static pods with the files in this folder: the user's, or joinder's own for a slow machine.
    if cluster_settings.kubeadm_overrides.has_patches_dir || cluster_settings.is_slow_machine() {
        for subcommand in ["apply", "node"] {
            upgrade[subcommand]["patches"] = json!({"directory": path::PATCHES_DIR});
        }
    }

    set_timeouts(&mut upgrade, cluster_settings, rules)?;
    let no_config_patches_of_node = [];
    patch_and_write_yaml(cluster_settings, &no_config_patches_of_node, vec![upgrade])
}

/// On a slow machine, points kubeadm to the folder with joinder's patches for the static pods (`slow_machine_patches`).
/// On other machines there are no such patches, and the document is not changed.
pub(super) fn set_patches_dir(document: &mut Value, cluster_settings: &ClusterSettings) {
    if cluster_settings.is_slow_machine() {
        document["patches"] = json!({"directory": path::PATCHES_DIR});
    }
}

/// Writes `timeouts` into one of kubeadm's documents. Normally these are only the ones that the user's workflow sets.
///
/// On a slow machine (`--patience`), all timeouts are multiplied by a factor, so kubeadm's defaults are written for the others too.
///
/// # Errors
/// If the workflow sets a timeout, and this version of kubeadm has no `timeouts`.
pub(super) fn set_timeouts(
    document: &mut Value,
    cluster_settings: &ClusterSettings,
    rules: &VersionRules,
) -> Result<(), VersionError> {
    let writes_defaults = cluster_settings.is_slow_machine() && rules.has_timeouts();

    for timeout in list_timeouts(&cluster_settings.from_workflow) {
        let duration = match timeout.from_workflow {
            Some(requested) => {
                rules.check_has_timeouts()?;
                requested
            }
            None if writes_defaults => timeout.default,
            None => continue,
        };
        let millis = (duration * cluster_settings.timeout_factor).as_millis();
        document["timeouts"][timeout.key] = json!(format!("{millis}ms"));
    }
    Ok(())
}

/// An entry of `timeouts` in kubeadm's configuration.
struct KubeadmTimeout {
    key: &'static str,
    default: Duration,
    from_workflow: Option<Duration>,
}

impl KubeadmTimeout {
    /// A timeout that a workflow cannot set.
    fn with_default(key: &'static str, default: Duration) -> Self {
        Self {
            key,
            default,
            from_workflow: None,
        }
    }
}

/// Lists all entries of `timeouts` in kubeadm's configuration, each with kubeadm's default and the workflow's value. A
/// workflow can only set the first three.
fn list_timeouts(workflow: &KubeadmSettings) -> [KubeadmTimeout; 7] {
    let defaults = JoinTimeouts::default();
    [
        KubeadmTimeout {
            key: "etcdAPICall",
            default: defaults.etcd_api_call,
            from_workflow: workflow.etcd_api_call,
        },
        KubeadmTimeout {
            key: "tlsBootstrap",
            default: defaults.tls_bootstrap,
            from_workflow: workflow.tls_bootstrap,
        },
        KubeadmTimeout {
            key: "discovery",
            default: defaults.discovery,
            from_workflow: workflow.discovery,
        },
        KubeadmTimeout::with_default("kubernetesAPICall", Duration::from_mins(1)),
        KubeadmTimeout::with_default("kubeletHealthCheck", Duration::from_mins(4)),
        KubeadmTimeout::with_default("controlPlaneComponentHealthCheck", Duration::from_mins(4)),
        KubeadmTimeout::with_default("upgradeManifests", Duration::from_mins(5)),
    ]
}

fn local_api_endpoint(cluster_settings: &ClusterSettings, node: &ConfiguredNode) -> Value {
    let primary_address = node.addresses[0];
    json!({"advertiseAddress": primary_address, "bindPort": cluster_settings.network.api_port})
}

fn node_registration(rules: &VersionRules, node: &ConfiguredNode) -> Value {
    let addresses: Vec<String> = node.addresses.iter().map(ToString::to_string).collect();
    let kubelet_flags = [("node-ip".to_owned(), addresses.join(","))];

    let mut registration = json!({
        "criSocket": path::CRI_ENDPOINT,
        "ignorePreflightErrors": IGNORED_PREFLIGHT_ERRORS,
        "kubeletExtraArgs": extra_args(rules, &kubelet_flags),
    });
    if let Some(name) = &node.name {
        registration["name"] = json!(name);
    }
    // This kubeadm would pull the CoreDNS of its own version, which the cluster does not run. The kubelet still pulls what it lacks.
    if node.has_own_version {
        registration["imagePullPolicy"] = json!("Never");
    }
    registration
}

/// Writes flags in the form of kubeadm's `extraArgs`: a list of names and values in v1beta4, and a map in v1beta3.
fn extra_args(rules: &VersionRules, flags: &[(String, String)]) -> Value {
    if rules.uses_v1beta4() {
        return flags
            .iter()
            .map(|(name, value)| json!({"name": name, "value": value}))
            .collect();
    }

    let mut map = Map::new();
    for (name, value) in flags {
        map.insert(name.clone(), json!(value));
    }
    Value::Object(map)
}

/// Applies the user's changes, and writes the documents as one YAML file.
fn patch_and_write_yaml(
    cluster_settings: &ClusterSettings,
    node_patches: &[String],
    mut documents: Vec<Value>,
) -> Result<String, ConfigError> {
    let mut overrides = cluster_settings.kubeadm_overrides.clone();
    for patches in node_patches {
        overrides.add_documents(patches)?;
    }
    overrides.apply(&mut documents);

    let mut texts = Vec::new();
    for document in &documents {
        let yaml = serde_saphyr::to_string(document)
            .map_err(|error| ConfigError::Yaml(Box::new(error)))?;
        texts.push(yaml);
    }
    Ok(texts.join("---\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str) -> ConfiguredNode {
        ConfiguredNode {
            name: Some(name.to_owned()),
            addresses: vec![[10, 213, 0, 11].into()],
            has_own_version: false,
            patches: Vec::new(),
        }
    }

    fn cluster_settings() -> ClusterSettings {
        ClusterSettings {
            kubernetes: "v1.36.3".into(),
            etcd_tag: Some("3.6.16-0".into()),
            from_workflow: KubeadmSettings::default(),
            name: "joinder".into(),
            endpoint: "10.213.0.2:6443".into(),
            network: NetworkOptions::default(),
            secrets: Secrets {
                token: "abcdef.0123456789abcdef".into(),
                certificate_key: "00".into(),
            },
            external_etcd: None,
            timeout_factor: 1,
            kubeadm_overrides: KubeadmOverrides::default(),
        }
    }

    fn rules(version: &str) -> VersionRules {
        VersionRules::for_version(version).expect("a version")
    }

    fn join_control_plane(
        cluster_settings: &ClusterSettings,
        version: &str,
    ) -> Result<String, ConfigError> {
        join_document(
            cluster_settings,
            &rules(version),
            &node("cp-2"),
            true,
            &json!({}),
        )
    }

    fn join_timeouts(cluster_settings: &ClusterSettings, version: &str) -> Vec<String> {
        let text = join_control_plane(cluster_settings, version).expect("made");
        text.lines()
            .filter(|line| line.ends_with("ms"))
            .map(|line| line.trim().to_owned())
            .collect()
    }

    #[test]
    fn preflight_errors_are_ignored_one_by_one() {
        assert!(
            !IGNORED_PREFLIGHT_ERRORS
                .iter()
                .any(|name| name.eq_ignore_ascii_case("all"))
        );
    }

    #[test]
    fn settings_are_written_where_kubeadm_reads_them() {
        let settings = KubeadmSettings {
            etcd_api_call: Some(Duration::from_secs(20)),
            discovery: Some(Duration::from_mins(1)),
            tls_bootstrap: None,
            etcd_args: vec![("max-learners".into(), "3".into())],
            is_fast: false,
        };
        let cluster_settings = ClusterSettings {
            from_workflow: settings,
            ..cluster_settings()
        };

        let text =
            init_documents(&cluster_settings, &rules("v1.36.3"), &node("cp-1")).expect("made");
        assert!(
            text.contains("    extraArgs:\n") && text.contains("name: max-learners"),
            "{text}"
        );
        assert!(
            text.contains("timeouts:\n") && text.contains("  etcdAPICall: 20000ms"),
            "{text}"
        );

        let text = join_control_plane(&cluster_settings, "v1.36.3").expect("made");
        assert!(
            text.contains("  etcdAPICall: 20000ms") && text.contains("  discovery: 60000ms"),
            "{text}"
        );

        let error = join_control_plane(&cluster_settings, "v1.30.0").expect_err("too old");
        assert!(error.to_string().contains("1.31"));
    }

    #[test]
    fn on_a_slow_machine_all_timeouts_are_multiplied_where_kubeadm_has_them() {
        let settings = KubeadmSettings {
            etcd_api_call: Some(Duration::from_secs(20)),
            ..KubeadmSettings::default()
        };
        let slow = ClusterSettings {
            timeout_factor: 5,
            from_workflow: settings,
            ..cluster_settings()
        };
        let expected = [
            "controlPlaneComponentHealthCheck: 1200000ms",
            "discovery: 1500000ms",
            "etcdAPICall: 100000ms",
            "kubeletHealthCheck: 1200000ms",
            "kubernetesAPICall: 300000ms",
            "tlsBootstrap: 1500000ms",
            "upgradeManifests: 1500000ms",
        ];
        assert_eq!(join_timeouts(&slow, "v1.36.3"), expected);

        let slow_with_defaults = ClusterSettings {
            timeout_factor: 5,
            ..cluster_settings()
        };
        assert!(join_timeouts(&slow_with_defaults, "v1.30.0").is_empty());

        let text = init_documents(&slow, &rules("v1.36.3"), &node("cp-1")).expect("made");
        assert_eq!(
            text.matches("leader-elect-renew-deadline\n").count(),
            2,
            "controller manager and scheduler: {text}"
        );
        assert!(text.contains("directory: /kinder/patches"), "{text}");
    }

    #[test]
    fn plan_diff_and_apply_of_an_upgrade_get_the_new_version() {
        let text =
            upgrade_document(&cluster_settings(), &rules("v1.37.0"), "v1.37.0").expect("made");

        let document: Value = serde_saphyr::from_str(&text).expect("YAML");
        for part in ["plan", "diff", "apply"] {
            assert_eq!(document[part]["kubernetesVersion"], "v1.37.0", "{part}");
        }
    }

    #[test]
    fn documents_follow_the_version() {
        let cluster_settings = cluster_settings();
        let discovery = json!({
            "bootstrapToken": {"token": cluster_settings.secrets.token, "apiServerEndpoint": cluster_settings.endpoint, "caCertHashes": ["sha256:00"]},
            "tlsBootstrapToken": cluster_settings.secrets.token,
        });

        for version in ["v1.30.0", "v1.36.3"] {
            let rules = rules(version);
            let name = version.replace('.', "_");

            let text = init_documents(&cluster_settings, &rules, &node("cp-1")).expect("made");
            insta::assert_snapshot!(format!("init_{name}"), text);

            let text = join_document(&cluster_settings, &rules, &node("cp-2"), true, &discovery)
                .expect("made");
            insta::assert_snapshot!(format!("join_{name}"), text);
        }
    }
}
