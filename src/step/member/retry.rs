//! Changes the member list through one member, and retries if etcd refuses temporarily.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::agent::{Call, CallResult, MemberChange};
use crate::cluster::node::Node;
use crate::cluster::{Cluster, SelectError, member_list, only};
use crate::event::Member;
use crate::event::upstream::etcd::{Failure, REQUEST_TIMEOUT};
use crate::step::{Result, StepError};
use crate::sys::stop::Stop;
use crate::sys::wait::extended;
use crate::workflow::Selector;

/// Longer than the time limits of the agent and of etcd, so that their errors arrive first.
const ASK: Duration = REQUEST_TIMEOUT.saturating_add(Duration::from_secs(2));
/// Time between two attempts.
const EVERY: Duration = Duration::from_millis(100);

/// The node to ask: the named one, else the first voter that answers. The changed node itself is only asked if no other one answers,
/// because a removed member stops before it has answered.
pub(in crate::step) async fn via(
    cluster: &Cluster,
    named: Option<&Selector>,
    changed: Option<&Node>,
) -> Result<Arc<Node>> {
    if let Some(selector) = named {
        return Ok(only(cluster, selector).await?);
    }
    let mut said = Vec::new();
    let is_changed = |node: &Node| changed.is_some_and(|changed| changed.name == node.name);
    let (last, first): (Vec<_>, Vec<_>) = cluster.with_member().partition(|node| is_changed(node));
    for node in first.into_iter().chain(last) {
        match members(node).await {
            Ok(_) => return Ok(node.clone()),
            Err(why) => said.push(why),
        }
    }
    Err(SelectError::unseen("a member with a vote", &said).into())
}

/// The member list from a node's own member; linearizable.
///
/// # Errors
/// Why there is no list.
pub async fn members(node: &Node) -> Result<Vec<Member>, String> {
    member_list(node, ASK).await
}

/// Sends a change to etcd and returns the resulting members. An error says whether a retry can succeed.
pub(super) async fn ask(
    via: &Node,
    what: &str,
    call: Call,
    limit: Duration,
) -> Result<Vec<Member>, (StepError, bool)> {
    let (why, failure) = match via.agent().ask(call, limit).await {
        Ok(CallResult::Members { members }) => return Ok(members),
        Ok(CallResult::Refused { why, failure }) => (format!("{}: {why}", via.name), failure),
        Ok(_) => return Ok(Vec::new()),
        Err(e) => return Err((StepError::Failed(format!("{what}: {e}")), false)),
    };
    let error = match failure {
        Failure::Refused { .. } => StepError::Refused {
            what: what.to_owned(),
            why,
        },
        _ => StepError::Failed(format!("{what}: {why}")),
    };
    Err((error, failure.is_temporary()))
}

/// Makes a change and returns the member list after it. `before` is the list before it. The list is read before each retry, because the
/// change may have been made although the answer was lost.
pub(in crate::step) async fn change(
    via: &Node,
    what: &str,
    change: &MemberChange,
    within: Duration,
    before: Option<&[Member]>,
    stop: &Stop,
) -> Result<Vec<Member>> {
    let mut end = None;
    loop {
        let (error, retry) = match ask(
            via,
            what,
            Call::Change {
                etcd: via.etcd(),
                change: change.clone(),
            },
            ASK,
        )
        .await
        {
            Ok(members) => return Ok(members),
            Err(failed) => failed,
        };
        // on a slow machine, the first answer alone may take longer than the limit
        let end = *end.get_or_insert_with(|| Instant::now() + extended(within));
        if let Ok(members) = members(via).await
            && was_made(change, before, &members)
        {
            return Ok(members);
        }
        if !retry || Instant::now() + EVERY > end {
            return Err(error);
        }
        tokio::select! {
            () = stop.soft.cancelled() => return Err(StepError::Stopped),
            () = sleep(EVERY) => {}
        }
    }
}

/// Do the lists before and after it prove a change? If the first one already showed it, or is missing, etcd's refusal counts.
fn was_made(change: &MemberChange, before: Option<&[Member]>, after: &[Member]) -> bool {
    let shows = |members: &[Member]| match change {
        MemberChange::Add { peer_url, .. } => members
            .iter()
            .any(|member| member.peer_urls.contains(peer_url)),
        MemberChange::Promote { id } => members
            .iter()
            .any(|member| member.id == *id && !member.learner),
        MemberChange::Remove { id } => !members.iter().any(|member| member.id == *id),
        MemberChange::Update { id, peer_url } => members
            .iter()
            .any(|member| member.id == *id && member.peer_urls.contains(peer_url)),
    };
    before.is_some_and(|before| !shows(before)) && shows(after)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_that_nobody_gave_shows_no_addition() {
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
