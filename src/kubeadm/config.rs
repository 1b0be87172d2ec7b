//! kubeadm's configuration documents.

use std::net::Ipv4Addr;
use std::time::Duration;

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::overrides::{ALLOCATE_NODE_CIDRS, KubeadmOverrides};
use super::version_rules::Policy;
use crate::cluster::node::path;
use crate::cluster::{PodSubnet, Secrets, Settings};
use crate::event::Limits;

/// Preflight errors that a container cannot avoid.
const IGNORED_PREFLIGHT: &[&str] = &[
    // wants to load the kernel's configuration from the host's module tree
    "SystemVerification",
    // br_netfilter is a module, and pods' packets are routed, not bridged
    "FileContent--proc-sys-net-bridge-bridge-nf-call-iptables",
    // a container sees the host's swap
    "Swap",
];

/// Settings that all nodes of a cluster share.
#[derive(Clone, Debug)]
pub struct Shared {
    /// `v1.36.3`.
    pub kubernetes: String,
    /// Tag of etcd's image, `3.6.16-0`; default: kubeadm's own.
    pub etcd_tag: Option<String>,
    /// kubeadm's settings in the workflow.
    pub settings: Settings,
    /// The cluster's name.
    pub name: String,
    /// `IP:PORT` of the load balancer or the first control plane.
    pub endpoint: String,
    /// Its secrets.
    pub secrets: Secrets,
    /// URL of an etcd outside of the control planes.
    pub external_etcd: Option<String>,
    /// What kubeadm's timeouts are multiplied with.
    pub patience: u32,
    /// The workflow's changes to the documents.
    pub kubeadm_overrides: KubeadmOverrides,
}

/// The documents for `kubeadm init` on a node.
///
/// # Errors
/// A timeout that this kubeadm does not know.
pub fn init(
    shared: &Shared,
    policy: &Policy,
    node: &str,
    address: Ipv4Addr,
) -> Result<String, String> {
    let api = policy.config_api();
    let mut cluster = json!({
        "apiVersion": api,
        "kind": "ClusterConfiguration",
        "clusterName": shared.name,
        "kubernetesVersion": shared.kubernetes,
        "controlPlaneEndpoint": shared.endpoint,
        "networking": {"podSubnet": PodSubnet::default().pods.to_string()},
        "apiServer": {"certSANs": ["localhost", "127.0.0.1"]},
    });
    // on a slow machine, both would give up their lease and restart; after a restart they wait until the old lease ends, so it stays short
    let (lease, renewal) = (
        format!("{}s", 15 * shared.patience.min(4)),
        format!("{}s", 10 * shared.patience.min(4)),
    );
    let leases = [
        ("leader-elect-lease-duration", &*lease),
        ("leader-elect-renew-deadline", &*renewal),
    ];
    let leases = if shared.patience > 1 {
        &leases[..]
    } else {
        &[]
    };
    cluster["controllerManager"]["extraArgs"] = args(
        policy,
        &[&[(ALLOCATE_NODE_CIDRS, "false")], leases].concat(),
    );
    if !leases.is_empty() {
        cluster["scheduler"]["extraArgs"] = args(policy, leases);
    }
    if let Some(tag) = &shared.etcd_tag {
        cluster["etcd"]["local"]["imageTag"] = json!(tag);
    }
    if !shared.settings.etcd_args.is_empty() {
        let all: Vec<(&str, &str)> = shared
            .settings
            .etcd_args
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()))
            .collect();
        cluster["etcd"]["local"]["extraArgs"] = args(policy, &all);
    }
    if let Some(url) = &shared.external_etcd {
        cluster["etcd"] = json!({"external": {"endpoints": [url]}});
    }
    let mut init = json!({
        "apiVersion": api,
        "kind": "InitConfiguration",
        "bootstrapTokens": [{"token": shared.secrets.token}],
        "certificateKey": shared.secrets.certificate_key,
        "localAPIEndpoint": {"advertiseAddress": address, "bindPort": path::API_PORT},
        "nodeRegistration": registration(policy, node, address),
    });
    limits(&mut init, shared, policy)?;
    patches(&mut init, shared);
    let mut kubelet = json!({
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "cgroupDriver": "systemd",
        "failSwapOn": false,
        "resolvConf": path::RESOLV,
        // disk and memory are shared with the host: a full disk there must not evict pods
        "evictionHard": {"memory.available": "0%", "nodefs.available": "0%", "imagefs.available": "0%"},
        "imageGCHighThresholdPercent": 100,
    });
    // since 1.35 the kubelet does not start on cgroup v1 without this setting, which came with 1.31
    if policy.at_least(31) {
        kubelet["failCgroupV1"] = json!(false);
    }
    let proxy = json!({
        "apiVersion": "kubeproxy.config.k8s.io/v1alpha1",
        "kind": "KubeProxyConfiguration",
        // nf_conntrack_max is the host's and cannot be set from a container
        "conntrack": {"maxPerCore": 0},
    });
    documents(shared, vec![cluster, init, kubelet, proxy])
}

/// The document for `kubeadm join` on a node.
///
/// # Errors
/// A timeout that this kubeadm does not know.
pub fn join(
    shared: &Shared,
    policy: &Policy,
    node: &str,
    address: Ipv4Addr,
    control_plane: bool,
    discovery: &Value,
) -> Result<String, String> {
    let mut join = json!({
        "apiVersion": policy.config_api(),
        "kind": "JoinConfiguration",
        "discovery": discovery,
        "nodeRegistration": registration(policy, node, address),
    });
    if control_plane {
        join["controlPlane"] = json!({
            "certificateKey": shared.secrets.certificate_key,
            "localAPIEndpoint": {"advertiseAddress": address, "bindPort": path::API_PORT},
        });
    }
    limits(&mut join, shared, policy)?;
    patches(&mut join, shared);
    documents(shared, vec![join])
}

/// The document for `kubeadm upgrade`, since v1beta4: `apply`, `diff`, `node` and `plan` each read a part.
///
/// # Errors
/// A timeout that this kubeadm does not know.
pub fn upgrade(shared: &Shared, policy: &Policy, version: &str) -> Result<String, String> {
    let ignored = shared
        .kubeadm_overrides
        .ignored
        .as_ref()
        .map_or_else(|| json!(IGNORED_PREFLIGHT), |ignored| json!(ignored));
    let mut upgrade = json!({
        "apiVersion": policy.config_api(),
        "kind": "UpgradeConfiguration",
        "apply": {
            "ignorePreflightErrors": ignored,
            "kubernetesVersion": version, "forceUpgrade": true, "allowExperimentalUpgrades": true, "allowRCUpgrades": true,
        },
        "node": {"ignorePreflightErrors": ignored},
        "plan": {"kubernetesVersion": version, "allowExperimentalUpgrades": true, "allowRCUpgrades": true, "ignorePreflightErrors": ignored},
        "diff": {"kubernetesVersion": version},
    });
    if shared.kubeadm_overrides.patches || shared.patience > 1 {
        for part in ["apply", "node"] {
            upgrade[part]["patches"] = json!({"directory": path::PATCHES});
        }
    }
    limits(&mut upgrade, shared, policy)?;
    documents(shared, vec![upgrade])
}

/// Names the folder with joinder's own patches, which only nodes on slow machines have (`cluster/node/files.rs`).
fn patches(document: &mut Value, shared: &Shared) {
    if shared.patience > 1 {
        document["patches"] = json!({"directory": path::PATCHES});
    }
}

/// Sets kubeadm's timeouts that the workflow gives, and all of them on a slow machine.
fn limits(document: &mut Value, shared: &Shared, policy: &Policy) -> Result<(), String> {
    let Settings {
        etcd_api_call,
        tls_bootstrap,
        discovery,
        etcd_args: _,
    } = shared.settings;
    let usual = Limits::default();
    let minutes = Duration::from_mins;
    for (name, given, usual) in [
        ("etcdAPICall", etcd_api_call, usual.etcd_api_call),
        ("tlsBootstrap", tls_bootstrap, usual.tls_bootstrap),
        ("discovery", discovery, usual.discovery),
        ("kubernetesAPICall", None, minutes(1)),
        ("kubeletHealthCheck", None, minutes(4)),
        ("controlPlaneComponentHealthCheck", None, minutes(4)),
        ("upgradeManifests", None, minutes(5)),
    ] {
        if given.is_some() {
            policy.timeouts()?;
        }
        // kubeadm 1.30 has no such setting
        if given.is_some() || (shared.patience > 1 && policy.timeouts().is_ok()) {
            document["timeouts"][name] = json!(format!(
                "{}ms",
                (given.unwrap_or(usual) * shared.patience).as_millis()
            ));
        }
    }
    Ok(())
}

/// A CA's entry in `caCertHashes`: SHA-256 of its public key in DER.
///
/// # Errors
/// When `pem` holds no certificate.
pub fn ca_hash(pem: &[u8]) -> Result<String, String> {
    let der = CertificateDer::from_pem_slice(pem).map_err(|e| e.to_string())?;
    let (_, cert) = x509_parser::parse_x509_certificate(&der).map_err(|e| e.to_string())?;
    Ok(format!(
        "sha256:{:x}",
        Sha256::digest(cert.public_key().raw)
    ))
}

fn registration(policy: &Policy, node: &str, address: Ipv4Addr) -> Value {
    json!({
        "name": node,
        "criSocket": path::CRI,
        "ignorePreflightErrors": IGNORED_PREFLIGHT,
        "kubeletExtraArgs": args(policy, &[("node-ip", &address.to_string())]),
    })
}

fn args(policy: &Policy, args: &[(&str, &str)]) -> Value {
    if policy.v1beta4() {
        args.iter()
            .map(|(name, value)| json!({"name": name, "value": value}))
            .collect()
    } else {
        args.iter()
            .map(|(name, value)| ((*name).to_owned(), json!(value)))
            .collect::<serde_json::Map<_, _>>()
            .into()
    }
}

fn documents(shared: &Shared, mut all: Vec<Value>) -> Result<String, String> {
    shared.kubeadm_overrides.change(&mut all);
    let texts: Result<Vec<String>, _> = all.iter().map(serde_saphyr::to_string).collect();
    Ok(texts.map_err(|e| e.to_string())?.join("---\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shared() -> Shared {
        Shared {
            kubernetes: "v1.36.3".into(),
            etcd_tag: Some("3.6.16-0".into()),
            settings: Settings::default(),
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

    #[test]
    fn preflight_errors_are_ignored_one_by_one() {
        assert!(
            !IGNORED_PREFLIGHT
                .iter()
                .any(|e| e.eq_ignore_ascii_case("all"))
        );
    }

    #[test]
    fn settings_are_written_where_kubeadm_reads_them() {
        let settings = Settings {
            etcd_api_call: Some(Duration::from_secs(20)),
            discovery: Some(Duration::from_mins(1)),
            tls_bootstrap: None,
            etcd_args: vec![("max-learners".into(), "3".into())],
        };
        let shared = Shared {
            settings,
            ..shared()
        };
        let address = Ipv4Addr::new(10, 213, 0, 11);
        let policy = Policy::of("v1.36.3").expect("a version");
        let text = init(&shared, &policy, "cp-1", address).expect("made");
        assert!(
            text.contains("    extraArgs:\n") && text.contains("name: max-learners"),
            "{text}"
        );
        assert!(
            text.contains("timeouts:\n") && text.contains("  etcdAPICall: 20000ms"),
            "{text}"
        );
        let text = join(&shared, &policy, "cp-2", address, true, &json!({})).expect("made");
        assert!(
            text.contains("  etcdAPICall: 20000ms") && text.contains("  discovery: 60000ms"),
            "{text}"
        );
        let old = Policy::of("v1.30.0").expect("a version");
        assert!(
            join(&shared, &old, "cp-2", address, true, &json!({}))
                .is_err_and(|why| why.contains("1.31"))
        );
    }

    #[test]
    fn on_a_slow_machine_all_timeouts_are_multiplied_where_kubeadm_has_them() {
        let settings = Settings {
            etcd_api_call: Some(Duration::from_secs(20)),
            ..Settings::default()
        };
        let slow = Shared {
            patience: 5,
            settings,
            ..shared()
        };
        let timeouts = |shared: &Shared, version: &str| {
            let policy = Policy::of(version).expect("a version");
            let text = join(
                shared,
                &policy,
                "cp-2",
                Ipv4Addr::new(10, 213, 0, 12),
                true,
                &json!({}),
            )
            .expect("made");
            text.lines()
                .filter(|line| line.ends_with("ms"))
                .map(|line| line.trim().to_owned())
                .collect::<Vec<_>>()
        };
        let all = [
            "controlPlaneComponentHealthCheck: 1200000ms",
            "discovery: 1500000ms",
            "etcdAPICall: 100000ms",
            "kubeletHealthCheck: 1200000ms",
            "kubernetesAPICall: 300000ms",
            "tlsBootstrap: 1500000ms",
            "upgradeManifests: 1500000ms",
        ];
        assert_eq!(timeouts(&slow, "v1.36.3"), all);
        assert!(
            timeouts(
                &Shared {
                    patience: 5,
                    ..shared()
                },
                "v1.30.0"
            )
            .is_empty()
        );
        let policy = Policy::of("v1.36.3").expect("a version");
        let text = init(&slow, &policy, "cp-1", Ipv4Addr::new(10, 213, 0, 11)).expect("made");
        assert_eq!(
            text.matches("leader-elect-renew-deadline\n").count(),
            2,
            "controller manager and scheduler: {text}"
        );
        assert!(text.contains("directory: /kinder/patches"), "{text}");
    }

    #[test]
    fn plan_diff_and_apply_of_an_upgrade_get_the_new_version() {
        let text = upgrade(
            &shared(),
            &Policy::of("v1.37.0").expect("a version"),
            "v1.37.0",
        )
        .expect("made");

        let document: Value = serde_saphyr::from_str(&text).expect("YAML");
        for part in ["plan", "diff", "apply"] {
            assert_eq!(document[part]["kubernetesVersion"], "v1.37.0", "{part}");
        }
    }

    #[test]
    fn documents_follow_the_version() {
        let address = Ipv4Addr::new(10, 213, 0, 11);
        for version in ["v1.30.0", "v1.36.3"] {
            let policy = Policy::of(version).expect("a version");
            let name = version.replace('.', "_");
            insta::assert_snapshot!(
                format!("init_{name}"),
                init(&shared(), &policy, "cp-1", address).expect("made")
            );
            let discovery = json!({
                "bootstrapToken": {"token": shared().secrets.token, "apiServerEndpoint": shared().endpoint, "caCertHashes": ["sha256:00"]},
                "tlsBootstrapToken": shared().secrets.token,
            });
            let made = join(&shared(), &policy, "cp-2", address, true, &discovery).expect("made");
            insta::assert_snapshot!(format!("join_{name}"), made);
        }
    }
}
