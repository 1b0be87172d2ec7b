//! The table of Kubernetes' minor releases: what each one installs, and which of its patches got a backported change of kubeadm.
//!
//! [`crate::image::default_versions`] chooses the default among them.

use semver::Version;

/// A minor release of Kubernetes 1. A field that ends in `_since` is the number of its first patch with that change.
#[derive(Debug)]
pub struct Release {
    minor: u64,
    /// `CoreDNSVersion` in kubeadm's `constants.go` (1.33.13, 1.34.4, 1.35.4, 1.36.3, 1.37.2, 1.38.0-beta.0).
    pub(crate) coredns: &'static str,
    /// `kubeadm join phase etcd-join` is a command (kubernetes/kubernetes#135481, #135482).
    pub etcd_join_command_since: u64,
    /// A healthy majority passes `check-etcd` (kubernetes/kubernetes#138403, #138538 to #138541).
    pub majority_check_since: u64,
    /// A `ClusterRoleBinding` lets the API server call kubelets (kubernetes/kubernetes#138957).
    pub kubelet_client_binding_since: u64,
}

/// Oldest first, without gaps.
const RELEASES: &[Release] = &[
    Release {
        minor: 33,
        coredns: "v1.12.0",
        etcd_join_command_since: 7,
        majority_check_since: 12,
        kubelet_client_binding_since: 12,
    },
    Release {
        minor: 34,
        coredns: "v1.12.1",
        etcd_join_command_since: 3,
        majority_check_since: 8,
        kubelet_client_binding_since: 8,
    },
    Release {
        minor: 35,
        coredns: "v1.13.1",
        etcd_join_command_since: 0,
        majority_check_since: 5,
        kubelet_client_binding_since: 5,
    },
    Release {
        minor: 36,
        coredns: "v1.14.2",
        etcd_join_command_since: 0,
        majority_check_since: 1,
        kubelet_client_binding_since: 1,
    },
    Release {
        minor: 37,
        coredns: "v1.14.6",
        etcd_join_command_since: 0,
        majority_check_since: 0,
        kubelet_client_binding_since: 0,
    },
    Release {
        minor: 38,
        coredns: "v1.15.0",
        etcd_join_command_since: 0,
        majority_check_since: 0,
        kubelet_client_binding_since: 0,
    },
];

pub(crate) fn find_release(major: u64, minor: u64) -> Option<&'static Release> {
    RELEASES
        .iter()
        .find(|release| (1, release.minor) == (major, minor))
}

/// Whether a version has the change in the column `first_patch`. Versions before the table have no change, and those after it all.
pub fn has_change(version: &Version, first_patch: fn(&Release) -> u64) -> bool {
    match find_release(version.major, version.minor) {
        Some(release) => version.patch >= first_patch(release),
        None => (version.major, version.minor) > (1, RELEASES[0].minor),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::image::default_versions::{COREDNS, KUBERNETES};

    #[test]
    fn the_table_has_no_gaps() {
        assert!(RELEASES.is_sorted_by(|older, newer| older.minor + 1 == newer.minor));
    }

    #[test]
    fn the_default_release_is_in_the_table_with_the_pinned_coredns() {
        let default = Version::parse(KUBERNETES.trim_start_matches('v')).unwrap();
        let release = find_release(default.major, default.minor).expect("a row");
        assert_eq!(release.coredns, COREDNS);
    }
}
