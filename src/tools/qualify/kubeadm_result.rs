//! Whether the two builds of kubeadm were compared. A qualification needs that as much as each of its tests.

use std::fmt;
use std::path::{Path, PathBuf};

use super::kubeadm_diff::{DiffReport, Gate, OLDEST_COMPARED_MINOR};
use joinder_checks::judge::Conclusion;
use joinder_system::input;

pub(super) const KUBEADM_DIFF_FILE: &str = "kubeadm-diff.json";
const MAX_DIFF_SIZE: u64 = 256 << 20;

/// Names both sides with the contents of their binaries, so that a stored result is not taken for that of others.
pub(super) type Identity = [(String, Option<String>); 2];

#[derive(Debug)]
pub(crate) enum KubeadmResult {
    Compared(Box<DiffReport>),
    NotApplicable(Exemption),
    Missing(Gap),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Exemption {
    OldKubernetes,
    /// The first part compares kubeadm, and the merge requires its result.
    OtherPart,
    /// A joinder that did not compare kubeadm has completed the ledger.
    OldLedger,
}

#[derive(Debug)]
pub(crate) enum Gap {
    NotStored,
    OtherBuild(PathBuf),
    Damaged(PathBuf),
    Error(String),
    BudgetEnded,
}

impl KubeadmResult {
    /// What is stored in `directory` about these builds.
    pub(super) fn read(
        directory: &Path,
        identity: &Identity,
        image_ids: &[Option<String>; 2],
        gate: &Gate,
    ) -> Self {
        let plain = directory.join(KUBEADM_DIFF_FILE);
        let compressed = plain.with_extension("json.gz");
        let Some(path) = [plain, compressed].into_iter().find(|path| path.exists()) else {
            return Self::Missing(Gap::NotStored);
        };

        let json = input::read_to_string(&path, MAX_DIFF_SIZE).unwrap_or_default();
        let Ok((stored_identity, mut report)) =
            serde_json::from_str::<(Identity, Box<DiffReport>)>(&json)
        else {
            return Self::Missing(Gap::Damaged(path));
        };

        let is_rebuilt = report
            .image_ids
            .iter()
            .zip(image_ids)
            .any(|(stored, current)| stored.is_some() && current.is_some() && stored != current);
        if is_rebuilt || stored_identity != *identity {
            return Self::Missing(Gap::OtherBuild(path));
        }
        report.gate = gate.clone();
        Self::Compared(report)
    }

    pub(crate) fn report(&self) -> Option<&DiffReport> {
        match self {
            Self::Compared(report) => Some(report),
            Self::NotApplicable(_) | Self::Missing(_) => None,
        }
    }

    pub(super) fn conclusion(&self) -> Conclusion {
        match self {
            Self::Compared(report) => report.conclusion(),
            Self::NotApplicable(_) => Conclusion::NotApplicable,
            Self::Missing(Gap::BudgetEnded) => Conclusion::NotAttempted,
            Self::Missing(_) => Conclusion::Missing,
        }
    }

    pub(crate) fn is_left_to_do(&self) -> bool {
        match self {
            Self::Compared(report) => !report.is_complete(),
            Self::NotApplicable(_) => false,
            Self::Missing(_) => true,
        }
    }

    /// Whether a result for these builds was stored, even if it cannot be read.
    pub(super) fn was_stored(&self) -> bool {
        matches!(self, Self::Compared(_) | Self::Missing(Gap::Damaged(_)))
    }

    /// Of several directories, the one with the highest rank counts.
    pub(super) fn rank(&self) -> u8 {
        match self.conclusion() {
            Conclusion::Failed => 4,
            Conclusion::Passed => 2,
            _ if self.was_stored() => 3,
            _ => u8::from(matches!(self, Self::Missing(Gap::OtherBuild(_)))),
        }
    }
}

impl fmt::Display for KubeadmResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Compared(report) => f.write_str(&report.summary()),
            Self::NotApplicable(exemption) => write!(f, "not compared, because {exemption}"),
            Self::Missing(gap) => write!(f, "not compared, because {gap}"),
        }
    }
}

impl fmt::Display for Exemption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OldKubernetes => write!(
                f,
                "that needs Kubernetes 1.{OLDEST_COMPARED_MINOR} or newer"
            ),
            Self::OtherPart => f.write_str("the first shard does that"),
            Self::OldLedger => f.write_str("the results file is older than that comparison"),
        }
    }
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const ADVICE: &str = "run the qualification or its first shard again, and keep all files kubeadm-* next to the results file";

        match self {
            Self::NotStored => write!(
                f,
                "no results file has kubeadm-diff.json next to it; {ADVICE}"
            ),
            Self::OtherBuild(path) => {
                write!(f, "{} is about other builds; {ADVICE}", path.display())
            }
            Self::Damaged(path) => write!(f, "{} is damaged; {ADVICE}", path.display()),
            Self::Error(error) => write!(f, "of an error: {error}"),
            Self::BudgetEnded => f.write_str("the budget has ended"),
        }
    }
}
