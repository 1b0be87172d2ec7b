//! I1: all running members have the same cluster ID, including those that are in no member list.

use std::collections::BTreeSet;

use super::{About, End, Rule, Shown, View};
use crate::event::{Entry, Event, MemberId};
use crate::state::NodeState;

pub(super) const ABOUT: About = About {
    title: "I1 one-cluster",
    wanted: "all running members have the same cluster ID",
    evidence: "the cluster ID in the status of each member, also of those that no list holds",
    inconclusive: "no member reported a cluster ID",
    origin: "k0sproject/k0s#5149, gardener/etcd-druid#361",
    needs_all_samples: true,
    ..About::USUAL
};

/// The first reported ID, by whom, and who has reported it since.
#[derive(Default)]
pub(super) struct OneCluster {
    first: Option<(MemberId, String, u64)>,
    members: BTreeSet<MemberId>,
    last: u64,
}

impl Rule for OneCluster {
    fn apply(&mut self, entry: &Entry, view: &View) -> Option<Shown> {
        if entry.event.begins_cluster() {
            // a new cluster after a reset
            *self = Self::default();
        }
        let Event::Etcd { node, sample } = &entry.event else {
            return None;
        };
        let status = sample
            .status
            .as_ref()
            .filter(|status| status.cluster != MemberId(0))?;
        let (id, who, seq) = self
            .first
            .get_or_insert_with(|| (status.cluster, node.clone(), entry.seq));
        if *id != status.cluster {
            // the first one to report the other cluster may be this very node
            let is_there = |(name, other): &(&String, &NodeState)| {
                *name != node
                    && other
                        .status
                        .as_ref()
                        .is_some_and(|s| s.value.cluster == *id)
            };
            let who = view
                .nodes
                .iter()
                .find(is_there)
                .map_or(&*who, |(name, _)| name);
            let saw = format!(
                "{node} is in cluster {}, but {who} is in {id}",
                status.cluster
            );
            return Some(Shown::new(saw, [*seq, entry.seq]));
        }
        self.members.insert(status.id);
        self.last = entry.seq;
        None
    }

    fn end(&self, view: &View) -> End {
        match &self.first {
            Some((id, _, seq)) => End::Held(Shown::new(
                format!("{id}, of {} members", self.members.len()),
                [*seq, self.last],
            )),
            None => view.without_answers("no member reported a cluster ID"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixture::EventFixture;
    use crate::event::Verdict;
    use crate::invariant::Invariant;

    const ONE: Invariant = Invariant::OneCluster;

    #[test]
    fn a_member_of_another_cluster_breaks_it_though_no_list_holds_it() {
        let tale = || EventFixture::of_three();
        let broken = tale().cluster(3, 0xbad).looks(3, &[3]).judged(ONE);
        assert_eq!(
            (broken.0, broken.1.as_str()),
            (Verdict::Fail, "cp-3 is in cluster bad, but cp-1 is in c1")
        );
    }

    #[test]
    fn a_reset_and_a_new_init_make_another_one() {
        let tale = EventFixture::of_three()
            .down(1)
            .down(2)
            .down(3)
            .kubeadm(1, "init")
            .cluster(1, 0xbad)
            .looks(1, &[1]);
        assert_eq!(tale.judged(ONE).0, Verdict::Pass);
        assert_eq!(
            EventFixture::new(1).initialized().judged(ONE).0,
            Verdict::Inconclusive,
            "nobody told"
        );
    }
}
