//! Waits until a cluster works again after all its nodes have started from saved files.
//!
//! The API servers still show the state from before the restart. So only a renewed lease shows that a kubelet runs, and only a new
//! start time that a pod does.

use std::time::Duration;

use jiff::Timestamp;
use serde_json::Value;

use super::node::{Node, path};
use super::running::Cluster;
use crate::sys::clock::Stamp;
use crate::sys::stop::Stop;
use crate::sys::wait::{Attempt, WaitError, WaitOptions, wait};

const READY_TIMEOUT: Duration = Duration::from_mins(5);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const KUBECTL_TIMEOUT: Duration = Duration::from_secs(30);

/// The components that elect a leader, with a lease of the same name.
const LEADER_LEASES: [&str; 2] = ["kube-controller-manager", "kube-scheduler"];
const DNS_PODS_PATH: &str = "/api/v1/namespaces/kube-system/pods?labelSelector=k8s-app%3Dkube-dns&fieldSelector=status.phase%3DRunning";

/// A cluster whose nodes have just started. Times are those of the nodes' clock.
pub(super) struct RestartedCluster<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) name: &'a str,
    /// The nodes that were Ready when it was saved.
    pub(super) expected_nodes: Vec<&'a str>,
    pub(super) saved_at: Timestamp,
    pub(super) restarted_at: Timestamp,
}

impl RestartedCluster<'_> {
    /// Waits until it can run pods. Returns when an API server was first ready.
    pub(super) async fn wait_until_ready(&self, stop: &Stop) -> Result<Stamp, WaitError> {
        let patience = WaitOptions {
            limit: READY_TIMEOUT,
            interval: POLL_INTERVAL,
            stop: stop.soft.clone(),
        };

        let control_plane = wait("an API server", &patience, || async {
            to_attempt(self.cluster.first_ready_control_plane().await)
        })
        .await?;
        let api_ready_at = Stamp::now();

        delete_leader_leases(control_plane).await;
        wait(format!("cluster {}", self.name), &patience, || async {
            to_attempt(self.check_ready().await)
        })
        .await?;
        Ok(api_ready_at)
    }

    async fn check_ready(&self) -> Result<(), String> {
        let node_objects = self.expected_node_objects().await?;

        for name in &node_objects {
            self.check_lease_renewed("kube-node-lease", name).await?;
        }
        for name in LEADER_LEASES {
            self.check_lease_renewed("kube-system", name).await?;
        }

        self.check_api_servers().await?;
        self.check_dns_pods(&node_objects).await?;
        self.check_nodes_ready().await
    }

    fn expects(&self, node: &Node) -> bool {
        self.expected_nodes.contains(&node.name.as_str())
    }

    /// The names that the expected nodes have in Kubernetes.
    async fn expected_node_objects(&self) -> Result<Vec<String>, String> {
        let mut names = Vec::new();
        for node in &self.cluster.nodes {
            if self.expects(node) {
                names.push(self.cluster.node_object_name(node).await?);
            }
        }
        Ok(names)
    }

    async fn check_lease_renewed(&self, namespace: &str, name: &str) -> Result<(), String> {
        let lease_path =
            format!("/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases/{name}");
        let lease = self.cluster.get_from_api(&lease_path).await?;

        if renew_time(&lease).is_none_or(|renewed_at| renewed_at < self.restarted_at) {
            return Err(format!("{name} has not renewed its lease"));
        }
        Ok(())
    }

    async fn check_api_servers(&self) -> Result<(), String> {
        for node in self.cluster.control_planes() {
            if self.expects(node)
                && let Err(error) = self.cluster.check_api_server(node).await
            {
                return Err(format!("the API server of {}: {error}", node.name));
            }
        }
        Ok(())
    }

    async fn check_dns_pods(&self, node_objects: &[String]) -> Result<(), String> {
        let pods = self.cluster.get_json(DNS_PODS_PATH).await?;

        for pod in pods["items"].as_array().into_iter().flatten() {
            let is_on_expected_node = node_objects
                .iter()
                .any(|name| pod["spec"]["nodeName"] == *name);
            if is_on_expected_node && !is_ready_again(pod, self.saved_at) {
                return Err("CoreDNS is not ready".into());
            }
        }
        Ok(())
    }

    async fn check_nodes_ready(&self) -> Result<(), String> {
        let (ready_nodes, _) = self.cluster.node_readiness().await?;

        for name in &self.expected_nodes {
            if !ready_nodes.iter().any(|ready| ready == name) {
                return Err(format!("{name} is not Ready"));
            }
        }
        Ok(())
    }
}

fn to_attempt<T>(check: Result<T, String>) -> Attempt<T> {
    match check {
        Ok(value) => Attempt::Done(value),
        Err(missing) => Attempt::NotYet(missing),
    }
}

/// Their holders are gone. If this fails, new leaders only wait 15 s for the leases to expire.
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

/// Is the pod's container ready, and is that not just its saved status?
fn is_ready_again(pod: &Value, saved_at: Timestamp) -> bool {
    let container = &pod["status"]["containerStatuses"][0];
    let started_at = parse_time(&container["state"]["running"]["startedAt"]);

    container["ready"] == true && started_at.is_some_and(|started_at| started_at > saved_at)
}

fn renew_time(lease: &str) -> Option<Timestamp> {
    let lease: Value = serde_json::from_str(lease).ok()?;
    parse_time(&lease["spec"]["renewTime"])
}

fn parse_time(value: &Value) -> Option<Timestamp> {
    value.as_str()?.parse().ok()
}
