//! A cluster whose nodes are all Ready, and what its probes need to know: its configuration, and its objects.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use serde_json::Value;

use super::prober::{AGENT_TIMEOUT, probe_from, require_all, retry};
use joinder_agent::Probe;
use joinder_cluster::Cluster;
use joinder_cluster::agent_client::AgentError;
use joinder_cluster::node::{Node, path};
use joinder_model::event::{ProbeFailure, ProbeResult};
use joinder_model::workflow::Bounds;
use joinder_steps::step::{CaseContext, RequestedConfig};

/// The containers of the pods that kubeadm creates, all in `kube-system`.
pub(super) const KUBEADM_CONTAINERS: [&str; 6] = [
    "etcd",
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
    "kube-proxy",
    "coredns",
];
pub(super) const SYSTEM_PODS_PATH: &str = "/api/v1/namespaces/kube-system/pods";
const NODE_LIST_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct ReadyCluster {
    pub(super) cluster: Arc<Cluster>,
    /// Those that have a Node object. Others may join later.
    pub(super) nodes: Vec<Arc<Node>>,
    pub(super) config: RequestedConfig,
}

impl ReadyCluster {
    /// Finds the cluster's nodes. Not applicable if a fault is active, or if `expected_ready` allows for a node that is not Ready.
    pub(super) async fn find(
        case: &CaseContext,
        expected_ready: Option<Bounds<usize>>,
    ) -> Result<Self, ProbeFailure> {
        if case
            .events
            .read_state(|state| state.cluster.active_fault().is_some())
        {
            return Err(ProbeFailure::not_applicable("a fault was active"));
        }

        let cluster = case.cluster().map_err(ProbeFailure::not_collected)?;
        let readiness = retry(NODE_LIST_TIMEOUT, async || {
            cluster
                .node_readiness()
                .await
                .map_err(ProbeFailure::not_collected)
        })
        .await?;
        let is_wait_outdated = expected_ready.is_none() && !readiness.not_ready.is_empty();
        let registered = [readiness.ready, readiness.not_ready].concat();
        if registered.is_empty()
            || is_wait_outdated
            || (0..registered.len())
                .any(|count| expected_ready.is_some_and(|it| it.contains(count)))
        {
            return Err(ProbeFailure::not_applicable(
                "not all nodes were expected to be Ready",
            ));
        }

        let mut nodes = cluster.nodes.clone();
        nodes.retain(|node| registered.contains(&node.name));
        if nodes.is_empty() {
            return Err(ProbeFailure::not_collected(
                "no Node object has the name or the address of a container",
            ));
        }

        let config = RequestedConfig::find(case, &cluster).map_err(ProbeFailure::not_collected)?;
        Ok(Self {
            cluster,
            nodes,
            config,
        })
    }

    /// Not applicable if the workflow has turned kube-proxy off, or has taken joinder's pod network from a node.
    pub(super) async fn require_service_network(&self) -> Result<(), ProbeFailure> {
        if !self.config.documents.has_kube_proxy() {
            return Err(ProbeFailure::not_applicable(
                "the configuration turns kube-proxy off",
            ));
        }

        for node in &self.nodes {
            let test = node
                .run(&["test", "-e", path::CNI_CONFIG], AGENT_TIMEOUT)
                .await;
            if matches!(test, Err(AgentError::Refused { .. })) {
                let reason = format!("{} does not have joinder's pod network", node.name);
                return Err(ProbeFailure::NotApplicable(reason));
            }
        }
        Ok(())
    }

    pub(super) async fn probe_from_each_node(
        &self,
        probe: &Probe,
        failed_action: &str,
    ) -> Result<(), ProbeFailure> {
        let attempts = self
            .nodes
            .iter()
            .map(|node| probe_from(node, probe.clone(), failed_action));
        require_all(join_all(attempts).await)
    }

    pub(super) async fn list_objects(&self, path: &str) -> Result<Vec<Value>, ProbeFailure> {
        let list = self
            .cluster
            .get_json(path)
            .await
            .map_err(ProbeFailure::not_collected)?;
        let items = list["items"].as_array().cloned();
        items.ok_or_else(|| ProbeFailure::not_collected(format!("{path} is not a list")))
    }

    /// Lists the objects at `path` to find one, because a list tells a missing object from a failed request.
    pub(super) async fn find_object(
        &self,
        path: &str,
        name: &str,
    ) -> Result<Option<Value>, ProbeFailure> {
        let objects = self
            .list_objects(&format!("{path}?fieldSelector=metadata.name={name}"))
            .await?;
        Ok(objects.into_iter().next())
    }

    pub(super) async fn read_cluster_ip(
        &self,
        namespace: &str,
        name: &str,
    ) -> Result<IpAddr, ProbeFailure> {
        let path = format!("/api/v1/namespaces/{namespace}/services");
        let Some(service) = self.find_object(&path, name).await? else {
            return Err(ProbeFailure::broken(format!(
                "the Service {name} does not exist"
            )));
        };

        let address = service["spec"]["clusterIP"].as_str().unwrap_or_default();
        address
            .parse()
            .map_err(|_| ProbeFailure::broken(format!("the Service {name} has no cluster IP")))
    }

    /// Lists the pods of one of kubeadm's addons, by their label `k8s-app`.
    pub(super) async fn list_addon_pods(&self, app: &str) -> Result<Vec<Value>, ProbeFailure> {
        self.list_objects(&format!("{SYSTEM_PODS_PATH}?labelSelector=k8s-app={app}"))
            .await
    }

    /// If a probe has failed, puts before its problems what is wrong with the pods of the addon that it needs.
    pub(super) async fn add_state_of_addon(
        &self,
        app: &str,
        mut result: ProbeResult,
    ) -> ProbeResult {
        if let Err(ProbeFailure::Broken(problems)) = &mut result
            && let Ok(pods) = self.list_addon_pods(app).await
        {
            if pods.is_empty() {
                problems
                    .sentences
                    .insert(0, format!("there is no pod of {app}"));
            } else if let Some(problem) = pods.iter().find_map(describe_if_not_ready) {
                problems.sentences.insert(0, problem);
            }
        }
        result
    }
}

fn describe_if_not_ready(pod: &Value) -> Option<String> {
    let container = &pod["status"]["containerStatuses"][0];
    if container["ready"] == true {
        return None;
    }

    let name = pod["metadata"]["name"].as_str()?;
    let waiting_reason = container["state"]["waiting"]["reason"].as_str();
    let status = waiting_reason.or(pod["status"]["phase"].as_str())?;
    Some(format!("the pod {name} is not Ready ({status})"))
}
