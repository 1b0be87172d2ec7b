//! No pod of kubeadm's is crash-looping.
//!
//! The container runtimes are asked, because the API shows the pods of a new node late, and a crashing container as running.
//!
//! Reason: the other control-plane nodes hide a component that fails on one.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use jiff::Timestamp;
use serde_json::Value;

use super::prober::{AGENT_TIMEOUT, require_all, retry};
use super::ready_cluster::KUBEADM_CONTAINERS;
use super::{InvariantInfo, Policy, ProbeRule, ReadyCluster};
use joinder_cluster::node::{Node, Role};
use joinder_model::event::{FindingKind, ProbeFailure, ProbeResult};
use joinder_system::clock::Stamp;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "no pod of kubeadm's is crash-looping",
    evidence: "the containers of the static pods, kube-proxy and CoreDNS, as each node's runtime lists them",
    tolerance: "earlier restarts, if the container then runs for 5 s for each, up to 30 s; it fails when it has crashed twice more, or after 6 min",
    inconclusive_if: "a node could not be asked, or it failed on a busy machine",
    advice: "look at the log of that pod",
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy::of_ready_probe(FindingKind::Unavailability);

/// The kubelet waits up to 5 min before it starts a container again, even if the cause of its crashes is gone.
const TIMEOUT: Duration = Duration::from_mins(6);
const MIN_UPTIME_PER_RESTART: Duration = Duration::from_secs(5);
const SUFFICIENT_UPTIME: Duration = Duration::from_secs(30);
/// A container that is down again after this many restarts during the probe is not waited for.
const MAX_NEW_RESTARTS: u32 = 2;

pub(super) type NoCrashLoop = ProbeRule;

pub(super) async fn probe(cluster: &ReadyCluster) -> ProbeResult {
    let checks = cluster.nodes.iter().map(|node| watch_containers(node));
    require_all(join_all(checks).await)?;
    Ok("their containers keep running on each node".to_owned())
}

/// Waits until kubeadm's containers on this node have all run for a while, or until one has kept crashing.
async fn watch_containers(node: &Node) -> Result<(), ProbeFailure> {
    let mut restarts_at_start = BTreeMap::new();

    let crash_loop = retry(TIMEOUT, async || {
        let mut unstable = list_containers(node).await?;
        unstable.retain(|container| !container.is_stable_at(Stamp::now().wall));

        for container in &unstable {
            let earlier_restarts = *restarts_at_start
                .entry(container.pod.clone())
                .or_insert(container.restarts);
            if container.has_exited && container.restarts >= earlier_restarts + MAX_NEW_RESTARTS {
                return Ok(Some(container.to_failure(node)));
            }
        }
        require_all(
            unstable
                .iter()
                .map(|container| Err(container.to_failure(node))),
        )?;
        Ok(None)
    })
    .await?;
    crash_loop.map_or(Ok(()), Err)
}

/// The newest container of one of kubeadm's pods.
#[derive(Debug)]
struct Container {
    pod: String,
    restarts: u32,
    created: Timestamp,
    has_exited: bool,
}

impl Container {
    fn parse(object: &Value) -> Option<Self> {
        let created_nanos = object["createdAt"].as_str()?.parse().ok()?;
        let restarts = object["metadata"]["attempt"].as_u64().unwrap_or(0);
        Some(Self {
            pod: object["labels"]["io.kubernetes.pod.name"]
                .as_str()?
                .to_owned(),
            restarts: restarts.try_into().ok()?,
            created: Timestamp::from_nanosecond(created_nanos).ok()?,
            has_exited: object["state"] == "CONTAINER_EXITED",
        })
    }

    fn is_stable_at(&self, now: Timestamp) -> bool {
        let uptime = Duration::try_from(now.duration_since(self.created)).unwrap_or_default();
        let min_uptime = (MIN_UPTIME_PER_RESTART * self.restarts).min(SUFFICIENT_UPTIME);
        !self.has_exited && uptime >= min_uptime
    }

    fn to_failure(&self, node: &Node) -> ProbeFailure {
        ProbeFailure::broken_on(
            &node.name,
            format!(
                "the pod {} keeps crashing on {} (restarts: {})",
                self.pod, node.name, self.restarts
            ),
        )
    }
}

async fn list_containers(node: &Node) -> Result<Vec<Container>, ProbeFailure> {
    let (pods, containers) = tokio::try_join!(
        run_crictl(
            node,
            &["pods", "--state=ready", "--namespace=^kube-system$"]
        ),
        run_crictl(node, &["ps", "--all"])
    )?;

    let newest = find_newest_containers(&pods, &containers)
        .filter(|newest| node.role == Role::Worker || !newest.is_empty());
    newest.ok_or_else(|| {
        ProbeFailure::not_collected(format!(
            "crictl on {} does not list kubeadm's containers",
            node.name
        ))
    })
}

async fn run_crictl(node: &Node, args: &[&str]) -> Result<Value, ProbeFailure> {
    let argv = [&["crictl"], args, &["--output=json"]].concat();
    let output = node
        .run(&argv, AGENT_TIMEOUT)
        .await
        .map_err(ProbeFailure::not_collected)?;

    // crictl's warnings are mixed into the output
    let json: String = output
        .lines()
        .filter(|line| line.starts_with(['{', ' ', '}']))
        .collect();
    serde_json::from_str(&json)
        .map_err(|error| ProbeFailure::not_collected(format!("crictl on {}: {error}", node.name)))
}

/// Reads crictl's lists; `None` if they have another form. The runtime also lists the exited containers of deleted pods, which are left out.
fn find_newest_containers(pods: &Value, containers: &Value) -> Option<Vec<Container>> {
    let mut newest = Vec::new();
    for pod in pods["items"].as_array()? {
        let mut of_pod = Vec::new();
        for container in containers["containers"].as_array()? {
            let is_in_pod = container["labels"]["io.kubernetes.pod.uid"] == pod["metadata"]["uid"];
            if is_in_pod && KUBEADM_CONTAINERS.contains(&container["metadata"]["name"].as_str()?) {
                of_pod.push(Container::parse(container)?);
            }
        }
        newest.extend(of_pod.into_iter().max_by_key(|container| container.created));
    }
    Some(newest)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn scheduler(pod_uid: &str, attempt: u32, state: &str, created_second: u64) -> Value {
        json!({
            "metadata": {"name": "kube-scheduler", "attempt": attempt},
            "state": format!("CONTAINER_{state}"),
            "createdAt": format!("{created_second}000000000"),
            "labels": {"io.kubernetes.pod.name": "kube-scheduler-cp-1", "io.kubernetes.pod.uid": pod_uid},
        })
    }

    #[test]
    fn an_earlier_restart_is_no_crash_loop_but_a_moment_between_crashes_is() {
        let pods = json!({"items": [{"metadata": {"uid": "current"}}]});
        let now = Timestamp::from_second(100).unwrap();

        for (last, is_stable) in [
            (scheduler("current", 1, "RUNNING", 94), true),
            (scheduler("current", 20, "RUNNING", 70), true),
            (scheduler("current", 3, "RUNNING", 94), false),
            (scheduler("current", 1, "EXITED", 20), false),
        ] {
            let containers = json!({"containers": [
                scheduler("deleted", 5, "EXITED", 99),
                last,
                scheduler("current", 0, "EXITED", 10),
            ]});

            let newest = find_newest_containers(&pods, &containers).unwrap();

            assert_eq!(newest.len(), 1);
            assert_eq!(newest[0].is_stable_at(now), is_stable, "{newest:?}");
        }
    }
}
