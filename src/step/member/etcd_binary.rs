//! Replaces etcd in a node with another version, taken from that version's image.

use crate::cluster::node::{Node, path};
use crate::engine::api::only_file;
use crate::engine::{ContainerSpec, RuntimeError, label};
use crate::step::{Result, StepError, World};

/// The role of a container that never runs.
const ROLE: &str = "etcd-program";

/// Replaces the etcd binary in a node whose etcd is stopped. Its data is kept.
///
/// # Errors
/// [`StepError::Failed`] with the reason.
pub(in crate::step) async fn replace(world: &World, node: &Node, version: &str) -> Result<()> {
    let failed =
        |why: String| StepError::Failed(format!("put etcd {version} into {}: {why}", node.name));
    let image = world
        .images
        .more_etcd
        .get(version)
        .ok_or_else(|| failed("no image for this version".into()))?;
    let tar = taken_out(world, &format!("{}-{version}", node.name), image)
        .await
        .map_err(|e| failed(e.to_string()))?;
    let program = only_file(&tar).map_err(|e| failed(e.to_string()))?;
    node.write(path::ETCD_PROGRAM, 0o755, &program).await?;
    world
        .events
        .note(format!("etcd of {} is now version {version}", node.name));
    Ok(())
}

/// The engine can only read files from containers, so a labelled one is created for a moment.
async fn taken_out(world: &World, name: &str, image: &str) -> Result<Vec<u8>, RuntimeError> {
    let labels = label::with_role(
        label::common(&world.run, &world.topology.name, world.lifetime),
        ROLE,
    );
    let spec = ContainerSpec {
        name: name.to_owned(),
        image: image.to_owned(),
        labels,
        cmd: vec![path::ETCD_PROGRAM.into()],
        ..ContainerSpec::default()
    };
    world.runtime.create(&spec).await?;
    let mut tar = Vec::new();
    let got = world.runtime.get(name, path::ETCD_PROGRAM, &mut tar).await;
    world.runtime.remove(name).await?;
    got.map(|()| tar)
}
