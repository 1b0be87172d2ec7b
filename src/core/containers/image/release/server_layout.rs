//! Where the release servers keep their files. A mirror or a folder has the same layout, the one that kinder uses.
//!
//! The first folder of each path is its channel: `release` or `ci`.

use std::path::{Path, PathBuf};

use super::http;
use crate::image::host;
use crate::image::version::Version;
use joinder_system::env;

/// The variable with a mirror's URL or a folder that contains `release/LABEL.txt` and `ci/LABEL.txt`.
const MIRROR_VARIABLE: &str = "JOINDER_RELEASES";
const RELEASE_SERVER: &str = "https://dl.k8s.io";
/// The release server does not have the labels of CI builds.
const CI_SERVER: &str = "https://storage.googleapis.com/k8s-release-dev";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Location {
    Url(String),
    Local(PathBuf),
}

/// The location of the text file that holds the version for a label such as `stable-1.36`.
pub(super) fn label_location(channel: &str, label: &str) -> Location {
    let mirror = env::var(MIRROR_VARIABLE);
    file_location(channel, &format!("{label}.txt"), mirror.as_deref())
}

/// The location of a program or an image archive for this machine's architecture.
pub(super) fn artifact_location(channel: &str, version: &Version, name: &str) -> Location {
    let mirror = env::var(MIRROR_VARIABLE);
    let file = format!(
        "{}/bin/linux/{}/{name}",
        version.tagged(),
        host::host_arch()
    );
    file_location(channel, &file, mirror.as_deref())
}

/// Returns the location of a file in a channel (`release` or `ci`). The file is in the `mirror` if one is given,
/// which may be a URL or a local folder. Otherwise it is on the channel's official server.
fn file_location(channel: &str, file: &str, mirror: Option<&str>) -> Location {
    let official_server = if channel == "ci" {
        CI_SERVER
    } else {
        RELEASE_SERVER
    };
    let base = mirror.unwrap_or(official_server).trim_end_matches('/');
    let path = format!("{channel}/{file}");

    if let Some(folder) = base.strip_prefix("file://") {
        Location::Local(Path::new(folder).join(path))
    } else if base.contains("://") {
        Location::Url(format!("{base}/{path}"))
    } else {
        Location::Local(Path::new(base).join(path))
    }
}

/// Returns whether the release server, or its mirror, has the programs of a version. Only the kubelet is looked for.
/// On a server, its small checksum file is requested instead of the program.
pub(crate) async fn is_released(version: &Version) -> bool {
    match artifact_location("release", version, "kubelet") {
        Location::Url(url) => http::get_text(&format!("{url}.sha256")).await.is_ok(),
        Location::Local(path) => path.is_file(),
    }
}

pub(super) fn starts_with_channel(path: &str) -> bool {
    path.starts_with("release/") || path.starts_with("ci/")
}

/// If a URL points into a channel (`release` or `ci`) of the mirror or of an official server, returns its path there,
/// such as `release/v1.36.3`.
pub(super) fn path_on_known_server(url: &str) -> Option<String> {
    let mirror = env::var(MIRROR_VARIABLE);
    let servers = [mirror.as_deref(), Some(RELEASE_SERVER), Some(CI_SERVER)];

    for server in servers.into_iter().flatten() {
        let prefix = format!("{}/", server.trim_end_matches('/'));
        if let Some(path) = url.strip_prefix(&prefix)
            && starts_with_channel(path)
        {
            return Some(path.trim_end_matches('/').to_owned());
        }
    }
    None
}

/// The end of an error message about an unreachable server, which suggests a mirror. It is empty if the URL is not in a
/// channel (`release` or `ci`), because a mirror replaces only those.
pub(super) fn mirror_hint(url: &str) -> String {
    match path_from_channel(url) {
        Some(file) => format!(
            "; without that server, {MIRROR_VARIABLE} can name a mirror's URL or a directory that has {file}"
        ),
        None => String::new(),
    }
}

/// Returns the part of a URL that starts at its last `release` or `ci` folder, such as `ci/latest.txt`.
fn path_from_channel(url: &str) -> Option<&str> {
    let last_channel_start = ["/release/", "/ci/"]
        .into_iter()
        .filter_map(|channel| url.rfind(channel))
        .max()?;
    url[last_channel_start..].strip_prefix('/')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mirror_replaces_the_servers_of_both_channels() {
        for (channel, file, mirror, expected) in [
            (
                "ci",
                "latest-1.36.txt",
                None,
                "https://storage.googleapis.com/k8s-release-dev/ci/latest-1.36.txt",
            ),
            (
                "release",
                "stable.txt",
                None,
                "https://dl.k8s.io/release/stable.txt",
            ),
            (
                "ci",
                "latest.txt",
                Some("http://mirror:8080/k8s/"),
                "http://mirror:8080/k8s/ci/latest.txt",
            ),
        ] {
            assert_eq!(
                file_location(channel, file, mirror),
                Location::Url(expected.to_owned())
            );
        }

        for folder in ["/srv/labels", "file:///srv/labels"] {
            assert_eq!(
                file_location("release", "stable.txt", Some(folder)),
                Location::Local("/srv/labels/release/stable.txt".into())
            );
        }
    }

    #[test]
    fn urls_in_the_layout_are_recognized() {
        assert_eq!(
            path_from_channel("http://mirror/k8s/ci/latest.txt"),
            Some("ci/latest.txt")
        );
        assert_eq!(path_from_channel("http://server/mine/version"), None);

        let official = format!("{CI_SERVER}/ci/v1.38.0-alpha.0+ab/");
        assert_eq!(
            path_on_known_server(&official).as_deref(),
            Some("ci/v1.38.0-alpha.0+ab")
        );
        assert_eq!(
            path_on_known_server("http://mirror/k8s/ci/v1.38.0"),
            None,
            "the layout of another server is not known"
        );
    }
}
