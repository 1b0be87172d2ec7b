//! Saves a cluster to a folder, and starts forks of it: new containers with the saved files, in which kubeadm does not run.
//!
//! Certificates and etcd's member list contain names and addresses, so a fork keeps them. The engine then refuses a second fork, which
//! would have the same etcd member ids.

use std::fs;
use std::io;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures_util::future::join_all;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use thiserror::Error;

use super::cluster_images::ClusterImages;
use super::fork_readiness::RestartedCluster;
use crate::agent_client::AgentError;
use crate::inventory;
use crate::layout::addresses::NetworkOptions;
use crate::layout::pod_subnet::PodSubnets;
use crate::layout::topology::{PlannedNode, Topology};
use crate::networking::network;
use crate::node::{Node, NodeError, copy_from_container, path, saved_file};
use crate::query::api_queries::{ApiError, NodeReadiness};
use crate::running_cluster::{AbsentNode, Cluster};
use joinder_containers::engine::api::Subnet;
use joinder_containers::engine::{Container, ContainerEngine, EngineError, Image, label};
use joinder_containers::image::lookup::local_images;
use joinder_containers::image::{ImageError, ImageProvider, keep_for_saved_cluster};
use joinder_model::event::Role;
use joinder_model::workflow::ClusterSpec;
use joinder_system::clock::Stamp;
use joinder_system::file::open_regular;
use joinder_system::input;
use joinder_system::stop::Stop;
use joinder_system::wait::WaitError;

const DESCRIPTION_FILE: &str = "cluster.json";
/// Increase it if an older joinder would misread a saved cluster.
const FORMAT_VERSION: u32 = 2;
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);

const CHECK_PACKED_SCRIPT: &str = include_str!("../shell/check_packed.sh");

/// The description of a saved cluster. Users store it, so its keys must stay.
#[derive(Debug, Serialize, Deserialize)]
#[serde(expecting = "struct Saved", rename_all = "camelCase")]
pub struct SavedCluster {
    format: u32,
    pub name: String,
    /// Its version, `v1.36.3`.
    pub kubernetes: String,
    /// When it was saved.
    pub time: Timestamp,
    image: String,
    image_id: String,
    /// If `image` is the unpacked copy of a node image, the id of that one. The copy can be made from it again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    unpacked_from: Option<String>,
    network: Ipv4Addr,
    load_balancer: bool,
    nodes: Vec<SavedNode>,
    /// The `cluster` of the workflow that it was created from; joinder 0.2.0 did not save it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    spec: Option<ClusterSpec>,
}

#[derive(Debug, Serialize, Deserialize)]
struct SavedNode {
    name: String,
    role: Role,
    index: u8,
    /// A fork only waits for nodes that were Ready.
    ready: bool,
    /// The size of its file.
    bytes: u64,
}

impl SavedNode {
    /// Describes a node whose archive does not exist yet. Its size is set once it is written.
    fn without_archive(node: &Node, readiness: &NodeReadiness) -> Self {
        Self {
            name: node.name.clone(),
            role: node.role,
            index: node.index,
            ready: readiness.ready.contains(&node.name),
            bytes: 0,
        }
    }

    /// Whether the cluster's subnet has an address for the node's index.
    fn has_valid_index(&self) -> bool {
        (1..=Topology::max_index()).contains(&self.index)
    }

    /// Checks that the node's archive in `dir` still has the size that it had when it was saved.
    fn check_file_size(&self, dir: &Path) -> Result<()> {
        let file = saved_file(dir, self.index);
        let actual_bytes = file_size(&file)?;
        if actual_bytes == self.bytes {
            return Ok(());
        }

        let message = format!("it has {actual_bytes} bytes, but {} were saved", self.bytes);
        Err(ForkError::File(file, io::Error::other(message)))
    }

    fn to_planned_node(&self) -> PlannedNode {
        PlannedNode {
            name: self.name.clone(),
            role: self.role,
            index: self.index,
            version: None,
        }
    }
}

/// What is needed to create the containers of a fork.
#[derive(Debug)]
pub struct ForkPlan {
    pub topology: Topology,
    pub images: ClusterImages,
}

/// Why a cluster cannot be saved or forked.
#[derive(Debug, Error)]
pub enum ForkError {
    #[error("cannot save cluster {cluster:?}: {reason}")]
    CannotSave {
        cluster: String,
        reason: SaveRefusal,
    },
    #[error(
        "cluster {name:?} exists, and the fork needs its name\nhint: joinder delete cluster --name {name}"
    )]
    NameTaken { name: String },
    #[error(
        "the fork needs the network {name:?} with {subnet}; delete the cluster or network {other:?} first"
    )]
    NetworkTaken {
        name: String,
        subnet: Subnet,
        other: String,
    },
    #[error(
        "the node image {image} with the id {id} is missing\n\
         hint: `docker load` it if you have a copy. An image that was built again does not work: create and save the cluster again"
    )]
    ImageMissing { image: String, id: String },
    #[error(
        "the node image {image} is missing\n\
         hint: the version of joinder that saved the cluster makes it again from the image with the id {original_id}; pull or load that one"
    )]
    UnpackedImageMissing { image: String, original_id: String },
    #[error("cannot read the time in a node: {0}")]
    NodeTime(jiff::Error),
    /// A file of the saved cluster cannot be used.
    #[error("{0}: {1}")]
    File(PathBuf, io::Error),
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error(transparent)]
    Node(#[from] NodeError),
    #[error(transparent)]
    Agent(#[from] AgentError),
    /// The cluster did not work again in time.
    #[error(transparent)]
    Wait(#[from] WaitError),
}

/// Why no fork of a cluster could work.
#[derive(Debug, Error)]
pub enum SaveRefusal {
    #[error("only Kubernetes clusters with etcd on their control-plane nodes are supported")]
    NoStackedEtcd,
    #[error(
        "it belongs to a `joinder run`; use `joinder create cluster` for a cluster that you want to save"
    )]
    BelongsToRun,
    #[error("{0}; start it first")]
    NodeAbsent(AbsentNode),
    #[error("no API server answers: {0}")]
    NoApiServer(ApiError),
    #[error("its node image was removed")]
    ImageRemoved,
}

impl ForkError {
    fn cannot_save(cluster: &Cluster, reason: SaveRefusal) -> Self {
        Self::CannotSave {
            cluster: cluster.name.clone(),
            reason,
        }
    }
}

type Result<T, E = ForkError> = std::result::Result<T, E>;

impl SavedCluster {
    /// Collects the description of a running cluster, as the first part of saving it. The cluster is not changed.
    ///
    /// # Errors
    /// [`ForkError::CannotSave`] if a cluster that is started from the saved files could not work.
    pub async fn describe(cluster: &Cluster, engine: &dyn ContainerEngine) -> Result<Self> {
        let first_container = engine.inspect_container(&cluster.first_node().name).await?;
        check_can_be_saved(cluster, &first_container)
            .map_err(|reason| ForkError::cannot_save(cluster, reason))?;

        let readiness = cluster
            .node_readiness()
            .await
            .map_err(|error| ForkError::cannot_save(cluster, SaveRefusal::NoApiServer(error)))?;
        // the cluster's settings, if the container has a label with them
        let spec = inventory::stored_spec(&first_container);
        let Some(image) = find_image(engine, first_container).await? else {
            return Err(ForkError::cannot_save(cluster, SaveRefusal::ImageRemoved));
        };

        let nodes = cluster
            .nodes
            .iter()
            .map(|node| SavedNode::without_archive(node, &readiness))
            .collect();
        let saved_at = read_node_time(cluster).await?;
        let network_address = cluster.subnet().ipv4_range().network();

        Ok(Self {
            format: FORMAT_VERSION,
            name: cluster.name.clone(),
            kubernetes: cluster.kubernetes.clone(),
            time: saved_at,
            image: local_images::image_reference(&image).to_owned(),
            unpacked_from: image.labels.get(label::UNPACKED_FROM).cloned(),
            image_id: image.id,
            network: network_address,
            load_balancer: cluster.load_balancer.is_some(),
            nodes,
            spec,
        })
    }

    /// Saves the cluster to the empty folder `dir`: an archive of each node's files, then this description.
    ///
    /// The nodes are restarted to pack their files. The archives are removed from the nodes afterwards, even if saving failed.
    pub async fn write(
        &mut self,
        cluster: &Cluster,
        engine: &dyn ContainerEngine,
        dir: &Path,
        stop: &Stop,
    ) -> Result<()> {
        let save_result = self.save_node_files(cluster, engine, dir, stop).await;
        let cleanup_result = remove_packed_files(cluster).await;
        save_result?;
        cleanup_result?;

        let file = dir.join(DESCRIPTION_FILE);
        self.write_description(&file)
            .map_err(|error| ForkError::File(file, error))
    }

    /// Saves the files of each node to an archive in `dir`, and records its size. The nodes can only pack their files
    /// early in a boot, so the cluster is restarted for that.
    async fn save_node_files(
        &mut self,
        cluster: &Cluster,
        engine: &dyn ContainerEngine,
        dir: &Path,
        stop: &Stop,
    ) -> Result<()> {
        restart_and_pack_node_files(cluster, stop).await?;
        self.wait_until_ready(cluster, stop).await?;

        let archive_in_node = format!("{}/node.tar", path::SAVE_DIR);
        for node in &mut self.nodes {
            let file = saved_file(dir, node.index);
            copy_from_container(engine, &node.name, &archive_in_node, &file).await?;
            node.bytes = file_size(&file)?;
        }
        Ok(())
    }

    fn write_description(&self, file: &Path) -> io::Result<()> {
        let text = serde_json::to_string_pretty(self)?;
        fs::write(file, text + "\n")
    }

    /// Reads the description in a folder, and checks that the nodes' files are complete.
    pub fn read(dir: &Path) -> Result<Self> {
        let file = dir.join(DESCRIPTION_FILE);
        let saved = Self::read_description(&file).map_err(|error| ForkError::File(file, error))?;

        for node in &saved.nodes {
            node.check_file_size(dir)?;
        }
        Ok(saved)
    }

    /// Reads and validates `cluster.json`. The format is checked first, because a newer format may not deserialize.
    fn read_description(file: &Path) -> io::Result<Self> {
        let json: Value = serde_json::from_reader(input::open(file)?)?;
        if let Some(format) = json["format"].as_u64()
            && format > u64::from(FORMAT_VERSION)
        {
            return Err(io::Error::other("a newer joinder wrote it"));
        }

        let saved: Self = serde_json::from_value(json)?;
        let are_indexes_valid = saved.nodes.iter().all(SavedNode::has_valid_index);
        if saved.nodes.is_empty() || !are_indexes_valid {
            return Err(io::Error::other("its list of nodes is invalid"));
        }
        Ok(saved)
    }

    /// Makes the saved cluster's node image again if it cannot be found. That is only possible if joinder had derived
    /// ("unpacked") it from another image.
    pub async fn restore_node_image(&self, provider: &ImageProvider<'_>) -> Result<(), ImageError> {
        let is_missing = self.find_node_image(provider.engine).await.is_err();
        if is_missing && let Some(original_id) = &self.unpacked_from {
            let _rebuilt_image = provider.unpacked_node_image(original_id).await?;
        }
        Ok(())
    }

    /// Gives the node image a name that belongs to this saved cluster, so that it outlasts its other names. Returns that name, which is
    /// the same each time.
    pub async fn keep_node_image(&self, engine: &dyn ContainerEngine) -> Result<String> {
        let image = self.find_node_image(engine).await?;
        let tag = format!("{}-{}", self.name, self.time.strftime("%Y%m%d-%H%M%S"));
        Ok(keep_for_saved_cluster(engine, &image.id, &tag).await?)
    }

    /// Finds the saved cluster's node image in the engine, by its id or else by its name.
    async fn find_node_image(&self, engine: &dyn ContainerEngine) -> Result<Image> {
        if let Some(image) = engine.inspect_image(&self.image_id).await? {
            return Ok(image);
        }

        // The name can only be trusted for an image that joinder has derived ("unpacked") from another one. Such an
        // image gets a new id each time it is made, but the same name means the same contents.
        let Some(original_id) = &self.unpacked_from else {
            return Err(ForkError::ImageMissing {
                image: self.image.clone(),
                id: self.image_id.clone(),
            });
        };
        match engine.inspect_image(&self.image).await? {
            Some(copy_with_same_name) => Ok(copy_with_same_name),
            None => Err(ForkError::UnpackedImageMissing {
                image: self.image.clone(),
                original_id: original_id.clone(),
            }),
        }
    }

    /// Plans a fork: a new cluster that starts from the saved files. Its certificates and etcd's member list contain names and addresses,
    /// so it needs the same ones as the saved cluster, and the same node image.
    ///
    /// # Errors
    /// If the name or the subnet is taken, or the image is missing.
    pub async fn plan_fork(&self, engine: &dyn ContainerEngine) -> Result<ForkPlan> {
        let subnet = Subnet::containing(self.network);
        self.check_name_is_free(engine).await?;
        self.check_network_is_free(subnet, engine).await?;
        let image = self.find_node_image(engine).await?;

        let spec = self.spec_of_fork();
        let network = NetworkOptions::from_spec(&spec);
        let topology = Topology {
            name: self.name.clone(),
            nodes: self.nodes.iter().map(SavedNode::to_planned_node).collect(),
            network,
            pod_subnets: PodSubnets::default_for(network.ip_family),
            spec,
            subnet: Some(subnet),
            ..Topology::default()
        };
        let images = ClusterImages {
            node: local_images::image_reference(&image).to_owned(),
            ..ClusterImages::default()
        };
        Ok(ForkPlan { topology, images })
    }

    /// Returns the settings for a fork, which are those of the saved cluster without its mounts. A saved cluster may come
    /// from anywhere, so it must not get access to folders of this machine.
    fn spec_of_fork(&self) -> ClusterSpec {
        // joinder 0.2.0 saved no settings, only whether there is a load balancer
        let mut spec = self.spec.clone().unwrap_or_else(|| ClusterSpec {
            load_balancer: Some(self.load_balancer),
            ..ClusterSpec::default()
        });
        for settings in &mut spec.nodes {
            settings.mounts.clear();
        }
        spec
    }

    async fn check_name_is_free(&self, engine: &dyn ContainerEngine) -> Result<()> {
        let clusters = inventory::list_clusters(engine).await?;
        if clusters.iter().any(|cluster| cluster.name == self.name) {
            return Err(ForkError::NameTaken {
                name: self.name.clone(),
            });
        }
        Ok(())
    }

    /// Checks that no network of the engine has the saved cluster's name, or addresses in its subnet.
    async fn check_network_is_free(
        &self,
        subnet: Subnet,
        engine: &dyn ContainerEngine,
    ) -> Result<()> {
        for other in engine.list_networks(&[]).await? {
            if other.name == self.name || network::overlaps(&other, subnet) {
                return Err(ForkError::NetworkTaken {
                    name: self.name.clone(),
                    subnet,
                    other: other.name,
                });
            }
        }
        Ok(())
    }

    /// Waits until a cluster whose nodes have just started can run pods. Only nodes that were Ready when it was saved are waited for.
    /// Returns the time at which the first API server became ready, which is before the end of this wait.
    pub async fn wait_until_ready(&self, cluster: &Cluster, stop: &Stop) -> Result<Stamp> {
        let expected_nodes = self
            .nodes
            .iter()
            .filter(|node| node.ready)
            .map(|node| node.name.as_str())
            .collect();

        let restarted = RestartedCluster {
            cluster,
            name: &self.name,
            expected_nodes,
            saved_at: self.time,
            restarted_at: read_node_time(cluster).await?,
        };
        Ok(restarted.wait_until_ready(stop).await?)
    }
}

/// Checks that the cluster is a Kubernetes cluster with etcd on its control planes ("stacked"), that it does not belong
/// to a `joinder run`, and that all of its nodes run.
fn check_can_be_saved(cluster: &Cluster, first_container: &Container) -> Result<(), SaveRefusal> {
    if cluster.is_etcd_only() || cluster.external_etcd.is_some() {
        return Err(SaveRefusal::NoStackedEtcd);
    }
    let is_owned_by_run = first_container.labels.contains_key(label::OWNER);
    if is_owned_by_run {
        return Err(SaveRefusal::BelongsToRun);
    }
    if let Some(stopped_node) = cluster.absent.first() {
        return Err(SaveRefusal::NodeAbsent(stopped_node.clone()));
    }
    Ok(())
}

/// The image that a container was made from; `None` if it was removed.
async fn find_image(engine: &dyn ContainerEngine, inspected: Container) -> Result<Option<Image>> {
    // The tag in `inspected.image` may have moved to another image since. In that case, only the engine's list of
    // containers shows the original image, by its id.
    let containers = engine.list_containers(&[]).await?;
    let listed = containers
        .into_iter()
        .find(|listed| listed.id == inspected.id);
    let original_image = match listed {
        Some(listed) => listed.image,
        None => inspected.image,
    };

    Ok(engine.inspect_image(&original_image).await?)
}

/// Lets each node pack its own files into an archive inside the node.
///
/// That must happen while nothing else runs there. So a script is installed that the node runs early in its next boot, and the nodes are
/// restarted.
async fn restart_and_pack_node_files(cluster: &Cluster, stop: &Stop) -> Result<()> {
    let script_path = format!("{}/pack", path::SAVE_DIR);
    let script = include_bytes!("../../../../images/node/pack");
    on_each_node(cluster, async |node| {
        node.write_file(&script_path, 0o755, script).await
    })
    .await?;

    restart_all_nodes(cluster, stop).await?;

    on_each_node(cluster, async |node| {
        node.run_script(CHECK_PACKED_SCRIPT, &[path::SAVE_DIR], COMMAND_TIMEOUT)
            .await
    })
    .await
}

/// Kills all nodes, and only then starts them again, so that the data of all etcd members is from the same moment.
///
/// The cluster must not be left stopped: the nodes are started even after an error, and only a second Ctrl-C (`stop.hard`) interrupts.
async fn restart_all_nodes(cluster: &Cluster, stop: &Stop) -> Result<()> {
    let kill_result =
        on_each_node(cluster, async |node| node.kill_container(&stop.hard).await).await;
    let start_result =
        on_each_node(cluster, async |node| node.start_container(&stop.hard).await).await;

    kill_result?;
    start_result
}

async fn remove_packed_files(cluster: &Cluster) -> Result<()> {
    let argv = ["rm", "-rf", path::SAVE_DIR];
    on_each_node(cluster, async |node| node.run(&argv, COMMAND_TIMEOUT).await).await
}

/// Works on all nodes in parallel, and returns the first error after all have finished.
async fn on_each_node<T, E: Into<ForkError>>(
    cluster: &Cluster,
    work: impl AsyncFn(&Node) -> Result<T, E>,
) -> Result<()> {
    for result in join_all(cluster.nodes.iter().map(|node| work(node))).await {
        result.map_err(Into::<ForkError>::into)?;
    }
    Ok(())
}

/// Reads the current time in the first node. The host's time may differ, because the engine may run in a virtual machine.
async fn read_node_time(cluster: &Cluster) -> Result<Timestamp> {
    let output = cluster
        .first_node()
        .run(&["date", "--iso-8601=seconds"], COMMAND_TIMEOUT)
        .await?;
    output.trim().parse().map_err(ForkError::NodeTime)
}

fn file_size(file: &Path) -> Result<u64> {
    match open_regular(file).and_then(|opened| opened.metadata()) {
        Ok(metadata) => Ok(metadata.len()),
        Err(error) => Err(ForkError::File(file.to_owned(), error)),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;

    use super::*;
    use joinder_containers::engine::fake::FakeEngine;
    use joinder_containers::image::lookup::local_images::list_built_node_images;
    use joinder_containers::image::{KeptCopy, remove_unpacked_copies};

    const SAVED_NAME: &str = "joinder/saved:a-20261225-000000";

    /// Writes the description of a cluster of one node, and reads the folder.
    fn read_with(dir: &Path, format: u32, index: u8, bytes: u64) -> Result<SavedCluster> {
        let description = json!({
            "format": format, "name": "a", "kubernetes": "v1.36.3", "time": "2026-12-25T00:00:00Z", "image": "node", "imageId": "sha256:0",
            "network": "10.213.7.0", "loadBalancer": false,
            "nodes": [{"name": "a-control-plane-1", "role": "control-plane", "index": index, "ready": true, "bytes": bytes}],
        });
        fs::write(dir.join(DESCRIPTION_FILE), description.to_string()).expect("written");
        SavedCluster::read(dir)
    }

    /// An engine with one image, and a saved cluster that keeps it.
    async fn keep_image(name: &str, labels: label::Labels) -> (FakeEngine, SavedCluster) {
        let dir = tempfile::tempdir().expect("a folder");
        fs::write(saved_file(dir.path(), 1), "").expect("written");
        let saved = read_with(dir.path(), 1, 1, 0).expect("complete");
        let engine = FakeEngine::new(Arc::new(()));
        engine.add_image(name, labels, []);

        assert_eq!(saved.keep_node_image(&engine).await.unwrap(), SAVED_NAME);
        (engine, saved)
    }

    #[tokio::test]
    async fn a_removed_node_image_stays_for_forks_but_not_for_new_clusters() {
        let labels = label::from_pairs([
            (label::IMAGE, "node"),
            (label::CREATED, "1970-01-01T00:00:00Z"),
        ]);
        let (engine, saved) = keep_image("my/node:1", labels).await;
        let image_of_fork = async || saved.plan_fork(&engine).await.map(|plan| plan.images.node);
        assert_eq!(image_of_fork().await.unwrap(), "my/node:1");
        assert_eq!(list_built_node_images(&engine).await.unwrap().len(), 1);

        engine.remove_image("my/node:1").await.unwrap();
        assert_eq!(image_of_fork().await.unwrap(), SAVED_NAME);
        assert_eq!(list_built_node_images(&engine).await.unwrap(), []);

        engine.remove_image(SAVED_NAME).await.unwrap();
        assert_eq!(engine.list_images(&[]).await.unwrap(), []);
    }

    #[tokio::test]
    async fn an_unpacked_copy_is_only_removed_once_no_saved_cluster_keeps_it() {
        const COPY: &str = "joinder/unpacked:1";
        let cache = tempfile::tempdir().expect("a folder");
        let labels = label::from_pairs([(label::UNPACKED_FROM, "sha256:9")]);
        let (engine, _saved) = keep_image(COPY, labels).await;

        let removal = remove_unpacked_copies(&engine, cache.path()).await.unwrap();
        let kept = KeptCopy {
            name: COPY.into(),
            saved_names: vec![SAVED_NAME.into()],
        };
        assert_eq!((removal.removed, removal.kept), (vec![], vec![kept]));

        engine.remove_image(SAVED_NAME).await.unwrap();
        let removal = remove_unpacked_copies(&engine, cache.path()).await.unwrap();
        assert_eq!(removal.removed, [COPY]);
    }

    #[test]
    fn a_damaged_folder_is_refused_with_the_file_that_is_wrong() {
        let dir = tempfile::tempdir().expect("a folder");
        let dir = dir.path();
        fs::write(saved_file(dir, 1), "four").expect("written");

        read_with(dir, 1, 1, 4).expect("complete");
        for (result, expected) in [
            (read_with(dir, 3, 1, 4), "cluster.json: a newer joinder"),
            (read_with(dir, 1, 250, 4), "cluster.json: its list of nodes"),
            (read_with(dir, 1, 2, 4), "node-2.tar: No such file"),
            (read_with(dir, 1, 1, 5), "node-1.tar: it has 4 bytes, but 5"),
        ] {
            let error = result.expect_err(expected).to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
