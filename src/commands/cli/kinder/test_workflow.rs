//! `joinder test workflow`: runs a workflow as kinder does.

use std::path::PathBuf;

use anyhow::anyhow;

use crate::cli::args::{ClusterArgs, DisplayArgs, RunArgs, WorkflowArgs};
use crate::cli::run::{self, OutputStyle};
use crate::cli::{CommandResult, Exit, stderr};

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
    let result = run::run(&run_args, OutputStyle::Kinder).await;
    Ok(stderr::report_result(result).as_kinder())
}
