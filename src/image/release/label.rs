//! Resolves the labels of Kubernetes' releases. A label such as `ci/latest-1.36` is a small text file with a version.

use std::io::{self, Read};
use std::path::Path;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::task::block_in_place;
use tokio_util::sync::CancellationToken;

use super::error::ReleaseError;
use super::http;
use super::server_layout::{Location, label_location, mirror_hint};
use crate::image::error::ImageError;
use crate::image::version::{MinorVersion, Version};
use crate::sys::input;
use crate::sys::wait::{Attempt, WaitOptions, wait};

const MAX_VERSION_FILE_BYTES: u64 = 1_024;
/// How much of an invalid label an error shows.
const EXCERPT_CHARS: usize = 80;
/// A server that answers at all does so within this time.
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(15);
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// The result of resolving a label without the network.
enum LocalResolution {
    Resolved(Version),
    NeedsDownload { url: String },
}

/// Returns the version that a label stands for, such as `v1.36.3` for `release/stable-1.36`.
///
/// This blocks the thread while the label's file is downloaded, which needs a tokio runtime. A label that contains
/// its version (`release/v1.36.3`, `v1.36.3`) needs no download.
pub(crate) fn resolve_release_label(label: &str) -> Result<String, ReleaseError> {
    let version = match resolve_locally(label)? {
        LocalResolution::Resolved(version) => version,
        LocalResolution::NeedsDownload { url } => {
            block_in_place(|| Handle::current().block_on(download_label(label, &url)))?
        }
    };
    Ok(version.tagged())
}

/// Returns the version that a label such as `release/stable-1.36` stands for.
pub(super) async fn resolve_label(label: &str) -> Result<Version, ReleaseError> {
    match resolve_locally(label)? {
        LocalResolution::Resolved(version) => Ok(version),
        LocalResolution::NeedsDownload { url } => download_label(label, &url).await,
    }
}

/// Asks the release server for the newest release of a minor version.
///
/// The label `stable-MINOR` only exists once that minor version has been released. If it cannot be resolved, the
/// newest pre-release (`latest-MINOR`) is returned instead.
pub(crate) async fn newest_release(minor: MinorVersion) -> Result<Version, ImageError> {
    let stable_label = format!("release/stable-{minor}");
    let latest_label = format!("release/latest-{minor}");
    let version = match resolve_label(&stable_label).await {
        Ok(version) => version,
        Err(stable_error) => match resolve_label(&latest_label).await {
            Ok(prerelease) => prerelease,
            Err(_) => return Err(ImageError::release(&stable_label, stable_error)),
        },
    };

    if version.minor_version() != minor {
        let error = ReleaseError::LabelOfOtherMinor {
            version: version.tagged(),
        };
        return Err(ImageError::release(&format!("the label of {minor}"), error));
    }
    Ok(version)
}

/// Finds the version of Kubernetes that a label stands for, or else the URL from which that version must be downloaded.
///
/// A label is `CHANNEL/NAME`, where the channel is `ci` or `release`. If the name is a version, as in `release/v1.36.3`
/// or just `v1.36.3`, that is the result. Any other name, as in `release/stable-1.36`, is a file that contains the
/// version. It is on the release server, or in a local folder that mirrors that server.
fn resolve_locally(label: &str) -> Result<LocalResolution, ReleaseError> {
    let (channel, name) = label.split_once('/').unwrap_or(("", label));
    let is_known_channel = matches!(channel, "ci" | "release");
    let is_channel_omitted = channel.is_empty();

    if (is_known_channel || is_channel_omitted)
        && let Some(version) = Version::try_parse(name)
    {
        return Ok(LocalResolution::Resolved(version));
    }

    let escapes_channel_folder = name.split('/').any(|part| part == "..");
    if !is_known_channel || name.is_empty() || escapes_channel_folder {
        return Err(ReleaseError::NotALabel(label.to_owned()));
    }

    match label_location(channel, name) {
        Location::Url(url) => Ok(LocalResolution::NeedsDownload { url }),
        Location::Local(path) => read_label(label, &path).map(LocalResolution::Resolved),
    }
}

fn read_label(label: &str, path: &Path) -> Result<Version, ReleaseError> {
    let text = read_version_file(path).map_err(|source| ReleaseError::UnreadableLabel {
        label: label.to_owned(),
        path: path.to_owned(),
        source,
    })?;
    parse_label_text(label, &text)
}

async fn download_label(label: &str, url: &str) -> Result<Version, ReleaseError> {
    let text = download_version_file(&format!("label {label}"), url).await?;
    parse_label_text(label, &text)
}

fn parse_label_text(label: &str, text: &str) -> Result<Version, ReleaseError> {
    let text = text.trim();
    Version::try_parse(text).ok_or_else(|| ReleaseError::LabelWithoutVersion {
        label: label.to_owned(),
        excerpt: text.chars().take(EXCERPT_CHARS).collect(),
    })
}

pub(super) fn read_version_file(path: &Path) -> io::Result<String> {
    let file = input::open(path)?;
    io::read_to_string(file.take(MAX_VERSION_FILE_BYTES))
}

/// Downloads a small text file with a version, and tries again after transient errors until the timeout. `description`
/// names the file in errors.
pub(super) async fn download_version_file(
    description: &str,
    url: &str,
) -> Result<String, ReleaseError> {
    let wait_options = WaitOptions {
        limit: DOWNLOAD_TIMEOUT,
        interval: RETRY_INTERVAL,
        stop: CancellationToken::new(),
    };

    let result = wait(description, &wait_options, || try_download(url)).await;
    result.map_err(|source| ReleaseError::TextDownload {
        source,
        hint: mirror_hint(url),
    })
}

async fn try_download(url: &str) -> Attempt<String> {
    match http::get_text(url).await {
        Ok(text) => Attempt::Done(text),
        Err(error) if error.is_transient() => Attempt::NotYet(error.to_string()),
        Err(error) => Attempt::Never(error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_stands_for_itself() {
        for (label, expected) in [
            ("v1.36.3", "v1.36.3"),
            ("1.36.3", "v1.36.3"),
            ("release/v1.36.0", "v1.36.0"),
            ("ci/v1.37.0-a.1+b", "v1.37.0-a.1+b"),
        ] {
            let version = resolve_release_label(label).expect(label);
            assert_eq!(version, expected, "{label}");
        }
    }

    #[test]
    fn a_text_without_a_channel_and_a_name_is_no_label() {
        for label in [
            "",
            "latest",
            "stable",
            "beta/x",
            "ci/",
            "ci/../x",
            "./dir",
            "https://x/y",
        ] {
            let error = resolve_release_label(label).expect_err(label).to_string();
            assert!(error.contains("is not a label"), "{label}");
        }
    }
}
