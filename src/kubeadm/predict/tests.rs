//! One situation per row: what is seen, and what follows with which versions.

use super::*;
use crate::event::{Before, Limits, Member, MemberId, MemberStatus, Own};
use crate::state::Since;
use crate::sys::clock::Stamp;

/// When the situation was seen, in seconds.
const NOW: u64 = 100;

fn since(seconds: u64, begin_seen: bool) -> Since {
    Since {
        at: Stamp {
            mono: (NOW - seconds) * 1_000_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        },
        begin_seen,
    }
}

fn address(id: u64) -> String {
    format!("10.1.0.{id}")
}

/// This many voters that have been up for a minute, all of these versions.
fn cluster(voters: u64, kubeadm: &str, etcd: &str) -> Situation {
    let status = |id| MemberStatus {
        version: etcd.into(),
        ..status(id, 2, 1000)
    };
    let asked = |id| Asked {
        node: format!("cp-{id}"),
        address: address(id),
        reply: Reply::Status(Box::new(status(id))),
        max_learners: Ok(1),
        kubeadm_runs: false,
        last: None,
        held: Some(
            (1..=voters)
                .filter(|other| *other != id)
                .map(|other| (MemberId(other), since(60, true)))
                .collect(),
        ),
        lacks_peer_metric: false,
    };
    let empty = Situation {
        kubeadm: kubeadm.into(),
        list: vec![],
        settled: Ok(()),
        nodes: (1..=voters).map(asked).collect(),
        now: since(0, true).at,
    };
    (1..=voters).fold(empty, |seen, id| {
        seen.member(id, &format!("cp-{id}"), &address(id), false)
    })
}

fn status(id: u64, term: u64, index: u64) -> MemberStatus {
    MemberStatus {
        id: MemberId(id),
        leader: MemberId(1),
        term,
        index,
        version: "3.6.16".into(),
        ..MemberStatus::default()
    }
}

impl Situation {
    fn member(mut self, id: u64, name: &str, address: &str, learner: bool) -> Self {
        self.list.push(Member {
            id: MemberId(id),
            name: name.into(),
            peer_urls: vec![format!("https://{address}:2380")],
            learner,
        });
        self
    }

    /// This voter's etcd has exited.
    fn down(mut self, id: u64) -> Self {
        for held in self
            .nodes
            .iter_mut()
            .filter_map(|asked| asked.held.as_mut())
        {
            held.remove(&MemberId(id));
        }
        self.at(id).reply = Reply::Silent("127.0.0.1:2379: refused".into());
        self.at(id).held = None;
        self
    }

    fn at(&mut self, id: u64) -> &mut Asked {
        let name = format!("cp-{id}");
        self.nodes
            .iter_mut()
            .find(|asked| asked.node == name)
            .expect("a node")
    }

    fn status(&mut self, id: u64) -> &mut MemberStatus {
        let Reply::Status(status) = &mut self.at(id).reply else {
            panic!("cp-{id} does not answer")
        };
        status
    }

    /// One more control plane whose member does not answer.
    fn joining(mut self, id: u64, kubeadm_runs: bool) -> Self {
        let reply = Reply::Silent("no etcd certificates".into());
        self.nodes.push(Asked {
            node: format!("cp-{id}"),
            address: address(id),
            reply,
            max_learners: Ok(1),
            kubeadm_runs,
            last: None,
            held: None,
            lacks_peer_metric: false,
        });
        self
    }

    fn held(mut self, by: u64, to: u64, seconds: u64, begin_seen: bool) -> Self {
        self.at(by)
            .held
            .get_or_insert_default()
            .insert(MemberId(to), since(seconds, begin_seen));
        self
    }

    fn alarm(mut self, name: &str) -> Self {
        for id in 1..=self.nodes.len() as u64 {
            self.status(id).errors = vec![format!("memberID:1 alarm:{name} ")];
        }
        self
    }
}

/// The answer, and the rules that keep it from being yes.
fn advice(seen: &Situation) -> (Answer, Vec<&'static str>) {
    let advice = advise(seen);
    let reasons = advice.reasons().map(|finding| finding.rule).collect();
    (advice.answer, reasons)
}

const K134: &str = "v1.34.4";
const K136: &str = "v1.36.3";

#[test]
fn a_healthy_cluster_takes_the_next_member_whatever_its_size_and_version() {
    for voters in [1, 2, 3, 4, 5, 7] {
        for (kubeadm, etcd) in [
            (K134, "3.6.5"),
            (K136, "3.6.16"),
            ("v1.37.2", "3.7.3"),
            (K134, "3.5.16"),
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
    let no = |rules: &[&'static str]| (Answer::No, rules.to_vec());
    let yes = || (Answer::Yes, vec![]);
    for (voters, down, kubeadm, etcd, want) in [
        // both old: each voter must answer, and be connected
        (3, 1, K134, "3.6.5", no(&["health", "connected"])),
        (5, 1, K134, "3.6.5", no(&["health", "connected"])),
        // new kubeadm, old etcd: check-etcd passes, etcd refuses
        (3, 1, K136, "3.6.8", no(&["connected"])),
        (5, 1, K136, "3.6.10", no(&["connected"])),
        // old kubeadm, new etcd
        (5, 1, K134, "3.6.11", no(&["health"])),
        // both new: three voters with one down still refuse, 2 < 3; four and five accept, 3 >= 3 and 4 >= 4
        (3, 1, K136, "3.6.16", no(&["connected"])),
        (4, 1, K136, "3.6.16", yes()),
        (5, 1, K136, "3.6.16", yes()),
        (5, 2, K136, "3.7.3", no(&["connected"])),
        (7, 2, K136, "3.6.11", yes()),
    ] {
        let seen = (0..down).fold(cluster(voters, kubeadm, etcd), |seen, n| {
            seen.down(voters - n)
        });
        assert_eq!(
            advice(&seen),
            want,
            "{down} of {voters} down, {kubeadm} {etcd}"
        );
    }
    let slow = advise(&cluster(5, K136, "3.6.16").down(5));
    assert!(
        slow.rules[1]
            .saw
            .contains("waits etcdAPICall, 2 minutes by default"),
        "{}",
        slow.rules[1].saw
    );
}

#[test]
fn a_version_with_unknown_rules_is_decided_only_where_both_rules_agree() {
    let unknown = "unknown";
    assert_eq!(
        advice(&cluster(5, unknown, "3.6.16").down(5)),
        (Answer::CannotTell, vec!["health"])
    );
    assert_eq!(advice(&cluster(5, unknown, "3.6.16")).0, Answer::Yes);
    assert_eq!(
        advice(&cluster(3, unknown, "3.6.16").alarm("NOSPACE")),
        (Answer::CannotTell, vec!["alarms"])
    );
}

#[test]
fn without_a_quorum_no_member_is_added() {
    let mut seen = cluster(3, K136, "3.6.16").down(2).down(3);
    seen.settled = Err("no answer in time".into());
    seen.status(1).leader = MemberId(0);
    let (answer, rules) = advice(&seen);
    assert_eq!((answer, rules[0]), (Answer::No, "quorum"));
    let why = &advise(&seen).rules[0];
    assert_eq!(
        why.saw,
        "no linearizable member list: no answer in time; 1 of 3 voters answer, and none of them knows a leader"
    );
    for asked in &mut seen.nodes {
        asked.reply = Reply::Unseen("lost the agent".into());
    }
    assert_eq!(
        advice(&seen).0,
        Answer::CannotTell,
        "no member could be asked"
    );
}

#[test]
fn who_holds_the_learner_slot_decides_what_to_do() {
    let own = cluster(1, K136, "3.6.16");
    let running = own
        .clone()
        .joining(2, true)
        .member(9, "", &address(2), true);
    let stale = own
        .clone()
        .joining(2, false)
        .member(9, "cp-2", &address(2), true);
    let stranger = own.member(9, "", "10.9.9.9", true);
    for (seen, saw, remedy) in [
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
            stranger,
            "9 (not started), of no node of this cluster",
            "remove it with `etcdctl member remove 9`",
        ),
    ] {
        assert_eq!(advice(&seen), (Answer::No, vec!["learner-limit"]));
        let finding = advise(&seen).rules.remove(3);
        assert!(
            finding.saw.contains(saw) && finding.saw.starts_with("1 learners, at most 1 allowed"),
            "{}",
            finding.saw
        );
        assert!(
            finding
                .remedy
                .as_ref()
                .is_some_and(|words| words.contains(remedy)),
            "{:?}",
            finding.remedy
        );
    }
}

#[test]
fn the_lowest_learner_limit_decides_and_before_3_6_it_is_one() {
    let with = |etcd, flags: [Result<usize, String>; 3]| {
        let mut seen = cluster(3, K136, etcd).member(9, "", "10.9.9.9", true);
        for (asked, flag) in seen.nodes.iter_mut().zip(flags) {
            asked.max_learners = flag;
        }
        advice(&seen).0
    };
    assert_eq!(with("3.6.16", [Ok(3), Ok(3), Ok(2)]), Answer::Yes);
    assert_eq!(with("3.6.16", [Ok(3), Ok(3), Ok(1)]), Answer::No);
    assert_eq!(with("3.5.31", [Ok(3), Ok(3), Ok(3)]), Answer::No);
    assert_eq!(
        with("3.6.16", [Ok(3), Ok(3), Err("no answer".into())]),
        Answer::CannotTell
    );
}

#[test]
fn five_seconds_must_pass_after_a_promotion_or_a_restart() {
    let fresh = |seconds, begin_seen| {
        cluster(2, K136, "3.6.16")
            .held(1, 2, seconds, begin_seen)
            .held(2, 1, seconds, begin_seen)
    };
    assert_eq!(advice(&fresh(2, true)), (Answer::No, vec!["connected"]));
    assert!(
        advise(&fresh(2, true)).rules[4]
            .saw
            .contains("wait for another 3.0s")
    );
    assert_eq!(advice(&fresh(5, true)), (Answer::Yes, vec![]));
    assert_eq!(
        advice(&fresh(2, false)),
        (Answer::CannotTell, vec!["connected"]),
        "it may be older"
    );
    // with a quorum of old connections the young one does not matter
    let young = cluster(5, K136, "3.6.16");
    let young = (2..=5).fold(young, |seen, other| {
        seen.held(1, other, if other == 5 { 1 } else { 9 }, true)
    });
    assert_eq!(advice(&young), (Answer::Yes, vec![]));
    // kubeadm may ask either of the two
    assert_eq!(
        advice(&cluster(2, K136, "3.6.16").held(1, 2, 1, true)),
        (Answer::No, vec!["connected"])
    );
    let mut one_sided = cluster(3, K136, "3.6.16");
    one_sided.at(1).held = Some([(MemberId(2), since(60, true))].into());
    assert_eq!(
        advice(&one_sided),
        (Answer::CannotTell, vec!["connected"]),
        "a connection that only one of the two holds"
    );
    one_sided.at(1).held = None;
    assert_eq!(
        advice(&one_sided).0,
        Answer::CannotTell,
        "its connections were not seen"
    );
}

#[test]
fn an_alarm_counts_only_for_the_newer_check_of_health() {
    assert_eq!(
        advice(&cluster(3, K134, "3.6.5").alarm("NOSPACE")),
        (Answer::Yes, vec![])
    );
    assert_eq!(
        advice(&cluster(3, K136, "3.6.16").alarm("NOSPACE")),
        (Answer::No, vec!["alarms"])
    );
}

#[test]
fn a_voter_that_never_started_counts_as_one_without_connections() {
    let mut seen = cluster(2, K136, "3.5.16").down(2);
    seen.list[1].name = String::new();
    assert_eq!(advice(&seen), (Answer::No, vec!["connected"]));
}

#[test]
fn a_node_that_answers_for_another_member_does_not_answer_for_the_one_in_the_list() {
    let mut seen = cluster(3, K134, "3.6.5");
    seen.status(3).id = MemberId(77);
    assert_eq!(advice(&seen).0, Answer::No);
}

#[test]
fn without_any_member_advice_cannot_tell() {
    let seen = cluster(0, "nonsense", "");
    assert_eq!(advice(&seen).0, Answer::CannotTell);
    assert!(advise(&seen).line().starts_with("cannot tell ("));
}

/// What parallel joins of these nodes meet.
fn before(seen: &Situation, nodes: &[&str]) -> Result<Before, String> {
    let nodes: Vec<String> = nodes.iter().map(|node| (*node).to_owned()).collect();
    seen.before(&nodes, true, Limits::default())
}

#[test]
fn a_voter_that_does_not_answer_is_down_and_one_that_could_not_be_asked_is_unknown() {
    let mut seen = cluster(3, K136, "3.6.16").joining(9, false).down(3);
    let found = before(&seen, &["cp-9"]).expect("seen");
    assert_eq!(
        (found.voters, found.down, found.own, found.etcd.as_str()),
        (3, 1, Own::Nothing, "3.6.16")
    );
    seen.at(3).reply = Reply::Unseen("lost".into());
    assert!(
        before(&seen, &["cp-9"]).is_err_and(|why| why.contains("cp-3 could not be asked: lost"))
    );
}

#[test]
fn what_no_rule_covers_is_not_predicted() {
    let why = |seen: Situation| before(&seen, &["cp-9"]).expect_err("nothing to predict from");
    let mut torn = cluster(3, K136, "3.6.16");
    torn.settled = Err("timeout".into());
    assert!(why(torn).contains("most voters answer"));
    let mut mixed = cluster(3, K136, "3.6.16");
    mixed.status(2).version = "3.5.16".into();
    assert!(why(mixed).contains("3.5.16, 3.6.16"));
    assert!(why(cluster(1, K136, "3.6.16").alarm("CORRUPT")).contains("CORRUPT"));
    assert!(
        before(&cluster(1, K136, "3.6.16").alarm("NOSPACE"), &["cp-9"])
            .is_ok_and(|found| found.no_space)
    );
}

#[test]
fn a_learner_is_the_joining_nodes_own_or_stale_or_still_joining() {
    let mut seen = cluster(1, K136, "3.6.16")
        .joining(9, false)
        .member(9, "", &address(9), true);
    assert_eq!(
        before(&seen, &["cp-9"]).map(|found| (found.own, found.stale)),
        Ok((Own::Unstarted, 0))
    );
    assert_eq!(
        before(&seen, &["cp-8"]).map(|found| (found.own, found.stale, found.limit)),
        Ok((Own::Nothing, 1, 1))
    );
    assert!(before(&seen, &["cp-8", "cp-9"]).is_err());
    seen.at(9).kubeadm_runs = true;
    assert!(before(&seen, &["cp-8"]).is_err_and(|why| why.contains("kubeadm is still running")));
}

#[test]
fn an_old_member_is_known_to_the_leader_of_its_own_term() {
    let mut seen =
        cluster(3, K136, "3.6.16")
            .joining(9, false)
            .member(9, "cp-9", &address(9), true);
    let wiped = |followed, in_sync| Own::Wiped {
        learner: true,
        followed,
        in_sync,
    };
    for (last, own) in [
        (None, wiped(None, None)),
        (Some(status(9, 2, 960)), wiped(Some(true), Some(true))),
        (Some(status(9, 2, 930)), wiped(Some(true), None)),
        (Some(status(9, 1, 500)), wiped(Some(false), Some(false))),
        (Some(status(77, 2, 960)), wiped(None, None)),
    ] {
        seen.at(9).last = last.clone();
        assert_eq!(
            before(&seen, &["cp-9"]).map(|found| found.own),
            Ok(own),
            "{last:?}"
        );
    }
}

#[test]
fn a_missing_metric_does_not_mean_that_no_peer_is_connected() {
    let mut seen = cluster(3, K136, "3.6.16");
    for node in &mut seen.nodes {
        (node.held, node.lacks_peer_metric) = (Some([].into()), true);
    }

    assert_eq!(advice(&seen), (Answer::CannotTell, vec!["connected"]));
    assert!(advise(&seen).line().contains("etcd_network_active_peers"));
}
