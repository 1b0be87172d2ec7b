//! `joinder test workflow`: runs a workflow as kinder does.

use std::path::PathBuf;

use anyhow::anyhow;
use clap::Args;

use super::run_args::RunArgs;
use super::run_command::{OutputStyle, run};
use joinder_frontend::args::{ClusterArgs, DisplayArgs};
use joinder_frontend::{CommandResult, Exit, stderr};
use joinder_run::runner::Enforcement;

#[derive(Debug, Args)]
#[command(
    after_help = "Supports workflow files of version 1 and 2.\n\nExamples:\n  joinder test workflow regular-1.36.yaml\n  joinder test workflow regular-1.36.yaml \"$ARTIFACTS\" --verbose"
)]
pub(crate) struct WorkflowArgs {
    /// The workflow file
    config: PathBuf,
    /// Directory for logs and JUnit files, created if missing [default: the workflow's or $ARTIFACTS, else a new ./kinder-test-workflow*]
    // a String because clap rejects empty paths, and kinder accepts them
    artifacts: Option<String>,
    /// Print the plan without running anything
    #[arg(long)]
    dry_run: bool,
    /// Also show the output of the tasks
    #[arg(long, short)]
    verbose: bool,
    /// Accepted for kinder's sake; after a failure, only cleanup tasks run in any case
    #[arg(long)]
    exit_on_task_error: bool,
    /// Name of the cluster to watch [default: the one that the commands create]
    #[arg(long)]
    name: Option<String>,
    #[command(flatten)]
    enforcement: Enforcement,
}

/// Runs one workflow file as `joinder run` does, but with kinder's output and exit codes.
pub(crate) async fn run_workflow(args: WorkflowArgs) -> CommandResult {
    // This flag is accepted and ignored. With it, kinder exits without clean-up and without JUnit files, which helps nobody.
    let _ = args.exit_on_task_error;
    if args.config.is_dir() {
        let error = anyhow!(
            "{} is a directory, but CONFIG must be a file; `joinder run` runs all workflows in a directory",
            args.config.display()
        );
        return Err(Exit::Unexpected.because(error));
    }

    let run_args = RunArgs {
        files: vec![args.config],
        artifacts: args
            .artifacts
            .filter(|dir| !dir.is_empty())
            .map(PathBuf::from),
        dry_run: args.dry_run,
        cluster: ClusterArgs {
            name: args.name,
            ..ClusterArgs::default()
        },
        enforcement: args.enforcement,
        display: DisplayArgs {
            verbose: args.verbose,
            ..DisplayArgs::default()
        },
        ..RunArgs::default()
    };
    let result = run(&run_args, OutputStyle::Kinder).await;
    Ok(stderr::report_result(result).as_kinder())
}
