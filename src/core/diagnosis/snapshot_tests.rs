//! Diagnoses and obstacles from the snapshot of a working control-plane node, whose peers are in various states.

use super::diagnose;
use super::tests::{Recorded, summarize};
use super::{Clues, NodeReport, Row, combine_with_snapshots};
use joinder_model::event::failure::ConnectionResult::{self, Open, Refused, TimedOut};
use joinder_model::event::node_snapshot::{NodeSnapshot, ProbedMember, Setup, StackedEtcd};
use joinder_model::event::{Member, MemberId, NotCollected};

/// How a voter's client port and peer port answer.
pub(super) type Ports = (ConnectionResult, ConnectionResult);

pub(super) const UP: Ports = (Open, Open);
pub(super) const DOWN: Ports = (Refused, Refused);

pub(super) fn snapshot_with_peers(peers: &[Ports]) -> NodeSnapshot {
    let mut recorded = Recorded::read("token-invalid");
    recorded.facts.nodes.remove(&recorded.node);
    let (node, facts) = recorded.facts.nodes.pop_first().unwrap();
    let facts = facts.unwrap();

    let probe = |member, (client_port, peer_port): Ports| ProbedMember {
        member,
        status: if client_port == Open {
            facts.etcd_status.clone()
        } else {
            Err(NotCollected::from_error("no answer"))
        },
        client_port,
        peer_port,
    };
    let mut members = vec![probe(facts.members.clone().unwrap().remove(0), UP)];
    for (id, &ports) in (1..).zip(peers) {
        let peer = Member {
            id: MemberId(id),
            name: format!("peer{id}"),
            peer_urls: vec![format!("https://192.0.2.{id}:2380")],
            is_learner: false,
        };
        members.push(probe(peer, ports));
    }

    NodeSnapshot {
        etcd: Some(StackedEtcd {
            name: node.clone(),
            quota_bytes: 2 << 30,
            members,
        }),
        node,
        setup: Setup::Complete,
        has_api_server: true,
        facts,
        unread: Vec::new(),
        installation: None,
        members_without_manifest: Vec::new(),
        age: None,
    }
}

#[test]
fn a_blocked_port_is_told_from_a_member_that_is_down() {
    for (ports, answer) in [
        (UP, "no failure"),
        (DOWN, "member-down"),
        ((TimedOut, Open), "firewall-2379"),
        ((Open, TimedOut), "firewall-2380"),
    ] {
        let clues = combine_with_snapshots(&Clues::default(), &[snapshot_with_peers(&[UP, ports])]);

        assert_eq!(summarize(&diagnose(&clues[0])[0].finding), answer);
    }
}

#[test]
fn a_reset_has_an_obstacle_if_the_quorum_needs_the_node() {
    for (peers, obstacle) in [
        ([].as_slice(), "this node has the only voter"),
        (&[UP], "the quorum needs"),
        (&[UP, UP], "no known obstacle"),
        (&[UP, DOWN], "the quorum needs"),
        (&[DOWN, DOWN], "this node reaches no quorum"),
    ] {
        let mut snapshot = snapshot_with_peers(peers);
        // Otherwise the node would be the cluster's endpoint.
        snapshot.facts.advertised_address = None;

        let text = Row::to_text(&NodeReport::new(&snapshot).rows());

        assert!(text.contains(&format!("reset     {obstacle}")), "{text}");
    }
}
