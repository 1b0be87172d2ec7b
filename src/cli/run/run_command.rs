//! `joinder run`: from its arguments to a run, and from the run to an exit code.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf, absolute};
use std::time::Duration;

use anyhow::anyhow;
use serde_json::{Value, json};

use super::ignored_flags::{UsedOptions, check_flags_have_effect, warn_of_flags_without_effect};
use super::ledger_schedule::describe_schedule;
use super::run_args::RunArgs;
use super::{list_cases, rerun, wrapped_command};
use joinder_checks::plan::Plan;
use joinder_frontend::args::inconclusive_policy;
use joinder_frontend::connect::is_engine_absent;
use joinder_frontend::planned_addresses::{all_networks_if_subnet_is_taken, print_config_changes};
use joinder_frontend::select_cases::load_selected_cases;
use joinder_frontend::signals::connect_engine_unless_stopped;
use joinder_frontend::{
    CliFrontend, CommandResult, Exit, Failure, InvokedAs, OutputFormat, Signals, UsageError,
    dry_run, pause, stderr, stdout,
};
use joinder_kinder::workflow_output;
use joinder_kinder::workflow_output::KinderConsole;
use joinder_model::event::ENFORCE_FLAG;
use joinder_model::ledger::comparison::Comparison;
use joinder_model::ledger::file::LedgerSchedule;
use joinder_model::state::Bus;
use joinder_model::text::make_printable;
use joinder_pods::placement::{JobCount, Placement, avoid_subnets_of, files_needed_by};
use joinder_pods::{
    JobRequest, Outbox, PodJob, RunIdentity, check_outputs, classify_pods_error, collect_cases,
};
use joinder_report::{ArtifactsError, Verbosity, results_as_json};
use joinder_run::planner::{ArtifactsLocation, PlanOptions};
use joinder_run::runner::{
    CaseSender, ConnectedEngine, EndedRun, ExtraJob, FailedCases, FolderLayout, LATEST_LINK,
    LoadError, Recording, RoundOptions, Run, RunFolder, RunOptions, RunSpec, RunSummary,
    ScheduledCase, SeededCase, check_replaced_programs, is_kinder_workflow, load_workflows,
    refuse_substitutions, renumber, schedule_rounds,
};
use joinder_system::clock::Stamp;
use joinder_system::random;
use joinder_system::self_usage::ProcessUsage;
use joinder_system::shell::quoted;
use joinder_system::wait::{set_patience_factor, timeout};

/// An engine that hangs must not hold up a job that is only watched.
const OPTIONAL_ENGINE_TIMEOUT: Duration = Duration::from_secs(10);

/// Which program's output and exit codes to use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OutputStyle {
    /// `joinder run`.
    Joinder,
    /// `test workflow`: any failure is 1, and kinder's closing lines go to standard output.
    Kinder,
}

/// Runs `joinder run`: plans the selected cases of the workflows, and then lists them (`--list`), describes them (`--dry-run`),
/// or runs them.
pub(crate) async fn run(given: &RunArgs, style: OutputStyle) -> CommandResult {
    let rerun_dir = given.rounds.rerun_failed.as_deref();
    let earlier_run = rerun_dir.map(rerun::read_failed_cases).transpose()?;
    let args_of_rerun = earlier_run
        .as_ref()
        .map(|run| rerun::add_recorded_flags(given, run))
        .transpose()?;
    let args = args_of_rerun.as_ref().unwrap_or(given);

    given.vars.refuse_repeated_names()?;
    set_patience_factor(args.cluster.shared.patience);
    let placement = args.placement.resolve()?;
    check_flags_suit_jobs_and_pods(args)?;
    if args.kubernetes.is_some() {
        args.vars.refuse_version_variable("--kubernetes")?;
    }

    let identity = identify_run(args, &placement)?;
    let mut options = run_options(args, style, &identity.run_id, &placement)?;

    let cases = plan_cases(
        args,
        earlier_run.as_ref(),
        &mut options.plan_options,
        identity.seed,
        &placement,
    )
    .await?;
    // With `--repeat`, each case is scheduled several times. This process may get only a share of that schedule.
    let all_rounds = schedule_rounds(&cases, &options.rounds)?;
    let schedule = select_part(all_rounds.clone(), args, &placement)?;
    options.rounds.schedule = describe_schedule(args, &options.cluster, &all_rounds, &schedule);
    check_outputs_leave_inputs_alone(args, &options, &identity.run_id)?;

    let plans = scheduled_plans(&cases, &schedule);
    if args.list {
        let format = args.output.unwrap_or_else(OutputFormat::default_for_stdout);
        return list_cases::list_cases(&plans, format);
    }
    if schedule.is_empty() {
        // An empty part, or a rerun without failed cases, is not an error.
        stderr::print(&explain_empty_selection(args, &placement));
        return Ok(Exit::Passed);
    }

    // The cases of other parts count too.
    check_flags_have_effect(
        &given.cluster_options(),
        &options.cluster,
        &plans_of(&cases),
    )?;
    for plan in plans_of(&cases) {
        refuse_substitutions(plan, &options.cluster, None)?;
    }
    warn_of_flags_without_effect(args, &plans);
    if options.cluster.enforcement.is_on() {
        check_each_plan_has_cluster(&plans)?;
    }
    let job_request = match placement {
        Placement::StartsPods => Some(describe_kubernetes_job(
            args,
            &options,
            &schedule,
            identity.clone(),
        )?),
        Placement::Here | Placement::PartHere(_) | Placement::InsidePod(_) => None,
    };
    if args.dry_run {
        return match job_request {
            Some(request) if args.output == Some(OutputFormat::Json) => {
                stdout::print_json(&request.to_manifest()?)
            }
            Some(request) => stdout::print_yaml(&request.to_manifest()?),
            None => print_dry_run(&plans, &options, style, args.output),
        };
    }
    if args.pause_on_failure {
        pause::check_can_pause(&plans)?;
    }
    print_config_changes(&plans);

    let command = RunCommand {
        args,
        style,
        options,
        placement,
        cases,
        earlier_run,
        signals: if args.command.is_empty() {
            Signals::listen()
        } else {
            Signals::without_listening()
        },
    };
    let result = match job_request {
        Some(request) => command.execute_on_pods(request).await,
        None => command.execute_here(schedule, &identity).await,
    };
    // A run that has ended keeps its exit code, even if its last artifacts cannot be written.
    result.or_else(|failure| command.signals.set_exit_code_on_error(Err(failure)))
}

/// Without a cluster, a job would pass although no invariant was judged.
fn check_each_plan_has_cluster(plans: &[&Plan]) -> Result<(), UsageError> {
    let mut plans = plans.iter();
    match plans.find(|plan| !plan.creates_nodes() && plan.watch.is_none()) {
        Some(plan) => Err(UsageError(format!(
            "{ENFORCE_FLAG} needs a cluster, but {} neither creates one nor runs a command that could",
            plan.file
        ))),
        None => Ok(()),
    }
}

/// Fails if the run would overwrite its own inputs: the recorded times of `--durations`, or the files that `--send`
/// gives to pods. The run writes its artifacts, and perhaps a file of results (the ledger).
fn check_outputs_leave_inputs_alone(
    args: &RunArgs,
    options: &RunOptions,
    run_id: &str,
) -> Result<(), UsageError> {
    let folder = RunFolder::choose(options.artifacts.as_deref(), run_id);
    let ledger = folder.ledger_path(&options.rounds);
    args.placement
        .check_inputs_are_not_overwritten(folder.path(), ledger.as_deref())
}

/// Plans the cases to run. If they would get a subnet that is already in use on this machine, adds the engine's
/// networks to `plan_options`, and plans them again.
async fn plan_cases(
    args: &RunArgs,
    earlier_run: Option<&FailedCases>,
    plan_options: &mut PlanOptions,
    seed: u64,
    placement: &Placement,
) -> Result<Vec<SeededCase>, Failure> {
    let cases = load_cases(args, earlier_run, plan_options, seed)?;

    let creates_clusters_here =
        !args.list && !args.dry_run && !matches!(placement, Placement::StartsPods);
    if creates_clusters_here
        && let Some(networks) = all_networks_if_subnet_is_taken(&plans_of(&cases)).await
    {
        plan_options.networks = networks;
        return load_cases(args, earlier_run, plan_options, seed);
    }
    Ok(cases)
}

/// If several clusters run at once (`--jobs`) or in pods (`--on`), refuses `--retain`, and input files that can be read
/// only once.
fn check_flags_suit_jobs_and_pods(args: &RunArgs) -> Result<(), UsageError> {
    if args.cluster.retain && (args.placement.asks_for_jobs() || args.placement.uses_pods()) {
        return Err(UsageError(
            "--retain keeps one cluster on this machine; remove --jobs and --on".to_owned(),
        ));
    }

    let input_files = args.files.iter().chain(&args.cluster.shared.config);
    args.placement.check_files_can_be_read_again(input_files)
}

/// Chooses the run's ID and seed. In a pod they are given, because all pods of a Job belong to one run.
fn identify_run(args: &RunArgs, placement: &Placement) -> std::io::Result<RunIdentity> {
    // A pod's outbox also holds what the user's machine has told the pod to do.
    if let Some(outbox) = placement.outbox_if_in_pod() {
        return Ok(outbox.assignment.identity.clone());
    }

    let run_id = random::run_id()?;
    let seed = match args.rounds.seed {
        Some(seed) => seed,
        None => random::seed()?,
    };
    Ok(RunIdentity { run_id, seed })
}

/// Returns the cases of `schedule` that this process has to run. That is all of them, unless the work is divided by
/// `--part` or among pods. The parts are balanced by how long their cases are expected to take.
fn select_part(
    schedule: Vec<ScheduledCase>,
    args: &RunArgs,
    role: &Placement,
) -> Result<Vec<ScheduledCase>, Failure> {
    let Some(part) = role.part() else {
        return Ok(schedule);
    };
    let durations = args.placement.load_durations()?;
    let total = schedule.len();
    let mut selected = part.select(schedule, |case| durations.expected_time_of(&case.plan));

    match role.outbox_if_in_pod() {
        // A pod skips the cases that already have a result. Its cases keep their numbers, because the results of all
        // pods are merged into one run.
        Some(outbox) => {
            let finished_case_numbers = &outbox.assignment.earlier_results;
            selected.retain(|case| !finished_case_numbers.contains(&case.number.to_string()));
        }
        None => renumber(&mut selected),
    }
    stderr::print(&format!(
        "shard {part}: {} of {total} cases, counting each round",
        selected.len()
    ));
    Ok(selected)
}

/// Describes the Kubernetes Job that runs `schedule` for `--on`. It first makes the checks that each pod would make,
/// so that a mistake is reported before any pod starts.
fn describe_kubernetes_job(
    args: &RunArgs,
    options: &RunOptions,
    schedule: &[ScheduledCase],
    identity: RunIdentity,
) -> Result<JobRequest, Failure> {
    // Only the pods use the durations. They are loaded here to check that they can be read.
    args.placement.load_durations()?;

    // Pods add numbers to a cluster's name, so the longest resulting name must still be valid.
    let options_in_pods = PlanOptions {
        cluster_name: args
            .placement
            .longest_name_in_pods(args.cluster.name.as_deref()),
        ..options.plan_options.clone()
    };
    let workflows = load_workflows(&args.files, &options_in_pods)?;
    for plan in workflows.iter().flat_map(|file| &file.contents.plans) {
        // A kinder workflow only runs commands, and has no nodes whose programs could be replaced.
        if !is_kinder_workflow(plan) {
            check_replaced_programs(plan, &options.cluster)?;
        }
    }

    let inputs = files_needed_by(&workflows, &options.cluster, &options.plan_options)?;
    args.placement
        .job_request(inputs, schedule.len(), identity, stderr::warn)
}

fn plans_of(cases: &[SeededCase]) -> Vec<&Plan> {
    cases.iter().map(|case| case.plan.as_ref()).collect()
}

/// Returns the plans of those `cases` that occur in `schedule`, each once however many rounds it has.
fn scheduled_plans<'a>(cases: &'a [SeededCase], schedule: &[ScheduledCase]) -> Vec<&'a Plan> {
    let mut plans = plans_of(cases);
    plans.retain(|plan| is_scheduled(plan, schedule));
    plans
}

fn is_scheduled(plan: &Plan, schedule: &[ScheduledCase]) -> bool {
    // A scheduled case shares the plan of the case that it was made from, so comparing addresses is enough.
    schedule
        .iter()
        .any(|case| std::ptr::eq(case.plan.as_ref(), plan))
}

/// Converts the command line into the options of a run.
fn run_options(
    args: &RunArgs,
    style: OutputStyle,
    run_id: &str,
    placement: &Placement,
) -> Result<RunOptions, LoadError> {
    let cluster = args.cluster_options();

    let mut options = RunOptions {
        plan_options: PlanOptions {
            cases: args.select.cases.clone(),
            skipped: args.select.skip.clone(),
            // The folder that a workflow's own commands see.
            artifacts: artifacts_for_templates(args, style, run_id),
            ..cluster.plan_options(&args.vars.vars)?
        },
        cluster,
        rounds: round_options(args),
        inconclusive: inconclusive_policy(args.inconclusive),
        artifacts: args.artifacts.clone(),
        layout: match style {
            OutputStyle::Joinder => FolderLayout::Joinder,
            OutputStyle::Kinder => FolderLayout::Kinder,
        },
        retain: args.cluster.retain,
        pauses: args.pause_on_failure,
        display: args.display.options(),
        is_quiet: false,
    };

    if !args.command.is_empty() {
        if !args.display.verbose {
            options.display.verbosity = Verbosity::Quiet;
        }
        if let (None, Some(folder)) = (
            &args.artifacts,
            wrapped_command::find_folder_in_job_artifacts(),
        ) {
            options.artifacts = Some(folder);
            options.layout = FolderLayout::InsideJob;
        }
    }

    // A pod writes its results into the folder that is sent to the user's machine (its outbox), and needs a cluster
    // name that no other pod uses.
    if let Some(outbox) = placement.outbox_if_in_pod() {
        redirect_outputs_to_outbox(&mut options, outbox);

        let base_name = args.cluster.name.as_deref();
        let first_job_index = 0;
        placement.set_cluster_name(&mut options.plan_options, base_name, first_job_index);
    }
    Ok(options)
}

fn round_options(args: &RunArgs) -> RoundOptions {
    RoundOptions {
        repeat: args.rounds.repeat,
        until_fail: args.rounds.until_fail,
        // Set once the cases are scheduled.
        schedule: LedgerSchedule::Unknown,
        ledger: args.rounds.ledger.clone(),
    }
}

fn redirect_outputs_to_outbox(options: &mut RunOptions, outbox: &Outbox) {
    options.artifacts = Some(outbox.artifacts());
    options.plan_options.artifacts = ArtifactsLocation::Fixed(outbox.artifacts());
    options.rounds.ledger = Some(outbox.ledger());
}

/// The folder that a workflow in kinder's language sees as `ARTIFACTS`. The workflow or the environment can override
/// a `Fallback`, but not a `Fixed` folder.
fn artifacts_for_templates(args: &RunArgs, style: OutputStyle, run_id: &str) -> ArtifactsLocation {
    if let Some(folder) = &args.artifacts {
        return ArtifactsLocation::Fixed(absolute_if_possible(folder));
    }
    if args.dry_run || args.list {
        // Nothing runs, so a placeholder is enough.
        return ArtifactsLocation::Fallback("<tmp-folder>".into());
    }

    let default = match style {
        OutputStyle::Joinder => RunFolder::default_path(run_id),
        OutputStyle::Kinder => PathBuf::from(format!("kinder-test-workflow{run_id}")),
    };
    ArtifactsLocation::Fallback(absolute_if_possible(&default))
}

fn absolute_if_possible(path: &Path) -> PathBuf {
    absolute(path).unwrap_or_else(|_| path.to_owned())
}

/// Plans the cases to run, each with its seed: the failed ones of an earlier run with `--rerun-failed`, and otherwise the
/// selected ones of the files.
fn load_cases(
    args: &RunArgs,
    earlier_run: Option<&FailedCases>,
    plan_options: &PlanOptions,
    seed: u64,
) -> Result<Vec<SeededCase>, Failure> {
    if let Some(dir) = &args.rounds.rerun_failed
        && let Some(earlier_run) = earlier_run
    {
        return rerun::plan_failed_cases(&earlier_run.cases, dir, plan_options);
    }

    let plans = match args.command.split_first() {
        Some((program, args)) => vec![wrapped_command::plan(program, args, plan_options)?],
        None => load_selected_cases(&args.files, plan_options, &args.select)?,
    };
    Ok(plans
        .into_iter()
        .map(|plan| SeededCase::new(plan, seed))
        .collect())
}

/// Says why there is no case to run.
fn explain_empty_selection(args: &RunArgs, placement: &Placement) -> String {
    if let Some(part) = placement.part() {
        format!("shard {part} has no cases left; nothing to run")
    } else if let Some(dir) = &args.rounds.rerun_failed {
        format!("no case of {} failed; nothing to run", dir.display())
    } else {
        "nothing to run".to_owned()
    }
}

/// Prints the plans for `--dry-run`. Fails if a real run would refuse the programs that `options` put into the nodes.
///
/// A workflow in kinder's language is printed as kinder does it if the output has kinder's style. All else has joinder's format.
fn print_dry_run(
    plans: &[&Plan],
    options: &RunOptions,
    style: OutputStyle,
    format: Option<OutputFormat>,
) -> CommandResult {
    let cluster_options = &options.cluster;
    for plan in plans.iter().filter(|plan| !is_kinder_workflow(plan)) {
        check_replaced_programs(plan, cluster_options)?;
    }
    if let Some(format) = format
        && !format.is_text()
    {
        return list_cases::list_cases(plans, format);
    }

    let mut text = String::new();
    for plan in plans {
        if is_kinder_workflow(plan) && style == OutputStyle::Kinder {
            plan.warnings().for_each(stderr::warn);
            text += &workflow_output::describe_plan_as_kinder(plan);
        } else {
            text += &make_printable(&dry_run::describe_plan(plan, cluster_options));
            if options.retain && plan.creates_nodes() {
                text += "  --retain keeps the cluster, and skips any task `delete`\n";
            }
        }
    }
    stdout::print_text(&text)
}

/// A call of `joinder run` that has cases to run.
struct RunCommand<'a> {
    args: &'a RunArgs,
    style: OutputStyle,
    options: RunOptions,
    placement: Placement,
    /// The cases of one round, including those that belong to another part.
    cases: Vec<SeededCase>,
    /// The run of `--rerun-failed`.
    earlier_run: Option<FailedCases>,
    signals: Signals,
}

impl RunCommand<'_> {
    /// Runs the scheduled cases on this machine, with `--jobs` several at a time, and returns the exit code.
    async fn execute_here(
        &self,
        schedule: Vec<ScheduledCase>,
        identity: &RunIdentity,
    ) -> CommandResult {
        let engine = self.connect_if_needed(&schedule).await?;
        let is_kinder_only = schedule.iter().all(|case| is_kinder_workflow(&case.plan));
        let extra_jobs = match &engine {
            Some(engine) if !is_kinder_only => {
                self.plan_extra_jobs(engine, schedule.len(), identity.seed)
                    .await?
            }
            _ => Vec::new(),
        };
        let outbox = self.placement.outbox_if_in_pod();
        // Only a pod has an outbox. It sends each case to the user's machine as a separate record, which
        // `execute_in_jobs` writes even for a single job.
        let needs_jobs = !extra_jobs.is_empty() || outbox.is_some();

        let run_id = &identity.run_id;
        let clusters = cluster_names(&schedule);
        self.execute_and_report(run_id, engine.as_ref(), &clusters, async |run| {
            if needs_jobs {
                let sender = outbox.map(|outbox| outbox as &dyn CaseSender);
                Ok(run.execute_in_jobs(schedule, &extra_jobs, sender).await?)
            } else {
                Ok(run.execute(schedule).await?)
            }
        })
        .await
    }

    /// Plans the cases again for each of the `--jobs` after the first, so that each job has its own cluster name and
    /// subnets. The first job uses `self.cases`.
    async fn plan_extra_jobs(
        &self,
        engine: &ConnectedEngine,
        case_count: usize,
        seed: u64,
    ) -> Result<Vec<ExtraJob>, Failure> {
        let job_count = self.choose_job_count(engine, case_count);
        if job_count == 1 {
            return Ok(Vec::new());
        }

        let first_plans = plans_of(&self.cases);
        let base_name = self.args.cluster.name.as_deref();
        let mut options = self.options.plan_options.clone();
        // `options` collects the subnets that are taken: those of all existing networks, and those of the earlier jobs.
        options.networks = engine.runtime.list_networks(&[]).await?;
        avoid_subnets_of(first_plans.iter().copied(), &mut options);

        let mut jobs = Vec::new();
        for job_index in 1..job_count {
            self.placement
                .set_cluster_name(&mut options, base_name, job_index);
            let cases = load_cases(self.args, self.earlier_run.as_ref(), &options, seed)?;
            avoid_subnets_of(plans_of(&cases), &mut options);
            jobs.push(ExtraJob::new(&first_plans, cases));
        }
        Ok(jobs)
    }

    /// Decides how many cases run at the same time, which is at most `case_count`. With `--jobs auto`, tells the user.
    fn choose_job_count(&self, engine: &ConnectedEngine, case_count: usize) -> usize {
        let topologies = self.cases.iter().map(|case| &case.plan.topology);
        let max_jobs = self.args.placement.job_count(&engine.info, topologies);
        let job_count = max_jobs.min(case_count);

        if self.args.placement.jobs == Some(JobCount::Auto) {
            stderr::print(&format!("--jobs auto: {job_count} at a time"));
        }
        job_count
    }

    /// Starts the Kubernetes Job, or attaches to it if it is already running, and collects the results of its pods
    /// into one run. Returns the exit code.
    async fn execute_on_pods(&self, request: JobRequest) -> CommandResult {
        check_outputs(&self.options, &request.identity.run_id)?;
        let job = PodJob::start(request).await?;
        // The schedule is made again with the Job's seed, which differs from ours if the Job was already running.
        let RunIdentity { run_id, seed } = job.identity();
        let mut cases = self.cases.clone();
        for case in &mut cases {
            case.seed = *seed;
        }
        let schedule = schedule_rounds(&cases, &self.options.rounds)?;

        let local_engine = None;
        let local_clusters = BTreeSet::new();
        self.execute_and_report(run_id, local_engine, &local_clusters, async |run| {
            let result = collect_cases(run, &schedule, &job).await;
            if result.is_err() {
                // Nobody would collect the results, so the Job is deleted if this process has created it.
                job.abandon().await;
            }
            result
        })
        .await
    }

    /// Calls `run_cases`, which runs the cases or collects their results from pods. Then completes the reports,
    /// prints hints at what to do next, and returns the exit code.
    ///
    /// `engine` is `None` if no case needs this machine's container engine. `cluster_names` are the clusters to
    /// mention if `--retain` keeps them.
    async fn execute_and_report(
        &self,
        run_id: &str,
        engine: Option<&ConnectedEngine>,
        cluster_names: &BTreeSet<String>,
        run_cases: impl AsyncFnOnce(&Run<'_>) -> anyhow::Result<EndedRun>,
    ) -> CommandResult {
        let started = Stamp::now();
        // Each run leaves a link to its folder, so without that link the user is probably new.
        let is_first_run = !Path::new(LATEST_LINK).exists() && self.args.command.is_empty();

        let wraps_command = !self.args.command.is_empty();
        let events = Bus::new();
        let kinder_console = self.start_kinder_console(&events);
        let run = Run {
            id: run_id,
            options: &self.options,
            engine,
            events: &events,
            stop: &self.signals.stop,
            frontend: &CliFrontend,
            repeat_command: &|case| self.repeat_command(case),
        };
        let ended_run = tokio::select! {
            biased;
            never = wrapped_command::listen_for_signals_after_command(&events, &self.signals), if wraps_command => never,
            ended_run = run_cases(&run) => ended_run?,
        };

        // A case that could not be set up, for example for lack of an image, ends the run, but the reports are still completed.
        let setup_failure = (ended_run.setup_error)
            .map(|error| Failure::from(error).classified_by(classify_pods_error));
        let command_failure = events.read_state(wrapped_command::find_failure);
        let exit = command_failure
            .unwrap_or_else(|| self.exit_code(ended_run.summary, setup_failure.as_ref()));
        let abort_result = self.signals.check_not_aborted();
        let duration = Stamp::now().since(started);
        self.report_own_resource_use(&events, duration);
        let artifacts_error = tokio::select! {
            error = finish_reports(ended_run.recording, kinder_console, exit, duration) => error,
            () = wrapped_command::wait_for_report_timeout(&self.signals), if wraps_command => {
                return Ok(command_failure.unwrap_or(self.signals.exit_code_or(exit)));
            }
        };
        self.print_results(&events, run_id, artifacts_error.as_ref())?;
        let complete_ledger = ended_run.ledger.filter(|_| artifacts_error.is_none());
        if let Some(ledger) = complete_ledger {
            print_ledger_hint(&ledger);
        }
        if let Some(name) = run.find_cluster_kept_in_pause() {
            print_kept_cluster("cluster kept", &name);
        } else if self.options.retain {
            print_retain_hints(cluster_names, abort_result.is_err());
        }

        if let Some(exit) = command_failure {
            events.read_state(wrapped_command::pass_on_interrupt);
            return Ok(exit);
        }
        abort_result?;
        if let Some(failure) = setup_failure {
            return Err(failure);
        }
        if exit != Exit::Passed {
            return Ok(exit);
        }

        // Incomplete artifacts only change the exit code of a run that would otherwise pass.
        check_artifacts_are_complete(artifacts_error)?;
        if is_first_run && !ended_run.summary.has_inconclusive_case {
            print_first_steps();
        }
        Ok(exit)
    }

    /// Starts to print the events as kinder would; `None` if the output has joinder's own style.
    fn start_kinder_console(&self, events: &Bus) -> Option<KinderConsole> {
        match self.style {
            OutputStyle::Kinder => Some(KinderConsole::start(events)),
            OutputStyle::Joinder => None,
        }
    }

    /// With `--verbose`, tells how much of the machine joinder's own process has used in a run of this `duration`.
    fn report_own_resource_use(&self, events: &Bus, duration: Duration) {
        if self.args.display.verbose
            && let Some(usage) = ProcessUsage::current()
        {
            events.note(format!("joinder itself used {}", usage.describe(duration)));
        }
    }

    /// Everything else that a run prints goes to standard error.
    fn print_results(
        &self,
        events: &Bus,
        run_id: &str,
        artifacts_error: Option<&ArtifactsError>,
    ) -> CommandResult {
        let results = || describe_results(events, run_id, artifacts_error);
        match self.args.output {
            Some(OutputFormat::Json) => stdout::print_json(&results()),
            Some(OutputFormat::Yaml) => stdout::print_yaml(&results()),
            Some(OutputFormat::Name | OutputFormat::Table) | None => Ok(Exit::Passed),
        }
    }

    /// `None` if the cases can start without the engine. A job may start that itself, and workflows in kinder's language only need it to
    /// enforce invariants.
    async fn connect_if_needed(
        &self,
        schedule: &[ScheduledCase],
    ) -> anyhow::Result<Option<ConnectedEngine>> {
        let plans = || schedule.iter().map(|case| &case.plan);
        let needs_engine = self.options.cluster.enforcement.is_on()
            || plans().any(|plan| !is_kinder_workflow(plan));
        let may_start_engine = plans().all(|plan| plan.watch.is_some() || is_kinder_workflow(plan));
        let has_watch = plans().any(|plan| plan.watch.is_some());

        let connection = connect_engine_unless_stopped(&self.signals);
        if needs_engine {
            match connection.await {
                Err(error) if may_start_engine && is_engine_absent(&error) => Ok(None),
                result => result.map(Some),
            }
        } else if has_watch {
            let result = timeout(OPTIONAL_ENGINE_TIMEOUT, connection).await;
            Ok(result.ok().and_then(Result::ok))
        } else {
            Ok(None)
        }
    }

    /// The exit code of the run: that of a signal, else that of a failure to set up a case, else that of the cases' results.
    fn exit_code(&self, mut summary: RunSummary, setup_failure: Option<&Failure>) -> Exit {
        if self.earlier_run.as_ref().is_some_and(|run| run.lacks_cases) {
            summary.require_another_case();
        }
        let exit_without_signal = match setup_failure {
            Some(failure) => failure.exit,
            None => summary.code(self.options.inconclusive).into(),
        };
        let exit = self.signals.exit_code_or(exit_without_signal);

        match self.style {
            OutputStyle::Joinder => exit,
            OutputStyle::Kinder => exit.as_kinder(),
        }
    }

    fn repeat_command(&self, case: &ScheduledCase) -> String {
        match self.style {
            OutputStyle::Joinder if case.plan.wraps_command() => {
                wrapped_command::format_repeat_command(&self.args.command, &self.options.cluster)
            }
            OutputStyle::Joinder => describe_case(&self.options, case).command(),
            OutputStyle::Kinder => kinder_repeat_command(self.args, &case.plan),
        }
    }
}

/// Waits until the run's events and reports are written, and prints kinder's closing lines if there is a
/// `kinder_console`. Returns an error if the artifacts are incomplete.
async fn finish_reports(
    recording: Recording,
    kinder_console: Option<KinderConsole>,
    exit: Exit,
    duration: Duration,
) -> Option<ArtifactsError> {
    let artifacts_error = recording.finish(exit.code(), duration).await;
    if let Some(console) = kinder_console {
        let has_complete_record = artifacts_error.is_none();
        console.finish(duration, has_complete_record).await;
    }
    artifacts_error
}

/// The document of `-o json`. As in the summary, no case counts as passed if the artifacts are incomplete.
fn describe_results(events: &Bus, run_id: &str, artifacts_error: Option<&ArtifactsError>) -> Value {
    match artifacts_error {
        Some(error) => json!({
            "run": run_id,
            "cases": events.read_state(|run| error.results_as_json(run)),
            "error": format!("the artifacts are incomplete: {error}"),
        }),
        None => json!({
            "run": run_id,
            "cases": events.read_state(results_as_json),
            "measurements": events.read_state(Comparison::of_run).to_json(),
        }),
    }
}

/// Describes a run of only this case.
fn describe_case(options: &RunOptions, case: &ScheduledCase) -> RunSpec {
    let plan = &case.plan;
    let needs_seed = case.rounds > 1 || plan.uses_round_seed();
    RunSpec {
        workflow: PathBuf::from(&plan.file),
        vars: options.plan_options.vars.clone(),
        matrix_values: plan.matrix_values.clone(),
        seed: needs_seed.then_some(case.seed),
        cluster: UsedOptions::of(plan, &options.cluster).options,
    }
}

fn kinder_repeat_command(args: &RunArgs, plan: &Plan) -> String {
    let mut command = format!("joinder test workflow {}", quoted(&plan.file));
    if let Some(folder) = &args.artifacts {
        command.push(' ');
        command += &quoted(&folder.display().to_string());
    }
    if let Some(name) = &args.cluster.name {
        command = format!("{command} --name {}", quoted(name));
    }
    if args.enforcement.is_on() {
        command = format!("{command} {ENFORCE_FLAG}");
    }
    InvokedAs::detect().adapt_text(&command)
}

/// Fails if writing the run's events or reports has failed, because a pass cannot be verified without them.
fn check_artifacts_are_complete(write_error: Option<ArtifactsError>) -> Result<(), Failure> {
    match write_error {
        Some(reason) => {
            Err(Exit::BadEnvironment.because(anyhow!("the artifacts are incomplete: {reason}")))
        }
        None => Ok(()),
    }
}

/// The clusters that these cases create.
fn cluster_names(schedule: &[ScheduledCase]) -> BTreeSet<String> {
    schedule
        .iter()
        .filter(|case| case.plan.creates_nodes())
        .map(|case| case.plan.topology.name.clone())
        .collect()
}

fn print_ledger_hint(ledger: &Path) {
    let path = quoted(&ledger.display().to_string());
    stderr::print(&format!(
        "rounds are appended to {path}; `joinder report --rounds {path}` shows them"
    ));
}

fn print_retain_hints(cluster_names: &BTreeSet<String>, was_aborted: bool) {
    // A cluster of that name may then be another run's.
    if was_aborted {
        stderr::print("--retain keeps any nodes that this run has created: joinder get clusters");
        return;
    }
    for name in cluster_names {
        print_kept_cluster("cluster kept because of --retain", name);
    }
}

fn print_kept_cluster(label: &str, name: &str) {
    stderr::print(&format!(
        "{label}: joinder get nodes --name {name}; joinder delete cluster --name {name}"
    ));
}

/// Prints what a new user can do after the first run that worked.
fn print_first_steps() {
    let page = Path::new(LATEST_LINK).join("report.html");
    if page.exists() {
        stderr::print(&format!(
            "\nIt worked. Open {} to see what happened when. Next: `joinder get workflows` lists more examples, such as known bugs.",
            page.display()
        ));
    }
}
