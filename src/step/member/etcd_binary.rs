//! Replaces etcd in a node with another version, taken from that version's image.

use crate::cluster::node::{Node, path};
use crate::engine::api::only_file;
use crate::engine::{ContainerSpec, RuntimeError, label};
use crate::step::{Result, StepError, World};

/// The role of a container that never runs.
const ROLE: &str = "etcd-program";

/// Replaces the etcd binary in a node whose etcd is stopped. Its data is kept.
pub(in crate::step) async fn replace_etcd_binary(
    context: &World,
    node: &Node,
    version: &str,
) -> Result<()> {
    let action = format!("put etcd {version} into {}", node.name);
    let Some(image) = context.images.more_etcd.get(version) else {
        return Err(StepError::failed(&action, "no image for this version"));
    };

    let container = format!("{}-{version}", node.name);
    let tar = archive_etcd_binary(context, &container, image)
        .await
        .map_err(|error| StepError::failed(&action, error))?;
    let binary = only_file(&tar).map_err(|error| StepError::failed(&action, error))?;

    node.write(path::ETCD_PROGRAM, 0o755, &binary).await?;
    context
        .events
        .note(format!("etcd of {} is now version {version}", node.name));
    Ok(())
}

/// Returns a tar archive with the image's etcd. The engine can only read files from containers, so a labelled one is created for a moment.
async fn archive_etcd_binary(
    context: &World,
    container: &str,
    image: &str,
) -> Result<Vec<u8>, RuntimeError> {
    let labels = label::common(&context.run, &context.topology.name, context.lifetime);
    let spec = ContainerSpec {
        name: container.to_owned(),
        image: image.to_owned(),
        labels: label::with_role(labels, ROLE),
        cmd: vec![path::ETCD_PROGRAM.into()],
        ..ContainerSpec::default()
    };
    context.runtime.create(&spec).await?;

    let mut tar = Vec::new();
    let read_result = context
        .runtime
        .get(container, path::ETCD_PROGRAM, &mut tar)
        .await;
    context.runtime.remove(container).await?;

    read_result?;
    Ok(tar)
}
