//! The clues in snapshots of live nodes. No failed command comes with them, so a node's state must show the failure.

use super::clues::Clues;
use super::fact::{Fact, FactKind};
use super::join_state::{JoinState, find_own_learner};
use super::member_facts::{fact_about, facts_of_member_list};
use super::run_facts::{FailedCluster, Node, alarm_lines, facts_of_failed_nodes_member};
use crate::input::attempt::{Attempt, AttemptOutcome, Command, Phase};
use crate::input::section::{Section, Source};
use crate::reasoning::history::History;
use joinder_model::event::Member;
use joinder_model::event::failure::{
    Connection, ConnectionResult, Listener, ProcessState, Program,
};
use joinder_model::event::node_snapshot::{NodeSnapshot, ProbedMember, Setup};

/// Adds the snapshots to the `pasted` clues. Returns one set for each node that is broken, or else a single one.
pub fn combine_with_snapshots(pasted: &Clues, snapshots: &[NodeSnapshot]) -> Vec<Clues> {
    let mut broken: Vec<&NodeSnapshot> = snapshots.iter().collect();
    broken.retain(|snapshot| {
        !symptom_facts(snapshot).is_empty() || JoinState::of(snapshot) == JoinState::Unfinished
    });
    if !broken.is_empty() {
        return broken
            .into_iter()
            .map(|subject| clues_of_broken_node(pasted, subject, snapshots))
            .collect();
    }

    // Errors in the logs of a node that works have done no harm.
    let mut clues = pasted.clone();
    for snapshot in snapshots {
        add_cluster_facts(&mut clues, snapshot, snapshots);
    }
    clues.snapshot = snapshots
        .iter()
        .min_by_key(|snapshot| snapshot.setup == Setup::Complete)
        .cloned();
    if let Some(subject) = &clues.snapshot {
        clues.other_snapshots = snapshots_of_other_nodes(subject, snapshots);
    }
    vec![clues]
}

fn snapshots_of_other_nodes(
    subject: &NodeSnapshot,
    snapshots: &[NodeSnapshot],
) -> Vec<NodeSnapshot> {
    let others = snapshots.iter().filter(|other| other.node != subject.node);
    others.cloned().collect()
}

fn clues_of_broken_node(
    pasted: &Clues,
    subject: &NodeSnapshot,
    snapshots: &[NodeSnapshot],
) -> Clues {
    let mut clues = pasted.clone();
    let history = History::new(&pasted.sections);
    let has_pasted_failure = !history.open_failures().is_empty();

    let failed_join = find_failed_join(subject);
    // Pasted output may be that of another node, unless a join has failed on this one too.
    if failed_join.is_some() || !has_pasted_failure {
        clues.failed_node = Some(subject.node.clone());
    }
    clues.snapshot = Some(subject.clone());
    clues.other_snapshots = snapshots_of_other_nodes(subject, snapshots);
    if let Some(attempt) = failed_join {
        clues.add_fact(Fact::new(
            FactKind::UnfinishedJoin,
            format!("the join of {} has not finished", subject.node),
        ));
        clues.facts.extend(
            subject
                .own_member()
                .into_iter()
                .flat_map(facts_of_failed_nodes_member),
        );
        if !has_pasted_failure {
            clues.is_attempt_inferred = true;
            let source = Source::log(Program::Kubeadm, &subject.node);
            clues.sections.push(Section {
                attempt,
                ..Section::new(source, None)
            });
        }
    }
    clues.facts.extend(kubelet_credential_fact(subject));
    if let Some(learner) = find_own_learner(subject)
        && JoinState::of(subject) == JoinState::Completed
    {
        clues.add_fact(fact_about(FactKind::LearnerOfWorkingNode, &learner.member));
    }

    let cluster = cluster_around(subject, snapshots);
    // Until kubeadm has configured the kubelet, it is meant to be down.
    if subject.setup != Setup::NotConfigured {
        cluster.read_logs(&mut clues);
        clues.facts.extend(cluster.failed.component_facts());
    }
    clues.facts.extend(symptom_facts(subject));
    if let Some(mut fact) = cluster.failed.foreign_address() {
        if subject.setup == Setup::Complete && find_failed_join(subject).is_none() {
            fact.kind = FactKind::LostAddress;
        }
        clues.add_fact(fact);
    }
    if !subject.has_api_server && subject.etcd.is_none() {
        clues.add_fact(Fact::new(
            FactKind::Worker,
            format!("{} is a worker", subject.node),
        ));
    }
    add_cluster_facts(&mut clues, subject, snapshots);
    clues
}

/// Finds out whether a kubelet that has worked has lost its credentials.
pub(crate) fn kubelet_credential_fact(snapshot: &NodeSnapshot) -> Option<Fact> {
    let installation = snapshot.installation.as_ref()?;
    let node = &snapshot.node;
    if snapshot.setup == Setup::WithoutCredentials && installation.has_been_admitted {
        let description =
            format!("{node} has worked as a node, but kubelet.conf or its certificate is missing");
        return Some(Fact::new(FactKind::KubeletCredentialsLost, description));
    }

    let expiry = installation.kubelet_certificate_expiry?;
    let description = format!("the kubelet's certificate on {node} expired at {expiry}");
    (expiry < snapshot.facts.clock)
        .then(|| Fact::new(FactKind::KubeletCertificateExpired, description))
}

pub(crate) fn as_node(snapshot: &NodeSnapshot) -> Node<'_> {
    Node {
        name: &snapshot.node,
        facts: &snapshot.facts,
    }
}

fn cluster_around<'a>(
    subject: &'a NodeSnapshot,
    snapshots: &'a [NodeSnapshot],
) -> FailedCluster<'a> {
    let others = snapshots.iter().filter(|other| other.node != subject.node);
    FailedCluster {
        failed: as_node(subject),
        others: others.map(as_node).collect(),
    }
}

/// Returns the join that has left the node as it is, if that has not finished.
fn find_failed_join(snapshot: &NodeSnapshot) -> Option<Attempt> {
    if JoinState::of(snapshot) != JoinState::Unfinished {
        return None;
    }

    let is_learner = snapshot
        .own_member()
        .is_some_and(|member| member.is_learner);
    let phase = if snapshot.setup == Setup::NotConfigured {
        Phase::CheckEtcd
    } else if is_learner || !snapshot.members_without_manifest.is_empty() {
        Phase::EtcdJoin
    } else {
        Phase::Finish
    };
    Some(Attempt {
        command: Some(Command::Join),
        outcome: Some(AttemptOutcome::Failed),
        failed_in: Some(phase),
        facts: is_learner
            .then_some(FactKind::MemberAdded)
            .into_iter()
            .collect(),
        ..Attempt::default()
    })
}

/// Finds what should work on the node, and does not.
fn symptom_facts(snapshot: &NodeSnapshot) -> Vec<Fact> {
    let mut facts = Vec::new();
    // Nothing on a control-plane node can work before it has its member.
    let awaits_member = !snapshot.members_without_manifest.is_empty()
        && JoinState::of(snapshot) == JoinState::Unfinished;
    if snapshot.setup == Setup::NotConfigured || awaits_member {
        return facts;
    }
    let node = as_node(snapshot);
    let name = node.name;

    if let Some(kubelet) = node.facts.components.get(&Program::Kubelet)
        && kubelet
            .state
            .as_ref()
            .is_ok_and(|state| *state != ProcessState::Running)
    {
        facts.push(Fact::new(
            FactKind::KubeletDown,
            format!("the kubelet on {name} does not run"),
        ));
    }
    let may_work_unasked = snapshot.lacks_etcd_credentials() && snapshot.has_process(Program::Etcd);
    if snapshot.etcd.is_some() && !answers_as_voter(snapshot) && !may_work_unasked {
        facts.push(Fact::new(
            FactKind::EtcdDown,
            format!("etcd on {name} does not respond as a voter"),
        ));
    }
    if snapshot.has_api_server && !node.listens(Listener::ApiServer) {
        facts.push(Fact::new(
            FactKind::NodeNotServing,
            format!("the API server on {name} does not listen"),
        ));
    }
    if snapshot.setup == Setup::WithoutCredentials || kubelet_credential_fact(snapshot).is_some() {
        facts.push(Fact::new(
            FactKind::NodeNotServing,
            format!("the kubelet on {name} has no valid credentials"),
        ));
    }
    if let Some(Connection { target, result }) = node.endpoint_connection()
        && *result != ConnectionResult::Open
    {
        let description = format!(
            "from {name}, port {} of the endpoint {} {result}",
            target.port, target.host
        );
        facts.push(Fact::new(FactKind::EndpointDown, description));
    }
    facts
}

/// The node's member is asked twice, and one late answer of a busy machine is no failure.
fn answers_as_voter(snapshot: &NodeSnapshot) -> bool {
    let own_probes = snapshot
        .members()
        .iter()
        .filter(|probed| snapshot.is_own(&probed.member));
    let statuses = own_probes
        .map(|probed| &probed.status)
        .chain([&snapshot.facts.etcd_status]);
    statuses.flatten().any(|status| !status.is_learner)
}

/// Adds what `observer` sees of certificates and of etcd's members.
fn add_cluster_facts(clues: &mut Clues, observer: &NodeSnapshot, snapshots: &[NodeSnapshot]) {
    // Snapshots are taken at different times, so each node's certificates are only compared with its own clock.
    for snapshot in snapshots {
        clues
            .facts
            .extend(cluster_around(snapshot, &[]).certificate_facts());
    }
    clues
        .facts
        .extend(cluster_around(observer, snapshots).different_etcd_ca());

    let probes = observer.members();
    if probes.is_empty() {
        return;
    }
    clues.members = probes.iter().map(|probed| probed.member.clone()).collect();
    let is_joining = |member: &Member| snapshots.iter().any(|snapshot| snapshot.is_own(member));
    clues
        .facts
        .extend(facts_of_member_list(&clues.members, is_joining));

    for probed in probes {
        clues.read_log(
            &Source::log(Program::Etcd, &probed.member.name),
            &alarm_lines(&probed.status),
        );
        if !probed.member.is_learner && !observer.is_own(&probed.member) {
            clues
                .facts
                .extend(fact_of_other_voter(observer, probed, snapshots));
        }
    }

    let has_answer = probes
        .iter()
        .any(|probed| !probed.member.is_learner && probed.status.is_ok());
    if has_answer && !probes.iter().any(ProbedMember::is_healthy) {
        let description = format!("no member that {} reaches knows a leader", observer.node);
        clues.add_fact(Fact::new(FactKind::NoLeader, description));
    }
}

/// Tells a voter that is down from one that only the observer cannot reach.
fn fact_of_other_voter(
    observer: &NodeSnapshot,
    probed: &ProbedMember,
    snapshots: &[NodeSnapshot],
) -> Option<Fact> {
    use ConnectionResult::{NoRoute, Open, TimedOut};

    let witness = snapshots.iter().find(|other| {
        let mut probes = other.members().iter();
        other.is_contemporary_with(observer)
            && probes.any(|seen| seen.member.id == probed.member.id && seen.is_healthy())
    });
    let observer = &observer.node;

    let kind = match (&probed.status, probed.client_port, probed.peer_port) {
        (Ok(_), _, Open) => return None,
        (Ok(_), _, _) => FactKind::PeerPortBlocked,
        (Err(_), TimedOut | NoRoute, Open) => FactKind::ClientPortBlocked,
        (Err(_), _, _) if witness.is_some() => FactKind::ClientPortBlocked,
        (Err(_), _, _) => FactKind::VoterDown,
    };

    let mut fact = fact_about(kind, &probed.member);
    let status = if probed.status.is_ok() { "its" } else { "no" };
    fact.description = format!(
        "{}; {observer} gets {status} status, its client port {}, and its peer port {}",
        fact.description, probed.client_port, probed.peer_port
    );
    if let Some(witness) = witness.filter(|_| probed.status.is_err()) {
        fact.description = format!("{}; {} finds it healthy", fact.description, witness.node);
    }
    Some(
        fact.with("client", observer)
            .with("server", &probed.member.name),
    )
}
