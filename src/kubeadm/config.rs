//! kubeadm's configuration documents.

use std::net::Ipv4Addr;
use std::time::Duration;

use serde_json::{Map, Value, json};

use super::overrides::{ALLOCATE_NODE_CIDRS, KubeadmOverrides};
use super::version_rules::VersionRules;
use crate::cluster::node::path;
use crate::cluster::{KubeadmSettings, PodSubnet, Secrets};
use crate::event::JoinTimeouts;

/// Preflight errors that a container cannot avoid.
const IGNORED_PREFLIGHT_ERRORS: &[&str] = &[
    // wants to load the kernel's configuration from the host's module tree
    "SystemVerification",
    // br_netfilter is a module, and pods' packets are routed, not bridged
    "FileContent--proc-sys-net-bridge-bridge-nf-call-iptables",
    // a container sees the host's swap
    "Swap",
];

/// After a restart, components wait until the old lease ends, so it stays short also on a very slow machine.
const MAX_LEASE_FACTOR: u32 = 4;

/// Settings that all nodes of a cluster share.
#[derive(Clone, Debug)]
pub struct ClusterSettings {
    /// `v1.36.3`.
    pub kubernetes: String,
    /// Tag of etcd's image, `3.6.16-0`; default: kubeadm's own.
    pub etcd_tag: Option<String>,
    /// kubeadm's settings in the workflow.
    pub settings: KubeadmSettings,
    /// The cluster's name.
    pub name: String,
    /// `IP:PORT` of the load balancer or the first control plane.
    pub endpoint: String,
    pub secrets: Secrets,
    /// URL of an etcd outside of the control planes.
    pub external_etcd: Option<String>,
    /// What kubeadm's timeouts are multiplied with.
    pub patience: u32,
    /// The workflow's changes to the documents.
    pub kubeadm_overrides: KubeadmOverrides,
}

impl ClusterSettings {
    fn is_slow_machine(&self) -> bool {
        self.patience > 1
    }
}

/// The documents for `kubeadm init` on a node.
///
/// # Errors
/// A timeout that this kubeadm does not know.
pub fn init_documents(
    shared: &ClusterSettings,
    policy: &VersionRules,
    node: &str,
    address: Ipv4Addr,
) -> Result<String, String> {
    let documents = vec![
        cluster_configuration(shared, policy),
        init_configuration(shared, policy, node, address)?,
        kubelet_configuration(policy),
        kube_proxy_configuration(),
    ];
    render(shared, documents)
}

fn cluster_configuration(shared: &ClusterSettings, policy: &VersionRules) -> Value {
    let mut cluster = json!({
        "apiVersion": policy.config_api_version(),
        "kind": "ClusterConfiguration",
        "clusterName": shared.name,
        "kubernetesVersion": shared.kubernetes,
        "controlPlaneEndpoint": shared.endpoint,
        "networking": {"podSubnet": PodSubnet::default().pods.to_string()},
        "apiServer": {"certSANs": ["localhost", "127.0.0.1"]},
    });

    let lease_flags = lease_flags(shared);
    let mut controller_manager_flags = vec![(ALLOCATE_NODE_CIDRS.to_owned(), "false".to_owned())];
    controller_manager_flags.extend_from_slice(&lease_flags);
    cluster["controllerManager"]["extraArgs"] = extra_args(policy, &controller_manager_flags);
    if !lease_flags.is_empty() {
        cluster["scheduler"]["extraArgs"] = extra_args(policy, &lease_flags);
    }

    if let Some(url) = &shared.external_etcd {
        cluster["etcd"] = json!({"external": {"endpoints": [url]}});
    } else {
        if let Some(tag) = &shared.etcd_tag {
            cluster["etcd"]["local"]["imageTag"] = json!(tag);
        }
        if !shared.settings.etcd_args.is_empty() {
            cluster["etcd"]["local"]["extraArgs"] = extra_args(policy, &shared.settings.etcd_args);
        }
    }
    cluster
}

/// Longer leases for the controller manager and the scheduler: on a slow machine, both would give up their lease and restart.
fn lease_flags(shared: &ClusterSettings) -> Vec<(String, String)> {
    if !shared.is_slow_machine() {
        return Vec::new();
    }

    let factor = shared.patience.min(MAX_LEASE_FACTOR);
    vec![
        (
            "leader-elect-lease-duration".into(),
            format!("{}s", 15 * factor),
        ),
        (
            "leader-elect-renew-deadline".into(),
            format!("{}s", 10 * factor),
        ),
    ]
}

fn init_configuration(
    shared: &ClusterSettings,
    policy: &VersionRules,
    node: &str,
    address: Ipv4Addr,
) -> Result<Value, String> {
    let mut init = json!({
        "apiVersion": policy.config_api_version(),
        "kind": "InitConfiguration",
        "bootstrapTokens": [{"token": shared.secrets.token}],
        "certificateKey": shared.secrets.certificate_key,
        "localAPIEndpoint": {"advertiseAddress": address, "bindPort": path::API_PORT},
        "nodeRegistration": node_registration(policy, node, address),
    });

    set_timeouts(&mut init, shared, policy)?;
    set_patches_dir(&mut init, shared);
    Ok(init)
}

fn kubelet_configuration(policy: &VersionRules) -> Value {
    let mut kubelet = json!({
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "cgroupDriver": "systemd",
        "failSwapOn": false,
        "resolvConf": path::POD_RESOLV_CONF,
        // disk and memory are shared with the host: a full disk there must not evict pods
        "evictionHard": {"memory.available": "0%", "nodefs.available": "0%", "imagefs.available": "0%"},
        "imageGCHighThresholdPercent": 100,
    });

    // since 1.35 the kubelet does not start on cgroup v1 without this setting, which came with 1.31
    if policy.is_at_least(31) {
        kubelet["failCgroupV1"] = json!(false);
    }
    kubelet
}

fn kube_proxy_configuration() -> Value {
    json!({
        "apiVersion": "kubeproxy.config.k8s.io/v1alpha1",
        "kind": "KubeProxyConfiguration",
        // nf_conntrack_max is the host's and cannot be set from a container
        "conntrack": {"maxPerCore": 0},
    })
}

/// The document for `kubeadm join` on a node.
///
/// # Errors
/// A timeout that this kubeadm does not know.
pub fn join_document(
    shared: &ClusterSettings,
    policy: &VersionRules,
    node: &str,
    address: Ipv4Addr,
    control_plane: bool,
    discovery: &Value,
) -> Result<String, String> {
    let mut join = json!({
        "apiVersion": policy.config_api_version(),
        "kind": "JoinConfiguration",
        "discovery": discovery,
        "nodeRegistration": node_registration(policy, node, address),
    });
    if control_plane {
        join["controlPlane"] = json!({
            "certificateKey": shared.secrets.certificate_key,
            "localAPIEndpoint": {"advertiseAddress": address, "bindPort": path::API_PORT},
        });
    }

    set_timeouts(&mut join, shared, policy)?;
    set_patches_dir(&mut join, shared);
    render(shared, vec![join])
}

/// The document for `kubeadm upgrade`, since v1beta4: `apply`, `diff`, `node` and `plan` each read a part.
///
/// # Errors
/// A timeout that this kubeadm does not know.
pub fn upgrade_document(
    shared: &ClusterSettings,
    policy: &VersionRules,
    version: &str,
) -> Result<String, String> {
    let ignored = match &shared.kubeadm_overrides.ignored_preflight_errors {
        Some(errors) => json!(errors),
        None => json!(IGNORED_PREFLIGHT_ERRORS),
    };

    let mut upgrade = json!({
        "apiVersion": policy.config_api_version(),
        "kind": "UpgradeConfiguration",
        "apply": {
            "ignorePreflightErrors": ignored,
            "kubernetesVersion": version,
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
    if shared.kubeadm_overrides.has_patches_dir || shared.is_slow_machine() {
        for part in ["apply", "node"] {
            upgrade[part]["patches"] = json!({"directory": path::PATCHES_DIR});
        }
    }

    set_timeouts(&mut upgrade, shared, policy)?;
    render(shared, vec![upgrade])
}

/// Names the folder with joinder's own patches, which only nodes on slow machines have (`cluster/node/files.rs`).
fn set_patches_dir(document: &mut Value, shared: &ClusterSettings) {
    if shared.is_slow_machine() {
        document["patches"] = json!({"directory": path::PATCHES_DIR});
    }
}

/// Sets kubeadm's timeouts that the workflow gives, and all of them on a slow machine.
fn set_timeouts(
    document: &mut Value,
    shared: &ClusterSettings,
    policy: &VersionRules,
) -> Result<(), String> {
    let KubeadmSettings {
        etcd_api_call,
        tls_bootstrap,
        discovery,
        etcd_args: _,
    } = shared.settings;
    let defaults = JoinTimeouts::default();
    let timeouts = [
        ("etcdAPICall", etcd_api_call, defaults.etcd_api_call),
        ("tlsBootstrap", tls_bootstrap, defaults.tls_bootstrap),
        ("discovery", discovery, defaults.discovery),
        ("kubernetesAPICall", None, Duration::from_mins(1)),
        ("kubeletHealthCheck", None, Duration::from_mins(4)),
        (
            "controlPlaneComponentHealthCheck",
            None,
            Duration::from_mins(4),
        ),
        ("upgradeManifests", None, Duration::from_mins(5)),
    ];

    for (name, given, default) in timeouts {
        let timeout = match given {
            Some(timeout) => {
                policy.check_has_timeouts()?;
                timeout
            }
            None if shared.is_slow_machine() && policy.has_timeouts() => default,
            None => continue,
        };
        let millis = (timeout * shared.patience).as_millis();
        document["timeouts"][name] = json!(format!("{millis}ms"));
    }
    Ok(())
}

fn node_registration(policy: &VersionRules, node: &str, address: Ipv4Addr) -> Value {
    let kubelet_flags = [("node-ip".to_owned(), address.to_string())];
    json!({
        "name": node,
        "criSocket": path::CRI_ENDPOINT,
        "ignorePreflightErrors": IGNORED_PREFLIGHT_ERRORS,
        "kubeletExtraArgs": extra_args(policy, &kubelet_flags),
    })
}

/// Flags with their values, as a list in v1beta4 and as a map in v1beta3.
fn extra_args(policy: &VersionRules, flags: &[(String, String)]) -> Value {
    if policy.uses_v1beta4() {
        let list = flags
            .iter()
            .map(|(name, value)| json!({"name": name, "value": value}));
        Value::Array(list.collect())
    } else {
        let map: Map<_, _> = flags
            .iter()
            .map(|(name, value)| (name.clone(), json!(value)))
            .collect();
        Value::Object(map)
    }
}

/// Applies the user's changes, and writes the documents as one YAML file.
fn render(shared: &ClusterSettings, mut documents: Vec<Value>) -> Result<String, String> {
    shared.kubeadm_overrides.apply(&mut documents);

    let mut texts = Vec::new();
    for document in &documents {
        texts.push(serde_saphyr::to_string(document).map_err(|error| error.to_string())?);
    }
    Ok(texts.join("---\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 213, 0, 11);

    fn shared() -> ClusterSettings {
        ClusterSettings {
            kubernetes: "v1.36.3".into(),
            etcd_tag: Some("3.6.16-0".into()),
            settings: KubeadmSettings::default(),
            name: "joinder".into(),
            endpoint: "10.213.0.2:6443".into(),
            secrets: Secrets {
                token: "abcdef.0123456789abcdef".into(),
                certificate_key: "00".into(),
            },
            external_etcd: None,
            patience: 1,
            kubeadm_overrides: KubeadmOverrides::default(),
        }
    }

    fn policy(version: &str) -> VersionRules {
        VersionRules::for_version(version).expect("a version")
    }

    fn join_control_plane(shared: &ClusterSettings, version: &str) -> Result<String, String> {
        join_document(shared, &policy(version), "cp-2", ADDRESS, true, &json!({}))
    }

    fn join_timeouts(shared: &ClusterSettings, version: &str) -> Vec<String> {
        let text = join_control_plane(shared, version).expect("made");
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
        };
        let shared = ClusterSettings {
            settings,
            ..shared()
        };

        let text = init_documents(&shared, &policy("v1.36.3"), "cp-1", ADDRESS).expect("made");
        assert!(
            text.contains("    extraArgs:\n") && text.contains("name: max-learners"),
            "{text}"
        );
        assert!(
            text.contains("timeouts:\n") && text.contains("  etcdAPICall: 20000ms"),
            "{text}"
        );

        let text = join_control_plane(&shared, "v1.36.3").expect("made");
        assert!(
            text.contains("  etcdAPICall: 20000ms") && text.contains("  discovery: 60000ms"),
            "{text}"
        );

        let error = join_control_plane(&shared, "v1.30.0").expect_err("too old");
        assert!(error.contains("1.31"));
    }

    #[test]
    fn on_a_slow_machine_all_timeouts_are_multiplied_where_kubeadm_has_them() {
        let settings = KubeadmSettings {
            etcd_api_call: Some(Duration::from_secs(20)),
            ..KubeadmSettings::default()
        };
        let slow = ClusterSettings {
            patience: 5,
            settings,
            ..shared()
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
            patience: 5,
            ..shared()
        };
        assert!(join_timeouts(&slow_with_defaults, "v1.30.0").is_empty());

        let text = init_documents(&slow, &policy("v1.36.3"), "cp-1", ADDRESS).expect("made");
        assert_eq!(
            text.matches("leader-elect-renew-deadline\n").count(),
            2,
            "controller manager and scheduler: {text}"
        );
        assert!(text.contains("directory: /kinder/patches"), "{text}");
    }

    #[test]
    fn plan_diff_and_apply_of_an_upgrade_get_the_new_version() {
        let text = upgrade_document(&shared(), &policy("v1.37.0"), "v1.37.0").expect("made");

        let document: Value = serde_saphyr::from_str(&text).expect("YAML");
        for part in ["plan", "diff", "apply"] {
            assert_eq!(document[part]["kubernetesVersion"], "v1.37.0", "{part}");
        }
    }

    #[test]
    fn documents_follow_the_version() {
        let shared = shared();
        let discovery = json!({
            "bootstrapToken": {"token": shared.secrets.token, "apiServerEndpoint": shared.endpoint, "caCertHashes": ["sha256:00"]},
            "tlsBootstrapToken": shared.secrets.token,
        });

        for version in ["v1.30.0", "v1.36.3"] {
            let policy = policy(version);
            let name = version.replace('.', "_");

            let text = init_documents(&shared, &policy, "cp-1", ADDRESS).expect("made");
            insta::assert_snapshot!(format!("init_{name}"), text);

            let text =
                join_document(&shared, &policy, "cp-2", ADDRESS, true, &discovery).expect("made");
            insta::assert_snapshot!(format!("join_{name}"), text);
        }
    }
}
