//! Which invariants apply to a cluster that commands create, and what missing evidence means there.

use super::{CaseSetup, IfWatched, Invariant, Need, RuleResult};
use joinder_model::event::{
    ClusterWatch, ENFORCE_FLAG, Event, EventRecord, Judgement, Verdict, WatchNotice,
};
use joinder_model::state::WatchRecord;

/// Before this version, the feature gate `EtcdLearnerMode` may be off.
pub(super) const FIRST_MINOR_WITH_ONLY_LEARNERS: u64 = 32;

impl Invariant {
    /// Whether it can be judged in a cluster that commands create.
    pub(crate) fn applies_to_watched_cluster(self) -> bool {
        let if_watched = self.policy().if_watched;
        matches!(if_watched, IfWatched::IfEnforced | IfWatched::ByDefault)
    }

    pub fn is_about_the_run(self) -> bool {
        self.policy().if_watched == IfWatched::Always
    }
}

pub(super) struct WatchedClusterChecks {
    record: WatchRecord,
    has_member_responded: bool,
    adds_learners: bool,
}

impl WatchedClusterChecks {
    pub(super) fn new(plan: ClusterWatch) -> Self {
        Self {
            record: WatchRecord::new(plan),
            has_member_responded: false,
            adds_learners: true,
        }
    }

    pub(super) fn apply(&mut self, entry: &EventRecord) {
        match &entry.event {
            Event::Watched { notice } => {
                self.record.apply(notice, entry.time);
                self.adds_learners = !may_add_voters(&self.record.kubernetes);
                // The members of a replaced cluster do not count.
                if matches!(notice, WatchNotice::Attached { .. }) && self.record.clusters.len() == 1
                {
                    self.has_member_responded = false;
                }
            }
            Event::EtcdSampled { sample, .. } if sample.status.is_some() => {
                self.has_member_responded = true;
            }
            _ => {}
        }
    }

    pub(super) fn update_setup(&self, setup: &mut CaseSetup) {
        setup.has_external_etcd = self.record.has_external_etcd;
        setup.has_etcd_services = self.record.has_external_etcd;
        setup.adds_learners = self.adds_learners;
    }

    pub(super) fn is_enforced(&self) -> bool {
        self.record.plan.is_enforced
    }

    fn describe_missing_evidence(&self) -> Option<String> {
        self.record.describe_missing_nodes().or_else(|| {
            (!self.has_member_responded).then(|| "no member of etcd has responded".to_owned())
        })
    }

    /// Why the invariant does not apply, by what is known so far.
    pub(super) fn find_exemption(&self, invariant: Invariant) -> Option<Exemption<'_>> {
        let policy = invariant.policy();
        match policy.if_watched {
            IfWatched::Never => Some(Exemption::NotCreatedByJoinder),
            IfWatched::IfEnforced if !self.is_enforced() => Some(Exemption::NotEnforced),
            IfWatched::IfEnforced if policy.needs(Need::RecordedJoins) => {
                let node = self.record.node_with_unrecorded_join.as_deref()?;
                Some(Exemption::UnrecordedJoin { node })
            }
            _ => None,
        }
    }

    /// Corrects what a rule has concluded at the end of the case for what joinder has not seen.
    pub(super) fn correct_result(&self, invariant: Invariant, result: RuleResult) -> RuleResult {
        if let Some(exemption) = self.find_exemption(invariant) {
            return RuleResult::NotApplicable(exemption.to_string());
        }
        if invariant.is_about_the_run() || matches!(result, RuleResult::Violated(_)) {
            return result;
        }
        let is_optional = self.record.clusters.is_empty() && !self.record.requires_cluster();
        match self.describe_missing_evidence() {
            Some(reason) if is_optional => RuleResult::NotApplicable(reason),
            Some(reason) => RuleResult::Inconclusive(reason),
            None => result,
        }
    }

    /// By default, a gap in the evidence must not turn a job red. Having seen nothing at all of a required cluster is no gap.
    pub(super) fn tolerate_gap(&self, judgement: &mut Judgement) {
        let is_blind = !self.has_member_responded && self.record.requires_cluster();
        if !is_blind {
            self.turn_into_gap(judgement);
        }
    }

    /// A job may try again after a cluster in which etcd has never started.
    pub(super) fn mark_as_earlier_cluster(&self, judgement: &mut Judgement) {
        self.turn_into_gap(judgement);
        if judgement.lacks_evidence {
            judgement.actual = format!("in an earlier cluster, {}", judgement.actual);
        }
    }

    fn turn_into_gap(&self, judgement: &mut Judgement) {
        if judgement.verdict == Verdict::Inconclusive && !self.is_enforced() {
            judgement.verdict = Verdict::NotApplicable;
            judgement.lacks_evidence = true;
        }
    }
}

pub(super) enum Exemption<'a> {
    NotCreatedByJoinder,
    NotEnforced,
    UnrecordedJoin { node: &'a str },
}

impl std::fmt::Display for Exemption<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::NotCreatedByJoinder => f.write_str("a command creates the cluster"),
            Self::NotEnforced => write!(f, "it is only judged with {ENFORCE_FLAG}"),
            Self::UnrecordedJoin { node } => write!(f, "kubeadm on {node} was not recorded"),
        }
    }
}

fn may_add_voters(kubernetes: &str) -> bool {
    let version = semver::Version::parse(kubernetes.trim_start_matches('v'));
    version.is_ok_and(|version| version.minor < FIRST_MINOR_WITH_ONLY_LEARNERS)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariant::event_fixture::EventFixture;
    use joinder_model::event::{Harm, MemberMilestone};

    fn one_voter(kubernetes: &str) -> EventFixture {
        EventFixture::attached(kubernetes, 3)
            .in_cluster(1, 0xc1)
            .lists_voters(1, &[1])
    }

    fn adds_voter(events: EventFixture) -> EventFixture {
        events
            .lists_nameless_voter(1, 2)
            .reaches_without_name(2, MemberMilestone::Founded)
    }

    fn enforced(events: EventFixture, invariant: Invariant) -> Verdict {
        events.judge_watched(invariant, true).verdict
    }

    fn by_default(events: EventFixture, invariant: Invariant) -> Verdict {
        events.judge_watched(invariant, false).verdict
    }

    #[test]
    fn a_new_voter_counts_by_default() {
        for joining in [
            one_voter("v1.36.3").starts_kubeadm(2, "join"),
            one_voter("v1.38.0-alpha.0.12+0123abc").starts_unrecorded_kubeadm(2, "join"),
        ] {
            let events = adds_voter(joining);

            assert_eq!(
                by_default(events.clone(), Invariant::LearnerFirst),
                Verdict::Fail
            );
            assert_eq!(enforced(events, Invariant::LearnerFirst), Verdict::Fail);
        }
    }

    #[test]
    fn the_other_invariants_are_only_judged_if_they_are_enforced() {
        let events = one_voter("v1.36.3").lists_new_learners(1, &[2, 3]);

        let judgement = events.judge_watched(Invariant::LearnerLimit, false);

        assert_eq!(judgement.found_verdict(), Verdict::NotApplicable);
    }

    #[test]
    fn by_default_a_gap_is_only_named_but_a_cluster_without_any_sample_is_inconclusive() {
        let failure = WatchNotice::Failed {
            reason: "cannot watch cp-2".into(),
        };
        let with_gap = one_voter("v1.36.3").notices(failure);
        let silent = EventFixture::attached("v1.36.3", 1).does_not_answer(1);

        let judgement = with_gap.judge_watched(Invariant::OneCluster, false);

        assert_eq!(judgement.verdict, Verdict::NotApplicable);
        assert!(judgement.lacks_evidence);
        for events in [silent, EventFixture::default()] {
            assert_eq!(
                by_default(events, Invariant::OneCluster),
                Verdict::Inconclusive
            );
        }
    }

    #[test]
    fn an_old_kubeadm_may_add_a_voter() {
        let events = adds_voter(one_voter("v1.28.9").starts_kubeadm(2, "join"));
        assert_eq!(
            enforced(events, Invariant::LearnerFirst),
            Verdict::NotApplicable
        );
    }

    #[test]
    fn a_slow_join_that_is_not_recorded_is_not_blamed() {
        let slow_join = |events: EventFixture| events.lists_new_learner(1, 2).repeat_samples(30);
        let unrecorded = one_voter("v1.36.3").starts_unrecorded_kubeadm(2, "join");
        let ended = one_voter("v1.36.3")
            .starts_kubeadm(2, "join")
            .ends_kubeadm(2, Some(0), None);

        assert_eq!(
            enforced(slow_join(unrecorded), Invariant::Started),
            Verdict::NotApplicable
        );
        assert_eq!(
            enforced(slow_join(ended), Invariant::Started),
            Verdict::Fail
        );
    }

    #[test]
    fn nothing_holds_for_a_cluster_with_a_node_that_was_not_watched() {
        let failure = WatchNotice::Failed {
            reason: "cannot watch cp-2".into(),
        };

        assert_eq!(
            enforced(one_voter("v1.36.3"), Invariant::OneCluster),
            Verdict::Pass
        );
        for events in [
            one_voter("v1.36.3").notices(failure),
            EventFixture::default(),
        ] {
            assert_eq!(
                enforced(events, Invariant::OneCluster),
                Verdict::Inconclusive
            );
        }
    }

    #[test]
    fn nothing_holds_without_samples_or_for_writes_that_were_not_read_back() {
        let silent = EventFixture::attached("v1.36.3", 1).does_not_answer(1);
        let unread = one_voter("v1.36.3").each_second(60, |events| {
            events.acknowledged_write(1).lists_voters(1, &[1])
        });

        assert_eq!(
            enforced(unread.clone().reads_back(1, 1), Invariant::WritesKept),
            Verdict::Pass
        );
        for (events, invariant) in [
            (silent, Invariant::OneCluster),
            (unread, Invariant::WritesKept),
        ] {
            assert_eq!(enforced(events, invariant), Verdict::Inconclusive);
        }
    }

    #[test]
    fn an_external_etcd_is_judged_and_no_join_must_add_a_member() {
        let unsampled = EventFixture::attached("v1.36.3", 3).notices(WatchNotice::ExternalEtcd);
        let joined = unsampled
            .clone()
            .in_cluster(1, 0xc1)
            .lists_voters(1, &[1])
            .starts_kubeadm(2, "join")
            .ends_kubeadm(2, Some(0), None)
            .joined(2);

        assert_eq!(
            enforced(joined.clone(), Invariant::OneCluster),
            Verdict::Pass
        );
        assert_eq!(
            enforced(joined, Invariant::Promoted),
            Verdict::NotApplicable
        );
        assert_eq!(
            enforced(unsampled.initialized(), Invariant::OneCluster),
            Verdict::Inconclusive
        );
    }

    #[test]
    fn the_limit_of_learners_is_that_of_the_manifests() {
        let two_learners = |events: EventFixture| {
            enforced(
                events.lists_new_learners(1, &[2, 3]),
                Invariant::LearnerLimit,
            )
        };
        assert_eq!(two_learners(one_voter("v1.36.3")), Verdict::Fail);
        assert_eq!(
            two_learners(one_voter("v1.36.3").allows_learners(1, 2)),
            Verdict::Pass
        );
    }

    #[test]
    fn writes_may_only_go_with_their_cluster() {
        let written = one_voter("v1.36.3")
            .writes_unique_key(1)
            .writes_unique_key(2);
        let initialized_again = written
            .clone()
            .starts_unrecorded_kubeadm(1, "reset")
            .does_not_answer(1)
            .wait_ms(10)
            .starts_unrecorded_kubeadm(1, "init")
            .lists_voters(1, &[1]);

        let lost = written
            .clone()
            .reads_back(2, 2)
            .judge_watched(Invariant::WritesKept, true);
        assert_eq!(
            (lost.verdict, lost.damage()),
            (Verdict::Fail, Some(Harm::LostWrites))
        );
        for events in [
            written.reads_back(1, 2),
            initialized_again.writes_unique_key(3).reads_back(3, 3),
        ] {
            assert_eq!(enforced(events, Invariant::WritesKept), Verdict::Pass);
        }
    }
}
