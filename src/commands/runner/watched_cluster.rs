//! Watches the cluster that a case's commands create, while its tasks run.

use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::starvation::record_starvation_during;
use joinder_cluster::observe::LoadSettings;
use joinder_cluster::watched::{ClusterWatcher, publish_watch_failure};
use joinder_containers::engine::ContainerEngine;
use joinder_model::state::Bus;
use joinder_system::stop::Stop;
use joinder_system::wait::timeout;
use joinder_tasks::plan::Plan;

/// An engine that hangs must not hold up a job for long.
const START_TIMEOUT: Duration = Duration::from_secs(10);
const LEAVE_TIMEOUT: Duration = Duration::from_secs(45);

pub(super) struct WatchContext<'a> {
    pub(super) plan: &'a Plan,
    /// `None` if it could not be reached.
    pub(super) engine: Option<&'a Arc<dyn ContainerEngine>>,
    pub(super) run_id: &'a str,
    pub(super) events: &'a Bus,
    pub(super) stop: &'a Stop,
}

impl WatchContext<'_> {
    /// Runs the `tasks`, and meanwhile watches the cluster that they create, if the plan names one.
    pub(super) async fn watch_during<T>(&self, tasks: impl Future<Output = T>) -> T {
        let Some(watch) = &self.plan.watch else {
            return tasks.await;
        };
        let give_up = |reason: &dyn std::fmt::Display| {
            let text = format!("cannot watch the cluster {}: {reason}", watch.cluster);
            publish_watch_failure(self.events, text);
        };
        let Some(engine) = self.engine else {
            give_up(&"the container engine cannot be reached; `joinder doctor` says why");
            return tasks.await;
        };

        match timeout(
            START_TIMEOUT,
            ClusterWatcher::new(watch, engine, self.events),
        )
        .await
        {
            // Overload makes timeouts inconclusive, which would change the exit code of a job that is only watched.
            Ok(Ok(watcher)) if watch.is_enforced => {
                let work = Box::pin(self.run_with_watcher(watcher, self.load_settings(), tasks));
                return record_starvation_during(
                    self.events,
                    engine.as_ref(),
                    &watch.cluster,
                    work,
                )
                .await;
            }
            Ok(Ok(watcher)) => return Box::pin(self.run_with_watcher(watcher, None, tasks)).await,
            Ok(Err(error)) => give_up(&error),
            Err(_elapsed) => give_up(&"the container engine does not respond"),
        }
        tasks.await
    }

    fn load_settings(&self) -> Option<LoadSettings> {
        let load = self.plan.load;
        (!load.off).then(|| LoadSettings::new(load, self.run_id))
    }

    async fn run_with_watcher<T>(
        &self,
        watcher: ClusterWatcher<'_>,
        load: Option<LoadSettings>,
        tasks: impl Future<Output = T>,
    ) -> T {
        let end = CancellationToken::new();
        let watch = watcher.watch_until(&end, load, self.stop);
        tokio::pin!(watch, tasks);

        let result = tokio::select! {
            result = &mut tasks => result,
            () = &mut watch => return tasks.await,
        };
        end.cancel();
        // If this is cut short, the agents still clean up when their connections close.
        let leave = timeout(LEAVE_TIMEOUT, watch);
        self.stop.hard.run_until_cancelled(leave).await;
        result
    }
}
