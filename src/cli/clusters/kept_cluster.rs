//! What `create cluster` and `scale` share. Each runs like the only case of a workflow, and so has the same events and artifacts.

use std::path::Path;
use std::time::Duration;

use anyhow::anyhow;
use clap::ValueEnum;

use joinder_checks::expect::{Expectations, NodesReady};
use joinder_checks::invariant::Invariants;
use joinder_checks::judge::CaseResult;
use joinder_checks::plan::{Plan, Step, Task};
use joinder_cluster::config_file::VersionSource;
use joinder_cluster::{ClusterImages, Topology};
use joinder_containers::engine::label::Lifetime;
use joinder_frontend::{CliFrontend, Exit, Failure, Signals};
use joinder_model::state::Bus;
use joinder_model::workflow::{Bounds, ClusterSpec, DurationSpec, Load};
use joinder_report::{ArtifactsWriter, DisplayOptions, Reporter};
use joinder_run::planner::{
    ClusterError, ClusterInputs, ClusterPlan, PlanOptions, plan_cluster, set_pod_subnets,
};
use joinder_run::runner::{
    CaseStart, ClusterOptions, ConnectedEngine, ContextBuilder, LoadError, Recording, RunFolder,
    ScheduledCase,
};
use joinder_steps::step::Order;
use joinder_system::clock::Stamp;

const STEP_TIMEOUT: Duration = Duration::from_mins(15);

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum JoinOrder {
    /// One after the other
    Serial,
    /// All in parallel
    Parallel,
    /// In parallel, but one at a time in the phase etcd-join
    Staged,
}

impl From<JoinOrder> for Order {
    fn from(order: JoinOrder) -> Self {
        match order {
            JoinOrder::Serial => Self::Serial,
            JoinOrder::Parallel => Self::Parallel,
            JoinOrder::Staged => Self::Staged,
        }
    }
}

/// Plans a cluster that is described by command-line flags instead of a workflow. `spec` is the `cluster` section
/// that a workflow would have for those flags. The returned plan has no tasks yet.
pub(crate) fn plan_cluster_without_workflow(
    spec: ClusterSpec,
    options: &PlanOptions,
) -> Result<Plan, Failure> {
    let inputs = ClusterInputs {
        has_etcd_variable: false,
        options,
        // Paths on the command line are relative to the current folder.
        folder: Path::new(""),
        // `spec` takes the place of a workflow here, so a version on the command line overrides that of `--config`.
        version_source: VersionSource::PreferWorkflow,
        has_version_variable: false,
        needs_addresses: false,
    };
    let ClusterPlan {
        mut topology,
        config: config_report,
    } = plan_cluster(spec, &inputs).map_err(cluster_error_to_failure)?;
    set_pod_subnets(&mut topology).map_err(|error| Exit::BadCommandLine.because(anyhow!(error)))?;

    // Warnings about lines of the configuration file.
    let line_warnings = match &config_report {
        Some(report) => report.warnings.clone(),
        None => Vec::new(),
    };
    Ok(Plan {
        line_warnings,
        config: config_report,
        ..plan_without_tasks(topology)
    })
}

/// Reports a mistake in the configuration file as a bad file, and a mistake in the topology as a bad command line.
fn cluster_error_to_failure(error: ClusterError) -> Failure {
    match error {
        ClusterError::ConfigFile(problems) => LoadError::from(problems).into(),
        ClusterError::Topology(problems) => {
            let lines: Vec<String> = problems
                .iter()
                .map(|problem| format!("error: {problem}"))
                .collect();
            Failure::new(Exit::BadCommandLine, lines.join("\n"))
        }
    }
}

/// Returns a plan for this cluster that has no tasks, no client load and no invariants.
pub(crate) fn plan_without_tasks(topology: Topology) -> Plan {
    Plan {
        // joinder's clients write nothing: a cluster for manual work should contain only what its user puts there.
        load: Load {
            off: true,
            ..Load::default()
        },
        // `create cluster` and `scale` only change a cluster, and do not test it.
        invariants: Invariants::none(),
        file: format!("cluster {}", topology.name),
        cluster: topology.spec.clone(),
        topology,
        ..Plan::default()
    }
}

/// Gives the tasks their indexes and time limits.
pub(crate) fn number_tasks(mut tasks: Vec<Task>) -> Vec<Task> {
    for (task, index) in tasks.iter_mut().zip(1..) {
        task.index = index;
        task.timeout = DurationSpec(STEP_TIMEOUT);
    }
    tasks
}

/// A task without a step, which only waits until all nodes are Ready.
pub(crate) fn ready_task(node_count: usize, within: Option<DurationSpec>) -> Task {
    let all_ready = NodesReady {
        ready: Bounds::exactly(node_count),
        within,
        when: None,
    };
    Task {
        expect: Expectations {
            nodes: Some(all_ready),
            ..Expectations::default()
        },
        ..Task::new("ready", Step::Expect)
    }
}

/// The run of one plan on a cluster that outlives this process.
pub(crate) struct KeptClusterRun<'a> {
    pub(crate) signals: &'a Signals,
    pub(crate) engine: ConnectedEngine,
    pub(crate) events: Bus,
    pub(crate) case: ScheduledCase,
    pub(crate) run_id: String,
    pub(crate) cluster_options: ClusterOptions,
    pub(crate) display: DisplayOptions,
}

impl KeptClusterRun<'_> {
    /// The builder of the context in which the tasks run.
    pub(crate) fn context_builder(&self) -> ContextBuilder<'_> {
        ContextBuilder {
            run_id: &self.run_id,
            cluster_options: &self.cluster_options,
            lifetime: Lifetime::UntilDeleted,
            engine: &self.engine,
            events: &self.events,
            stop: &self.signals.stop,
            frontend: &CliFrontend,
        }
    }

    /// Starts to show the events and to write them into `folder`, and publishes the start of the run and of its only case.
    pub(crate) fn start_recording(
        &self,
        folder: Option<&RunFolder>,
        images: &ClusterImages,
    ) -> anyhow::Result<Recording> {
        let artifacts = match folder {
            Some(folder) => Some(create_artifacts(folder, &self.case)?),
            None => None,
        };
        let reporter =
            Reporter::new(artifacts, self.display).stopping_with(&self.signals.stop.abort);
        let recording = Recording::start(
            reporter,
            &self.events,
            &self.run_id,
            Some(&self.engine.info),
        );

        // There is no workflow file, and so there are no variables and no command that runs it again.
        let case_start = CaseStart {
            case: &self.case,
            vars: &[],
            images,
            options: &self.cluster_options,
            repeat_command: String::new(),
        };
        self.events.publish(case_start.into_event());
        Ok(recording)
    }

    /// Ends the recording of a case that began at `started`, and returns the exit code.
    pub(crate) async fn finish(
        &self,
        recording: Recording,
        result: &CaseResult,
        started: Stamp,
    ) -> Exit {
        let exit_without_signal = Exit::of_case(result, None);
        let exit = self.signals.exit_code_or(exit_without_signal);
        recording
            .finish(exit.code(), Stamp::now().since(started))
            .await;
        exit
    }
}

fn create_artifacts(folder: &RunFolder, case: &ScheduledCase) -> anyhow::Result<ArtifactsWriter> {
    folder.create_root()?;
    folder.claim(std::slice::from_ref(case))?;
    let artifacts = ArtifactsWriter::create(folder.path())?;
    folder.update_latest_link();
    Ok(artifacts)
}
