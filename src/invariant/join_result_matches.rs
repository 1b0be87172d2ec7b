//! I7: kubeadm's result of a join is true. A successful join has added a started voter that serves clients; a failed one
//! leaves no voter without a name, because that would be hard to repair.

use std::time::Duration;

use super::{About, End, Examples, Rule, Shown, View};
use crate::event::{Entry, Event, Member, Work};
use crate::state::Held;
use crate::sys::clock::{Stamp, human};

pub(super) const ABOUT: About = About {
    title: "I7 truthful",
    wanted: "a successful join has given a started voter that serves, and a failed one leaves no voter without a name",
    evidence: "the ends of the step and of kubeadm, the member list, the member's own status",
    tolerance: "10 s; what a failed join has left is read 1 s after it",
    inconclusive: "no voter answered after a join",
    origin: "kubernetes/kubeadm#3111, #3317; kubernetes/kubernetes#138403",
    known_with_join: true,
    ..About::USUAL
};

/// kubeadm has already waited for the member; this is time for the samples.
const WITHIN: Duration = Duration::from_secs(10);
/// The remains of a failed join are read this long after it.
const RESIDUE: Duration = Duration::from_secs(1);

/// Joins that ended.
#[derive(Default)]
pub(super) struct Truthful {
    open: Vec<Claim>,
    seen: Examples,
}

/// kubeadm's result of a join.
struct Claim {
    node: String,
    joined: bool,
    at: Stamp,
    seq: u64,
}

/// What a sample shows about a claim.
enum Look {
    True(String, Vec<u64>),
    False(String, Vec<u64>),
    NotYet,
}

impl Rule for Truthful {
    fn apply(&mut self, told: &Entry, view: &View) -> Option<Shown> {
        let claim = |node: &String, joined| Claim {
            node: node.clone(),
            joined,
            at: told.at,
            seq: told.seq,
        };
        let member = |node: &String| {
            view.nodes
                .get(node)
                .filter(|node| node.has_member && !view.setup.has_external_etcd)
        };
        match &told.event {
            Event::Worked {
                work: Work::Join,
                on,
                ..
            } if member(on).is_some() => self.open.push(claim(on, true)),
            Event::Etcd { .. } => {}
            Event::KubeadmFinished { node, code, .. } => {
                // the view already includes the end of this join
                if *code != Some(0) && member(node).is_some_and(|node| node.joined == Some(told.at))
                {
                    self.open.push(claim(node, false));
                }
                return None;
            }
            Event::KubeadmStarted { node, .. } => {
                // a node that joins again or was removed has no open claims
                self.open.retain(|claim| claim.node != *node);
                return None;
            }
            _ => return None,
        }
        self.look(view)
    }

    fn end(&self, view: &View) -> End {
        // After a failed join, the last lists are the best information.
        let last = view
            .nodes
            .values()
            .filter_map(|node| node.list.as_ref())
            .max_by_key(|list| list.last);
        let mut seen = self.seen.clone();
        for claim in &self.open {
            match last
                .filter(|list| !claim.joined && list.last >= claim.at)
                .map(|list| residue(claim, list, view))
            {
                Some(Look::True(saw, shows)) => seen.push(saw, shows),
                Some(Look::False(saw, shows)) => {
                    return End::Broken(Shown::new(saw, shows).on(&claim.node));
                }
                Some(Look::NotYet) | None => return unconfirmed(claim, view),
            }
        }
        if seen.is_empty() {
            return view.without_joins();
        }
        End::Held(seen.shown("", "; "))
    }
}

impl Truthful {
    fn look(&mut self, view: &View) -> Option<Shown> {
        let mut open = Vec::new();
        for claim in std::mem::take(&mut self.open) {
            match if claim.joined {
                joined(&claim, view)
            } else {
                failed(&claim, view)
            } {
                Look::True(saw, shows) => self.seen.push(saw, shows),
                Look::False(saw, shows) => return Some(Shown::new(saw, shows).on(&claim.node)),
                Look::NotYet => open.push(claim),
            }
        }
        self.open = open;
        None
    }
}

/// The result if the case ended before the samples showed whether a claim is true.
fn unconfirmed(claim: &Claim, view: &View) -> End {
    let why = format!("no voter answered after the join of {}", claim.node);
    if view.was_interrupted_since(claim.at) {
        return End::NotApplicable(format!("{why}, while the workflow had members down"));
    }
    // an unchanged list is only published once a second
    let last_sample = view
        .nodes
        .keys()
        .filter_map(|node| view.last(node))
        .map(|sample| sample.seen)
        .max();
    if !claim.joined && last_sample.is_some_and(|seen| seen.since(claim.at) < view.extended(WITHIN))
    {
        return End::NotApplicable(format!(
            "the case ended right after the join of {} had failed",
            claim.node
        ));
    }
    End::Inconclusive(why)
}

fn joined(claim: &Claim, view: &View) -> Look {
    let node = view.nodes.get(&claim.node);
    let own = node
        .and_then(|node| view.fresh(node.status.as_ref()))
        .filter(|status| !status.value.learner);
    // the member has the name that kubeadm was given, which need not be the container's
    let is_its = |member: &&Member| {
        let answers_there = node
            .and_then(|node| node.status.as_ref())
            .is_some_and(|status| status.value.id == member.id);
        member.started()
            && (answers_there
                || member.name == claim.node
                || view.node_of(member) == Some(&claim.node))
    };
    let entry = view
        .latest()
        .and_then(|list| Some((list, list.value.iter().find(is_its)?)));
    match (own, entry) {
        (Some(own), Some((list, member))) if !member.learner && member.id == own.value.id => {
            Look::True(
                format!("{} joined, and is a voter that serves", claim.node),
                vec![claim.seq, list.seq, own.seq],
            )
        }
        // without the node's agent, nobody can tell
        _ if view.lost(&claim.node).is_some() => Look::NotYet,
        (own, entry) if view.now.since(claim.at) >= view.extended(WITHIN) => {
            let listed = match entry {
                None => "no list contains a started member of that node",
                Some((_, member)) if member.learner => "the list has it as a learner",
                Some(_) => "the list has it as a voter",
            };
            let serves = if own.is_some() {
                "its member answers as a voter"
            } else {
                "its member does not answer as a voter"
            };
            let saw = format!(
                "kubeadm join on {} succeeded, but {} later {listed}, and {serves}",
                claim.node,
                human(view.extended(WITHIN))
            );
            Look::False(
                saw,
                [Some(claim.seq), entry.map(|(list, _)| list.seq)]
                    .into_iter()
                    .flatten()
                    .collect(),
            )
        }
        _ => Look::NotYet,
    }
}

fn failed(claim: &Claim, view: &View) -> Look {
    match view.latest() {
        Some(list) if list.last.since(claim.at) >= view.extended(RESIDUE) => {
            residue(claim, list, view)
        }
        _ => Look::NotYet,
    }
}

/// The remains of a failed join in the member list.
fn residue(claim: &Claim, list: &Held<Vec<Member>>, view: &View) -> Look {
    let node = &claim.node;
    let address = view.nodes.get(node).and_then(|node| node.address);
    let own = |member: &&Member| {
        member.name == *node || address.is_some_and(|address| member.is_at(address))
    };
    let shows = vec![claim.seq, list.seq];
    let what = match list.value.iter().find(own) {
        None => "no member",
        Some(member) if member.learner && member.started() => "a learner with a name",
        Some(member) if member.learner => "a learner without a name",
        Some(member) if member.started() => "a voter",
        Some(_) => {
            let saw = format!(
                "the join of {node} failed and left a voter without a name: it counts for the quorum, but is not running"
            );
            return Look::False(saw, shows);
        }
    };
    Look::True(format!("{node} failed to join, and left {what}"), shows)
}

#[cfg(test)]
mod tests {
    use super::super::fixture::EventFixture;
    use crate::event::Verdict;
    use crate::invariant::Invariant;

    const ONE: Invariant = Invariant::Truthful;

    fn joining() -> EventFixture {
        EventFixture::new(2)
            .looks(1, &[1])
            .down(2)
            .kubeadm(2, "join")
            .adds(1, 2)
    }

    #[test]
    fn a_join_that_ended_well_must_have_given_a_voter_that_serves() {
        let voter = joining()
            .looks(1, &[1, 2])
            .looks(2, &[1, 2])
            .ends(2, Some(0), None)
            .joined(2)
            .wait(50)
            .looks(1, &[1, 2]);
        assert_eq!(
            voter.judged(ONE),
            (
                Verdict::Pass,
                "cp-2 joined, and is a voter that serves".into()
            )
        );
        let late = joining()
            .ends(2, Some(0), None)
            .joined(2)
            .wait(9_800)
            .looks(1, &[1, 2])
            .looks(2, &[1, 2]);
        assert_eq!(late.judged(ONE).0, Verdict::Pass);
        // kubeadm saw a voter, but its process crashes repeatedly
        let dead = joining().looks(1, &[1, 2]).ends(2, Some(0), None).joined(2);
        assert_eq!(
            dead.clone().judged(ONE).0,
            Verdict::Inconclusive,
            "it may come yet"
        );
        let (verdict, saw) = dead.wait(10_100).looks(1, &[1, 2]).judged(ONE);
        assert_eq!(verdict, Verdict::Fail);
        assert!(
            saw.ends_with("the list has it as a voter, and its member does not answer as a voter"),
            "{saw}"
        );
    }

    #[test]
    fn a_failed_join_leaves_what_has_a_name() {
        let failed = |tale: EventFixture| {
            tale.wait(10)
                .ends(2, Some(1), Some("etcd-join: x"))
                .wait(1_100)
        };
        for (tale, what) in [
            (failed(joining()).looks(1, &[1]), "no member"),
            (failed(joining()).adds(1, 2), "a learner without a name"),
            (
                failed(joining()).learners(1, &[2]),
                "a learner without a name",
            ),
            (failed(joining()).looks(1, &[1, 2]), "a voter"),
        ] {
            assert_eq!(
                tale.judged(ONE),
                (
                    Verdict::Pass,
                    format!("cp-2 failed to join, and left {what}")
                )
            );
        }
        assert_eq!(
            failed(joining()).nameless_voter(1, 2).judged(ONE).0,
            Verdict::Fail
        );
        assert_eq!(
            failed(joining()).judged(ONE).0,
            Verdict::NotApplicable,
            "the case ends at once"
        );
        let nobody = EventFixture::new(2)
            .kubeadm(1, "init")
            .looks(1, &[1])
            .judged(ONE);
        assert_eq!(nobody, (Verdict::NotApplicable, "nobody joined".into()));
    }
}
