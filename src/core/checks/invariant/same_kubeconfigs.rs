//! The kubeconfigs of a control plane that has joined lead to the same servers, as the same users, as those of the first one.
//!
//! Reason: a component that uses another node's API server fails with that node.

use super::comparison::{
    ControlPlanePair, advertised_address, describe_set_difference, short_path,
};
use super::same_certificates::{compare_certificates, compare_subjects};
use super::{AfterJoin, InspectedJoin, InvariantInfo, JoinCheck, NoVerdict, Policy};
use joinder_model::event::inspection::{CLUSTER_CA, FileContent, Kubeconfig};
use joinder_model::event::{Inspection, parse_address};

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "a joined control-plane node has kubeconfigs like the first one's",
    evidence: "the server, the CA, the certificate and the names of all other settings in each `/etc/kubernetes/*.conf`",
    tolerance: "[what may differ](#what-may-differ)",
    inconclusive_if: "the files or kubeadm's configuration could not be read",
    advice: "compare the kubeconfigs in /etc/kubernetes on both nodes",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy::OF_COMPARISON;

const ADMIN_CONF: &str = "/etc/kubernetes/admin.conf";
const KUBELET_CONF: &str = "/etc/kubernetes/kubelet.conf";
const SCHEDULER_CONF: &str = "/etc/kubernetes/scheduler.conf";

pub(super) type SameKubeconfigs = AfterJoin<Kubeconfigs>;

pub(super) struct Kubeconfigs;

impl JoinCheck for Kubeconfigs {
    /// Compares each kubeconfig of the joined control plane with the same file on the first one:
    /// its settings, its server and its client certificate.
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, NoVerdict> {
        let nodes = join.pair_with_first_control_plane()?;

        let mut flaws = Vec::new();
        for path in nodes.files_written_on_both() {
            let Some(kubeconfigs) = KubeconfigPair::find(path, nodes) else {
                continue;
            };
            for difference in kubeconfigs.describe_differences(join)? {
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

/// The kubeconfigs that the first and the joined control plane have at the same path.
struct KubeconfigPair<'a> {
    path: &'a str,
    first: &'a Kubeconfig,
    joined: &'a Kubeconfig,
    nodes: ControlPlanePair<'a>,
}

impl<'a> KubeconfigPair<'a> {
    fn find(path: &'a str, nodes: ControlPlanePair<'a>) -> Option<Self> {
        Some(Self {
            path,
            first: find_kubeconfig(nodes.first, path)?,
            joined: find_kubeconfig(nodes.joined, path)?,
            nodes,
        })
    }

    /// Describes what is wrong with the joined node's kubeconfig: its settings, its CA, its server and its client
    /// certificate.
    fn describe_differences(&self, join: &InspectedJoin<'_>) -> Result<Vec<String>, NoVerdict> {
        let mut differences =
            describe_set_difference(&self.joined.other_settings, &self.first.other_settings);

        if !self.joined_trusts_cluster_ca() {
            differences.push("does not trust the cluster's CA".into());
        }

        let server = &self.joined.server;
        let expected = self.expected_server();
        if *server != expected && !self.is_other_server_allowed()? {
            differences.push(format!("leads to {server}, not to {expected}"));
        }

        differences.extend(self.compare_client_certificates(join)?);
        Ok(differences)
    }

    fn joined_trusts_cluster_ca(&self) -> bool {
        let cluster_cas = self.nodes.joined.certificates(CLUSTER_CA);
        cluster_cas
            .iter()
            .any(|ca| self.joined.authorities.contains(&ca.public_key))
    }

    /// Returns the server that the joined node's kubeconfig should name. `admin.conf` keeps the cluster's endpoint.
    /// In the other files, the joined node's address replaces the first node's.
    fn expected_server(&self) -> String {
        if self.path == ADMIN_CONF {
            self.first.server.clone()
        } else {
            self.nodes.with_joined_addresses(&self.first.server)
        }
    }

    /// Whether the joined node's kubeconfig has a good reason to name another server than the one that follows from
    /// the first control plane's kubeconfig.
    fn is_other_server_allowed(&self) -> Result<bool, NoVerdict> {
        // Versions of kubeadm differ in which server they give to the components.
        if self.path != ADMIN_CONF && self.nodes.has_version_skew() {
            return Ok(true);
        }

        // The other reasons only apply to a file that leads to the cluster's endpoint, such as a load balancer.
        if !self.first_uses_cluster_endpoint() {
            return Ok(false);
        }

        // Depending on its version, `kubeadm join` gives the kubelet the cluster's endpoint or the local API server.
        let cluster_endpoint = &self.first.server;
        let is_endpoint_or_local =
            self.joined.server == *cluster_endpoint || self.joined_uses_local_server();
        if self.path == KUBELET_CONF && is_endpoint_or_local {
            return Ok(true);
        }

        // If the endpoint was changed after `init`, only the joined node has the new one.
        let has_endpoint_changed = self
            .nodes
            .has_cluster_setting_changed("controlPlaneEndpoint")?;
        Ok(has_endpoint_changed)
    }

    /// Whether the first node's kubeconfig names the cluster's endpoint, which is the server in its `admin.conf`.
    fn first_uses_cluster_endpoint(&self) -> bool {
        let admin = find_kubeconfig(self.nodes.first, ADMIN_CONF);
        admin.is_some_and(|admin| admin.server == self.first.server)
    }

    /// Whether the joined node's kubeconfig names that node's own API server. The scheduler's kubeconfig shows the
    /// whole URL of that server, including the port.
    fn joined_uses_local_server(&self) -> bool {
        let Some(scheduler) = find_kubeconfig(self.nodes.joined, SCHEDULER_CONF) else {
            return false;
        };
        let server = &self.joined.server;
        parse_address(server) == Some(advertised_address(self.nodes.joined))
            && *server == scheduler.server
    }

    /// Describes how the client certificate in the joined node's kubeconfig differs from the first node's.
    fn compare_client_certificates(
        &self,
        join: &InspectedJoin<'_>,
    ) -> Result<Vec<String>, NoVerdict> {
        let Some(first_cert) = &self.first.client else {
            return Ok(Vec::new());
        };
        let Some(joined_cert) = &self.joined.client else {
            return Ok(vec!["has no client certificate".into()]);
        };

        if self.path == KUBELET_CONF {
            // kubeadm signs the first kubelet's certificate, and the controller manager signs the later ones.
            // So only the subjects must be alike.
            Ok(compare_subjects(first_cert, joined_cert, self.nodes))
        } else {
            compare_certificates(first_cert, joined_cert, join)
        }
    }
}
