//! Versions, as written by Go modules and in image names.

use std::fmt;

use super::default_versions;
use super::error::ImageError;

/// `MAJOR.MINOR.PATCH`, optionally with `-PRERELEASE` and `+BUILD`. It is shown without a leading `v`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version(semver::Version);

impl Version {
    /// Parses a version, with or without a leading `v`.
    pub(super) fn try_parse(text: &str) -> Option<Self> {
        let without_prefix = text.strip_prefix('v').unwrap_or(text);
        semver::Version::parse(without_prefix).ok().map(Self)
    }

    /// Parses a version, with or without a leading `v`.
    ///
    /// `subject` and `example` are only used in the error. `subject` says what was being parsed, such as "etcd
    /// version", and `example` is a valid value.
    pub(super) fn parse(
        subject: &'static str,
        given: &str,
        example: &'static str,
    ) -> Result<Self, ImageError> {
        Self::try_parse(given).ok_or_else(|| ImageError::InvalidVersionOrName {
            subject,
            given: given.to_owned(),
            reason: explain_invalid_version(given),
            example,
        })
    }

    pub(super) fn parse_kubernetes(given: &str) -> Result<Self, ImageError> {
        Self::parse("Kubernetes version", given, default_versions::KUBERNETES)
    }

    pub fn parse_etcd(given: &str) -> Result<Self, ImageError> {
        Self::parse("etcd version", given, default_versions::ETCD)
    }

    /// With the leading `v`, as Kubernetes and Go modules write it.
    pub fn tagged(&self) -> String {
        format!("v{}", self.0)
    }

    /// Returns the version in the form for an image tag. Tags cannot contain `+`, so it is replaced by `_`, as
    /// kubeadm does.
    pub fn in_image_tag(&self) -> String {
        self.to_string().replace('+', "_")
    }

    pub(crate) fn minor_version(&self) -> MinorVersion {
        MinorVersion {
            major: self.0.major,
            minor: self.0.minor,
        }
    }

    pub(super) fn major(&self) -> u64 {
        self.0.major
    }

    /// The number of minor versions between two versions.
    pub(super) fn minor_distance(&self, other: &Self) -> u64 {
        self.0.minor.abs_diff(other.0.minor)
    }

    /// The matching version of Kubernetes' staging modules: `1.36.3` → `v0.36.3`.
    pub(super) fn staging_module_version(&self) -> String {
        let mut version = self.0.clone();
        version.major = 0;
        format!("v{version}")
    }
}

fn explain_invalid_version(text: &str) -> &'static str {
    let before_prerelease_and_build = text.split(['-', '+']).next().unwrap_or_default();
    let has_three_parts = before_prerelease_and_build.split('.').count() == 3;
    if has_three_parts {
        "its parts are not all plain numbers"
    } else {
        "a version has three numbers"
    }
}

impl From<semver::Version> for Version {
    fn from(version: semver::Version) -> Self {
        Self(version)
    }
}

impl From<Version> for semver::Version {
    fn from(version: Version) -> Self {
        version.0
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A version without its patch number. It is shown as in `1.36`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MinorVersion {
    pub(crate) major: u64,
    pub(crate) minor: u64,
}

impl fmt::Display for MinorVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.major, self.minor)
    }
}

/// The version of Kubernetes that a workflow asks for. Default: any patch version of the default minor version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VersionRequest {
    /// `v1.36.3`.
    Exact(Version),
    /// `v1.36`: any of its patch versions.
    Minor(MinorVersion),
}

impl VersionRequest {
    /// Parses an exact or a minor version, with or without a leading `v`.
    pub fn parse(given: &str) -> Result<Self, ImageError> {
        let is_minor_version = given.split('.').count() == 2;
        if is_minor_version {
            let first_patch = Version::parse_kubernetes(&format!("{given}.0"))?;
            return Ok(Self::same_minor_as(&first_patch));
        }
        Ok(Self::Exact(Version::parse_kubernetes(given)?))
    }

    pub(super) fn same_minor_as(version: &Version) -> Self {
        Self::Minor(version.minor_version())
    }

    pub(super) fn accepts(&self, version: &Version) -> bool {
        match self {
            Self::Exact(exact) => exact == version,
            Self::Minor(minor) => *minor == version.minor_version(),
        }
    }

    /// Returns the oldest release that satisfies this request, such as `v1.36.0` for `v1.36`.
    pub fn oldest_release(&self) -> String {
        match self {
            Self::Exact(version) => version.tagged(),
            Self::Minor(minor) => format!("v{minor}.0"),
        }
    }
}

impl Default for VersionRequest {
    fn default() -> Self {
        Self::parse(default_versions::kubernetes_minor()).expect("the default version is valid")
    }
}

impl fmt::Display for VersionRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exact(version) => write!(f, "v{version}"),
            Self::Minor(minor) => write!(f, "v{minor}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn releases_and_development_builds_are_parsed() {
        for (given, tagged, in_image_tag) in [
            ("v1.36.3", "v1.36.3", "1.36.3"),
            ("3.6.16", "v3.6.16", "3.6.16"),
            ("v1.38.0-beta.0", "v1.38.0-beta.0", "1.38.0-beta.0"),
            (
                "v1.38.0-alpha.1.12+ab34",
                "v1.38.0-alpha.1.12+ab34",
                "1.38.0-alpha.1.12_ab34",
            ),
        ] {
            let version = Version::parse_kubernetes(given).expect(given);
            assert_eq!(version.tagged(), tagged);
            assert_eq!(version.in_image_tag(), in_image_tag);
        }

        let beta = Version::parse_kubernetes("v1.38.0-beta.0").unwrap();
        assert_eq!(beta.staging_module_version(), "v0.38.0-beta.0");
    }

    #[test]
    fn an_invalid_version_is_refused_with_an_example() {
        for given in [
            "",
            "v1.36",
            "latest",
            "1.36.x",
            "1.36.03",
            "1.36.3; rm -rf",
            "v1.36.3/../..",
        ] {
            let result = Version::parse("Kubernetes version", given, "v1.36.3");

            let error = result.expect_err(given).to_string();
            assert!(
                error.contains("v1.36.3") && error.contains(given),
                "{error}"
            );
        }
    }
}
