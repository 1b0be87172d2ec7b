//! A property of whole answers: less knowledge, older knowledge and contradictions never add a destructive step.

use std::collections::BTreeSet;
use std::time::Duration;

use fastrand::Rng;

use super::clean_up_tests::half_joined_voter;
use super::diagnose;
use super::snapshot_tests::{DOWN, Ports, UP};
use super::{Clues, Row, Source, combine_with_snapshots};
use joinder_model::event::failure::ConnectionResult::{Open, TimedOut};
use joinder_model::event::failure::{ProcessState, Program};
use joinder_model::event::node_snapshot::{NodeSnapshot, ProbedMember, Setup};
use joinder_model::event::{MemberId, NotCollected};

const SEEDS: u64 = 1500;

const OUTPUTS: [&str; 7] = [
    "",
    "error execution phase etcd-join: error creating local etcd static pod manifest file: etcdserver: too many learner members in cluster",
    "error execution phase etcd-join: error creating local etcd static pod manifest file: the etcd member 12ab is not started",
    "error execution phase check-etcd: etcd cluster is not healthy: failed to dial endpoint https://192.0.2.1:2379 with maintenance client: context deadline exceeded",
    "error execution phase kubelet-start: a Node with name \"oak\" and status \"Ready\" already exists in the cluster",
    "$ kubeadm join\n[ERROR DirAvailable--var-lib-etcd]: /var/lib/etcd is not empty\nerror execution phase preflight: preflight checks failed",
    "[init] Using Kubernetes version: v1.36.3\n[ERROR DirAvailable--var-lib-etcd]: /var/lib/etcd is not empty\nerror execution phase preflight: preflight checks failed",
];

fn pick<T: Copy>(rng: &mut Rng, values: &[T]) -> T {
    values[rng.usize(..values.len())]
}

fn members_of(node: &mut NodeSnapshot) -> &mut Vec<ProbedMember> {
    match &mut node.etcd {
        Some(etcd) => &mut etcd.members,
        None => &mut node.members_without_manifest,
    }
}

/// A node before, in or after its join, in a cluster whose other members may be down or unreachable.
fn random_node(rng: &mut Rng) -> NodeSnapshot {
    let peers: Vec<Ports> = (0..rng.usize(..5))
        .map(|_| {
            pick(
                rng,
                &[UP, UP, UP, DOWN, (TimedOut, TimedOut), (TimedOut, Open)],
            )
        })
        .collect();
    let mut node = half_joined_voter(&peers);
    node.setup = pick(
        rng,
        &[
            Setup::NotConfigured,
            Setup::WithoutCredentials,
            Setup::Complete,
        ],
    );

    let installation = node.installation.as_mut().unwrap();
    installation.has_been_admitted = node.setup == Setup::Complete || rng.u8(..8) == 0;
    if rng.u8(..4) == 0 {
        installation.configured_at = Some(node.facts.clock - Duration::from_hours(9000));
    }

    if rng.u8(..3) == 0 {
        let learner = rng.usize(..=peers.len());
        let member = &mut members_of(&mut node)[learner].member;
        member.is_learner = true;
        if rng.bool() {
            member.name.clear();
        }
    }
    if rng.bool() {
        node.members_without_manifest = node.etcd.take().unwrap().members.split_off(1);
        node.has_api_server = rng.bool();
        if !node.has_api_server {
            // A worker has no certificate with which it could read the list.
            node.members_without_manifest.clear();
        }
    }
    for program in [Program::Etcd, Program::ApiServer, Program::Kubelet] {
        if let Some(component) = node.facts.components.get_mut(&program)
            && rng.u8(..3) > 0
        {
            component.state = Ok(ProcessState::NotStarted);
        }
    }
    node
}

fn unread<T>() -> Result<T, NotCollected> {
    Err(NotCollected::from_error("permission denied"))
}

fn remove_fact(node: &mut NodeSnapshot, rng: &mut Rng) {
    let components = node.facts.components.values_mut();
    match rng.u8(..10) {
        0 => node.installation = None,
        1 => node
            .installation
            .iter_mut()
            .for_each(|installation| installation.configured_at = None),
        2 => members_of(node).clear(),
        3 => components.for_each(|component| component.state = unread()),
        4 => components.for_each(|component| component.log = unread()),
        5 => node.facts.connections.clear(),
        6 => node.facts.certificates.clear(),
        7 => node.facts.members = unread(),
        8 => node.facts.etcd_status = unread(),
        _ => {
            if let Some(probed) = rng.choice(members_of(node)) {
                probed.status = unread();
            }
        }
    }
}

/// A node that works, and sees the members differently.
fn contradicting_node(subject: &NodeSnapshot, rng: &mut Rng) -> NodeSnapshot {
    let mut other = half_joined_voter(&vec![UP; rng.usize(1..5)]);
    other.node = "peer1".to_owned();
    other.setup = Setup::Complete;
    other.facts.clock = subject.facts.clock;
    other.facts.addresses = vec![[192, 0, 2, 1].into()];
    other.facts.advertised_address = other.facts.addresses.first().copied();
    other.etcd.as_mut().unwrap().name = "peer1".to_owned();
    other.installation.as_mut().unwrap().node_name = pick(rng, &["peer1", "oak"]).to_owned();

    let members = members_of(&mut other);
    let changed = rng.usize(..members.len());
    match rng.u8(..4) {
        0 => members[changed].member.id = MemberId(99),
        1 => members[changed].member.is_learner = true,
        2 if changed != 1 => drop(members.remove(changed)),
        _ => {}
    }
    other
}

/// What the commands of the answer destroy, such as `member remove 3`.
fn destructive_steps(output: &Clues, nodes: &[NodeSnapshot]) -> BTreeSet<String> {
    let diagnoses = combine_with_snapshots(output, nodes)
        .iter()
        .flat_map(diagnose)
        .collect::<Vec<_>>();
    let text: String = diagnoses
        .iter()
        .map(|diagnosis| Row::to_text(&diagnosis.verbose_rows()))
        .collect();

    let commands = text
        .lines()
        .filter(|line| line.starts_with(&" ".repeat(13)));
    commands
        .filter_map(|command| {
            let starts = ["member remove ", " delete ", " mv "].map(|verb| command.find(verb));
            match starts.into_iter().flatten().next() {
                Some(start) => Some(command[start..].to_owned()),
                None => command
                    .trim_start()
                    .starts_with("kubeadm reset")
                    .then(|| "reset".to_owned()),
            }
        })
        .collect()
}

#[test]
fn doubt_adds_no_destructive_step() {
    let outputs = OUTPUTS.map(|text| {
        let mut clues = Clues::default();
        clues
            .read_text(Source::File("join.log".to_owned()), text.as_bytes())
            .unwrap();
        clues
    });
    let mut seen = BTreeSet::new();

    for seed in 0..SEEDS {
        let rng = &mut Rng::with_seed(seed);
        let output = &outputs[rng.usize(..outputs.len())];
        let mut nodes = vec![random_node(rng)];
        let mut before = destructive_steps(output, &nodes);
        seen.extend(before.clone());

        for round in 0..3 {
            match rng.u8(..6) {
                0 => nodes[0].age = Some(Duration::from_mins(rng.u64(61..100_000))),
                1 if nodes.len() == 1 => nodes.push(contradicting_node(&nodes[0], rng)),
                _ => remove_fact(&mut nodes[0], rng),
            }

            let after = destructive_steps(output, &nodes);
            assert!(
                after.is_subset(&before),
                "seed {seed}, round {round}: {before:?} became {after:?}"
            );
            assert!(after.is_empty() || !nodes[0].is_outdated(), "seed {seed}");
            before = after;
        }
    }

    for step in ["reset", "member remove 2", " delete node", " mv "] {
        assert!(
            seen.iter().any(|seen| seen.starts_with(step)),
            "no seed has led to `{step}`: {seen:?}"
        );
    }
}
