//! Version constraints.

use std::fmt;
use std::str::FromStr;

use schemars::JsonSchema;
use semver::{Version, VersionReq};
use serde::{Deserialize, Serialize};

/// A version constraint: `>=1.36`, `<3.6`, `>=1.34.4, <1.35`. A pre-release counts as its release.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Demand(VersionReq);

impl Demand {
    /// Whether a version, with or without a leading `v`, matches. An invalid one never does.
    pub fn met_by(&self, version: &str) -> bool {
        let read = Version::parse(version.trim_start_matches('v'));
        read.is_ok_and(|read| {
            self.0
                .matches(&Version::new(read.major, read.minor, read.patch))
        })
    }

    /// Whether any patch of a minor version such as `1.34` can match; `None` if this is not a minor version.
    pub fn allows(&self, minor: &str) -> Option<bool> {
        let first = Version::parse(&format!("{minor}.0")).ok()?;
        let patch = |patch| Version::new(first.major, first.minor, patch);
        // no minor version has had half as many patches
        (first == patch(0)).then(|| (0..=200).any(|n| self.0.matches(&patch(n))))
    }
}

impl FromStr for Demand {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        let example = "write it as in '>=1.36', '<3.6' or '>=1.34.4, <1.35'";
        if !text.trim_start().starts_with(['<', '>', '=', '~', '^']) {
            return Err(format!(
                "{text:?} is not a version constraint\nhelp: {example}"
            ));
        }
        VersionReq::parse(&text.replace('v', ""))
            .map(Self)
            .map_err(|e| format!("{text:?} is not a version constraint ({e})\nhelp: {example}"))
    }
}

impl fmt::Display for Demand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

super::unit::as_text!(
    Demand,
    "^\\s*(<|>|=|~|\\^)=?\\s*v?[0-9]+",
    "A version constraint: '>=1.36', '<3.6', '>=1.34.4, <1.35'"
);

/// The versions that something applies to. All given constraints must match.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct When {
    /// Version of Kubernetes in the node image.
    pub kubernetes: Option<Demand>,
    /// Version of etcd in the node image.
    pub etcd: Option<Demand>,
}

impl When {
    /// Why these versions do not match; `None` if they do. An unknown version never matches.
    pub fn unmet(&self, kubernetes: Option<&str>, etcd: Option<&str>) -> Option<String> {
        [
            ("kubernetes", &self.kubernetes, kubernetes),
            ("etcd", &self.etcd, etcd),
        ]
        .into_iter()
        .find_map(|(what, demand, version)| {
            let demand = demand.as_ref()?;
            match version {
                None => Some(format!(
                    "{what} {demand} is wanted, and its version is not known"
                )),
                Some(version) if demand.met_by(version) => None,
                Some(version) => Some(format!("{what} {demand} is wanted, this is {version}")),
            }
        })
    }
}

impl fmt::Display for When {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = [("kubernetes", &self.kubernetes), ("etcd", &self.etcd)];
        let words: Vec<String> = parts
            .into_iter()
            .filter_map(|(what, d)| d.as_ref().map(|d| format!("{what} {d}")))
            .collect();
        f.write_str(&words.join(" and "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn demands_are_met_as_people_read_them() {
        for (demand, version, met) in [
            (">=1.36", "v1.36.3", true),
            (">=1.36", "v1.35.9", false),
            (">=1.36", "v1.37.0-rc.1", true),
            ("<3.6", "3.5.21", true),
            (">=1.34.4, <1.35", "v1.34.5", true),
            (">=1.34.4, <1.35", "v1.35.0", false),
        ] {
            assert_eq!(
                demand.parse::<Demand>().expect(demand).met_by(version),
                met,
                "{demand} {version}"
            );
        }
        for text in ["1.36", "", "newest", ">=x"] {
            assert!(text.parse::<Demand>().is_err(), "{text}");
        }
    }

    #[test]
    fn what_is_not_known_meets_no_demand() {
        let when = When {
            kubernetes: ">=1.36".parse().ok(),
            etcd: None,
        };
        assert_eq!(when.unmet(Some("v1.36.3"), None), None);
        assert!(when.unmet(Some("v1.35.0"), None).is_some() && when.unmet(None, None).is_some());
    }

    proptest::proptest! {
        #![proptest_config(crate::sys::arbitrary::seeded())]

        #[test]
        fn versions_compare_as_numbers(bound in (8..12_u8, 8..12_u8), version in (8..12_u8, 8..12_u8), suffix in "(-rc\\.1)?(\\+abc)?") {
            let text = format!("v1.{}.{}{suffix}", version.0, version.1);
            for (operator, expected) in [("<", version < bound), (">=", version >= bound), ("=", version == bound)] {
                let demand: Demand = format!("{operator}v1.{}.{}", bound.0, bound.1).parse().expect("a constraint");
                assert_eq!(demand.met_by(&text), expected, "{demand}");
                assert_eq!(demand.to_string().parse(), Ok(demand));
            }
        }
    }
}
