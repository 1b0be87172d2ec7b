//! Reads and describes the answers of etcd's members, for several invariants.

use std::time::Duration;

use joinder_model::event::{Member, MemberId};
use joinder_system::clock::human_duration;

/// Formats a member list for the text of a verdict, and marks the learners: `cp-1, cp-2, 3 (learner)`.
pub(super) fn describe_member_list(members: &[Member]) -> String {
    let labels: Vec<String> = members.iter().map(describe_member).collect();
    labels.join(", ")
}

fn describe_member(member: &Member) -> String {
    if member.is_learner {
        format!("{} (learner)", member.label())
    } else {
        member.label()
    }
}

/// Appends to the text of a verdict how long the longest disagreement between members lasted.
/// Returns the text unchanged if there was none.
pub(super) fn mention_disagreement(text: String, longest: Duration) -> String {
    if longest.is_zero() {
        return text;
    }
    format!(
        "{text}, apart for {} at the longest",
        human_duration(longest)
    )
}

pub(super) fn contains_voter(members: &[Member], id: MemberId) -> bool {
    members
        .iter()
        .any(|member| member.id == id && !member.is_learner)
}
