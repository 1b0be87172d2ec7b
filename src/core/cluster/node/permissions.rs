//! The permissions of a node container: far fewer than `--privileged`, each with its reason.
//!
//! Nodes run without `--privileged`. `docs/reference/platforms.md` lists these rights for users. The reasons for the device rule
//! and the namespaces are in `src/core/containers/engine/docker/request.rs`.

use super::path;
use joinder_containers::engine::ContainerSpec;
use joinder_containers::engine::api::EngineHost;

/// Capabilities that not every engine grants by default.
pub const CAPABILITIES: &[&str] = &[
    // mount, unshare and remount: systemd, containerd and the entry point
    "SYS_ADMIN",
    // addresses, routes, nft rules of pods and kube-proxy
    "NET_ADMIN",
    // reading /dev/kmsg, without which the kubelet exits
    "SYSLOG",
    // runc joins a pod's namespaces through its first process, which root may not do without this if the process runs as another user
    "SYS_PTRACE",
    // in Docker's default set, but not in Podman's
    "AUDIT_WRITE",
    "MKNOD",
    "NET_RAW",
];

/// Gives a container the permissions and mounts that systemd, containerd and the kubelet need.
pub(super) fn configure_kubernetes_node(spec: &mut ContainerSpec, host: &EngineHost) {
    // no seccomp, AppArmor, SELinux or masked paths, because the node runs containers itself, remounts /sys, and writes to /proc/sys
    spec.unconfined = true;
    spec.capabilities = CAPABILITIES.iter().copied().map(str::to_owned).collect();

    // the kubelet watches the kernel's log for out-of-memory kills, and exits if it cannot
    spec.devices = vec!["/dev/kmsg".into()];
    spec.tmpfs = path::TMPFS_DIRS.map(str::to_owned).into();
    // containerd keeps its overlayfs layers in `/var`, and cannot stack them on the engine's overlayfs
    spec.volumes = vec!["/var".into()];

    // on these file systems, the kubelet looks in /dev/mapper for the device of its root folder, and exits if that is missing
    if ["btrfs", "xfs", "zfs"].contains(&host.filesystem.as_str()) {
        spec.binds.push("/dev/mapper:/dev/mapper".into());
    }

    // systemd's signal for a clean shutdown
    spec.stop_signal = Some("SIGRTMIN+3".into());
}

/// Sets the options that etcd alone needs: no permissions, a volume for its data, and a first process that stays while etcd restarts.
pub(super) fn configure_etcd_node(spec: &mut ContainerSpec) {
    spec.entrypoint = vec![
        joinder_agent::PROGRAM_PATH.into(),
        joinder_agent::SUBCOMMAND.into(),
        "--idle".into(),
    ];
    spec.volumes = vec![path::ETCD_DATA.into()];
    spec.stop_signal = Some("SIGTERM".into());
}

#[cfg(test)]
mod tests {
    use super::*;

    fn binds_on(filesystem: &str) -> Vec<String> {
        let host = EngineHost {
            filesystem: filesystem.into(),
            ..EngineHost::default()
        };
        let mut spec = ContainerSpec::default();
        configure_kubernetes_node(&mut spec, &host);
        spec.binds
    }

    #[test]
    fn the_kubelet_finds_the_device_of_its_root() {
        assert!(binds_on("extfs").is_empty());
        assert_eq!(binds_on("xfs"), ["/dev/mapper:/dev/mapper"]);
    }
}
