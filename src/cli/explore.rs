//! `joinder explore`: its flags, and the order of its work.

use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use serde_json::json;
use sha2::{Digest, Sha256};

use super::arg_parsers::{parse_duration, parse_path, parse_patience};
use super::args::{ClusterArgs, SelectArgs, VarArgs};
use super::frontend::CliFrontend;
use super::planned_addresses::{find_networks_in_the_way, print_config_changes};
use super::select_cases::load_selected_cases;
use super::stdout::Printout;
use super::{CommandResult, Exit, Failure, OutputFormat, Signals, UsageError, stderr};
use crate::explore::{
    ListedPoint, LocalRunner, OtherVersion, Search, SearchFolder, SearchOptions, SearchResult,
    Subject,
};
use crate::image::ImageProvider;
use crate::image::version::VersionRequest;
use crate::plan::{Plan, PlanOptions};
use crate::runner::{
    ARTIFACTS_ROOT, ConnectedEngine, LoadError, NodeOptions, base_plan_options,
    check_replaced_programs, describe_node_image,
};
use crate::step::kubernetes_minor;
use crate::sys::wait::set_patience_factor;
use crate::workflow::{CaseFilter, DurationSpec};

const AFTER_HELP: &str = "\
Runs kubeadm without faults, then disturbs each of its calls and phases in turn, and compares the results. What goes wrong three times is written as a \
workflow. If you call it again, it continues where it stopped. docs/guides/explore.md explains the result.

Exit codes: 0 nothing new, 100 a new finding, 102 trials are left untried or undecided.

Examples:
  joinder explore join
  joinder explore reset v1.37.3 --against v1.36.3
  joinder explore join --kubeadm ./kubeadm --deep --budget 1h
  joinder explore my.yaml --task 'second join' --list";

/// Each has an example `explore/COMMAND` with a task of the same name.
const COMMANDS: [&str; 3] = ["join", "reset", "upgrade"];
/// A deep search of `join` also explores this example.
const PARALLEL_JOIN: &str = "explore/parallel-join";
const VERSION_VAR: &str = "kubernetes";
/// In `explore/upgrade`.
const OLD_VERSION_VAR: &str = "from";

#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct ExploreArgs {
    /// join, reset or upgrade; or with --task a workflow
    #[arg(value_name = "COMMAND|FILE")]
    target: String,
    /// The version of kubeadm, as in v1.37.3; an upgrade goes to it. A workflow gets it as the variable `kubernetes` [default: v1.36, for
    /// upgrade v1.37]
    #[arg(value_name = "VERSION", value_parser = parse_version)]
    kubernetes: Option<String>,
    /// The task of the workflow that is explored; the tasks before it set up the cluster
    #[arg(long, value_name = "NAME")]
    task: Option<String>,
    /// Also try short outages, a killed leader, power failures, calls that only follow a fault, and two joins at once
    #[arg(long)]
    deep: bool,
    /// Start no more trials after this time
    #[arg(long, value_name = "TIME", default_value = "2h", value_parser = parse_duration)]
    budget: DurationSpec,
    /// Count only findings that this version does not have
    #[arg(long, value_name = "VERSION", value_parser = parse_version)]
    against: Option<String>,
    /// Explore this kubeadm
    #[arg(long, value_name = "PATH", value_parser = parse_path)]
    kubeadm: Option<PathBuf>,
    /// Explore this node image; for an upgrade, the one that it goes to [default: by version]
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    image: Option<String>,
    #[command(flatten)]
    cluster: ClusterArgs,
    #[command(flatten)]
    vars: VarArgs,
    /// The case of a workflow with a matrix, as in 'order=parallel,n=3'
    #[arg(long, value_name = "NAME=VALUE,…")]
    case: Option<CaseFilter>,
    /// Name of the cluster [default: the workflow's]
    #[arg(long, short)]
    name: Option<String>,
    /// On a slow machine, multiply all time limits by N, also those of kubeadm and etcd
    #[arg(long, value_name = "N", value_parser = parse_patience)]
    patience: Option<u32>,
    /// Folder for the page, the findings and the runs [default: ./_artifacts/explore-TASK-ID, the same for the same search]
    #[arg(long, value_name = "DIR", value_parser = parse_path)]
    artifacts: Option<PathBuf>,
    /// Only run the task without faults, which takes minutes, and print its calls and phases and the expected time
    #[arg(long, conflicts_with_all = ["against", "budget"])]
    list: bool,
    /// Output format of the list [default: a table on a terminal, else names]
    #[arg(long, short, requires = "list")]
    output: Option<OutputFormat>,
}

fn parse_version(text: &str) -> anyhow::Result<String> {
    if kubernetes_minor(text).is_none() || VersionRequest::parse(text).is_err() {
        anyhow::bail!("write it as in v1.37.3, or v1.37 for any patch version");
    }
    Ok(format!("v{}", text.trim_start_matches('v')))
}

pub(super) async fn explore(args: &ExploreArgs) -> CommandResult {
    set_patience_factor(args.patience);
    args.check_versions()?;
    let tested = args.load(args.kubernetes.as_deref()).await?;
    let against = match &args.against {
        Some(version) => Some((version.clone(), args.load(Some(version)).await?)),
        None => None,
    };
    let nodes = args.node_options(&tested)?;
    print_config_changes(&[&tested.plan]);

    let signals = Signals::listen();
    let engine = signals.apply_to_result(signals.connect_engine().await)?;
    let fingerprint = signals
        .apply_to_result(fingerprint(&tested.subjects[0], &nodes, &engine, &signals).await)?;
    let folder = SearchFolder::open(&args.folder(&fingerprint), &fingerprint)?;

    let runner_with = |nodes| LocalRunner {
        engine: &engine,
        frontend: &CliFrontend,
        nodes,
        ledger: folder.path().join("rounds.jsonl"),
        stop: &signals.stop,
        exit_code: |conclusion| Exit::from(conclusion).code(),
    };
    let runner = runner_with(nodes);
    let release_runner = runner_with(NodeOptions::default());
    let options = SearchOptions {
        subjects: &tested.subjects,
        is_deep: args.deep,
        is_own_build: args.has_own_build(),
        budget: args.budget.0,
        runner: &runner,
        other_version: against.as_ref().map(|(version, loaded)| OtherVersion {
            version: version.clone(),
            subjects: &loaded.subjects,
            runner: &release_runner,
        }),
        stop: &signals.stop,
        show: &stderr::print,
    };

    let mut search = Search::new(&options, folder);
    let exit = if args.list {
        let points = signals.apply_to_result(search.list().await)?;
        print_points(&points, args.output)?
    } else {
        report(&signals.apply_to_result(search.run().await)?)
    };
    Ok(signals.apply_to_exit(exit))
}

/// What is explored with one version.
struct Loaded {
    plan: Plan,
    subjects: Vec<Subject>,
}

impl ExploreArgs {
    fn task_name(&self) -> &str {
        self.task.as_ref().unwrap_or(&self.target)
    }

    fn check_versions(&self) -> Result<(), UsageError> {
        let sets_variable = self.vars.vars.iter().any(|(name, _)| name == VERSION_VAR);
        if self.kubernetes.is_some() && sets_variable {
            return Err(UsageError(format!(
                "VERSION and --var {VERSION_VAR} both set the version; remove one"
            )));
        }
        if self.against.is_some() && self.against == self.kubernetes && !self.has_own_build() {
            let message = "--against names the explored version; name another one, or your own build with --kubeadm or --image";
            return Err(UsageError(message.to_owned()));
        }
        Ok(())
    }

    fn has_own_build(&self) -> bool {
        self.kubeadm.is_some() || self.image.is_some()
    }

    fn workflow(&self) -> Result<PathBuf, UsageError> {
        match (&self.task, COMMANDS.contains(&self.target.as_str())) {
            (None, true) => Ok(format!("explore/{}", self.target).into()),
            (Some(_), false) => Ok(self.target.clone().into()),
            (Some(_), true) => Err(UsageError(format!(
                "--task is for a workflow; remove it, or write a file of this name as ./{}",
                self.target
            ))),
            (None, false) => Err(UsageError(format!(
                "{:?} is not join, reset or upgrade; if it is a workflow, name one of its tasks with --task",
                self.target
            ))),
        }
    }

    async fn load(&self, version: Option<&str>) -> Result<Loaded, Failure> {
        let workflow = self.workflow()?;
        let mut options = self.plan_options(version)?;
        let mut plan = self.load_plan(&workflow, &options)?;
        if let Some(networks) = find_networks_in_the_way(&[&plan]).await {
            options.networks = networks;
            plan = self.load_plan(&workflow, &options)?;
        }

        let mut subjects = vec![Subject::new(&plan, self.task_name())?];
        if self.deep && self.target == "join" {
            let variant = self.load_plan(Path::new(PARALLEL_JOIN), &options)?;
            subjects.push(Subject::new(&variant, self.task_name())?);
        }
        Ok(Loaded { plan, subjects })
    }

    fn plan_options(&self, version: Option<&str>) -> Result<PlanOptions, Failure> {
        let mut vars = self.vars.vars.clone();
        if let Some(version) = version {
            vars.retain(|(name, _)| name != VERSION_VAR);
            vars.push((VERSION_VAR.to_owned(), version.to_owned()));

            let needs_old_version =
                self.target == "upgrade" && !vars.iter().any(|(name, _)| name == OLD_VERSION_VAR);
            if needs_old_version && let Some(minor) = kubernetes_minor(version) {
                vars.push((
                    OLD_VERSION_VAR.to_owned(),
                    format!("v1.{}", minor.saturating_sub(1)),
                ));
            }
        }

        Ok(PlanOptions {
            cluster_name: self.name.clone(),
            cluster: self.cluster.load()?,
            cases: self.case.iter().cloned().collect(),
            ..base_plan_options(&vars)
        })
    }

    fn load_plan(&self, workflow: &Path, options: &PlanOptions) -> Result<Plan, Failure> {
        let selection = SelectArgs {
            cases: options.cases.clone(),
            partition: None,
        };
        let plans = load_selected_cases(&[workflow.to_owned()], options, &selection).map_err(|error| {
            let sets_version = self.kubernetes.is_some() || self.against.is_some();
            match error.downcast_ref() {
                Some(LoadError::UnknownVariable { name, .. }) if name == VERSION_VAR && sets_version => {
                    UsageError(format!(
                        "{} has no variable `{VERSION_VAR}` that VERSION or --against could set; add it to `vars`, and use it in `cluster.kubernetes`",
                        self.target
                    ))
                    .into()
                }
                _ => error,
            }
        })?;
        match <[Plan; 1]>::try_from(plans) {
            Ok([plan]) => Ok(plan),
            Err(plans) => Err(UsageError(format!(
                "{0} has {1} cases; select one with --case, as `joinder run {0} --list` shows them",
                self.target,
                plans.len()
            ))
            .into()),
        }
    }

    fn node_options(&self, tested: &Loaded) -> Result<NodeOptions, Failure> {
        let mut nodes = NodeOptions {
            kubeadm: self.kubeadm.clone(),
            ..NodeOptions::default()
        };
        if !tested.subjects[0].is_upgrade() {
            nodes.image.clone_from(&self.image);
        } else if self.kubeadm.is_some() {
            let message = "an upgrade runs the kubeadm of the new node image, not that of --kubeadm; build an image with it, and name that with --image";
            return Err(UsageError(message.to_owned()).into());
        } else {
            nodes.upgrade_image.clone_from(&self.image);
        }

        check_replaced_programs(&tested.plan, &nodes)?;
        Ok(nodes)
    }

    fn folder(&self, fingerprint: &str) -> PathBuf {
        self.artifacts.clone().unwrap_or_else(|| {
            let task = self
                .task_name()
                .replace(|c: char| !c.is_ascii_alphanumeric(), "-");
            Path::new(ARTIFACTS_ROOT).join(format!("explore-{task:.40}-{fingerprint:.8}"))
        })
    }
}

/// Changes with everything that the results depend on, also if the user's kubeadm or image was built again under the same name.
async fn fingerprint(
    subject: &Subject,
    nodes: &NodeOptions,
    engine: &ConnectedEngine,
    signals: &Signals,
) -> anyhow::Result<String> {
    let mut hasher = Sha256::new_with_prefix(subject.fingerprint());
    if let Some(path) = &nodes.kubeadm {
        let program = tokio::fs::read(path).await;
        hasher.update(program.with_context(|| format!("cannot read {}", path.display()))?);
    }
    if let Some(name) = nodes.image.as_ref().or(nodes.upgrade_image.as_ref()) {
        let provider = ImageProvider::new(engine.runtime.as_ref(), &signals.stop, &stderr::print)?;
        let image = provider.named_image(name).await?;
        hasher.update(json!(describe_node_image(&image, name, &provider).await?).to_string());
    }
    Ok(format!("{:x}", hasher.finalize()))
}

fn print_points(points: &[ListedPoint], format: Option<OutputFormat>) -> CommandResult {
    let rows = points
        .iter()
        .map(|listed| {
            [
                listed.point.clone(),
                listed.subject.clone(),
                listed.faults.join(", "),
            ]
        })
        .collect();
    Printout::table(["POINT", "WORKFLOW", "FAULTS"], rows, json!(points))
        .print(format.unwrap_or_else(OutputFormat::default_for_stdout))
}

fn report(result: &SearchResult) -> Exit {
    stderr::print(&format!("\n{}", result.summary));
    if result.new_findings > 0 {
        Exit::Failed
    } else if result.open > 0 || result.passed + result.workflows.len() == 0 {
        Exit::Inconclusive
    } else {
        Exit::Passed
    }
}
