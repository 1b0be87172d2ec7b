//! How many calls of joinder's own clients have failed.

use joinder_model::state::{ClusterState, most_frequent_cause};

/// A line for the API server and one for etcd, each only if a call has failed or timed out.
///
/// Next to an API server, the calls to etcd are a detail: each new member fails some while it starts.
pub(crate) fn describe_failed_calls(cluster: &ClusterState, is_verbose: bool) -> Vec<String> {
    let mut routes = vec![("through the API server", true)];
    if is_verbose || !cluster.has_kubeadm {
        routes.push(("to etcd", false));
    }

    let mut lines = Vec::new();
    for (route, is_through_api_server) in routes {
        let clients = cluster
            .clients
            .values()
            .filter(|client| client.is_through_api_server == is_through_api_server);
        let total: u64 = clients.clone().map(|client| client.call_count).sum();
        let failed: u64 = clients
            .map(|client| client.failed_count + client.unknown_count)
            .sum();

        let failures = cluster
            .client_history
            .failed_calls
            .iter()
            .filter(|call| call.is_through_api_server == is_through_api_server);
        if let Some(cause) = most_frequent_cause(failures) {
            lines.push(format!(
                "{failed} of {total} {route} failed, most often: {cause}"
            ));
        }
    }
    lines
}
