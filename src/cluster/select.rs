//! Evaluates selectors in a running cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::join_all;
use thiserror::Error;

use super::etcd_queries::status;
use super::running::Cluster;
use super::selector_match::means;
use crate::cluster::node::Node;
use crate::event::MemberStatus;
use crate::workflow::{Pick, Selector};

/// Why a selector cannot be used.
#[derive(Debug, Error)]
#[error("{0}")]
pub struct SelectError(String);

impl SelectError {
    /// The selector depends on etcd, and no member answered; `said`: what they said instead.
    pub fn unseen(selector: &str, said: &[String]) -> Self {
        let said = if said.is_empty() {
            "there is no control plane".to_owned()
        } else {
            said.join("; ")
        };
        Self(format!("{selector:?} needs an answer from etcd: {said}"))
    }
}

/// The nodes that a selector selects, each once, in the order of their indexes. If it depends on etcd, the members are asked now.
///
/// # Errors
/// If it selects no node and that is not `allowed`, or no member knows the leader.
pub async fn select(
    cluster: &Cluster,
    selector: &Selector,
    allowed: bool,
) -> Result<Vec<Arc<Node>>, SelectError> {
    let parts = if selector.0.iter().any(Pick::depends_on_etcd) {
        parts(cluster, selector).await?
    } else {
        Parts::default()
    };
    let first = cluster.first().index;
    let meant = |node: &&Arc<Node>| {
        let by_name = |pick| means(pick, &node.name, node.role, node.index == first);
        selector
            .0
            .iter()
            .any(|pick| by_name(pick).unwrap_or_else(|| parts.get(&node.name) == Some(pick)))
    };
    let nodes: Vec<Arc<Node>> = cluster.nodes.iter().filter(meant).cloned().collect();
    if nodes.is_empty() && !allowed {
        return Err(SelectError(format!(
            "{:?} selects none of the nodes that are there",
            selector.to_string()
        )));
    }
    Ok(nodes)
}

/// What the member of each node is: leader, follower or learner.
type Parts = BTreeMap<String, Pick>;

/// Asks every member for its state.
async fn parts(cluster: &Cluster, selector: &Selector) -> Result<Parts, SelectError> {
    let asked = join_all(
        cluster
            .with_member()
            .map(async |node| (node.name.clone(), status(node).await)),
    )
    .await;
    let (mut seen, mut said) = (Vec::new(), Vec::new());
    for (name, status) in asked {
        match status {
            Ok(status) => seen.push((name, status)),
            Err(why) => said.push(format!("{name}: {why}")),
        }
    }
    let parts = sort(&seen);
    // without a leader there are no followers, and a learner may have been promoted
    if !parts.values().any(|part| *part == Pick::Leader) {
        said.extend(
            seen.iter()
                .map(|(name, status)| format!("{name}: no leader in term {}", status.term)),
        );
        return Err(SelectError::unseen(&selector.to_string(), &said));
    }
    Ok(parts)
}

/// The only node that a selector selects.
///
/// # Errors
/// As [`select`], and if it selects several.
pub async fn only(cluster: &Cluster, selector: &Selector) -> Result<Arc<Node>, SelectError> {
    let mut nodes = select(cluster, selector, false).await?;
    if nodes.len() > 1 {
        let names: Vec<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
        return Err(SelectError(format!(
            "{:?} selects {}, but only one node is allowed here",
            selector.to_string(),
            names.join(", ")
        )));
    }
    Ok(nodes.remove(0))
}

/// The leader is the member that claims to lead; if several do, the one with the highest term.
fn sort(seen: &[(String, MemberStatus)]) -> Parts {
    let leads = |status: &MemberStatus| status.leader == status.id && !status.learner;
    let leader = seen
        .iter()
        .filter(|(_, status)| leads(status))
        .max_by_key(|(_, status)| status.term)
        .map(|(name, _)| name);
    let part = |name: &String, status: &MemberStatus| match leader {
        _ if status.learner => Pick::Learner,
        Some(leader) if leader == name => Pick::Leader,
        _ => Pick::Followers,
    };
    seen.iter()
        .map(|(name, status)| (name.clone(), part(name, status)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::MemberId;

    #[test]
    fn members_are_told_apart_and_an_old_leader_does_not_lead() {
        let status = |id, leader, term, learner| MemberStatus {
            id: MemberId(id),
            leader: MemberId(leader),
            term,
            learner,
            ..Default::default()
        };
        let seen = [
            ("a".to_owned(), status(1, 1, 2, false)),
            ("b".to_owned(), status(2, 2, 3, false)),
            ("c".to_owned(), status(3, 2, 3, false)),
            ("d".to_owned(), status(4, 2, 3, true)),
        ];
        let parts = sort(&seen);
        assert_eq!(
            parts.into_values().collect::<Vec<_>>(),
            [
                Pick::Followers,
                Pick::Leader,
                Pick::Followers,
                Pick::Learner
            ]
        );
        assert_eq!(
            sort(&[("a".to_owned(), status(1, 0, 4, false))])["a"],
            Pick::Followers
        );
    }
}
