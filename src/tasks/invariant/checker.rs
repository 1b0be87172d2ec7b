//! All invariants of a case: each event is applied once, and each invariant gets one verdict.

use std::time::Duration;

use super::watched_cluster::WatchedClusterChecks;
use super::{CaseSetup, Invariant, Invariants, Rule, RuleContext, RuleResult, Violation};
use joinder_model::event::{DamageKind, EventRecord, Judgement, Verdict};
use joinder_model::state::{ClusterState, UnwatchedMember};
use joinder_system::time_range::TimeRange;

/// The longest time for which an invariant tolerates a wrong state.
const STARVATION_WINDOW: Duration = Duration::from_secs(10);

/// A verdict names at most this many events: the first ones and the last.
const MAX_EVIDENCE: usize = 8;

/// Checks the invariants of a case.
pub struct InvariantChecker {
    /// Those that are enabled and have not been violated yet.
    unviolated_rules: Vec<(Invariant, Box<dyn Rule>)>,
    setup: CaseSetup,
    /// Those that the workflow expects to be violated.
    expected_violations: Vec<Invariant>,
    /// `None` unless commands create the cluster.
    watched: Option<WatchedClusterChecks>,
    accepts_lost_writes: bool,
}

/// The verdict on an invariant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvariantVerdict {
    pub invariant: Invariant,
    /// The node that a violation is about, if it is about one.
    pub node: Option<String>,
    /// The verdict as it is published.
    pub judgement: Judgement,
    /// Whether the machine was severely overloaded just before an event violated the invariant.
    pub was_starved: bool,
    /// Whether the violation is that something was too slow.
    pub is_timeout: bool,
}

impl InvariantChecker {
    pub fn new(settings: &Invariants, setup: CaseSetup) -> Self {
        let rules = settings
            .enabled()
            .map(|invariant| (invariant, invariant.new_rule()))
            .collect();
        Self {
            unviolated_rules: rules,
            watched: setup.watch.clone().map(WatchedClusterChecks::new),
            accepts_lost_writes: settings.accepts_damage(DamageKind::LostWrites),
            setup,
            expected_violations: settings.violated.clone(),
        }
    }

    /// Checks the next event against all invariants that still hold, and returns the verdicts on
    /// those that it violates. A violated invariant is not checked again. `state` must already
    /// include the event.
    pub fn apply(&mut self, record: &EventRecord, state: &ClusterState) -> Vec<InvariantVerdict> {
        let lost_writes = self.check_writes_to_watched_cluster(record, state);
        // No plan says where the etcd of such a cluster runs.
        if let Some(watched) = &self.watched {
            self.setup.has_external_etcd = watched.has_external_etcd();
            self.setup.has_etcd_services = watched.has_external_etcd();
        }

        let mut violated = Vec::new();
        for (invariant, rule) in &mut self.unviolated_rules {
            let watched = self.watched.as_ref();
            if watched.is_some_and(|watched| watched.find_exemption(*invariant).is_some()) {
                continue;
            }
            let context = RuleContext {
                invariant: *invariant,
                state,
                setup: &self.setup,
                is_violation_expected: self.expected_violations.contains(invariant),
            };
            let may_be_misled =
                invariant.info().needs_kubeadm_events && state.last_unseen_kubeadm.is_some();
            if !may_be_misled && let Err(mut violation) = rule.check_event(record, &context) {
                if invariant.info().compares_nodes {
                    violation = violation.possibly_intended(&context);
                }
                let recent_past =
                    TimeRange::new(record.time.before(STARVATION_WINDOW), record.time);
                violated.push(InvariantVerdict {
                    was_starved: state.measurements.starvation.is_severe_during(recent_past),
                    ..InvariantVerdict::from_violation(*invariant, violation)
                });
            }
        }

        for verdict in &violated {
            self.unviolated_rules
                .retain(|(invariant, _rule)| *invariant != verdict.invariant);
        }
        violated.extend(lost_writes);
        self.apply_settings(violated)
    }

    /// As in a workflow's own cluster, `one-cluster` stands for that damage.
    fn check_writes_to_watched_cluster(
        &mut self,
        record: &EventRecord,
        state: &ClusterState,
    ) -> Option<InvariantVerdict> {
        let damage = self.watched.as_mut()?.apply(record, state)?;
        (!self.accepts_lost_writes).then(|| InvariantVerdict {
            invariant: Invariant::OneCluster,
            node: None,
            judgement: damage.into_judgement(),
            was_starved: false,
            is_timeout: false,
        })
    }

    /// Turns what was found into what it means for the case.
    fn apply_settings(&self, mut verdicts: Vec<InvariantVerdict>) -> Vec<InvariantVerdict> {
        if let Some(watched) = &self.watched {
            for verdict in &mut verdicts {
                verdict.judgement =
                    watched.weaken_unless_enforced(verdict.invariant, verdict.judgement.clone());
            }
        }
        invert_where_violation_is_expected(&mut verdicts, &self.expected_violations);
        verdicts
    }

    /// Ends the case, and returns the verdicts on all invariants that no event has violated.
    pub fn finish(self, state: &ClusterState) -> Vec<InvariantVerdict> {
        let mut verdicts = Vec::new();
        for (invariant, rule) in &self.unviolated_rules {
            let invariant = *invariant;
            let context = RuleContext {
                invariant,
                state,
                setup: &self.setup,
                is_violation_expected: self.expected_violations.contains(&invariant),
            };
            let mut result = rule.final_result(&context);
            let info = invariant.info();
            if info.needs_all_samples {
                result = require_all_samples(result, &context);
            }
            if info.needs_one_cluster {
                result = require_one_cluster(result, state);
            }
            if let Some(unseen) = &state.last_unseen_kubeadm
                && (info.needs_kubeadm_events || info.needs_inspection)
            {
                result = RuleResult::Inconclusive(unseen.description.clone());
            }
            if let Some(watched) = &self.watched {
                result = watched.correct_result(invariant, result, state);
            }
            verdicts.push(InvariantVerdict::from_result(invariant, result));
        }
        self.apply_settings(verdicts)
    }
}

/// Reverses the verdicts on the invariants that the workflow expects to be violated: a violation passes, and an
/// invariant that held or was not applicable fails. An inconclusive verdict stays inconclusive, because missing
/// evidence proves neither.
fn invert_where_violation_is_expected(
    verdicts: &mut [InvariantVerdict],
    expected_violations: &[Invariant],
) {
    for verdict in verdicts {
        if !expected_violations.contains(&verdict.invariant) {
            continue;
        }

        let judgement = &mut verdict.judgement;
        judgement.expected = format!("a violation of: {}", judgement.expected);
        judgement.verdict = match judgement.verdict {
            Verdict::Fail | Verdict::KnownFailure => Verdict::Pass,
            Verdict::Inconclusive => Verdict::Inconclusive,
            _ => Verdict::Fail,
        };
    }
}

/// Turns the result "held" into "inconclusive" if joinder got no samples of some etcd member for a
/// while, because a violation could then have gone unseen. Other results are returned unchanged.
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

/// Cuts a long list of events down to `MAX_EVIDENCE`, keeping the first events and the last one.
fn shorten_evidence(mut evidence: Vec<u64>) -> Vec<u64> {
    if evidence.len() > MAX_EVIDENCE {
        let last_event = evidence.pop();
        evidence.truncate(MAX_EVIDENCE - 1);
        evidence.extend(last_event);
    }
    evidence
}

impl InvariantVerdict {
    /// Builds a verdict that is about no particular node. `actual` says what was observed, and
    /// `evidence` has the numbers of the events that show it.
    fn new(invariant: Invariant, verdict: Verdict, actual: String, evidence: Vec<u64>) -> Self {
        let expected = invariant.info().requirement;
        let judgement = Judgement {
            evidence: shorten_evidence(evidence),
            ..Judgement::new(invariant.check_id(), verdict, expected, actual)
        };
        Self {
            was_starved: false,
            is_timeout: false,
            invariant,
            node: None,
            judgement,
        }
    }

    /// The verdict that the invariant has failed, with the text, the events and the node of the
    /// violation.
    fn from_violation(invariant: Invariant, violation: Violation) -> Self {
        let mut verdict = Self::new(
            invariant,
            Verdict::Fail,
            violation.actual,
            violation.evidence,
        );
        let nodes = violation.node.iter().cloned().chain(violation.other_nodes);
        verdict.judgement.nodes = nodes.collect();
        verdict.judgement.sentence = violation.sentence.map(String::from);
        if violation.may_be_intended {
            verdict.judgement.advice = list_advice(invariant);
        }

        Self {
            node: violation.node,
            is_timeout: violation.is_timeout,
            ..verdict
        }
    }

    /// Converts the result that an invariant has at the end of a case into its verdict.
    fn from_result(invariant: Invariant, result: RuleResult) -> Self {
        match result {
            RuleResult::Held { actual, evidence } => {
                Self::new(invariant, Verdict::Pass, actual, evidence)
            }
            RuleResult::Violated(violation) => Self::from_violation(invariant, violation),
            RuleResult::KnownBug(Violation {
                actual, evidence, ..
            }) => Self::new(invariant, Verdict::KnownFailure, actual, evidence),
            RuleResult::Inconclusive(reason) => {
                Self::new(invariant, Verdict::Inconclusive, reason, Vec::new())
            }
            RuleResult::NotApplicable(reason) => {
                Self::new(invariant, Verdict::NotApplicable, reason, Vec::new())
            }
        }
    }
}

/// What to do about a violation, and then the key that turns the invariant off.
fn list_advice(invariant: Invariant) -> Vec<String> {
    let name = invariant.as_str();
    let side_effect = match invariant.damage_accepted_with_it() {
        Some(damage) => format!(", which also turns off {}", damage.check_id()),
        None => " to the workflow".to_owned(),
    };
    vec![
        invariant.info().advice.to_owned(),
        format!("if that is intended, add `invariants: {{off: [{name}]}}`{side_effect}"),
    ]
}
