//! Settings that apply only to etcd alone, or only to a cluster with Kubernetes.

use joinder_model::workflow::{ClusterSpec, Findings, KeyPath, Timeouts};

/// Reports settings for Kubernetes in a cluster of only etcd, and the reverse: they would be ignored.
pub(super) fn check_ignored_settings(spec: &ClusterSpec, findings: &mut Findings<'_>) {
    let path = KeyPath::default().key("cluster");
    if spec.is_etcd_only() {
        check_has_no_kubernetes_settings(spec, &path, findings);
    } else {
        check_has_no_etcd_only_settings(spec, &path.key("etcd"), findings);
    }
}

/// Reports each setting for Kubernetes in a cluster that consists of etcd alone, where it would be ignored.
fn check_has_no_kubernetes_settings(
    spec: &ClusterSpec,
    path: &KeyPath,
    findings: &mut Findings<'_>,
) {
    let settings = [
        ("kubernetes", spec.kubernetes.is_some()),
        ("controlPlanes", spec.control_planes.is_some()),
        ("workers", spec.workers > 0),
        ("loadBalancer", spec.load_balancer.is_some()),
        ("endpoint", spec.endpoint.is_some()),
        ("ports", spec.ports.is_some()),
        ("secondInterface", spec.second_interface.is_some()),
        ("nodes", !spec.nodes.is_empty()),
        ("versions", !spec.versions.is_empty()),
        ("kubeadm", spec.kubeadm.is_some()),
        ("timeouts", spec.timeouts != Timeouts::default()),
        ("fast", spec.fast),
        ("disks", spec.disks),
    ];

    for (key, is_set) in settings {
        if is_set {
            findings.report_with_help(
                &path.key(key),
                "this needs Kubernetes, but `members` makes the cluster etcd alone",
                "remove this or `members`",
            );
        }
    }
}

/// Reports each setting that only applies to a cluster of etcd alone, in a cluster with Kubernetes, where it would be
/// ignored.
fn check_has_no_etcd_only_settings(
    spec: &ClusterSpec,
    path: &KeyPath,
    findings: &mut Findings<'_>,
) {
    let settings = [
        ("nodes", spec.etcd.nodes.is_some()),
        ("env", !spec.etcd.env.is_empty()),
    ];

    for (key, is_set) in settings {
        if is_set {
            findings.report_with_help(
                &path.key(key),
                "this is for etcd alone",
                "remove it, or set `members` and no `kubernetes`",
            );
        }
    }
}
