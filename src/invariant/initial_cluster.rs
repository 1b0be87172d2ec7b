//! I8: a joining member's `--initial-cluster` is the member list at the time it was added. Only checked at the join, because the manifest
//! may change later, and etcd does not read the setting again.

use std::collections::{BTreeMap, BTreeSet};

use super::{About, End, Examples, Rule, Shown, View, names};
use crate::event::{Entry, Event, Member, MemberId, Notice};

pub(super) const ABOUT: About = About {
    title: "I8 initial-cluster",
    wanted: "a joining member's `--initial-cluster` is the member list at the time it was added, each entry with its own name",
    evidence: "`/etc/kubernetes/manifests/etcd.yaml` as written during `kubeadm join`, and the first list that holds the new member; a repeated join may have the current list",
    tolerance: "judged once a join",
    inconclusive: "a join succeeded, and its manifest or its member was not seen; or several members were added between two samples",
    origin: "kubernetes/kubeadm#2005, #2095",
    ..About::USUAL
};

/// Number of members whose first lists are kept.
const ADDS: usize = 64;

/// The first list that contains each member, and manifests whose member is in no list yet.
#[derive(Default)]
pub(super) struct InitialCluster {
    adds: BTreeMap<MemberId, Add>,
    open: Vec<Manifest>,
    equal: Examples,
    unsure: Option<String>,
    /// Nodes on which a join has written a manifest.
    written: BTreeSet<String>,
    /// Nodes whose joins have succeeded.
    joined: BTreeSet<String>,
}

struct Add {
    list: Vec<Member>,
    seq: u64,
    /// Was it the only new member?
    alone: bool,
}

struct Manifest {
    node: String,
    /// Its `--name`.
    name: String,
    entries: Vec<String>,
    seq: u64,
}

impl Rule for InitialCluster {
    fn apply(&mut self, told: &Entry, view: &View) -> Option<Shown> {
        if let Event::Noticed {
            node,
            notice: Notice::InitialCluster { entries, name },
            ..
        } = &told.event
            && view.nodes.get(node).is_some_and(|node| node.joining)
        {
            self.written.insert(node.clone());
            let name = name.clone().unwrap_or_else(|| node.clone());
            self.open.push(Manifest {
                node: node.clone(),
                name,
                entries: entries.clone(),
                seq: told.seq,
            });
        }
        self.joined
            .extend(view.joined_with_member(&told.event).map(str::to_owned));
        if let Event::Etcd { sample, .. } = &told.event
            && let Some(list) = &sample.members
        {
            self.keep(list, told.seq);
        }
        self.look(view)
    }

    fn end(&self, view: &View) -> End {
        if let Some(why) = &self.unsure {
            return End::Inconclusive(why.clone());
        }
        if let Some(node) = self.joined.difference(&self.written).next() {
            return End::Inconclusive(format!(
                "{node} joined, but was not seen to write etcd's manifest"
            ));
        }
        if let Some(open) = self
            .open
            .iter()
            .find(|open| self.joined.contains(&open.node))
        {
            return End::Inconclusive(format!(
                "no list contains the member that {} added",
                open.node
            ));
        }
        if self.equal.is_empty() {
            view.without_joins()
        } else {
            End::Held(self.equal.shown("equal for ", ", "))
        }
    }
}

impl InitialCluster {
    fn keep(&mut self, list: &[Member], seq: u64) {
        let new: Vec<MemberId> = list
            .iter()
            .map(|member| member.id)
            .filter(|id| !self.adds.contains_key(id))
            .collect();
        for id in &new {
            self.adds.insert(
                *id,
                Add {
                    list: list.to_vec(),
                    seq,
                    alone: new.len() == 1,
                },
            );
        }
        while self.adds.len() > ADDS {
            let oldest = self
                .adds
                .iter()
                .min_by_key(|(_, add)| add.seq)
                .map(|(id, _)| *id);
            oldest.and_then(|id| self.adds.remove(&id));
        }
    }

    fn look(&mut self, view: &View) -> Option<Shown> {
        let mut open = Vec::new();
        for manifest in std::mem::take(&mut self.open) {
            let address = view.nodes.get(&manifest.node).and_then(|node| node.address);
            let own = |member: &&Member| address.is_some_and(|address| member.is_at(address));
            let list = view.latest();
            let add = list.and_then(|list| self.adds.get(&list.value.iter().find(own)?.id));
            let (Some(add), Some(list)) = (add, list) else {
                open.push(manifest);
                continue;
            };
            // a repeated join finds its entry in the list, and uses the current list
            let own = address.map(|address| address.to_string());
            let wrong = |list: &[Member]| check(&manifest, list, own.as_deref());
            let wrong = wrong(&add.list).filter(|_| wrong(&list.value).is_some());
            let shows = [manifest.seq, add.seq];
            match wrong {
                None => self.equal.push(manifest.node, shows),
                Some(_) if !add.alone => {
                    self.unsure = Some(format!(
                        "several members were added between two samples, one of them on {}",
                        manifest.node
                    ));
                }
                Some(why) => {
                    return Some(Shown::new(
                        format!("etcd.yaml of {}: {why}", manifest.node),
                        shows,
                    ));
                }
            }
        }
        self.open = open;
        None
    }
}

/// What is wrong with a manifest, compared with a member list.
fn check(manifest: &Manifest, list: &[Member], own: Option<&str>) -> Option<String> {
    let parts: Vec<(&str, &str)> = manifest
        .entries
        .iter()
        .map(|entry| entry.split_once('=').unwrap_or(("", entry)))
        .collect();
    let said = manifest.entries.join(",");
    let names_said: BTreeSet<&str> = parts.iter().map(|(name, _)| *name).collect();
    if names_said.contains("") || names_said.len() != parts.len() {
        return Some(format!(
            "the entries of {said} do not all have different names"
        ));
    }
    let named = |(name, url): &(&str, &str)| {
        own.is_none_or(|own| !url.contains(&format!("//{own}:")) || *name == manifest.name)
    };
    if !parts.iter().all(named) {
        return Some(format!("its own entry in {said} has a wrong name"));
    }
    let urls: BTreeSet<&str> = parts.iter().map(|(_, url)| *url).collect();
    let listed: BTreeSet<&str> = list
        .iter()
        .flat_map(|member| member.peer_urls.iter().map(String::as_str))
        .collect();
    (urls != listed).then(|| {
        format!(
            "it contains {said}, but the member list when it was added was {}",
            names(list)
        )
    })
}

#[cfg(test)]
mod tests {
    use super::super::fixture::EventFixture;
    use crate::event::Verdict;
    use crate::invariant::Invariant;

    const ONE: Invariant = Invariant::InitialCluster;

    fn joining() -> EventFixture {
        EventFixture::new(3).looks(1, &[1, 2]).kubeadm(3, "join")
    }

    fn judged(entries: &[&str]) -> (Verdict, String) {
        joining()
            .manifest(3, entries)
            .wait(30)
            .adds_to(1, &[1, 2], 3)
            .judged(ONE)
    }

    #[test]
    fn one_entry_too_few_or_a_name_twice_breaks_it() {
        let [one, two, three] = [
            "cp-1=https://10.0.0.1:2380",
            "cp-2=https://10.0.0.2:2380",
            "cp-3=https://10.0.0.3:2380",
        ];
        assert_eq!(
            judged(&[one, two, three]),
            (Verdict::Pass, "equal for cp-3".into())
        );
        assert_eq!(
            judged(&["1bcb=https://10.0.0.1:2380", two, three]).0,
            Verdict::Pass,
            "any name stands in for another's"
        );
        let (verdict, saw) = judged(&[two, three]);
        assert_eq!(verdict, Verdict::Fail);
        assert_eq!(
            saw,
            format!(
                "etcd.yaml of cp-3: it contains {two},{three}, but the member list when it was added was cp-1, cp-2, 3 (learner)"
            )
        );
        assert_eq!(
            judged(&[one, two, "=https://10.0.0.3:2380"]).0,
            Verdict::Fail
        );
        assert_eq!(
            judged(&[one, two, "cp-2=https://10.0.0.3:2380"]).0,
            Verdict::Fail
        );
        assert_eq!(
            judged(&[one, two, "x=https://10.0.0.3:2380"]).0,
            Verdict::Fail,
            "not its own name"
        );
    }

    #[test]
    fn without_a_join_or_with_two_at_once_nothing_is_judged() {
        let upgrade = EventFixture::of_three()
            .manifest(3, &["cp-3=https://10.0.0.3:2380"])
            .looks(1, &[1, 2, 3]);
        assert_eq!(
            upgrade.judged(ONE).0,
            Verdict::NotApplicable,
            "no kubeadm runs"
        );
        let two = EventFixture::new(3)
            .looks(1, &[1])
            .kubeadm(2, "join")
            .kubeadm(3, "join");
        let two = two
            .manifest(
                3,
                &["cp-1=https://10.0.0.1:2380", "cp-3=https://10.0.0.3:2380"],
            )
            .learners(1, &[2, 3]);
        assert_eq!(two.judged(ONE).0, Verdict::Inconclusive);
        let written = joining()
            .down(3)
            .manifest(3, &["cp-3=https://10.0.0.3:2380"]);
        assert_eq!(
            written.clone().judged(ONE).0,
            Verdict::NotApplicable,
            "the join has not ended"
        );
        assert_eq!(
            written.joined(3).judged(ONE).0,
            Verdict::Inconclusive,
            "no list since"
        );
        assert_eq!(
            joining().down(3).joined(3).judged(ONE).0,
            Verdict::Inconclusive,
            "no manifest"
        );
    }

    #[test]
    fn the_member_may_have_another_name_than_its_container() {
        let entries = [
            "cp-1=https://10.0.0.1:2380",
            "cp-2=https://10.0.0.2:2380",
            "master.lab.example=https://10.0.0.3:2380",
        ];
        let judged = |name| {
            joining()
                .named_manifest(3, name, &entries)
                .adds_to(1, &[1, 2], 3)
                .judged(ONE)
                .0
        };
        assert_eq!(
            (judged("master.lab.example"), judged("cp-3")),
            (Verdict::Pass, Verdict::Fail)
        );
    }
}
