//! A control plane that has joined has the cluster's CAs and keys, and certificates like those of the first one.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::Value;

use super::comparison::{Comparison, describe_difference, describe_set, file_name};
use super::{About, AfterJoin, InspectedJoin, JoinCheck, Unjudged};
use crate::event::inspection::{Certificate, Content, SHARED_KEYS};
use crate::event::{Inspection, NotCollected};
use crate::sys::clock::human;

pub(super) const ABOUT: About = About {
    title: "same-certificates",
    wanted: "a joined control plane has the cluster's CAs and keys, and certificates like the first one's",
    evidence: "each certificate's subject, names, usages, issuer, key and lifetime; the fingerprints of the CAs and of the service account key",
    tolerance: "names, addresses, and what the configuration asks for; 15 min of lifetime; new CAs that another control plane has too",
    inconclusive: "the files or kubeadm's configuration could not be read",
    origin: "`join` downloads the shared keys, and signs the other certificates itself",
    needs_inspection: true,
    ..About::USUAL
};

/// kubeadm counts a certificate's lifetime from its own start, and writes the file a little later.
const LIFETIME_TOLERANCE: Duration = Duration::from_mins(15);

pub(super) type SameCertificates = AfterJoin<Certificates>;

pub(super) struct Certificates;

impl JoinCheck for Certificates {
    fn flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, Unjudged> {
        let nodes = join.comparison()?;
        let mut flaws = foreign_keys(join, nodes)?;
        for file in nodes
            .files_on_both()
            .filter(|file| !SHARED_KEYS.contains(&file.path))
        {
            let ([first, ..], [joined, ..]) = (
                nodes.first.certificates(file.path),
                nodes.joined.certificates(file.path),
            ) else {
                continue;
            };
            let mut of_file = compare(first, joined, join)?;
            of_file.extend(compare_names(file.path, first, joined, nodes)?);
            of_file.extend(
                lacks_its_key(file.path, joined, nodes.joined)
                    .then(|| "does not belong to its key".to_owned()),
            );
            flaws.extend(
                of_file
                    .into_iter()
                    .map(|flaw| format!("{} {flaw}", file_name(file.path))),
            );
        }
        Ok(flaws)
    }
}

/// Shared keys that are neither those of `init` nor, after they were replaced, those of another control plane.
fn foreign_keys(join: &InspectedJoin<'_>, nodes: Comparison<'_>) -> Result<Vec<String>, Unjudged> {
    let mut flaws = Vec::new();
    for path in SHARED_KEYS {
        let [first, joined] = [nodes.first, nodes.joined]
            .map(|node| node.files.get(path).map(|file| file.content.public_keys()));
        // `same-files` reports one that is missing
        let Some(joined) = joined.filter(|joined| first.is_some_and(|first| first != *joined))
        else {
            continue;
        };

        let neighbours = &join.probes()?.neighbours;
        if neighbours
            .values()
            .flatten()
            .any(|neighbour| neighbour.shared_keys.get(path) == Some(&joined))
        {
            continue;
        }
        if neighbours.values().all(Result::is_err) {
            return Err(Unjudged::NotCollected(NotCollected(format!(
                "no other control plane could say whether {path} was replaced"
            ))));
        }
        flaws.push(format!(
            "{} has another key than on the other control planes",
            file_name(path)
        ));
    }
    Ok(flaws)
}

/// How a certificate differs from the first control plane's, apart from the names that it is valid for.
pub(super) fn compare(
    first: &Certificate,
    joined: &Certificate,
    join: &InspectedJoin<'_>,
) -> Result<Vec<String>, Unjudged> {
    let nodes = join.comparison()?;
    let mut flaws = compare_subjects(first, joined, nodes);
    if !(joined.not_before..=joined.not_after).contains(&join.at.wall) {
        flaws.push(format!(
            "is only valid from {} to {}",
            joined.not_before, joined.not_after
        ));
    }
    if let Some(ca) =
        issuer(first, nodes.first).filter(|ca| issuer(joined, nodes.joined) != Some(ca))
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
            days(joined.lifetime),
            days(first.lifetime)
        ));
    }
    if !nodes.has_version_skew() {
        flaws.extend(
            describe_set(&joined.usages, &first.usages)
                .into_iter()
                .map(|how| format!("{how} among its usages")),
        );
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
    let expected = nodes.with_own_identity(&first.common_name);
    // a node may be called like a user of kubeadm's own
    if joined.common_name != expected
        && (joined.common_name != first.common_name || !first.common_name.starts_with("kube"))
    {
        flaws.push(format!(
            "is for {:?}, not for {expected:?}",
            joined.common_name
        ));
    }
    // kubeadm has taken groups away from its certificates over time
    if !nodes.has_version_skew() {
        flaws.extend(
            describe_set(&joined.organizations, &first.organizations)
                .into_iter()
                .map(|how| format!("{how} among its groups")),
        );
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
    let before = configured_names(path, nodes.first.inputs.cluster.as_ref()?);
    let now = configured_names(path, nodes.joined.inputs.cluster.as_ref()?);

    let mut expected: BTreeSet<String> = first
        .names
        .iter()
        .map(|name| nodes.with_own_identity(name))
        .collect();
    // what the configuration no longer lists may be gone, and kubeadm leaves out a new name that is not valid
    expected
        .retain(|name| joined.names.contains(name) || !before.contains(name) || now.contains(name));
    expected.extend(
        now.into_iter()
            .filter(|name| first.names.contains(name) || joined.names.contains(name)),
    );
    Ok(describe_set(&joined.names, &expected)
        .into_iter()
        .map(|how| format!("{how} among its names"))
        .collect())
}

/// The names that the `ClusterConfiguration` adds to the certificate at this path.
fn configured_names(path: &str, cluster: &Value) -> BTreeSet<String> {
    let (list, endpoint) = match file_name(path) {
        "apiserver.crt" => (
            &cluster["apiServer"]["certSANs"],
            cluster["controlPlaneEndpoint"].as_str(),
        ),
        "etcd/server.crt" => (&cluster["etcd"]["local"]["serverCertSANs"], None),
        "etcd/peer.crt" => (&cluster["etcd"]["local"]["peerCertSANs"], None),
        _ => return BTreeSet::new(),
    };
    let host = endpoint.map(|endpoint| {
        endpoint
            .rsplit_once(':')
            .map_or(endpoint, |(host, _)| host)
            .trim_matches(['[', ']'])
    });
    list.as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
        .chain(host)
        .map(str::to_lowercase)
        .collect()
}

/// The file on the node with the CA that has signed a certificate.
fn issuer(certificate: &Certificate, node: &Inspection) -> Option<&'static str> {
    let issuer = certificate.issuer_key_id.as_ref()?;
    SHARED_KEYS.into_iter().find(|path| {
        node.certificates(path)
            .iter()
            .any(|ca| ca.key_id.as_ref() == Some(issuer))
    })
}

fn lacks_its_key(path: &str, certificate: &Certificate, node: &Inspection) -> bool {
    let key = path
        .strip_suffix(".crt")
        .and_then(|stem| node.files.get(&format!("{stem}.key")));
    key.is_some_and(|key| matches!(&key.content, Content::PrivateKey(Some(public)) if *public != certificate.public_key))
}

fn days(lifetime: Duration) -> String {
    const HOURS_OF_A_DAY: u64 = 24;
    match (lifetime + LIFETIME_TOLERANCE).as_secs() / 3600 {
        hours if hours >= 2 * HOURS_OF_A_DAY => format!("{} days", hours / HOURS_OF_A_DAY),
        _ => human(lifetime),
    }
}
