//! I1: all running members have the same cluster ID, including those that are in no member list, and no installer replaces its cluster.

use std::collections::BTreeSet;

use super::replaced_cluster::ReplacedCluster;
use super::{InvariantInfo, Rule, RuleContext, RuleResult, Violation};
use joinder_model::event::{Event, EventRecord, MemberId};
use joinder_model::state::ClusterState;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    number: Some(1),
    requirement: "all running members have the same cluster ID",
    evidence: "the cluster ID in the status of each member, including those in no member list; for an installer, a second `kubeadm init` after which etcd's log begins again",
    tolerance: "the workflow's own steps and scripts may replace the cluster; an installer may repeat an `init` that has failed",
    inconclusive_if: "no member reported a cluster ID",
    origin: "k0sproject/k0s#5149, gardener/etcd-druid#361",
    needs_all_samples: true,
    ..InvariantInfo::DEFAULTS
};

/// etcd's cluster IDs have the same format as its member IDs.
type ClusterId = MemberId;

#[derive(Default)]
pub(super) struct OneCluster {
    first_report: Option<ClusterReport>,
    /// The members that have reported the same ID.
    members: BTreeSet<MemberId>,
    last_report_seq: u64,
    /// Reported at the end, so that the installer's expectations still show what it has lost.
    replacement: ReplacedCluster,
}

struct ClusterReport {
    cluster_id: ClusterId,
    node: String,
    seq: u64,
}

impl Rule for OneCluster {
    /// Checks that each sampled member reports the same cluster ID as the first member that
    /// reported one.
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        self.replacement.apply(record, context);
        // After a reset, `init` creates a cluster with a new ID.
        if record.event.begins_cluster() {
            self.first_report = None;
            self.members.clear();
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
            return Err(Violation::new(actual, [first.seq, record.seq]));
        }

        self.members.insert(status.id);
        self.last_report_seq = record.seq;
        Ok(())
    }

    fn final_result(&self, context: &RuleContext) -> RuleResult {
        if let Some(violation) = self.replacement.violation() {
            return RuleResult::Violated(violation.clone());
        }
        let Some(first) = &self.first_report else {
            return context.result_if_etcd_gave_no_evidence("no member reported a cluster ID");
        };

        let actual = format!("{}, of {} members", first.cluster_id, self.members.len());
        RuleResult::held(actual, [first.seq, self.last_report_seq])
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
    use joinder_model::event::Verdict;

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
