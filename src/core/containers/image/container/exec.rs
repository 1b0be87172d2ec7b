//! Runs a command in a container that has no agent.

use futures_util::StreamExt;

use crate::engine::{ContainerEngine, EngineError};

const UNKNOWN_EXIT_CODE: i64 = -1;

pub(crate) struct ExecResult {
    pub(crate) exit_code: i64,
    /// Standard output and standard error together.
    pub(crate) output: String,
}

/// Runs a command without input in a running container, as `docker exec` does, and waits until it has ended.
pub(crate) async fn run_in_container(
    engine: &dyn ContainerEngine,
    container: &str,
    argv: &[&str],
) -> Result<ExecResult, EngineError> {
    let argv: Vec<String> = argv.iter().copied().map(str::to_owned).collect();
    let mut exec = engine.exec(container, &argv).await?;
    drop(exec.input);

    let mut output = Vec::new();
    while let Some(chunk) = exec.output.next().await {
        output.extend_from_slice(&chunk?.bytes);
    }

    // The output has ended, so the process has too. The exit code is only missing if the engine has lost it.
    let exit_code = engine.exec_exit_code(&exec.id).await?;
    Ok(ExecResult {
        exit_code: exit_code.unwrap_or(UNKNOWN_EXIT_CODE),
        output: String::from_utf8_lossy(&output).into_owned(),
    })
}
