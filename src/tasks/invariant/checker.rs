//! All invariants of a case: each event is applied once, and each invariant gets one verdict.

use std::collections::BTreeSet;
use std::time::Duration;

use super::own_settings::OwnSettings;
use super::probe_rule::find_recognised_issue;
use super::watched_cluster::WatchedClusterChecks;
use super::{CaseSetup, Invariant, Invariants, Rule, RuleContext, RuleResult, Violation};
use joinder_model::event::upstream::timeout::reports_timeout;
use joinder_model::event::{Damage, EventRecord, Incident, Judgement, Verdict};
use joinder_model::state::{ClusterState, UnwatchedMember};
use joinder_system::time_range::TimeRange;

/// The longest time for which an invariant tolerates a wrong state.
const STARVATION_WINDOW: Duration = Duration::from_secs(10);

/// A verdict names at most this many events: the first ones and the last.
const MAX_EVIDENCE: usize = 8;

/// Checks the invariants of a case.
pub struct InvariantChecker {
    /// Those that are enabled.
    rules: Vec<(Invariant, Box<dyn Rule>)>,
    violated: BTreeSet<Invariant>,
    setup: CaseSetup,
    settings: Invariants,
    own_settings: OwnSettings,
    /// `None` unless commands create the cluster.
    watched: Option<WatchedClusterChecks>,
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
    /// Whether the last kubeadm on that node had ended with a timeout.
    pub follows_kubeadm_timeout: bool,
    /// The harm that a violation shows, if a workflow can intend that.
    pub incident: Option<Incident>,
    /// The upstream issue of the bug that a violation is, if the check recognises that.
    pub issue: Option<String>,
}

impl InvariantChecker {
    pub fn new(settings: &Invariants, setup: CaseSetup) -> Self {
        let rules = settings
            .enabled()
            .map(|invariant| (invariant, invariant.new_rule()))
            .collect();
        Self {
            rules,
            violated: BTreeSet::new(),
            watched: setup.watch.clone().map(WatchedClusterChecks::new),
            setup,
            settings: settings.clone(),
            own_settings: OwnSettings::default(),
        }
    }

    /// Checks the next event against all invariants that still hold, and returns the verdicts on
    /// those that it violates. `state` must already include the event.
    pub fn apply(&mut self, record: &EventRecord, state: &ClusterState) -> Vec<InvariantVerdict> {
        // No plan says where the etcd of such a cluster runs.
        if let Some(watched) = &mut self.watched {
            watched.apply(record);
            self.setup.has_external_etcd = watched.has_external_etcd();
            self.setup.has_etcd_services = watched.has_external_etcd();
        }

        self.own_settings.apply(&record.event);

        let mut violated = Vec::new();
        for (invariant, rule) in &mut self.rules {
            let watched = self.watched.as_ref();
            let is_exempt =
                watched.is_some_and(|watched| watched.find_exemption(*invariant).is_some());
            let may_be_misled =
                invariant.needs_kubeadm_events(&self.setup) && state.last_unseen_kubeadm.is_some();
            if is_exempt || may_be_misled || self.violated.contains(invariant) {
                continue;
            }

            let context = RuleContext {
                invariant: *invariant,
                state,
                setup: &self.setup,
                settings: &self.settings,
            };
            if let Err(violation) = rule.check_event(record, &context) {
                self.violated.insert(*invariant);
                let mut verdict = InvariantVerdict::from_new_violation(violation, &context);
                if let Some(issue) = find_recognised_issue(&record.event, *invariant) {
                    verdict.name_known_bug(issue);
                }
                violated.push(verdict);
            }
        }
        self.apply_settings(violated)
    }

    /// Goes on checking an invariant whose violation was intended.
    pub fn resume(&mut self, invariant: Invariant) {
        self.violated.remove(&invariant);
    }

    /// Forgets what the rules know of a watched cluster, because the job has created another one.
    pub fn restart_rules(&mut self) {
        for (invariant, rule) in &mut self.rules {
            if !invariant.is_about_the_run() {
                *rule = invariant.new_rule();
            }
        }
    }

    /// The verdicts if the case ends now: on all invariants that no event has violated, and on the damage to members. An invariant can
    /// have violations before its verdict.
    pub fn finish(&self, state: &ClusterState) -> Vec<InvariantVerdict> {
        let mut verdicts = Vec::new();
        for (invariant, rule) in &self.rules {
            if self.violated.contains(invariant) {
                continue;
            }
            let context = RuleContext {
                invariant: *invariant,
                state,
                setup: &self.setup,
                settings: &self.settings,
            };

            let violations = rule.final_violations(&context);
            let is_as_expected =
                !violations.is_empty() && self.settings.violated.contains(invariant);
            for violation in violations {
                verdicts.push(InvariantVerdict::from_violation(*invariant, violation));
            }
            if !is_as_expected {
                let result = self.require_evidence(rule.final_result(&context), &context);
                verdicts.push(InvariantVerdict::from_result(*invariant, result));
            }
        }

        let mut verdicts = self.apply_settings(verdicts);
        if self
            .watched
            .as_ref()
            .is_some_and(|watched| !watched.is_enforced())
        {
            return verdicts;
        }
        for damage in state.find_member_damage() {
            if !self.settings.accepts_damage(damage.incident.harm) {
                verdicts.push(InvariantVerdict::from_damage(damage));
            }
        }
        verdicts
    }

    /// Corrects a rule's result for what joinder has not seen.
    fn require_evidence(&self, mut result: RuleResult, context: &RuleContext) -> RuleResult {
        let (state, info) = (context.state, context.invariant.info());
        if info.needs_all_samples {
            result = require_all_samples(result, context);
        }
        if info.needs_one_cluster {
            result = require_one_cluster(result, state);
        }
        if let Some(unseen) = &state.last_unseen_kubeadm
            && (context.invariant.needs_kubeadm_events(context.setup) || info.needs_inspection)
        {
            result = RuleResult::Inconclusive(unseen.description.clone());
        }
        match &self.watched {
            Some(watched) => watched.correct_result(context.invariant, result),
            None => result,
        }
    }

    /// Corrects a verdict on a watched cluster after which the job has created another one.
    pub fn mark_as_earlier_cluster(&self, judgement: &mut Judgement) {
        if let Some(watched) = &self.watched {
            watched.mark_as_earlier_cluster(judgement);
        }
    }

    fn name_own_settings(&self, verdict: &mut InvariantVerdict) {
        let (flags, judgement) = (verdict.invariant.info().etcd_flags, &mut verdict.judgement);
        let node = verdict.node.as_deref().unwrap_or_default();
        if judgement.verdict == Verdict::Fail {
            judgement.own_settings = self.own_settings.describe(flags, node);
        }
    }

    /// Turns what was found into what it means for the case.
    fn apply_settings(&self, mut verdicts: Vec<InvariantVerdict>) -> Vec<InvariantVerdict> {
        for verdict in &mut verdicts {
            self.name_own_settings(verdict);
            if self.watched.is_some()
                && let Some(requirement) = verdict.invariant.requirement_in_watched_cluster()
            {
                verdict.judgement.expected = requirement.into();
            }
        }
        invert_where_violation_is_expected(&mut verdicts, &self.settings.violated);
        if let Some(watched) = &self.watched {
            for verdict in &mut verdicts {
                watched.tolerate_gap(&mut verdict.judgement);
            }
        }
        verdicts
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

        // A violation that is expected needs no excuse.
        verdict.incident = None;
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
            follows_kubeadm_timeout: false,
            incident: None,
            issue: None,
            invariant,
            node: None,
            judgement,
        }
    }

    /// For a violation by the last event.
    fn from_new_violation(mut violation: Violation, context: &RuleContext) -> Self {
        let (state, info) = (context.state, context.invariant.info());
        if info.compares_nodes {
            violation = violation.possibly_intended(context);
        }
        if let (None, Some(harm)) = (&violation.incident, info.harm) {
            violation = violation.showing(harm, context.recent_past());
            // What concerns the whole cluster can come from any voter.
            if let Some(incident) = violation.incident.as_mut().filter(|it| it.nodes.is_empty()) {
                incident.nodes.extend(state.voter_nodes());
            }
        }

        let recent_past = TimeRange::new(state.now.before(STARVATION_WINDOW), state.now);
        let node = violation.node.as_ref().and_then(|it| state.nodes.get(it));
        let kubeadm_error = node.and_then(|it| it.kubeadm_runs.last()?.error.as_deref());
        Self {
            was_starved: state.can_overload_explain(recent_past),
            follows_kubeadm_timeout: kubeadm_error.is_some_and(reports_timeout),
            ..Self::from_violation(context.invariant, violation)
        }
    }

    fn name_known_bug(&mut self, issue: &str) {
        let advice = format!("this is the known bug {issue}; to accept it, list it in `knownBad`");
        self.judgement.advice.push(advice);
        self.issue = Some(issue.to_owned());
    }

    fn from_damage(damage: Damage) -> Self {
        Self {
            invariant: Invariant::reporters_of(damage.incident.harm)[0],
            node: None,
            judgement: damage.to_judgement(),
            was_starved: false,
            is_timeout: false,
            follows_kubeadm_timeout: false,
            incident: Some(damage.incident),
            issue: None,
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
            verdict.judgement.advice = list_advice(invariant, violation.incident.is_some());
        }

        Self {
            node: violation.node,
            is_timeout: violation.is_timeout,
            incident: violation.incident.map(|incident| *incident),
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

/// What to do about a violation, and then the key that turns the invariant off, unless a task can declare its harm.
fn list_advice(invariant: Invariant, can_be_declared: bool) -> Vec<String> {
    let mut advice = vec![invariant.info().advice.to_owned()];
    if !can_be_declared {
        let name = invariant.as_str();
        advice.push(format!(
            "if that is intended, add `invariants: {{off: [{name}]}}` to the workflow"
        ));
    }
    advice
}
