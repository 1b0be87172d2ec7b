//! The kubeconfigs of a control plane that has joined lead to the same servers, as the same users, as those of the first one.

use super::comparison::{ControlPlanePair, describe_set_difference, short_path};
use super::same_certificates::{compare_certificates, compare_subjects};
use super::{AfterJoin, InspectedJoin, InvariantInfo, JoinCheck, NoVerdict};
use crate::event::inspection::{CLUSTER_CA, FileContent, Kubeconfig};
use crate::event::{Inspection, parse_address};

pub(super) const INFO: InvariantInfo = InvariantInfo {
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
const SCHEDULER_CONF: &str = "/etc/kubernetes/scheduler.conf";

pub(super) type SameKubeconfigs = AfterJoin<Kubeconfigs>;

pub(super) struct Kubeconfigs;

impl JoinCheck for Kubeconfigs {
    /// Compares each kubeconfig of the joined control plane with the same file on the first one:
    /// its settings, its server and its user.
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, NoVerdict> {
        let nodes = join.pair_with_first_control_plane()?;

        let mut flaws = Vec::new();
        for path in nodes.files_written_on_both() {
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
                flaws.push(format!("{} {difference}", short_path(path)));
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

/// Describes the settings that only one of two kubeconfigs has, apart from server and user, and
/// reports if the joined node's kubeconfig does not trust the cluster's CA.
fn compare_settings(
    first: &Kubeconfig,
    joined: &Kubeconfig,
    nodes: ControlPlanePair<'_>,
) -> Vec<String> {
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

/// Checks the server in one kubeconfig of the joined control plane against the same file on the
/// first. Returns a description if the server is wrong, and `Ok(None)` if it is acceptable.
///
/// `admin.conf` must keep the cluster's endpoint. In the other files, the joined node's address
/// must replace the first node's.
fn compare_servers(
    path: &str,
    first: &Kubeconfig,
    joined: &Kubeconfig,
    nodes: ControlPlanePair<'_>,
) -> Result<Option<String>, NoVerdict> {
    let expected = if path == ADMIN_CONF {
        first.server.clone()
    } else {
        nodes.with_joined_addresses(&first.server)
    };
    if joined.server == expected || is_other_server_allowed(path, first, joined, nodes)? {
        return Ok(None);
    }

    Ok(Some(format!(
        "leads to {}, not to {expected}",
        joined.server
    )))
}

/// Whether there is a good reason why the kubeconfig at `path` on the joined control plane names
/// another server than the one on the first control plane suggests.
fn is_other_server_allowed(
    path: &str,
    first: &Kubeconfig,
    joined: &Kubeconfig,
    nodes: ControlPlanePair<'_>,
) -> Result<bool, NoVerdict> {
    // Versions of kubeadm differ in which server they give to the components.
    if path != ADMIN_CONF && nodes.has_version_skew() {
        return Ok(true);
    }

    // The other reasons only concern files that name the cluster's endpoint, as `admin.conf` does.
    let cluster_endpoint = match find_kubeconfig(nodes.first, ADMIN_CONF) {
        Some(admin) if admin.server == first.server => &admin.server,
        _ => return Ok(false),
    };

    // In some versions, `init` leaves the kubelet with the cluster's endpoint, and `join` gives the kubelet the local
    // API server. The scheduler's kubeconfig shows the URL of that server, including the port.
    let scheduler = find_kubeconfig(nodes.joined, SCHEDULER_CONF);
    let is_local_server = parse_address(&joined.server) == Some(nodes.joined.address)
        && scheduler.is_some_and(|scheduler| scheduler.server == joined.server);
    if path == KUBELET_CONF && (joined.server == *cluster_endpoint || is_local_server) {
        return Ok(true);
    }

    let has_endpoint_changed = nodes.has_cluster_setting_changed("controlPlaneEndpoint")?;
    Ok(has_endpoint_changed)
}

/// Describes how the client certificate in a kubeconfig of the joined control plane differs from
/// the one in the same file on the first. Returns nothing if the first has no client certificate.
fn compare_users(
    path: &str,
    first: &Kubeconfig,
    joined: &Kubeconfig,
    join: &InspectedJoin<'_>,
) -> Result<Vec<String>, NoVerdict> {
    match (&first.client, &joined.client) {
        (None, _) => Ok(Vec::new()),
        (Some(_), None) => Ok(vec!["has no client certificate".into()]),
        // The first kubelet has its certificate from kubeadm, and later kubelets have theirs from the
        // controller manager. So only the subjects must be alike.
        (Some(first), Some(joined)) if path == KUBELET_CONF => Ok(compare_subjects(
            first,
            joined,
            join.pair_with_first_control_plane()?,
        )),
        (Some(first), Some(joined)) => compare_certificates(first, joined, join),
    }
}
