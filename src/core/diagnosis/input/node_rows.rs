//! Reads which nodes the cluster has admitted, from `kubectl get nodes` and from a kubelet's log.

const REGISTERED: &str = "Successfully registered node";

/// The name in a row such as `w1 Ready <none> 5m v1.36.3`, or in the kubelet's `"Successfully registered node" node="w1"`.
pub(crate) fn find_admitted_node(line: &str) -> Option<&str> {
    if let Some((_, rest)) = line.split_once(REGISTERED) {
        let name = rest.split_whitespace().next_back()?;
        return Some(name.trim_start_matches("node=").trim_matches(['"', '\\']));
    }

    let mut words = line.split_whitespace();
    let (name, status) = (words.next()?, words.next()?);
    let is_ready = status.split(',').next() == Some("Ready");
    let has_version = is_ready && words.nth(2)?.starts_with("v1.");
    has_version.then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_ready_or_registered_node_is_found() {
        for (line, name) in [
            ("w1   Ready   <none>   5m   v1.36.3", Some("w1")),
            (
                "cp2 Ready,SchedulingDisabled control-plane 9d v1.34.0 192.0.2.12",
                Some("cp2"),
            ),
            ("w1   NotReady   <none>   5m   v1.36.3", None),
            ("Not Ready for this yet", None),
            (
                r#"I0104 10:00:00.1 9 status.go:78] "Successfully registered node" node="w2""#,
                Some("w2"),
            ),
            (
                "Successfully registered node w3.example",
                Some("w3.example"),
            ),
        ] {
            assert_eq!(find_admitted_node(line), name, "{line}");
        }
    }
}
