//! Tries whether joinder starts in an image, before nodes are made of it.

use std::path::Path;
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::error::{NodeError, Result};
use super::files::{Overrides, archive_with_agent};
use super::linking::LinkingError;
use crate::agent;
use crate::engine::label::{self, Labels};
use crate::engine::{ContainerSpec, Runtime};
use crate::sys::random;
use crate::sys::wait::{Attempt, Patience, wait};

const EXIT_TIMEOUT: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Lets the program that nodes get print its version, in a temporary container of `image`.
///
/// # Errors
/// [`NodeError::Linking`] if it cannot.
pub async fn check_agent_starts(
    runtime: &dyn Runtime,
    image: &str,
    overrides: &Overrides,
    labels: Labels,
    stop: &CancellationToken,
) -> Result<()> {
    let suffix = random::word(8)
        .map_err(|source| NodeError::host_file(Path::new("/dev/urandom"), source))?;
    let spec = ContainerSpec {
        name: format!("joinder-linking-{suffix}"),
        image: image.to_owned(),
        entrypoint: vec![agent::PATH.into()],
        cmd: vec!["--version".into()],
        labels: label::with_role(labels, "programs"),
        ..ContainerSpec::default()
    };

    runtime.create(&spec).await?;
    let result = run_agent(runtime, &spec, overrides, stop).await;
    runtime.remove(&spec.name).await?;
    result
}

async fn run_agent(
    runtime: &dyn Runtime,
    spec: &ContainerSpec,
    overrides: &Overrides,
    stop: &CancellationToken,
) -> Result<()> {
    let archive = archive_with_agent(overrides, &[])
        .map_err(|source| NodeError::files(&spec.name, source))?;
    runtime.put(&spec.name, archive).await?;
    runtime.start(&spec.name).await?;

    let patience = Patience {
        limit: EXIT_TIMEOUT,
        every: POLL_INTERVAL,
        stop: stop.clone(),
    };
    let exit_code = wait(format!("the end of {}", spec.name), &patience, || {
        poll_exit_code(runtime, &spec.name)
    })
    .await?;
    if exit_code == Some(0) {
        return Ok(());
    }

    let output = runtime.logs(&spec.name, 1).await?;
    Err(LinkingError::from_output(&spec.image, &output).into())
}

async fn poll_exit_code(runtime: &dyn Runtime, name: &str) -> Attempt<Option<i64>> {
    match runtime.container(name).await {
        Ok(container) if container.state == "exited" => Attempt::Done(container.exit_code),
        Ok(container) => Attempt::NotYet(format!("it is {}", container.state)),
        Err(error) => Attempt::Never(error.to_string()),
    }
}
