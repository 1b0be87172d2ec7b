//! A qualification is about exact versions. This chooses the patch version for a minor one, such as `v1.37`.

use std::path::PathBuf;

use joinder_containers::image::version::VersionRequest;
use joinder_containers::image::{
    ImageProvider, PublishedImages, node_versions, resolve_exact_version,
};
use joinder_model::ledger::file::read_ledgers;
use semver::Version;

use super::signals::open_engine_client;
use super::{Exit, Failure, Signals, UsageError, stderr};

/// What is asked first. Then follow the list of published images, and the release server.
pub(super) enum PatchSource<'a> {
    Ledgers(&'a [PathBuf]),
    /// An image that the user has named. It is pulled if it is missing.
    Image(&'a str),
    /// The image that `run` would take, if an engine responds.
    PresentImages,
    /// The tests run on other machines.
    PublishedImages,
}

pub(super) async fn choose_exact_version(
    given: &str,
    source: PatchSource<'_>,
) -> Result<Version, Failure> {
    if let Ok(exact) = parse_exact(given) {
        return Ok(exact);
    }

    let request = VersionRequest::parse(given)?;
    let candidates = source.list_versions(&request).await?;
    let has_minor = |version: &String| version.starts_with(&format!("{request}."));
    let version = if let Some(version) = candidates.into_iter().rfind(has_minor) {
        version
    } else if matches!(source, PatchSource::Ledgers(_)) {
        return Err(UsageError(format!(
            "no round in the ledgers has Kubernetes {given}; name the exact version"
        ))
        .into());
    } else if let Some(version) = PublishedImages::load()?.find_version(&request) {
        version.tagged()
    } else {
        resolve_exact_version(&request).await?.tagged()
    };

    stderr::print(&format!("{given} is {version}"));
    parse_exact(&version)
}

impl PatchSource<'_> {
    async fn list_versions(&self, request: &VersionRequest) -> Result<Vec<String>, Failure> {
        match self {
            Self::Ledgers(paths) => {
                let rounds = read_ledgers(paths)?.entries;
                Ok(rounds.into_iter().map(|round| round.kubernetes).collect())
            }
            Self::Image(name) => Ok(vec![read_version_of_image(name).await?]),
            Self::PresentImages => Ok(Vec::from_iter(find_present_version(request).await)),
            Self::PublishedImages => Ok(Vec::new()),
        }
    }
}

async fn read_version_of_image(name: &str) -> Result<String, Failure> {
    let signals = Signals::listen();
    let engine = open_engine_client(&signals).await?;
    let provider = ImageProvider::new(engine.as_ref(), &signals.stop, &stderr::print)?;
    let image = signals.set_exit_code_on_error(provider.named_image(name).await)?;
    Ok(node_versions(engine.as_ref(), &image).await?.kubernetes)
}

async fn find_present_version(request: &VersionRequest) -> Option<String> {
    let signals = Signals::listen();
    let engine = open_engine_client(&signals).await.ok()?;
    let provider = ImageProvider::new(engine.as_ref(), &signals.stop, &stderr::print).ok()?;
    provider.present_version(request).await.ok()?
}

fn parse_exact(text: &str) -> Result<Version, Failure> {
    Version::parse(text.trim_start_matches('v'))
        .map_err(|error| Exit::BadCommandLine.because(error))
}
