//! Corrects the result of a rule for what joinder has not seen, by what its policy needs.

use std::time::Duration;

use super::{Need, RuleContext, RuleResult};
use joinder_model::event::{Judgement, MemberMilestone, Server, Verdict};
use joinder_model::state::{ClusterState, UnwatchedMember};

/// A sample shows a new member within this time.
const MAX_SAMPLE_DELAY: Duration = Duration::from_secs(1);

pub(super) fn require_evidence(mut result: RuleResult, context: &RuleContext) -> RuleResult {
    let (state, policy) = (context.state, context.invariant.policy());
    if policy.needs(Need::AllSamples) {
        result = require_all_samples(result, context);
    }
    if policy.needs(Need::OneCluster) {
        result = require_one_cluster(result, state);
    }
    if policy.needs(Need::Clients) {
        result = require_clients(result, state);
    }
    if let Some(unseen) = &state.last_unseen_kubeadm
        && (context.needs_kubeadm_events() || policy.needs(Need::Inspection))
    {
        result = RuleResult::Inconclusive(unseen.description.clone());
    }
    result
}

/// If joinder got no samples of some etcd member for a while, a violation could have gone unseen.
fn require_all_samples(result: RuleResult, context: &RuleContext) -> RuleResult {
    if !matches!(result, RuleResult::Held { .. }) || !context.setup.requires_etcd_samples() {
        return result;
    }

    let state = context.state;
    if let Some(UnwatchedMember { node, reason }) = state.unwatched_member() {
        return RuleResult::Inconclusive(format!("{node} was not watched until the end: {reason}"));
    }
    match state.find_silent_sampler(state.whole_case()) {
        Some(silence) => RuleResult::Inconclusive(silence.describe(state)),
        None => result,
    }
}

/// After a split, nothing has held for all members. That is no failure of its own, because `one-cluster` reports or accepts the split.
fn require_one_cluster(result: RuleResult, state: &ClusterState) -> RuleResult {
    match (&result, &state.split) {
        (RuleResult::Held { .. }, Some(split)) => RuleResult::NotApplicable(format!(
            "{} and {} were in different clusters",
            split.first.node, split.second.node
        )),
        _ => result,
    }
}

/// Once etcd refuses joinder's clients, only their writes through the API are evidence.
fn require_clients(result: RuleResult, state: &ClusterState) -> RuleResult {
    let Some(denial) = state.denials.by_all(Server::Etcd) else {
        return result;
    };
    let last_api_write = state.client_history.last_answered_write(Server::ApiServer);
    let has_api_writes =
        last_api_write > Some(denial.since) && state.denials.by_all(Server::ApiServer).is_none();

    if has_api_writes || matches!(result, RuleResult::Violated(_)) {
        result
    } else {
        RuleResult::denied_by_etcd(denial, state)
    }
}

/// Notes what a verdict that is no failure leaves out, although the rule cannot know that.
pub(super) fn note_omission(judgement: &mut Judgement, context: &RuleContext) {
    let (state, policy) = (context.state, context.invariant.policy());
    let has_kubernetes = state.has_kubeadm && state.init_ended.is_some();
    if judgement.verdict > Verdict::Pass || judgement.unchecked.is_some() || !has_kubernetes {
        return;
    }

    if policy.needs(Need::ReadyCluster) && judgement.verdict == Verdict::NotApplicable {
        judgement.unchecked = Some("no task has waited until all nodes were Ready".to_owned());
    } else if (policy.needs(Need::Inspection) || policy.needs(Need::RecordedJoins))
        && let Some(node) = find_unrecorded_join(state)
    {
        let reason = format!("a join of {node} was not recorded; give its task `watchKubeadm`");
        if judgement.verdict == Verdict::Pass {
            judgement.actual = format!("{}; but {reason}", judgement.actual);
        }
        judgement.unchecked = Some(reason);
    }
}

/// A node whose member was promoted while joinder knew of no kubeadm there. What an earlier join has shown ends with a reset.
fn find_unrecorded_join(state: &ClusterState) -> Option<&str> {
    state.members.values().find_map(|member| {
        let added = member.observation_of(MemberMilestone::Announced)?.time;
        let promoted = member.observation_of(MemberMilestone::Promoted)?.time;
        let name = member.node.as_deref()?;

        let mut runs = state.nodes.get(name)?.kubeadm_runs.iter();
        let is_recorded = runs.any(|run| {
            run.began <= promoted
                && run
                    .ended
                    .is_none_or(|end| added <= end.after(MAX_SAMPLE_DELAY))
        });
        (!is_recorded).then_some(name)
    })
}
