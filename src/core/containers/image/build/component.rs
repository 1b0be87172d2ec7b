//! The programs that are compiled for images: their Go modules, packages and linker flags.

use crate::image::name::last_path_part;
use crate::image::version::Version;

/// The linker's flags that leave out symbols and debug information.
pub(crate) const STRIP_SYMBOLS: &str = "-s -w";
/// Not every source of etcd has `etcdutl`.
pub(super) const ETCD_PROGRAMS: [&str; 3] = ["etcd", "etcdctl", "etcdutl"];

/// A component that is built from Go modules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Component {
    /// `kubeadm`, `kubelet`, `kubectl` and the control plane's programs.
    Kubernetes,
    /// `etcd`, `etcdctl`, `etcdutl`.
    Etcd,
    CoreDns,
    Crictl,
    /// `containerd`, its shim for runc, and `ctr`.
    Containerd,
}

impl Component {
    /// Its name in paths and messages.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Kubernetes => "kubernetes",
            Self::Etcd => "etcd",
            Self::CoreDns => "coredns",
            Self::Crictl => "crictl",
            Self::Containerd => "containerd",
        }
    }

    /// Returns the first of the component's Go modules. A version of the component is available if this module has
    /// it.
    pub(super) fn main_module(self) -> &'static str {
        self.modules()[0]
    }

    /// The Go modules that have to be downloaded to compile this component. If there are several, they are released
    /// together and have the same version.
    pub(super) fn modules(self) -> &'static [&'static str] {
        match self {
            Self::Kubernetes => &["k8s.io/kubernetes"],
            Self::Etcd => &[
                "go.etcd.io/etcd/server/v3",
                "go.etcd.io/etcd/etcdctl/v3",
                "go.etcd.io/etcd/etcdutl/v3",
            ],
            Self::CoreDns => &["github.com/coredns/coredns"],
            Self::Crictl => &["sigs.k8s.io/cri-tools"],
            Self::Containerd => &["github.com/containerd/containerd/v2"],
        }
    }

    /// The Go packages that `go build` is given for this component. Each one becomes one program.
    pub(super) fn packages(self) -> &'static [&'static str] {
        match self {
            Self::Kubernetes => &[
                "k8s.io/kubernetes/cmd/kube-apiserver",
                "k8s.io/kubernetes/cmd/kube-controller-manager",
                "k8s.io/kubernetes/cmd/kube-proxy",
                "k8s.io/kubernetes/cmd/kube-scheduler",
                "k8s.io/kubernetes/cmd/kubeadm",
                "k8s.io/kubernetes/cmd/kubectl",
                "k8s.io/kubernetes/cmd/kubelet",
            ],
            Self::Etcd => &[
                "go.etcd.io/etcd/etcdctl/v3",
                "go.etcd.io/etcd/etcdutl/v3",
                "go.etcd.io/etcd/server/v3",
            ],
            // Its own main package, in whose place `coredns.rs` writes one with fewer plugins.
            Self::CoreDns => self.modules(),
            Self::Crictl => &["sigs.k8s.io/cri-tools/cmd/crictl"],
            Self::Containerd => &[
                "github.com/containerd/containerd/v2/cmd/containerd",
                "github.com/containerd/containerd/v2/cmd/containerd-shim-runc-v2",
                "github.com/containerd/containerd/v2/cmd/ctr",
            ],
        }
    }

    /// The names of its binaries, in the order of [`Self::packages`].
    pub(super) fn binaries(self) -> impl Iterator<Item = &'static str> {
        self.packages().iter().copied().map(binary_name)
    }

    /// Returns the Go linker's flags for this component. They strip the symbols, and set the version that the
    /// programs report.
    ///
    /// `date` becomes the build date. It is the release date of the module rather than today's, so that builds are
    /// reproducible.
    pub(super) fn linker_flags(self, version: &Version, date: &str) -> String {
        let mut flags = vec![STRIP_SYMBOLS.to_owned()];
        let tagged = version.tagged();
        match self {
            Self::Kubernetes => flags.extend(kubernetes_version_flags(version, date)),
            Self::Crictl => flags.push(format!(
                "-X sigs.k8s.io/cri-tools/pkg/version.Version={tagged}"
            )),
            Self::Containerd => flags.push(format!(
                "-X github.com/containerd/containerd/v2/version.Version={tagged}"
            )),
            Self::Etcd | Self::CoreDns => {}
        }
        flags.join(" ")
    }
}

/// Returns the name of the program that is built from a Go package: the last part of the package's path, ignoring a
/// `/v3` suffix. The exception is etcd's package `server`, whose program is called `etcd`.
fn binary_name(package: &str) -> &str {
    match last_path_part(package.trim_end_matches("/v3")) {
        "server" => "etcd",
        name => name,
    }
}

/// The linker's flags that set the variables from which Kubernetes' programs report their version, as its own build
/// scripts do.
fn kubernetes_version_flags(version: &Version, date: &str) -> Vec<String> {
    let release_series = version.minor_version();
    let variables = [
        ("gitVersion", version.tagged()),
        ("gitMajor", release_series.major.to_string()),
        ("gitMinor", release_series.minor.to_string()),
        ("gitTreeState", "clean".to_owned()),
        // The sources are downloaded as a Go module, without Git's data, so the commit is not known.
        ("gitCommit", "unknown".to_owned()),
        ("buildDate", date.to_owned()),
    ];

    let mut flags = Vec::new();
    for package in [
        "k8s.io/component-base/version",
        "k8s.io/client-go/pkg/version",
    ] {
        for (name, value) in &variables {
            flags.push(format!("-X {package}.{name}={value}"));
        }
    }
    flags
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kubernetes_is_linked_with_its_version_and_date() {
        let version = Version::try_parse("v1.36.3").unwrap();

        let flags = Component::Kubernetes.linker_flags(&version, "2026-07-22T18:07:38Z");

        for part in [
            "component-base/version.gitVersion=v1.36.3",
            "client-go/pkg/version.gitMinor=36",
            "buildDate=2026-07-22T18:07:38Z",
        ] {
            assert!(flags.contains(part), "{flags}");
        }
    }
}
