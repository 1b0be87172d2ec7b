//! Checks that a subnet is free for the cluster, and that no proxy is in the way.

use super::diagnosis::{Diagnosis, NO_ENGINE};
use super::facts::Facts;

/// How many subnets joinder's address range has.
const SUBNET_COUNT: usize = 256;
/// With this many free subnets or fewer, the user is warned.
const FEW_FREE_SUBNETS: usize = 8;

/// Checks how many subnets of joinder's address range are free. Each cluster needs one.
pub(super) fn check_subnets(facts: &Facts) -> Diagnosis {
    let Some(free) = facts.free_subnets else {
        return Diagnosis::not_known(NO_ENGINE);
    };

    let detail = format!(
        "{free} of {SUBNET_COUNT} in {} are free",
        joinder_cluster::NETWORK_RANGE
    );
    match free {
        0 => Diagnosis::fail(
            detail,
            "joinder gc; docker network prune; or set another `subnet` for the cluster",
        ),
        1..=FEW_FREE_SUBNETS => Diagnosis::warn(detail, "joinder gc; docker network prune"),
        _ => Diagnosis::ok(detail),
    }
}

/// Warns if a proxy variable is set, and `NO_PROXY` does not exempt the addresses of joinder's clusters.
pub(super) fn check_proxies(facts: &Facts) -> Diagnosis {
    if facts.proxy_variables.is_empty() {
        return Diagnosis::ok("no proxy set");
    }
    let variables = facts.proxy_variables.join(", ");
    if facts.no_proxy.split(',').any(covers_cluster_subnets) {
        return Diagnosis::ok(format!(
            "{variables} set; NO_PROXY contains the clusters' subnets"
        ));
    }

    let mut no_proxy = vec!["localhost", "127.0.0.1", joinder_cluster::NETWORK_RANGE];
    if !facts.no_proxy.is_empty() {
        no_proxy.insert(0, &facts.no_proxy);
    }
    Diagnosis::warn(
        format!(
            "{variables} set, but NO_PROXY lacks the clusters' subnets: kubectl with an internal kubeconfig, and commands in workflows, would use the proxy"
        ),
        format!("export NO_PROXY={}", no_proxy.join(",")),
    )
}

/// Whether an entry of `NO_PROXY` is `*`, or an address range that contains all subnets of joinder's clusters.
fn covers_cluster_subnets(no_proxy_entry: &str) -> bool {
    if no_proxy_entry.trim() == "*" {
        return true;
    }
    let Some(exempt) = joinder_cluster::parse_address_range(no_proxy_entry) else {
        return false;
    };
    let Some(clusters) = joinder_cluster::parse_address_range(joinder_cluster::NETWORK_RANGE)
    else {
        return false;
    };
    exempt.start() <= clusters.start() && clusters.end() <= exempt.end()
}
