//! The tests that a qualification does not run, and why.

use std::collections::BTreeMap;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(super) enum Exclusion {
    #[error("they need Kubernetes 1.{0} or newer on both sides")]
    NeedsMinor(u64),
    /// What one of the versions cannot do.
    #[error("{0}")]
    Unsupported(String),
    #[error("kubeadm only upgrades to a newer version, and by at most one minor version")]
    NoUpgradePath,
    #[error("their open bugs are not known for both minor versions")]
    BugNotKnown,
    #[error("an upgrade would replace the binary of --kubelet or --etcd; they run with --image")]
    UpgradeReplacesBinary,
}

/// The names of the tests, by the reason.
#[derive(Clone, Debug, Default)]
pub(crate) struct LeftOutTests(BTreeMap<Exclusion, Vec<String>>);

impl LeftOutTests {
    pub(super) fn add(&mut self, name: String, reason: Exclusion) {
        self.0.entry(reason).or_default().push(name);
    }

    /// One sentence for each reason.
    pub(crate) fn describe(&self) -> Vec<String> {
        let groups = self.0.iter();
        groups
            .map(|(reason, names)| {
                format!(
                    "These tests are left out, because {reason}: {}.",
                    names.join(", ")
                )
            })
            .collect()
    }
}
