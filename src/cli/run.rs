//! `joinder run`: from its arguments to a run, and from the run to an exit code.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf, absolute};
use std::time::Duration;

use anyhow::anyhow;

use super::args::{CountAs, NodeFlag, RunArgs};
use super::frontend::CliFrontend;
use super::kinder::workflow_output::{self, KinderConsole};
use super::planned_addresses::{find_networks_in_the_way, print_config_changes};
use super::select_cases::load_selected_cases;
use super::{
    CommandResult, Exit, Failure, InvokedAs, OutputFormat, Signals, dry_run, list_cases, rerun,
    stderr, stdout,
};
use crate::plan::{ArtifactsLocation, Language, Plan, PlanOptions};
use crate::report::ArtifactsError;
use crate::runner::{
    ConnectedEngine, EndedRun, FolderLayout, InconclusivePolicy, LATEST_LINK, LoadError,
    NodeOptions, RoundOptions, Run, RunFolder, RunOptions, RunSummary, ScheduledCase, SeededCase,
    base_plan_options, check_replaced_programs, schedule_rounds,
};
use crate::state::Bus;
use crate::sys::clock::Stamp;
use crate::sys::random;
use crate::sys::secret::mask;
use crate::sys::self_usage::ProcessUsage;
use crate::sys::shell::{self, quoted};
use crate::sys::wait::set_patience_factor;
use crate::text::make_printable;

pub(super) const RUN_ID_LENGTH: usize = 8;

/// Which program's output and exit codes to use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OutputStyle {
    /// `joinder run`.
    Joinder,
    /// `test workflow`: any failure is 1, and kinder's closing lines go to standard output.
    Kinder,
}

/// Runs `joinder run`: plans the selected cases of the workflows, and then lists them (`--list`), describes them (`--dry-run`),
/// or runs them.
pub(super) async fn run(args: &RunArgs, style: OutputStyle) -> CommandResult {
    set_patience_factor(args.nodes.patience);
    let run_id = random::word(RUN_ID_LENGTH)?;
    let mut options = run_options(args, style, &run_id)?;

    let mut cases = load_cases(args, &options.plan_options)?;
    if !args.list
        && !args.dry_run
        && let Some(networks) = find_networks_in_the_way(&plans_of(&cases)).await
    {
        options.plan_options.networks = networks;
        cases = load_cases(args, &options.plan_options)?;
    }

    let plans = plans_of(&cases);
    if args.list {
        let format = args.output.unwrap_or_else(OutputFormat::default_for_stdout);
        return list_cases::list_cases(&plans, format);
    }
    if cases.is_empty() {
        // An empty partition, or a rerun without failed cases, is not an error.
        stderr::print(&explain_empty_selection(args));
        return Ok(Exit::Passed);
    }
    warn_of_flags_without_effect(args, &plans);
    if args.dry_run {
        return print_dry_run(&plans, &options.nodes, style);
    }

    let schedule = schedule_rounds(&cases, &options.rounds)?;
    print_config_changes(&plans);
    let command = RunCommand {
        args,
        style,
        run_id,
        options,
        signals: Signals::listen(),
    };
    let result = command.execute(schedule).await;
    command.signals.apply_to_result(result)
}

fn plans_of(cases: &[SeededCase]) -> Vec<&Plan> {
    cases.iter().map(|case| case.plan.as_ref()).collect()
}

fn run_options(args: &RunArgs, style: OutputStyle, run_id: &str) -> Result<RunOptions, LoadError> {
    Ok(RunOptions {
        plan_options: PlanOptions {
            cluster_name: args.nodes.name.clone(),
            fast: args.nodes.fast,
            cluster: args.cluster.load()?,
            cases: args.select.cases.clone(),
            artifacts: artifacts_for_templates(args, style, run_id),
            ..base_plan_options(&args.vars.vars)
        },
        nodes: args.node_options(),
        rounds: RoundOptions {
            repeat: args.rounds.repeat,
            until_fail: args.rounds.until_fail,
            ledger: args.rounds.ledger.clone(),
        },
        inconclusive: match args.inconclusive {
            None => InconclusivePolicy::Report,
            Some(CountAs::Pass) => InconclusivePolicy::CountAsPassed,
            Some(CountAs::Fail) => InconclusivePolicy::CountAsFailed,
        },
        artifacts: args.artifacts.clone(),
        layout: match style {
            OutputStyle::Joinder => FolderLayout::Joinder,
            OutputStyle::Kinder => FolderLayout::Kinder,
        },
        retain: args.nodes.retain,
        verbose: args.verbose,
        is_quiet: false,
    })
}

/// The folder that a workflow in kinder's language sees as `ARTIFACTS`. A folder from the command line is `Fixed`. Any other is
/// only a `Fallback`, for the case that neither the workflow nor the environment names one.
fn artifacts_for_templates(args: &RunArgs, style: OutputStyle, run_id: &str) -> ArtifactsLocation {
    if let Some(folder) = &args.artifacts {
        return ArtifactsLocation::Fixed(absolute_if_possible(folder));
    }
    if args.dry_run || args.list {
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
fn load_cases(args: &RunArgs, request: &PlanOptions) -> Result<Vec<SeededCase>, Failure> {
    if let Some(dir) = &args.rounds.rerun_failed {
        return rerun::plan_failed_cases(dir, request, args);
    }

    let plans = load_selected_cases(&args.files, request, &args.select)?;
    let seed = match args.rounds.seed {
        Some(seed) => seed,
        None => random::seed()?,
    };
    Ok(plans
        .into_iter()
        .map(|plan| SeededCase::new(plan, seed))
        .collect())
}

fn warn_of_flags_without_effect(args: &RunArgs, plans: &[&Plan]) {
    const FOR_KUBERNETES: [&str; 3] = ["--config", "--endpoint", "--fast"];

    let mut warned_files = BTreeSet::new();
    for plan in plans.iter().filter(|plan| warned_files.insert(&plan.file)) {
        let (is_kinders, reason) = match plan.language {
            Language::V1 { .. } => (true, "it is in kinder's language, and only runs commands"),
            Language::V2 if plan.topology.is_etcd_only() => (false, "its cluster is etcd alone"),
            Language::V2 => continue,
        };
        for NodeFlag { name, is_given, .. } in args.node_flags() {
            if is_given && (FOR_KUBERNETES.contains(&name) || (is_kinders && name == "--ip-family"))
            {
                stderr::warn(format!("{name} changes nothing in {}: {reason}", plan.file));
            }
        }
    }
}

/// Says why there is no case to run. Only `--rerun-failed` and `--partition` can cause that.
fn explain_empty_selection(args: &RunArgs) -> String {
    if let Some(dir) = &args.rounds.rerun_failed {
        return format!("no case of {} failed; nothing to run", dir.display());
    }
    let partition = args
        .select
        .partition
        .map(|partition| partition.to_string())
        .unwrap_or_default();
    format!("partition {partition} contains no cases; nothing to run")
}

/// Prints the plans for `--dry-run`. Fails if a real run would refuse the programs that `node_options` put into the nodes.
///
/// A workflow in kinder's language is printed as kinder does it if the output has kinder's style. All else has joinder's format.
fn print_dry_run(plans: &[&Plan], node_options: &NodeOptions, style: OutputStyle) -> CommandResult {
    let mut text = String::new();
    for plan in plans {
        let is_kinder_workflow = plan.language != Language::V2;
        if !is_kinder_workflow {
            check_replaced_programs(plan, node_options)?;
        }

        if is_kinder_workflow && style == OutputStyle::Kinder {
            plan.warnings().for_each(stderr::warn);
            text += &workflow_output::describe_plan(plan);
        } else {
            text += &make_printable(&dry_run::describe_plan(plan, node_options));
        }
    }
    stdout::print_text(&text)
}

/// A call of `joinder run` that has cases to run.
struct RunCommand<'a> {
    args: &'a RunArgs,
    style: OutputStyle,
    run_id: String,
    options: RunOptions,
    signals: Signals,
}

impl RunCommand<'_> {
    /// Runs the scheduled cases, completes their reports, prints hints at what to do next, and returns the exit code.
    async fn execute(&self, schedule: Vec<ScheduledCase>) -> CommandResult {
        let started = Stamp::now();
        let engine = self.connect_if_needed(&schedule).await?;
        // Each run leaves a link to its folder, so without that link the user is probably new.
        let is_first_run = !Path::new(LATEST_LINK).exists();
        let cluster_names = cluster_names(&schedule);

        let events = Bus::new();
        let kinder_console = self.start_kinder_console(&events);
        let ended_run = self.run_cases(schedule, engine.as_ref(), &events).await?;

        // A case that could not be set up, for example for lack of an image, ends the run, but the reports are still completed.
        let setup_failure = ended_run.setup_error.map(Failure::from);
        let exit = self.exit_code(ended_run.summary, setup_failure.as_ref());
        let duration = Stamp::now().since(started);
        self.report_own_resource_use(&events, duration);
        let artifacts_error = ended_run.recording.finish(exit.code(), duration).await;
        if let Some(console) = kinder_console {
            let has_complete_record = artifacts_error.is_none();
            console.finish(duration, has_complete_record).await;
        }
        self.print_hints(ended_run.ledger.as_deref(), &cluster_names);

        if let Some(failure) = setup_failure {
            return Err(failure);
        }
        if exit == Exit::Passed {
            check_artifacts_are_complete(artifacts_error)?;
            if is_first_run && !ended_run.summary.has_inconclusive_case {
                print_first_steps();
            }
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

    /// Hands the scheduled cases to the runner. `engine` is `None` if no case needs the container engine.
    async fn run_cases(
        &self,
        schedule: Vec<ScheduledCase>,
        engine: Option<&ConnectedEngine>,
        events: &Bus,
    ) -> Result<EndedRun, Failure> {
        let run = Run {
            id: &self.run_id,
            options: &self.options,
            engine,
            events,
            stop: &self.signals.stop,
            frontend: &CliFrontend,
            repeat_command: &|case| self.repeat_command(case),
        };
        Ok(run.execute(schedule).await?)
    }

    /// With `--verbose`, tells how much of the machine joinder's own process has used in a run of this `duration`.
    fn report_own_resource_use(&self, events: &Bus, duration: Duration) {
        if self.args.verbose
            && let Some(usage) = ProcessUsage::current()
        {
            events.note(format!("joinder itself used {}", usage.describe(duration)));
        }
    }

    /// Tells the user what the run has left: the file with the results of repeated cases (`ledger`), and clusters that were kept.
    fn print_hints(&self, ledger: Option<&Path>, cluster_names: &BTreeSet<String>) {
        if let Some(ledger) = ledger {
            print_ledger_hint(ledger);
        }
        if self.options.retain && !self.signals.is_aborted() {
            print_retain_hints(cluster_names);
        }
    }

    /// Connects to the container engine, unless all workflows are in kinder's language (version 1). Those only run commands,
    /// which connect by themselves.
    async fn connect_if_needed(
        &self,
        schedule: &[ScheduledCase],
    ) -> anyhow::Result<Option<ConnectedEngine>> {
        if schedule
            .iter()
            .any(|case| case.plan.language == Language::V2)
        {
            Ok(Some(self.signals.connect_engine().await?))
        } else {
            Ok(None)
        }
    }

    /// The exit code of the run: that of a signal, else that of a failure to set up a case, else that of the cases' results.
    fn exit_code(&self, summary: RunSummary, setup_failure: Option<&Failure>) -> Exit {
        let exit_without_signal = match setup_failure {
            Some(failure) => failure.exit,
            None => summary.conclusion.into(),
        };
        let exit = self.signals.apply_to_exit(exit_without_signal);

        match self.style {
            OutputStyle::Joinder => exit,
            OutputStyle::Kinder => exit.as_kinder(),
        }
    }

    fn repeat_command(&self, case: &ScheduledCase) -> String {
        match self.style {
            OutputStyle::Joinder => joinder_repeat_command(self.args, case),
            OutputStyle::Kinder => kinder_repeat_command(self.args, &case.plan),
        }
    }
}

/// The command that runs one case again, with all options that affect it.
fn joinder_repeat_command(args: &RunArgs, case: &ScheduledCase) -> String {
    let plan = &case.plan;
    let mut words = vec!["joinder".to_owned(), "run".to_owned(), plan.file.clone()];

    for (name, value) in &args.vars.vars {
        words.extend(["--var".to_owned(), format!("{name}={value}")]);
    }
    if !plan.matrix_values.is_empty() {
        words.extend(["--case".to_owned(), list_cases::format_matrix_values(plan)]);
    }
    if case.rounds > 1 || plan.uses_round_seed() {
        words.extend(["--seed".to_owned(), case.seed.to_string()]);
    }
    for flag in args.node_flags() {
        if flag.is_given {
            words.push(flag.name.to_owned());
            words.extend(flag.value);
        }
    }

    let masked: Vec<String> = words.iter().map(|word| mask(word).into_owned()).collect();
    shell::command_line(&masked)
}

fn kinder_repeat_command(args: &RunArgs, plan: &Plan) -> String {
    let mut command = format!("joinder test workflow {}", quoted(&plan.file));
    if let Some(folder) = &args.artifacts {
        command.push(' ');
        command += &quoted(&folder.display().to_string());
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

fn print_retain_hints(cluster_names: &BTreeSet<String>) {
    for name in cluster_names {
        stderr::print(&format!(
            "cluster kept because of --retain: joinder get nodes --name {name}; joinder delete cluster --name {name}"
        ));
    }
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
