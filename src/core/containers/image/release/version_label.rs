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
use joinder_system::input;
use joinder_system::wait::{Attempt, WaitOptions, wait};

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
pub fn resolve_release_label(label: &str) -> Result<String, ReleaseError> {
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

/// Asks the release server for the newest release of a minor version, or its newest pre-release if it has no release.
pub async fn newest_release(minor: MinorVersion) -> Result<Version, ImageError> {
    // The server has a label for each minor version, such as `stable-1.36`: a file that names the newest version.
    let version = resolve_stable_or_latest(minor).await?;
    if version.minor_version() != minor {
        let error = ReleaseError::LabelOfOtherMinor {
            version: version.tagged(),
        };
        return Err(ImageError::release(&format!("the label of {minor}"), error));
    }
    Ok(version)
}

/// Resolves the label `stable-MINOR`, which only exists once that minor version has been released. If that fails,
/// `latest-MINOR` is tried. If both fail, the error is about the first label.
async fn resolve_stable_or_latest(minor: MinorVersion) -> Result<Version, ImageError> {
    let stable_label = format!("release/stable-{minor}");
    let stable_error = match resolve_label(&stable_label).await {
        Ok(version) => return Ok(version),
        Err(error) => error,
    };

    resolve_label(&format!("release/latest-{minor}"))
        .await
        .map_err(|_latest_error| ImageError::release(&stable_label, stable_error))
}

/// Finds the version of Kubernetes that a label stands for, as far as that is possible without the network.
///
/// The label `release/v1.36.3` contains its version. The label `release/stable-1.36` names a file with the version.
/// That file is read if the mirror is a local folder; otherwise its URL is returned.
fn resolve_locally(label: &str) -> Result<LocalResolution, ReleaseError> {
    let parts = LabelParts::split(label);
    if let Some(version) = parts.version() {
        return Ok(LocalResolution::Resolved(version));
    }
    if !parts.is_valid_file_path() {
        return Err(ReleaseError::NotALabel(label.to_owned()));
    }

    match label_location(parts.channel, parts.name) {
        Location::Url(url) => Ok(LocalResolution::NeedsDownload { url }),
        Location::Local(path) => read_label(label, &path).map(LocalResolution::Resolved),
    }
}

/// A label `CHANNEL/NAME`, such as `release/stable-1.36`.
struct LabelParts<'a> {
    /// Empty if the label has no slash.
    channel: &'a str,
    name: &'a str,
}

impl<'a> LabelParts<'a> {
    fn split(label: &'a str) -> Self {
        let (channel, name) = label.split_once('/').unwrap_or(("", label));
        Self { channel, name }
    }

    fn has_known_channel(&self) -> bool {
        matches!(self.channel, "ci" | "release")
    }

    /// The version in a label such as `release/v1.36.3` or just `v1.36.3`.
    fn version(&self) -> Option<Version> {
        if self.has_known_channel() || self.channel.is_empty() {
            Version::try_parse(self.name)
        } else {
            None
        }
    }

    fn is_valid_file_path(&self) -> bool {
        let escapes_channel_folder = self.name.split('/').any(|part| part == "..");
        self.has_known_channel() && !self.name.is_empty() && !escapes_channel_folder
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
