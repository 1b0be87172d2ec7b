//! `member: {promote: …}`, `{remove: …}` and `{update: …}`: changes an existing member.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::retry;
use crate::agent::MemberChange;
use crate::cluster::{only, peer_url};
use crate::event::MemberId;
use crate::step::{Result, StepError, World};
use crate::sys::clock::{Stamp, human};
use crate::sys::stop::Stop;
use crate::sys::wait::{Patience, last_seen};
use crate::workflow::{Selector, Span};

/// While there is a learner, members are sampled every 50 ms, but less often on a busy machine.
const SEEN: Duration = Duration::from_secs(3);
const GLANCE: Duration = Duration::from_millis(20);

/// A member that is promoted or removed.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ChangeMember {
    /// Its node.
    pub node: Selector,
    /// The node whose member receives the request. Default: the first voter that answers.
    pub via: Option<Selector>,
    /// How long to retry if etcd refuses for a temporary reason, such as a learner that is not in sync. Default: no retries.
    pub within: Option<Span>,
}

/// A member whose peer URL is changed.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct UpdateMember {
    /// Its node.
    pub node: Selector,
    /// The new URL, with its port.
    pub peer_url: String,
    /// The node whose member receives the request. Default: the first voter that answers.
    pub via: Option<Selector>,
}

/// Promotes a learner to a voter.
///
/// # Errors
/// etcd's error.
pub(super) async fn promote(world: &World, promote: &ChangeMember, stop: &Stop) -> Result<()> {
    let words = ("promote", "is promoted");
    let began = Stamp::now();
    let node = one(
        world,
        promote,
        words,
        |id| MemberChange::Promote { id },
        stop,
    )
    .await?;
    // expectations use samples, so wait until one shows the promotion
    if let Some(observer) = &world.observer {
        let patience = Patience {
            limit: SEEN,
            every: GLANCE,
            stop: stop.soft.clone(),
        };
        last_seen(
            &patience,
            async || observer.promoted(&node, began),
            |promoted| *promoted,
        )
        .await;
    }
    Ok(())
}

/// Removes a member from the list.
///
/// # Errors
/// etcd's error.
pub(super) async fn remove(world: &World, remove: &ChangeMember, stop: &Stop) -> Result<()> {
    let words = ("remove", "is removed");
    one(world, remove, words, |id| MemberChange::Remove { id }, stop)
        .await
        .map(drop)
}

/// Changes a peer URL in the list.
///
/// # Errors
/// etcd's error.
pub(super) async fn update(world: &World, update: &UpdateMember, stop: &Stop) -> Result<()> {
    let change = |id| MemberChange::Update {
        id,
        peer_url: update.peer_url.clone(),
    };
    let member = ChangeMember {
        node: update.node.clone(),
        via: update.via.clone(),
        within: None,
    };
    one(
        world,
        &member,
        ("update", "has another peer URL"),
        change,
        stop,
    )
    .await
    .map(drop)
}

/// Makes a change; returns the node's name.
async fn one(
    world: &World,
    wanted: &ChangeMember,
    (verb, done): (&str, &str),
    change: impl Fn(MemberId) -> MemberChange,
    stop: &Stop,
) -> Result<String> {
    let cluster = world.cluster()?;
    let node = only(&cluster, &wanted.node).await?;
    let via = retry::via(&cluster, wanted.via.as_ref(), Some(&node)).await?;
    let what = format!("{verb} {} via {}", node.name, via.name);
    let failed = |why: String| StepError::Failed(format!("{what}: {why}"));
    let url = peer_url(node.address);
    let members = retry::members(&via).await.map_err(failed)?;
    // also by URL, because a member that has not started has no name
    let member = members
        .iter()
        .find(|member| member.name == node.name || member.peer_urls.contains(&url));
    let id = member
        .map(|member| member.id)
        .ok_or_else(|| failed("it is not in the member list".into()))?;
    let began = Stamp::now();
    retry::change(
        &via,
        &what,
        &change(id),
        wanted.within.map_or(Duration::ZERO, |within| within.0),
        Some(&members),
        stop,
    )
    .await?;
    world.events.note(format!(
        "{} {done} via {} in {}",
        node.name,
        via.name,
        human(Stamp::now().since(began))
    ));
    Ok(node.name.clone())
}
