//! Tries whether joinder starts in an image, and what the kernel supports, before nodes are made of it.

use std::path::Path;
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::dynamic_linking::LinkingError;
use super::initial_files::{FileOverrides, archive_with_agent};
use super::node_error::{NodeError, Result};
use joinder_agent::traffic::TrafficCommand;
use joinder_containers::engine::label::{self, Labels};
use joinder_containers::engine::{ContainerEngine, ContainerSpec};
use joinder_system::random;
use joinder_system::wait::{Attempt, WaitError, WaitOptions, wait};

/// The role label of a temporary container, which keeps it from counting as a node.
pub(crate) const HELPER_CONTAINER_ROLE: &str = "programs";
/// How many random characters end the name of a temporary container.
pub(crate) const NAME_SUFFIX_LENGTH: usize = 8;

const EXIT_TIMEOUT: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Checks that joinder's own program, which runs in each node as its agent, can start in `image`. It is copied into a temporary container,
/// and asked for its version.
///
/// # Errors
/// [`NodeError::Linking`] if it cannot start there, because it is linked dynamically to libraries that the image lacks.
pub async fn check_agent_starts(
    engine: &dyn ContainerEngine,
    image: &str,
    overrides: &FileOverrides,
    labels: Labels,
    stop: &CancellationToken,
) -> Result<()> {
    let spec = ContainerSpec {
        entrypoint: vec![joinder_agent::PROGRAM_PATH.into()],
        cmd: vec!["--version".into()],
        ..helper_container("linking", image, labels)?
    };
    match try_agent(engine, &spec, overrides, stop).await? {
        // The likely cause is a missing or outdated shared library, which the loader names in its last line.
        Some(last_line) => Err(LinkingError::from_output(image, &last_line).into()),
        None => Ok(()),
    }
}

/// Returns why a node cannot use netem, if it cannot. Only trying shows whether the kernel can load that module.
pub async fn find_netem_problem(
    engine: &dyn ContainerEngine,
    image: &str,
    labels: Labels,
    stop: &CancellationToken,
) -> Result<Option<String>> {
    let spec = ContainerSpec {
        entrypoint: TrafficCommand::TryNetem.to_argv(),
        capabilities: vec!["NET_ADMIN".into()],
        ..helper_container("netem", image, labels)?
    };
    try_agent(engine, &spec, &FileOverrides::default(), stop).await
}

fn helper_container(purpose: &str, image: &str, labels: Labels) -> Result<ContainerSpec> {
    let suffix = random::word(NAME_SUFFIX_LENGTH)
        .map_err(|source| NodeError::host_file(Path::new("/dev/urandom"), source))?;
    Ok(ContainerSpec {
        name: format!("joinder-{purpose}-{suffix}"),
        image: image.to_owned(),
        labels: label::with_role(labels, HELPER_CONTAINER_ROLE),
        ..ContainerSpec::default()
    })
}

/// Runs joinder in a temporary container. Returns its last line if it has failed.
async fn try_agent(
    engine: &dyn ContainerEngine,
    spec: &ContainerSpec,
    overrides: &FileOverrides,
    stop: &CancellationToken,
) -> Result<Option<String>> {
    engine.create_container(spec).await?;
    let result = copy_and_run_agent(engine, spec, overrides, stop).await;
    engine.remove_container(&spec.name).await?;
    result
}

async fn copy_and_run_agent(
    engine: &dyn ContainerEngine,
    spec: &ContainerSpec,
    overrides: &FileOverrides,
    stop: &CancellationToken,
) -> Result<Option<String>> {
    let no_other_files = [];
    let archive = archive_with_agent(overrides, &no_other_files)
        .map_err(|source| NodeError::files(&spec.name, source))?;
    engine.upload_archive(&spec.name, archive).await?;
    engine.start_container(&spec.name).await?;

    let exit_code = wait_for_exit(engine, &spec.name, stop).await?;
    if exit_code == Some(0) {
        return Ok(None);
    }
    let line_count = 1;
    Ok(Some(engine.container_logs(&spec.name, line_count).await?))
}

/// Waits until the container has exited. Returns its exit code, if the engine reports one.
async fn wait_for_exit(
    engine: &dyn ContainerEngine,
    name: &str,
    stop: &CancellationToken,
) -> Result<Option<i64>, WaitError> {
    let condition = format!("the end of {name}");
    let wait_options = WaitOptions {
        limit: EXIT_TIMEOUT,
        interval: POLL_INTERVAL,
        stop: stop.clone(),
    };
    wait(condition, &wait_options, || poll_exit_code(engine, name)).await
}

/// Checks once whether the container has exited. If it has, the result is its exit code, if the engine reports one.
async fn poll_exit_code(engine: &dyn ContainerEngine, name: &str) -> Attempt<Option<i64>> {
    match engine.inspect_container(name).await {
        Ok(container) if container.state == "exited" => Attempt::Done(container.exit_code),
        Ok(container) => Attempt::NotYet(format!("it is {}", container.state)),
        Err(error) => Attempt::Never(error.to_string()),
    }
}
