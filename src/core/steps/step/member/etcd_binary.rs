//! Replaces etcd in a node with another version, taken from that version's image.

use crate::step::{CaseContext, Result, StepError};
use joinder_cluster::node::{Node, path};
use joinder_containers::engine::api::read_single_file;
use joinder_containers::engine::{ContainerSpec, EngineError, label};

/// The role of a container that never runs.
const ROLE: &str = "etcd-program";

/// Replaces the etcd binary in a node whose etcd is stopped. Its data is kept.
pub(crate) async fn replace_etcd_binary(
    context: &CaseContext,
    node: &Node,
    version: &str,
) -> Result<()> {
    let action = format!("put etcd {version} into {}", node.name);
    let Some(image) = context.images.etcd_images.get(version) else {
        return Err(StepError::failed(&action, "no image for this version"));
    };

    let temporary_container_name = format!("{}-{version}", node.name);
    let tar = extract_etcd_from_image(context, &temporary_container_name, image)
        .await
        .map_err(|error| StepError::failed(&action, error))?;
    let binary = read_single_file(&tar).map_err(|error| StepError::failed(&action, error))?;

    node.write_file(path::ETCD_PROGRAM, 0o755, &binary).await?;
    context
        .events
        .note(format!("etcd of {} is now version {version}", node.name));
    Ok(())
}

/// Returns a tar archive with the etcd binary of `image`. The engine can only read files from containers, so this creates one
/// with the name `container`, never starts it, and removes it again.
async fn extract_etcd_from_image(
    context: &CaseContext,
    container: &str,
    image: &str,
) -> Result<Vec<u8>, EngineError> {
    let labels = label::for_cluster(&context.run_id, &context.topology.name, context.lifetime);
    let spec = ContainerSpec {
        name: container.to_owned(),
        image: image.to_owned(),
        labels: label::with_role(labels, ROLE),
        cmd: vec![path::ETCD_PROGRAM.into()],
        ..ContainerSpec::default()
    };
    context.engine.create_container(&spec).await?;

    let mut tar = Vec::new();
    let read_result = context
        .engine
        .download_archive(container, path::ETCD_PROGRAM, &mut tar)
        .await;
    context.engine.remove_container(container).await?;

    read_result?;
    Ok(tar)
}
