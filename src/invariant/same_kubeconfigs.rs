//! The kubeconfigs of a control plane that has joined lead to the same servers, as the same users, as those of the first one.

use super::comparison::{Comparison, describe_set, file_name};
use super::same_certificates::{compare, compare_subjects};
use super::{About, AfterJoin, InspectedJoin, JoinCheck, Unjudged};
use crate::event::Inspection;
use crate::event::inspection::{CLUSTER_CA, Content, Kubeconfig};

pub(super) const ABOUT: About = About {
    title: "same-kubeconfigs",
    wanted: "a joined control plane has kubeconfigs like the first one's",
    evidence: "the server, the CA, the certificate and the names of all other settings in each `/etc/kubernetes/*.conf`",
    tolerance: "names, addresses, and what the configuration asks for; a kubelet may use its own API server instead of the cluster's endpoint",
    inconclusive: "the files or kubeadm's configuration could not be read",
    origin: "a component that uses another node's API server fails with that node",
    needs_inspection: true,
    ..About::USUAL
};

const ADMIN: &str = "/etc/kubernetes/admin.conf";
const KUBELET: &str = "/etc/kubernetes/kubelet.conf";

pub(super) type SameKubeconfigs = AfterJoin<Kubeconfigs>;

pub(super) struct Kubeconfigs;

impl JoinCheck for Kubeconfigs {
    fn flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, Unjudged> {
        let nodes = join.comparison()?;
        let mut flaws = Vec::new();
        for file in nodes.files_on_both() {
            let Some((first, joined)) =
                kubeconfig(nodes.first, file.path).zip(kubeconfig(nodes.joined, file.path))
            else {
                continue;
            };
            let mut of_file = compare_settings(first, joined, nodes);
            of_file.extend(compare_servers(file.path, first, joined, nodes)?);
            of_file.extend(compare_users(file.path, first, joined, join)?);
            flaws.extend(
                of_file
                    .into_iter()
                    .map(|flaw| format!("{} {flaw}", file_name(file.path))),
            );
        }
        Ok(flaws)
    }
}

fn kubeconfig<'a>(node: &'a Inspection, path: &str) -> Option<&'a Kubeconfig> {
    if let Content::Kubeconfig(kubeconfig) = &node.files.get(path)?.content {
        Some(kubeconfig)
    } else {
        None
    }
}

fn compare_settings(first: &Kubeconfig, joined: &Kubeconfig, nodes: Comparison<'_>) -> Vec<String> {
    let mut flaws = describe_set(&joined.other_settings, &first.other_settings);
    if !nodes
        .joined
        .certificates(CLUSTER_CA)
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
    let own_server = format!("https://{}:6443", nodes.joined.address);
    let uses_endpoint =
        kubeconfig(nodes.first, ADMIN).is_some_and(|admin| admin.server == first.server);
    let expected = if path == ADMIN {
        first.server.clone()
    } else {
        nodes.with_own_addresses(&first.server)
    };

    let is_right = joined.server == expected
        // in some versions `init` leaves the kubelet with the endpoint, and `join` does not
        || path == KUBELET && uses_endpoint && [&first.server, &own_server].contains(&&joined.server)
        || path != ADMIN && nodes.has_version_skew()
        || uses_endpoint && nodes.has_changed("controlPlaneEndpoint")?;
    Ok((!is_right).then(|| format!("leads to {}, not to {expected}", joined.server)))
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
        (Some(first), Some(joined)) if path == KUBELET => {
            Ok(compare_subjects(first, joined, join.comparison()?))
        }
        (Some(first), Some(joined)) => compare(first, joined, join),
    }
}
