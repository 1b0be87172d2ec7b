//! All invariants of a case: each event is applied once, and each invariant gets one verdict.

use std::collections::{BTreeMap, BTreeSet};

use super::own_settings::OwnSettings;
use super::required_evidence::{note_omission, require_evidence};
use super::watched_cluster::WatchedClusterChecks;
use super::{
    CaseSetup, Invariant, InvariantVerdict, Invariants, Need, Rule, RuleContext, Violation,
};
use joinder_model::event::{EventRecord, Harm, Judgement, Verdict};
use joinder_model::state::ClusterState;

/// Checks the invariants of a case.
pub struct InvariantChecker {
    /// Those that are enabled.
    checks: BTreeMap<Invariant, Check>,
    /// The kinds of damage to members that have a verdict already.
    settled_damage: BTreeSet<Harm>,
    setup: CaseSetup,
    settings: Invariants,
    own_settings: OwnSettings,
    /// `None` unless commands create the cluster.
    watched: Option<WatchedClusterChecks>,
}

/// A rule, and what it has reported.
struct Check {
    rule: Box<dyn Rule>,
    is_violated: bool,
    open_violations: Vec<Violation>,
    /// The first violation that a busy machine has made inconclusive.
    doubt: Option<InvariantVerdict>,
}

impl Check {
    fn new(invariant: Invariant) -> Self {
        Self {
            rule: invariant.new_rule(),
            is_violated: false,
            open_violations: Vec::new(),
            doubt: None,
        }
    }

    /// Returns a violation on which the judge has to rule now.
    fn apply(&mut self, record: &EventRecord, context: &RuleContext) -> Option<InvariantVerdict> {
        if context.state.split.is_some() && context.invariant.policy().needs(Need::OneCluster) {
            let split_began = context.earliest_start_of_split();
            (self.open_violations).retain(|open| open.0.began.end < split_began);
        }

        let violation = self.rule.check_event(record, context).err()?;
        if violation.0.is_open {
            self.keep_open(violation);
            return None;
        }

        self.open_violations.retain(|open| !violation.updates(open));
        let verdict = InvariantVerdict::from_violation(violation, record.time, context);
        if verdict.judgement.verdict == Verdict::Inconclusive {
            self.doubt.get_or_insert(verdict);
            return None;
        }
        self.is_violated = true;
        Some(verdict)
    }

    fn keep_open(&mut self, violation: Violation) {
        let mut open = self.open_violations.iter_mut();
        match open.rfind(|earlier| violation.updates(earlier)) {
            Some(earlier) => *earlier = violation,
            None => self.open_violations.push(violation),
        }
    }

    /// Those that name a node come first, because the first one becomes the headline.
    fn list_open_verdicts(&self, context: &RuleContext) -> Vec<InvariantVerdict> {
        let mut violations = self.open_violations.clone();
        violations.retain(|violation| !self.rule.withdraws(violation, context));
        violations.sort_by_key(|violation| violation.0.nodes.is_empty());

        let verdicts = violations.into_iter().map(|violation| {
            let seen = violation.0.began.end;
            InvariantVerdict::from_violation(violation, seen, context)
        });
        verdicts.collect()
    }
}

impl InvariantChecker {
    pub fn new(settings: &Invariants, setup: CaseSetup) -> Self {
        let enabled = settings.enabled();
        Self {
            checks: enabled.map(|it| (it, Check::new(it))).collect(),
            settled_damage: BTreeSet::new(),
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
            watched.update_setup(&mut self.setup);
        }

        self.own_settings.apply(&record.event);

        let mut violated = Vec::new();
        for (&invariant, check) in &mut self.checks {
            let context = RuleContext {
                invariant,
                state,
                setup: &self.setup,
                settings: &self.settings,
            };
            let watched = self.watched.as_ref();
            let is_exempt =
                watched.is_some_and(|watched| watched.find_exemption(invariant).is_some());
            let may_be_misled =
                state.last_unseen_kubeadm.is_some() && context.needs_kubeadm_events();
            if !(is_exempt || may_be_misled || check.is_violated) {
                violated.extend(check.apply(record, &context));
            }
        }
        self.apply_settings(violated)
    }

    /// Goes on checking an invariant whose violation was intended, or is to be tried again.
    pub fn resume(&mut self, invariant: Invariant) {
        if let Some(check) = self.checks.get_mut(&invariant) {
            check.is_violated = false;
        }
    }

    /// Takes note that a failure from [`Self::finish`] has been published, so that it does not come again.
    pub fn settle(&mut self, failure: &InvariantVerdict) {
        if failure.judgement.name != failure.invariant.check_id() {
            self.settled_damage.extend(failure.judgement.damage());
        } else if let Some(check) = self.checks.get_mut(&failure.invariant) {
            check.is_violated = true;
            check.open_violations.clear();
        }
    }

    /// Forgets what the rules know of a watched cluster, because the job has created another one.
    pub fn restart_rules(&mut self) {
        for (&invariant, check) in &mut self.checks {
            if !invariant.is_about_the_run() {
                *check = Check {
                    is_violated: check.is_violated,
                    ..Check::new(invariant)
                };
            }
        }
    }

    /// The verdicts if the case ends now: on all invariants that no event has violated, and on the damage to members. An invariant can
    /// have violations before its verdict.
    pub fn finish(&self, state: &ClusterState) -> Vec<InvariantVerdict> {
        let mut verdicts = Vec::new();
        for (&invariant, check) in self.checks.iter().filter(|(_, it)| !it.is_violated) {
            let context = RuleContext {
                invariant,
                state,
                setup: &self.setup,
                settings: &self.settings,
            };

            let violations = check.list_open_verdicts(&context);
            let is_as_expected =
                !violations.is_empty() && self.settings.violated.contains(&invariant);
            verdicts.extend(violations);
            if !is_as_expected {
                verdicts.push(self.conclude(check, &context));
            }
        }

        let mut verdicts = self.apply_settings(verdicts);
        if self.watched.iter().all(WatchedClusterChecks::is_enforced) {
            for damage in state.find_member_damage() {
                let harm = damage.incident.harm;
                if !self.settings.accepts_damage(harm) && !self.settled_damage.contains(&harm) {
                    verdicts.push(InvariantVerdict::from_damage(&damage));
                }
            }
        }
        verdicts
    }

    fn conclude(&self, check: &Check, context: &RuleContext) -> InvariantVerdict {
        let mut result = require_evidence(check.rule.final_result(context), context);
        if let Some(watched) = &self.watched {
            result = watched.correct_result(context.invariant, result);
        }

        let mut verdict = InvariantVerdict::from_result(result, context);
        if self.watched.is_none() {
            note_omission(&mut verdict.judgement, context);
        }
        match &check.doubt {
            Some(doubt) if verdict.judgement.verdict != Verdict::Fail => doubt.clone(),
            _ => verdict,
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
            if self.settings.violated.contains(&verdict.invariant) {
                expect_violation(&mut verdict.judgement);
            }
            if let Some(watched) = &self.watched {
                watched.tolerate_gap(&mut verdict.judgement);
            }
        }
        verdicts
    }
}

/// Reverses the verdict on an invariant that the workflow expects to be violated: a violation passes, and an
/// invariant that held or was not applicable fails. An inconclusive verdict stays inconclusive, because missing
/// evidence proves neither.
fn expect_violation(judgement: &mut Judgement) {
    // A violation that is expected needs no excuse.
    judgement.finding = None;
    judgement.unchecked = None;
    judgement.denied = None;
    judgement.expected = format!("a violation of: {}", judgement.expected);
    judgement.verdict = match judgement.verdict {
        Verdict::Fail => Verdict::Pass,
        Verdict::Inconclusive => Verdict::Inconclusive,
        _ => Verdict::Fail,
    };
}
