//! Says how much joinder has seen of a cluster that commands have created. Pure.

use joinder_model::event::ENFORCE_FLAG;
use joinder_model::state::Case;

/// One sentence for each line; none if the case watches no cluster.
pub(crate) fn describe_watch(case: &Case) -> Vec<String> {
    let Some(watch) = &case.watch else {
        return Vec::new();
    };
    let Some(since) = watch.since else {
        return Vec::from_iter(
            watch
                .describe_missing_nodes()
                .map(|reason| format!("nothing: {reason}")),
        );
    };

    let mut first_line = format!(
        "cluster {} from {:.1}s on",
        watch.plan.cluster,
        since.since(case.time_origin).as_secs_f64()
    );
    if !watch.plan.is_enforced {
        first_line = format!("{first_line}; its invariants only warn without {ENFORCE_FLAG}");
    }

    let mut lines = vec![first_line];
    lines.extend(watch.failure.clone());
    let nodes = watch.nodes_with_unrecorded_kubeadm.iter();
    let nodes: Vec<&str> = nodes.map(|node| case.short_node_name(node)).collect();
    if !nodes.is_empty() {
        lines.push(format!(
            "a kubeadm was not recorded on {}",
            nodes.join(", ")
        ));
    }
    lines
}
