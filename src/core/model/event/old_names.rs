//! What the name of a check says about a verdict without a finding: that of an expectation, or of an earlier release.

use super::{CheckId, ExpectationKey, Harm};

/// The invariants of joinder 0.8 whose findings would have had that kind.
const ABOUT_AVAILABILITY: [&str; 7] = [
    "alive-at-end",
    "no-alarm",
    "no-crash-loop",
    "reachable",
    "serves-writes",
    "started",
    "write-gap",
];

/// The damage that a failed check proves, if it has no finding.
pub(crate) fn find_damage_by_name(check: &CheckId) -> Option<Harm> {
    if check.is_expectation(ExpectationKey::LostWrites) {
        Some(Harm::LostWrites)
    } else if check.is_invariant("data-equal") {
        Some(Harm::MembersDisagree)
    } else if check.is_invariant("one-cluster") {
        Some(Harm::SecondCluster)
    } else {
        let mut kinds = Harm::DAMAGE.into_iter();
        kinds.find(|damage| *check == damage.check_id())
    }
}

pub(super) fn was_about_availability(check: &CheckId) -> bool {
    ABOUT_AVAILABILITY
        .iter()
        .any(|name| check.is_invariant(name))
}
