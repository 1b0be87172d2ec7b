//! `joinder export logs`.

use std::path::PathBuf;

use super::{ATTACH, Ended, Exit, engine, stderr, stdout};
use crate::cluster;

pub(super) async fn logs(name: &str, dir: Option<PathBuf>) -> Ended {
    let dir = dir.unwrap_or_else(|| PathBuf::from("_artifacts").join(format!("logs-{name}")));
    let missing = cluster::attach(&engine().await?, name, ATTACH)
        .await?
        .export_logs(&dir)
        .await;
    let shown = stdout::write(&format!("{}\n", dir.display()));
    if missing.is_empty() {
        return shown;
    }
    stderr::say(&format!(
        "error: some logs could not be read:\n  {}",
        missing.join("\n  ")
    ));
    Ok(Exit::Failed)
}
