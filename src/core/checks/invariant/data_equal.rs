//! All voters have the same data: at the same revision and compacted revision, their hashes are equal.
//!
//! Upstream: etcd-io/etcd#13766, #14139.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{
    IfWatched, InvariantInfo, Need, ONE_VOTER, OnViolation, Policy, Rule, RuleContext, RuleResult,
    Violation,
};
use joinder_model::event::upstream::denial::is_denial;
use joinder_model::event::{DeniedRequest, Event, EventRecord, FindingKind, Harm, Notice, Server};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    number: Some(10),
    requirement: "at the same revision, all voters have the same data",
    evidence: "each voter's `HashKV` at the end of each task, and every 10 s while there is no learner; compared where revision and compacted revision are equal",
    tolerance: "it differs twice in a row: a running compaction shows in one round only",
    inconclusive_if: "the voters were asked in a quiet cluster, and one of them gave no hash at all, or none the last two times; or their last hashes differed",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy {
    kind: FindingKind::Damage,
    on_violation: OnViolation::StopTasks,
    needs: &[Need::AllSamples, Need::OneCluster],
    if_watched: IfWatched::ByDefault,
    follows_failed_join: false,
};

/// The hashes of this many revisions are remembered.
const MAX_REVISIONS: usize = 16;
/// After a fault or an outage of a member, voters may not answer for this long.
const SETTLE_TIME: Duration = Duration::from_secs(10);

/// Only hashes of the same version of the data can be compared.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct DataVersion {
    revision: u64,
    compact_revision: u64,
}

struct HashReport {
    node: String,
    hash: u32,
    time: Stamp,
    seq: u64,
}

/// The times that a voter gave no hash, although nothing disturbed etcd.
struct HashErrors {
    first_reason: String,
    count: usize,
}

#[derive(Default)]
pub(super) struct DataEqual {
    reports: BTreeMap<DataVersion, Vec<HashReport>>,
    /// The pairs of nodes whose hashes differed last time. One difference may be caused by a running compaction.
    /// Each has the time from its last equal hashes to its first different ones.
    differing_pairs: BTreeMap<[String; 2], TimeRange>,
    /// By pair of nodes, in the current cluster.
    last_equal_times: BTreeMap<[String; 2], Stamp>,
    /// Why etcd has refused the last request for a hash, if it has.
    denial: Option<String>,
    /// The pairs that still differed when a new cluster began, and so can never be checked again.
    differing_pairs_of_earlier_clusters: BTreeSet<[String; 2]>,
    equal_count: u64,
    last_equal_revision: u64,
    last_equal_evidence: Vec<u64>,
    compared_nodes: BTreeSet<String>,
    /// By node, since its hash was last compared.
    hash_errors: BTreeMap<String, HashErrors>,
}

impl Rule for DataEqual {
    /// Compares each hash of its data that a voter reports (etcd's `HashKV`) with the hashes of the other voters. If
    /// a voter that should answer gives no hash, remembers its error.
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        if record.event.begins_cluster() {
            self.start_new_cluster();
        }
        let Event::Noticed { node, notice, .. } = &record.event else {
            return Ok(());
        };

        match notice {
            &Notice::DataHash {
                revision,
                compact_revision,
                hash,
                ..
            } => {
                // The hash covers the history since the last compaction, so it depends on both revisions.
                let version = DataVersion {
                    revision,
                    compact_revision,
                };
                let report = HashReport {
                    node: node.clone(),
                    hash,
                    time: record.time,
                    seq: record.seq,
                };
                self.compare_hash(version, report, context)?;
            }
            Notice::NoDataHash { reason } if is_denial(Server::Etcd, reason) => {
                self.denial = Some(reason.clone());
            }
            Notice::NoDataHash { reason } if is_expected_to_answer(node, context) => {
                let errors = self.hash_errors.entry(node.clone()).or_insert(HashErrors {
                    first_reason: reason.clone(),
                    count: 0,
                });
                errors.count += 1;
            }
            _ => {}
        }
        Ok(())
    }

    /// The invariant has held if two voters reported equal hashes at least once. Hashes that differed when the voters
    /// were last asked make it inconclusive, because only a repeated difference is a violation.
    fn final_result(&self, context: &RuleContext) -> RuleResult {
        if let Some([first, second]) = self.differing_pairs_of_earlier_clusters.first() {
            return RuleResult::Inconclusive(format!(
                "{first} and {second} differed in the last round of an earlier cluster and were not checked again"
            ));
        }
        if let Some([first, second]) = self.differing_pairs.keys().next() {
            return RuleResult::Inconclusive(format!(
                "{first} and {second} differed in the last round and were not checked again"
            ));
        }
        if let Some(error) = &self.denial {
            return RuleResult::Denied(DeniedRequest::new(
                Server::Etcd,
                "a hash of its data",
                error,
            ));
        }
        if self.equal_count > 0 {
            // A single timeout leaves little unseen.
            let unchecked = self
                .hash_errors
                .iter()
                .find(|(node, errors)| errors.count > 1 || !self.compared_nodes.contains(*node));
            // A split can leave a voter without a quorum, and then nothing counts as held anyway.
            if let Some((node, errors)) = unchecked.filter(|_| context.state.split.is_none()) {
                let reason = &errors.first_reason;
                return RuleResult::Inconclusive(format!(
                    "{node} gave no hash to compare: {reason}"
                ));
            }

            let actual = format!(
                "equal {} times, at last at revision {}",
                self.equal_count, self.last_equal_revision
            );
            return RuleResult::held(actual, self.last_equal_evidence.clone());
        }

        // No two hashes were ever compared.
        match self.hash_errors.values().next() {
            Some(errors) => RuleResult::Inconclusive(format!(
                "no two voters gave the hash of one revision: {}",
                errors.first_reason
            )),
            None if context.state.max_voters == 1 => RuleResult::NotApplicable(ONE_VOTER.into()),
            None => RuleResult::NotApplicable("there were never two working voters to ask".into()),
        }
    }
}

impl DataEqual {
    /// Forgets all hashes, because a new cluster has other data and counts its revisions from the start. Nodes whose
    /// hashes have just differed can no longer be compared again.
    fn start_new_cluster(&mut self) {
        self.reports.clear();
        self.last_equal_times.clear();
        let differing_pairs = std::mem::take(&mut self.differing_pairs);
        (self.differing_pairs_of_earlier_clusters).extend(differing_pairs.into_keys());
    }

    /// Compares one voter's hash with those that the other voters have just reported for the same version of the
    /// data, and remembers it.
    fn compare_hash(
        &mut self,
        version: DataVersion,
        report: HashReport,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        let mut reports_of_round = self.reports.remove(&version).unwrap_or_default();

        // joinder asks the voters in rounds, each voter once, and only compares within a round. So a second report of
        // the same node begins the next round.
        let begins_new_round = reports_of_round
            .iter()
            .any(|other| other.node == report.node);
        if begins_new_round {
            reports_of_round.clear();
        }

        for other in &reports_of_round {
            self.compare_two_voters(version.revision, other, &report, context)?;
        }
        reports_of_round.push(report);
        self.reports.insert(version, reports_of_round);

        // Forget the oldest revisions.
        while self.reports.len() > MAX_REVISIONS {
            self.reports.pop_first();
        }
        Ok(())
    }

    /// Compares the hashes that two voters have reported of their data at the same revision. A
    /// running compaction can make them differ once, so it is only a violation if the same two
    /// nodes differ twice in a row.
    fn compare_two_voters(
        &mut self,
        revision: u64,
        first: &HashReport,
        second: &HashReport,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        let mut node_pair = [first.node.clone(), second.node.clone()];
        node_pair.sort();

        if first.hash == second.hash {
            self.denial = None;
            self.differing_pairs.remove(&node_pair);
            self.last_equal_times.insert(node_pair.clone(), second.time);
            self.hash_errors.retain(|node, _| !node_pair.contains(node));
            self.compared_nodes.extend(node_pair);
            self.equal_count += 1;
            self.last_equal_revision = revision;
            self.last_equal_evidence = vec![first.seq, second.seq];
            return Ok(());
        }

        if let Some(began) = self.differing_pairs.get(&node_pair) {
            return Err(repeated_difference(revision, first, second, *began));
        }
        let last_equal = self.last_equal_times.get(&node_pair).copied();
        let since = last_equal.or(context.state.last_arrival_of_member());
        let since = since.unwrap_or_default().max(context.state.cluster_began);
        (self.differing_pairs).insert(node_pair, TimeRange::new(since, second.time));
        Ok(())
    }
}

/// Whether the node's member has no reason to be silent: nothing has disturbed etcd for a while,
/// and the node's join has not failed.
fn is_expected_to_answer(node: &str, context: &RuleContext) -> bool {
    let state = context.state;
    let settle_time = state.extend_for_election(SETTLE_TIME);
    state.is_steady_for(settle_time) && !state.join_failed(node)
}

/// The violation that two voters have reported different hashes of their data for the second time
/// in a row.
fn repeated_difference(
    revision: u64,
    first: &HashReport,
    second: &HashReport,
    began: TimeRange,
) -> Violation {
    let actual = format!(
        "at revision {revision}, for the second time, {} has hash {:08x} and {} {:08x}",
        first.node, first.hash, second.node, second.hash
    );
    Violation::new(actual, [first.seq, second.seq], began)
        .involving([&first.node, &second.node])
        .showing(Harm::MembersDisagree)
}

#[cfg(test)]
mod tests {
    use crate::invariant::Invariant;
    use crate::invariant::event_fixture::EventFixture;
    use joinder_model::event::Verdict;

    const INVARIANT: Invariant = Invariant::DataEqual;

    #[test]
    fn two_hashes_of_one_revision_break_it_the_second_time() {
        let equal = EventFixture::three_voters()
            .reports_hash(1, 100, 10, 7)
            .reports_hash(2, 100, 10, 7)
            .reports_hash(3, 100, 10, 7);
        assert_eq!(
            equal.clone().judge(INVARIANT),
            (
                Verdict::Pass,
                "equal 3 times, at last at revision 100".into()
            )
        );
        let once = equal
            .reports_hash(1, 200, 10, 8)
            .reports_hash(2, 200, 10, 9);
        assert_eq!(
            once.clone().verdict(INVARIANT),
            Verdict::Inconclusive,
            "a compaction may have been under way"
        );
        assert_eq!(
            once.clone()
                .reports_hash(1, 300, 10, 5)
                .reports_hash(2, 300, 10, 5)
                .verdict(INVARIANT),
            Verdict::Pass
        );
        let (verdict, actual) = once
            .reports_hash(1, 300, 10, 5)
            .reports_hash(2, 300, 10, 6)
            .judge(INVARIANT);
        assert_eq!(verdict, Verdict::Fail);
        assert_eq!(
            actual,
            "at revision 300, for the second time, cp-1 has hash 00000005 and cp-2 00000006"
        );
    }

    #[test]
    fn without_writes_each_round_is_compared_separately() {
        let differed = EventFixture::three_voters()
            .reports_hash(1, 100, 10, 7)
            .reports_hash(2, 100, 10, 8);

        let settled = differed
            .clone()
            .reports_hash(1, 100, 10, 9)
            .reports_hash(2, 100, 10, 9);
        assert_eq!(
            settled.verdict(INVARIANT),
            Verdict::Pass,
            "the first answer of a round is not compared with the last one of another"
        );

        let twice = differed
            .reports_hash(1, 100, 10, 7)
            .reports_hash(2, 100, 10, 8);
        assert_eq!(twice.verdict(INVARIANT), Verdict::Fail);
    }

    #[test]
    fn it_does_not_hold_for_a_voter_that_was_not_compared() {
        let two_agree = |events: EventFixture| {
            events
                .reports_hash(1, 100, 10, 7)
                .reports_hash(2, 100, 10, 7)
        };
        let never = two_agree(EventFixture::three_voters()).gives_no_hash(3);
        let missed_one =
            two_agree(two_agree(EventFixture::three_voters()).reports_hash(3, 100, 10, 7))
                .gives_no_hash(3);
        let missed_two = two_agree(missed_one.clone()).gives_no_hash(3);

        assert_eq!(never.verdict(INVARIANT), Verdict::Inconclusive);
        assert_eq!(missed_one.verdict(INVARIANT), Verdict::Pass);
        assert_eq!(missed_two.verdict(INVARIANT), Verdict::Inconclusive);
    }

    #[test]
    fn a_voter_that_a_split_has_left_without_a_quorum_needs_no_hash() {
        let events = EventFixture::three_voters()
            .reports_hash(1, 100, 10, 7)
            .reports_hash(2, 100, 10, 7)
            .gives_no_hash(3)
            .in_cluster(2, 0xbad)
            .lists_voters(2, &[2]);

        assert_eq!(events.verdict(INVARIANT), Verdict::NotApplicable);
    }

    #[test]
    fn other_revisions_and_other_compactions_are_not_compared() {
        let events = EventFixture::three_voters()
            .reports_hash(1, 100, 10, 7)
            .reports_hash(2, 101, 10, 8)
            .reports_hash(3, 100, 50, 9);
        assert_eq!(events.verdict(INVARIANT), Verdict::NotApplicable);
    }

    #[test]
    fn a_new_cluster_neither_confirms_nor_clears_a_difference() {
        let new_cluster = EventFixture::three_voters()
            .reports_hash(1, 100, 10, 7)
            .reports_hash(2, 100, 10, 8)
            .starts_kubeadm(1, "init");

        let differed = new_cluster
            .clone()
            .reports_hash(1, 50, 10, 3)
            .reports_hash(2, 50, 10, 4);
        assert_eq!(differed.clone().verdict(INVARIANT), Verdict::Inconclusive);

        let differed_twice = differed
            .reports_hash(1, 60, 10, 5)
            .reports_hash(2, 60, 10, 6);
        assert_eq!(differed_twice.verdict(INVARIANT), Verdict::Fail);

        let equal = new_cluster
            .reports_hash(1, 50, 10, 3)
            .reports_hash(2, 50, 10, 3);
        assert_eq!(equal.verdict(INVARIANT), Verdict::Inconclusive);
    }
}
