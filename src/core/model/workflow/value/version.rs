//! Version constraints.

use std::fmt;
use std::str::FromStr;

use schemars::JsonSchema;
use semver::{Op, Version, VersionReq};
use serde::{Deserialize, Serialize};

use super::as_text;
use crate::event::Product;

/// No minor version has had half as many patches.
const MAX_PATCH: u64 = 200;

/// A version constraint: `>=1.36`, `<3.6`, `>=1.34.4, <1.35`. A pre-release counts as its release.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VersionConstraint(VersionReq);

impl VersionConstraint {
    /// Returns whether a version, with or without a leading `v`, meets the constraint. A pre-release counts as its
    /// release, and an invalid version never matches.
    pub fn matches(&self, text: &str) -> bool {
        let Ok(version) = Version::parse(text.trim_start_matches('v')) else {
            return false;
        };
        let release = Version::new(version.major, version.minor, version.patch);
        self.0.matches(&release)
    }

    /// Whether at least one release of a minor version such as `1.34` meets the constraint. Returns `None` if the text is not a minor
    /// version.
    pub fn matches_any_patch_of(&self, minor: &str) -> Option<bool> {
        // The parser needs three numbers, so `1.34` is read as `1.34.0`.
        let first_release = Version::parse(&format!("{minor}.0")).ok()?;
        // Refuse a text such as `1.34.2-rc`, which also parses with `.0` appended.
        let is_minor_version =
            first_release == Version::new(first_release.major, first_release.minor, 0);
        if !is_minor_version {
            return None;
        }

        let mut releases = (0..=MAX_PATCH)
            .map(|patch| Version::new(first_release.major, first_release.minor, patch));
        Some(releases.any(|release| self.0.matches(&release)))
    }
}

const CONSTRAINT_HELP: &str = "write it as in '>=1.36', '<3.6' or '>=1.34.4, <1.35'";

/// Why a text is not a version constraint.
#[derive(Debug, thiserror::Error)]
pub enum VersionConstraintError {
    #[error("{text:?} is not a version constraint\nhelp: {}", CONSTRAINT_HELP)]
    NoOperator { text: String },
    #[error(
        "{text:?} is not a version constraint ({cause})\nhelp: {}",
        CONSTRAINT_HELP
    )]
    Malformed { text: String, cause: semver::Error },
    #[error("{text:?} has a comma where a dot belongs\nhelp: {}", CONSTRAINT_HELP)]
    CommaForDot { text: String },
}

impl FromStr for VersionConstraint {
    type Err = VersionConstraintError;

    /// Reads Cargo's syntax for version requirements, except that an operator is required and versions may begin with `v`.
    fn from_str(text: &str) -> Result<Self, VersionConstraintError> {
        if !text.trim_start().starts_with(['<', '>', '=', '~', '^']) {
            return Err(VersionConstraintError::NoOperator {
                text: text.to_owned(),
            });
        }

        let without_v = text.replace('v', "");
        let requirement =
            VersionReq::parse(&without_v).map_err(|cause| VersionConstraintError::Malformed {
                text: text.to_owned(),
                cause,
            })?;
        // A typo such as `>=1,34` is valid syntax, but no release would meet it.
        if has_comma_for_dot(&requirement) {
            return Err(VersionConstraintError::CommaForDot {
                text: text.to_owned(),
            });
        }
        Ok(Self(requirement))
    }
}

/// Whether a constraint looks like `>=1,33`. Cargo's syntax reads that as `>=1` and `^33`, which no release meets.
fn has_comma_for_dot(requirement: &VersionReq) -> bool {
    let [first, others @ ..] = requirement.comparators.as_slice() else {
        return false;
    };
    others
        .iter()
        .any(|other| other.op == Op::Caret && other.major != first.major)
}

impl fmt::Display for VersionConstraint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

as_text!(
    VersionConstraint as "Demand",
    "^\\s*(<|>|=|~|\\^)=?\\s*v?[0-9]+",
    "A version constraint: '>=1.36', '<3.6', '>=1.34.4, <1.35'"
);

/// The versions that something applies to. All given constraints must match.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct When {
    /// Version of Kubernetes in the node image.
    pub kubernetes: Option<VersionConstraint>,
    /// Version of etcd in the node image.
    pub etcd: Option<VersionConstraint>,
}

impl When {
    /// Checks the versions of Kubernetes and etcd against the constraints, and describes the first constraint that is
    /// not met. Returns `None` if all are met. An unknown version does not meet any constraint.
    pub fn describe_mismatch(
        &self,
        kubernetes: Option<&str>,
        etcd: Option<&str>,
    ) -> Option<String> {
        describe_unmet_constraint("kubernetes", self.kubernetes.as_ref(), kubernetes)
            .or_else(|| describe_unmet_constraint("etcd", self.etcd.as_ref(), etcd))
    }

    pub fn constraint(&self, product: Product) -> Option<&VersionConstraint> {
        match product {
            Product::Kubernetes => self.kubernetes.as_ref(),
            Product::Etcd => self.etcd.as_ref(),
        }
    }

    /// The product whose version is needed to decide the condition, and is not known.
    pub fn find_unknown_version(
        &self,
        kubernetes: Option<&str>,
        etcd: Option<&str>,
    ) -> Option<Product> {
        let mut unknown = None;
        for (product, version) in [(Product::Etcd, etcd), (Product::Kubernetes, kubernetes)] {
            match (self.constraint(product), version) {
                (Some(constraint), Some(version)) if !constraint.matches(version) => return None,
                (Some(_), None) => unknown = Some(product),
                _ => {}
            }
        }
        unknown
    }
}

/// Why the version of `program` does not meet the constraint; `None` if it does, or if there is no constraint.
fn describe_unmet_constraint(
    program: &str,
    constraint: Option<&VersionConstraint>,
    version: Option<&str>,
) -> Option<String> {
    let constraint = constraint?;
    match version {
        Some(version) if constraint.matches(version) => None,
        Some(version) => Some(format!(
            "{program} {constraint} is wanted, this is {version}"
        )),
        None => Some(format!(
            "{program} {constraint} is wanted, and its version is not known"
        )),
    }
}

impl fmt::Display for When {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.kubernetes, &self.etcd) {
            (Some(kubernetes), Some(etcd)) => write!(f, "kubernetes {kubernetes} and etcd {etcd}"),
            (Some(kubernetes), None) => write!(f, "kubernetes {kubernetes}"),
            (None, Some(etcd)) => write!(f, "etcd {etcd}"),
            (None, None) => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn constraints_are_met_as_people_read_them() {
        for (constraint, version, met) in [
            (">=1.36", "v1.36.3", true),
            (">=1.36", "v1.35.9", false),
            (">=1.36", "v1.37.0-rc.1", true),
            ("<3.6", "3.5.21", true),
            (">=1.34.4, <1.35", "v1.34.5", true),
            (">=1.34.4, <1.35", "v1.35.0", false),
        ] {
            assert_eq!(
                constraint
                    .parse::<VersionConstraint>()
                    .expect(constraint)
                    .matches(version),
                met,
                "{constraint} {version}"
            );
        }
        for text in ["1.36", "", "newest", ">=x", ">=1,33"] {
            assert!(text.parse::<VersionConstraint>().is_err(), "{text}");
        }
    }

    #[test]
    fn an_unknown_version_meets_no_constraint() {
        let when = When {
            kubernetes: ">=1.36".parse().ok(),
            etcd: None,
        };
        assert_eq!(when.describe_mismatch(Some("v1.36.3"), None), None);
        assert!(
            when.describe_mismatch(Some("v1.35.0"), None).is_some()
                && when.describe_mismatch(None, None).is_some()
        );
    }

    proptest::proptest! {
        #![proptest_config(joinder_system::arbitrary::seeded())]

        #[test]
        fn versions_compare_as_numbers(
            bound in (8..12_u8, 8..12_u8),
            version in (8..12_u8, 8..12_u8),
            suffix in "(-rc\\.1)?(\\+abc)?",
        ) {
            let text = format!("v1.{}.{}{suffix}", version.0, version.1);
            let comparisons = [
                ("<", version < bound),
                (">=", version >= bound),
                ("=", version == bound),
            ];
            for (operator, expected) in comparisons {
                let constraint: VersionConstraint = format!("{operator}v1.{}.{}", bound.0, bound.1)
                    .parse()
                    .expect("a constraint");
                assert_eq!(constraint.matches(&text), expected, "{constraint}");
                assert_eq!(constraint.to_string().parse().ok(), Some(constraint));
            }
        }
    }
}
