//! `member: {add: …}`: adds a node to the member list, without starting its etcd.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::request::{ChangeRequest, list_members, selected_node_or_answering_voter};
use crate::step::{CaseContext, Result, prefixed_or_empty};
use joinder_agent::MemberChange;
use joinder_cluster::node::Node;
use joinder_cluster::{InitialClusterState, peer_url, select_one_node};
use joinder_model::event::Member;
use joinder_model::workflow::{DurationSpec, Selector};
use joinder_system::stop::Stop;
use joinder_system::string_enum;

/// A node that is added to the member list.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AddMember {
    /// The node.
    pub node: Selector,
    /// As a learner or as a voter.
    #[serde(rename = "as", default)]
    pub kind: MemberKind,
    /// The node whose member receives the request. Default: the first voter that responds.
    pub via: Option<Selector>,
    /// How long to retry if etcd refuses for a temporary reason, such as a learner that is not in sync. Default: no retries.
    #[serde(rename = "within")]
    pub retry_for: Option<DurationSpec>,
}

string_enum! {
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

impl AddMember {
    pub(super) fn describe(&self) -> String {
        let within = prefixed_or_empty(", within ", self.retry_for);
        format!("add {} as a {}{within}", self.node, self.kind.as_str())
    }

    /// Adds the node to etcd's member list, but does not start its etcd.
    pub(super) async fn run(&self, context: &CaseContext, stop: &Stop) -> Result<()> {
        let cluster = context.cluster()?;
        let node = select_one_node(&cluster, &self.node).await?;
        let contacted_node = selected_node_or_answering_voter(&cluster, self.via.as_ref()).await?;

        // If etcd's answer to the change gets lost, only a comparison with this list can show that the change was made.
        let members_before = list_members_with_retry(&contacted_node).await;

        let url = peer_url(node.address);
        let addition = format!(
            "{} as a {} via {}",
            node.name,
            self.kind.as_str(),
            contacted_node.name
        );
        let request = ChangeRequest {
            via: &contacted_node,
            description: format!("add {addition}"),
            change: MemberChange::Add {
                peer_url: url.clone(),
                learner: self.kind == MemberKind::Learner,
            },
            retry_for: self
                .retry_for
                .map_or(Duration::ZERO, DurationSpec::duration),
            members_before: members_before.as_deref(),
        };
        let members_after = request.send(stop).await?;

        let initial_cluster = initial_cluster(&members_after, &node.name, &url);
        // Store the list, which the node's etcd needs as `--initial-cluster` when a later task starts it.
        cluster.begin_membership(&node.name, initial_cluster, InitialClusterState::Existing);
        context.events.note(format!("added {addition}"));
        Ok(())
    }
}

/// Asks for the member list up to twice; `None` if both requests fail.
async fn list_members_with_retry(via: &Node) -> Option<Vec<Member>> {
    if let Ok(members) = list_members(via).await {
        return Some(members);
    }
    list_members(via).await.ok()
}

/// The `NAME=URL` entries of `--initial-cluster` for a new member. `members` is etcd's list after the addition, in which the new
/// member has `new_url`, but no name yet.
fn initial_cluster(members: &[Member], new_name: &str, new_url: &str) -> Vec<String> {
    let mut entries = Vec::new();
    for member in members {
        let is_new_member = member.peer_urls.iter().any(|url| url == new_url);
        let name = if is_new_member {
            new_name.to_owned()
        } else {
            name_or_id(member)
        };

        for url in &member.peer_urls {
            entries.push(format!("{name}={url}"));
        }
    }
    entries
}

/// A member that has not started has no name yet, but must be in `--initial-cluster` too (kubernetes/kubeadm#2005).
fn name_or_id(member: &Member) -> String {
    if member.has_started() {
        member.name.clone()
    } else {
        member.id.to_string()
    }
}
