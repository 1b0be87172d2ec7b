//! Sends requests to etcd through one member, and retries changes that etcd refuses temporarily.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::agent::{Call, CallResult, MemberChange};
use crate::cluster::node::Node;
use crate::cluster::{Cluster, SelectError, member_list, select_one_node};
use crate::event::Member;
use crate::event::upstream::etcd::{CallFailure, REQUEST_TIMEOUT};
use crate::step::{Result, StepError};
use crate::sys::stop::Stop;
use crate::sys::wait::extend_by_patience;
use crate::workflow::Selector;

/// Longer than the time limits of the agent and of etcd, so that their errors arrive first.
const REPLY_TIMEOUT: Duration = REQUEST_TIMEOUT.saturating_add(Duration::from_secs(2));
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// The node to ask: the named one, else the first voter that answers. The changed node itself is only asked if no other one answers,
/// because a removed member stops before it has answered.
pub(in crate::step) async fn choose_node_to_ask(
    cluster: &Cluster,
    named: Option<&Selector>,
    changed: Option<&Node>,
) -> Result<Arc<Node>> {
    if let Some(selector) = named {
        return Ok(select_one_node(cluster, selector).await?);
    }

    let mut candidates: Vec<&Arc<Node>> = cluster.member_nodes().collect();
    if let Some(changed) = changed {
        // false comes before true
        candidates.sort_by_key(|node| node.name == changed.name);
    }

    let mut errors = Vec::new();
    for node in candidates {
        match list_members(node).await {
            Ok(_) => return Ok(node.clone()),
            Err(error) => errors.push(error),
        }
    }
    Err(SelectError::no_etcd_answer("a member with a vote", &errors).into())
}

/// The member list from a node's own member; linearizable.
///
/// # Errors
/// Why there is no list.
pub async fn list_members(node: &Node) -> Result<Vec<Member>, String> {
    member_list(node, REPLY_TIMEOUT).await
}

pub(super) struct RequestFailure {
    pub(super) error: StepError,
    /// Can a retry succeed?
    is_temporary: bool,
}

/// Sends a request to the member of `via`. Returns the members in the reply, if it has any.
pub(super) async fn send_request(
    via: &Node,
    description: &str,
    request: Call,
    limit: Duration,
) -> Result<Vec<Member>, RequestFailure> {
    match via.agent().request(request, limit).await {
        Ok(CallResult::Members { members }) => Ok(members),
        Ok(CallResult::Refused {
            reason: message,
            failure,
        }) => {
            let reason = format!("{}: {message}", via.name);
            let error = match failure {
                CallFailure::Refused { .. } => StepError::EtcdRefused {
                    request: description.to_owned(),
                    reason,
                },
                CallFailure::NotSent | CallFailure::NoAnswer => {
                    StepError::failed(description, reason)
                }
            };
            Err(RequestFailure {
                error,
                is_temporary: failure.is_temporary(),
            })
        }
        Ok(_) => Ok(Vec::new()),
        Err(error) => Err(RequestFailure {
            error: StepError::failed(description, error),
            is_temporary: false,
        }),
    }
}

/// A change of the member list.
pub(in crate::step) struct ChangeRequest<'a> {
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
    /// Makes the change, and returns the member list after it.
    pub(in crate::step) async fn send(&self, stop: &Stop) -> Result<Vec<Member>> {
        let mut deadline = None;
        loop {
            let request = Call::ChangeMembers {
                etcd: self.via.etcd_access(),
                change: self.change.clone(),
            };
            let failure =
                match send_request(self.via, &self.description, request, REPLY_TIMEOUT).await {
                    Ok(members) => return Ok(members),
                    Err(failure) => failure,
                };
            // on a slow machine, the first answer alone may take longer than the limit
            let deadline = *deadline
                .get_or_insert_with(|| Instant::now() + extend_by_patience(self.retry_for));

            // the change may have been made although the answer was lost
            if let Ok(members) = list_members(self.via).await
                && was_made(&self.change, self.members_before, &members)
            {
                return Ok(members);
            }

            if !failure.is_temporary || Instant::now() + RETRY_INTERVAL > deadline {
                return Err(failure.error);
            }
            tokio::select! {
                () = stop.soft.cancelled() => return Err(StepError::Stopped),
                () = sleep(RETRY_INTERVAL) => {}
            }
        }
    }
}

/// Do the lists before and after it prove a change? If the first one already showed it, or is missing, etcd's refusal counts.
fn was_made(change: &MemberChange, before: Option<&[Member]>, after: &[Member]) -> bool {
    before.is_some_and(|before| !shows_change(before, change)) && shows_change(after, change)
}

fn shows_change(members: &[Member], change: &MemberChange) -> bool {
    match change {
        MemberChange::Add { peer_url, .. } => members
            .iter()
            .any(|member| member.peer_urls.contains(peer_url)),
        MemberChange::Promote { id } => members
            .iter()
            .any(|member| member.id == *id && !member.is_learner),
        MemberChange::Remove { id } => !members.iter().any(|member| member.id == *id),
        MemberChange::Update { id, peer_url } => members
            .iter()
            .any(|member| member.id == *id && member.peer_urls.contains(peer_url)),
    }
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
