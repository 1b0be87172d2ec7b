//! What a node image has besides the files of `images/`: enabled and masked systemd units, programs, the entry point.

/// Increased when `node_image.rs`, `pod_images.rs` or `image_store.rs` changes what is built.
const RECIPE_VERSION: &str = "1";

/// The folder with links to the units that start with a node.
pub(super) const WANTED_UNITS_DIR: &str = "multi-user.target.wants";
pub(super) const ENABLED_UNITS: &[&str] = &[
    "/etc/systemd/system/kubelet.service",
    "/etc/systemd/system/pod-network.service",
    "/etc/systemd/system/containerd.service",
];
/// Units that are useless in a container: logins, consoles, maintenance, the host's hardware.
pub(super) const MASKED_UNITS: &[&str] = &[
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
pub(super) const KUBERNETES_TOOLS: &[&str] = &["kubeadm", "kubelet", "kubectl"];
/// etcd's tools in the node itself, to list members without a pod.
pub(super) const ETCD_TOOLS: &[&str] = &["etcdctl", "etcdutl"];
pub(super) const ENTRYPOINT: [&str; 2] = ["/usr/local/bin/entrypoint", "/sbin/init"];
/// The signal that makes systemd shut down.
pub(super) const STOP_SIGNAL: &str = "SIGRTMIN+3";

/// Joins all constants of this file into one text. It goes into the digest of a node image's plan, so that a change to
/// any of them causes a new build.
pub(super) fn digest_input() -> String {
    let enabled_units: Vec<String> = ENABLED_UNITS
        .iter()
        .map(|unit| format!("{WANTED_UNITS_DIR}/{unit}"))
        .collect();

    let parts = [
        RECIPE_VERSION.to_owned(),
        STOP_SIGNAL.to_owned(),
        enabled_units.join(","),
        ENTRYPOINT.join(","),
        MASKED_UNITS.join(","),
        KUBERNETES_TOOLS.join(","),
        ETCD_TOOLS.join(","),
    ];
    parts.join(";")
}
