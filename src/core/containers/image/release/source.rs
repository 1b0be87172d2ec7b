//! What a user asks for: which files of a release, and from where.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use thiserror::Error;

use super::http::without_credentials;
use super::server_layout::{path_on_known_server, starts_with_channel};
use crate::image::host::binaries::KUBERNETES_BINARIES;
use crate::image::host::files::has_extension;
use crate::image::version::{Version, VersionRequest};

pub(super) const NODE_BINARIES: [&str; 3] = ["kubeadm", "kubelet", "kubectl"];
pub(super) const IMAGE_ARCHIVES: [&str; 4] = [
    "kube-apiserver.tar",
    "kube-controller-manager.tar",
    "kube-scheduler.tar",
    "kube-proxy.tar",
];
pub(super) const VERSION_FILE: &str = "version";

const IMAGE_PREFIX: &str = "image:";

/// Paths of files by name.
pub(crate) type FilePaths = BTreeMap<String, PathBuf>;

pub(crate) fn is_image_archive(name: &str) -> bool {
    has_extension(name, "tar")
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestedFiles {
    /// Binaries, images and the version.
    All,
    Kubeadm,
    Kubelet,
    /// kubeadm, kubelet, kubectl.
    Binaries,
    /// Also the programs that run in the images.
    NodeAndPodBinaries,
    /// The archives of the four images.
    Images,
    /// As `Images`, but from a local folder any `*.tar`.
    AnyImages,
}

impl RequestedFiles {
    /// The names of the programs and image archives on a release server. The version file is not among them.
    pub(super) fn file_names(self) -> Vec<&'static str> {
        match self {
            Self::All => [&NODE_BINARIES[..], &IMAGE_ARCHIVES].concat(),
            Self::Kubeadm => vec!["kubeadm"],
            Self::Kubelet => vec!["kubelet"],
            // kubeadm, kubelet and kubectl.
            Self::Binaries => NODE_BINARIES.to_vec(),
            // Those three, and also kube-proxy and the programs of the control plane.
            Self::NodeAndPodBinaries => KUBERNETES_BINARIES.required.to_vec(),
            // A server's folder cannot be listed, so even `AnyImages` only gets the archives with the usual names.
            Self::Images | Self::AnyImages => IMAGE_ARCHIVES.to_vec(),
        }
    }

    pub(super) fn includes_version(self) -> bool {
        self == Self::All
    }
}

/// The source of Kubernetes' files, with kinder's syntax.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReleaseSource {
    /// A label or a version in the release layout: `release/stable-1.36`, `ci/v1.38.0-alpha.0+ab`.
    Label(String),
    /// A folder of an HTTP server, flat.
    Url(String),
    /// A folder or file of this machine.
    Local(PathBuf),
    /// A node image in the engine. kinder does not support this.
    Image(String),
}

impl ReleaseSource {
    /// The source for a version: the official release or, if the version has a commit after a `+`, Kubernetes' CI
    /// build.
    pub(crate) fn for_version(version: &Version) -> Self {
        let version = version.tagged();
        let channel = if version.contains('+') {
            "ci"
        } else {
            "release"
        };
        Self::Label(format!("{channel}/{version}"))
    }

    /// Decides by its form what kind of source a text names. A text that looks like a version is never taken for a
    /// folder.
    fn classify(text: &str) -> Self {
        if let Some(name) = text.strip_prefix(IMAGE_PREFIX) {
            return Self::Image(name.to_owned());
        }
        if let Some(path) = text.strip_prefix("file://") {
            return Self::Local(path.into());
        }
        // A path on the release server, such as `release/stable-1.36` or `ci/latest`.
        if starts_with_channel(text) {
            return Self::Label(text.to_owned());
        }
        if text.starts_with("http://") || text.starts_with("https://") {
            return Self::from_url(text);
        }
        match VersionRequest::parse(text) {
            Ok(VersionRequest::Exact(version)) => Self::for_version(&version),
            // For kinder, `v1.37` is the name of a directory.
            Ok(VersionRequest::Minor(minor)) if !Path::new(text).exists() => {
                Self::Label(format!("release/stable-{minor}"))
            }
            _ => Self::Local(text.into()),
        }
    }

    /// Classifies a URL as a source. A URL on an official release server or on the mirror becomes the equivalent
    /// label. Any other URL is taken as a plain folder on a server.
    fn from_url(url: &str) -> Self {
        let url = url.trim_end_matches('/');
        match path_on_known_server(url) {
            Some(label) => Self::Label(label),
            None => Self::Url(url.to_owned()),
        }
    }
}

/// Why a text is not a [`ReleaseSource`].
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum ParseSourceError {
    #[error("name a version, a label, a URL, a directory or a file")]
    Empty,
    #[error("add the name of an image after image:")]
    MissingImageName,
}

impl FromStr for ReleaseSource {
    type Err = ParseSourceError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.trim().is_empty() {
            return Err(ParseSourceError::Empty);
        }
        if text == IMAGE_PREFIX {
            return Err(ParseSourceError::MissingImageName);
        }

        Ok(Self::classify(text))
    }
}

impl fmt::Display for ReleaseSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Label(label) => f.write_str(label),
            Self::Url(url) => f.write_str(&without_credentials(url)),
            Self::Local(path) => path.display().fmt(f),
            Self::Image(name) => write!(f, "{IMAGE_PREFIX}{name}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_means_what_it_means_to_kinder() {
        for (text, expected) in [
            ("v1.37.2", ReleaseSource::Label("release/v1.37.2".into())),
            ("1.37.2", ReleaseSource::Label("release/v1.37.2".into())),
            (
                "v1.38.0-alpha.0+ab",
                ReleaseSource::Label("ci/v1.38.0-alpha.0+ab".into()),
            ),
            (
                "release/stable-1.36",
                ReleaseSource::Label("release/stable-1.36".into()),
            ),
            ("ci/latest", ReleaseSource::Label("ci/latest".into())),
            (
                "http://m:8080/k8s/",
                ReleaseSource::Url("http://m:8080/k8s".into()),
            ),
            ("file:///srv/ci/x", ReleaseSource::Local("/srv/ci/x".into())),
            (
                "./bin/kubeadm",
                ReleaseSource::Local("./bin/kubeadm".into()),
            ),
            // No directory has this name.
            ("v1.37", ReleaseSource::Label("release/stable-1.37".into())),
            (
                "image:joinder/node:x",
                ReleaseSource::Image("joinder/node:x".into()),
            ),
        ] {
            assert_eq!(text.parse(), Ok(expected), "{text}");
        }

        for text in ["", " ", "image:"] {
            assert!(text.parse::<ReleaseSource>().is_err(), "{text:?}");
        }
    }
}
