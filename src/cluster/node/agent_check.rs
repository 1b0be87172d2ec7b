//! Tries whether joinder starts in an image, before nodes are made of it.

use std::path::Path;
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::error::{NodeError, Result};
use super::files::{FileOverrides, archive_with_agent};
use super::linking::LinkingError;
use crate::agent;
use crate::engine::label::{self, Labels};
use crate::engine::{ContainerEngine, ContainerSpec};
use crate::sys::random;
use crate::sys::wait::{Attempt, WaitOptions, wait};

const EXIT_TIMEOUT: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Lets the program that nodes get print its version, in a temporary container of `image`.
///
/// # Errors
/// [`NodeError::Linking`] if it cannot.
pub async fn check_agent_starts(
    runtime: &dyn ContainerEngine,
    image: &str,
    overrides: &FileOverrides,
    labels: Labels,
    stop: &CancellationToken,
) -> Result<()> {
    let suffix = random::word(8)
        .map_err(|source| NodeError::host_file(Path::new("/dev/urandom"), source))?;
    let spec = ContainerSpec {
        name: format!("joinder-linking-{suffix}"),
        image: image.to_owned(),
        entrypoint: vec![agent::PROGRAM_PATH.into()],
        cmd: vec!["--version".into()],
        labels: label::with_role(labels, "programs"),
        ..ContainerSpec::default()
    };

    runtime.create_container(&spec).await?;
    let result = run_agent(runtime, &spec, overrides, stop).await;
    runtime.remove_container(&spec.name).await?;
    result
}

async fn run_agent(
    runtime: &dyn ContainerEngine,
    spec: &ContainerSpec,
    overrides: &FileOverrides,
    stop: &CancellationToken,
) -> Result<()> {
    let archive = archive_with_agent(overrides, &[])
        .map_err(|source| NodeError::files(&spec.name, source))?;
    runtime.upload_archive(&spec.name, archive).await?;
    runtime.start_container(&spec.name).await?;

    let patience = WaitOptions {
        limit: EXIT_TIMEOUT,
        interval: POLL_INTERVAL,
        stop: stop.clone(),
    };
    let exit_code = wait(format!("the end of {}", spec.name), &patience, || {
        poll_exit_code(runtime, &spec.name)
    })
    .await?;
    if exit_code == Some(0) {
        return Ok(());
    }

    let output = runtime.container_logs(&spec.name, 1).await?;
    Err(LinkingError::from_output(&spec.image, &output).into())
}

async fn poll_exit_code(runtime: &dyn ContainerEngine, name: &str) -> Attempt<Option<i64>> {
    match runtime.inspect_container(name).await {
        Ok(container) if container.state == "exited" => Attempt::Done(container.exit_code),
        Ok(container) => Attempt::NotYet(format!("it is {}", container.state)),
        Err(error) => Attempt::Never(error.to_string()),
    }
}
