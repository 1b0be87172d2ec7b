//! Watches the clusters that a case's commands create, while its tasks run.

use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::starvation::record_starvation_during;
use crate::planner::OFFLINE_VARIABLE;
use joinder_checks::plan::Plan;
use joinder_cluster::observe::LoadSettings;
use joinder_cluster::watched::{ClusterWatcher, WatchSettings, publish_notice};
use joinder_containers::engine::{ContainerEngine, EngineError};
use joinder_model::event::{ClusterWatch, JobKind, WatchNotice};
use joinder_model::state::Bus;
use joinder_system::env;
use joinder_system::process::JobProcesses;
use joinder_system::stop::Stop;
use joinder_system::wait::timeout;

/// An engine that hangs must not hold up a job for long.
const START_TIMEOUT: Duration = Duration::from_secs(10);
const LEAVE_TIMEOUT: Duration = Duration::from_mins(1);

#[derive(Debug, thiserror::Error)]
enum StartError {
    #[error("the joinder that has started this one watches the cluster")]
    LeftToOuterRun,
    #[error("the container engine does not respond")]
    TimedOut,
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error("cannot mark the job's processes: {0}")]
    Mark(#[from] std::io::Error),
}

pub(super) struct WatchContext<'a> {
    pub(crate) plan: &'a Plan,
    pub(super) engine: &'a Arc<dyn ContainerEngine>,
    pub(super) run_id: &'a str,
    pub(super) events: &'a Bus,
    pub(super) stop: &'a Stop,
}

struct StartedWatch<'a> {
    watcher: ClusterWatcher<'a>,
    job_variable: (String, String),
}

impl WatchContext<'_> {
    /// Calls `run_tasks`, and meanwhile watches the clusters that they create, if the plan says so. Their commands must get the
    /// variable that `run_tasks` is called with.
    pub(super) async fn watch_during<T>(
        &self,
        run_tasks: impl AsyncFnOnce(Option<(String, String)>) -> T,
    ) -> T {
        let Some(plan) = &self.plan.watch else {
            return run_tasks(None).await;
        };
        let settings = self.choose_settings(plan);
        let start = timeout(START_TIMEOUT, self.start_watch(&settings)).await;
        let watch = match start.unwrap_or(Err(StartError::TimedOut)) {
            Ok(watch) => watch,
            Err(error) => {
                let reason = error.to_string();
                publish_notice(self.events, WatchNotice::Failed { reason });
                return run_tasks(None).await;
            }
        };

        let tasks = run_tasks(Some(watch.job_variable.clone()));
        let work = Box::pin(self.run_with_watch(watch, tasks));
        record_starvation_during(self.events, self.engine.as_ref(), work).await
    }

    fn choose_settings<'p>(&self, plan: &'p ClusterWatch) -> WatchSettings<'p> {
        let has_clients = plan.is_enforced && !self.plan.load.off;
        // `--offline` and `--online` reach the commands by this variable.
        let mut variables = self.plan.env.iter();
        let flag = variables.rfind(|(name, _value)| name == OFFLINE_VARIABLE);
        let is_offline = flag.map_or(env::is_enabled(OFFLINE_VARIABLE), |(_name, value)| {
            value == "1"
        });

        WatchSettings {
            plan,
            load: has_clients.then(|| LoadSettings {
                retries_connections: true,
                ..LoadSettings::new(self.plan.load, self.run_id)
            }),
            log_queries: self.plan.log_queries(),
            is_offline: is_offline || self.plan.cluster.is_offline(),
        }
    }

    async fn start_watch<'w>(
        &'w self,
        settings: &'w WatchSettings<'w>,
    ) -> Result<StartedWatch<'w>, StartError> {
        // A node can have only one watcher. Any other workflow may expect or intend more than the outer run knows.
        let ClusterWatch {
            job, is_enforced, ..
        } = settings.plan;
        if *job == Some(JobKind::KinderWorkflow) && !is_enforced && JobProcesses::is_inside_job() {
            return Err(StartError::LeftToOuterRun);
        }

        let processes = JobProcesses::new()?;
        Ok(StartedWatch {
            job_variable: processes.variable(),
            watcher: ClusterWatcher::new(settings, processes, self.engine, self.events).await?,
        })
    }

    async fn run_with_watch<T>(
        &self,
        started: StartedWatch<'_>,
        tasks: impl Future<Output = T>,
    ) -> T {
        let end = CancellationToken::new();
        let first_samples = started.watcher.wait_for_existing_nodes();
        let tasks = async {
            let _ = timeout(START_TIMEOUT, first_samples).await;
            tasks.await
        };
        let watch = started.watcher.watch_until(&end, self.stop);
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
