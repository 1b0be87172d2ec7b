//! A control plane that has joined has the cluster's CAs and keys, and certificates like those of the first one.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::Value;

use super::comparison::{Comparison, describe_difference, describe_set_difference, file_name};
use super::{AfterJoin, InspectedJoin, InvariantInfo, JoinCheck, Unjudged};
use crate::event::inspection::{Certificate, FileContent, SHARED_KEYS};
use crate::event::{Inspection, NotCollected};
use crate::sys::clock::human_duration;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    title: "same-certificates",
    requirement: "a joined control plane has the cluster's CAs and keys, and certificates like the first one's",
    evidence: "each certificate's subject, names, usages, issuer, key and lifetime; the fingerprints of the CAs and of the service account key",
    tolerance: "names, addresses, and what the configuration asks for; 15 min of lifetime; new CAs that another control plane has too",
    inconclusive_if: "the files or kubeadm's configuration could not be read",
    origin: "`join` downloads the shared keys, and signs the other certificates itself",
    needs_inspection: true,
    ..InvariantInfo::DEFAULTS
};

/// kubeadm counts a certificate's lifetime from its own start, and writes the file a little later.
const LIFETIME_TOLERANCE: Duration = Duration::from_mins(15);

pub(super) type SameCertificates = AfterJoin<Certificates>;

pub(super) struct Certificates;

impl JoinCheck for Certificates {
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, Unjudged> {
        let nodes = join.comparison()?;
        let mut flaws = find_foreign_keys(join, nodes)?;

        for path in nodes
            .paths_on_both()
            .filter(|path| !SHARED_KEYS.contains(path))
        {
            let first = nodes.first.certificates(path).first();
            let joined = nodes.joined.certificates(path).first();
            let (Some(first), Some(joined)) = (first, joined) else {
                continue;
            };

            let mut differences = compare_certificates(first, joined, join)?;
            differences.extend(compare_names(path, first, joined, nodes)?);
            if mismatches_its_key(path, joined, nodes.joined) {
                differences.push("does not belong to its key".to_owned());
            }

            for difference in differences {
                flaws.push(format!("{} {difference}", file_name(path)));
            }
        }
        Ok(flaws)
    }
}

/// Shared keys that are neither those of `init` nor, after they were replaced, those of another control plane.
fn find_foreign_keys(
    join: &InspectedJoin<'_>,
    nodes: Comparison<'_>,
) -> Result<Vec<String>, Unjudged> {
    let mut flaws = Vec::new();
    for path in SHARED_KEYS {
        // `same-files` reports a file that is missing.
        let (Some(first), Some(joined)) =
            (nodes.first.files.get(path), nodes.joined.files.get(path))
        else {
            continue;
        };
        let keys = joined.content.public_keys();
        if keys == first.content.public_keys() {
            continue;
        }

        let neighbours = &join.probes()?.neighbours;
        if neighbours.values().all(Result::is_err) {
            let reason = format!("no other control plane could say whether {path} was replaced");
            return Err(NotCollected(reason).into());
        }

        let was_replaced = neighbours
            .values()
            .flatten()
            .any(|neighbour| neighbour.shared_keys.get(path) == Some(&keys));
        if !was_replaced {
            flaws.push(format!(
                "{} has another key than on the other control planes",
                file_name(path)
            ));
        }
    }
    Ok(flaws)
}

/// How a certificate differs from the first control plane's, apart from the names that it is valid for.
pub(super) fn compare_certificates(
    first: &Certificate,
    joined: &Certificate,
    join: &InspectedJoin<'_>,
) -> Result<Vec<String>, Unjudged> {
    let nodes = join.comparison()?;
    let mut flaws = compare_subjects(first, joined, nodes);

    if !(joined.not_before..=joined.not_after).contains(&join.inspected_at.wall) {
        flaws.push(format!(
            "is only valid from {} to {}",
            joined.not_before, joined.not_after
        ));
    }

    if let Some(ca) = find_issuer(first, nodes.first)
        && find_issuer(joined, nodes.joined) != Some(ca)
    {
        flaws.push(format!("is not signed by {}", file_name(ca)));
    }

    if first.key_type != joined.key_type && !nodes.has_changed("encryptionAlgorithm")? {
        flaws.push(describe_difference(
            "has a key that",
            Some(&joined.key_type),
            Some(&first.key_type),
        ));
    }

    if first.lifetime.abs_diff(joined.lifetime) > LIFETIME_TOLERANCE
        && !nodes.has_changed("certificateValidityPeriod")?
    {
        flaws.push(format!(
            "expires after {}, but after {} on the first control plane",
            describe_lifetime(joined.lifetime),
            describe_lifetime(first.lifetime)
        ));
    }

    if !nodes.has_version_skew() {
        for difference in describe_set_difference(&joined.usages, &first.usages) {
            flaws.push(format!("{difference} among its usages"));
        }
    }
    Ok(flaws)
}

/// How the user and the groups of a certificate differ from the first control plane's.
pub(super) fn compare_subjects(
    first: &Certificate,
    joined: &Certificate,
    nodes: Comparison<'_>,
) -> Vec<String> {
    let mut flaws = Vec::new();

    // The first node may be named like one of kubeadm's fixed users, whose name then stays the same.
    let is_fixed_user =
        joined.common_name == first.common_name && first.common_name.starts_with("kube");
    let expected = nodes.with_joined_identity(&first.common_name);
    if joined.common_name != expected && !is_fixed_user {
        flaws.push(format!(
            "is for {:?}, not for {expected:?}",
            joined.common_name
        ));
    }

    // Newer versions of kubeadm put fewer groups into their certificates.
    if !nodes.has_version_skew() {
        for difference in describe_set_difference(&joined.organizations, &first.organizations) {
            flaws.push(format!("{difference} among its groups"));
        }
    }
    flaws
}

/// How the host names and addresses in a certificate differ from those that the first control plane's and the configuration suggest.
fn compare_names(
    path: &str,
    first: &Certificate,
    joined: &Certificate,
    nodes: Comparison<'_>,
) -> Result<Vec<String>, Unjudged> {
    if nodes.has_changed("networking")? {
        return Ok(Vec::new());
    }
    let configured_at_init = configured_names(path, nodes.first.kubeadm_inputs.cluster.as_ref()?);
    let configured_at_join = configured_names(path, nodes.joined.kubeadm_inputs.cluster.as_ref()?);

    let mut expected: BTreeSet<String> = first
        .alt_names
        .iter()
        .map(|name| nodes.with_joined_identity(name))
        .collect();

    // A name that was removed from the configuration may be missing.
    for name in configured_at_init.difference(&configured_at_join) {
        if !joined.alt_names.contains(name) {
            expected.remove(name);
        }
    }

    // kubeadm leaves out a configured name that is not valid.
    for name in configured_at_join {
        if first.alt_names.contains(&name) || joined.alt_names.contains(&name) {
            expected.insert(name);
        }
    }

    let differences = describe_set_difference(&joined.alt_names, &expected);
    Ok(differences
        .into_iter()
        .map(|difference| format!("{difference} among its names"))
        .collect())
}

/// The names that the `ClusterConfiguration` adds to the certificate at this path.
fn configured_names(path: &str, cluster: &Value) -> BTreeSet<String> {
    match file_name(path) {
        "apiserver.crt" => {
            let mut names = lowercase_items(&cluster["apiServer"]["certSANs"]);
            if let Some(endpoint) = cluster["controlPlaneEndpoint"].as_str() {
                names.insert(host_of(endpoint).to_lowercase());
            }
            names
        }
        "etcd/server.crt" => lowercase_items(&cluster["etcd"]["local"]["serverCertSANs"]),
        "etcd/peer.crt" => lowercase_items(&cluster["etcd"]["local"]["peerCertSANs"]),
        _ => BTreeSet::new(),
    }
}

fn lowercase_items(list: &Value) -> BTreeSet<String> {
    let items = list.as_array().into_iter().flatten();
    items
        .filter_map(Value::as_str)
        .map(str::to_lowercase)
        .collect()
}

/// An endpoint without its port, and without the brackets of an IPv6 address.
fn host_of(endpoint: &str) -> &str {
    let host = endpoint.rsplit_once(':').map_or(endpoint, |(host, _)| host);
    host.trim_matches(['[', ']'])
}

/// The file on the node with the CA that has signed a certificate.
fn find_issuer(certificate: &Certificate, node: &Inspection) -> Option<&'static str> {
    let issuer = certificate.issuer_key_id.as_ref()?;
    SHARED_KEYS.into_iter().find(|path| {
        node.certificates(path)
            .iter()
            .any(|ca| ca.key_id.as_ref() == Some(issuer))
    })
}

/// Whether the private key next to a certificate is for another public key.
fn mismatches_its_key(path: &str, certificate: &Certificate, node: &Inspection) -> bool {
    let Some(stem) = path.strip_suffix(".crt") else {
        return false;
    };

    match node
        .files
        .get(&format!("{stem}.key"))
        .map(|file| &file.content)
    {
        Some(FileContent::PrivateKey(Some(public_key))) => *public_key != certificate.public_key,
        _ => false,
    }
}

/// In whole days from two days on, so that a year minus a few seconds is 365 days.
fn describe_lifetime(lifetime: Duration) -> String {
    const SECONDS_PER_DAY: u64 = 24 * 3600;

    match (lifetime + LIFETIME_TOLERANCE).as_secs() / SECONDS_PER_DAY {
        0 | 1 => human_duration(lifetime),
        days => format!("{days} days"),
    }
}
