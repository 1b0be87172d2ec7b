//! The state after an hour of events, and with impossible times and members: it stays bounded and never panics.

use fastrand::Rng;

use super::fixture::{
    RunFixture, at_seconds, between_seconds, empty_sample, final_state, node_name,
};
use super::*;
use crate::event::{
    EtcdMetrics, EtcdSample, Event, EventRecord, Harm, IntentSource, Member, MemberId,
    MemberStatus, ResourceUsage,
};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

const COMPONENTS: [&str; 4] = ["node", "etcd", "kube-apiserver", "kubelet"];

fn member_list(count: u64) -> Vec<Member> {
    (1..=count)
        .map(|id| Member {
            id: MemberId(id),
            name: format!("cp-{id}"),
            ..Member::default()
        })
        .collect()
}

/// One second of events from five control planes, with values that change every second.
fn simulate_second(cluster: &mut ClusterState, second: u64) {
    let time = at_seconds(second);
    for id in 1..=5 {
        let node = format!("cp-{id}");

        let status = MemberStatus {
            id: MemberId(id),
            leader: Some(MemberId(1)),
            term: 2,
            raft_index: second * 20,
            db_size: second << 12,
            ..Default::default()
        };
        let sample = EtcdSample {
            members: Some(member_list(5)),
            status: Some(status),
            ms_since_last_list: Some(100),
            samples_taken: 10,
            samples_missed: second % 2,
            ..empty_sample(time)
        };
        cluster.apply_sample(second, &node, &sample);

        let metrics = EtcdMetrics {
            active_peers: (1..=5).filter(|peer| *peer != id).map(MemberId).collect(),
            peer_sent_bytes: second * 999,
            db_size: second << 12,
            fsync_p99: Some(if second.is_multiple_of(2) {
                0.001
            } else {
                0.008
            }),
            ..Default::default()
        };
        cluster.apply_metrics(second, &node, time, &metrics);
        cluster.measurements.record_metrics(&node, time, &metrics);

        let usage = ResourceUsage {
            cpu_us: second * 12_345,
            rss: (second % 777) << 16,
            working_set: (second % 555) << 16,
            memory_peak: second << 10,
            ..ResourceUsage::default()
        };
        for component in COMPONENTS {
            cluster
                .measurements
                .record_usage(&node, component, time, &usage);
        }

        let event = Event::KubeadmLine {
            node,
            observed_at: time,
            line: format!("line {second}"),
            pid: None,
        };
        cluster.apply(&EventRecord {
            seq: second,
            time,
            event,
        });
    }
}

#[test]
fn the_leader_of_a_new_cluster_counts_though_its_term_is_lower() {
    let mut cluster = ClusterState::default();
    for (second, node, leader, term) in [(1, "cp-1", MemberId(1), 7), (5, "cp-2", MemberId(2), 2)] {
        let status = MemberStatus {
            id: leader,
            leader: Some(leader),
            term,
            ..Default::default()
        };
        let sample = EtcdSample {
            members: Some(member_list(3)),
            status: Some(status),
            ..empty_sample(at_seconds(second))
        };
        cluster.apply_sample(second, node, &sample);

        assert_eq!(cluster.leader_at(at_seconds(second)).as_deref(), Some(node));
        assert_eq!(
            cluster.terms.last().and_then(|term| term.leader),
            Some(leader)
        );

        cluster.apply(&EventRecord {
            seq: second,
            time: at_seconds(second + 1),
            event: Event::Restored {},
        });
    }
}

#[test]
fn an_hour_of_five_nodes_is_small_and_exact() {
    let mut cluster = ClusterState::default();
    for second in 1..=3_600 {
        simulate_second(&mut cluster, second);
    }

    let hour_size = format!("{cluster:?}").len();
    assert!(hour_size < 24 << 20, "{hour_size} characters");

    let cpu = cluster
        .measurements
        .amounts_between("etcd", Measure::Cpu, between_seconds(0, 3_600));
    assert_eq!(
        cpu.get("cp-3"),
        Some(&(3_600 * 12_345)),
        "the total is exact"
    );
}

/// A time that is often extreme or out of order, as in a damaged record. One in four is plausible for event number `seq`.
fn random_time(rng: &mut Rng, seq: u64) -> Stamp {
    let mono = match rng.u8(..4) {
        0 => 0,
        1 => u64::MAX,
        2 => rng.u64(..),
        _ => seq * 1_000_000,
    };
    let wall =
        jiff::Timestamp::from_second(rng.i64(-377_705_023_201..=253_402_207_200)).expect("a time");
    Stamp { mono, wall }
}

/// Half of the ids are small, so that they repeat.
fn random_id(rng: &mut Rng) -> MemberId {
    if rng.bool() {
        MemberId(rng.u64(..4))
    } else {
        MemberId(rng.u64(..))
    }
}

fn random_status(rng: &mut Rng) -> MemberStatus {
    MemberStatus {
        id: random_id(rng),
        cluster_id: MemberId::from_raw(random_id(rng).0),
        leader: MemberId::from_raw(random_id(rng).0),
        term: rng.u64(..),
        raft_index: rng.u64(..),
        is_learner: rng.bool(),
        ..Default::default()
    }
}

fn random_members(rng: &mut Rng, name: &str) -> Vec<Member> {
    let mut members = Vec::new();
    for _ in 0..rng.u8(..6) {
        members.push(Member {
            id: random_id(rng),
            name: if rng.bool() { "" } else { name }.to_owned(),
            peer_urls: vec![],
            is_learner: rng.bool(),
        });
    }
    members
}

fn random_sample(rng: &mut Rng, node: &str, time: Stamp) -> EtcdSample {
    EtcdSample {
        observed_at: time,
        status: rng.bool().then(|| random_status(rng)),
        members: rng.bool().then(|| random_members(rng, node)),
        error: rng.bool().then(|| "x".to_owned()),
        ms_since_last_list: rng.bool().then(|| rng.u64(..)),
        samples_taken: rng.u64(..9),
        samples_missed: rng.u64(..9),
    }
}

#[test]
fn random_times_and_members_cause_no_panic() {
    let mut rng = Rng::with_seed(7);
    let mut cluster = ClusterState::default();
    for seq in 0..5_000 {
        let time = random_time(&mut rng, seq);
        let node = format!("cp-{}", rng.u8(..5));
        cluster.apply_sample(seq, &node, &random_sample(&mut rng, &node, time));

        let metrics = EtcdMetrics {
            active_peers: vec![random_id(&mut rng)],
            peer_sent_bytes: rng.u64(..1 << 60),
            fsync_p99: Some(rng.f64() * 1e9),
            ..Default::default()
        };
        cluster.apply_metrics(seq, &node, time, &metrics);
        cluster.measurements.record_metrics(&node, time, &metrics);

        let usage = ResourceUsage {
            cpu_us: rng.u64(..1 << 60),
            rss: rng.u64(..),
            ..ResourceUsage::default()
        };
        cluster
            .measurements
            .record_usage(&node, "etcd", time, &usage);

        cluster.measurements.amounts_between(
            "etcd",
            Measure::Cpu,
            TimeRange::new(time, at_seconds(seq)),
        );
        cluster
            .measurements
            .values_before("etcd", Measure::Rss, time);
        cluster
            .measurements
            .find_unreliability(TimeRange::new(at_seconds(0), time));
        cluster.leader_at(time);
        cluster.newest_member_list();
        if rng.u8(..20) == 0 {
            cluster.mark_lost(&node, "lost");
        }
    }

    assert!(!cluster.members.is_empty());
}

#[test]
fn a_new_container_ends_what_was_done_to_the_old_one() {
    let id = "fire".to_owned();
    let nodes = vec![node_name(1), node_name(2)];

    for source in [
        IntentSource::Fault { index: 1, id },
        IntentSource::Step,
        IntentSource::Engine,
    ] {
        let mut run = RunFixture::after_init(1);
        run.publish(
            source
                .clone()
                .begin(nodes.clone(), &Harm::OF_STOP, run.now()),
        );
        run.publish(Event::NodeUp {
            node: node_name(2),
            address: [10, 213, 0, 2].into(),
            role: None,
        });

        let cluster = final_state(&run).cluster;
        assert!(cluster.is_kept_down(&node_name(1)), "{source:?}");
        assert!(!cluster.is_kept_down(&node_name(2)), "{source:?}");
    }
}
