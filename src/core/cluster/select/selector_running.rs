//! Evaluates selectors in a running cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::join_all;
use thiserror::Error;

use super::selector_term::{TermMatch, match_term};
use crate::node::Node;
use crate::query::etcd_queries::member_status;
use crate::running_cluster::Cluster;
use joinder_model::event::MemberStatus;
use joinder_model::workflow::{Selector, SelectorTerm};

/// Why a selector cannot be used.
#[derive(Debug, Error)]
pub enum SelectError {
    #[error("{selector:?} selects none of the nodes that are there")]
    NoNode { selector: String },
    #[error("{selector:?} selects {}, but only one node is allowed here", .nodes.join(", "))]
    SeveralNodes {
        selector: String,
        nodes: Vec<String>,
    },
    #[error("{selector:?} needs an answer from etcd: {}", describe_replies(.replies))]
    NoEtcdAnswer {
        selector: String,
        replies: Vec<String>,
    },
}

impl SelectError {
    /// The error for a selector such as `leader` when no member knows the leader. `replies` says what each member answered instead.
    pub fn no_etcd_answer(selector: &str, replies: &[String]) -> Self {
        Self::NoEtcdAnswer {
            selector: selector.to_owned(),
            replies: replies.to_vec(),
        }
    }
}

fn describe_replies(replies: &[String]) -> String {
    if replies.is_empty() {
        "there is no control-plane node".to_owned()
    } else {
        replies.join("; ")
    }
}

/// What the member of each node is, as the term that selects it: leader, follower or learner.
type RaftRoles = BTreeMap<String, SelectorTerm>;

struct NodeStatus {
    node: String,
    status: MemberStatus,
}

/// The nodes that a selector selects, each once, in the order of their indexes. For terms such as `leader`, the etcd members are asked
/// for their current status.
///
/// # Errors
/// If it selects no node and `allow_empty` is false, or if etcd has to be asked and has no leader.
pub async fn select_nodes(
    cluster: &Cluster,
    selector: &Selector,
    allow_empty: bool,
) -> Result<Vec<Arc<Node>>, SelectError> {
    let Selector(terms) = selector;
    let raft_roles = if terms.iter().any(SelectorTerm::depends_on_etcd) {
        fetch_raft_roles(cluster, selector).await?
    } else {
        RaftRoles::new()
    };

    let selected = nodes_matching_any_term(cluster, terms, &raft_roles);
    if selected.is_empty() && !allow_empty {
        return Err(SelectError::NoNode {
            selector: selector.to_string(),
        });
    }
    Ok(selected)
}

/// The only node that a selector selects.
///
/// # Errors
/// If it selects no node or several, or if etcd has to be asked and has no leader.
pub async fn select_one_node(
    cluster: &Cluster,
    selector: &Selector,
) -> Result<Arc<Node>, SelectError> {
    let allow_empty = false;
    let mut nodes = select_nodes(cluster, selector, allow_empty).await?;
    if nodes.len() > 1 {
        return Err(SelectError::SeveralNodes {
            selector: selector.to_string(),
            nodes: nodes.iter().map(|node| node.name.clone()).collect(),
        });
    }
    Ok(nodes.remove(0))
}

fn nodes_matching_any_term(
    cluster: &Cluster,
    terms: &[SelectorTerm],
    raft_roles: &RaftRoles,
) -> Vec<Arc<Node>> {
    let mut selected = Vec::new();
    for node in &cluster.nodes {
        let is_first = node.index == cluster.first_node().index;
        let is_selected = terms
            .iter()
            .any(|term| selects_node(term, node, is_first, raft_roles));
        if is_selected {
            selected.push(node.clone());
        }
    }
    selected
}

/// Returns whether one term of a selector selects this node. `raft_roles` decides terms such as `leader`, and `is_first`
/// says whether this is the cluster's first node.
fn selects_node(term: &SelectorTerm, node: &Node, is_first: bool, raft_roles: &RaftRoles) -> bool {
    match match_term(term, &node.name, node.role, is_first) {
        TermMatch::Selected => true,
        TermMatch::NotSelected => false,
        TermMatch::DependsOnEtcd => raft_roles.get(&node.name) == Some(term),
    }
}

/// Asks all etcd members for their status, and returns which of them is the leader, a follower or a learner. Members that do not answer
/// get no role. `selector` is only named in the error.
///
/// # Errors
/// If no member claims to be the leader.
async fn fetch_raft_roles(
    cluster: &Cluster,
    selector: &Selector,
) -> Result<RaftRoles, SelectError> {
    let replies = MemberReplies::fetch(cluster).await;

    // Without a leader, the members may be out of date, so the roles that they report cannot be trusted.
    if find_leader(&replies.statuses).is_none() {
        let problems = replies.explain_missing_leader();
        return Err(SelectError::no_etcd_answer(
            &selector.to_string(),
            &problems,
        ));
    }
    Ok(assign_raft_roles(&replies.statuses))
}

/// What the etcd members have answered when they were asked for their status.
#[derive(Default)]
struct MemberReplies {
    statuses: Vec<NodeStatus>,
    /// `NODE: ERROR` for each member that gave no status.
    errors: Vec<String>,
}

impl MemberReplies {
    /// Asks all etcd members for their status, in parallel.
    async fn fetch(cluster: &Cluster) -> Self {
        let results = join_all(cluster.member_nodes().map(|node| member_status(node))).await;

        let mut replies = Self::default();
        for (node, result) in cluster.member_nodes().zip(results) {
            match result {
                Ok(status) => replies.statuses.push(NodeStatus {
                    node: node.name.clone(),
                    status,
                }),
                Err(error) => replies.errors.push(format!("{}: {error}", node.name)),
            }
        }
        replies
    }

    /// One line for each member: its error, or the term in which it does not lead.
    fn explain_missing_leader(self) -> Vec<String> {
        let mut lines = self.errors;
        for NodeStatus { node, status } in &self.statuses {
            lines.push(format!("{node}: no leader in term {}", status.term));
        }
        lines
    }
}

/// Gives each node the selector term that matches the role of its etcd member: `learner`, `leader` or `followers`.
fn assign_raft_roles(statuses: &[NodeStatus]) -> RaftRoles {
    let leader = find_leader(statuses);

    let mut roles = RaftRoles::new();
    for NodeStatus { node, status } in statuses {
        let role = if status.is_learner {
            SelectorTerm::Learner
        } else if leader == Some(node.as_str()) {
            SelectorTerm::Leader
        } else {
            SelectorTerm::Followers
        };
        roles.insert(node.clone(), role);
    }
    roles
}

/// The node whose member claims to lead; if several do, the one with the highest term.
fn find_leader(statuses: &[NodeStatus]) -> Option<&str> {
    let leader = statuses
        .iter()
        .filter(|member| claims_to_lead(&member.status))
        .max_by_key(|member| member.status.term)?;
    Some(&leader.node)
}

fn claims_to_lead(status: &MemberStatus) -> bool {
    status.leader == Some(status.id) && !status.is_learner
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::event::MemberId;

    fn voter(node: &str, id: u64, leader: u64, term: u64) -> NodeStatus {
        let status = MemberStatus {
            id: MemberId(id),
            leader: MemberId::from_raw(leader),
            term,
            ..MemberStatus::default()
        };
        NodeStatus {
            node: node.to_owned(),
            status,
        }
    }

    #[test]
    fn each_member_gets_its_role_and_an_old_leader_does_not_lead() {
        let mut learner = voter("d", 4, 2, 3);
        learner.status.is_learner = true;

        let roles = assign_raft_roles(&[
            voter("a", 1, 1, 2),
            voter("b", 2, 2, 3),
            voter("c", 3, 2, 3),
            learner,
        ]);
        assert_eq!(
            roles.into_values().collect::<Vec<_>>(),
            [
                SelectorTerm::Followers,
                SelectorTerm::Leader,
                SelectorTerm::Followers,
                SelectorTerm::Learner
            ]
        );

        let without_leader = assign_raft_roles(&[voter("a", 1, 0, 4)]);
        assert_eq!(without_leader["a"], SelectorTerm::Followers);
    }
}
