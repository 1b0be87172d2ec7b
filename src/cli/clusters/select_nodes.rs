//! The nodes that `joinder exec` and `joinder cp` are asked for.

use std::sync::Arc;

use anyhow::bail;

use joinder_cluster::node::{Node, Role};
use joinder_cluster::{AbsentNode, Cluster, ExistingCluster};
use joinder_frontend::arg_parsers::inline_help;
use joinder_frontend::{EnvironmentError, UsageError};
use joinder_model::workflow::{Selector, SelectorTerm};

pub(crate) struct SelectedNodes {
    pub(crate) running: Vec<Arc<Node>>,
    pub(crate) absent: Vec<AbsentNode>,
}

/// Returns the name of the load balancer's container for the selector `@lb`, and that of the external etcd for
/// `@etcd`. Neither runs an agent of joinder. Fails if the cluster lacks that container, and returns `None` for any
/// other selector.
pub(crate) fn select_container_without_agent(
    cluster: &ExistingCluster,
    selector: &str,
) -> Result<Option<String>, EnvironmentError> {
    let (container, role) = match selector.to_ascii_lowercase().as_str() {
        "@lb" => (&cluster.load_balancer, "load balancer"),
        "@etcd" => (&cluster.external_etcd, "external etcd"),
        _ => return Ok(None),
    };

    match container {
        Some(container) => Ok(Some(container.name.clone())),
        None => Err(EnvironmentError(format!(
            "cluster {:?} has no {role}",
            cluster.name
        ))),
    }
}

/// Finds the nodes that a selector from the command line means: those that run, and those that do not (`absent`). Fails if it
/// selects nothing.
///
/// A selector is a list of terms, separated by commas: names of nodes, words of workflows (`secondaries`, `cp2`, `leader`), or
/// kinder's words (`@cp*`, `@w1`).
pub(crate) async fn select_nodes(
    cluster: &Cluster,
    selector: &str,
) -> anyhow::Result<SelectedNodes> {
    let matcher = NodeMatcher::parse(cluster, selector)?;
    // Only etcd can say which nodes `leader`, `followers` and `learner` are. All other terms are matched by name and role.
    let selected_by_etcd = select_by_etcd_role(cluster, &matcher.terms).await?;

    let mut running = cluster.nodes.clone();
    running.retain(|node| {
        matcher.matches(&node.name, node.role, node.index) || selected_by_etcd.contains(&node.name)
    });
    let mut absent = cluster.absent.clone();
    absent.retain(|node| matcher.matches(&node.name, node.role, node.index));

    if running.is_empty() && absent.is_empty() {
        bail!(nothing_selected_error(cluster, selector));
    }
    Ok(SelectedNodes { running, absent })
}

/// Asks etcd which nodes the terms `leader`, `followers` and `learner` mean now, and returns their names. Other terms
/// are ignored.
async fn select_by_etcd_role(
    cluster: &Cluster,
    terms: &[SelectorTerm],
) -> anyhow::Result<Vec<String>> {
    let etcd_terms = terms
        .iter()
        .filter(|term| term.depends_on_etcd())
        .cloned()
        .collect();
    let allow_empty = true;
    let nodes = joinder_cluster::select_nodes(cluster, &Selector(etcd_terms), allow_empty).await?;
    Ok(nodes.iter().map(|node| node.name.clone()).collect())
}

fn nothing_selected_error(cluster: &Cluster, selector: &str) -> EnvironmentError {
    let names: Vec<&str> = cluster
        .nodes
        .iter()
        .map(|node| node.name.as_str())
        .collect();
    EnvironmentError(format!(
        "no running node {selector:?} in cluster {:?}; there are: {}",
        cluster.name,
        names.join(" ")
    ))
}

/// Selects as far as that is possible without asking etcd.
struct NodeMatcher {
    terms: Vec<SelectorTerm>,
    /// The index of the node that `first` means.
    first_index: u8,
}

impl NodeMatcher {
    fn parse(cluster: &Cluster, selector: &str) -> Result<Self, UsageError> {
        Ok(Self {
            terms: parse_selector(cluster, selector)?,
            first_index: first_member_index(cluster),
        })
    }

    /// Whether one of the terms selects the node with this name, role and index. Terms such as `leader`, which only
    /// etcd can answer, never match here.
    fn matches(&self, name: &str, role: Role, index: u8) -> bool {
        let is_first = index == self.first_index;
        self.terms
            .iter()
            .any(|term| joinder_cluster::term_selects(term, name, role, is_first) == Some(true))
    }
}

/// The index of the node that the selector `first` means: the lowest of the nodes that can have an etcd member. A stopped node
/// counts too, because running the command in another node instead would be a surprise.
fn first_member_index(cluster: &Cluster) -> u8 {
    let running = cluster.member_nodes().map(|node| node.index);
    let absent = cluster
        .absent
        .iter()
        .filter(|node| node.role.has_member())
        .map(|node| node.index);
    running.chain(absent).min().unwrap_or(0)
}

/// Parses a list of node names and selector words, separated by commas. An invalid word is an error: skipping it would run the
/// command in fewer nodes than intended.
fn parse_selector(cluster: &Cluster, selector: &str) -> Result<Vec<SelectorTerm>, UsageError> {
    let mut terms = Vec::new();
    for word in selector.split(',').map(str::trim) {
        match find_node_name(cluster, word) {
            Some(name) => terms.push(SelectorTerm::Name(name.clone())),
            None => terms.push(parse_term(word)?),
        }
    }
    Ok(terms)
}

/// The full name of the node that `word` names, with or without the cluster's name before it, as in kinder. `None` if no node has
/// that name.
fn find_node_name<'a>(cluster: &'a Cluster, word: &str) -> Option<&'a String> {
    let with_cluster_name = format!("{}-{word}", cluster.name);
    let running = cluster.nodes.iter().map(|node| &node.name);
    let absent = cluster.absent.iter().map(|node| &node.name);

    running
        .chain(absent)
        .find(|name| *name == word || **name == with_cluster_name)
}

/// Parses one word of a selector. A word with `@` is in the style of the tool kinder, where case does not matter.
fn parse_term(word: &str) -> Result<SelectorTerm, UsageError> {
    let lowercase = word.to_ascii_lowercase();
    let normalized: &str = match lowercase.strip_prefix('@') {
        // `@Leader` becomes `leader`, because the parser knows these three only without `@`.
        Some(joinder_name @ ("leader" | "followers" | "learner")) => joinder_name,
        // `@CP1` becomes `@cp1`.
        Some(_) => &lowercase,
        None => word,
    };
    normalized
        .parse::<SelectorTerm>()
        .map_err(|error| UsageError(inline_help(&error)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_terms(words: &str) -> Result<Vec<SelectorTerm>, UsageError> {
        words.split(',').map(parse_term).collect()
    }

    #[test]
    fn a_misspelt_word_of_a_list_is_an_error() {
        assert_eq!(
            parse_terms("cp1,worker2").expect("fine"),
            [SelectorTerm::ControlPlane(1), SelectorTerm::Worker(2)]
        );
        assert_eq!(
            parse_terms("@CP*,@W2,@cpN").expect("fine"),
            [
                SelectorTerm::ControlPlanes,
                SelectorTerm::Worker(2),
                SelectorTerm::Secondaries
            ]
        );
        assert_eq!(
            parse_terms("@leader,learner").expect("fine"),
            [SelectorTerm::Leader, SelectorTerm::Learner]
        );

        let error = parse_terms("cp1,wrker2").expect_err("no word").to_string();
        assert!(
            error.contains("\"wrker2\" is not a selector: use all"),
            "{error}"
        );
    }
}
