//! Reads the versions that steps name.

use semver::Version;

use joinder_containers::image::version::VersionRequest;
use joinder_model::workflow::{Findings, KeyPath};

/// The minor version of `v1.36.3` or `1.36`.
pub fn kubernetes_minor(version: &str) -> Option<u64> {
    let after_major = version.trim_start_matches('v').strip_prefix("1.")?;
    after_major.split('.').next()?.parse().ok()
}

/// Whether `version` begins with `prefix`, comparing only whole numbers: `v1.37.2` begins with `v1.37`, but not with
/// `v1.3`. A leading `v` is ignored.
pub fn version_begins_with(version: &str, prefix: &str) -> bool {
    let version = version.trim_start_matches('v');
    let prefix = prefix.trim_start_matches('v');
    match version.strip_prefix(prefix) {
        Some(rest) => rest.is_empty() || rest.starts_with(['.', '-', '+']),
        None => false,
    }
}

/// Whether `version` is older than `other`. False if one of them cannot be parsed.
pub(crate) fn is_older(version: &str, other: &str) -> bool {
    match (Version::parse(version), Version::parse(other)) {
        (Ok(version), Ok(other)) => version < other,
        _ => false,
    }
}

/// Returns the minor version of a version of Kubernetes from a workflow. If the text is not such a version, reports that and returns `None`.
pub(super) fn parse_kubernetes_minor_or_report(
    text: &str,
    path: &KeyPath,
    findings: &mut Findings<'_>,
) -> Option<u64> {
    let is_well_formed = VersionRequest::parse(text).is_ok();
    if is_well_formed && let Some(minor) = kubernetes_minor(text) {
        return Some(minor);
    }

    findings.report_with_help(
        path,
        format!("{text:?} is not a version of Kubernetes"),
        "write it as in v1.37.3, or v1.37 for any patch version",
    );
    None
}

/// Parses a version of etcd such as `3.6.16` or `v3.6.16`.
pub(super) fn parse_etcd_version(text: &str) -> Option<Version> {
    let version = Version::parse(text.trim_start_matches('v')).ok()?;
    let is_plausible = version.major == 3 && (1..100).contains(&version.minor);
    if is_plausible { Some(version) } else { None }
}

/// Parses a version of etcd from a workflow. If the text is not such a version, reports that and returns `None`.
pub(super) fn parse_etcd_version_or_report(
    text: &str,
    path: &KeyPath,
    findings: &mut Findings<'_>,
) -> Option<Version> {
    let version = parse_etcd_version(text);
    if version.is_none() {
        findings.report_with_help(
            path,
            format!("{text:?} is not a version of etcd"),
            "write it as in 3.6.16",
        );
    }
    version
}
