//! Says how much joinder has seen of the clusters that commands have created. Pure.

use joinder_model::event::ENFORCE_FLAG;
use joinder_model::state::{Attachment, Case, ClusterState, Measure, WatchRecord};
use joinder_system::size::human_size;

/// One sentence for each line; none if the case watches no cluster.
pub(crate) fn describe_watch(case: &Case) -> Vec<String> {
    let Some(watch) = &case.watch else {
        return Vec::new();
    };
    let do_verdicts_have_reason = watch.requires_cluster();
    // Otherwise, a failed command has probably ended before it created its cluster.
    let may_have_cluster = watch.plan.cluster.is_some()
        || !watch.skipped_clusters.is_empty()
        || watch.may_have_missed_cluster;
    if watch.clusters.is_empty()
        && watch.plan.wraps_command()
        && (do_verdicts_have_reason || !may_have_cluster)
    {
        return vec!["nothing".to_owned()];
    }
    if watch.clusters.is_empty() {
        let reason = watch.describe_missing_nodes();
        return Vec::from_iter(reason.map(|reason| format!("nothing: {reason}")));
    }

    let mut lines = vec![describe_clusters(watch, case)];
    for cluster in &watch.overlapping_clusters {
        lines.push(format!(
            "cluster {cluster} was not watched, because it began while another one existed"
        ));
    }
    lines.extend(watch.describe_skipped_clusters());
    lines.extend(watch.failure.clone());
    lines.extend(describe_gaps(watch, case));

    // By default joinder is not meant to record kubeadm.
    let nodes = watch.nodes_with_unrecorded_kubeadm.iter();
    let nodes: Vec<&str> = nodes.map(|node| case.short_node_name(node)).collect();
    let is_old_record = watch.plan.job.is_none();
    if (watch.plan.is_enforced || is_old_record) && !nodes.is_empty() {
        lines.push(format!(
            "a kubeadm was not recorded on {}",
            nodes.join(", ")
        ));
    }
    lines
}

/// Whether joinder has missed something that it should have seen.
pub(crate) fn is_watch_incomplete(case: &Case) -> bool {
    case.watch.iter().any(|watch| {
        let expects_cluster = watch.requires_cluster() || !watch.clusters.is_empty();
        (expects_cluster && watch.describe_missing_nodes().is_some())
            || !watch.overlapping_clusters.is_empty()
            || case
                .invariants
                .iter()
                .any(|check| check.judgement.lacks_evidence)
    })
}

fn describe_clusters(watch: &WatchRecord, case: &Case) -> String {
    let describe = |attachment: &Attachment| {
        let seconds = attachment.time.since(case.time_origin).as_secs_f64();
        let age = if attachment.existed { "existing " } else { "" };
        format!("{age}cluster {} from {seconds:.1}s on", attachment.cluster)
    };
    let clusters: Vec<String> = watch.clusters.iter().map(describe).collect();
    let text = clusters.join(", then ");

    let is_old_record = watch.plan.job.is_none();
    if is_old_record && !watch.plan.is_enforced {
        return format!("{text}; its invariants only warn without {ENFORCE_FLAG}");
    }
    text
}

/// One line for each reason why invariants lack their evidence.
fn describe_gaps(watch: &WatchRecord, case: &Case) -> Vec<String> {
    let judgements = case.invariants.iter().map(|check| &check.judgement);
    let lacking: Vec<_> = judgements
        .filter(|it| it.lacks_evidence && Some(&it.actual) != watch.failure.as_ref())
        .collect();

    let groups = lacking.chunk_by(|left, right| left.actual == right.actual);
    let lines = groups.map(|group| {
        let names: Vec<String> = group.iter().map(|it| it.name.to_string()).collect();
        let reason = case.strip_cluster_name(&group[0].actual);
        format!("not judged: {}, because {reason}", names.join(", "))
    });
    lines.collect()
}

/// The peak of etcd's resident memory on each node; `None` unless commands have created the cluster and it was measured.
pub(crate) fn describe_etcd_memory(cluster: &ClusterState, case: &Case) -> Option<String> {
    cluster.watched.as_ref()?;
    let peaks = (cluster.measurements).amounts_between("etcd", Measure::Rss, cluster.whole_case());

    let nodes = peaks
        .iter()
        .map(|(node, bytes)| format!("{} on {}", human_size(*bytes), case.short_node_name(node)));
    let nodes: Vec<String> = nodes.collect();
    (!nodes.is_empty()).then(|| format!("etcd's peak RSS: {}", nodes.join(", ")))
}
