//! The files of `images/`, embedded in the program.

use std::path::Path;

use crate::image::error::{ImageError, OnPath};
use crate::sys::packed::{Packed, packed};

/// Files that are copied unchanged to every node image: path, mode, contents.
pub(crate) const NODE_FILES: &[(&str, u32, &str)] = &[
    (
        "usr/local/bin/entrypoint",
        0o755,
        include_str!("../../../images/node/entrypoint"),
    ),
    (
        "etc/systemd/system/containerd.service",
        0o644,
        include_str!("../../../images/node/containerd.service"),
    ),
    (
        "etc/systemd/system/kubelet.service",
        0o644,
        include_str!("../../../images/node/kubelet.service"),
    ),
    (
        "etc/systemd/system/kubelet.service.d/10-kubeadm.conf",
        0o644,
        include_str!("../../../images/node/10-kubeadm.conf"),
    ),
    (
        "etc/systemd/journald.conf.d/10-joinder.conf",
        0o644,
        include_str!("../../../images/node/journald.conf"),
    ),
    (
        "etc/sysctl.d/10-joinder.conf",
        0o644,
        include_str!("../../../images/node/sysctl.conf"),
    ),
    (
        "etc/systemd/system/kubelet.service.d/20-kind.conf",
        0o644,
        include_str!("../../../images/node/kind/kubelet.conf"),
    ),
    (
        "etc/systemd/system/pod-network.service",
        0o644,
        include_str!("../../../images/node/kind/pod-network.service"),
    ),
    (
        "kind/bin/before-kubelet",
        0o755,
        include_str!("../../../images/node/kind/before-kubelet"),
    ),
    (
        "kind/bin/pod-network",
        0o755,
        include_str!("../../../images/node/kind/pod-network"),
    ),
    (
        "kind/manifests/default-cni.yaml",
        0o644,
        include_str!("../../../images/node/kind/default-cni.yaml"),
    ),
    (
        "etc/crictl.yaml",
        0o644,
        include_str!("../../../images/node/crictl.yaml"),
    ),
];
/// containerd's configuration; `@PAUSE@` is replaced with the name of the sandbox image.
pub(crate) const CONTAINERD_CONFIG: &str = include_str!("../../../images/node/containerd.toml");
/// containerd's configuration while images are unpacked at build time.
pub(crate) const IMPORT: &str = include_str!("../../../images/node/import.toml");
/// The source of the pause image's program: file names and contents.
pub(crate) const PAUSE: [(&str, &str); 2] = [
    ("go.mod", include_str!("../../../images/pause/go.mod")),
    ("main.go", include_str!("../../../images/pause/main.go")),
];
/// The script that runs in a container of a node image while the engine builds a variant of it.
pub(crate) const VARIANT_SCRIPT: &str = include_str!("../../../images/variant");
/// Template for `go.mod` files.
pub(crate) const GO_MOD: &str = include_str!("../../../images/go.mod.in");

/// Pinned modules: component, version, `go.mod`, `go.sum`.
const PINNED: &[(&str, &str, Packed, Packed)] = &[
    (
        "kubernetes",
        "v1.36.3",
        packed!("images/kubernetes/v1.36.3/go.mod"),
        packed!("images/kubernetes/v1.36.3/go.sum"),
    ),
    (
        "etcd",
        "v3.6.16",
        packed!("images/etcd/3.6.16/go.mod"),
        packed!("images/etcd/3.6.16/go.sum"),
    ),
    (
        "coredns",
        "v1.14.2",
        packed!("images/coredns/v1.14.2/go.mod"),
        packed!("images/coredns/v1.14.2/go.sum"),
    ),
    (
        "crictl",
        "v1.37.0",
        packed!("images/crictl/v1.37.0/go.mod"),
        packed!("images/crictl/v1.37.0/go.sum"),
    ),
    (
        "containerd",
        "v2.3.7",
        packed!("images/containerd/v2.3.7/go.mod"),
        packed!("images/containerd/v2.3.7/go.sum"),
    ),
];

/// The pinned `go.mod` and `go.sum` of a component, if there are any for this version.
pub(crate) fn pinned(
    component: &str,
    version: &str,
) -> Result<Option<(String, String)>, ImageError> {
    let Some((.., go_mod, go_sum)) = PINNED
        .iter()
        .find(|(name, at, ..)| (*name, *at) == (component, version))
    else {
        return Ok(None);
    };
    let text =
        |file: &str, packed: &Packed| packed.text().on("unpack from joinder", Path::new(file));
    Ok(Some((text("go.mod", go_mod)?, text("go.sum", go_sum)?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_there_for_kind_leaves_joinders_own_nodes_alone() {
        let file = |wanted: &str| {
            NODE_FILES
                .iter()
                .find(|(path, ..)| *path == wanted)
                .map(|(_, mode, text)| (*mode, *text))
                .expect(wanted)
        };
        let condition = |unit: &'static str| {
            unit.lines()
                .find_map(|line| line.strip_prefix("ConditionPathExists="))
                .expect("a condition")
        };
        let ours = condition(include_str!("../../../images/node/joinder-network.service"));
        let (mode, script) = file("kind/bin/before-kubelet");
        assert!(
            mode == 0o755 && script.contains(&format!("[ ! -e {ours} ] || exit 0")),
            "{script}"
        );
        let (_, unit) = file("etc/systemd/system/pod-network.service");
        assert_eq!(condition(unit).strip_prefix('!'), Some(ours));
        assert!(
            file("kind/bin/pod-network").0 == 0o755
                && unit.contains("ExecStart=/kind/bin/pod-network"),
            "{unit}"
        );
        // kind reads this manifest, and checks the kubelet's unit
        assert!(
            file("kind/manifests/default-cni.yaml")
                .1
                .contains("resources: [nodes]")
        );
        assert!(
            file("etc/systemd/system/kubelet.service.d/20-kind.conf")
                .1
                .contains("ExecStartPre=/kind/bin/before-kubelet")
        );
    }
}
