//! The flags that say where the work of `run`, `qualify` and `explore` is done: `--jobs`, `--part` and `--on`.

use std::fmt::Write as _;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};

use crate::{JobRequest, Outbox, PodTemplate, PodsError, RunIdentity};
use joinder_checks::plan::{Plan, Step};
use joinder_cluster::{DEFAULT_CLUSTER_NAME, Topology};
use joinder_containers::engine::label::Labels;
use joinder_containers::engine::{EngineInfo, Network};
use joinder_containers::image::lookup::published::LIST_VARIABLE;
use joinder_frontend::arg_parsers::parse_duration;
use joinder_frontend::{Failure, UsageError, doctor};
use joinder_model::workflow::DurationSpec;
use joinder_run::planner::{ClusterFlags, PlanOptions};
use joinder_run::runner::{ClusterOptions, WorkflowFile};
use joinder_run::split::{Durations, MAX_PARTS, Part};
use joinder_steps::step::{Cmd, Location};
use joinder_system::env;

/// Each cluster needs one of the 256 subnets, some two.
const MAX_JOBS: usize = 64;
const DEFAULT_POD_TIMEOUT: Duration = Duration::from_mins(1);

#[derive(Clone, Debug, Default, Args)]
#[command(next_help_heading = "Many clusters at once")]
pub struct PlacementArgs {
    /// Run N clusters at the same time on each machine; auto chooses by CPUs, memory and inotify instances [default: 1]
    #[arg(long, short, value_name = "N|auto", value_parser = parse_jobs)]
    pub jobs: Option<JobCount>,
    /// Run only this shard of the work, such as 2/6; all shards take about the same time
    #[arg(long, value_name = "PART/PARTS", conflicts_with = "on")]
    pub part: Option<Part>,
    /// Balance the shards by the times in this results file, which all shards must use [default: those that joinder has recorded]
    #[arg(long, value_name = "FILE")]
    pub durations: Vec<PathBuf>,
    /// Run as an Indexed Job in the current context and namespace of kubectl
    #[arg(long, value_name = "PLACE", requires = "parts")]
    pub on: Option<Place>,
    /// Number of pods, each of which runs one shard
    #[arg(long, value_name = "N", requires = "on", value_parser = parse_part_count)]
    parts: Option<usize>,
    /// An image that has this joinder, for the pods [default: send this binary to a stock image]
    #[arg(long, value_name = "IMAGE", requires = "on", value_parser = NonEmptyStringValueParser::new())]
    pod_image: Option<String>,
    /// A pod, or a Job as --dry-run prints it, to use in place of joinder's own
    #[arg(long, value_name = "FILE", requires = "on")]
    pod_template: Option<PathBuf>,
    /// Give up if no pod is scheduled for this long [default: 1m]
    #[arg(long, value_name = "TIME", requires = "on", value_parser = parse_duration)]
    pod_timeout: Option<DurationSpec>,
    /// Also give the pods this file or directory, such as one that a script reads; can be repeated
    #[arg(long, value_name = "PATH", requires = "on")]
    send: Vec<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Place {
    /// The cluster of kubectl
    Kubernetes,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobCount {
    Auto,
    Exactly(NonZeroUsize),
}

fn parse_jobs(text: &str) -> anyhow::Result<JobCount> {
    if text == "auto" {
        return Ok(JobCount::Auto);
    }
    match text.parse::<NonZeroUsize>() {
        Ok(count) if count.get() <= MAX_JOBS => Ok(JobCount::Exactly(count)),
        _ => bail!("write a number from 1 to {MAX_JOBS}, or auto"),
    }
}

fn parse_part_count(text: &str) -> anyhow::Result<usize> {
    match text.parse() {
        Ok(count @ 1..=MAX_PARTS) => Ok(count),
        _ => bail!("write a number from 1 to {MAX_PARTS}"),
    }
}

/// The role of this process.
pub enum Placement {
    /// It does all of the work.
    Here,
    /// It does the part of the work that `--part` names.
    PartHere(Part),
    /// It lets the pods of a Job do the work.
    StartsPods,
    /// It is one of those pods, and was started with the same command line.
    InsidePod(Outbox),
}

impl Placement {
    /// Returns the part of the work that this process runs, or `None` if it is responsible for all of it.
    pub fn part(&self) -> Option<Part> {
        match self {
            Self::Here | Self::StartsPods => None,
            Self::PartHere(part) => Some(*part),
            Self::InsidePod(outbox) => Some(outbox.assignment.part),
        }
    }

    /// Returns the outbox through which this process delivers its results if it runs in a pod, and otherwise `None`.
    pub fn outbox_if_in_pod(&self) -> Option<&Outbox> {
        match self {
            Self::InsidePod(outbox) => Some(outbox),
            Self::Here | Self::PartHere(_) | Self::StartsPods => None,
        }
    }

    /// Returns the name for the clusters of one of the `--jobs`, whose index counts from 0. In a pod, the name also
    /// has the number of the pod's part, because several pods may share a container engine.
    ///
    /// Returns `None` if the clusters can keep `base_name`, as those of the first job outside a pod do.
    pub fn cluster_name(&self, base_name: &str, job_index: usize) -> Option<String> {
        let pod_number = self
            .outbox_if_in_pod()
            .map(|outbox| outbox.assignment.part.number());
        name_with_suffixes(base_name, pod_number, job_index)
    }

    /// Sets a cluster name in `options` that no other job or pod uses, by adding their numbers to `base_name`. For the
    /// first job outside a pod, `options` are left unchanged.
    pub fn set_cluster_name(
        &self,
        options: &mut PlanOptions,
        base_name: Option<&str>,
        job_index: usize,
    ) {
        let base_name = base_name.unwrap_or(DEFAULT_CLUSTER_NAME);
        if let Some(name) = self.cluster_name(base_name, job_index) {
            options.cluster_name = Some(name);
        }
    }
}

/// Changes `options` so that clusters that are planned with them do not get the subnets of `plans`.
pub fn avoid_subnets_of<'a>(plans: impl IntoIterator<Item = &'a Plan>, options: &mut PlanOptions) {
    // The planner avoids the subnets of `options.networks`, so each plan is added as if its network existed.
    let planned_networks = plans.into_iter().filter_map(planned_network);
    options.networks.extend(planned_networks);
}

/// The network that the plan's cluster will have; `None` if its subnet is only chosen when the cluster is created.
fn planned_network(plan: &Plan) -> Option<Network> {
    let subnet = plan.topology.subnet?;
    Some(Network {
        id: String::new(),
        name: plan.topology.name.clone(),
        labels: Labels::new(),
        subnet: Some(subnet.ipv4_range().to_string()),
    })
}

/// Appends the numbers of a pod and of one of its `--jobs` to a cluster's name: pod 2 and the job with index 2 give
/// `joinder-p2-j3`. The first job gets no number. Returns `None` if there is nothing to append.
fn name_with_suffixes(
    base_name: &str,
    pod_number: Option<usize>,
    job_index: usize,
) -> Option<String> {
    let mut suffix = String::new();
    if let Some(number) = pod_number {
        let _ = write!(suffix, "-p{number}");
    }
    if job_index > 0 {
        let job_number = job_index + 1;
        let _ = write!(suffix, "-j{job_number}");
    }

    if suffix.is_empty() {
        None
    } else {
        Some(format!("{base_name}{suffix}"))
    }
}

impl PlacementArgs {
    /// Checks that the flags fit together, and decides where this process does its work: here, by starting pods, or
    /// as one of those pods.
    pub fn resolve(&self) -> Result<Placement, Failure> {
        self.check_flags_fit_together()?;
        if !self.uses_pods() {
            return match self.part {
                Some(part) => Ok(Placement::PartHere(part)),
                None => Ok(Placement::Here),
            };
        }

        // A pod is started with the user's command line, so the flags do not tell the two apart. Only a pod has an
        // outbox, through which it sends its results.
        match Outbox::of_this_process()? {
            Some(outbox) => Ok(Placement::InsidePod(outbox)),
            None => Ok(Placement::StartsPods),
        }
    }

    /// Whether the work is done in the pods of a Kubernetes Job (`--on`).
    pub fn uses_pods(&self) -> bool {
        self.on.is_some()
    }

    fn check_flags_fit_together(&self) -> Result<(), UsageError> {
        let is_divided_into_parts = self.part.is_some() || self.uses_pods();
        let has_durations = !self.durations.is_empty();
        if has_durations && !is_divided_into_parts {
            let message = "--durations only has an effect with --part or --on";
            return Err(UsageError(message.to_owned()));
        }
        if self.uses_pods() && self.jobs == Some(JobCount::Auto) {
            let message = "in a pod, --jobs auto would count the whole machine; write a number that fits the pod";
            return Err(UsageError(message.to_owned()));
        }
        Ok(())
    }

    /// With `--jobs` or `--on`, input files are read once for each cluster. This fails if one of `files`, or a file
    /// of `--durations`, can only be read once, such as standard input (`-`) or a pipe.
    pub fn check_files_can_be_read_again<'a>(
        &'a self,
        files: impl IntoIterator<Item = &'a PathBuf>,
    ) -> Result<(), UsageError> {
        let reads_files_repeatedly = self.asks_for_jobs() || self.uses_pods();
        if !reads_files_repeatedly {
            return Ok(());
        }

        for path in files.into_iter().chain(&self.durations) {
            if is_stream(path) {
                return Err(UsageError(format!(
                    "{} can be read only once, but --jobs and --on read it for each cluster; save it as a file",
                    path.display()
                )));
            }
        }
        Ok(())
    }

    /// Returns the longest name that a cluster will get in any pod, which is that of the last job in the last part.
    /// With it, names can be checked before a pod is started. Returns `None` if no cluster needs a suffix.
    pub fn longest_name_in_pods(&self, base: Option<&str>) -> Option<String> {
        let last_job = match self.jobs {
            Some(JobCount::Exactly(count)) => count.get() - 1,
            Some(JobCount::Auto) | None => 0,
        };
        name_with_suffixes(base.unwrap_or(DEFAULT_CLUSTER_NAME), self.parts, last_job)
    }

    /// Fails if this command would write into a path of `--durations` or `--send`. All processes that share the work
    /// must see the same contents there. The command writes to the folder `artifacts` and to the file of results
    /// `ledger`.
    pub fn check_inputs_are_not_overwritten(
        &self,
        artifacts: &Path,
        ledger: Option<&Path>,
    ) -> Result<(), UsageError> {
        let mut outputs = vec![resolve_path(artifacts)];
        outputs.extend(ledger.map(resolve_path));

        if let Some(path) = find_input_containing_output(&self.durations, &outputs) {
            return Err(UsageError(format!(
                "--durations {}: this command appends to that file, so its shards would be divided differently; name a copy",
                path.display()
            )));
        }
        if let Some(path) = find_input_containing_output(&self.send, &outputs) {
            return Err(UsageError(format!(
                "--send {}: the artifacts of this command go into that directory; name the files that the pods need",
                path.display()
            )));
        }
        Ok(())
    }

    /// If the work is done in pods, refuses an image that is named without a digest. Stored results are reused by the
    /// image's name, and this process cannot see which image a tag stands for in the pods.
    pub fn check_image_is_pinned(&self, image: Option<&str>) -> Result<(), UsageError> {
        if self.uses_pods()
            && let Some(name) = image
            && !name.contains("@sha256:")
        {
            return Err(UsageError(format!(
                "with --on, name the image by its digest, so that no other build is taken for it: {name}@sha256:…"
            )));
        }
        Ok(())
    }

    pub fn load_durations(&self) -> Result<Durations, Failure> {
        Ok(Durations::load(&self.durations)?)
    }

    pub fn load_durations_of_qualification(&self) -> Result<Durations, Failure> {
        Ok(Durations::load_for_qualification(&self.durations)?)
    }

    /// Whether more than one cluster may run at a time.
    pub fn asks_for_jobs(&self) -> bool {
        match self.jobs {
            None => false,
            Some(JobCount::Exactly(count)) => count.get() > 1,
            Some(JobCount::Auto) => true,
        }
    }

    /// Returns how many clusters run at the same time on this machine. With `--jobs auto`, that is estimated from the
    /// machine's resources and the sizes of `clusters`.
    pub fn job_count<'a>(
        &self,
        engine: &EngineInfo,
        clusters: impl IntoIterator<Item = &'a Topology>,
    ) -> usize {
        match self.jobs {
            None => 1,
            Some(JobCount::Exactly(count)) => count.get(),
            Some(JobCount::Auto) => doctor::count_fitting_clusters(engine, clusters).min(MAX_JOBS),
        }
    }

    /// Describes the Kubernetes Job whose pods run this process's command line. The pods get copies of the files
    /// `inputs`, and of those of `--send` and `--durations`.
    ///
    /// `work_item_count` is the number of pieces of work, such as cases. The Job gets no more pods than that.
    pub fn job_request(
        &self,
        mut inputs: Vec<PathBuf>,
        work_item_count: usize,
        identity: RunIdentity,
        warn: fn(String),
    ) -> Result<JobRequest, Failure> {
        self.check_sent_paths_exist()?;
        inputs.extend_from_slice(&self.send);
        inputs.extend_from_slice(&self.durations);
        let image_list = env::var(LIST_VARIABLE).map(PathBuf::from);
        inputs.extend(image_list.clone());

        let requested_pods = self.parts.unwrap_or(1);
        let max_pods = work_item_count.max(1);
        // The command gives up if no pod gets a machine for this long.
        let scheduling_limit = match self.pod_timeout {
            Some(limit) => limit.duration(),
            None => DEFAULT_POD_TIMEOUT,
        };

        let template = PodTemplate::load(self.pod_template.as_deref(), self.pod_image.as_deref())
            .map_err(PodsError::from)?;
        for warning in &template.warnings {
            warn(format!("--pod-template: {warning}"));
        }

        Ok(JobRequest {
            arguments: arguments_for_pods()?,
            current_dir: std::env::current_dir().context("cannot find the current directory")?,
            inputs,
            image_list,
            part_count: requested_pods.min(max_pods),
            template,
            scheduling_limit,
            identity,
        })
    }

    fn check_sent_paths_exist(&self) -> Result<(), UsageError> {
        for path in &self.send {
            if !path.is_file() && !path.is_dir() {
                return Err(UsageError(format!(
                    "--send {}: there is no such file or directory",
                    path.display()
                )));
            }
        }
        Ok(())
    }
}

/// Whether `path` is standard input (`-`), or something like a pipe that is neither a file nor a folder.
pub fn is_stream(path: &Path) -> bool {
    path == Path::new("-") || (path.exists() && !path.is_file() && !path.is_dir())
}

/// Finds the first of `inputs` that is one of the `outputs`, or a folder above one. The `outputs` must be resolved.
fn find_input_containing_output<'a>(
    inputs: &'a [PathBuf],
    outputs: &[PathBuf],
) -> Option<&'a PathBuf> {
    for input in inputs {
        let resolved_input = resolve_path(input);
        if outputs
            .iter()
            .any(|output| output.starts_with(&resolved_input))
        {
            return Some(input);
        }
    }
    None
}

/// Makes a path absolute. If it exists, its links are resolved too.
fn resolve_path(path: &Path) -> PathBuf {
    match path.canonicalize() {
        Ok(resolved) => resolved,
        Err(_) => std::path::absolute(path).unwrap_or_default(),
    }
}

/// Returns this process's command line without the program's name and without `--dry-run`. That flag is dropped because
/// a Job's name depends on its arguments, and a dry run must print the name that the real Job will have.
fn arguments_for_pods() -> Result<Vec<String>, UsageError> {
    let mut arguments = Vec::new();
    for word in std::env::args_os().skip(1) {
        let argument = word.into_string().map_err(|word| {
            UsageError(format!(
                "{} is not UTF-8, so it cannot go to a pod",
                word.display()
            ))
        })?;
        if argument != "--dry-run" {
            arguments.push(argument);
        }
    }

    // A pod does not get this process's environment.
    let has_flag = arguments
        .iter()
        .any(|word| word == "--offline" || word == "--online");
    if ClusterFlags::from_env().offline.is_some() && !has_flag {
        let end_of_flags = arguments.iter().position(|argument| argument == "--");
        arguments.insert(
            end_of_flags.unwrap_or(arguments.len()),
            "--offline".to_owned(),
        );
    }
    Ok(arguments)
}

/// Lists the local files that a pod needs to run these workflows: replaced programs, configuration files, the
/// workflows with their imports, and the files that their tasks name.
///
/// Paths that do not exist are left out. They may name an example that is built into joinder, or a file that an
/// earlier task creates.
pub fn files_needed_by(
    workflows: &[WorkflowFile],
    cluster: &ClusterOptions,
    options: &PlanOptions,
) -> Result<Vec<PathBuf>, PodsError> {
    let mut paths: Vec<PathBuf> = cluster.input_files().map(Path::to_owned).collect();
    for workflow in workflows {
        paths.extend_from_slice(&workflow.contents.source_files);
        for plan in &workflow.contents.plans {
            paths.extend(files_named_by_plan(plan, options)?);
        }
    }

    paths.retain(|path| path.exists());
    Ok(paths)
}

/// Lists the configuration file of a plan, and the local files that its `cmd` and `copy` steps name, so that they can
/// be sent to pods. Fails if a `copy` step uses a path that a pod would not find.
fn files_named_by_plan(plan: &Plan, options: &PlanOptions) -> Result<Vec<PathBuf>, PodsError> {
    let mut paths = Vec::new();
    if let Some(config) = &plan.config {
        paths.push(config.file.clone());
    }
    for task in plan.all_tasks() {
        if let Some(cmd) = &task.local_command() {
            paths.extend(files_named_by_command(cmd));
        }
        if let Step::Copy(copy) = &task.step
            && let Location::Local(source) = &copy.from
        {
            check_pod_can_find(source, options)?;
            paths.push(source.clone());
        }
    }
    Ok(paths)
}

/// Returns those words of a `cmd` task, its program included, that are relative paths of existing files.
fn files_named_by_command(cmd: &Cmd) -> Vec<PathBuf> {
    let folder = cmd.dir.clone().unwrap_or_default();
    std::iter::once(&cmd.program)
        .chain(&cmd.args)
        .map(|word| folder.join(word))
        .filter(|path| path.is_relative() && path.is_file())
        .collect()
}

/// Refuses a file of this machine that a workflow names by its absolute path, because that path will not exist in a
/// pod.
fn check_pod_can_find(source: &Path, options: &PlanOptions) -> Result<(), PodsError> {
    // A path on the command line is fine: it is rewritten to point to the pod's copy of the file.
    let is_from_command_line = options
        .vars
        .iter()
        .any(|(_name, value)| Path::new(value) == source);
    if source.is_absolute() && source.exists() && !is_from_command_line {
        return Err(PodsError::AbsolutePath(source.to_owned()));
    }
    Ok(())
}
