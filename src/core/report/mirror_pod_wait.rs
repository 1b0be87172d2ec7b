//! Names the outages of etcd that the kubelet has prolonged (docs/findings/kubelet-mirror-pod-wait.md).

use joinder_model::state::{Case, ClusterState};
use joinder_system::clock::human_duration;
use joinder_system::time_range::TimeRange;

pub(crate) const MIRROR_POD_REASON: &str = "the kubelet first tries to delete the mirror pod, through an API server that needs this etcd (kubernetes#139502)";

/// Returns `etcd's restart took 47s on cp-2`.
pub(crate) fn describe_mirror_pod_waits(cluster: &ClusterState, case: &Case) -> Option<String> {
    let mut waits = Vec::new();
    for (name, node) in &cluster.nodes {
        let ended_outages = node
            .outages
            .iter()
            .filter_map(|outage| Some(TimeRange::new(outage.start, outage.end?)));
        for outage in ended_outages.filter(|outage| node.has_waited_for_mirror_pod(*outage)) {
            waits.push(format!(
                "{} on {}",
                human_duration(outage.duration()),
                case.short_node_name(name)
            ));
        }
    }
    (!waits.is_empty()).then(|| format!("etcd's restart took {}", waits.join(", ")))
}
