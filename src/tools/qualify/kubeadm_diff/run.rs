//! Runs all scenarios with both builds, unless a build's results are stored.

use std::io;
use std::path::{Path, PathBuf};

use futures_util::future::{join, join_all};
use joinder_containers::engine::ContainerEngine;
use joinder_containers::image::cache_key;
use joinder_system::stop::Stop;
use tempfile::TempDir;
use tokio::sync::Semaphore;

use super::changed_lines::ChangedLines;
use super::coverage::Profile;
use super::error::DiffError;
use super::example::ScenarioId;
use super::expand::Expander;
use super::help::{CommandHelp, Commands};
use super::observation::{BuildResults, KubeadmOutcome, Observation, Observations, Subject};
use super::progress::Progress;
use super::reduce::reduce_examples;
use super::repeat::{Repetition, repeat_scenario};
use super::report::DiffReport;
use super::scenario::Scenario;
use super::scenario_runner::ScenarioRunner;
use super::session::{KubeadmBuild, SCRIPTS, Session, SessionSpec};
use super::store;
use super::suite::{self, HOST_FACTS, INPUTS, Inputs, OWN_CONFIG_SUITES, SUITE_FILES};

/// The last version of joinder that has changed how a record becomes an observation. Stored results of older ones do not count.
const OBSERVER_VERSION: &str = "0.6.0-dev";

/// Most containers have an API server, which takes 300 MB. Two builds share these.
static CONTAINER_SLOTS: Semaphore = Semaphore::const_new(12);

pub(crate) struct DiffRunner<'a> {
    pub engine: &'a dyn ContainerEngine,
    pub stop: &'a Stop,
    /// Where the results of each build are stored.
    pub directory: &'a Path,
    /// Those of other comparisons, which may have the results of a build too.
    pub(crate) other_directories: Vec<PathBuf>,
    pub(crate) own_config: Option<&'a Path>,
    pub(crate) changed_lines: Option<&'a ChangedLines>,
    pub(crate) show_message: &'a dyn Fn(&str),
}

impl DiffRunner<'_> {
    pub(crate) async fn compare(
        &self,
        old: &KubeadmBuild,
        new: &KubeadmBuild,
    ) -> Result<DiffReport, DiffError> {
        let progress = Progress::start(self.show_message);
        let for_new = self.provide_results(new, self.changed_lines.is_some(), &progress);
        let (old_results, new_results) = if old.id == new.id {
            (None, for_new.await?)
        } else {
            // Neither is dropped if the other fails, because each has containers to remove.
            let (old, new) = join(self.provide_results(old, false, &progress), for_new).await;
            (Some(old?), new?)
        };

        let mut report =
            DiffReport::new(old_results.as_ref().unwrap_or(&new_results), &new_results);
        if let (Some(profile), Some(lines)) = (&new_results.coverage, self.changed_lines) {
            report.reach = Some(profile.measure_reach(lines));
        }
        if !report.changes.is_empty() {
            self.reduce_examples(&mut report, old, new).await?;
        }
        Ok(report)
    }

    pub(crate) async fn repeat(
        &self,
        id: &ScenarioId,
        old: &KubeadmBuild,
        new: &KubeadmBuild,
    ) -> Result<Repetition, DiffError> {
        repeat_scenario(id, &self.session_spec(old), &self.session_spec(new)).await
    }

    /// Fails if the changed lines cannot be measured with this build, or on this machine.
    pub(crate) async fn check_coverage(&self, build: &KubeadmBuild) -> Result<(), DiffError> {
        if self.changed_lines.is_none() {
            return Ok(());
        }
        let directory = tempfile::tempdir()?;
        let count_once = async |session: &mut Session| {
            session.read_version().await?;
            session.download_coverage(directory.path()).await
        };
        self.session_spec(build).run(count_once).await?;

        if directory.path().read_dir()?.next().is_none() {
            return Err(DiffError::NoCoverage);
        }
        Profile::read(directory.path(), self.stop).await.map(drop)
    }

    async fn reduce_examples(
        &self,
        report: &mut DiffReport,
        old: &KubeadmBuild,
        new: &KubeadmBuild,
    ) -> Result<(), DiffError> {
        // No combination depends on a build's help.
        let expander = Expander {
            inputs: &suite::parse(INPUTS)?,
            commands: &Commands::new(),
        };
        let (old, new) = (self.session_spec(old), self.session_spec(new));
        for scenarios in expander.expand_built_in()? {
            reduce_examples(&mut report.changes, &scenarios, &old, &new).await?;
        }
        Ok(())
    }

    fn session_spec<'a>(&'a self, build: &'a KubeadmBuild) -> SessionSpec<'a> {
        SessionSpec {
            engine: self.engine,
            stop: self.stop,
            build,
            own_config: self.own_config,
        }
    }

    async fn provide_results(
        &self,
        build: &KubeadmBuild,
        needs_coverage: bool,
        progress: &Progress<'_>,
    ) -> Result<BuildResults, DiffError> {
        let spec = self.session_spec(build);
        let inputs = suite::parse(INPUTS)?;
        let file_name = self.name_results_file(build).await?;
        let path = self.directory.join(&file_name);

        let other_paths = self
            .other_directories
            .iter()
            .map(|other| other.join(&file_name));
        let stored = std::iter::once(path.clone())
            .chain(other_paths)
            .filter_map(|path| store::load::<BuildResults>(&path).ok())
            .find(|stored| stored.coverage.is_some() || !needs_coverage);
        let mut results = if let Some(stored) = stored {
            stored
        } else {
            let results = run_built_in_scenarios(&spec, &inputs, needs_coverage, progress).await?;
            store_if_complete(&path, &results)
                .map_err(|source| DiffError::WriteFile { path, source })?;
            results
        };

        // These results are not stored, because they may hold the user's secrets.
        if self.own_config.is_some() {
            let expander = Expander {
                inputs: &inputs,
                commands: &Commands::new(),
            };
            let scenarios = expander.expand_file(OWN_CONFIG_SUITES)?;
            progress.expect_scenarios(scenarios.len());
            results
                .observations
                .extend(run_in_container(&spec, &scenarios, None, progress).await?);
            let dry_runs = scenarios.iter().filter(|scenario| scenario.is_dry_run());
            results.own_dry_runs = dry_runs.map(Scenario::name).collect();
        }
        Ok(results)
    }

    /// Results only count for the same scenarios, and for the same kind of machine, which preflight checks describe.
    async fn name_results_file(&self, build: &KubeadmBuild) -> Result<String, DiffError> {
        let engine = self.engine.info().await?;
        let mut parts = vec![
            OBSERVER_VERSION,
            &build.id,
            &engine.host.kernel,
            &engine.cgroup_version,
            INPUTS,
        ];
        parts.extend(HOST_FACTS.iter().chain(&SUITE_FILES).map(|(_, yaml)| *yaml));
        parts.extend(SCRIPTS.map(|(_, script)| script));
        Ok(format!("kubeadm-{:.16}.json.gz", cache_key(&parts)))
    }
}

async fn run_built_in_scenarios(
    spec: &SessionSpec<'_>,
    inputs: &Inputs,
    needs_coverage: bool,
    progress: &Progress<'_>,
) -> Result<BuildResults, DiffError> {
    let counters = needs_coverage.then(tempfile::tempdir).transpose()?;
    let counters = counters.as_ref().map(TempDir::path);
    let commands = spec.run(Session::read_commands).await?;
    let expander = Expander {
        inputs,
        commands: &commands,
    };
    let files = expander.expand_built_in()?;
    progress.expect_scenarios(files.iter().map(Vec::len).sum());

    let mut results = BuildResults {
        observations: commands
            .iter()
            .map(|(command, help)| observe_help(command, help))
            .collect(),
        untried: expander.list_untried(&files.iter().flatten().collect::<Vec<_>>()),
        ..BuildResults::default()
    };
    let runs = files
        .iter()
        .map(|scenarios| run_in_container(spec, scenarios, counters, progress));
    for observations in join_all(runs).await {
        results.observations.extend(observations?);
    }
    if let Some(directory) = counters {
        results.coverage = Some(Profile::read(directory, spec.stop).await?);
    }
    Ok(results)
}

fn observe_help(command: &str, help: &CommandHelp) -> (String, Observation) {
    let observation = Observation {
        scenario_size: command.len(),
        outcome: KubeadmOutcome::Exited(0),
        documents: vec![(Subject::Help, help.to_fields())],
        ..Observation::default()
    };
    (format!("kubeadm {command} --help"), observation)
}

async fn run_in_container(
    spec: &SessionSpec<'_>,
    scenarios: &[Scenario],
    coverage_directory: Option<&Path>,
    progress: &Progress<'_>,
) -> Result<Observations, DiffError> {
    let _slot = CONTAINER_SLOTS.acquire().await;
    spec.run(async |session| {
        let mut runner = ScenarioRunner::start(session, spec.build).await?;
        let mut observations = Observations::new();
        for scenario in scenarios {
            let (observation, _record) = runner.run(scenario).await?;
            observations.insert(scenario.name(), observation);
            progress.finish_scenario();
        }
        if let Some(directory) = coverage_directory {
            session.download_coverage(directory).await?;
        }
        Ok(observations)
    })
    .await
}

/// A scenario without a result may get one in the next call.
fn store_if_complete(path: &Path, results: &BuildResults) -> io::Result<()> {
    if results
        .observations
        .values()
        .any(|observation| observation.outcome == KubeadmOutcome::Unknown)
    {
        return Ok(());
    }
    store::save(path, results)
}
