//! The files of `images/`, embedded in the program.

use std::path::Path;

use crate::image::default_versions;
use crate::image::error::{ImageError, PathContext};
use joinder_system::packed;
use joinder_system::packed::Packed;

/// A file that is copied unchanged to every node image.
pub(super) struct NodeFile {
    pub(super) path: &'static str,
    pub(super) mode: u32,
    pub(super) text: &'static str,
}

pub(super) const NODE_FILES: &[NodeFile] = &[
    NodeFile {
        path: "usr/local/bin/entrypoint",
        mode: 0o755,
        text: include_str!("../../../../../images/node/entrypoint"),
    },
    NodeFile {
        path: "etc/systemd/system/containerd.service",
        mode: 0o644,
        text: include_str!("../../../../../images/node/containerd.service"),
    },
    NodeFile {
        path: "etc/systemd/system/kubelet.service",
        mode: 0o644,
        text: include_str!("../../../../../images/node/kubelet.service"),
    },
    NodeFile {
        path: "etc/systemd/system/kubelet.service.d/10-kubeadm.conf",
        mode: 0o644,
        text: include_str!("../../../../../images/node/10-kubeadm.conf"),
    },
    NodeFile {
        path: "etc/systemd/journald.conf.d/10-joinder.conf",
        mode: 0o644,
        text: include_str!("../../../../../images/node/journald.conf"),
    },
    NodeFile {
        path: "etc/sysctl.d/10-joinder.conf",
        mode: 0o644,
        text: include_str!("../../../../../images/node/sysctl.conf"),
    },
    NodeFile {
        path: "etc/systemd/system/kubelet.service.d/20-kind.conf",
        mode: 0o644,
        text: include_str!("../../../../../images/node/kind/kubelet.conf"),
    },
    NodeFile {
        path: "etc/systemd/system/pod-network.service",
        mode: 0o644,
        text: include_str!("../../../../../images/node/kind/pod-network.service"),
    },
    NodeFile {
        path: "kind/bin/before-kubelet",
        mode: 0o755,
        text: include_str!("../../../../../images/node/kind/before-kubelet"),
    },
    NodeFile {
        path: "kind/bin/pod-network",
        mode: 0o755,
        text: include_str!("../../../../../images/node/kind/pod-network"),
    },
    NodeFile {
        path: "kind/manifests/default-cni.yaml",
        mode: 0o644,
        text: include_str!("../../../../../images/node/kind/default-cni.yaml"),
    },
    NodeFile {
        path: "etc/crictl.yaml",
        mode: 0o644,
        text: include_str!("../../../../../images/node/crictl.yaml"),
    },
];

/// `@PAUSE@` is replaced with the name of the sandbox image.
pub(super) const CONTAINERD_CONFIG: &str =
    include_str!("../../../../../images/node/containerd.toml");
/// The source of the pause image's program: file names and contents.
pub(super) const PAUSE_SOURCES: [(&str, &str); 2] = [
    ("go.mod", include_str!("../../../../../images/pause/go.mod")),
    (
        "main.go",
        include_str!("../../../../../images/pause/main.go"),
    ),
];
pub(super) const GO_MOD_TEMPLATE: &str = include_str!("../../../../../images/go.mod.in");

/// The `go.mod` and `go.sum` with which a default version is built.
struct PinnedModule {
    component: &'static str,
    version: &'static str,
    go_mod: Packed,
    go_sum: Packed,
}

const PINNED_MODULES: &[PinnedModule] = &[
    PinnedModule {
        component: "kubernetes",
        version: default_versions::KUBERNETES,
        go_mod: packed!("kubernetes/go.mod"),
        go_sum: packed!("kubernetes/go.sum"),
    },
    PinnedModule {
        component: "etcd",
        version: default_versions::ETCD,
        go_mod: packed!("etcd/go.mod"),
        go_sum: packed!("etcd/go.sum"),
    },
    PinnedModule {
        component: "coredns",
        version: default_versions::COREDNS,
        go_mod: packed!("coredns/go.mod"),
        go_sum: packed!("coredns/go.sum"),
    },
    PinnedModule {
        component: "crictl",
        version: default_versions::CRICTL,
        go_mod: packed!("crictl/go.mod"),
        go_sum: packed!("crictl/go.sum"),
    },
    PinnedModule {
        component: "containerd",
        version: default_versions::CONTAINERD,
        go_mod: packed!("containerd/go.mod"),
        go_sum: packed!("containerd/go.sum"),
    },
];

pub(super) struct ModuleFiles {
    pub(super) go_mod: String,
    pub(super) go_sum: String,
}

/// Returns the `go.mod` and `go.sum` that are embedded in joinder for this version of a component, and that make its
/// builds reproducible. Returns `None` if no files are embedded, which is the case for all but the default versions.
pub(super) fn pinned_module(
    component: &str,
    version: &str,
) -> Result<Option<ModuleFiles>, ImageError> {
    // etcd's default is written without the `v` of its Go module.
    let number = version.trim_start_matches('v');
    let module = PINNED_MODULES.iter().find(|module| {
        module.component == component && module.version.trim_start_matches('v') == number
    });
    let Some(module) = module else {
        return Ok(None);
    };

    Ok(Some(ModuleFiles {
        go_mod: unpack(module.go_mod, "go.mod")?,
        go_sum: unpack(module.go_sum, "go.sum")?,
    }))
}

fn unpack(file: Packed, name: &str) -> Result<String, ImageError> {
    file.text()
        .path_context("unpack from joinder", Path::new(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node_file(path: &str) -> &'static NodeFile {
        NODE_FILES
            .iter()
            .find(|file| file.path == path)
            .expect(path)
    }

    fn path_condition(unit: &str) -> &str {
        unit.lines()
            .find_map(|line| line.strip_prefix("ConditionPathExists="))
            .expect("a condition")
    }

    #[test]
    fn a_packed_file_is_the_one_in_the_repository() {
        let text = packed!("etcd/go.sum").text().expect("whole");
        assert!(
            text == include_str!("../../../../../images/etcd/3.6.16/go.sum"),
            "{text}"
        );
    }

    #[test]
    fn half_a_packed_file_is_an_error() {
        let Packed(bytes) = packed!("etcd/go.sum");
        assert!(Packed(&bytes[..bytes.len() / 2]).text().is_err());
    }

    #[test]
    fn the_files_for_kind_do_nothing_in_nodes_that_joinder_creates() {
        let marker = path_condition(include_str!(
            "../../../../../images/node/joinder-network.service"
        ));

        let script = node_file("kind/bin/before-kubelet");
        assert_eq!(script.mode, 0o755);
        assert!(
            script
                .text
                .contains(&format!("[ ! -e {marker} ] || exit 0")),
            "{}",
            script.text
        );

        let unit = node_file("etc/systemd/system/pod-network.service").text;
        assert_eq!(path_condition(unit).strip_prefix('!'), Some(marker));
        assert!(unit.contains("ExecStart=/kind/bin/pod-network"), "{unit}");
        assert_eq!(node_file("kind/bin/pod-network").mode, 0o755);

        // kind reads this manifest, and checks the kubelet's unit
        let manifest = node_file("kind/manifests/default-cni.yaml").text;
        assert!(manifest.contains("resources: [nodes]"));
        let drop_in = node_file("etc/systemd/system/kubelet.service.d/20-kind.conf").text;
        assert!(drop_in.contains("ExecStartPre=/kind/bin/before-kubelet"));
    }
}
