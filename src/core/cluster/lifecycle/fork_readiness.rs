//! Waits until a cluster works again after all its nodes have started from saved files.
//!
//! The API servers still show the state from before the restart. So only a renewed lease shows that a kubelet runs, and only a new
//! start time that a pod does.

use std::time::Duration;

use jiff::Timestamp;
use serde_json::Value;
use thiserror::Error;

use crate::node::{Node, path};
use crate::query::api_queries::{ApiError, ReadyzError};
use crate::running_cluster::Cluster;
use joinder_system::clock::Stamp;
use joinder_system::stop::Stop;
use joinder_system::wait::{Attempt, WaitError, WaitOptions, wait};

const READY_TIMEOUT: Duration = Duration::from_mins(5);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const KUBECTL_TIMEOUT: Duration = Duration::from_secs(30);

/// The components that elect a leader, with a lease of the same name.
const LEADER_LEASES: [&str; 2] = ["kube-controller-manager", "kube-scheduler"];
const DNS_PODS_PATH: &str = "/api/v1/namespaces/kube-system/pods?labelSelector=k8s-app%3Dkube-dns&fieldSelector=status.phase%3DRunning";

/// Why a restarted cluster cannot run pods yet.
#[derive(Debug, Error)]
enum NotReady {
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error("{holder} has not renewed its lease")]
    Lease { holder: String },
    #[error("the API server of {node}: {source}")]
    ApiServer { node: String, source: ReadyzError },
    #[error("CoreDNS is not ready")]
    Dns,
    #[error("{name} is not Ready")]
    Node { name: String },
}

/// A cluster whose nodes have just started. Times are those of the nodes' clock.
pub(crate) struct RestartedCluster<'a> {
    pub(crate) cluster: &'a Cluster,
    pub(crate) name: &'a str,
    /// The nodes that were Ready when it was saved.
    pub(crate) expected_nodes: Vec<&'a str>,
    pub(crate) saved_at: Timestamp,
    pub(crate) restarted_at: Timestamp,
}

impl RestartedCluster<'_> {
    /// Waits until the cluster can run pods again. Returns the time at which the first API server became ready, which is
    /// before the end of this wait.
    pub(crate) async fn wait_until_ready(&self, stop: &Stop) -> Result<Stamp, WaitError> {
        let wait_options = WaitOptions {
            limit: READY_TIMEOUT,
            interval: POLL_INTERVAL,
            stop: stop.soft.clone(),
        };

        let control_plane = wait("an API server", &wait_options, || async {
            not_yet_on_error(self.cluster.first_ready_control_plane().await)
        })
        .await?;
        let api_ready_at = Stamp::now();

        // The controller manager and the scheduler would otherwise wait for their leases from before the restart to
        // expire.
        delete_leader_leases(control_plane).await;
        wait(format!("cluster {}", self.name), &wait_options, || async {
            not_yet_on_error(self.check_ready().await)
        })
        .await?;
        Ok(api_ready_at)
    }

    /// Checks that the kubelets, the control plane's components and CoreDNS all work again.
    ///
    /// The API servers still show the statuses from before the restart, so only a renewed lease proves that its holder runs.
    async fn check_ready(&self) -> Result<(), NotReady> {
        let node_names = self.expected_node_object_names().await?;

        for node_name in &node_names {
            self.check_lease_renewed("kube-node-lease", node_name)
                .await?;
        }
        for component in LEADER_LEASES {
            self.check_lease_renewed("kube-system", component).await?;
        }

        self.check_api_servers().await?;
        self.check_dns_pods(&node_names).await?;
        self.check_nodes_ready().await
    }

    fn was_ready_when_saved(&self, node: &Node) -> bool {
        self.expected_nodes.contains(&node.name.as_str())
    }

    /// The names in Kubernetes of those nodes that were Ready when the cluster was saved.
    async fn expected_node_object_names(&self) -> Result<Vec<String>, ApiError> {
        let mut names = Vec::new();
        for node in &self.cluster.nodes {
            if self.was_ready_when_saved(node) {
                names.push(self.cluster.node_object_name(node).await?);
            }
        }
        Ok(names)
    }

    /// Checks that the Lease object with this name has been renewed since the restart.
    async fn check_lease_renewed(&self, namespace: &str, name: &str) -> Result<(), NotReady> {
        let lease_path =
            format!("/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases/{name}");
        let lease = self.cluster.get_from_api(&lease_path).await?;

        match renew_time(&lease) {
            Some(renewed_at) if renewed_at >= self.restarted_at => Ok(()),
            _ => Err(NotReady::Lease {
                holder: name.to_owned(),
            }),
        }
    }

    /// Checks the API server of each control plane that was Ready when the cluster was saved.
    async fn check_api_servers(&self) -> Result<(), NotReady> {
        for node in self.cluster.control_planes() {
            if self.was_ready_when_saved(node)
                && let Err(source) = self.cluster.check_api_server(node).await
            {
                return Err(NotReady::ApiServer {
                    node: node.name.clone(),
                    source,
                });
            }
        }
        Ok(())
    }

    /// Checks that each CoreDNS pod on the nodes with these names has started again and is ready.
    async fn check_dns_pods(&self, node_names: &[String]) -> Result<(), NotReady> {
        let list = self.cluster.get_json(DNS_PODS_PATH).await?;
        let Some(pods) = list["items"].as_array() else {
            return Ok(());
        };

        for pod in pods {
            if runs_on_one_of(pod, node_names) && !is_ready_again(pod, self.saved_at) {
                return Err(NotReady::Dns);
            }
        }
        Ok(())
    }

    /// Checks that each node that was Ready when the cluster was saved is Ready now.
    async fn check_nodes_ready(&self) -> Result<(), NotReady> {
        let ready_nodes = self.cluster.node_readiness().await?.ready;

        for &name in &self.expected_nodes {
            if !ready_nodes.iter().any(|ready| ready == name) {
                return Err(NotReady::Node {
                    name: name.to_owned(),
                });
            }
        }
        Ok(())
    }
}

fn not_yet_on_error<T>(result: Result<T, impl std::error::Error>) -> Attempt<T> {
    match result {
        Ok(value) => Attempt::Done(value),
        Err(error) => Attempt::NotYet(error.to_string()),
    }
}

/// Deletes the leases of the controller manager and the scheduler, whose holders ended with the restart, so that new leaders are elected
/// at once. A failure is ignored: the election then waits 15 s for the leases to expire.
async fn delete_leader_leases(control_plane: &Node) {
    let mut argv = vec![
        "kubectl",
        "--kubeconfig",
        path::ADMIN_CONF,
        "--namespace=kube-system",
        "delete",
        "--wait=false",
        "lease",
    ];
    argv.extend(LEADER_LEASES);

    let _ = control_plane.run(&argv, KUBECTL_TIMEOUT).await;
}

fn runs_on_one_of(pod: &Value, node_names: &[String]) -> bool {
    let node_of_pod = &pod["spec"]["nodeName"];
    node_names.iter().any(|name| node_of_pod == name)
}

/// Whether the pod's container is ready and has started after the cluster was saved. An earlier start shows that this is only the saved
/// status.
fn is_ready_again(pod: &Value, saved_at: Timestamp) -> bool {
    let container = &pod["status"]["containerStatuses"][0];
    let Some(started_at) = parse_time(&container["state"]["running"]["startedAt"]) else {
        return false;
    };
    container["ready"] == true && started_at > saved_at
}

fn renew_time(lease: &str) -> Option<Timestamp> {
    let lease: Value = serde_json::from_str(lease).ok()?;
    parse_time(&lease["spec"]["renewTime"])
}

fn parse_time(value: &Value) -> Option<Timestamp> {
    value.as_str()?.parse().ok()
}
