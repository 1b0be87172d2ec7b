//! Saves a cluster to a folder, and starts forks of it: new containers with the saved files, in which kubeadm does not run.
//!
//! Certificates and etcd's member list contain names and addresses, so a fork keeps them. The engine then refuses a second fork, which
//! would have the same etcd member ids.

use std::io;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures_util::future::join_all;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use thiserror::Error;

use super::node::{Node, NodeError, Role, copy_from_container, path, saved_file};
use super::{Cluster, Images, NodePlace, Topology, network};
use crate::agent::AgentError;
use crate::engine::api::Subnet;
use crate::engine::{Runtime, RuntimeError, label};
use crate::image::lookup::local_images;
use crate::sys::clock::Stamp;
use crate::sys::file::open_regular;
use crate::sys::input;
use crate::sys::stop::Stop;
use crate::sys::wait::{Attempt, Patience, WaitError, wait};

/// The file that describes a saved cluster.
const DESCRIPTION: &str = "cluster.json";
/// Increase it if an older joinder would misread a saved cluster.
const FORMAT: u32 = 1;
/// Time limit for a cluster to work again after all its nodes have started.
const RESTART: Duration = Duration::from_mins(5);
/// Time limit for a short command in a node.
const COMMAND: Duration = Duration::from_secs(30);
/// The components that elect a leader, with a lease of the same name.
const LEADERS: [&str; 2] = ["kube-controller-manager", "kube-scheduler"];
const DNS_PODS: &str = "/api/v1/namespaces/kube-system/pods?labelSelector=k8s-app%3Dkube-dns&fieldSelector=status.phase%3DRunning";

/// The description of a saved cluster.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Saved {
    format: u32,
    /// The cluster's name.
    pub name: String,
    /// Its version, `v1.36.3`.
    pub kubernetes: String,
    /// When it was saved.
    pub time: Timestamp,
    image: String,
    image_id: String,
    network: Ipv4Addr,
    load_balancer: bool,
    nodes: Vec<SavedNode>,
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

/// Why a cluster cannot be saved or forked.
#[derive(Debug, Error)]
pub enum ForkError {
    /// What is wrong, and what to do.
    #[error("{0}")]
    Refused(String),
    /// A file of the saved cluster cannot be used.
    #[error("{0}: {1}")]
    File(PathBuf, io::Error),
    /// The engine reported an error.
    #[error(transparent)]
    Engine(#[from] RuntimeError),
    /// A node did not start.
    #[error(transparent)]
    Node(#[from] NodeError),
    /// A command in a node failed.
    #[error(transparent)]
    Agent(#[from] AgentError),
    /// The cluster did not work again in time.
    #[error(transparent)]
    Wait(#[from] WaitError),
}

type Result<T, E = ForkError> = std::result::Result<T, E>;

impl Saved {
    /// Describes a running cluster, and changes nothing.
    ///
    /// # Errors
    /// [`ForkError::Refused`] if no fork of it could work.
    pub async fn describe(cluster: &Cluster, runtime: &dyn Runtime) -> Result<Self> {
        let refused = |why: &str| {
            ForkError::Refused(format!("cannot save cluster {:?}: {why}", cluster.name))
        };
        let first = runtime.container(&cluster.first().name).await?;
        if cluster.is_etcd_alone() || cluster.external_etcd.is_some() {
            return Err(refused(
                "only Kubernetes clusters with etcd on their control planes are supported",
            ));
        }
        if first.labels.contains_key(label::OWNER) {
            return Err(refused(
                "it belongs to a `joinder run`; use `joinder create cluster` for a cluster that you want to save",
            ));
        }
        if let Some(absent) = cluster.absent.first() {
            return Err(refused(&format!("{absent}; start it first")));
        }
        let (ready, _) = cluster
            .ready_nodes()
            .await
            .map_err(|why| refused(&format!("no API server answers: {why}")))?;
        // the list has the image's id if its name was given to another image since
        let listed = runtime
            .containers(&[])
            .await?
            .into_iter()
            .find(|container| container.id == first.id)
            .unwrap_or(first);
        let image = runtime
            .image(&listed.image)
            .await?
            .ok_or_else(|| refused("its node image was removed"))?;
        let node = |node: &Node| SavedNode {
            name: node.name.clone(),
            role: node.role,
            index: node.index,
            ready: ready.contains(&node.name),
            bytes: 0,
        };
        Ok(Self {
            format: FORMAT,
            name: cluster.name.clone(),
            kubernetes: cluster.kubernetes.clone(),
            time: now(cluster).await?,
            image: local_images::reference(&image).to_owned(),
            image_id: image.id,
            network: Subnet::of(cluster.first().address).host(0),
            load_balancer: cluster.load_balancer.is_some(),
            nodes: cluster.nodes.iter().map(|one| node(one)).collect(),
        })
    }

    /// Restarts all nodes, and writes their files and the description to an empty folder.
    ///
    /// # Errors
    /// [`ForkError`]. The nodes are started again in any case.
    pub async fn write(
        mut self,
        cluster: &Cluster,
        runtime: &dyn Runtime,
        dir: &Path,
        stop: &Stop,
    ) -> Result<()> {
        let copied = async {
            pack(cluster, stop).await?;
            self.wait_until_ready(cluster, stop).await?;
            for node in &mut self.nodes {
                let file = saved_file(dir, node.index);
                copy_from_container(
                    runtime,
                    &node.name,
                    &format!("{}/node.tar", path::SAVE),
                    &file,
                )
                .await?;
                node.bytes = size(&file)?;
            }
            Ok::<_, ForkError>(())
        };
        let copied = copied.await;
        let removed = on_each(cluster, async |node| {
            node.run_quietly(&["rm", "-rf", path::SAVE], COMMAND).await
        })
        .await;
        copied.and(removed)?;
        let file = dir.join(DESCRIPTION);
        let text = serde_json::to_string_pretty(&self).map_err(io::Error::from);
        text.and_then(|text| std::fs::write(&file, text + "\n"))
            .map_err(|e| ForkError::File(file, e))
    }

    /// Reads the description in a folder, and checks that the nodes' files are complete.
    ///
    /// # Errors
    /// What is wrong with which file.
    pub fn read(dir: &Path) -> Result<Self> {
        let file = dir.join(DESCRIPTION);
        let read = || {
            let value: Value = serde_json::from_reader(input::open(&file)?)?;
            if value["format"].as_u64() > Some(FORMAT.into()) {
                return Err(io::Error::other("a newer joinder wrote it"));
            }
            let saved: Self = serde_json::from_value(value)?;
            let has_address =
                |node: &SavedNode| (1..=Topology::MOST_NODES).contains(&node.index.into());
            if saved.nodes.is_empty() || !saved.nodes.iter().all(has_address) {
                return Err(io::Error::other("its list of nodes is invalid"));
            }
            Ok(saved)
        };
        let saved = read().map_err(|e| ForkError::File(file, e))?;
        for node in &saved.nodes {
            let file = saved_file(dir, node.index);
            let bytes = size(&file)?;
            if bytes != node.bytes {
                return Err(ForkError::File(
                    file,
                    io::Error::other(format!(
                        "it has {bytes} bytes, but {} were saved",
                        node.bytes
                    )),
                ));
            }
        }
        Ok(saved)
    }

    /// The nodes and the image of a fork.
    ///
    /// # Errors
    /// [`ForkError::Refused`] if its name or its addresses are taken, or its image is missing.
    pub async fn plan(&self, runtime: &dyn Runtime) -> Result<(Topology, Images)> {
        let (name, subnet) = (&self.name, Subnet::of(self.network));
        let refused = |why: String| Err(ForkError::Refused(why));
        if super::clusters(runtime)
            .await?
            .iter()
            .any(|cluster| cluster.name == *name)
        {
            return refused(format!(
                "cluster {name:?} exists, and the fork needs its name\nhint: joinder delete cluster --name {name}"
            ));
        }
        if let Some(other) = runtime
            .networks(&[])
            .await?
            .iter()
            .find(|other| other.name == *name || network::overlaps(other, subnet))
        {
            let other = &other.name;
            return refused(format!(
                "the fork needs the network {name:?} with {subnet}; delete the cluster or network {other:?} first"
            ));
        }
        let Some(image) = runtime.image(&self.image_id).await? else {
            let hint = "`docker load` it if you have a copy. An image that was built again does not work: create and save the cluster again";
            return refused(format!(
                "the node image {} with the id {} is missing\nhint: {hint}",
                self.image, self.image_id
            ));
        };
        let place = |node: &SavedNode| NodePlace {
            name: node.name.clone(),
            role: node.role,
            index: node.index,
            version: None,
        };
        let nodes = self.nodes.iter().map(place).collect();
        let topology = Topology {
            name: name.clone(),
            nodes,
            load_balancer: self.load_balancer,
            subnet: Some(subnet),
            ..Topology::default()
        };
        Ok((
            topology,
            Images {
                node: local_images::reference(&image).to_owned(),
                ..Images::default()
            },
        ))
    }

    /// Waits until a cluster whose nodes have just started can run pods. Returns when an API server was first ready.
    ///
    /// # Errors
    /// What was still missing.
    pub async fn wait_until_ready(&self, cluster: &Cluster, stop: &Stop) -> Result<Stamp> {
        let started = now(cluster).await?;
        let patience = Patience {
            limit: RESTART,
            every: Duration::from_millis(200),
            stop: stop.soft.clone(),
        };
        let serving = wait("an API server", &patience, async || {
            cluster
                .serving()
                .await
                .map_or_else(Attempt::NotYet, Attempt::Done)
        })
        .await?;
        let answered = Stamp::now();
        // Their holders are gone. If this fails, new leaders only wait 15 s for the leases to expire.
        let delete = [
            "kubectl",
            "--kubeconfig",
            path::ADMIN_CONF,
            "--namespace=kube-system",
            "delete",
            "--wait=false",
            "lease",
        ];
        let _ = serving
            .run_quietly(&[&delete[..], &LEADERS].concat(), COMMAND)
            .await;
        let works = async || {
            self.works(cluster, started)
                .await
                .map_or_else(Attempt::NotYet, Attempt::Done)
        };
        wait(format!("cluster {}", self.name), &patience, works).await?;
        Ok(answered)
    }

    /// Node objects are still Ready from before the restart, so only a renewed lease shows that a kubelet runs.
    async fn works(&self, cluster: &Cluster, started: Timestamp) -> Result<(), String> {
        let nodes = || {
            self.nodes
                .iter()
                .filter(|node| node.ready)
                .map(|node| node.name.as_str())
        };
        let mut objects = Vec::new();
        for node in cluster
            .nodes
            .iter()
            .filter(|node| nodes().any(|name| name == node.name))
        {
            objects.push(cluster.node_object_name(node).await?);
        }

        for (namespace, name) in objects
            .iter()
            .map(|name| ("kube-node-lease", name.as_str()))
            .chain(LEADERS.map(|name| ("kube-system", name)))
        {
            let lease = cluster
                .ask_api(&format!(
                    "/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases/{name}"
                ))
                .await?;
            if renewed(&lease) < Some(started) {
                return Err(format!("{name} has not renewed its lease"));
            }
        }
        for node in cluster
            .control_planes()
            .filter(|node| nodes().any(|name| name == node.name))
        {
            cluster
                .api_server(node)
                .await
                .map_err(|why| format!("the API server of {}: {why}", node.name))?;
        }
        let dns: Value =
            serde_json::from_str(&cluster.ask_api(DNS_PODS).await?).map_err(|e| e.to_string())?;
        let mut dns = dns["items"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|pod| objects.iter().any(|name| pod["spec"]["nodeName"] == *name));
        if !dns.all(|pod| is_ready_again(pod, self.time)) {
            return Err("CoreDNS is not ready".into());
        }
        let (ready, _) = cluster.ready_nodes().await?;
        nodes()
            .find(|name| !ready.iter().any(|node| node == name))
            .map_or(Ok(()), |name| Err(format!("{name} is not Ready")))
    }
}

/// Lets each node pack its files while it starts. All are stopped first, so that the etcd members' data fits together.
async fn pack(cluster: &Cluster, stop: &Stop) -> Result<()> {
    let script = format!("{}/pack", path::SAVE);
    on_each(cluster, async |node| {
        node.write(&script, 0o755, include_bytes!("../../images/node/pack"))
            .await
    })
    .await?;
    // the first Ctrl-C must not leave the cluster stopped
    let ended = on_each(cluster, async |node| node.end(None, &stop.hard).await).await;
    let started = on_each(cluster, async |node| node.begin(&stop.hard).await).await;
    ended.and(started)?;
    let check = r#"[ -e "$1/node.tar" ] || { echo "cannot pack its files: $(tail -n 3 "$1/log")"; exit 1; }"#;
    on_each(cluster, async |node| {
        node.script(check, &[path::SAVE], COMMAND).await
    })
    .await
}

/// Works on all nodes in parallel, and returns the first error after all have finished.
async fn on_each<T, E: Into<ForkError>>(
    cluster: &Cluster,
    work: impl AsyncFn(&Node) -> Result<T, E>,
) -> Result<()> {
    join_all(cluster.nodes.iter().map(|node| work(node)))
        .await
        .into_iter()
        .try_for_each(|done| done.map(drop).map_err(Into::into))
}

/// The time in the nodes: the engine may run in a virtual machine with another clock.
async fn now(cluster: &Cluster) -> Result<Timestamp> {
    let now = cluster
        .first()
        .run_quietly(&["date", "--iso-8601=seconds"], COMMAND)
        .await?;
    now.trim()
        .parse()
        .map_err(|e| ForkError::Refused(format!("cannot read the time in a node: {e}")))
}

/// Is the pod's container ready, and is that not just its saved status?
fn is_ready_again(pod: &Value, saved: Timestamp) -> bool {
    let container = &pod["status"]["containerStatuses"][0];
    let started = container["state"]["running"]["startedAt"]
        .as_str()
        .and_then(|time| time.parse().ok());
    container["ready"] == true && started > Some(saved)
}

fn renewed(lease: &str) -> Option<Timestamp> {
    serde_json::from_str::<Value>(lease).ok()?["spec"]["renewTime"]
        .as_str()?
        .parse()
        .ok()
}

fn size(file: &Path) -> Result<u64> {
    open_regular(file)
        .and_then(|open| Ok(open.metadata()?.len()))
        .map_err(|e| ForkError::File(file.to_owned(), e))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_damaged_folder_is_refused_with_the_file_that_is_wrong() {
        let dir = tempfile::tempdir().expect("a folder");
        std::fs::write(saved_file(dir.path(), 1), "four").expect("written");
        let read = |format: u32, index: u8, bytes: u64| {
            let description = json!({
                "format": format, "name": "a", "kubernetes": "v1.36.3", "time": "2026-12-25T00:00:00Z", "image": "node", "imageId": "sha256:0",
                "network": "10.213.7.0", "loadBalancer": false,
                "nodes": [{"name": "a-control-plane-1", "role": "control-plane", "index": index, "ready": true, "bytes": bytes}],
            });
            std::fs::write(dir.path().join(DESCRIPTION), description.to_string()).expect("written");
            Saved::read(dir.path())
        };
        read(1, 1, 4).expect("complete");
        for (read, wanted) in [
            (read(2, 1, 4), "cluster.json: a newer joinder"),
            (read(1, 250, 4), "cluster.json: its list of nodes"),
            (read(1, 2, 4), "node-2.tar: No such file"),
            (read(1, 1, 5), "node-1.tar: it has 4 bytes, but 5"),
        ] {
            let error = read.expect_err(wanted).to_string();
            assert!(error.contains(wanted), "{error}");
        }
    }
}
