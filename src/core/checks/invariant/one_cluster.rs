//! All running members have the same cluster ID and history, including those that are in no member list, and no installer replaces its cluster.
//!
//! Upstream: k0sproject/k0s#5149, gardener/etcd-druid#361, etcd-io/etcd#19307.

use std::collections::BTreeSet;

use super::replaced_cluster::ReplacedCluster;
use super::{
    IfWatched, InvariantInfo, Need, OnViolation, Policy, Rule, RuleContext, RuleResult, Violation,
};
use joinder_model::event::{Event, EventRecord, FindingKind, Harm, MemberId};
use joinder_model::state::{ClusterState, Split, SplitKind};

pub(super) const INFO: InvariantInfo = InvariantInfo {
    number: Some(1),
    requirement: "all running members have the same cluster ID and history",
    evidence: "the cluster ID in the status of each member, including those in no member list; a leader that does not list a running member, if that one leads too or has log entries that the leader lacks; for an installer or a task with `watchKubeadm`, a second `kubeadm init` after which etcd's log begins again",
    tolerance: "3 s for two histories with the same ID; an installer may repeat an `init` that has failed",
    inconclusive_if: "no member reported a cluster ID",
    advice: "keep an installer from resetting a node that still has the cluster's data",
    etcd_flags: &[
        "initial-cluster",
        "initial-cluster-state",
        "force-new-cluster",
    ],
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy {
    kind: FindingKind::Damage,
    on_violation: OnViolation::StopTasks,
    needs: &[Need::AllSamples],
    if_watched: IfWatched::ByDefault,
    follows_failed_join: false,
};

/// etcd's cluster IDs have the same format as its member IDs.
type ClusterId = MemberId;

#[derive(Default)]
pub(super) struct OneCluster {
    first_report: Option<ClusterReport>,
    /// The members that have reported the same ID.
    members: BTreeSet<MemberId>,
    last_report_seq: u64,
    has_reported_split: bool,
    replacement: ReplacedCluster,
}

struct ClusterReport {
    cluster_id: ClusterId,
    node: String,
    seq: u64,
}

impl Rule for OneCluster {
    /// Checks that each sampled member reports the same cluster ID as the first member that
    /// reported one, and that no two histories run at the same time.
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        self.replacement.check_event(record, context)?;
        // After a reset, `init` creates a cluster with a new ID.
        if record.event.begins_cluster() {
            self.first_report = None;
            self.members.clear();
            self.has_reported_split &= context.state.split.is_some();
        }

        let Event::EtcdSampled { node, sample } = &record.event else {
            return Ok(());
        };
        let Some(status) = &sample.status else {
            return Ok(());
        };
        let Some(cluster_id) = status.cluster_id else {
            return Ok(());
        };

        let first = self.first_report.get_or_insert_with(|| ClusterReport {
            cluster_id,
            node: node.clone(),
            seq: record.seq,
        });
        if cluster_id != first.cluster_id {
            // Name another node if possible, because the first report may be from this very node.
            let other_node =
                find_other_node_in(first.cluster_id, node, context.state).unwrap_or(&first.node);
            let actual = format!(
                "{node} is in cluster {cluster_id}, but {other_node} is in {}",
                first.cluster_id
            );
            let began = sample.time_since_last_answer();
            let began = began.unwrap_or_else(|| context.recent_past());
            let violation = Violation::new(actual, [first.seq, record.seq], began)
                .showing_on(Harm::SecondCluster, [node.clone()]);
            return Err(name_both_sides(violation, node, other_node));
        }

        if let Some(split) = &context.state.split
            && !self.replacement.has_happened()
            && !std::mem::replace(&mut self.has_reported_split, true)
        {
            return Err(violation_for_split(split, context));
        }

        self.members.insert(status.id);
        self.last_report_seq = record.seq;
        Ok(())
    }

    fn final_result(&self, context: &RuleContext) -> RuleResult {
        let Some(first) = &self.first_report else {
            return context.result_if_etcd_gave_no_evidence("no member reported a cluster ID");
        };

        let actual = format!("{}, of {} members", first.cluster_id, self.members.len());
        RuleResult::held(actual, [first.seq, self.last_report_seq])
    }
}

fn violation_for_split(split: &Split, context: &RuleContext) -> Violation {
    let (first, second) = (&split.first.node, &split.second.node);
    let culprits = match split.kind {
        SplitKind::HistoryRestarted => &[first][..],
        SplitKind::ClusterIdsDiffer | SplitKind::TwoLeaders => &[first, second],
    };

    let evidence = [split.first.seq, split.second.seq];
    let violation = Violation::new(describe_split(split), evidence, context.recent_past())
        .showing_on(Harm::SecondCluster, culprits.iter().copied().cloned());
    name_both_sides(violation, first, second)
}

fn name_both_sides(violation: Violation, first: &str, second: &str) -> Violation {
    if first == second {
        return violation
            .with_sentence(format!("etcd on {first} is now in another cluster"))
            .involving([first]);
    }

    let details = &violation.0.actual;
    let sentence = format!("{first} and {second} are in different etcd clusters\n{details}");
    violation.with_sentence(sentence).involving([first, second])
}

fn describe_split(split: &Split) -> String {
    let (first, second) = (&split.first.node, &split.second.node);
    match split.kind {
        SplitKind::ClusterIdsDiffer => format!("{first} and {second} have different cluster IDs"),
        SplitKind::HistoryRestarted => format!(
            "{first} leads a new history under the old cluster ID, at Raft index {}; {second} still has the old history, at index {}",
            split.first.raft_index, split.second.raft_index
        ),
        SplitKind::TwoLeaders => {
            format!("{first} and {second} each lead a cluster of their own, with the same ID")
        }
    }
}

/// Finds a node, other than `except`, whose member last reported this cluster ID.
fn find_other_node_in<'a>(
    cluster_id: ClusterId,
    except: &str,
    state: &'a ClusterState,
) -> Option<&'a str> {
    for (name, node) in &state.nodes {
        if name != except
            && let Some(status) = &node.status
            && status.value.cluster_id == Some(cluster_id)
        {
            return Some(name);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use crate::invariant::Invariant;
    use crate::invariant::event_fixture::EventFixture;
    use joinder_model::event::{Event, Verdict};

    const INVARIANT: Invariant = Invariant::OneCluster;

    #[test]
    fn a_member_of_another_cluster_breaks_it_though_no_list_holds_it() {
        let (verdict, actual) = EventFixture::three_voters()
            .in_cluster(3, 0xbad)
            .lists_voters(3, &[3])
            .judge(INVARIANT);
        assert_eq!(
            (verdict, actual.as_str()),
            (Verdict::Fail, "cp-3 is in cluster bad, but cp-1 is in c1")
        );
    }

    #[test]
    fn silence_after_a_restore_says_since_when() {
        let events = working_cluster().initialized().publish(Event::Restored {});

        let (verdict, actual) = events.judge(INVARIANT);
        assert_eq!(verdict, Verdict::Inconclusive);
        assert!(actual.contains("since a new cluster began at"), "{actual}");
    }

    /// All three members have committed 600 entries.
    fn working_cluster() -> EventFixture {
        EventFixture::three_voters()
            .at_index(1, 600)
            .at_index(2, 600)
            .at_index(3, 600)
            .sample_for(2)
    }

    #[test]
    fn a_first_member_that_founds_an_empty_cluster_with_the_same_id_breaks_it() {
        let events = working_cluster()
            .at_index(1, 7)
            .follows(2, 7, 0)
            .each_second(5, |events| {
                events.lists_voters(1, &[1]).lists_voters(2, &[1, 2, 3])
            });

        let (verdict, actual) = events.clone().judge(INVARIANT);
        assert_eq!(verdict, Verdict::Fail);
        assert!(actual.starts_with("cp-1 leads a new history"), "{actual}");
        assert_eq!(events.verdict(Invariant::SameList), Verdict::NotApplicable);
    }

    #[test]
    fn an_old_member_that_returns_after_the_new_log_has_overtaken_its_own_breaks_it() {
        let events = working_cluster()
            .does_not_answer(2)
            .does_not_answer(3)
            .starts_kubeadm(1, "init")
            .at_index(1, 7)
            .lists_voters(1, &[1])
            .at_index(1, 900)
            .lists_voters(1, &[1])
            .follows(3, 7, 0)
            .each_second(5, |events| {
                events.lists_voters(1, &[1]).lists_voters(3, &[1, 2, 3])
            });

        assert_eq!(events.verdict(INVARIANT), Verdict::Fail);
    }

    #[test]
    fn an_old_member_that_misses_every_second_sample_breaks_it() {
        let events = working_cluster().at_index(1, 7).follows(2, 7, 0);

        let events = events.each_second(5, |events| {
            events
                .lists_voters(1, &[1])
                .lists_voters(2, &[1, 2, 3])
                .does_not_answer(2)
        });

        assert_eq!(events.verdict(INVARIANT), Verdict::Fail);
    }

    #[test]
    fn a_member_with_the_address_of_no_sampled_node_needs_no_samples() {
        let events = EventFixture::new(2)
            .in_cluster(1, 0xc1)
            .each_second(15, |events| events.lists_new_learner(1, 2));

        assert_eq!(events.verdict(INVARIANT), Verdict::Pass);
    }

    #[test]
    fn a_forced_new_cluster_next_to_the_old_one_breaks_it() {
        let events = working_cluster()
            .follows(3, 8, 3)
            .at_index(3, 603)
            .each_second(5, |events| {
                events.lists_voters(1, &[1, 2, 3]).lists_voters(3, &[3])
            });

        let (verdict, actual) = events.judge(INVARIANT);
        assert_eq!(verdict, Verdict::Fail);
        assert!(actual.contains("each lead a cluster"), "{actual}");
    }

    #[test]
    fn members_that_lead_no_cluster_of_their_own_are_no_split() {
        let all_rewound = working_cluster()
            .at_index(1, 500)
            .at_index(2, 500)
            .at_index(3, 500)
            .sample_for(5);
        let one_wiped = working_cluster()
            .follows(3, 0, 0)
            .at_index(3, 0)
            .sample_for(5);
        let removed_unknowingly = working_cluster()
            .at_index(1, 650)
            .follows(3, 7, 0)
            .each_second(5, |events| {
                events.lists_voters(1, &[1, 2]).lists_voters(3, &[1, 2, 3])
            });
        let caught_up_again = working_cluster()
            .at_index(1, 7)
            .lists_voters(1, &[1])
            .at_index(1, 610)
            .sample_for(5);

        for events in [all_rewound, one_wiped, removed_unknowingly, caught_up_again] {
            assert_eq!(events.judge(INVARIANT).0, Verdict::Pass);
        }
    }

    #[test]
    fn a_reset_and_a_new_init_make_another_one() {
        let events = EventFixture::three_voters()
            .does_not_answer(1)
            .does_not_answer(2)
            .does_not_answer(3)
            .starts_kubeadm(1, "init")
            .in_cluster(1, 0xbad)
            .lists_voters(1, &[1]);
        assert_eq!(events.verdict(INVARIANT), Verdict::Pass);
        assert_eq!(
            EventFixture::new(1).initialized().verdict(INVARIANT),
            Verdict::Inconclusive,
            "no member answered"
        );
    }
}
