//! Sends requests to etcd through one member, and retries changes that etcd refuses temporarily.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::step::{Result, StepError};
use joinder_agent::{Call, CallResult, MemberChange};
use joinder_cluster::node::Node;
use joinder_cluster::{Cluster, EtcdQueryError, SelectError, member_list, select_one_node};
use joinder_model::event::upstream::etcd::{CallFailure, REQUEST_TIMEOUT};
use joinder_model::event::{Member, MemberId};
use joinder_model::workflow::Selector;
use joinder_system::stop::Stop;
use joinder_system::wait::extend_by_patience;

/// Longer than the time limits of the agent and of etcd, so that their errors arrive first.
const REPLY_TIMEOUT: Duration = REQUEST_TIMEOUT.saturating_add(Duration::from_secs(2));
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// On a busy machine, a healthy member can miss the deadline of a read.
const VOTER_SEARCH_ATTEMPTS: usize = 5;

/// The node that `named` selects, or without a selector the first one whose member is a voter and answers.
pub(crate) async fn selected_node_or_answering_voter(
    cluster: &Cluster,
    named: Option<&Selector>,
) -> Result<Arc<Node>> {
    match named {
        Some(selector) => Ok(select_one_node(cluster, selector).await?),
        None => first_answering_voter(cluster).await,
    }
}

/// The first node whose member is a voter and answers.
pub(crate) async fn first_answering_voter(cluster: &Cluster) -> Result<Arc<Node>> {
    find_answering_voter(cluster.member_nodes().collect()).await
}

/// The node through which to change the member of `changed`: the first voter that answers. `changed` itself is tried last, because a
/// member that is removed stops before it has answered.
pub(crate) async fn voter_to_ask_about(cluster: &Cluster, changed: &Node) -> Result<Arc<Node>> {
    let mut candidates: Vec<&Arc<Node>> = cluster.member_nodes().collect();
    // `false` sorts before `true`, so `changed` moves to the end.
    candidates.sort_by_key(|node| node.name == changed.name);
    find_answering_voter(candidates).await
}

/// The first of the nodes whose etcd member answers and has a vote.
async fn find_answering_voter(candidates: Vec<&Arc<Node>>) -> Result<Arc<Node>> {
    let mut errors = Vec::new();
    for _ in 0..VOTER_SEARCH_ATTEMPTS {
        errors.clear();
        for &node in &candidates {
            // A member without a vote (a learner) refuses this request.
            match list_members(node).await {
                Ok(_) => return Ok(node.clone()),
                Err(error) => errors.push(error.to_string()),
            }
        }
    }
    Err(SelectError::no_etcd_answer("a member with a vote", &errors).into())
}

/// Asks the node's own member for the member list, with a linearizable request.
pub async fn list_members(node: &Node) -> Result<Vec<Member>, EtcdQueryError> {
    member_list(node, REPLY_TIMEOUT).await
}

pub(super) struct RequestFailure {
    pub(super) error: StepError,
    /// Can a retry succeed?
    is_temporary: bool,
}

impl RequestFailure {
    /// Describes a call to etcd that has failed. A refusal by etcd itself gets an error of its own kind, because a workflow can expect
    /// it. `description` names the request.
    fn of_etcd_call(description: &str, reason: String, failure: CallFailure) -> Self {
        let error = match failure {
            CallFailure::Refused { .. } => StepError::EtcdRefused {
                request: description.to_owned(),
                reason,
            },
            CallFailure::NoAnswer => StepError::during(description, StepError::TimedOut(reason)),
            CallFailure::NotSent => StepError::failed(description, reason),
        };
        Self {
            error,
            is_temporary: failure.is_temporary(),
        }
    }
}

/// Sends a request to the etcd member of the node `via`, through joinder's agent process in that node. Returns the member list in the
/// reply, or an empty list if this kind of reply has no list. `description` names the request in errors.
pub(super) async fn send_request(
    via: &Node,
    description: &str,
    request: Call,
    limit: Duration,
) -> Result<Vec<Member>, RequestFailure> {
    let is_addition = matches!(
        request,
        Call::ChangeMembers {
            change: MemberChange::Add { .. },
            ..
        }
    );

    match via.agent().request(request, limit).await {
        Ok(CallResult::Members { members }) => Ok(members),
        // The agent has answered, but its call to etcd has failed.
        Ok(CallResult::Refused { reason, failure }) => {
            let reason = format!("{}: {reason}", via.name);
            let mut refusal = RequestFailure::of_etcd_call(description, reason, failure);
            // etcd derives a new member's ID from its URL and the current second, and refuses the ID of a removed member.
            refusal.is_temporary |= is_addition && failure.is_not_found();
            Err(refusal)
        }
        Ok(_) => Ok(Vec::new()),
        Err(agent_error) => Err(RequestFailure {
            error: StepError::during(description, agent_error),
            is_temporary: false,
        }),
    }
}

/// A change of the member list.
pub(crate) struct ChangeRequest<'a> {
    /// The node whose member receives it.
    pub(in crate::step) via: &'a Node,
    /// How errors name it.
    pub(in crate::step) description: String,
    pub(in crate::step) change: MemberChange,
    /// How long to retry after the first refusal for a temporary reason.
    pub(in crate::step) retry_for: Duration,
    /// `None` if the list could not be read.
    pub(in crate::step) members_before: Option<&'a [Member]>,
}

impl ChangeRequest<'_> {
    /// Sends the change to etcd, and returns the member list after it. If etcd refuses for a temporary reason, tries again until
    /// `retry_for` has passed since the first refusal.
    pub(in crate::step) async fn send(&self, stop: &Stop) -> Result<Vec<Member>> {
        let mut retry_deadline = None;
        loop {
            let failure = match self.send_once().await {
                Ok(members) => return Ok(members),
                Err(failure) => failure,
            };
            // The deadline is set at the first failure, because on a slow machine one answer may take longer than
            // `retry_for`. The option `--patience` lengthens it.
            let deadline = *retry_deadline
                .get_or_insert_with(|| Instant::now() + extend_by_patience(self.retry_for));

            // etcd may have made the change although the request failed, if only the answer was lost.
            if let Some(members) = self.members_if_change_was_made().await {
                return Ok(members);
            }

            let is_out_of_time = Instant::now() + RETRY_INTERVAL > deadline;
            if !failure.is_temporary || is_out_of_time {
                return Err(failure.error);
            }
            sleep_before_retry(stop).await?;
        }
    }

    /// A request that seems to have failed may have succeeded, with only its answer lost. Returns etcd's current member list if that shows
    /// this to be the case.
    async fn members_if_change_was_made(&self) -> Option<Vec<Member>> {
        match list_members(self.via).await {
            Ok(members) if was_made(&self.change, self.members_before, &members) => Some(members),
            _ => None,
        }
    }

    async fn send_once(&self) -> Result<Vec<Member>, RequestFailure> {
        let request = Call::ChangeMembers {
            etcd: self.via.etcd_access(),
            change: self.change.clone(),
        };
        send_request(self.via, &self.description, request, REPLY_TIMEOUT).await
    }
}

async fn sleep_before_retry(stop: &Stop) -> Result<()> {
    tokio::select! {
        () = stop.soft.cancelled() => Err(StepError::Stopped),
        () = sleep(RETRY_INTERVAL) => Ok(()),
    }
}

/// Whether the member lists prove that the request has made the change: the list `after` it shows the change, and the list
/// `before` it does not. Without a list from before, nothing is proven.
fn was_made(change: &MemberChange, before: Option<&[Member]>, after: &[Member]) -> bool {
    let Some(before) = before else {
        return false;
    };
    !shows_change(before, change) && shows_change(after, change)
}

/// Whether the member list is as it would be after the change.
fn shows_change(members: &[Member], change: &MemberChange) -> bool {
    match change {
        MemberChange::Add { peer_url, .. } => members
            .iter()
            .any(|member| member.peer_urls.contains(peer_url)),
        MemberChange::Promote { id } => {
            find_by_id(members, *id).is_some_and(|member| !member.is_learner)
        }
        MemberChange::Remove { id } => find_by_id(members, *id).is_none(),
        MemberChange::Update { id, peer_url } => {
            find_by_id(members, *id).is_some_and(|member| member.peer_urls.contains(peer_url))
        }
    }
}

fn find_by_id(members: &[Member], id: MemberId) -> Option<&Member> {
    members.iter().find(|member| member.id == id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_addition_is_only_proven_by_an_earlier_list_without_the_member() {
        let add = MemberChange::Add {
            peer_url: "own".into(),
            learner: true,
        };
        let list = [Member {
            peer_urls: vec!["own".into()],
            ..Member::default()
        }];

        assert!(was_made(&add, Some(&[]), &list));
        assert!(!was_made(&add, Some(&list), &list), "it was there before");
        assert!(!was_made(&add, None, &list), "it may have been");
        assert!(!was_made(&add, Some(&[]), &[]));
    }
}
