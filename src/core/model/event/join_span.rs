//! How the time of a join is spent.

use joinder_system::string_enum;

string_enum! {
    /// A named part of a node's join.
    #[derive(PartialOrd, Ord)]
    SpanKind {
        /// The whole join: from kubeadm's start until the Node object is Ready.
        Join = "join",
        /// kubeadm's preflight checks.
        Preflight = "preflight",
        /// From kubeadm's start until it trusts the cluster-info.
        Discovery = "discovery",
        /// Certificates, kubeconfigs, manifests, the check of etcd's health, and the kubelet's start.
        Prepare = "prepare",
        /// From the first refused `MemberAdd` to the accepted one: another learner holds the slot, or a promotion was too recent.
        SlotWait = "slot-wait",
        /// From adding the member until it has started.
        EtcdStart = "etcd-start",
        /// From the promotion until the member serves and kubeadm continues: 7 s if etcd's publish timeout expires.
        EtcdPublish = "etcd-publish",
        /// From the member's start to its promotion: the learner catches up.
        Promotion = "promotion",
        /// The kubelet waits for its certificate while kube-apiserver restarts.
        ApiServerRestarts = "api-server-restarts",
        /// kubeadm waits for the kubelet's certificate and the Node object that it registers.
        KubeletCertificate = "kubelet-certificate",
        /// The Node object exists, but the kubelet pauses before it tries again to create its `CSINode`.
        CsiNodeBackoff = "csinode-backoff",
        /// From the Node object's creation until it is Ready, without the pause for the `CSINode`.
        WaitForNodeReady = "readiness-floor",
        /// The remaining time.
        Rest = "rest",
    }
}

impl SpanKind {
    /// Whether a limit on `other` includes the time of this part. One on the wait for Ready includes the pause for the `CSINode`.
    pub fn counts_as(self, other: Self) -> bool {
        self == other || (self == Self::CsiNodeBackoff && other == Self::WaitForNodeReady)
    }
}
