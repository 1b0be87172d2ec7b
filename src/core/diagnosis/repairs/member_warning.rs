//! The warning that a failed join has left a member in etcd.
//!
//! A reset is what people try next, and `workflows/bugs/reset-after-failed-join.yaml` shows what it can cost.

use crate::facts::fact::FactKind;
use crate::input::attempt::Command;
use crate::reasoning::incident::Incident;
use joinder_model::event::Member;
use joinder_model::event::upstream::etcd::quorum;

pub(crate) fn warn_of_added_member(incident: &Incident<'_>) -> Option<String> {
    let voters: Vec<&Member> = incident
        .members()
        .iter()
        .filter(|member| !member.is_learner)
        .collect();
    let started_count = voters.iter().filter(|voter| voter.has_started()).count();
    if started_count > 0 && started_count < quorum(voters.len()) {
        return Some("too few voters have started for a quorum, so none can be removed. Reset nothing, and see `joinder explain recovery`".to_owned());
    }

    // Every control plane has a member. Only a join leaves one behind.
    if !incident.may_be_one_of(&[Command::Join]) {
        return None;
    }

    let own_id = incident
        .find_fact(FactKind::OwnMember)
        .and_then(|fact| fact.values.get("member"));
    let is_own_learner =
        |member: &Member| member.is_learner && own_id == Some(&member.id.to_string());

    let (situation, node) = if incident.has_fact(FactKind::LearnerOfWorkingNode) {
        return None;
    } else if incident.members().iter().any(is_own_learner) {
        ("its learner stays in etcd, and blocks other joins", "the")
    } else if own_id.is_some() {
        ("its member stays in etcd", "the")
    } else if incident.has_fact(FactKind::MemberAdded) {
        ("the added member stays in etcd", "the")
    } else if incident.has_stranded_member {
        ("a member that was added earlier stays in etcd", "its")
    } else if voters.len() == 2 && incident.attempt.has_failed() {
        ("etcd has two voters", "the")
    } else {
        return None;
    };
    Some(format!(
        "{situation}. Do not just reset {node} node: that can cost the quorum"
    ))
}
