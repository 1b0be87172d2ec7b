//! kubeadm and kubelet of another version for one node, from the node image of that version. Static pods keep the cluster's version,
//! which is the one in kubeadm's configuration.

use tempfile::TempDir;

use super::running::CreateError;
use crate::cluster::node::{NodeError, NodePlan, copy_from_container, path};
use crate::engine::label::{self, Labels};
use crate::engine::{ContainerSpec, Runtime};
use crate::sys::random;

/// Copies the programs from an image into a node's plan. The files exist as long as the returned value.
pub(super) async fn take(
    image: &str,
    version: &str,
    labels: &Labels,
    plan: &mut NodePlan,
    runtime: &dyn Runtime,
) -> Result<TempDir, CreateError> {
    let node = plan.name.clone();
    let dir = tempfile::tempdir().map_err(|source| NodeError::Files { node, source })?;
    // never started; if it is not removed here, its label lets the normal removal find it
    let name = format!("joinder-programs-{}", random::word(8)?);
    let labels = label::with_role(labels.clone(), "programs");
    runtime
        .create(&ContainerSpec {
            name: name.clone(),
            image: image.to_owned(),
            labels,
            ..ContainerSpec::default()
        })
        .await?;
    let taken = async {
        for from in [path::KUBEADM, path::KUBELET] {
            copy_from_container(runtime, &name, from, dir.path()).await?;
        }
        Ok::<_, NodeError>(())
    };
    let taken = taken.await;
    runtime.remove(&name).await?;
    taken?;
    // custom binaries take precedence
    plan.overrides
        .kubeadm
        .get_or_insert_with(|| dir.path().join("kubeadm"));
    plan.overrides
        .kubelet
        .get_or_insert_with(|| dir.path().join("kubelet"));
    plan.files.push((
        path::VERSION.to_owned(),
        0o644,
        format!("{version}\n").into_bytes(),
    ));
    Ok(dir)
}
