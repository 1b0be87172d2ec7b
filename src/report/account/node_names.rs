//! Finds the nodes that a text names. Verdicts and errors are stored as text, so nothing else says which nodes they are about.

/// The beginnings of the short forms in selectors, and of the names that they stand for.
const ROLES: [(&str, &str); 4] = [
    ("cp", "control-plane-"),
    ("worker", "worker-"),
    ("etcd-host", "etcd-host-"),
    ("etcd", "etcd-"),
];

/// Each once, without the cluster's name, in the order of the text.
pub(super) fn find_nodes(text: &str) -> Vec<String> {
    let mut nodes = Vec::new();
    for word in text.split(|c: char| !c.is_ascii_alphanumeric() && !"-.".contains(c)) {
        if let Some(node) = node_named_by(word.trim_end_matches('.'))
            && !nodes.contains(&node)
        {
            nodes.push(node);
        }
    }
    nodes
}

/// The name of a container or of a static pod ends with that of its node.
fn node_named_by(word: &str) -> Option<String> {
    let stem = word.trim_end_matches(|c: char| c.is_ascii_digit());
    let number = word
        .strip_prefix(stem)
        .filter(|digits| !digits.is_empty())?;
    let (_, role) = ROLES
        .iter()
        .find(|(short, long)| stem == *short || stem.ends_with(long))?;
    Some(format!("{role}{number}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_are_found_in_selectors_containers_and_pods() {
        for (text, nodes) in [
            (
                "mine-worker-12: cp2:/etc/a, then worker12.",
                "worker-12 control-plane-2",
            ),
            (
                "the pod kube-scheduler-x-control-plane-3 crashes",
                "control-plane-3",
            ),
            ("etcd-3.6.8, tcp6, etcd and a worker", ""),
        ] {
            assert_eq!(find_nodes(text).join(" "), nodes);
        }
    }
}
