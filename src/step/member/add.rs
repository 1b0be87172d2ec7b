//! `member: {add: …}`: adds a node to the member list, without starting its etcd.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::retry;
use crate::agent::MemberChange;
use crate::cluster::{only, peer_url};
use crate::event::Member;
use crate::step::{Result, World};
use crate::sys::stop::Stop;
use crate::sys::words;
use crate::workflow::{Selector, Span};

/// A node that is added to the member list.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AddMember {
    /// The node.
    pub node: Selector,
    /// As a learner or as a voter.
    #[serde(rename = "as", default)]
    pub kind: MemberKind,
    /// The node whose member receives the request. Default: the first voter that answers.
    pub via: Option<Selector>,
    /// How long to retry if etcd refuses for a temporary reason, such as a learner that is not in sync. Default: no retries.
    pub within: Option<Span>,
}

words! {
    /// Learner or voter.
    #[derive(Default)]
    MemberKind {
        /// Without a vote until it is promoted.
        #[default]
        Learner = "learner",
        /// With a vote.
        Voter = "voter",
    }
}

/// Adds a node, and keeps the returned member list, because its etcd needs that to start.
///
/// # Errors
/// etcd's error.
pub(super) async fn add(world: &World, add: &AddMember, stop: &Stop) -> Result<()> {
    let cluster = world.cluster()?;
    let node = only(&cluster, &add.node).await?;
    let via = retry::via(&cluster, add.via.as_ref(), None).await?;
    let peer_url = peer_url(node.address);
    let kind = add.kind.as_str();
    let change = MemberChange::Add {
        peer_url: peer_url.clone(),
        learner: add.kind == MemberKind::Learner,
    };
    let what = format!("add {} as a {kind} via {}", node.name, via.name);
    let is_own = |member: &Member| member.peer_urls.contains(&peer_url);
    let within = add.within.map_or(Duration::ZERO, |within| within.0);
    let before = match retry::members(&via).await {
        Ok(before) => Some(before),
        Err(_) => retry::members(&via).await.ok(),
    };
    let members = retry::change(&via, &what, &change, within, before.as_deref(), stop).await?;
    // Other members without a name may keep it empty, but must be in the list (kubernetes/kubeadm#2005).
    let name = |member: &Member| match () {
        () if is_own(member) => node.name.clone(),
        () if member.started() => member.name.clone(),
        () => member.id.to_string(),
    };
    let list = members
        .iter()
        .flat_map(|member| {
            member
                .peer_urls
                .iter()
                .map(move |url| format!("{}={url}", name(member)))
        })
        .collect();
    cluster.begin_member(&node.name, list, false);
    world
        .events
        .note(format!("added {} as a {kind} via {}", node.name, via.name));
    Ok(())
}
