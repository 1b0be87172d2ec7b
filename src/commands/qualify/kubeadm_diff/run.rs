//! Runs all scenarios with both builds, unless a build's results are stored.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use futures_util::future::{join, join_all};
use joinder_containers::engine::ContainerEngine;
use joinder_containers::image::cache_key;
use joinder_system::stop::Stop;
use semver::Version;

use super::error::DiffError;
use super::expand::Expander;
use super::help::{CommandHelp, Commands};
use super::observation::{BuildResults, Observation, Observations, Outcome, Subject};
use super::observe::Observer;
use super::record::Record;
use super::report::DiffReport;
use super::scenario::Scenario;
use super::session::{KubeadmBuild, SCRIPTS, Session, SessionSpec};
use super::store;
use super::suite::{self, INPUTS, Inputs, OWN_CONFIG_SUITES, SUITE_FILES};

/// The last version of joinder that has changed how a record becomes an observation. Stored results of older ones do not count.
const OBSERVER_VERSION: &str = "0.4.0-dev";

pub(crate) struct DiffRunner<'a> {
    pub(crate) engine: &'a dyn ContainerEngine,
    pub(crate) stop: &'a Stop,
    /// Where the results of each build are stored.
    pub(crate) directory: &'a Path,
    pub(crate) own_config: Option<&'a Path>,
}

impl DiffRunner<'_> {
    pub(crate) async fn compare(
        &self,
        old: &KubeadmBuild,
        new: &KubeadmBuild,
    ) -> Result<DiffReport, DiffError> {
        if old.id == new.id {
            let results = self.provide_results(new).await?;
            return Ok(DiffReport::new(&results, &results));
        }
        // Neither is dropped if the other fails, because each has containers to remove.
        let (old, new) = join(self.provide_results(old), self.provide_results(new)).await;
        Ok(DiffReport::new(&old?, &new?))
    }

    /// Fails if the build has a binary of the user that is no kubeadm for this version of Kubernetes.
    pub(crate) async fn check_binary(
        &self,
        build: &KubeadmBuild,
        kubernetes: &Version,
    ) -> Result<(), DiffError> {
        let Some(path) = build.kubeadm.clone() else {
            return Ok(());
        };
        match self.session_spec(build).run(read_version).await {
            Ok(version) if fits(&version, kubernetes) => Ok(()),
            Ok(version) => Err(DiffError::WrongVersion {
                path,
                actual: version.to_string(),
                expected: kubernetes.to_string(),
            }),
            Err(DiffError::Prepare { output, .. }) => Err(DiffError::NotKubeadm {
                path,
                reason: output.lines().next().unwrap_or_default().to_owned(),
            }),
            Err(error) => Err(error),
        }
    }

    fn session_spec<'a>(&'a self, build: &'a KubeadmBuild) -> SessionSpec<'a> {
        SessionSpec {
            engine: self.engine,
            stop: self.stop,
            build,
            own_config: self.own_config,
        }
    }

    async fn provide_results(&self, build: &KubeadmBuild) -> Result<BuildResults, DiffError> {
        let spec = self.session_spec(build);
        let inputs = suite::parse(INPUTS)?;
        let path = self.results_path(build).await?;

        let mut results = if let Ok(stored) = store::load(&path) {
            stored
        } else {
            let results = run_built_in_scenarios(&spec, &inputs).await?;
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
            results
                .observations
                .extend(run_in_container(&spec, &scenarios).await?);
            let dry_runs = scenarios.iter().filter(|scenario| scenario.is_dry_run());
            results.own_dry_runs = dry_runs.map(Scenario::name).collect();
        }
        Ok(results)
    }

    /// Results only count for the same scenarios, and for the same kind of machine, which preflight checks describe.
    async fn results_path(&self, build: &KubeadmBuild) -> Result<PathBuf, DiffError> {
        let engine = self.engine.info().await?;
        let mut parts = vec![
            OBSERVER_VERSION,
            &build.id,
            &engine.host.kernel,
            &engine.cgroup_version,
            INPUTS,
        ];
        parts.extend(SUITE_FILES);
        parts.extend(SCRIPTS.map(|(_, script)| script));
        Ok(self
            .directory
            .join(format!("kubeadm-{:.16}.json.gz", cache_key(&parts))))
    }
}

/// A build of the next minor version fits while that has no release, and so no node image.
fn fits(kubeadm: &Version, kubernetes: &Version) -> bool {
    let is_next_unreleased =
        kubeadm.minor == kubernetes.minor + 1 && kubeadm.patch == 0 && !kubeadm.pre.is_empty();
    kubeadm.major == kubernetes.major && (kubeadm.minor == kubernetes.minor || is_next_unreleased)
}

async fn run_built_in_scenarios(
    spec: &SessionSpec<'_>,
    inputs: &Inputs,
) -> Result<BuildResults, DiffError> {
    let commands = spec.run(read_commands).await?;
    let expander = Expander {
        inputs,
        commands: &commands,
    };
    let mut files = Vec::new();
    for yaml in SUITE_FILES {
        files.push(expander.expand_file(yaml)?);
    }

    let mut observations: Observations = commands
        .iter()
        .map(|(command, help)| observe_help(command, help))
        .collect();
    for result in join_all(
        files
            .iter()
            .map(|scenarios| run_in_container(spec, scenarios)),
    )
    .await
    {
        observations.extend(result?);
    }
    let scenarios: Vec<&Scenario> = files.iter().flatten().collect();
    Ok(BuildResults {
        observations,
        untried: expander.list_untried(&scenarios),
        own_dry_runs: Vec::new(),
    })
}

async fn read_commands(session: &mut Session) -> Result<Commands, DiffError> {
    let mut commands = Commands::new();
    let mut pending = vec![String::new()];
    while let Some(command) = pending.pop() {
        let help = CommandHelp::parse(
            &session
                .output_of(&format!("kubeadm {command} --help"))
                .await?,
        );
        let subcommands = help.subcommands.iter().filter(|name| *name != "help");
        pending.extend(subcommands.map(|name| format!("{command} {name}").trim_start().to_owned()));
        commands.insert(command, help);
    }
    Ok(commands)
}

fn observe_help(command: &str, help: &CommandHelp) -> (String, Observation) {
    let observation = Observation {
        scenario_size: command.len(),
        outcome: Outcome::Exited(0),
        documents: vec![(Subject::Help, help.to_fields())],
        ..Observation::default()
    };
    (format!("kubeadm {command} --help"), observation)
}

async fn run_in_container(
    spec: &SessionSpec<'_>,
    scenarios: &[Scenario],
) -> Result<Observations, DiffError> {
    spec.run(async |session| run_scenarios(session, scenarios).await)
        .await
}

async fn run_scenarios(
    session: &mut Session,
    scenarios: &[Scenario],
) -> Result<Observations, DiffError> {
    session.output_of("start_session").await?;
    let mut observer = Observer::new(read_version(session).await?);

    let mut observations = Observations::new();
    // For each state that could not be reached, the reason.
    let mut missing_states: BTreeMap<&String, String> = BTreeMap::new();
    for scenario in scenarios {
        let observation = if let Some(reason) = missing_states.get(&scenario.state) {
            Observation {
                message: reason.clone(),
                ..Observation::default()
            }
        } else {
            let record = Record::from_archive(&session.request(&scenario.script()).await?)?;
            observer.observe(scenario, &record)
        };

        if let Some(state) = &scenario.saved_as
            && !observation.has_succeeded()
        {
            missing_states.insert(
                state,
                format!(
                    "the node `{state}` could not be made: {}",
                    observation.message
                ),
            );
        }
        observations.insert(scenario.name(), observation);
    }
    Ok(observations)
}

async fn read_version(session: &mut Session) -> Result<Version, DiffError> {
    let output = session
        .output_of("timeout 1m kubeadm version --output=short")
        .await?;
    Version::parse(output.trim().trim_start_matches('v'))
        .map_err(|_| session.error(&format!("`kubeadm version` prints `{}`", output.trim())))
}

/// A scenario without a result may get one in the next call.
fn store_if_complete(path: &Path, results: &BuildResults) -> io::Result<()> {
    if results
        .observations
        .values()
        .any(|observation| observation.outcome == Outcome::Unknown)
    {
        return Ok(());
    }
    store::save(path, results)
}
