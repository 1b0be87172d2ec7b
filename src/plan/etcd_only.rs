//! Settings that apply only to etcd alone, or only to a cluster with Kubernetes.

use crate::workflow::{ClusterSpec, Findings, Path, Timeouts};

/// Reports settings for Kubernetes in a cluster of only etcd, and the reverse: they would be ignored.
pub(super) fn ignored_settings(spec: &ClusterSpec, findings: &mut Findings<'_>) {
    let cluster = Path::default().key("cluster");
    let (parent, settings, what, help) = if spec.etcd.members.is_some() {
        let settings = vec![
            ("kubernetes", spec.kubernetes.is_some()),
            ("controlPlanes", spec.control_planes.is_some()),
            ("workers", spec.workers > 0),
            ("loadBalancer", spec.load_balancer.is_some()),
            ("versions", !spec.versions.is_empty()),
            ("kubeadm", spec.kubeadm.is_some()),
            ("timeouts", spec.timeouts != Timeouts::default()),
        ];
        (
            cluster,
            settings,
            "this needs Kubernetes, but `members` makes the cluster etcd alone",
            "remove this or `members`",
        )
    } else {
        let settings = vec![
            ("nodes", spec.etcd.nodes.is_some()),
            ("env", !spec.etcd.env.0.is_empty()),
        ];
        (
            cluster.key("etcd"),
            settings,
            "this is for etcd alone",
            "remove it, or set `members` and no `kubernetes`",
        )
    };
    for (key, _) in settings.into_iter().filter(|(_, is_set)| *is_set) {
        findings.wrong_with(&parent.key(key), what, help);
    }
}
