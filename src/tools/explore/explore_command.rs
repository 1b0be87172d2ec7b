//! `joinder explore`: its flags, and the order of its work.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::anyhow;
use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use serde_json::json;
use sha2::{Digest, Sha256};

use crate::{
    CaseRunner, ConfirmationOrder, ExploreError, ListedPoint, Method, NoExecutor, OtherVersion,
    ResolvedImages, Search, SearchFolder, SearchOptions, SearchResult, Subject,
};
use joinder_checks::judge::Conclusion;
use joinder_checks::plan::Plan;
use joinder_containers::image::{ImageProvider, default_versions};
use joinder_frontend::arg_parsers::{parse_duration, parse_version};
use joinder_frontend::args::{SelectArgs, VarArgs};
use joinder_frontend::dry_run::describe_plan;
use joinder_frontend::planned_addresses::{all_networks_if_subnet_is_taken, print_config_changes};
use joinder_frontend::select_cases::load_selected_cases;
use joinder_frontend::signals::connect_engine_unless_stopped;
use joinder_frontend::stdout::Printout;
use joinder_frontend::{
    CliFrontend, CommandResult, Exit, Failure, OutputFormat, Signals, UsageError, stderr, stdout,
};
use joinder_model::event::Substitution;
use joinder_model::workflow::{CaseFilter, DurationSpec};
use joinder_pods::placement::{Placement, PlacementArgs, avoid_subnets_of, files_needed_by};
use joinder_pods::{JobRequest, RunIdentity, collect_into_folder};
use joinder_run::planner::{PlanOptions, VERSION_VAR};
use joinder_run::runner::{
    ARTIFACTS_ROOT, ClusterOptions, ConnectedEngine, Executor, LoadError, LocalExecutor,
    SubstitutionError, check_replaced_programs, describe_node_image, find_example, load_workflows,
    parse_path, refuse_substitutions,
};
use joinder_run::split::{MAX_PARTS, Part};
use joinder_steps::step::kubernetes_minor;
use joinder_system::random;
use joinder_system::wait::set_patience_factor;

const AFTER_HELP: &str = "\
Runs kubeadm without faults, then injects faults at each of its calls and phases, and compares the results. A failure that is reproduced three times is written as a \
workflow. Run the same command again to resume. docs/guides/explore.md explains the result.

Exit codes: 0 only known bugs, 100 a new finding, 102 trials are left untried or undecided, or both versions have an unknown bug.

Examples:
  joinder explore join
  joinder explore reset v1.37 --against v1.36
  joinder explore join --kubeadm ./kubeadm --deep --budget 1h
  joinder explore my.yaml --task 'second join' --find-points";

const IMAGE_HELP: &str =
    "Explore this node image; for an upgrade, the one that it goes to [default: by version]";

/// Each has an example `explore/COMMAND` with a task of the same name.
const COMMANDS: [&str; 5] = ["init", "join", "reset", "certs", "upgrade"];
/// A deep search of the command also explores the example.
const DEEP_EXAMPLES: [(&str, &str); 2] = [
    ("join", "explore/parallel-join"),
    ("upgrade", "explore/ha-upgrade"),
];
/// For the clusters of further jobs and of pods, unless the user names one.
const CLUSTER_NAME: &str = "explore";
/// In `explore/upgrade`.
const OLD_VERSION_VAR: &str = "from";
/// The name of a search's folder has this much of the task's name and of the fingerprint.
const MAX_TASK_NAME_LENGTH: usize = 40;
const SHORT_FINGERPRINT_LENGTH: usize = 8;

#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
// Each machine would need the journals of the others, and trials have no recorded times.
#[command(mut_arg("part", |arg| arg.hide(true)), mut_arg("durations", |arg| arg.hide(true)))]
#[command(mut_arg("image", |arg| arg.help(IMAGE_HELP).value_parser(NonEmptyStringValueParser::new())))]
pub struct ExploreArgs {
    /// init, join, reset, certs or upgrade; or with --task a workflow
    #[arg(value_name = "COMMAND|FILE")]
    target: String,
    /// The version of kubeadm, as in v1.37.3; an upgrade goes to it. A workflow gets it as the variable `kubernetes` [default: the
    /// workflow's]
    #[arg(id = "kubernetes", value_name = "VERSION", value_parser = parse_version)]
    pub version: Option<String>,
    /// The task of the workflow that is explored; the tasks before it set up the cluster
    #[arg(long, value_name = "NAME")]
    task: Option<String>,
    /// Also try short outages, a killed leader, power failures, calls that only follow a fault, two joins at once, and the upgrade of one of three control-plane nodes
    #[arg(long)]
    deep: bool,
    /// Whether many faults share one run of kubeadm, or each run has a single fault, which is slower
    #[arg(long, value_enum, default_value_t)]
    method: Method,
    /// Whether failures are confirmed first, or only after all trials have run
    #[arg(long, value_name = "WHEN", value_enum, default_value_t)]
    confirm: ConfirmationOrder,
    /// Start no more trials after this time
    #[arg(long, value_name = "TIME", default_value = "2h", value_parser = parse_duration)]
    budget: DurationSpec,
    /// Count as new only findings that this version does not have
    #[arg(long, value_name = "VERSION", value_parser = parse_version)]
    pub against: Option<String>,
    #[command(flatten)]
    cluster: ClusterOptions,
    #[command(flatten)]
    vars: VarArgs,
    /// The case of a workflow with a matrix, as in 'order=parallel,n=3'
    #[arg(long, value_name = "NAME=VALUE,…")]
    case: Option<CaseFilter>,
    /// Name of the cluster [default: the workflow's]
    #[arg(long, short)]
    name: Option<String>,
    /// Directory for the page, the findings and the runs [default: ./_artifacts/explore-TASK-ID, the same for the same search]
    #[arg(long, value_name = "DIR", value_parser = parse_path)]
    artifacts: Option<PathBuf>,
    /// Only run the task without faults, which takes minutes, and print its calls and phases and the expected time
    #[arg(long = "find-points", conflicts_with_all = ["against", "budget", "jobs", "on"])]
    list: bool,
    /// Output format of the list [default: a table on a terminal, else names]
    #[arg(long, short, requires = "list")]
    output: Option<OutputFormat>,
    /// Print the workflow that would be explored, or the Job of --on, without running anything
    #[arg(long, conflicts_with = "list")]
    dry_run: bool,
    #[command(flatten)]
    placement: PlacementArgs,
}

/// Runs `joinder explore`: checks the flags, plans the workflow, and searches for bugs on this machine, or with
/// `--on` in the pods of a Kubernetes Job. With `--find-points`, only prints the points at which kubeadm can be disturbed.
pub async fn explore(args: &ExploreArgs) -> CommandResult {
    set_patience_factor(args.cluster.patience);
    args.vars.refuse_repeated_names()?;
    args.check_versions()?;
    let placement = args.placement.resolve()?;
    args.check_placement_flags()?;

    // This plan only serves to report the workflow's mistakes and to see what is explored. The plans that run are made
    // later, one for each cluster.
    let earlier_jobs = [];
    let preview = args.load_job(&Placement::Here, &earlier_jobs).await?;
    let cluster = args.cluster_options(&preview.explored)?;
    if args.version.is_some() && cluster.image.is_some() && cluster.config.is_none() {
        let message =
            "VERSION would change nothing, because --image has its own; leave one of them out";
        return Err(UsageError(message.to_owned()).into());
    }
    stderr::warn_each(&preview.explored.main_task().describe_omitted_checks());
    refuse_substitutions(&preview.explored.plan, &cluster, None)?;
    refuse_missing_files(&preview.explored.plan)?;
    if matches!(placement, Placement::StartsPods) {
        return explore_on_pods(args, preview, &cluster).await;
    }
    if args.dry_run {
        return stdout::print_text(&describe_search(args, &preview.explored.plan, &cluster));
    }
    print_config_changes(&[&preview.explored.plan]);
    explore_here(args, &preview, cluster, placement).await
}

/// A search without some of the user's settings could only end inconclusive, and takes too long for that.
fn refuse_missing_files(plan: &Plan) -> Result<(), SubstitutionError> {
    let files = plan.config.iter().flat_map(|report| &report.missing_files);
    SubstitutionError::check(files.cloned().map(Substitution::MissingFile).collect())
}

/// The text of `--dry-run`: the explored workflow, and what `--deep` and `--against` add to the search.
fn describe_search(args: &ExploreArgs, plan: &Plan, cluster: &ClusterOptions) -> String {
    let mut text = describe_plan(plan, cluster);
    let _ = writeln!(
        text,
        "injects faults into the task {:?}, for at most {}",
        args.task_name(),
        args.budget
    );
    if args.upgrades_with_own_kubeadm() && !has_variable(&args.vars.vars, OLD_VERSION_VAR) {
        text.push_str("--kubeadm: the upgrade stays within one version; to start from an older one, use --image\n");
    }
    if args.deep {
        text.push_str("--deep: also tries short outages, a killed leader, power failures, and calls that only follow a fault\n");
    }
    if let Some(example) = args.deep_example() {
        let _ = writeln!(text, "--deep: also explores the example {example}");
    }
    if let Some(version) = &args.against {
        let _ = writeln!(
            text,
            "--against: repeats each finding that is not a known bug with {version}"
        );
    }
    text
}

/// Runs the search with the container engine of this machine, with `--jobs` in several clusters at a time.
async fn explore_here(
    args: &ExploreArgs,
    preview: &LoadedJob,
    cluster: ClusterOptions,
    placement: Placement,
) -> CommandResult {
    let signals = Signals::listen();
    let connection = connect_engine_unless_stopped(&signals).await;
    let engine = signals.set_exit_code_on_error(connection)?;
    // This hash of the inputs identifies the search, so that a later call finds its folder and continues it.
    let explored_task = preview.explored.main_task();
    let fingerprint =
        compute_fingerprint(args, explored_task, &cluster, Some(&engine), &signals).await;
    let fingerprint = signals.set_exit_code_on_error(fingerprint)?;

    let job_count = args
        .placement
        .job_count(&engine.info, [&preview.explored.plan.topology]);
    let mut jobs = args.load_jobs(&placement, job_count).await?;
    let part = placement.part().unwrap_or(Part::WHOLE);
    let is_in_pod = placement.outbox_if_in_pod().is_some();
    let mut folder = open_folder(args, &fingerprint, placement)?;

    let provider = ImageProvider::new(engine.runtime.as_ref(), &signals.stop, &stderr::print)?;
    if let Some(images) = ResolvedImages::resolve(explored_task, &cluster, &provider).await {
        let may_choose_folder = args.artifacts.is_none() && !is_in_pod;
        if may_choose_folder && folder.has_other_images(explored_task, &images) {
            folder = open_folder_for_new_images(args, &fingerprint, &images)?;
        }
        folder.record_images(explored_task, images)?;
    }
    for job in &mut jobs {
        job.keep_connectivity_of(&folder);
    }
    // The process that merges the results of pods only knows the version as the user has written it.
    if !is_in_pod {
        update_compared_version(&mut jobs, &folder, &provider).await;
    }

    let executor = LocalExecutor {
        engine: &engine,
        frontend: &CliFrontend,
        ledger: folder.path().join("rounds.jsonl"),
        stop: &signals.stop,
        exit_code: |code| Exit::from(code).code(),
    };
    // Each of the `--jobs` has its own cluster, and tries its share of the faults that this process is responsible for.
    let mut job_options = Vec::new();
    for (index, job) in jobs.iter().enumerate() {
        job_options.push(SearchOptions {
            part: part.subdivide(index, job_count),
            ..args.search_options(job, &cluster, &executor, &signals)
        });
    }

    let exit = list_or_search(args, &job_options, folder, is_in_pod, &signals).await?;
    Ok(signals.exit_code_or(exit))
}

/// With `--find-points`, prints the points at which kubeadm can be disturbed. Otherwise runs the search, and prints its
/// summary. `job_options` has one entry for each of the `--jobs`.
async fn list_or_search<'a>(
    args: &ExploreArgs,
    job_options: &'a [SearchOptions<'a>],
    folder: SearchFolder,
    is_in_pod: bool,
    signals: &Signals,
) -> CommandResult {
    let first_job = &job_options[0];
    let other_jobs = &job_options[1..];

    let mut search = Search::new(first_job, folder);
    if args.list {
        let points = signals.set_exit_code_on_error(search.list().await)?;
        return print_points(&points, args.output);
    }

    // Faults that got no clear result in an earlier call are tried again. A pod skips this, because the process that
    // starts the pods has already done it.
    if !is_in_pod {
        search.reopen_undecided_trials()?;
    }
    let result = signals.set_exit_code_on_error(search.run_with_jobs(other_jobs).await)?;
    let exit = print_summary(&result);
    // A pod sees only some trials of a finding, so the merge decides whether that is new.
    if is_in_pod && exit == Exit::Failed {
        return Ok(Exit::Inconclusive);
    }
    Ok(exit)
}

/// Opens the folder for the results of the search that `fingerprint` identifies. In a pod, each new result is also sent
/// to the user's machine.
fn open_folder(
    args: &ExploreArgs,
    fingerprint: &str,
    placement: Placement,
) -> Result<SearchFolder, ExploreError> {
    // The outbox is a pod's connection to the user's machine.
    let Placement::InsidePod(outbox) = placement else {
        return SearchFolder::open(&args.folder(fingerprint), fingerprint);
    };

    let mut folder = SearchFolder::open(&outbox.artifacts(), fingerprint)?;
    folder.deliver_to(Arc::new(outbox))?;
    Ok(folder)
}

/// Opens a default folder for these images, because the usual one has the same search with others.
fn open_folder_for_new_images(
    args: &ExploreArgs,
    fingerprint: &str,
    images: &ResolvedImages,
) -> Result<SearchFolder, ExploreError> {
    stderr::print(&format!(
        "exploring {}; to continue the search that began with another image, add --artifacts {}",
        images.explored_version(),
        args.folder(fingerprint).display()
    ));
    let id = Sha256::digest(json!([fingerprint, images]).to_string());
    SearchFolder::open(&args.folder(&format!("{id:x}")), fingerprint)
}

/// Comparisons are stored under the version of `--against`. If that has come to mean another release, this replaces it
/// with the exact version, so that the findings are compared again.
async fn update_compared_version(
    jobs: &mut [LoadedJob],
    folder: &SearchFolder,
    provider: &ImageProvider<'_>,
) {
    let cluster = ClusterOptions::default();
    for job in jobs {
        if let Some(release) = &mut job.compared_release
            && let Some(images) =
                ResolvedImages::resolve(&release.tasks[0], &cluster, provider).await
            && folder.has_outdated_comparisons(job.explored.main_task(), &release.version, &images)
        {
            images.explored_version().clone_into(&mut release.version);
        }
    }
}

/// Runs the search in the pods of a Kubernetes Job, collects their results into a local folder, and reports the bugs
/// that they have found. With `--dry-run`, only prints the Job's manifest.
async fn explore_on_pods(
    args: &ExploreArgs,
    mut preview: LoadedJob,
    cluster: &ClusterOptions,
) -> CommandResult {
    let request = describe_kubernetes_job(args, cluster)?;
    if args.dry_run {
        return stdout::print_yaml(&request.to_manifest()?);
    }

    let signals = Signals::listen();
    let local_engine = None;
    let fingerprint = compute_fingerprint(
        args,
        preview.explored.main_task(),
        cluster,
        local_engine,
        &signals,
    )
    .await?;
    let path = args.folder(&fingerprint);
    let ledger = None;
    args.placement
        .check_inputs_are_not_overwritten(&path, ledger)?;

    let folder = SearchFolder::open(&path, &fingerprint)?;
    preview.keep_connectivity_of(&folder);
    let search_options = SearchOptions {
        // Only the count matters here: the number of pods is needed to estimate the remaining time.
        part: Part {
            index: 0,
            count: request.part_count,
        },
        ..args.search_options(&preview, cluster, &NoExecutor, &signals)
    };
    let mut search = Search::new(&search_options, folder);
    search.reopen_undecided_trials()?;

    let result = collect_into_folder(request, &path, &mut search, &signals.stop).await;
    let collected = signals.set_exit_code_on_error(result)?;
    let mut merged = search.conclude()?;
    // The journal need not show that, because a part can have trials that no other part knows of.
    if !collected.is_complete {
        merged.conclusions.push(Conclusion::Unfinished);
    }
    if collected.has_leftovers {
        merged.conclusions.push(Conclusion::Leftovers);
    }
    let exit = print_summary(&merged);

    // A pod fails if the task fails even without a fault, which only the pod's output shows.
    let has_new_finding = exit == Exit::Failed;
    if !has_new_finding && let Some(output) = collected.output_of_failure {
        let error = anyhow!("the search has failed in a pod:\n{output}");
        return Err(Exit::Failed.because(error));
    }
    Ok(signals.exit_code_or(exit))
}

/// Describes the Kubernetes Job that runs the search, with the files that its pods need.
fn describe_kubernetes_job(
    args: &ExploreArgs,
    cluster: &ClusterOptions,
) -> Result<JobRequest, Failure> {
    let options = args.plan_options(args.version.as_deref())?;
    let workflows = load_workflows(&[args.workflow()?], &options)?;
    let inputs = files_needed_by(&workflows, cluster, &options)?;
    let identity = RunIdentity {
        run_id: random::run_id()?,
        // A search does not use this seed: all its trials run with a fixed one.
        seed: 0,
    };
    // The amount of work is not known yet, so it does not limit the number of pods.
    args.placement
        .job_request(inputs, MAX_PARTS, identity, stderr::warn)
}

/// What one of `--jobs` explores, in clusters of its own name.
struct LoadedJob {
    explored: ExploredWorkflow,
    compared_release: Option<ComparedRelease>,
}

impl LoadedJob {
    /// Results with online and with offline nodes are not mixed in one search.
    fn keep_connectivity_of(&mut self, folder: &SearchFolder) {
        if !folder.has_begun_online() {
            return;
        }
        let compared_tasks = self
            .compared_release
            .iter_mut()
            .flat_map(|release| &mut release.tasks);
        for task in self.explored.tasks.iter_mut().chain(compared_tasks) {
            task.default_to_online();
        }
    }
}

/// The version of `--against`, and the explored tasks as planned with it.
struct ComparedRelease {
    version: String,
    tasks: Vec<Subject>,
}

/// The workflow, planned with one version of Kubernetes, and the tasks that are explored.
struct ExploredWorkflow {
    plan: Plan,
    tasks: Vec<Subject>,
}

impl ExploredWorkflow {
    /// The task that the user has asked for. The others are variants of it.
    fn main_task(&self) -> &Subject {
        &self.tasks[0]
    }
}

impl ExploreArgs {
    /// Returns the name of the explored task: that of `--task`, or else the kubeadm command, whose example workflow
    /// has a task of the same name.
    fn task_name(&self) -> &str {
        self.task.as_ref().unwrap_or(&self.target)
    }

    /// The example that `--deep` explores in addition to the command's own.
    fn deep_example(&self) -> Option<&'static str> {
        let (_command, example) = DEEP_EXAMPLES
            .into_iter()
            .find(|(command, _example)| self.target == *command)?;
        self.deep.then_some(example)
    }

    /// Refuses a version of Kubernetes that is set both as an argument and as a variable, and an `--against` that would
    /// compare a release with itself.
    fn check_versions(&self) -> Result<(), UsageError> {
        if self.version.is_some() {
            self.vars.refuse_version_variable("VERSION")?;
        }

        let compares_with_same_version = self.against.is_some() && self.against == self.version;
        if compares_with_same_version && !self.cluster.has_own_build() {
            let message = "--against names the explored version; name another one, or your own build with --kubeadm or --image";
            return Err(UsageError(message.to_owned()));
        }
        Ok(())
    }

    /// Refuses the flags and inputs that do not work if a search is divided among clusters (`--jobs`) or pods (`--on`).
    fn check_placement_flags(&self) -> Result<(), UsageError> {
        if self.placement.part.is_some() || !self.placement.durations.is_empty() {
            return Err(UsageError(
                "--part and --durations are for `run` and `qualify`; share a search with --jobs or --on".to_owned(),
            ));
        }
        // This process cannot see which image a tag stands for in the pods.
        self.placement
            .check_image_is_pinned(self.cluster.image.as_deref())?;

        // Each cluster reads these files again, which is impossible with a pipe.
        let workflow = self.workflow()?;
        let input_files = [&workflow].into_iter().chain(&self.cluster.config);
        self.placement.check_files_can_be_read_again(input_files)
    }

    /// Returns the path of the workflow to explore. The target is either a kubeadm command, which stands for its
    /// example workflow, or together with `--task` a workflow file.
    fn workflow(&self) -> Result<PathBuf, UsageError> {
        let is_kubeadm_command = COMMANDS.contains(&self.target.as_str());
        if is_kubeadm_command {
            if self.task.is_some() {
                return Err(UsageError(format!(
                    "--task is for a workflow; remove it, or write a file of this name as ./{}",
                    self.target
                )));
            }
            return Ok(format!("explore/{}", self.target).into());
        }

        let path = Path::new(&self.target);
        if self.task.is_none() && (path.is_file() || find_example(path).is_ok()) {
            return Err(UsageError(format!(
                "name the task to explore with --task; `joinder run {} --dry-run` lists the tasks",
                self.target
            )));
        }
        if self.task.is_none() {
            return Err(UsageError(format!(
                "{:?} is not init, join, reset, certs or upgrade; for another command of kubeadm, give a workflow that runs it and \
                 name its task: joinder explore my.yaml --task NAME",
                self.target
            )));
        }
        Ok(self.target.clone().into())
    }

    /// Builds the options for a search that tries all faults on the tasks of `job`.
    fn search_options<'a>(
        &self,
        job: &'a LoadedJob,
        cluster: &ClusterOptions,
        executor: &'a dyn Executor,
        signals: &'a Signals,
    ) -> SearchOptions<'a> {
        let other_version = job.compared_release.as_ref().map(|release| OtherVersion {
            version: release.version.clone(),
            subjects: &release.tasks,
            runner: CaseRunner::new(executor, &cluster.without_own_build()),
        });

        SearchOptions {
            subjects: &job.explored.tasks,
            is_deep: self.deep,
            method: self.method,
            confirmation_order: self.confirm,
            is_own_build: self.cluster.has_own_build(),
            budget: self.budget.duration(),
            runner: CaseRunner::new(executor, cluster),
            other_version,
            part: Part::WHOLE,
            stop: &signals.stop,
            show: &stderr::print,
        }
    }

    /// Plans the workflow once for each of the `--jobs`, because each job needs its own cluster name and subnet.
    async fn load_jobs(
        &self,
        placement: &Placement,
        job_count: usize,
    ) -> Result<Vec<LoadedJob>, Failure> {
        let mut jobs = Vec::new();
        for _ in 0..job_count {
            jobs.push(self.load_job(placement, &jobs).await?);
        }
        Ok(jobs)
    }

    /// Plans the workflow for one of the `--jobs`, which each run a cluster of their own. It is planned with the
    /// explored version of Kubernetes, and with that of `--against`.
    async fn load_job(
        &self,
        placement: &Placement,
        earlier_jobs: &[LoadedJob],
    ) -> Result<LoadedJob, Failure> {
        let options =
            self.plan_options_for_job(self.version.as_deref(), placement, earlier_jobs)?;
        let explored = self.load_explored_tasks(options).await?;

        let compared_release = match &self.against {
            Some(version) => {
                let options = self.plan_options_for_job(Some(version), placement, earlier_jobs)?;
                Some(ComparedRelease {
                    version: version.clone(),
                    tasks: self.load_explored_tasks(options).await?.tasks,
                })
            }
            None => None,
        };
        Ok(LoadedJob {
            explored,
            compared_release,
        })
    }

    /// Like [`Self::plan_options`], but the cluster gets a name and a subnet that differ from those of `earlier_jobs`.
    fn plan_options_for_job(
        &self,
        version: Option<&str>,
        placement: &Placement,
        earlier_jobs: &[LoadedJob],
    ) -> Result<PlanOptions, Failure> {
        let base_name = self.name.as_deref().unwrap_or(CLUSTER_NAME);
        let job_index = earlier_jobs.len();
        let earlier_plans = earlier_jobs.iter().map(|job| &job.explored.plan);

        let mut options = self.plan_options(version)?;
        placement.set_cluster_name(&mut options, Some(base_name), job_index);
        avoid_subnets_of(earlier_plans, &mut options);
        Ok(options)
    }

    /// Plans the workflow with these options, and picks out the task to explore. `--deep` can add that of a
    /// second example.
    async fn load_explored_tasks(
        &self,
        mut options: PlanOptions,
    ) -> Result<ExploredWorkflow, Failure> {
        let workflow = self.workflow()?;
        let mut plan = self.load_plan(&workflow, &options)?;
        // If the planned subnet is already in use, plan again and avoid the engine's networks.
        if let Some(networks) = all_networks_if_subnet_is_taken(&[&plan]).await {
            options.networks.extend(networks);
            plan = self.load_plan(&workflow, &options)?;
        }

        let mut tasks = vec![Subject::new(&plan, self.task_name())?];
        if let Some(example) = self.deep_example() {
            let variant = self.load_plan(Path::new(example), &options)?;
            tasks.push(Subject::new(&variant, self.task_name())?);
        }
        Ok(ExploredWorkflow { plan, tasks })
    }

    /// Builds the options for planning the workflow. `version` is the version of Kubernetes; with `None`, the workflow
    /// and `--var` decide.
    fn plan_options(&self, version: Option<&str>) -> Result<PlanOptions, Failure> {
        let vars = match version {
            Some(version) => self.variables_with_version(version),
            None if self.upgrades_with_own_kubeadm() => {
                let variable = self.vars.vars.iter().rfind(|(name, _)| name == VERSION_VAR);
                let version = variable
                    .map_or(default_versions::kubernetes_minor(), |(_, value)| {
                        value.as_str()
                    });
                self.variables_with_version(version)
            }
            None => self.vars.vars.clone(),
        };
        Ok(PlanOptions {
            cluster_name: self.name.clone(),
            cases: Vec::from_iter(self.case.clone()),
            ..self.cluster.plan_options(&vars)?
        })
    }

    /// The user's kubeadm also creates the cluster, so such an upgrade starts from the version that it goes to.
    fn upgrades_with_own_kubeadm(&self) -> bool {
        self.target == "upgrade" && self.cluster.kubeadm.is_some()
    }

    /// Returns the variables of `--var`, with the version of Kubernetes set to `version`.
    fn variables_with_version(&self, version: &str) -> Vec<(String, String)> {
        let mut vars = self.vars.vars.clone();
        vars.retain(|(name, _value)| name != VERSION_VAR);
        vars.push((VERSION_VAR.to_owned(), version.to_owned()));

        // By default, an upgrade to v1.37 starts from v1.36.
        let needs_old_version = self.target == "upgrade" && !has_variable(&vars, OLD_VERSION_VAR);
        if needs_old_version && let Some(minor) = kubernetes_minor(version) {
            let old_version = if self.upgrades_with_own_kubeadm() {
                version.to_owned()
            } else {
                format!("v1.{}", minor.saturating_sub(1))
            };
            vars.push((OLD_VERSION_VAR.to_owned(), old_version));
        }
        vars
    }

    /// Plans the one case of the workflow that is explored. Fails if the workflow has several cases, and `--case`
    /// does not select a single one.
    fn load_plan(&self, workflow: &Path, options: &PlanOptions) -> Result<Plan, Failure> {
        let selection = SelectArgs {
            skip: Vec::new(),
            cases: options.cases.clone(),
        };
        let mut plans = load_selected_cases(&[workflow.to_owned()], options, &selection)
            .map_err(|error| self.explain_missing_version_variable(error))?;

        if plans.len() != 1 {
            let message = format!(
                "{0} has {1} cases; select one with --case, as `joinder run {0} --list` shows them",
                self.target,
                plans.len()
            );
            return Err(UsageError(message).into());
        }
        Ok(plans.remove(0))
    }

    /// A version on the command line reaches the workflow as a variable. If `error` says that the workflow lacks this
    /// variable, returns an error that says how to add it. Other errors are returned unchanged.
    fn explain_missing_version_variable(&self, error: anyhow::Error) -> anyhow::Error {
        let sets_version = self.version.is_some() || self.against.is_some();
        let lacks_variable = match error.downcast_ref() {
            Some(LoadError::UnknownVariable { name, .. }) => name == VERSION_VAR,
            _ => false,
        };
        if sets_version && lacks_variable {
            let message = format!(
                "{} has no variable `{VERSION_VAR}` that VERSION or --against could set; add it to `vars`, and use it in `cluster.kubernetes`",
                self.target
            );
            return UsageError(message).into();
        }
        error
    }

    /// If an upgrade to a release is explored, `--image` is the image that it goes to, and binaries that it would replace are refused. Fails too if one cannot run
    /// in the nodes.
    fn cluster_options(&self, explored: &ExploredWorkflow) -> Result<ClusterOptions, Failure> {
        let mut cluster = self.cluster.clone();
        if explored.main_task().installs_release() {
            check_upgrade_keeps_binaries(explored.main_task(), &cluster)?;
            cluster.upgrade_image = cluster.image.take();
        }

        check_replaced_programs(&explored.plan, &cluster)?;
        Ok(cluster)
    }

    /// Returns the folder of the search: that of `--artifacts`, or else one that is named after the task and
    /// `fingerprint`. That is a hash of the inputs, so the same search finds its folder again.
    fn folder(&self, fingerprint: &str) -> PathBuf {
        if let Some(folder) = &self.artifacts {
            return folder.clone();
        }

        let task = self
            .task_name()
            .replace(|c: char| !c.is_ascii_alphanumeric(), "-");
        Path::new(ARTIFACTS_ROOT).join(format!(
            "explore-{task:.MAX_TASK_NAME_LENGTH$}-{fingerprint:.SHORT_FINGERPRINT_LENGTH$}"
        ))
    }
}

/// An upgrade installs the binaries of its node image. Only one to the same version keeps the user's kubeadm.
fn check_upgrade_keeps_binaries(
    upgrade: &Subject,
    cluster: &ClusterOptions,
) -> Result<(), UsageError> {
    let keeps_kubeadm = upgrade.upgrades_to_same_version() && cluster.image.is_none();
    if cluster.kubeadm.is_some() && !keeps_kubeadm {
        let message = "an upgrade to a different version or image runs the kubeadm of the new node image, not that of --kubeadm; \
            upgrade to the cluster's own version, or build an image with your kubeadm and name that with --image";
        return Err(UsageError(message.to_owned()));
    }

    let other_binaries = ClusterOptions {
        kubeadm: None,
        ..cluster.clone()
    };
    if let Some((name, _path)) = other_binaries.replaced_programs().next() {
        return Err(UsageError(format!(
            "an upgrade runs the {name} of the new node image, not that of --{name}; build an image with it, and name that with --image"
        )));
    }
    Ok(())
}

fn has_variable(vars: &[(String, String)], wanted: &str) -> bool {
    vars.iter().any(|(name, _value)| name == wanted)
}

/// Computes a hash that identifies a search, from the explored task and the user's programs and node image. It uses
/// their contents, so it also changes if one of them is rebuilt under the same name.
///
/// `engine` is `None` if the search runs in pods.
async fn compute_fingerprint(
    args: &ExploreArgs,
    subject: &Subject,
    cluster: &ClusterOptions,
    engine: Option<&ConnectedEngine>,
    signals: &Signals,
) -> anyhow::Result<String> {
    // `--image` sets only one of these two.
    let image_id = match cluster.image.as_ref().or(cluster.upgrade_image.as_ref()) {
        Some(name) => Some(identify_image(name, engine, signals).await?),
        None => None,
    };

    for workflow in subject.fingerprints_with_retired_keys() {
        let fingerprint = cluster.fingerprint(&workflow, image_id.as_deref())?;
        if SearchFolder::has_search(&args.folder(&fingerprint), &fingerprint) {
            return Ok(fingerprint);
        }
    }
    Ok(cluster.fingerprint(&subject.fingerprint(), image_id.as_deref())?)
}

/// Returns a text that changes if the node image `name` is rebuilt. `local_engine` is `None` if the work is done in the
/// pods of a Kubernetes Job.
async fn identify_image(
    name: &str,
    local_engine: Option<&ConnectedEngine>,
    signals: &Signals,
) -> anyhow::Result<String> {
    let Some(engine) = local_engine else {
        // Only the pods can inspect the image. Its name is enough, because for pods it must include a digest.
        return Ok(name.to_owned());
    };

    let provider = ImageProvider::new(engine.runtime.as_ref(), &signals.stop, &stderr::print)?;
    let image = provider.named_image(name).await?;
    let description = describe_node_image(&image, name, &provider).await?;
    Ok(json!(description).to_string())
}

/// Prints the calls and phases of kubeadm that can be disturbed (the points), each with its workflow and the faults to
/// try there.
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

/// Prints the summary of a search, and returns its exit code.
fn print_summary(result: &SearchResult) -> Exit {
    stderr::print(&format!("\n{}", result.summary));
    result.exit_code().into()
}
