//! Situations, and what follows from them with which versions.

use std::net::Ipv4Addr;

use super::*;
use joinder_model::event::{
    ExistingMembership, JoinPreconditions, JoinTimeouts, Member, MemberId, MemberStatus,
};
use joinder_model::state::ObservedSince;
use joinder_system::clock::Stamp;

/// When the situation was probed, in seconds.
const NOW: u64 = 100;

fn seconds_ago(seconds: u64, is_start_observed: bool) -> ObservedSince {
    ObservedSince {
        time: Stamp {
            mono: (NOW - seconds) * 1_000_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        },
        is_start_observed,
    }
}

fn address(id: u64) -> Ipv4Addr {
    Ipv4Addr::new(10, 1, 0, u8::try_from(id).expect("a small id"))
}

/// No node of the cluster has it.
const FOREIGN_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 9, 9, 9);

/// A control plane without a member.
fn new_node(id: u64) -> ControlPlaneProbe {
    ControlPlaneProbe {
        name: format!("cp-{id}"),
        address: Some(address(id).into()),
        reply: MemberReply::NoAnswer("no etcd certificates".into()),
        max_learners: Ok(1),
        is_kubeadm_running: false,
        last_status: None,
        connections: None,
        lacks_peer_metric: false,
    }
}

/// This many voters that have been up for a minute, all of these versions.
fn cluster(voters: u64, kubeadm: &str, etcd: &str) -> Situation {
    let mut situation = Situation {
        kubeadm: kubeadm.into(),
        members: vec![],
        member_list_error: None,
        nodes: vec![],
        now: seconds_ago(0, true).time,
    };

    for id in 1..=voters {
        let status = MemberStatus {
            version: etcd.into(),
            ..status(id, 2, 1000)
        };
        let peers = (1..=voters).filter(|peer| *peer != id);
        situation.nodes.push(ControlPlaneProbe {
            reply: MemberReply::Status(Box::new(status)),
            connections: Some(
                peers
                    .map(|peer| (MemberId(peer), seconds_ago(60, true)))
                    .collect(),
            ),
            ..new_node(id)
        });
        situation
            .members
            .push(member(id, &format!("cp-{id}"), address(id), false));
    }
    situation
}

fn member(id: u64, name: &str, address: Ipv4Addr, learner: bool) -> Member {
    Member {
        id: MemberId(id),
        name: name.into(),
        peer_urls: vec![format!("https://{address}:2380")],
        is_learner: learner,
    }
}

fn status(id: u64, term: u64, index: u64) -> MemberStatus {
    MemberStatus {
        id: MemberId(id),
        leader: Some(MemberId(1)),
        term,
        raft_index: index,
        version: "3.6.16".into(),
        ..MemberStatus::default()
    }
}

impl Situation {
    /// Adds learner 9; its name is empty if it has not started.
    fn with_learner(mut self, name: &str, address: Ipv4Addr) -> Self {
        self.members.push(member(9, name, address, true));
        self
    }

    /// This voter's etcd has exited.
    fn with_voter_down(mut self, id: u64) -> Self {
        for node in &mut self.nodes {
            if let Some(connections) = &mut node.connections {
                connections.remove(&MemberId(id));
            }
        }

        self.node_mut(id).reply = MemberReply::NoAnswer("127.0.0.1:2379: refused".into());
        self.node_mut(id).connections = None;
        self
    }

    fn with_new_node(mut self, id: u64, is_kubeadm_running: bool) -> Self {
        self.nodes.push(ControlPlaneProbe {
            is_kubeadm_running,
            ..new_node(id)
        });
        self
    }

    fn with_connection(
        mut self,
        from: u64,
        to: u64,
        seconds: u64,
        is_start_observed: bool,
    ) -> Self {
        let connections = self.node_mut(from).connections.get_or_insert_default();
        connections.insert(MemberId(to), seconds_ago(seconds, is_start_observed));
        self
    }

    fn with_alarm(mut self, name: &str) -> Self {
        for id in 1..=self.nodes.len() as u64 {
            self.status_mut(id).errors = vec![format!("memberID:1 alarm:{name} ")];
        }
        self
    }

    fn node_mut(&mut self, id: u64) -> &mut ControlPlaneProbe {
        let name = format!("cp-{id}");
        self.nodes
            .iter_mut()
            .find(|node| node.name == name)
            .expect("a node")
    }

    fn status_mut(&mut self, id: u64) -> &mut MemberStatus {
        let MemberReply::Status(status) = &mut self.node_mut(id).reply else {
            panic!("cp-{id} does not answer")
        };
        status
    }
}

/// The answer, and the rules that keep it from being yes.
fn advice(situation: &Situation) -> (Answer, Vec<&'static str>) {
    let advice = advise(situation);
    let reasons = advice.reasons().map(|finding| finding.rule).collect();
    (advice.answer, reasons)
}

fn yes() -> (Answer, Vec<&'static str>) {
    (Answer::Yes, vec![])
}

fn no(rules: &[&'static str]) -> (Answer, Vec<&'static str>) {
    (Answer::No, rules.to_vec())
}

const KUBEADM_1_34: &str = "v1.34.4";
const KUBEADM_1_36: &str = "v1.36.3";

#[test]
fn a_healthy_cluster_takes_the_next_member_whatever_its_size_and_version() {
    for voters in [1, 2, 3, 4, 5, 7] {
        for (kubeadm, etcd) in [
            (KUBEADM_1_34, "3.6.5"),
            (KUBEADM_1_36, "3.6.16"),
            ("v1.37.2", "3.7.3"),
            (KUBEADM_1_34, "3.5.16"),
        ] {
            assert_eq!(
                advice(&cluster(voters, kubeadm, etcd)),
                (Answer::Yes, vec![]),
                "{voters} {kubeadm} {etcd}"
            );
        }
    }
}

#[test]
fn voters_that_are_down_count_by_the_versions_of_kubeadm_and_etcd() {
    for (voters, down, kubeadm, etcd, expected) in [
        // both old: each voter must answer, and be connected
        (3, 1, KUBEADM_1_34, "3.6.5", no(&["health", "connected"])),
        (5, 1, KUBEADM_1_34, "3.6.5", no(&["health", "connected"])),
        // new kubeadm, old etcd: check-etcd passes, etcd refuses
        (3, 1, KUBEADM_1_36, "3.6.8", no(&["connected"])),
        (5, 1, KUBEADM_1_36, "3.6.10", no(&["connected"])),
        // old kubeadm, new etcd
        (5, 1, KUBEADM_1_34, "3.6.11", no(&["health"])),
        // both new: three voters with one down still refuse, 2 < 3; four and five accept, 3 >= 3 and 4 >= 4
        (3, 1, KUBEADM_1_36, "3.6.16", no(&["connected"])),
        (4, 1, KUBEADM_1_36, "3.6.16", yes()),
        (5, 1, KUBEADM_1_36, "3.6.16", yes()),
        (5, 2, KUBEADM_1_36, "3.7.3", no(&["connected"])),
        (7, 2, KUBEADM_1_36, "3.6.11", yes()),
    ] {
        let mut situation = cluster(voters, kubeadm, etcd);
        for offset in 0..down {
            situation = situation.with_voter_down(voters - offset);
        }
        assert_eq!(
            advice(&situation),
            expected,
            "{down} of {voters} down, {kubeadm} {etcd}"
        );
    }

    let health = advise(&cluster(5, KUBEADM_1_36, "3.6.16").with_voter_down(5))
        .findings
        .remove(1);
    assert!(
        health
            .observation
            .contains("waits etcdAPICall, 2 minutes by default"),
        "{}",
        health.observation
    );
}

#[test]
fn a_version_with_unknown_rules_is_decided_only_where_both_rules_agree() {
    let unknown = "unknown";
    assert_eq!(
        advice(&cluster(5, unknown, "3.6.16").with_voter_down(5)),
        (Answer::CannotTell, vec!["health"])
    );
    assert_eq!(advice(&cluster(5, unknown, "3.6.16")).0, Answer::Yes);
    assert_eq!(
        advice(&cluster(3, unknown, "3.6.16").with_alarm("NOSPACE")),
        (Answer::CannotTell, vec!["alarms"])
    );
}

#[test]
fn without_a_quorum_no_member_is_added() {
    let mut situation = cluster(3, KUBEADM_1_36, "3.6.16")
        .with_voter_down(2)
        .with_voter_down(3);
    situation.member_list_error = Some("no answer in time".into());
    situation.status_mut(1).leader = None;
    let (answer, rules) = advice(&situation);
    assert_eq!((answer, rules[0]), (Answer::No, "quorum"));

    let quorum = &advise(&situation).findings[0];
    assert_eq!(
        quorum.observation,
        "no linearizable member list: no answer in time; 1 of 3 voters answer, and none of them knows a leader"
    );

    for node in &mut situation.nodes {
        node.reply = MemberReply::NotAsked("lost the agent".into());
    }
    assert_eq!(
        advice(&situation).0,
        Answer::CannotTell,
        "no member could be asked"
    );
}

#[test]
fn who_holds_the_learner_slot_decides_what_to_do() {
    let one_voter = cluster(1, KUBEADM_1_36, "3.6.16");
    let running = one_voter
        .clone()
        .with_new_node(2, true)
        .with_learner("", address(2));
    let stale = one_voter
        .clone()
        .with_new_node(2, false)
        .with_learner("cp-2", address(2));
    let foreign = one_voter.with_learner("", FOREIGN_ADDRESS);

    for (situation, observation, remedy) in [
        (
            running,
            "9 of cp-2 (not started), whose kubeadm is running",
            "wait until it is promoted",
        ),
        (
            stale,
            "cp-2 (started), whose node runs no kubeadm: it will not be promoted",
            "`etcdctl member remove 9`",
        ),
        (
            foreign,
            "9 (not started), of no node of this cluster",
            "remove it with `etcdctl member remove 9`",
        ),
    ] {
        assert_eq!(advice(&situation), (Answer::No, vec!["learner-limit"]));
        let finding = advise(&situation).findings.remove(3);
        assert!(
            finding.observation.contains(observation)
                && finding
                    .observation
                    .starts_with("1 learners, at most 1 allowed"),
            "{}",
            finding.observation
        );
        assert!(
            finding
                .remedy
                .as_ref()
                .is_some_and(|text| text.contains(remedy)),
            "{:?}",
            finding.remedy
        );
    }
}

#[test]
fn the_lowest_learner_limit_decides_and_before_3_6_it_is_one() {
    let unknown = Err(UnknownLearnerLimit::QueryFailed("no answer".into()));

    for (etcd, limits, expected) in [
        ("3.6.16", [Ok(3), Ok(3), Ok(2)], Answer::Yes),
        ("3.6.16", [Ok(3), Ok(3), Ok(1)], Answer::No),
        ("3.5.31", [Ok(3), Ok(3), Ok(3)], Answer::No),
        ("3.6.16", [Ok(3), Ok(3), unknown], Answer::CannotTell),
    ] {
        let mut situation = cluster(3, KUBEADM_1_36, etcd).with_learner("", FOREIGN_ADDRESS);
        for (node, limit) in situation.nodes.iter_mut().zip(limits) {
            node.max_learners = limit;
        }
        assert_eq!(advise(&situation).answer, expected, "{:?}", situation.nodes);
    }
}

fn two_voters_connected_for(seconds: u64, is_start_observed: bool) -> Situation {
    cluster(2, KUBEADM_1_36, "3.6.16")
        .with_connection(1, 2, seconds, is_start_observed)
        .with_connection(2, 1, seconds, is_start_observed)
}

#[test]
fn five_seconds_must_pass_after_a_promotion_or_a_restart() {
    assert_eq!(
        advice(&two_voters_connected_for(2, true)),
        (Answer::No, vec!["connected"])
    );
    assert!(
        advise(&two_voters_connected_for(2, true)).findings[4]
            .observation
            .contains("wait for another 3.0s")
    );
    assert_eq!(advice(&two_voters_connected_for(5, true)), yes());
    assert_eq!(
        advice(&two_voters_connected_for(2, false)),
        (Answer::CannotTell, vec!["connected"]),
        "it may be older"
    );

    // with a quorum of old connections the young one does not matter
    let mut young = cluster(5, KUBEADM_1_36, "3.6.16");
    for (peer, seconds) in [(2, 9), (3, 9), (4, 9), (5, 1)] {
        young = young.with_connection(1, peer, seconds, true);
    }
    assert_eq!(advice(&young), yes());

    // kubeadm may ask either of the two
    assert_eq!(
        advice(&cluster(2, KUBEADM_1_36, "3.6.16").with_connection(1, 2, 1, true)),
        (Answer::No, vec!["connected"])
    );

    let mut one_sided = cluster(3, KUBEADM_1_36, "3.6.16");
    one_sided.node_mut(1).connections = Some([(MemberId(2), seconds_ago(60, true))].into());
    assert_eq!(
        advice(&one_sided),
        (Answer::CannotTell, vec!["connected"]),
        "a connection that only one of the two holds"
    );
    one_sided.node_mut(1).connections = None;
    assert_eq!(
        advice(&one_sided).0,
        Answer::CannotTell,
        "its connections were not read"
    );
}

#[test]
fn an_alarm_counts_only_for_the_newer_check_of_health() {
    assert_eq!(
        advice(&cluster(3, KUBEADM_1_34, "3.6.5").with_alarm("NOSPACE")),
        (Answer::Yes, vec![])
    );
    assert_eq!(
        advice(&cluster(3, KUBEADM_1_36, "3.6.16").with_alarm("NOSPACE")),
        (Answer::No, vec!["alarms"])
    );
}

#[test]
fn a_voter_that_never_started_counts_as_one_without_connections() {
    let mut situation = cluster(2, KUBEADM_1_36, "3.5.16").with_voter_down(2);
    situation.members[1].name = String::new();
    assert_eq!(advice(&situation), (Answer::No, vec!["connected"]));
}

#[test]
fn a_node_that_answers_for_another_member_does_not_answer_for_the_one_in_the_list() {
    let mut situation = cluster(3, KUBEADM_1_34, "3.6.5");
    situation.status_mut(3).id = MemberId(77);
    assert_eq!(advice(&situation).0, Answer::No);
}

#[test]
fn without_any_member_advice_cannot_tell() {
    let situation = cluster(0, "nonsense", "");
    assert_eq!(advice(&situation).0, Answer::CannotTell);
    assert!(advise(&situation).summary().starts_with("cannot tell ("));
}

/// What parallel joins of these nodes meet.
fn preconditions(
    situation: &Situation,
    nodes: &[&str],
) -> Result<JoinPreconditions, Unpredictable> {
    let nodes: Vec<String> = nodes.iter().copied().map(str::to_owned).collect();
    situation.preconditions(&nodes, true, JoinTimeouts::default())
}

fn refusal(situation: &Situation) -> String {
    preconditions(situation, &["cp-9"])
        .expect_err("nothing to predict from")
        .to_string()
}

#[test]
fn a_voter_that_does_not_answer_is_down_and_one_that_could_not_be_asked_is_unknown() {
    let mut situation = cluster(3, KUBEADM_1_36, "3.6.16")
        .with_new_node(9, false)
        .with_voter_down(3);
    let before = preconditions(&situation, &["cp-9"]).expect("known");
    assert_eq!(
        (
            before.voters,
            before.down_voters,
            before.membership,
            before.etcd_version.as_str()
        ),
        (3, 1, ExistingMembership::Nothing, "3.6.16")
    );
    situation.node_mut(3).reply = MemberReply::NotAsked("lost".into());
    assert!(
        preconditions(&situation, &["cp-9"])
            .is_err_and(|error| error.to_string().contains("cp-3 could not be asked: lost"))
    );
}

#[test]
fn what_no_rule_covers_is_not_predicted() {
    let mut without_list = cluster(3, KUBEADM_1_36, "3.6.16");
    without_list.member_list_error = Some("timeout".into());
    assert!(refusal(&without_list).contains("most voters answer"));

    let mut mixed = cluster(3, KUBEADM_1_36, "3.6.16");
    mixed.status_mut(2).version = "3.5.16".into();
    assert!(refusal(&mixed).contains("3.5.16, 3.6.16"));

    let corrupt = cluster(1, KUBEADM_1_36, "3.6.16").with_alarm("CORRUPT");
    assert!(refusal(&corrupt).contains("CORRUPT"));

    let full = cluster(1, KUBEADM_1_36, "3.6.16").with_alarm("NOSPACE");
    assert!(preconditions(&full, &["cp-9"]).is_ok_and(|before| before.has_nospace_alarm));
}

fn wiped_learner(followed: Option<bool>, in_sync: Option<bool>) -> ExistingMembership {
    ExistingMembership::Wiped {
        is_learner: true,
        followed_leader: followed,
        in_sync,
    }
}

#[test]
fn a_learner_is_the_joining_nodes_own_or_stale_or_still_joining() {
    let mut situation = cluster(1, KUBEADM_1_36, "3.6.16")
        .with_new_node(9, false)
        .with_learner("", address(9));
    assert_eq!(
        preconditions(&situation, &["cp-9"])
            .map(|before| (before.membership, before.stale_learners))
            .ok(),
        Some((ExistingMembership::Unstarted, 0))
    );
    assert_eq!(
        preconditions(&situation, &["cp-8"])
            .map(|before| (
                before.membership,
                before.stale_learners,
                before.max_learners
            ))
            .ok(),
        Some((ExistingMembership::Nothing, 1, 1))
    );
    assert!(preconditions(&situation, &["cp-8", "cp-9"]).is_err());
    situation.node_mut(9).is_kubeadm_running = true;
    assert!(
        preconditions(&situation, &["cp-8"])
            .is_err_and(|error| error.to_string().contains("kubeadm is still running"))
    );
}

#[test]
fn an_old_member_is_known_to_the_leader_of_its_own_term() {
    let mut situation = cluster(3, KUBEADM_1_36, "3.6.16")
        .with_new_node(9, false)
        .with_learner("cp-9", address(9));

    for (last_status, expected) in [
        (None, wiped_learner(None, None)),
        (
            Some(status(9, 2, 960)),
            wiped_learner(Some(true), Some(true)),
        ),
        (Some(status(9, 2, 930)), wiped_learner(Some(true), None)),
        (
            Some(status(9, 1, 500)),
            wiped_learner(Some(false), Some(false)),
        ),
        (Some(status(77, 2, 960)), wiped_learner(None, None)),
    ] {
        situation.node_mut(9).last_status = last_status.clone();
        assert_eq!(
            preconditions(&situation, &["cp-9"])
                .map(|before| before.membership)
                .ok(),
            Some(expected),
            "{last_status:?}"
        );
    }
}

#[test]
fn a_missing_metric_does_not_mean_that_no_peer_is_connected() {
    let mut situation = cluster(3, KUBEADM_1_36, "3.6.16");
    for node in &mut situation.nodes {
        node.connections = Some([].into());
        node.lacks_peer_metric = true;
    }

    assert_eq!(advice(&situation), (Answer::CannotTell, vec!["connected"]));
    assert!(
        advise(&situation)
            .summary()
            .contains("etcd_network_active_peers")
    );
}
