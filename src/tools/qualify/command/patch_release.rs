//! Chooses the patch release for a minor version, such as `v1.37`, and says why.

use std::time::Duration;

use joinder_containers::image::version::VersionRequest;
use joinder_containers::image::{
    ImageError, ImageProvider, PublishedImages, newest_release, node_versions,
};
use joinder_model::event::Substitution;
use joinder_system::wait::timeout;
use semver::Version;

use joinder_frontend::signals::open_engine_client;
use joinder_frontend::{Exit, Failure, Signals, UsageError, stderr};
use joinder_run::runner::SubstitutionError;

/// For a question to the release server whose answer can only lead to a warning.
const ADVICE_TIMEOUT: Duration = Duration::from_secs(5);

/// Where the patch release comes from.
pub(super) enum PatchSource<'a> {
    /// The versions in the ledgers of `--merge`.
    Merged(&'a [Version]),
    /// An image that the user has named. It is pulled if it is missing.
    Image(&'a str),
    /// The versions in the ledger of an unfinished qualification. A side that it lacks gets the newest release.
    Unfinished(&'a [Version]),
    /// The image that `run` would take if the engine has it, and else the newest release.
    PresentImage,
    NewestRelease,
    /// An image that is present, or a published one.
    AnyImage,
}

/// One side of a comparison, as the user has written it.
pub(super) struct SideVersion<'a> {
    pub given: &'a str,
    /// The other side's version, if nothing else tells the two apart.
    pub(super) other_than: Option<&'a Version>,
    /// Whether the tests use this machine's engine.
    pub(super) runs_here: bool,
    /// If so, the release server is only asked for a version that has no image.
    pub(super) is_offline: bool,
    /// Whether the command makes no claim about the newest patch release, so that any other will do if that is unknown.
    pub(super) accepts_any_patch: bool,
}

impl SideVersion<'_> {
    pub(super) async fn choose(&self, source: PatchSource<'_>) -> Result<Version, Failure> {
        if let Ok(exact) = parse_exact(self.given) {
            return Ok(exact);
        }

        let given = self.given;
        match source {
            PatchSource::Merged(versions) => {
                let version = self.find_in(versions).ok_or_else(|| {
                    UsageError(format!(
                        "no round in the results files has Kubernetes {given}; name the exact version"
                    ))
                })?;
                Ok(self.announce(version, "as in the results files"))
            }
            PatchSource::Image(name) => match self.find_in(&[read_version_of_image(name).await?]) {
                Some(version) => Ok(self.announce(version, &format!("as in {name}"))),
                // The check of the images says what is wrong.
                None => self.take_available().await,
            },
            PatchSource::Unfinished(versions) => {
                self.keep_or_take_newest(
                    self.find_in(versions),
                    "as in the unfinished qualification",
                )
                .await
            }
            PatchSource::PresentImage => {
                self.keep_or_take_newest(self.find_present().await, "whose image is present")
                    .await
            }
            PatchSource::NewestRelease => self.take_newest_unless_offline().await,
            PatchSource::AnyImage => self.take_available().await,
        }
    }

    /// The newest of these versions that fits.
    pub(super) fn find_in(&self, versions: &[Version]) -> Option<Version> {
        if let Ok(exact) = parse_exact(self.given) {
            return versions.contains(&exact).then_some(exact);
        }
        let fitting = versions.iter().filter(|version| {
            format!("v{}.{}", version.major, version.minor) == self.given
                && Some(*version) != self.other_than
        });
        fitting.max().cloned()
    }

    async fn keep_or_take_newest(
        &self,
        known: Option<Version>,
        reason: &str,
    ) -> Result<Version, Failure> {
        let Some(known) = known else {
            return self.take_newest_unless_offline().await;
        };

        let version = self.announce(known, reason);
        if !self.is_offline
            && let Ok(Ok(newest)) = timeout(ADVICE_TIMEOUT, self.ask_for_newest()).await
            && let Some(newest) = self.find_in(&[newest])
            && newest > version
        {
            stderr::warn(format!(
                "v{newest} is newer than v{version}; to test it, write it wherever the command has {}",
                self.given
            ));
        }
        Ok(version)
    }

    async fn take_newest_unless_offline(&self) -> Result<Version, Failure> {
        if self.is_offline {
            self.take_available().await
        } else {
            self.take_newest().await
        }
    }

    async fn take_newest(&self) -> Result<Version, Failure> {
        match self.ask_for_newest().await {
            Ok(newest) => Ok(match self.find_predecessor_of_other_side(&newest) {
                Some(previous) => self.announce(previous, "the release before the one in question"),
                None => self.announce(newest, "its newest patch release"),
            }),
            Err(error) => {
                let Some(version) = self.find_available().await? else {
                    return Err(error.into());
                };
                if !self.accepts_any_patch {
                    let substitution = Substitution::UnknownNewestPatch {
                        minor: self.given.to_owned(),
                        available: format!("v{version}"),
                        reason: error.to_string(),
                    };
                    return Err(SubstitutionError::from(substitution).into());
                }
                stderr::warn(format!(
                    "v{version} may not be the newest patch release of {}: {error}",
                    self.given
                ));
                Ok(self.announce(version, "whose image is present or published"))
            }
        }
    }

    /// A patch release is not compared with itself, or with a later one, unless the user names that.
    fn find_predecessor_of_other_side(&self, newest: &Version) -> Option<Version> {
        let other = self.other_than.filter(|other| {
            other.minor == newest.minor && other.pre.is_empty() && *other <= newest
        })?;
        Some(Version::new(
            other.major,
            other.minor,
            other.patch.checked_sub(1)?,
        ))
    }

    async fn take_available(&self) -> Result<Version, Failure> {
        match self.find_available().await? {
            Some(version) => Ok(self.announce(version, "whose image is present or published")),
            None => self.take_newest().await,
        }
    }

    async fn find_available(&self) -> Result<Option<Version>, Failure> {
        if let Some(present) = self.find_present().await {
            return Ok(Some(present));
        }
        let request = VersionRequest::parse(self.given)?;
        let published = PublishedImages::load()?;
        let version = published.find_version(&request);
        version
            .map(|version| parse_exact(&version.tagged()))
            .transpose()
    }

    /// `None` also if no engine responds, which a dry run does not need.
    async fn find_present(&self) -> Option<Version> {
        if !self.runs_here {
            return None;
        }
        let signals = Signals::listen();
        let engine = open_engine_client(&signals).await.ok()?;
        let provider = ImageProvider::new(engine.as_ref(), &signals.stop, &stderr::print).ok()?;

        let request = VersionRequest::parse(self.given).ok()?;
        let image = provider.present_image(&request).await.ok()??;
        let versions = node_versions(engine.as_ref(), &image).await.ok()?;
        self.find_in(&[parse_exact(&versions.kubernetes).ok()?])
    }

    async fn ask_for_newest(&self) -> Result<Version, ImageError> {
        let newest = match VersionRequest::parse(self.given)? {
            VersionRequest::Minor(minor) => newest_release(minor).await?,
            VersionRequest::Exact(version) => version,
        };
        Ok(newest.into())
    }

    fn announce(&self, version: Version, reason: &str) -> Version {
        stderr::print(&format!("{} is v{version}, {reason}", self.given));
        version
    }
}

async fn read_version_of_image(name: &str) -> Result<Version, Failure> {
    let signals = Signals::listen();
    let engine = open_engine_client(&signals).await?;
    let provider = ImageProvider::new(engine.as_ref(), &signals.stop, &stderr::print)?;
    let image = signals.set_exit_code_on_error(provider.named_image(name).await)?;
    parse_exact(&node_versions(engine.as_ref(), &image).await?.kubernetes)
}

pub(super) fn parse_exact(text: &str) -> Result<Version, Failure> {
    Version::parse(text.trim_start_matches('v'))
        .map_err(|error| Exit::BadCommandLine.because(error))
}
