//! What a node image has besides the files of `images/`: enabled and masked systemd units, programs, the entry point.

/// Increased when `node.rs` changes what is built.
const RECIPE: &str = "1";

/// Systemd units that start with a node, by the target that wants them.
pub(crate) const ENABLED: &[(&str, &str)] = &[
    (
        "multi-user.target.wants",
        "/etc/systemd/system/kubelet.service",
    ),
    (
        "multi-user.target.wants",
        "/etc/systemd/system/pod-network.service",
    ),
    (
        "multi-user.target.wants",
        "/etc/systemd/system/containerd.service",
    ),
];
/// Units that are useless in a container: logins, consoles, maintenance, the host's hardware.
pub(crate) const MASKED: &[&str] = &[
    "systemd-logind.service",
    "getty@.service",
    "getty-static.service",
    "console-getty.service",
    "apt-daily.timer",
    "apt-daily-upgrade.timer",
    "dpkg-db-backup.timer",
    "fstrim.timer",
    "systemd-firstboot.service",
    "systemd-hibernate-clear.service",
    "systemd-binfmt.service",
    "systemd-pstore.service",
    "systemd-modules-load.service",
    "systemd-random-seed.service",
    "systemd-udevd.service",
    "systemd-tpm2-setup.service",
    "systemd-tpm2-setup-early.service",
    "systemd-update-utmp.service",
    "proc-sys-fs-binfmt_misc.automount",
    "dev-hugepages.mount",
    "sys-kernel-debug.mount",
    "sys-kernel-tracing.mount",
    "sys-fs-fuse-connections.mount",
    "sys-kernel-config.mount",
    "tmp.mount",
    // they look for changes since the last boot, which an image does not have
    "ldconfig.service",
    "systemd-journal-catalog-update.service",
    "systemd-update-done.service",
];
/// Kubernetes binaries in the node itself.
pub(crate) const NODE_BINARIES: &[&str] = &["kubeadm", "kubelet", "kubectl"];
/// etcd's tools in the node itself, to list members without a pod.
pub(crate) const ETCD_BINARIES: &[&str] = &["etcdctl", "etcdutl"];
pub(crate) const ENTRYPOINT: [&str; 2] = ["/usr/local/bin/entrypoint", "/sbin/init"];
/// The signal that makes systemd shut down.
pub(crate) const STOP_SIGNAL: &str = "SIGRTMIN+3";

/// Everything in this file that affects the image, for its digest.
pub(crate) fn inputs() -> String {
    let enabled: Vec<String> = ENABLED
        .iter()
        .map(|(target, unit)| format!("{target}/{unit}"))
        .collect();
    let lists = [&ENTRYPOINT, MASKED, NODE_BINARIES, ETCD_BINARIES].map(|list| list.join(","));
    [RECIPE, STOP_SIGNAL, &enabled.join(","), &lists.join(";")].join(";")
}
