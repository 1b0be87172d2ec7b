//! A joining member's `--initial-cluster` is the member list at the time it was added. Only checked at the join, because the manifest
//! may change later, and etcd does not read the setting again.
//!
//! Upstream: kubernetes/kubeadm#2005, #2095.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::member_answers::describe_member_list;
use super::{
    IfWatched, InvariantInfo, Need, OnViolation, PassedChecks, Policy, Rule, RuleContext,
    RuleResult, Violation,
};
use joinder_model::event::{
    Event, EventRecord, FindingKind, Member, MemberId, Notice, parse_address,
};
use joinder_model::state::ClusterState;
use joinder_system::time_range::TimeRange;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    number: Some(8),
    requirement: "a joining member's `--initial-cluster` is the member list at the time it was added, each entry with its own name",
    evidence: "`/etc/kubernetes/manifests/etcd.yaml` as written during `kubeadm join`, and the first list that holds the new member; a repeated join may have the current list",
    tolerance: "judged once a join",
    inconclusive_if: "a join succeeded, and its manifest or its member was not seen; or several members were added between two samples",
    etcd_flags: &["initial-cluster", "name", "initial-advertise-peer-urls"],
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy {
    kind: FindingKind::Flaw,
    on_violation: OnViolation::StopTasks,
    needs: &[Need::KubeadmEvents, Need::RecordedJoins],
    if_watched: IfWatched::IfEnforced,
    follows_failed_join: false,
};

/// The first lists of this many members are remembered.
const MAX_FIRST_LISTS: usize = 64;

#[derive(Default)]
pub(super) struct InitialCluster {
    first_list_by_member: BTreeMap<MemberId, FirstList>,
    /// Manifests whose member is in no list yet.
    manifests_awaiting_member_list: Vec<Manifest>,
    correct_nodes: PassedChecks,
    /// A node whose manifest differs from a list that may not be the one from when its member was added.
    node_with_uncertain_list: Option<String>,
    nodes_with_manifest: BTreeSet<String>,
    joined_nodes: BTreeSet<String>,
}

/// The first list that contains a member.
struct FirstList {
    members: Vec<Member>,
    seq: u64,
    has_several_new_members: bool,
}

/// The member lists with which the manifest of a node is compared.
struct ListsWithNode<'a> {
    node_address: IpAddr,
    when_added: &'a FirstList,
    current: &'a [Member],
}

impl ListsWithNode<'_> {
    /// Describes how a manifest contradicts the first member list. Returns `None` if it fits the first or the
    /// current list: a repeated `kubeadm join` finds its member already there, and writes the current list.
    fn find_flaw_in(&self, manifest: &Manifest) -> Option<String> {
        let fits_current_list = manifest
            .find_flaw(self.current, self.node_address)
            .is_none();
        if fits_current_list {
            return None;
        }
        manifest.find_flaw(&self.when_added.members, self.node_address)
    }
}

/// etcd's manifest, as a join has written it.
struct Manifest {
    node: String,
    /// Its `--name`.
    member_name: String,
    /// The entries of its `--initial-cluster`: `NAME=URL`.
    entries: Vec<String>,
    seq: u64,
}

impl Rule for InitialCluster {
    /// Compares the `--initial-cluster` of each etcd manifest that a join writes with the member list, as soon as
    /// a list contains the manifest's member.
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        self.record_manifest_or_list(record, context);
        // At the end, each of these nodes must have had its manifest checked.
        if let Some(node) = context.control_plane_joined_by(&record.event) {
            self.joined_nodes.insert(node.to_owned());
        }

        // A manifest whose member is still in no list is put back.
        for manifest in std::mem::take(&mut self.manifests_awaiting_member_list) {
            self.check_or_postpone(manifest, context.state)?;
        }
        Ok(())
    }

    /// The invariant has held if the `--initial-cluster` of each joined control plane could be
    /// compared with the member list. It is inconclusive if that was impossible for any of them.
    fn final_result(&self, context: &RuleContext) -> RuleResult {
        if let Some(node) = &self.node_with_uncertain_list {
            return RuleResult::Inconclusive(format!(
                "several members were added between two samples, one of them on {node}"
            ));
        }

        for node in &self.joined_nodes {
            if !self.nodes_with_manifest.contains(node) {
                return RuleResult::Inconclusive(format!(
                    "{node} joined, but was not seen to write etcd's manifest"
                ));
            }
        }

        for Manifest { node, .. } in &self.manifests_awaiting_member_list {
            if self.joined_nodes.contains(node) {
                return RuleResult::Inconclusive(format!(
                    "no list contains the member that {node} added"
                ));
            }
        }

        if self.correct_nodes.is_empty() {
            context.result_without_joins()
        } else {
            self.correct_nodes.held_with_list_after("equal for ")
        }
    }
}

impl InitialCluster {
    /// Remembers the etcd manifest of a joining node, or the member list, if this event shows one.
    fn record_manifest_or_list(&mut self, record: &EventRecord, context: &RuleContext) {
        match &record.event {
            Event::Noticed {
                node,
                notice: Notice::InitialCluster { entries, name, .. },
                ..
            } if context.is_joining(node) => {
                self.nodes_with_manifest.insert(node.clone());
                self.manifests_awaiting_member_list.push(Manifest {
                    node: node.clone(),
                    member_name: name.as_ref().unwrap_or(node).clone(),
                    entries: entries.clone(),
                    seq: record.seq,
                });
            }
            Event::EtcdSampled { sample, .. } => {
                if let Some(members) = &sample.members {
                    self.remember_list_for_new_members(members, record.seq);
                    self.forget_lists_beyond_limit();
                }
            }
            _ => {}
        }
    }

    /// Remembers this member list for each member that appears in it for the first time. `seq` is
    /// the number of the event that shows the list.
    fn remember_list_for_new_members(&mut self, members: &[Member], seq: u64) {
        let new_ids: Vec<MemberId> = members
            .iter()
            .map(|member| member.id)
            .filter(|id| !self.first_list_by_member.contains_key(id))
            .collect();
        for id in &new_ids {
            let first_list = FirstList {
                members: members.to_vec(),
                seq,
                has_several_new_members: new_ids.len() > 1,
            };
            self.first_list_by_member.insert(*id, first_list);
        }
    }

    fn forget_lists_beyond_limit(&mut self) {
        while self.first_list_by_member.len() > MAX_FIRST_LISTS
            && let Some(id) = self.oldest_member()
        {
            self.first_list_by_member.remove(&id);
        }
    }

    fn oldest_member(&self) -> Option<MemberId> {
        let oldest = self
            .first_list_by_member
            .iter()
            .min_by_key(|(_, list)| list.seq);
        oldest.map(|(id, _)| *id)
    }

    /// Checks the `--initial-cluster` in a joining node's etcd manifest. It must fit the first member list that
    /// contained the node's member, or the current list. If no list contains that member yet, the manifest stays
    /// pending.
    fn check_or_postpone(
        &mut self,
        manifest: Manifest,
        state: &ClusterState,
    ) -> Result<(), Violation> {
        let Some(member_lists) = self.find_lists_with_node(&manifest.node, state) else {
            self.manifests_awaiting_member_list.push(manifest);
            return Ok(());
        };
        let evidence = [manifest.seq, member_lists.when_added.seq];

        match member_lists.find_flaw_in(&manifest) {
            None => self
                .correct_nodes
                .add_with_evidence(manifest.node, evidence),
            // Several members appeared in one sample. kubeadm may have seen a list with only some of them, which
            // joinder has missed.
            Some(_) if member_lists.when_added.has_several_new_members => {
                self.node_with_uncertain_list = Some(manifest.node);
            }
            Some(flaw) => {
                let actual = format!("etcd.yaml of {}: {flaw}", manifest.node);
                return Err(Violation::new(actual, evidence, TimeRange::at(state.now))
                    .involving([manifest.node]));
            }
        }
        Ok(())
    }

    /// Returns two member lists: the one in which this node's etcd member first appeared, and the current one.
    /// Returns `None` as long as the member is not known to be in the current list.
    fn find_lists_with_node<'a>(
        &'a self,
        node: &str,
        state: &'a ClusterState,
    ) -> Option<ListsWithNode<'a>> {
        let node_address = state.nodes.get(node)?.address?;
        let current = &state.last_changed_member_list()?.value;
        let member = current
            .iter()
            .find(|member| member.has_address(node_address))?;
        let when_added = self.first_list_by_member.get(&member.id)?;

        Some(ListsWithNode {
            node_address,
            when_added,
            current,
        })
    }
}

impl Manifest {
    /// Describes the first thing that is wrong with this manifest's `--initial-cluster`, such as
    /// `cp-1=https://10.0.0.1:2380,cp-2=https://10.0.0.2:2380`. Returns `None` if it is correct.
    fn find_flaw(&self, members: &[Member], own_address: IpAddr) -> Option<String> {
        let flag_value = self.entries.join(",");
        let peers: Vec<Peer<'_>> = self
            .entries
            .iter()
            .map(|entry| Peer::parse(entry))
            .collect();

        if !have_distinct_names(&peers) {
            return Some(format!(
                "the entries of {flag_value} do not all have different names"
            ));
        }

        let is_own_entry_misnamed = peers
            .iter()
            .any(|peer| peer.is_at(own_address) && peer.name != self.member_name);
        if is_own_entry_misnamed {
            return Some(format!("its own entry in {flag_value} has a wrong name"));
        }

        if !have_same_urls(&peers, members) {
            return Some(format!(
                "it contains {flag_value}, but the member list when it was added was {}",
                describe_member_list(members)
            ));
        }
        None
    }
}

/// An entry of `--initial-cluster`.
struct Peer<'a> {
    name: &'a str,
    url: &'a str,
}

impl<'a> Peer<'a> {
    /// Parses `cp-1=https://10.0.0.1:2380`. An entry without `=` gets an empty name.
    fn parse(entry: &'a str) -> Self {
        let (name, url) = entry.split_once('=').unwrap_or(("", entry));
        Self { name, url }
    }

    fn is_at(&self, address: IpAddr) -> bool {
        parse_address(self.url) == Some(address)
    }
}

/// Whether each peer has a name, and no two have the same one.
fn have_distinct_names(peers: &[Peer<'_>]) -> bool {
    let names: BTreeSet<&str> = peers.iter().map(|peer| peer.name).collect();
    !names.contains("") && names.len() == peers.len()
}

fn have_same_urls(peers: &[Peer<'_>], members: &[Member]) -> bool {
    let peer_urls: BTreeSet<&str> = peers.iter().map(|peer| peer.url).collect();
    let member_urls: BTreeSet<&str> = members
        .iter()
        .flat_map(|member| &member.peer_urls)
        .map(String::as_str)
        .collect();
    peer_urls == member_urls
}

#[cfg(test)]
mod tests {
    use crate::invariant::Invariant;
    use crate::invariant::event_fixture::EventFixture;
    use joinder_model::event::Verdict;

    const INVARIANT: Invariant = Invariant::InitialCluster;

    fn joining() -> EventFixture {
        EventFixture::new(3)
            .lists_voters(1, &[1, 2])
            .starts_kubeadm(3, "join")
    }

    fn judge_manifest(entries: &[&str]) -> (Verdict, String) {
        joining()
            .writes_manifest(3, entries)
            .wait_ms(30)
            .lists_voters_and_new_learner(1, &[1, 2], 3)
            .judge(INVARIANT)
    }

    #[test]
    fn a_missing_entry_or_a_wrong_name_breaks_it() {
        let [first, second, third] = [
            "cp-1=https://10.0.0.1:2380",
            "cp-2=https://10.0.0.2:2380",
            "cp-3=https://10.0.0.3:2380",
        ];
        assert_eq!(
            judge_manifest(&[first, second, third]),
            (Verdict::Pass, "equal for cp-3".into())
        );
        assert_eq!(
            judge_manifest(&["1bcb=https://10.0.0.1:2380", second, third]).0,
            Verdict::Pass,
            "any name stands in for another's"
        );
        let (verdict, actual) = judge_manifest(&[second, third]);
        assert_eq!(verdict, Verdict::Fail);
        assert_eq!(
            actual,
            format!(
                "etcd.yaml of cp-3: it contains {second},{third}, but the member list when it was added was cp-1, cp-2, 3 (learner)"
            )
        );
        assert_eq!(
            judge_manifest(&[first, second, "=https://10.0.0.3:2380"]).0,
            Verdict::Fail
        );
        assert_eq!(
            judge_manifest(&[first, second, "cp-2=https://10.0.0.3:2380"]).0,
            Verdict::Fail
        );
        assert_eq!(
            judge_manifest(&[first, second, "x=https://10.0.0.3:2380"]).0,
            Verdict::Fail,
            "not its own name"
        );
    }

    #[test]
    fn without_a_join_or_with_two_at_once_nothing_is_judged() {
        let upgrade = EventFixture::three_voters()
            .writes_manifest(3, &["cp-3=https://10.0.0.3:2380"])
            .lists_voters(1, &[1, 2, 3]);
        assert_eq!(
            upgrade.verdict(INVARIANT),
            Verdict::NotApplicable,
            "no kubeadm runs"
        );
        let two_joins = EventFixture::new(3)
            .lists_voters(1, &[1])
            .starts_kubeadm(2, "join")
            .starts_kubeadm(3, "join");
        let two_joins = two_joins
            .writes_manifest(
                3,
                &["cp-1=https://10.0.0.1:2380", "cp-3=https://10.0.0.3:2380"],
            )
            .lists_new_learners(1, &[2, 3]);
        assert_eq!(two_joins.verdict(INVARIANT), Verdict::Inconclusive);
        let written = joining()
            .does_not_answer(3)
            .writes_manifest(3, &["cp-3=https://10.0.0.3:2380"]);
        assert_eq!(
            written.clone().verdict(INVARIANT),
            Verdict::NotApplicable,
            "the join has not ended"
        );
        assert_eq!(
            written.joined(3).verdict(INVARIANT),
            Verdict::Inconclusive,
            "no list since"
        );
        assert_eq!(
            joining().does_not_answer(3).joined(3).verdict(INVARIANT),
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

        for (name, verdict) in [
            ("master.lab.example", Verdict::Pass),
            ("cp-3", Verdict::Fail),
        ] {
            let events = joining()
                .writes_manifest_with_name(3, name, &entries)
                .lists_voters_and_new_learner(1, &[1, 2], 3);
            assert_eq!(events.verdict(INVARIANT), verdict, "{name}");
        }
    }
}
