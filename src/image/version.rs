//! Versions, as written by Go modules and in image names.

use std::fmt;

use super::default_versions;
use super::error::ImageError;

/// `MAJOR.MINOR.PATCH`, optionally with `-PRERELEASE` and `+BUILD`. It is shown without a leading `v`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version(semver::Version);

impl Version {
    /// Parses a version, with or without a leading `v`.
    ///
    /// # Errors
    /// [`ImageError::Version`] with `what` and a valid example.
    pub fn parse(what: &'static str, given: &str, like: &'static str) -> Result<Self, ImageError> {
        let plain = given.strip_prefix('v').unwrap_or(given);
        if let Ok(version) = semver::Version::parse(plain) {
            return Ok(Self(version));
        }
        let three = plain
            .split(['-', '+'])
            .next()
            .is_some_and(|numbers| numbers.split('.').count() == 3);
        let why = if three {
            "its parts are not all plain numbers"
        } else {
            "a version has three numbers"
        };
        Err(ImageError::Version {
            what,
            given: given.to_owned(),
            why,
            like,
        })
    }

    /// Parses a version of Kubernetes.
    pub fn kubernetes(given: &str) -> Result<Self, ImageError> {
        Self::parse("Kubernetes version", given, default_versions::KUBERNETES)
    }

    /// Parses a version of etcd.
    pub fn etcd(given: &str) -> Result<Self, ImageError> {
        Self::parse("etcd version", given, default_versions::ETCD)
    }

    /// With the leading `v`, as Kubernetes and Go modules write it.
    pub fn tagged(&self) -> String {
        format!("v{}", self.0)
    }

    /// The version in an image tag, where `+` is not allowed; kubeadm replaces it in the same way.
    pub fn in_image_tag(&self) -> String {
        self.to_string().replace('+', "_")
    }

    pub(crate) fn minor_version(&self) -> MinorVersion {
        MinorVersion {
            major: self.0.major,
            minor: self.0.minor,
        }
    }

    /// The number of minor versions between two versions.
    pub(super) fn minors_from(&self, other: &Self) -> u64 {
        self.0.minor.abs_diff(other.0.minor)
    }

    /// The matching version of Kubernetes' staging modules: `1.36.3` → `v0.36.3`.
    pub(crate) fn staging(&self) -> String {
        format!(
            "v{}",
            semver::Version {
                major: 0,
                ..self.0.clone()
            }
        )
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
        if given.split('.').count() == 2 {
            return Version::kubernetes(&format!("{given}.0"))
                .map(|version| Self::minor_of(&version));
        }
        Version::kubernetes(given).map(Self::Exact)
    }

    pub(super) fn minor_of(version: &Version) -> Self {
        Self::Minor(version.minor_version())
    }

    pub(super) fn accepts(&self, version: &Version) -> bool {
        match self {
            Self::Exact(exact) => exact == version,
            Self::Minor(minor) => *minor == version.minor_version(),
        }
    }

    /// The oldest release that it accepts, as in `v1.36.0`.
    pub fn oldest(&self) -> String {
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
    fn reads_releases_and_development_builds() {
        for (given, tagged, tag) in [
            ("v1.36.3", "v1.36.3", "1.36.3"),
            ("3.6.16", "v3.6.16", "3.6.16"),
            ("v1.38.0-beta.0", "v1.38.0-beta.0", "1.38.0-beta.0"),
            (
                "v1.38.0-alpha.1.12+ab34",
                "v1.38.0-alpha.1.12+ab34",
                "1.38.0-alpha.1.12_ab34",
            ),
        ] {
            let version = Version::parse("Kubernetes version", given, "v1.36.3").expect(given);
            assert_eq!(
                (version.tagged().as_str(), version.in_image_tag().as_str()),
                (tagged, tag)
            );
        }
        assert_eq!(
            Version::parse("Kubernetes version", "v1.38.0-beta.0", "x")
                .expect("one")
                .staging(),
            "v0.38.0-beta.0"
        );
    }

    #[test]
    fn refuses_what_is_none_and_shows_one() {
        for given in [
            "",
            "v1.36",
            "latest",
            "1.36.x",
            "1.36.03",
            "1.36.3; rm -rf",
            "v1.36.3/../..",
        ] {
            let error = Version::parse("Kubernetes version", given, "v1.36.3")
                .expect_err(given)
                .to_string();
            assert!(
                error.contains("v1.36.3") && error.contains(given),
                "{error}"
            );
        }
    }
}
