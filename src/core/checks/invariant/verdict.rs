//! Turns what a rule has reported into the verdict that the judge rules on.

use std::time::Duration;

use super::violation::Facts;
use super::{Invariant, RuleContext, RuleResult, Symptom, Violation};
use joinder_model::event::upstream::timeout::reports_timeout;
use joinder_model::event::{Damage, Finding, Judgement, Verdict};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// The longest time for which an invariant tolerates a wrong state.
const STARVATION_WINDOW: Duration = Duration::from_secs(10);
/// A verdict names at most this many events: the first ones and the last.
const MAX_EVIDENCE: usize = 8;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvariantVerdict {
    pub invariant: Invariant,
    /// The node that is at fault for a violation, if one is.
    pub node: Option<String>,
    /// The verdict as it is published. That of a violation has a [`Finding`].
    pub judgement: Judgement,
    /// Whether the machine was so overloaded just before a violation that this explains it.
    pub is_explained_by_starvation: bool,
    /// Whether the violation can follow from a step that has run out of time.
    pub may_follow_timeout: bool,
    /// The upstream issue that has the violation's symptom.
    pub issue: Option<String>,
    /// The version that the member had, if that is an issue of etcd.
    pub etcd_version: Option<String>,
}

impl InvariantVerdict {
    fn new(invariant: Invariant, judgement: Judgement) -> Self {
        Self {
            invariant,
            node: None,
            judgement,
            is_explained_by_starvation: false,
            may_follow_timeout: false,
            issue: None,
            etcd_version: None,
        }
    }

    pub(super) fn from_damage(damage: &Damage) -> Self {
        let invariant = Invariant::reporters_of(damage.incident.harm)[0];
        Self::new(invariant, damage.to_judgement())
    }

    pub(super) fn from_result(result: RuleResult, context: &RuleContext) -> Self {
        let invariant = context.invariant;
        let judge = |verdict, actual: String| {
            Judgement::new(invariant.check_id(), verdict, context.requirement(), actual)
        };
        let judgement = match result {
            RuleResult::Violated(violation) => {
                let seen = violation.0.began.end;
                return Self::from_violation(violation, seen, context);
            }
            RuleResult::Held { actual, evidence } => Judgement {
                evidence: shorten_evidence(evidence),
                ..judge(Verdict::Pass, actual)
            },
            RuleResult::Inconclusive(reason) => judge(Verdict::Inconclusive, reason),
            RuleResult::NotApplicable(reason) => judge(Verdict::NotApplicable, reason),
            RuleResult::Unchecked(reason) => Judgement {
                unchecked: Some(reason.clone()),
                ..judge(Verdict::NotApplicable, reason)
            },
            RuleResult::Denied(denial) => Judgement {
                unchecked: Some(denial.summarize()),
                denied: Some(Box::new(denial.clone())),
                ..judge(Verdict::NotApplicable, denial.to_string())
            },
        };
        Self::new(invariant, judgement)
    }

    /// Requests that have failed on a busy machine prove nothing, so their verdict is "inconclusive".
    pub(super) fn from_violation(violation: Violation, seen: Stamp, context: &RuleContext) -> Self {
        let (facts, state) = (*violation.0, context.state);
        if let Symptom::Silence(time) = facts.symptom
            && !state.have_most_voters_ended()
            && let Some(noise) = state.measurements.detect_busy_machine(time)
        {
            let reason = format!("{}; but {}", facts.actual, noise.description);
            return Self::from_result(RuleResult::Inconclusive(reason), context);
        }

        let recent_past = TimeRange::new(seen.before(STARVATION_WINDOW), seen);
        let node = facts.node.as_ref().and_then(|it| state.nodes.get(it));
        let kubeadm_error = node.and_then(|it| it.kubeadm_runs.last()?.error.as_deref());
        let is_slowness = match facts.symptom {
            Symptom::Delay => true,
            Symptom::Timeout => kubeadm_error.is_some_and(reports_timeout),
            Symptom::WrongAnswer | Symptom::Silence(_) => false,
        };
        Self {
            invariant: context.invariant,
            node: facts.node.clone(),
            is_explained_by_starvation: is_slowness && state.can_overload_explain(recent_past),
            may_follow_timeout: facts.symptom == Symptom::Timeout,
            issue: facts.issue.clone(),
            etcd_version: facts.etcd_version.clone(),
            judgement: describe_violation(facts, context),
        }
    }

    pub fn finding(&self) -> Option<&Finding> {
        self.judgement.finding.as_deref()
    }
}

fn describe_violation(facts: Facts, context: &RuleContext) -> Judgement {
    let invariant = context.invariant;
    let advice = list_advice(&facts, context);
    let finding = Finding {
        harm: facts.harm,
        harmed_nodes: facts.harmed_nodes,
        ..Finding::new(invariant.policy().kind, facts.began)
    };
    let requirement = context.requirement();
    Judgement {
        evidence: shorten_evidence(facts.evidence),
        nodes: facts.nodes,
        sentence: facts.sentence,
        finding: Some(Box::new(finding)),
        advice,
        ..Judgement::new(
            invariant.check_id(),
            Verdict::Fail,
            requirement,
            facts.actual,
        )
    }
}

/// What to do about a violation, and then the key that turns the invariant off, unless there is a narrower way to accept it.
fn list_advice(facts: &Facts, context: &RuleContext) -> Vec<String> {
    let invariant = context.invariant;
    let compares_nodes = invariant.policy().compares_nodes();
    let usual_advice = compares_nodes.then(|| invariant.info().advice.to_owned());
    let Some(advice) = facts.advice.clone().or(usual_advice) else {
        return Vec::new();
    };
    if context.settings.violated.contains(&invariant) {
        return Vec::new();
    }

    let mut lines = vec![advice];
    if facts.harm.is_none() && facts.issue.is_none() {
        let name = invariant.as_str();
        lines.push(format!(
            "if that is intended, add `invariants: {{off: [{name}]}}` to the workflow"
        ));
    }
    lines
}

/// Cuts a long list of events down to `MAX_EVIDENCE`, keeping the first events and the last one.
fn shorten_evidence(mut evidence: Vec<u64>) -> Vec<u64> {
    if evidence.len() > MAX_EVIDENCE {
        let last_event = evidence.pop();
        evidence.truncate(MAX_EVIDENCE - 1);
        evidence.extend(last_event);
    }
    evidence
}
