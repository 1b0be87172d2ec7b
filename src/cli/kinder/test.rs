//! `joinder test workflow`: runs a workflow as kinder does.

use crate::cli::args::{RunArgs, WorkflowArgs};
use crate::cli::run::{self, OutputStyle};
use crate::cli::{Ended, Exit, stderr};

pub(crate) async fn workflow(args: WorkflowArgs) -> Ended {
    // kinder would stop without cleanup and without JUnit files, which is of no use
    let _ = args.exit_on_task_error;
    if args.config.is_dir() {
        let what = format!(
            "{} is a folder, but CONFIG must be a file; `joinder run` runs all workflows in a folder",
            args.config.display()
        );
        return Err(Exit::Unexpected.because(anyhow::anyhow!(what)));
    }
    let run = RunArgs {
        files: vec![args.config],
        artifacts: args.artifacts.filter(|dir| !dir.is_empty()).map(Into::into),
        dry_run: args.dry_run,
        verbose: args.verbose,
        ..RunArgs::default()
    };
    Ok(stderr::exit(run::run(run, OutputStyle::Kinder).await).as_kinder())
}
