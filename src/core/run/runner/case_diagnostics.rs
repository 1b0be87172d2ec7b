//! What is collected from the nodes at the first failure of a case.

use std::path::Path;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::sleep;

use joinder_cluster::{Cluster, read_saved_logs};
use joinder_model::event::{Event, Verdict};
use joinder_model::state::Bus;
use joinder_steps::step::CaseContext;
use joinder_system::clock::human_duration;
use joinder_system::stop::Stop;

/// So that an engine that hangs does not delay cleanup.
const LOG_EXPORT_TIMEOUT: Duration = Duration::from_mins(1);

/// Reports broken containers and saves the nodes' logs, before cleanup removes the nodes.
pub(super) async fn save_diagnostics(context: &CaseContext, stop: &Stop) {
    let Some(cluster) = &context.cluster else {
        return;
    };

    for node in &cluster.nodes {
        if let Ok(Some(problem)) = node.container_problem().await {
            context
                .events
                .warn(format!("container {} {problem}", node.name));
        }
    }
    let case_began = context.events.read_state(|state| state.time_origin);
    let inspection =
        Box::pin(cluster.inspect_unavailable_components(case_began.unwrap_or_default()));
    if let Some(Some(event)) = stop.soft.run_until_cancelled(inspection).await {
        context.events.publish(event);
    }
    if context.topology.spec.is_offline()
        && let Some(refused) = stop
            .soft
            .run_until_cancelled(cluster.list_refused_traffic())
            .await
        && !refused.is_empty()
    {
        context.events.publish(Event::TrafficRefused { refused });
    }
    if let Some(folder) = &context.node_logs_dir {
        export_logs(cluster, folder, &context.events, stop).await;
        let search = publish_new_errors(folder, &context.events);
        stop.soft.run_until_cancelled(search).await;
    }
}

/// Records what is new in the saved logs since the cluster was last healthy, before the first violation or else the last task.
async fn publish_new_errors(folder: &Path, events: &Bus) {
    let times = events.read_state(|state| {
        let case = state.current_case.as_ref()?;
        let starts = case.tasks.iter().filter_map(|task| task.run_time);
        let last_start = starts.map(|run_time| run_time.start).max()?;
        let violations = case.invariants_with(Verdict::Fail).map(|check| check.time);
        let first_violation = violations.min();
        let failure = first_violation.map_or(last_start, |time| time.min(last_start));
        let failed_stage = case.start_of_failed_drill_stage();
        let failed_stage =
            failed_stage.filter(|start| first_violation.is_none_or(|time| *start <= time));
        Some((
            case.last_healthy_before(failure),
            failed_stage.unwrap_or_else(|| case.end_of_start_before(failure)),
        ))
    });
    let Some((last_healthy, started)) = times else {
        return;
    };

    // The samples of this and other clusters must go on meanwhile.
    let folder = folder.to_owned();
    let read_logs = move || read_saved_logs(&folder, last_healthy.wall, started.wall);
    if let Ok(logs) = spawn_blocking(read_logs).await {
        events.publish(Event::LogsSaved { logs });
    }
}

/// Saves the nodes' logs in `folder`, and tells the user where they are. Gives up with a warning
/// after a timeout or a stop.
async fn export_logs(cluster: &Cluster, folder: &Path, events: &Bus, stop: &Stop) {
    let errors = tokio::select! {
        errors = cluster.export_logs(folder) => errors,
        () = stop.soft.cancelled() => vec!["stopped".to_owned()],
        () = sleep(LOG_EXPORT_TIMEOUT) => vec![format!("timeout after {}", human_duration(LOG_EXPORT_TIMEOUT))],
    };

    events.note(format!("logs of the nodes are in {}", folder.display()));
    if !errors.is_empty() {
        events.warn(format!("not all logs could be read: {}", errors.join("; ")));
    }
}
