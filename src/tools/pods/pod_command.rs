//! `joinder pod`: joinder inside a pod of `--on kubernetes`. Only joinder itself calls this.

use std::path::PathBuf;

use clap::Subcommand;
use tokio::io::{BufReader, stdin, stdout};

use crate::{serve, supervise};
use joinder_frontend::{CommandResult, Exit, Signals, stderr};

#[derive(Debug, Subcommand)]
pub enum PodCommand {
    /// Run the command that arrives in this directory
    Supervise { folder: PathBuf },
    /// Exchange files and results on standard input and output
    Serve { folder: PathBuf },
}

/// Runs `joinder pod`, joinder's side inside a pod of `--on kubernetes`. `supervise` runs the user's command and
/// passes on its exit code. `serve` exchanges files and results over standard input and output.
pub async fn run_in_pod(command: &PodCommand) -> CommandResult {
    match command {
        PodCommand::Supervise { folder } => {
            let signals = Signals::listen();
            let exit_code = supervise(folder, &signals.stop, &stderr::print).await?;
            Ok(Exit::Remote(exit_code))
        }
        PodCommand::Serve { folder } => {
            serve(folder, BufReader::new(stdin()), stdout()).await?;
            Ok(Exit::Passed)
        }
    }
}
