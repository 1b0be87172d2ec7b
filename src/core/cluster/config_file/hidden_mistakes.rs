//! Mistakes in values that joinder replaces by its own. The test cluster will not show them, so each gets a warning.

use std::net::IpAddr;
use std::num::NonZeroU16;

use semver::Version;

use super::document::{
    DISCOVERY_SERVER, Document, ENDPOINT, INIT_CERTIFICATE_KEY, JOIN_CERTIFICATE_KEY, JOIN_TOKENS,
    KUBE_PROXY_CONFIGURATION, KUBELET_CONFIGURATION, KUBELET_FLAGS, KUBERNETES_VERSION,
    NODE_ADDRESS_FLAG, NODE_NAME_POINTER, setting_name,
};
use super::value_rule::{ValueRule, is_placeholder};
use super::yaml_to_json::Reader;
use crate::kubeadm::overrides::JOIN_CONFIGURATION;
use crate::layout::host_scanner::WrittenHost;
use crate::split_endpoint;
use joinder_system::secret::remember;

const INIT_TOKENS: &str = "/bootstrapTokens/*/token";
const TOKEN_DISCOVERY: &str = "/discovery/bootstrapToken";
const ETCD_CERTIFICATE: &str = "/etcd/external/certFile";
const ETCD_KEY: &str = "/etcd/external/keyFile";
/// What `kubeadm config print init-defaults` has as `advertiseAddress`.
const EXAMPLE_ADDRESS: &str = "1.2.3.4";

const SECRET_RULES: [ValueRule; 2] = [
    ValueRule {
        settings: &[INIT_TOKENS, JOIN_TOKENS[0], JOIN_TOKENS[1]],
        is_valid: is_token,
        expected: "a token of the form [a-z0-9]{6}.[a-z0-9]{16}",
    },
    ValueRule {
        settings: &[INIT_CERTIFICATE_KEY, JOIN_CERTIFICATE_KEY],
        is_valid: is_256_bits_in_hex,
        expected: "a certificate key of 64 hexadecimal digits",
    },
];

const OTHER_RULES: [ValueRule; 13] = [
    ValueRule {
        settings: &["/etcd/external/endpoints/*"],
        is_valid: |text| text.contains("://"),
        expected: "a URL such as https://HOST:2379",
    },
    ValueRule {
        settings: &["/etcd/external/caFile", ETCD_CERTIFICATE, ETCD_KEY],
        is_valid: |text| text.starts_with('/'),
        expected: "an absolute path",
    },
    ValueRule {
        settings: &[KUBERNETES_VERSION],
        is_valid: is_version_or_label,
        expected: "a version such as v1.36.3, or a label such as stable-1.36",
    },
    ValueRule {
        settings: &[ENDPOINT],
        is_valid: is_endpoint,
        expected: "HOST or HOST:PORT",
    },
    ValueRule {
        settings: &[DISCOVERY_SERVER],
        is_valid: |text| is_endpoint(text) && split_endpoint(text).1.is_some(),
        expected: "HOST:PORT",
    },
    ValueRule {
        settings: &[
            "/localAPIEndpoint/advertiseAddress",
            "/controlPlane/localAPIEndpoint/advertiseAddress",
        ],
        is_valid: |text| text.parse::<IpAddr>().is_ok(),
        expected: "an IP address",
    },
    ValueRule {
        settings: &[
            "/localAPIEndpoint/bindPort",
            "/controlPlane/localAPIEndpoint/bindPort",
        ],
        is_valid: |text| text.parse::<u16>().is_ok(),
        expected: "a port",
    },
    ValueRule {
        settings: &[NODE_NAME_POINTER],
        is_valid: |text| is_dns_name(text.trim()),
        expected: "a node name of letters, digits, `-` and `.`",
    },
    ValueRule {
        settings: &[
            "/apiServer/certSANs/*",
            "/etcd/local/serverCertSANs/*",
            "/etcd/local/peerCertSANs/*",
        ],
        is_valid: is_certificate_name,
        expected: "an IP address or a DNS name",
    },
    ValueRule {
        settings: &["/discovery/bootstrapToken/caCertHashes/*"],
        is_valid: is_ca_hash,
        expected: "`sha256:` and 64 hexadecimal digits",
    },
    ValueRule {
        settings: &["/nodeRegistration/criSocket"],
        is_valid: |text| {
            !text.contains("://") || text.starts_with("unix:") || text.starts_with("npipe:")
        },
        expected: "a unix:// socket",
    },
    ValueRule {
        settings: &["/nodeRegistration/imagePullPolicy"],
        is_valid: |text| matches!(text, "Always" | "IfNotPresent" | "Never"),
        expected: "Always, IfNotPresent or Never",
    },
    ValueRule {
        settings: &[
            "/imageRepository",
            "/etcd/local/imageRepository",
            "/dns/imageRepository",
        ],
        is_valid: |text| !text.split('/').any(str::is_empty),
        expected: "a repository such as registry.example.com/kubernetes",
    },
];

/// kubeadm refuses a document with both settings of a pair.
const EXCLUSIVE_SETTINGS: [[&str; 2]; 3] = [
    ["/etcd/local", "/etcd/external"],
    [TOKEN_DISCOVERY, "/discovery/file"],
    ["/bootstrapTokens/0/ttl", "/bootstrapTokens/0/expires"],
];

fn is_version_or_label(text: &str) -> bool {
    let without_bucket = text.rsplit('/').next().unwrap_or(text);
    let channel = without_bucket.split('-').next();
    matches!(channel, Some("stable" | "latest"))
        || Version::parse(without_bucket.trim_start_matches('v')).is_ok()
}

/// Warns of each wrong value for which the test cluster has its own, so that a run would not show the mistake.
pub(super) fn warn_of_mistakes_in_replaced_values(document: &Document, reader: &mut Reader) {
    // Warnings quote their lines, and a secret with a typo is not recognized by its form.
    for (_pointer, secret) in SECRET_RULES
        .iter()
        .flat_map(|rule| rule.find_values(document))
    {
        if !is_placeholder(&secret) {
            remember(&secret);
        }
    }
    for rule in SECRET_RULES.iter().chain(&OTHER_RULES) {
        rule.check(document, "the test cluster has its own value", reader);
    }

    warn_of_unusable_node_address(document, reader);
    warn_of_unknown_cgroup_driver(document, reader);
}

fn warn_of_unknown_cgroup_driver(document: &Document, reader: &mut Reader) {
    if let Some(driver) = document.text("/cgroupDriver")
        && !matches!(driver, "systemd" | "cgroupfs")
    {
        let note = reader.replacement_note("the test cluster has its own value");
        reader.warn_of_refusal(
            document.position("/cgroupDriver"),
            format!("the kubelet only knows `systemd` and `cgroupfs`{note}"),
        );
    }
}

fn warn_of_unusable_node_address(document: &Document, reader: &mut Reader) {
    let pointer = document.advertise_address_pointer();
    let address = document.text(pointer).unwrap_or_default();
    if address == EXAMPLE_ADDRESS {
        let note = reader.replacement_note("the test node has a real one");
        reader.warn_of_refusal(
            document.position(pointer),
            format!("this is kubeadm's example address, on which etcd cannot listen{note}"),
        );
    } else if address
        .parse()
        .is_ok_and(|address: IpAddr| address.is_loopback())
    {
        let note = reader.replacement_note("the test node advertises its own address");
        reader.warn(
            document.position(pointer),
            format!("kubeadm refuses a loopback address unless `lo` also has a global one{note}"),
        );
    }

    if !reader.is_inline && has_conflicting_node_addresses(document) {
        reader.warn(
            document.position_of_name(KUBELET_FLAGS, NODE_ADDRESS_FLAG),
            "`node-ip` is not the `advertiseAddress`, but a test node has one address for both; `secondInterface` in a workflow adds another",
        );
    }
}

/// A file without an endpoint is right for a single control-plane node, unless it tries to set one.
pub(super) fn warn_of_misspelt_endpoint(documents: &[Document], reader: &mut Reader) {
    let has_endpoint = documents.iter().any(|it| it.text(ENDPOINT).is_some());
    if let Some(position) = reader.misspelt_endpoint
        && !has_endpoint
    {
        reader.warnings.retain(|it| it.position != Some(position));
        reader.warn_of_refusal(
            position,
            "kubeadm ignores this key, and then joins no second control-plane node; did you mean `controlPlaneEndpoint`?",
        );
    }
}

/// The versions of kubeadm's own documents are checked when they are read.
pub(super) fn warn_of_wrong_api_version(document: &Document, reader: &mut Reader) {
    let expected = match document.kind {
        KUBELET_CONFIGURATION => "kubelet.config.k8s.io/v1beta1",
        KUBE_PROXY_CONFIGURATION => "kubeproxy.config.k8s.io/v1alpha1",
        _ => return,
    };
    if document
        .text("/apiVersion")
        .is_some_and(|version| version != expected)
    {
        reader.warn(
            document.position("/apiVersion"),
            format!(
                "kubeadm only reads this document as {expected}; the test cluster gets that version"
            ),
        );
    }
}

/// Warns if a document that is not a patch lacks a setting that joinder adds, or has one too many.
pub(super) fn warn_of_missing_or_exclusive_settings(document: &Document, reader: &mut Reader) {
    if !document.has("/apiVersion") {
        // This is probably an excerpt, in which a missing key means nothing.
        reader.warn(
            document.position("/kind"),
            "kubeadm needs an `apiVersion` in each document; the test cluster gets one",
        );
        return;
    }

    warn_of_exclusive_settings(document, reader);
    if document.text(ETCD_CERTIFICATE).is_some() != document.text(ETCD_KEY).is_some() {
        reader.warn_of_refusal(
            document.position("/etcd/external"),
            "kubeadm needs both `certFile` and `keyFile`, or neither; the test cluster has its own",
        );
    }
    if document.kind != JOIN_CONFIGURATION {
        return;
    }

    for missing in missing_discovery_settings(document) {
        reader.warn_of_refusal(
            document.position(TOKEN_DISCOVERY),
            format!("kubeadm refuses a join without {missing}; the test cluster has its own value"),
        );
    }
    if document.is_for_control_plane() && document.text(JOIN_CERTIFICATE_KEY).is_none() {
        reader.warn(document.position("/controlPlane"), "without a `certificateKey`, you must copy the certificates to this node yourself; the test cluster has a key");
    }
}

pub(super) fn warn_of_exclusive_settings(document: &Document, reader: &mut Reader) {
    let note = reader.replacement_note("the test cluster has only one of them");
    for [first, second] in EXCLUSIVE_SETTINGS {
        if document.has(first) && document.has(second) {
            let other = setting_name(first);
            let message = format!("kubeadm refuses this together with `{other}`{note}");
            reader.warn_of_refusal(document.position(second), message);
        }
    }
}

fn missing_discovery_settings(join: &Document) -> Vec<&'static str> {
    if join.has("/discovery/file") {
        return Vec::new();
    }
    let Some(discovery) = join.value.pointer(TOKEN_DISCOVERY) else {
        return vec!["`discovery.bootstrapToken` or `discovery.file`"];
    };

    let mut missing = Vec::new();
    if discovery["token"].is_null() || discovery["token"] == "" {
        missing.push("a `token`");
    }
    if join.text(DISCOVERY_SERVER).is_none() {
        missing.push("an `apiServerEndpoint`");
    }
    if discovery["caCertHashes"][0].is_null() && discovery["unsafeSkipCAVerification"] != true {
        missing.push("a list of `caCertHashes` or `unsafeSkipCAVerification`");
    }
    missing
}

fn is_token(text: &str) -> bool {
    let has_valid_characters = text
        .chars()
        .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '.');
    has_valid_characters && text.split('.').map(str::len).eq([6, 16])
}

fn is_256_bits_in_hex(text: &str) -> bool {
    text.len() == 64 && text.chars().all(|c| c.is_ascii_hexdigit())
}

fn is_ca_hash(text: &str) -> bool {
    text.to_lowercase()
        .strip_prefix("sha256:")
        .is_some_and(is_256_bits_in_hex)
}

fn is_certificate_name(text: &str) -> bool {
    text.parse::<IpAddr>().is_ok() || is_dns_name(text.strip_prefix("*.").unwrap_or(text))
}

/// By RFC 1123. Capitals pass, because kubeadm converts names to lower case.
pub(super) fn is_dns_name(text: &str) -> bool {
    const MAX_LENGTH: usize = 253;

    text.len() <= MAX_LENGTH && text.split('.').all(is_dns_label)
}

fn is_dns_label(label: &str) -> bool {
    let has_valid_characters = label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    has_valid_characters && !label.is_empty() && label.trim_matches('-') == label
}

/// Returns whether a text has the form `HOST` or `HOST:PORT`.
pub(super) fn is_endpoint(text: &str) -> bool {
    let (host, port) = split_endpoint(text);

    let is_host_valid = match WrittenHost::of_host(host) {
        WrittenHost::Name(name) => is_dns_name(&name),
        // An IP address.
        _ => true,
    };
    let is_port_valid = port.is_none_or(|port| port.parse::<NonZeroU16>().is_ok());
    is_host_valid && is_port_valid
}

/// Returns whether a document gives its node a second, different address of the same version of IP as the first one,
/// for example in `advertiseAddress` and `node-ip`.
fn has_conflicting_node_addresses(document: &Document) -> bool {
    let hosts = document.node_addresses_and_names();
    let addresses: Vec<IpAddr> = hosts.iter().filter_map(WrittenHost::as_address).collect();

    let Some((first, others)) = addresses.split_first() else {
        return false;
    };
    others
        .iter()
        .any(|other| other != first && other.is_ipv4() == first.is_ipv4())
}
