//! Refuses the kubeadm settings that Cluster API cannot pass on, while the workflow is planned.

use semver::Version;

use super::kubeadm_settings::{IDENTITY_FIELDS, UnsupportedSetting, translate};
use crate::step::kubernetes_minor;
use joinder_cluster::kubeadm::config::ClusterSettings;
use joinder_cluster::kubeadm::overrides::KubeadmOverrides;
use joinder_cluster::kubeadm::shared_documents::SharedDocuments;
use joinder_cluster::{Secrets, Topology};
use joinder_model::workflow::{Findings, KeyPath};

/// The first with kubeadm's API v1beta4. Later ones have the same documents, so it stands in until the image is known.
const OLDEST_KUBERNETES: &str = "v1.31.0";

/// `step` is the path of the `capi` step, and `cluster_api` its version unless that is a build from source.
pub(super) fn check_kubeadm_settings(
    topology: &Topology,
    cluster_api: Option<&Version>,
    step: &KeyPath,
    findings: &mut Findings<'_>,
) {
    for entry in SharedDocuments::unshared_entries(topology) {
        findings.report_with_help(
            step,
            format!(
                "Cluster API gives all joining nodes the same JoinConfiguration, but {} would get its own",
                entry.nodes
            ),
            "give it to all of them, in `cluster.kubeadm`",
        );
    }

    for node in &topology.nodes {
        if let Some(version) = &node.version
            && kubernetes_minor(version) < kubernetes_minor(OLDEST_KUBERNETES)
        {
            let node = node.numbered();
            findings.report(
                step,
                format!("`capi` needs Kubernetes 1.31 or newer, but {node} has {version}"),
            );
        }
    }

    refuse_identity_in_workflow(topology, step, findings);

    let result = translate(
        &planned_settings(topology),
        &topology.spec.nodes,
        cluster_api,
    );
    for problem in result.err().unwrap_or_default() {
        // Other checks have reported the documents that cannot be read.
        if !matches!(problem, UnsupportedSetting::Documents(_)) {
            findings.report(step, problem.to_string());
        }
    }
}

/// A workflow's own documents are written for the test, so what they set must not be dropped.
fn refuse_identity_in_workflow(topology: &Topology, step: &KeyPath, findings: &mut Findings<'_>) {
    let cluster = KeyPath::default().key("cluster");
    let mut owners = vec![cluster.clone()];
    owners.extend((0..topology.spec.nodes.len()).map(|index| cluster.key("nodes").index(index)));

    for owner in owners {
        for document in findings.parse_embedded_yaml(&owner.key("kubeadm")) {
            for field in IDENTITY_FIELDS {
                if document.get(field).is_some() {
                    findings.report(
                        step,
                        format!("Cluster API sets `{field}` itself; remove it"),
                    );
                }
            }
        }
    }
}

/// The cluster's settings, as far as they are known before it exists.
pub(super) fn planned_settings(topology: &Topology) -> ClusterSettings {
    let documents = topology.spec.kubeadm.as_deref();
    ClusterSettings {
        kubernetes: OLDEST_KUBERNETES.to_owned(),
        etcd_tag: None,
        from_workflow: topology.kubeadm_settings.clone(),
        name: topology.name.clone(),
        endpoint: String::new(),
        network: topology.network,
        secrets: Secrets::default(),
        external_etcd: None,
        timeout_factor: 1,
        kubeadm_overrides: KubeadmOverrides::from_documents(documents).unwrap_or_default(),
    }
}
