//! Which nodes get a destructive step, and that nothing else prints one.

use std::time::Duration;

use super::knowledge::catalog::{CATALOG, Removal, Retry};
use super::knowledge::template::PlaceholderValues;
use super::repairs::clean_up::plan_clean_up;
use super::repairs::instruction::{Instruction, to_numbered_lines};
use super::repairs::situation::{Grounds, PastedText, Refusal};
use super::row::Row;
use super::snapshot_tests::{DOWN, Ports, UP, snapshot_with_peers};
use joinder_model::event::node_snapshot::{Installation, NodeSnapshot, Setup};

/// A join has just promoted its member, and its kubelet has no certificate yet.
pub(super) fn half_joined_voter(peers: &[Ports]) -> NodeSnapshot {
    let mut snapshot = snapshot_with_peers(peers);
    snapshot.setup = Setup::WithoutCredentials;
    snapshot.installation = Some(Installation {
        node_name: "oak".to_owned(),
        cri_socket: Some("unix:///run/crio/crio.sock".to_owned()),
        pki_dir: "/srv/my pki".to_owned(),
        etcd_data_dir: Some("/data/etcd".to_owned()),
        configured_at: Some(snapshot.facts.clock),
        ..Installation::default()
    });
    snapshot
}

fn installation(snapshot: &mut NodeSnapshot) -> &mut Installation {
    snapshot.installation.as_mut().unwrap()
}

fn plan(snapshot: &NodeSnapshot, removals: &[Removal]) -> Result<Vec<Instruction>, Refusal> {
    plan_clean_up(Grounds {
        snapshot,
        others: &[],
        removals,
        text: PastedText::default(),
    })
}

fn print_plan(snapshot: &NodeSnapshot, removals: &[Removal]) -> String {
    to_numbered_lines(&plan(snapshot, removals).unwrap()).join("\n")
}

#[test]
fn the_commands_have_the_paths_the_runtime_and_the_member_of_the_node() {
    insta::assert_snapshot!(print_plan(&half_joined_voter(&[UP]), &[]));
}

#[test]
fn a_started_voter_is_only_removed_if_a_second_node_finds_it_silent() {
    let snapshot = half_joined_voter(&[UP, UP, DOWN]);
    let mut witness = snapshot.clone();
    witness.node = "peer1".to_owned();
    installation(&mut witness).node_name = "peer1".to_owned();
    let mut outdated = witness.clone();
    outdated.age = Some(Duration::from_hours(2));

    for (others, is_removed) in [
        (vec![], false),
        (vec![outdated], false),
        (vec![witness], true),
    ] {
        let steps = plan_clean_up(Grounds {
            snapshot: &snapshot,
            others: &others,
            removals: &[Removal::DeadVoter],
            text: PastedText::default(),
        });

        let printed = to_numbered_lines(&steps.unwrap()).join("\n");
        assert_eq!(printed.contains("member remove 3"), is_removed, "{printed}");
        assert_eq!(printed.contains("--save"), !is_removed, "{printed}");
    }
}

#[test]
fn one_doubtful_fact_is_enough_to_refuse() {
    type Change = fn(&mut NodeSnapshot);
    let changes: [(Change, Refusal); 13] = [
        (
            |node| node.age = Some(Duration::from_mins(61)),
            Refusal::FactsOutdated,
        ),
        (
            |node| {
                node.etcd.as_mut().unwrap().members[0].member.is_learner = true;
                node.installation = None;
                node.unread.push("kubeadm's files".to_owned());
            },
            Refusal::FactsUnread,
        ),
        (
            |node| node.etcd.as_mut().unwrap().members.truncate(1),
            Refusal::NoHealthyPeer,
        ),
        (|node| node.setup = Setup::Complete, Refusal::HasJoined),
        (
            |node| installation(node).has_been_admitted = true,
            Refusal::HasJoined,
        ),
        (|node| node.facts.runs_kubeadm = true, Refusal::KubeadmRuns),
        (|node| node.installation = None, Refusal::NoUnfinishedJoin),
        (
            |node| node.setup = Setup::NotConfigured,
            Refusal::NoUnfinishedJoin,
        ),
        (
            |node| *node = half_joined_voter(&[DOWN, DOWN]),
            Refusal::NoHealthyPeer,
        ),
        (
            |node| node.etcd.as_mut().unwrap().members.clear(),
            Refusal::NoHealthyPeer,
        ),
        (
            |node| node.facts.addresses.push([192, 0, 2, 1].into()),
            Refusal::OwnMemberUnclear,
        ),
        (
            |node| installation(node).uses_external_etcd = true,
            Refusal::ForeignEtcd,
        ),
        (
            |node| installation(node).has_dependent_etcd = true,
            Refusal::ForeignEtcd,
        ),
    ];
    for (change, refusal) in changes {
        let mut snapshot = half_joined_voter(&[UP, UP]);
        change(&mut snapshot);

        assert_eq!(plan(&snapshot, &[Removal::DeadVoter]), Err(refusal));
    }
}

#[test]
fn a_worker_gets_only_a_reset_that_spares_etcd() {
    let mut worker = half_joined_voter(&[]);
    worker.etcd = None;
    worker.has_api_server = false;
    installation(&mut worker).etcd_data_dir = None;

    let plan = print_plan(&worker, &[]);

    assert!(plan.contains("--skip-phases=remove-etcd-member"), "{plan}");
    for command in ["ask_etcd", "pkill", "mv "] {
        assert!(!plan.contains(command), "{plan}");
    }
}

#[test]
fn no_cause_has_a_destructive_command_of_its_own() {
    for cause in &CATALOG.causes {
        let mut steps = [&cause.repair, cause.detailed_repair()].concat();
        for sign in &cause.signs {
            steps.extend_from_slice(cause.repair_for(sign, true));
        }
        let steps = to_numbered_lines(&steps).join("\n");
        for command in [
            "kubeadm reset",
            "member remove",
            "kubectl delete",
            "`rm ",
            " rm ",
            "mv /var/lib",
            "defrag --cluster",
        ] {
            assert!(!steps.contains(command), "{}: {command}", cause.id);
        }
    }
}

/// The cause, one line of evidence, and the further commands need the other nine rows.
#[test]
fn each_correction_fits_into_six_rows_and_needs_no_further_tool() {
    let mut too_long = Vec::new();
    for cause in &CATALOG.causes {
        let mut steps: Vec<Instruction> = cause
            .repair
            .iter()
            .map(|step| step.rewrite(|text| PlaceholderValues::default().fill(text)))
            .collect();
        if cause.then != Retry::Nothing {
            steps.push(Instruction::new("join again"));
        }

        let row = Row::with_steps("repair", &steps);
        if row.height() > 6 || !super::knowledge::manual::list_prerequisites(&[row]).is_empty() {
            too_long.push(&cause.id);
        }
    }

    assert_eq!(too_long, [""; 0]);
}
