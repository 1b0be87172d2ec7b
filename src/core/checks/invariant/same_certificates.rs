//! A control plane that has joined has the cluster's CAs and keys, and certificates like those of the first one.
//!
//! Reason: `join` downloads the shared keys, and signs the other certificates itself.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use serde_json::Value;

use super::comparison::{ControlPlanePair, describe_set_difference, short_path};
use super::{AfterJoin, InspectedJoin, InvariantInfo, JoinCheck, NoVerdict, Policy};
use joinder_model::event::inspection::{Certificate, FileContent, NeighbourView, SHARED_KEYS};
use joinder_model::event::{Inspection, NotCollected};
use joinder_system::clock::human_duration;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "a joined control-plane node has the cluster's CAs and keys, and certificates like the first one's",
    evidence: "each certificate's subject, names, usages, issuer, key and lifetime; the fingerprints of the CAs and of the service account key",
    tolerance: "[what may differ](#what-may-differ)",
    inconclusive_if: "the files or kubeadm's configuration could not be read",
    advice: "give the node the CAs and sa.key of the first one before it joins, or let kubeadm copy them with --upload-certs",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy::OF_COMPARISON;

/// kubeadm counts a certificate's lifetime from its own start, and writes the file a little later.
const LIFETIME_TOLERANCE: Duration = Duration::from_mins(15);

pub(super) type SameCertificates = AfterJoin<Certificates>;

pub(super) struct Certificates;

impl JoinCheck for Certificates {
    /// Checks that the joined control plane has the cluster's CAs and shared keys, and compares
    /// each of its other certificates with the same file on the first control plane.
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, NoVerdict> {
        let nodes = join.pair_with_first_control_plane()?;
        let mut flaws = compare_shared_keys(join, nodes)?;

        for path in nodes.files_written_on_both() {
            // These files have just been compared.
            if SHARED_KEYS.contains(&path) {
                continue;
            }
            for difference in compare_certificates_at_path(path, join, nodes)? {
                flaws.push(format!("{} {difference}", short_path(path)));
            }
        }
        Ok(flaws)
    }
}

/// Describes each CA or service account key of the joined node that is not the cluster's.
fn compare_shared_keys(
    join: &InspectedJoin<'_>,
    nodes: ControlPlanePair<'_>,
) -> Result<Vec<String>, NoVerdict> {
    let mut flaws = Vec::new();
    for path in SHARED_KEYS {
        // Another invariant reports a file that is missing.
        let Some(file_at_init) = nodes.first.files.get(path) else {
            continue;
        };
        let Some(file_on_joined) = nodes.joined.files.get(path) else {
            continue;
        };

        let keys = file_on_joined.content.public_keys();
        // The first control plane was inspected at `init`. Keys may have been replaced since, so those that another
        // control plane has now are accepted too.
        let are_keys_of_cluster = keys == file_at_init.content.public_keys()
            || does_another_node_have_keys(join, path, &keys)?;
        if !are_keys_of_cluster {
            flaws.push(format!(
                "{} has another key than on the other control planes",
                short_path(path)
            ));
        }
    }
    Ok(flaws)
}

/// Describes how the certificate at `path` on the joined control plane differs from the one on the first. Returns
/// nothing if the file holds no certificate on one of the nodes.
fn compare_certificates_at_path(
    path: &str,
    join: &InspectedJoin<'_>,
    nodes: ControlPlanePair<'_>,
) -> Result<Vec<String>, NoVerdict> {
    let Some(on_first) = leaf_certificate(nodes.first, path) else {
        return Ok(Vec::new());
    };
    let Some(on_joined) = leaf_certificate(nodes.joined, path) else {
        return Ok(Vec::new());
    };

    let mut differences = compare_certificates(on_first, on_joined, join)?;
    differences.extend(compare_alt_names(path, on_first, on_joined, nodes)?);
    if mismatches_its_key(path, on_joined, nodes.joined) {
        differences.push("does not belong to its key".to_owned());
    }
    Ok(differences)
}

/// Returns the node's own certificate from the file at `path`. The file may hold a chain, which begins with that one.
fn leaf_certificate<'a>(node: &'a Inspection, path: &str) -> Option<&'a Certificate> {
    node.certificates(path).first()
}

/// Whether a control plane other than the joined one now has exactly these public keys in its file
/// at `path`. Fails if no other control plane could be asked.
fn does_another_node_have_keys(
    join: &InspectedJoin<'_>,
    path: &str,
    keys: &BTreeSet<String>,
) -> Result<bool, NoVerdict> {
    let answers: Vec<&NeighbourView> = join
        .probes()?
        .neighbours
        .values()
        .filter_map(|answer| answer.as_ref().ok())
        .collect();
    if answers.is_empty() {
        let reason = format!("no other control plane could say whether {path} was replaced");
        return Err(NotCollected(reason).into());
    }

    Ok(answers
        .iter()
        .any(|answer| answer.shared_keys.get(path) == Some(keys)))
}

/// Describes how a certificate of the joined control plane differs from the same one on the first:
/// in subject, validity, issuer, key type, lifetime and usages. Differences that follow from a
/// changed `ClusterConfiguration` or another version of kubeadm are left out. The alternative names
/// are not compared here.
pub(super) fn compare_certificates(
    first_cert: &Certificate,
    joined_cert: &Certificate,
    join: &InspectedJoin<'_>,
) -> Result<Vec<String>, NoVerdict> {
    let nodes = join.pair_with_first_control_plane()?;
    let mut flaws = compare_subjects(first_cert, joined_cert, nodes);

    let validity = joined_cert.not_before..=joined_cert.not_after;
    if !validity.contains(&join.inspected_at.wall) {
        flaws.push(format!(
            "is only valid from {} to {}",
            joined_cert.not_before, joined_cert.not_after
        ));
    }

    if let Some(ca_file) = find_issuer(first_cert, nodes.first)
        && find_issuer(joined_cert, nodes.joined) != Some(ca_file)
    {
        flaws.push(format!("is not signed by {}", short_path(ca_file)));
    }

    if first_cert.key_type != joined_cert.key_type
        && !nodes.has_cluster_setting_changed("encryptionAlgorithm")?
    {
        flaws.push(format!(
            "has a key that is {:?}, but {:?} on the first control plane",
            joined_cert.key_type, first_cert.key_type
        ));
    }

    if first_cert.lifetime.abs_diff(joined_cert.lifetime) > LIFETIME_TOLERANCE
        && !nodes.has_cluster_setting_changed("certificateValidityPeriod")?
    {
        flaws.push(format!(
            "expires after {}, but after {} on the first control plane",
            describe_lifetime(joined_cert.lifetime),
            describe_lifetime(first_cert.lifetime)
        ));
    }

    if !nodes.has_version_skew() {
        flaws.extend(compare_sets(
            "usages",
            &joined_cert.usages,
            &first_cert.usages,
        ));
    }
    Ok(flaws)
}

/// Whether both certificates are for the same one of kubeadm's fixed users, such as `kube-apiserver`. That name stays
/// the same on all nodes, even if the first node happens to have it as its own name.
fn are_for_same_fixed_user(first_cert: &Certificate, joined_cert: &Certificate) -> bool {
    first_cert.common_name == joined_cert.common_name && first_cert.common_name.starts_with("kube")
}

/// Describes how the user (common name) and the groups (organizations) of a joined node's
/// certificate differ from those in the same certificate of the first control plane.
pub(super) fn compare_subjects(
    first_cert: &Certificate,
    joined_cert: &Certificate,
    nodes: ControlPlanePair<'_>,
) -> Vec<String> {
    let mut flaws = Vec::new();

    // A common name such as `system:node:cp-1` must become `system:node:cp-2`.
    let expected = nodes.with_joined_name_or_addresses(&first_cert.common_name);
    if joined_cert.common_name != expected && !are_for_same_fixed_user(first_cert, joined_cert) {
        flaws.push(format!(
            "is for {:?}, not for {expected:?}",
            joined_cert.common_name
        ));
    }

    // Newer versions of kubeadm put fewer groups into their certificates.
    if !nodes.has_version_skew() {
        flaws.extend(compare_sets(
            "groups",
            &joined_cert.organizations,
            &first_cert.organizations,
        ));
    }
    flaws
}

/// Describes how one of a certificate's sets differs from the expected one: `lacks localhost among its names`.
fn compare_sets(
    set_name: &str,
    actual: &BTreeSet<String>,
    expected: &BTreeSet<String>,
) -> Vec<String> {
    describe_set_difference(actual, expected)
        .into_iter()
        .map(|difference| format!("{difference} among its {set_name}"))
        .collect()
}

/// Describes how the subject alternative names of a joined node's certificate differ from the expected ones.
/// Nothing is compared if the cluster's `networking` has changed, because kubeadm derives some names from it.
fn compare_alt_names(
    cert_path: &str,
    first_cert: &Certificate,
    joined_cert: &Certificate,
    nodes: ControlPlanePair<'_>,
) -> Result<Vec<String>, NoVerdict> {
    if nodes.has_cluster_setting_changed("networking")? {
        return Ok(Vec::new());
    }

    let expected = expected_alt_names(cert_path, first_cert, joined_cert, nodes)?;
    Ok(compare_sets("names", &joined_cert.alt_names, &expected))
}

/// Returns the subject alternative names that the joined node's certificate at `cert_path` should have: those of the
/// first control plane, with the joined node's own name and address, and the configured ones.
fn expected_alt_names(
    cert_path: &str,
    first_cert: &Certificate,
    joined_cert: &Certificate,
    nodes: ControlPlanePair<'_>,
) -> Result<BTreeSet<String>, NoVerdict> {
    let mut expected: BTreeSet<String> = first_cert
        .alt_names
        .iter()
        .map(|name| alt_name_on_joined_node(name, nodes))
        .collect();

    let configured_at_init =
        configured_names(cert_path, nodes.first.kubeadm_inputs.cluster.as_ref()?);
    let configured_at_join =
        configured_names(cert_path, nodes.joined.kubeadm_inputs.cluster.as_ref()?);

    // A name that was removed from the configuration after `init` is optional. So it is only expected if the joined
    // node's certificate has it.
    for removed_name in configured_at_init.difference(&configured_at_join) {
        if !joined_cert.alt_names.contains(removed_name) {
            expected.remove(removed_name);
        }
    }

    // kubeadm skips invalid names, so a configured name is only required if one of the certificates has it.
    for name in configured_at_join {
        let was_accepted_by_kubeadm =
            first_cert.alt_names.contains(&name) || joined_cert.alt_names.contains(&name);
        if was_accepted_by_kubeadm {
            expected.insert(name);
        }
    }
    Ok(expected)
}

/// A DNS name that only contains the first node's address, such as `10.0.0.1.nip.io`, is configured for all nodes.
fn alt_name_on_joined_node(name_on_first: &str, nodes: ControlPlanePair<'_>) -> String {
    if name_on_first == nodes.first.name || name_on_first.parse::<IpAddr>().is_ok() {
        nodes.with_joined_name_or_addresses(name_on_first)
    } else {
        name_on_first.to_owned()
    }
}

/// Returns the subject alternative names, as a certificate spells them, that the `ClusterConfiguration` in
/// `cluster` adds to the certificate at this path.
fn configured_names(path: &str, cluster: &Value) -> BTreeSet<String> {
    match short_path(path) {
        "apiserver.crt" => {
            let mut names = read_alt_names(&cluster["apiServer"]["certSANs"]);
            if let Some(endpoint) = cluster["controlPlaneEndpoint"].as_str() {
                names.insert(normalize_alt_name(host_of(endpoint)));
            }
            names
        }
        "etcd/server.crt" => read_alt_names(&cluster["etcd"]["local"]["serverCertSANs"]),
        "etcd/peer.crt" => read_alt_names(&cluster["etcd"]["local"]["peerCertSANs"]),
        _ => BTreeSet::new(),
    }
}

fn read_alt_names(list: &Value) -> BTreeSet<String> {
    let items = list.as_array().into_iter().flatten();
    items
        .filter_map(Value::as_str)
        .map(normalize_alt_name)
        .collect()
}

/// An IPv6 address has many spellings, and the case of a DNS name does not matter.
fn normalize_alt_name(name: &str) -> String {
    match name.parse::<IpAddr>() {
        Ok(address) => address.to_string(),
        Err(_) => name.to_lowercase(),
    }
}

/// Returns the host of an endpoint, whose port is optional: `lb` for `lb:6443`, and `::1` for `[::1]:6443`.
fn host_of(endpoint: &str) -> &str {
    // An IPv6 address without a port, such as `::1` or `[::1]`, must not be split at its last colon.
    let without_brackets = endpoint.trim_matches(['[', ']']);
    if without_brackets.parse::<Ipv6Addr>().is_ok() {
        return without_brackets;
    }

    let host = match endpoint.rsplit_once(':') {
        Some((host, _port)) => host,
        None => endpoint,
    };
    host.trim_matches(['[', ']'])
}

/// Returns the path of the CA on this node that has signed the certificate; `None` if none of the
/// node's CAs has.
fn find_issuer(certificate: &Certificate, node: &Inspection) -> Option<&'static str> {
    let issuer = certificate.issuer_key_id.as_ref()?;
    // Of the files that all control planes share, only those of the CAs hold certificates.
    for path in SHARED_KEYS {
        for ca in node.certificates(path) {
            if ca.key_id.as_ref() == Some(issuer) {
                return Some(path);
            }
        }
    }
    None
}

/// Whether the `.key` file next to the certificate at `path` holds a private key that does not
/// belong to the certificate. False if there is no readable key.
fn mismatches_its_key(path: &str, certificate: &Certificate, node: &Inspection) -> bool {
    let Some(stem) = path.strip_suffix(".crt") else {
        return false;
    };
    let Some(key_file) = node.files.get(&format!("{stem}.key")) else {
        return false;
    };

    match &key_file.content {
        // Of a private key, only the fingerprint of its public key is recorded.
        FileContent::PrivateKey(Some(public_key)) => *public_key != certificate.public_key,
        _ => false,
    }
}

/// Formats a certificate's lifetime, in whole days if it is two days or more. The tolerance is
/// added first, so that a year minus a few seconds is still 365 days.
fn describe_lifetime(lifetime: Duration) -> String {
    const SECONDS_PER_DAY: u64 = 24 * 3600;

    let days = (lifetime + LIFETIME_TOLERANCE).as_secs() / SECONDS_PER_DAY;
    if days >= 2 {
        format!("{days} days")
    } else {
        human_duration(lifetime)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_host_of_an_endpoint_is_found_with_and_without_a_port() {
        for (endpoint, host) in [
            ("api.test:6443", "api.test"),
            ("api.test", "api.test"),
            ("[fd00::1]:6443", "fd00::1"),
            ("fd00::1", "fd00::1"),
        ] {
            assert_eq!(host_of(endpoint), host);
        }
    }
}
