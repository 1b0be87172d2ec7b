//! When a cluster is deleted or its case ends, etcd has a quorum and the API serves a write.
//!
//! Reason: `write-gap` only applies while there is a quorum.

use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;

use super::leases::is_any_lease_renewed;
use super::prober::{probe_from, retry};
use super::watched_quorum::WatchedQuorum;
use super::{
    IfWatched, Invariant, InvariantInfo, OnViolation, Policy, ProbeRule, Prober, Rule, RuleContext,
    RuleResult, Violation,
};
use crate::expect::RECOVERY_TIME;
use joinder_agent::Probe;
use joinder_cluster::Cluster;
use joinder_cluster::node::Node;
use joinder_model::event::upstream::denial::is_denial;
use joinder_model::event::upstream::etcd::{Alarm, quorum};
use joinder_model::event::{
    EventRecord, FindingKind, Harm, Incident, ProbeFailure, ProbeProblems, ProbeResult, Server,
};
use joinder_model::state::ClusterState;
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "at the end, etcd has a quorum and the API serves a write",
    requirement_if_watched: Some("at the end, etcd has a quorum"),
    evidence: "before the cluster is deleted or kept: a linearizable read from any member, and a write of the ConfigMap `joinder-probe` through the cluster's endpoint, or a renewed Lease if that is refused; in a watched cluster, only the members' statuses",
    tolerance: "30 s, or 10 s if a command deletes the cluster; not after a failed task, unless that is an installer",
    inconclusive_if: "a running node could not be asked and no other one succeeded, or it failed on a busy machine",
    advice: "look at the logs of etcd and the API servers, and at what the last tasks have changed",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy {
    kind: FindingKind::Unavailability,
    on_violation: OnViolation::StopTasks,
    needs: &[],
    if_watched: IfWatched::ByDefault,
    follows_failed_join: false,
};

#[derive(Default)]
pub(super) struct AliveAtEnd {
    probes: ProbeRule,
    /// In place of the probes.
    watched_quorum: WatchedQuorum,
}

impl Rule for AliveAtEnd {
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        if context.setup.watch.is_some() {
            return self.watched_quorum.check_event(record, context);
        }
        let result = self.probes.check_event(record, context);
        result.map_err(|violation| violation.with_incident(describe_outage(context)))
    }

    fn final_result(&self, context: &RuleContext) -> RuleResult {
        if context.setup.watch.is_some() {
            self.watched_quorum.final_result(context)
        } else {
            self.probes.final_result(context)
        }
    }
}

/// Which nodes are down, and since when.
fn describe_outage(context: &RuleContext) -> Incident {
    let state = context.state;
    let voters = Vec::from_iter(state.voter_nodes());
    let api_servers = state.api_server_nodes(context.setup.endpoint_node.as_deref());
    // If the API is meant to be down, only the quorum was tried.
    let has_quorum = (voters.is_empty() || !state.serving_voter_nodes().is_empty())
        && !state.is_api_kept_down(context.setup.endpoint_node.as_deref());

    let (harm, nodes, server) = if has_quorum && !api_servers.is_empty() {
        (Harm::ApiOutage, api_servers, Server::ApiServer)
    } else {
        let mut silent = voters.clone();
        silent.retain(|node| !state.is_answering(node));
        // If enough voters still respond, they are cut off from each other.
        let explains_outage = voters.len() - silent.len() < quorum(voters.len());
        let nodes = if explains_outage { silent } else { voters };
        (Harm::Outage, nodes, Server::Etcd)
    };

    // Without clients, any task may have caused it.
    let time = match state.client_history.last_answered_write(server) {
        Some(last) => TimeRange::new(last, find_next_attempt(server, last, state)),
        None => TimeRange::new(state.cluster_began, state.now),
    };
    Incident { harm, nodes, time }
}

/// When the first write after `time` was sent.
fn find_next_attempt(server: Server, time: Stamp, state: &ClusterState) -> Stamp {
    let starts = state
        .client_history
        .writes_to(server)
        .iter()
        .map(|write| write.began);
    let next = starts.filter(|began| *began > time).min();
    next.unwrap_or(state.now)
}

/// Why a cluster does not have to be alive now, so that no time is spent on waiting for it.
fn find_exemption(prober: Prober<'_>, state: &ClusterState) -> Option<&'static str> {
    let invariants = prober.invariants;
    if !state.is_initialized() {
        Some("the cluster was not initialized")
    } else if invariants.violated.contains(&Invariant::AliveAtEnd) {
        None
    } else if state.is_quorum_kept_down() {
        Some("the workflow intends the outage of etcd's quorum")
    } else if invariants.accepts_violation_of(Invariant::NoAlarm) && has_alarm(state) {
        Some("etcd has an alarm, which the workflow accepts")
    } else {
        None
    }
}

pub(super) fn has_alarm(state: &ClusterState) -> bool {
    state
        .voter_reports()
        .flat_map(|voter| &voter.status.value.errors)
        .any(|error| Alarm::parse(error).is_some())
}

/// Tries whether the cluster is alive, unless its outage is intended, or there is a `failure` that has ended its tasks.
pub async fn probe_cluster_at_end(prober: Prober<'_>, cluster: &Cluster, failure: Option<&str>) {
    let events = &prober.case.events;
    let exemption =
        failure.or_else(|| events.read_state(|state| find_exemption(prober, &state.cluster)));
    let external_etcd = prober
        .case
        .kubeadm_overrides
        .cluster_setting("/etcd/external");
    let has_installers_etcd = prober
        .case
        .events
        .read_state(|state| state.cluster.has_installers_external_etcd());
    let has_stacked_etcd =
        external_etcd.is_none() && cluster.external_etcd.is_none() && !has_installers_etcd;
    let has_own_etcd = has_stacked_etcd || !cluster.etcd_service_nodes().is_empty();

    let endpoint_node = prober.case.topology.endpoint_node();
    let needs_api = !cluster.is_etcd_only()
        && (prober.invariants.violated.contains(&Invariant::AliveAtEnd)
            || !events.read_state(|state| state.cluster.is_api_kept_down(endpoint_node)));

    let probe = async {
        match exemption {
            None if !has_own_etcd && !needs_api => Err(ProbeFailure::not_applicable(
                "the workflow intends the outage of the API servers",
            )),
            Some(reason) => Err(ProbeFailure::not_applicable(reason)),
            None => {
                let began = Stamp::now();
                retry(prober.allow_for_election(RECOVERY_TIME), async || {
                    check_alive(cluster, has_own_etcd, needs_api, began).await
                })
                .await
            }
        }
    };
    prober.run(Invariant::AliveAtEnd, probe).await;
}

async fn check_alive(
    cluster: &Cluster,
    has_own_etcd: bool,
    needs_api: bool,
    since: Stamp,
) -> ProbeResult {
    let mut successes = Vec::new();
    if has_own_etcd {
        require_any(
            cluster.member_nodes(),
            "etcd has no quorum",
            read_from_member,
        )
        .await?;
        successes.push("etcd has a quorum");
    }
    if needs_api {
        successes.push(check_api(cluster, since).await?);
    }
    Ok(successes.join(", and "))
}

/// If the API refuses joinder's write, those of its own components have to succeed.
async fn check_api(cluster: &Cluster, since: Stamp) -> Result<&'static str, ProbeFailure> {
    let nodes = cluster.control_planes();
    let mut problems =
        match require_any(nodes, "the API serves no write", write_through_endpoint).await {
            Ok(()) => return Ok("the API serves a write"),
            Err(ProbeFailure::Broken(problems)) => problems,
            Err(other) => return Err(other),
        };

    let mut errors = problems.sentences.iter();
    if errors.any(|error| is_denial(Server::ApiServer, error)) {
        if is_any_lease_renewed(cluster, since).await? {
            return Ok("the API refuses joinder's write, but has stored the renewal of a Lease");
        }
        problems
            .sentences
            .insert(1, "no Lease is renewed".to_owned());
    }
    Err(ProbeFailure::Broken(problems))
}

async fn read_from_member(node: &Node) -> Result<(), ProbeFailure> {
    let etcd = node.etcd_access();
    probe_from(node, Probe::EtcdQuorum { etcd }, "cannot read").await
}

async fn write_through_endpoint(node: &Node) -> Result<(), ProbeFailure> {
    let probe = Probe::ApiWrite {
        node: node.name.clone(),
    };
    probe_from(node, probe, "cannot write").await
}

/// Succeeds as soon as the attempt succeeds on one node. `conclusion` says what it means if it fails on all.
async fn require_any(
    nodes: impl Iterator<Item = &Arc<Node>>,
    conclusion: &str,
    attempt: impl AsyncFn(&Node) -> Result<(), ProbeFailure>,
) -> Result<(), ProbeFailure> {
    let mut attempts: FuturesUnordered<_> = nodes.map(|node| attempt(node)).collect();

    let mut all_problems = ProbeProblems::default();
    let mut missing_evidence = None;
    while let Some(result) = attempts.next().await {
        match result {
            Ok(()) => return Ok(()),
            Err(ProbeFailure::Broken(problems)) => all_problems.append(problems),
            Err(other) => missing_evidence = Some(other),
        }
    }

    // It has failed on all nodes.
    all_problems.nodes.clear();
    all_problems.sentences.sort();
    all_problems.sentences.insert(0, conclusion.to_owned());
    // A node that could not be asked might have succeeded.
    Err(missing_evidence.unwrap_or(ProbeFailure::Broken(all_problems)))
}
