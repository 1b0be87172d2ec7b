//! The clues in the settings that a failed join has read from its cluster.

use super::fact::{Fact, FactKind};
use joinder_model::event::failure::StoredSettings;

pub(crate) fn facts_of_failed_join(stored: &StoredSettings, error: Option<&str>) -> Vec<Fact> {
    let mut facts: Vec<Fact> = stored.flags_of_one_node.iter().map(Fact::from).collect();
    facts.extend(error.and_then(|error| find_other_server(stored, error)));
    facts
}

fn find_other_server(stored: &StoredSettings, error: &str) -> Option<Fact> {
    let endpoint = stored.control_plane_endpoint.as_deref()?;
    let server = stored.server_in_cluster_info.as_deref()?;

    // An endpoint need not have a port.
    let is_endpoint = server == endpoint
        || server
            .rsplit_once(':')
            .is_some_and(|(host, _)| host.trim_matches(['[', ']']) == endpoint);
    if is_endpoint || !error.contains(&format!("https://{server}/")) {
        return None;
    }

    let description =
        format!("`cluster-info` names {server}, and `controlPlaneEndpoint` is {endpoint}");
    let fact = Fact::new(FactKind::ClusterInfoNamesOtherServer, description);
    Some(fact.with("old_server", server).with("configured", endpoint))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cluster_info_is_only_blamed_if_the_join_has_failed_at_its_other_server() {
        for (endpoint, server, called, is_blamed) in [
            ("10.0.0.2:6443", "old.test:6443", "old.test:6443", true),
            ("10.0.0.2:6443", "10.0.0.2:8443", "10.0.0.2:8443", true),
            ("10.0.0.2:6443", "old.test:6443", "10.0.0.2:6443", false),
            ("10.0.0.2:6443", "10.0.0.2:6443", "10.0.0.2:6443", false),
            ("api.test", "api.test:6443", "api.test:6443", false),
            ("fd00::2", "[fd00::2]:6443", "[fd00::2]:6443", false),
        ] {
            let stored = StoredSettings {
                control_plane_endpoint: Some(endpoint.into()),
                server_in_cluster_info: Some(server.into()),
                flags_of_one_node: Vec::new(),
            };
            let error = format!("Get \"https://{called}/api/v1/namespaces\": no route to host");

            let facts = facts_of_failed_join(&stored, Some(&error));

            assert_eq!(
                facts.len(),
                usize::from(is_blamed),
                "{endpoint} {server} {called}"
            );
        }
    }
}
