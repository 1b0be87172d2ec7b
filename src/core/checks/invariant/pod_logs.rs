//! `kubectl logs` works through each API server, for which the API server has to call the kubelets.
//!
//! Upstream: kubernetes/kubeadm#3310.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use serde_json::Value;

use super::prober::{require_all, retry};
use super::ready_cluster::{KUBEADM_CONTAINERS, SYSTEM_PODS_PATH};
use super::{InvariantInfo, Policy, ProbeRule, ReadyCluster};
use joinder_cluster::agent_client::AgentError;
use joinder_cluster::kubeadm::version_rules::VersionRules;
use joinder_cluster::node::{Node, Role};
use joinder_cluster::{ApiRequestError, Cluster, get_body};
use joinder_model::event::{FindingKind, ProbeFailure, ProbeResult};

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "each API server returns the logs of a pod on each node",
    evidence: "the request of `kubectl logs`, for one of kubeadm's pods on each node that has any",
    tolerance: "1 min",
    inconclusive_if: "a node or the API could not be asked, or it failed on a busy machine",
    advice: "check the way from that API server to the kubelet's port 10250: its client certificate, a proxy and NO_PROXY, and firewalls",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy::of_ready_probe(FindingKind::Flaw);

/// A kubelet remembers for 30 s that it has refused a client.
const TIMEOUT: Duration = Duration::from_mins(1);
const MIXED_VERSIONS_ISSUE: &str = "kubernetes/kubeadm#3310";
/// How a kubelet refuses an API server that lacks the permission.
const KUBELET_REFUSAL: &str = "Forbidden (user=kube-apiserver-kubelet-client";
/// Fields of `KubeletConfiguration`, each with the value with which a kubelet serves no logs. The last one makes it wait for a
/// certificate that nobody approves.
const KUBELET_SETTINGS_WITHOUT_LOGS: [(&str, bool); 3] = [
    ("enableServer", false),
    ("enableDebuggingHandlers", false),
    ("serverTLSBootstrap", true),
];
/// The same as flags of the kubelet.
const KUBELET_FLAGS_WITHOUT_LOGS: [(&str, &str); 3] = [
    ("enable-server", "false"),
    ("enable-debugging-handlers", "false"),
    ("rotate-server-certificates", "true"),
];
/// With the first, an API server distrusts the kubelets' self-signed certificates. With the second, it needs a proxy to call them.
const API_SERVER_FLAGS_WITHOUT_LOGS: [&str; 2] = [
    "kubelet-certificate-authority",
    "egress-selector-config-file",
];

pub(super) type PodLogs = ProbeRule;

pub(super) async fn probe(cluster: &ReadyCluster) -> ProbeResult {
    if let Some(setting) = find_setting_without_logs(cluster) {
        return Err(ProbeFailure::not_applicable(format!(
            "the configuration sets {setting}"
        )));
    }
    retry(TIMEOUT, async || {
        read_logs_through_each_api_server(cluster).await
    })
    .await
}

fn find_setting_without_logs(cluster: &ReadyCluster) -> Option<&'static str> {
    let config = &cluster.config.documents;
    for (field, value) in KUBELET_SETTINGS_WITHOUT_LOGS {
        let configured = config.setting("KubeletConfiguration", &format!("/{field}"));
        if configured == Some(&Value::Bool(value))
            || cluster.config.has_patch_with("kubeletconfiguration", field)
        {
            return Some(field);
        }
    }
    for (flag, value) in KUBELET_FLAGS_WITHOUT_LOGS {
        if config.gives_any_kubelet(flag, value) {
            return Some(flag);
        }
    }
    API_SERVER_FLAGS_WITHOUT_LOGS.into_iter().find(|flag| {
        config.component_flag("apiServer", flag).is_some()
            || cluster.config.has_patch_with("kube-apiserver", flag)
    })
}

async fn read_logs_through_each_api_server(ready: &ReadyCluster) -> ProbeResult {
    let objects = ready.list_objects(SYSTEM_PODS_PATH).await?;
    let nodes = ready.list_objects("/api/v1/nodes").await?;
    let pods = choose_pod_on_each_node(&objects, &nodes);

    let mut requests = Vec::new();
    for server in ready
        .nodes
        .iter()
        .filter(|node| node.role == Role::ControlPlane)
    {
        for pod in &pods {
            requests.push(read_log(&ready.cluster, server, pod));
        }
    }
    if requests.is_empty() {
        return Err(ProbeFailure::not_collected(
            "the API lists no control-plane node, or no pod of kubeadm's",
        ));
    }

    require_all(join_all(requests).await)?;
    let names: Vec<&str> = pods.iter().map(|pod| pod.name).collect();
    Ok(format!(
        "each API server returns the logs of {}",
        names.join(", ")
    ))
}

/// One of kubeadm's pods that is assigned to a node.
struct Pod<'a> {
    name: &'a str,
    node: &'a str,
    container: &'a str,
    is_running: bool,
}

impl<'a> Pod<'a> {
    fn parse(object: &'a Value) -> Option<Self> {
        let container = object["spec"]["containers"][0]["name"].as_str()?;
        KUBEADM_CONTAINERS.contains(&container).then_some(Self {
            name: object["metadata"]["name"].as_str()?,
            node: object["spec"]["nodeName"].as_str()?,
            container,
            is_running: object["status"]["phase"] == "Running",
        })
    }
}

/// Prefers a running pod. Those of a deleted node stay in the API for up to a minute, and are left out.
fn choose_pod_on_each_node<'a>(objects: &'a [Value], nodes: &[Value]) -> Vec<Pod<'a>> {
    let has_node = |pod: &Pod<'_>| nodes.iter().any(|it| it["metadata"]["name"] == pod.node);
    let mut by_node: BTreeMap<&str, Pod<'_>> = BTreeMap::new();
    for pod in objects.iter().filter_map(Pod::parse).filter(has_node) {
        if by_node
            .get(pod.node)
            .is_none_or(|chosen| !chosen.is_running)
        {
            by_node.insert(pod.node, pod);
        }
    }
    by_node.into_values().collect()
}

async fn read_log(cluster: &Cluster, server: &Node, pod: &Pod<'_>) -> Result<(), ProbeFailure> {
    let path = format!(
        "{SYSTEM_PODS_PATH}/{}/log?container={}&limitBytes=1",
        pod.name, pod.container
    );
    let error = match get_body(server, &path).await {
        Ok(_) => return Ok(()),
        Err(ApiRequestError::Status { status, body, .. }) => {
            let response: Value = serde_json::from_str(&body).unwrap_or_default();
            format!(
                "{status} {}",
                response["message"].as_str().unwrap_or(&body).trim()
            )
        }
        Err(ApiRequestError::Agent(AgentError::Refused { reason, .. })) => reason,
        Err(error) => return Err(ProbeFailure::not_collected(error)),
    };

    let problem = format!(
        "the API server of {} returns no logs of {}: {error}",
        server.name, pod.name
    );
    if is_mixed_versions_bug(
        &error,
        &cluster.kubernetes,
        cluster.kubeadm_version_on(&server.name),
    ) {
        let issue = MIXED_VERSIONS_ISSUE.to_owned();
        let problems = vec![problem];
        return Err(ProbeFailure::KnownBug { issue, problems });
    }
    Err(ProbeFailure::broken_on(&server.name, problem))
}

/// Whether a kubelet has refused an API server whose kubeadm relies on a binding that the cluster's older kubeadm has not created.
fn is_mixed_versions_bug(error: &str, cluster_version: &str, node_version: &str) -> bool {
    error.contains(KUBELET_REFUSAL)
        && needs_binding(node_version)
        && !needs_binding(cluster_version)
}

fn needs_binding(version: &str) -> bool {
    VersionRules::for_version(version).is_ok_and(|rules| rules.needs_kubelet_client_binding())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_pods_of_a_deleted_node_are_not_asked() {
        let objects = ["cp-1", "cp-2"].map(|node| {
            json!({
                "metadata": {"name": format!("etcd-{node}")},
                "spec": {"nodeName": node, "containers": [{"name": "etcd"}]},
            })
        });

        let pods = choose_pod_on_each_node(&objects, &[json!({"metadata": {"name": "cp-1"}})]);

        let names: Vec<&str> = pods.iter().map(|pod| pod.name).collect();
        assert_eq!(names, ["etcd-cp-1"]);
    }

    #[test]
    fn the_known_bug_needs_its_error_and_its_versions() {
        let refused =
            "403 Forbidden (user=kube-apiserver-kubelet-client, verb=get, resource=nodes)";

        for (error, cluster, node, is_known) in [
            (refused, "v1.35.4", "v1.36.3", true),
            (refused, "v1.36.0", "v1.36.1", true),
            (refused, "v1.35.5", "v1.36.3", false),
            (refused, "v1.36.3", "v1.36.3", false),
            (refused, "v1.35.4", "v1.36.0", false),
            ("401 Unauthorized", "v1.35.4", "v1.36.3", false),
        ] {
            assert_eq!(
                is_mixed_versions_bug(error, cluster, node),
                is_known,
                "{node} in {cluster}: {error}"
            );
        }
    }
}
