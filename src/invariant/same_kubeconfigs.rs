//! The kubeconfigs of a control plane that has joined lead to the same servers, as the same users, as those of the first one.

use super::comparison::{Comparison, describe_set_difference, file_name};
use super::same_certificates::{compare_certificates, compare_subjects};
use super::{AfterJoin, InspectedJoin, InvariantInfo, JoinCheck, Unjudged};
use crate::event::Inspection;
use crate::event::inspection::{CLUSTER_CA, FileContent, Kubeconfig};

pub(super) const INFO: InvariantInfo = InvariantInfo {
    title: "same-kubeconfigs",
    requirement: "a joined control plane has kubeconfigs like the first one's",
    evidence: "the server, the CA, the certificate and the names of all other settings in each `/etc/kubernetes/*.conf`",
    tolerance: "names, addresses, and what the configuration asks for; a kubelet may use its own API server instead of the cluster's endpoint",
    inconclusive_if: "the files or kubeadm's configuration could not be read",
    origin: "a component that uses another node's API server fails with that node",
    needs_inspection: true,
    ..InvariantInfo::DEFAULTS
};

const ADMIN_CONF: &str = "/etc/kubernetes/admin.conf";
const KUBELET_CONF: &str = "/etc/kubernetes/kubelet.conf";

pub(super) type SameKubeconfigs = AfterJoin<Kubeconfigs>;

pub(super) struct Kubeconfigs;

impl JoinCheck for Kubeconfigs {
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, Unjudged> {
        let nodes = join.comparison()?;

        let mut flaws = Vec::new();
        for path in nodes.paths_on_both() {
            let first = find_kubeconfig(nodes.first, path);
            let joined = find_kubeconfig(nodes.joined, path);
            let (Some(first), Some(joined)) = (first, joined) else {
                continue;
            };

            let mut differences = compare_settings(first, joined, nodes);
            if let Some(difference) = compare_servers(path, first, joined, nodes)? {
                differences.push(difference);
            }
            differences.extend(compare_users(path, first, joined, join)?);

            for difference in differences {
                flaws.push(format!("{} {difference}", file_name(path)));
            }
        }
        Ok(flaws)
    }
}

fn find_kubeconfig<'a>(node: &'a Inspection, path: &str) -> Option<&'a Kubeconfig> {
    match &node.files.get(path)?.content {
        FileContent::Kubeconfig(kubeconfig) => Some(kubeconfig),
        _ => None,
    }
}

fn compare_settings(first: &Kubeconfig, joined: &Kubeconfig, nodes: Comparison<'_>) -> Vec<String> {
    let mut flaws = describe_set_difference(&joined.other_settings, &first.other_settings);

    let cluster_cas = nodes.joined.certificates(CLUSTER_CA);
    if !cluster_cas
        .iter()
        .any(|ca| joined.authorities.contains(&ca.public_key))
    {
        flaws.push("does not trust the cluster's CA".into());
    }
    flaws
}

/// Without a load balancer, the first control plane's address is also the cluster's endpoint. The file says which of the two is meant.
fn compare_servers(
    path: &str,
    first: &Kubeconfig,
    joined: &Kubeconfig,
    nodes: Comparison<'_>,
) -> Result<Option<String>, Unjudged> {
    let expected = if path == ADMIN_CONF {
        first.server.clone()
    } else {
        nodes.with_joined_addresses(&first.server)
    };
    if joined.server == expected || (path != ADMIN_CONF && nodes.has_version_skew()) {
        return Ok(None);
    }

    let first_uses_endpoint =
        find_kubeconfig(nodes.first, ADMIN_CONF).is_some_and(|admin| admin.server == first.server);
    if first_uses_endpoint {
        // In some versions `init` leaves the kubelet with the endpoint, and `join` does not.
        let local_server = format!("https://{}:6443", nodes.joined.address);
        let uses_endpoint_or_local = joined.server == first.server || joined.server == local_server;
        if (path == KUBELET_CONF && uses_endpoint_or_local)
            || nodes.has_changed("controlPlaneEndpoint")?
        {
            return Ok(None);
        }
    }

    Ok(Some(format!(
        "leads to {}, not to {expected}",
        joined.server
    )))
}

fn compare_users(
    path: &str,
    first: &Kubeconfig,
    joined: &Kubeconfig,
    join: &InspectedJoin<'_>,
) -> Result<Vec<String>, Unjudged> {
    match (&first.client, &joined.client) {
        (None, _) => Ok(Vec::new()),
        (Some(_), None) => Ok(vec!["has no client certificate".into()]),
        // the first kubelet has its certificate from kubeadm, and later ones from the controller manager
        (Some(first), Some(joined)) if path == KUBELET_CONF => {
            Ok(compare_subjects(first, joined, join.comparison()?))
        }
        (Some(first), Some(joined)) => compare_certificates(first, joined, join),
    }
}
