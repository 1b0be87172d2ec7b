//! `joinder export logs`.

use std::path::{Path, PathBuf};

use joinder_frontend::connect::{attach_cluster, connect_runtime};
use joinder_frontend::{CommandResult, Exit, stderr, stdout};
use joinder_run::runner::ARTIFACTS_ROOT;

/// Writes the logs of the cluster's nodes into `dir`, and prints the folder's path. Fails if some logs could not be read.
pub(crate) async fn export_logs(name: &str, dir: Option<PathBuf>) -> CommandResult {
    let dir = dir.unwrap_or_else(|| Path::new(ARTIFACTS_ROOT).join(format!("logs-{name}")));
    let runtime = connect_runtime().await?;
    let errors = attach_cluster(&runtime, name)
        .await?
        .export_logs(&dir)
        .await;

    let print_result = stdout::print_text(&format!("{}\n", dir.display()));
    if errors.is_empty() {
        return print_result;
    }
    stderr::print(&format!(
        "error: some logs could not be read:\n  {}",
        errors.join("\n  ")
    ));
    Ok(Exit::Failed)
}
