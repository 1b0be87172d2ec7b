//! Each voter that was promoted can lead etcd.
//!
//! Reason: the member list and Raft keep their own records of the membership, and only Raft's decides who votes. Raft refuses to hand
//! the leadership to a learner.
//!
//! Upstream: etcd-io/etcd#19557.

use std::time::Duration;

use super::alive_at_end::has_alarm;
use super::prober::{probe_from, require_all, retry};
use super::{
    IfWatched, Invariant, InvariantInfo, Invariants, OnViolation, Policy, ProbeRule, Prober,
};
use joinder_agent::Probe;
use joinder_cluster::node::Node;
use joinder_cluster::{Cluster, EtcdQueryError, member_status};
use joinder_model::event::upstream::denial::is_denial;
use joinder_model::event::{
    DeniedRequest, Event, FindingKind, MemberId, MemberMilestone, ProbeFailure, ProbeResult, Server,
};
use joinder_model::state::ClusterState;
use joinder_steps::step::{CaseContext, StepError, transfer_leadership};
use joinder_system::stop::Stop;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "each voter that was promoted can lead etcd",
    evidence: "before the cluster is deleted or kept, once the samplers and the clients have stopped: a transfer of the leadership to each such voter that responds, and a linearizable read from it; a cluster that is kept gets its leader back",
    tolerance: "two attempts; not after a failed task, or during a fault, an outage, an alarm, a split or declared harm that has not healed; not if etcd's authentication refuses the transfer",
    inconclusive_if: "the transfer could not be requested, or it failed on a busy machine",
    advice: "look for `transferring leadership` in the log of etcd's leader; if Raft takes the member for a learner, it does not count for the quorum",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy {
    kind: FindingKind::Flaw,
    on_violation: OnViolation::FinishTasks,
    needs: &[],
    if_watched: IfWatched::Never,
    follows_failed_join: false,
};

const ATTEMPTS: usize = 2;
/// For a member to learn who leads.
const ELECTION_TIME: Duration = Duration::from_secs(5);

pub(super) type CanLead = ProbeRule;

/// What happens to a cluster after its last task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClusterFate {
    Deleted,
    MayBeKept,
}

/// Lets each promoted voter lead once. This ends the observation of the cluster, so that the elections count in no other check.
pub async fn prove_promotions(
    case: &mut CaseContext,
    invariants: &Invariants,
    stop: &Stop,
    fate: ClusterFate,
) {
    let (promoted, obstacle) = (case.events).read_state(|state| {
        (
            list_promoted(&state.cluster),
            find_obstacle(&state.cluster, invariants),
        )
    });
    let is_due = !promoted.is_empty() && !invariants.off.contains(&Invariant::CanLead);
    let Some(cluster) = case.cluster.clone().filter(|_| is_due) else {
        return;
    };

    if let Some(observer) = case.observer.take_if(|_| obstacle.is_none()) {
        observer.stop().await;
        case.events.publish(Event::ObservationEnded);
    }

    let prober = Prober {
        case,
        invariants,
        stop,
    };
    let probe = async {
        match obstacle {
            Some(reason) => Err(ProbeFailure::not_applicable(reason)),
            None => {
                Transfers {
                    prober,
                    cluster: &cluster,
                }
                .try_all(&promoted, fate)
                .await
            }
        }
    };
    prober.run(Invariant::CanLead, probe).await;
}

/// Those that are still voters. The samples may not show yet that the last one responds.
fn list_promoted(state: &ClusterState) -> Vec<MemberId> {
    let members = state.members.iter();
    let mut promoted: Vec<_> = members
        .filter(|(_, member)| member.is_voter() && member.has_reached(MemberMilestone::Promoted))
        .collect();
    promoted.sort_by_key(|(_, member)| &member.node);
    promoted.into_iter().map(|(id, _)| *id).collect()
}

fn find_obstacle(state: &ClusterState, invariants: &Invariants) -> Option<&'static str> {
    if state.has_fault_on_existing_node() {
        Some("a fault was active at the end")
    } else if state.split.is_some() {
        Some("the members were in different clusters")
    } else if has_alarm(state) {
        Some("etcd had an alarm at the end")
    } else if state.has_unhealed_voter() {
        Some("intended harm had not healed at the end")
    } else if state.serving_voter_nodes().is_empty()
        || invariants.violated.contains(&Invariant::AliveAtEnd)
    {
        Some("the cluster was down at the end")
    } else {
        None
    }
}

/// Only etcd's own refusal, or a transfer that it has not completed in time, shows that the member cannot lead.
fn describe_failure(node: &str, last_error: Option<StepError>) -> ProbeFailure {
    let Some(error) = last_error else {
        return ProbeFailure::not_collected(format!("{node} has lost the leadership at once"));
    };
    if is_denial(Server::Etcd, &error.to_string()) {
        let request = "a transfer of the leadership";
        ProbeFailure::Denied(DeniedRequest::new(Server::Etcd, request, error))
    } else if error.is_timeout() || matches!(error, StepError::EtcdRefused { .. }) {
        ProbeFailure::broken_on(
            node,
            format!("{node} has not led after {ATTEMPTS} attempts: {error}"),
        )
    } else {
        ProbeFailure::not_collected(error)
    }
}

/// An agent that is lost says nothing about its member.
async fn is_silent(node: &Node) -> bool {
    matches!(member_status(node).await, Err(EtcdQueryError::NoStatus(_)))
}

struct Transfers<'a> {
    prober: Prober<'a>,
    cluster: &'a Cluster,
}

impl Transfers<'_> {
    async fn try_all(&self, promoted: &[MemberId], fate: ClusterFate) -> ProbeResult {
        let mut first_leader = None;
        let (mut results, mut outcomes) = (Vec::new(), Vec::new());
        for &member in promoted {
            let node = self.node_of(member)?;
            match self.find_leader(node).await {
                Err(ProbeFailure::NotCollected(_)) if is_silent(node).await => {
                    let reason = format!("{} did not respond at the end", node.name);
                    results.push(Err(ProbeFailure::NotApplicable(reason)));
                }
                leader => {
                    first_leader = first_leader.or(leader.ok());
                    results.push(self.make_leader(member).await);
                    outcomes.push(format!("{} has led", node.name));
                }
            }
        }
        if let Some(leader) = first_leader.filter(|_| fate == ClusterFate::MayBeKept) {
            results.push(self.make_leader(leader).await);
        }

        require_all(results)?;
        Ok(outcomes.join(", "))
    }

    async fn make_leader(&self, member: MemberId) -> Result<(), ProbeFailure> {
        let node = self.node_of(member)?;
        let mut last_error = None;
        for attempts_made in 0..=ATTEMPTS {
            let leader = self.find_leader(node).await?;
            if leader == member {
                return self.read_as_leader(node).await;
            }
            if attempts_made < ATTEMPTS {
                let request = "the transfer of the leadership".to_owned();
                last_error = transfer_leadership(self.node_of(leader)?, member, request)
                    .await
                    .err();
            }
        }
        Err(describe_failure(&node.name, last_error))
    }

    /// A leader only serves this read once a quorum has accepted an entry of its term.
    async fn read_as_leader(&self, node: &Node) -> Result<(), ProbeFailure> {
        retry(self.prober.allow_for_election(ELECTION_TIME), async || {
            let etcd = node.etcd_access();
            probe_from(node, Probe::EtcdQuorum { etcd }, "leads, but cannot read").await
        })
        .await
    }

    async fn find_leader(&self, node: &Node) -> Result<MemberId, ProbeFailure> {
        retry(self.prober.allow_for_election(ELECTION_TIME), async || {
            let status = member_status(node)
                .await
                .map_err(ProbeFailure::not_collected)?;
            let name = &node.name;
            (status.leader)
                .ok_or_else(|| ProbeFailure::broken_on(name, format!("{name} knows no leader")))
        })
        .await
    }

    fn node_of(&self, member: MemberId) -> Result<&Node, ProbeFailure> {
        let events = &self.prober.case.events;
        let name = events.read_state(|state| state.cluster.members.get(&member)?.node.clone());
        let mut nodes = self.cluster.nodes.iter();
        match nodes.find(|node| Some(&node.name) == name.as_ref()) {
            Some(node) => Ok(node),
            None => Err(ProbeFailure::not_collected(format!(
                "the member {member} is on no node"
            ))),
        }
    }
}
