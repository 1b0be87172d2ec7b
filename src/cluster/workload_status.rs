//! What runs on a node after kubeadm has changed it, as any API server and the etcd members report it.
//!
//! kubeadm ends with a restart of the kubelet. Until the new kubelet has probed its pods, the API servers show their state from before:
//! a pod that has been Ready for longer than the kubelet has run may not be Ready now.

use std::time::Duration;

use jiff::Timestamp;
use serde_json::Value;
use thiserror::Error;

use super::etcd_queries::member_list;
use super::node::{Node, Role};
use super::running::Cluster;
use crate::event::Member;

/// Static pods of a control plane, in addition to etcd's.
const COMPONENTS: [&str; 3] = [
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
];

/// Prints when the kubelet was started, and what time it is, in seconds since 1970.
const KUBELET_UPTIME_SCRIPT: &str = r#"since=$(systemctl show kubelet -P ActiveEnterTimestamp --timestamp=unix); echo "${since#@} $(date +%s)""#;
/// After this time a kubelet has reported on each pod: it probes every ten seconds.
const KUBELET_REPORT_SECONDS: i64 = 30;
const QUERY_TIMEOUT: Duration = Duration::from_secs(10);

impl Cluster {
    /// Checks that the node is Ready, its static pods are Ready, and its etcd member is a started voter.
    pub async fn check_node_settled(&self, node: &Node) -> Result<(), String> {
        let (ready_nodes, _) = self.node_readiness().await?;
        if !ready_nodes.contains(&node.name) {
            return Err("its Node object is not Ready".into());
        }

        if node.role == Role::ControlPlane {
            self.check_static_pods_ready(node).await?;
            if self.has_member(node) {
                check_is_voter(node).await?;
            }
        }
        Ok(())
    }

    async fn check_static_pods_ready(&self, node: &Node) -> Result<(), String> {
        let mut components = COMPONENTS.to_vec();
        if self.has_member(node) {
            components.push("etcd");
        }

        let kubelet = KubeletUptime::read(node).await;
        let node_object = self.node_object_name(node).await?;
        for component in components {
            let pod = self.get_static_pod(component, &node_object).await?;
            check_pod_ready(&pod, kubelet).map_err(|error| format!("{component}: {error}"))?;
        }
        Ok(())
    }

    /// Checks that the node's static pods run images with these tags; `etcd`: `None` for any.
    ///
    /// # Errors
    /// What runs instead.
    pub async fn check_image_tags(
        &self,
        node: &Node,
        kubernetes: &str,
        etcd: Option<&str>,
    ) -> Result<(), String> {
        let node_object = self.node_object_name(node).await?;

        for component in COMPONENTS {
            self.check_image_tag(component, &node_object, kubernetes)
                .await?;
        }
        if let Some(tag) = etcd
            && self.has_member(node)
        {
            self.check_image_tag("etcd", &node_object, tag).await?;
        }
        Ok(())
    }

    async fn check_image_tag(
        &self,
        component: &str,
        node_object: &str,
        tag: &str,
    ) -> Result<(), String> {
        let pod = self.get_static_pod(component, node_object).await?;
        let image = pod["status"]["containerStatuses"][0]["image"]
            .as_str()
            .unwrap_or_default();

        if !has_tag(image, tag) {
            return Err(format!("{component} still runs {image:?}"));
        }
        Ok(())
    }

    /// The version that the node's kubelet reports.
    pub async fn kubelet_version(&self, node: &Node) -> Result<String, String> {
        let name = self.node_object_name(node).await?;
        let object = self.get_json(&format!("/api/v1/nodes/{name}")).await?;

        let version = object["status"]["nodeInfo"]["kubeletVersion"].as_str();
        Ok(version.unwrap_or_default().to_owned())
    }

    /// Does the node run a member of the cluster's own etcd?
    pub fn has_member(&self, node: &Node) -> bool {
        node.role.has_member() && self.external_etcd.is_none()
    }

    async fn get_static_pod(&self, component: &str, node_object: &str) -> Result<Value, String> {
        let path = format!("/api/v1/namespaces/kube-system/pods/{component}-{node_object}");
        self.get_json(&path).await
    }
}

/// In seconds since 1970, by the node's clock.
#[derive(Clone, Copy, Debug)]
struct KubeletUptime {
    started_at: i64,
    now: i64,
}

impl KubeletUptime {
    /// `None` if the node does not report it.
    async fn read(node: &Node) -> Option<Self> {
        let output = node
            .run_script(KUBELET_UPTIME_SCRIPT, &[], QUERY_TIMEOUT)
            .await
            .ok()?;
        let (started_at, now) = output.trim().split_once(' ')?;

        Some(Self {
            started_at: started_at.parse().ok()?,
            now: now.parse().ok()?,
        })
    }

    /// Was a status of this time reported by an earlier kubelet, and has this one not had the time to correct it?
    fn may_be_outdated(self, reported_at: Timestamp) -> bool {
        reported_at.as_second() < self.started_at
            && self.now - self.started_at < KUBELET_REPORT_SECONDS
    }
}

/// A CI build has `+` in its version. Tags cannot have that, so kubeadm writes `_`.
fn has_tag(image: &str, version: &str) -> bool {
    image.ends_with(&format!(":{}", version.replace('+', "_")))
}

#[derive(Debug, Error)]
enum PodNotReady {
    #[error("its pod is not Ready")]
    NoReadyCondition,
    #[error(
        "its pod was Ready before the kubelet restarted, and the new kubelet has not confirmed it yet"
    )]
    Unconfirmed,
}

fn check_pod_ready(pod: &Value, kubelet: Option<KubeletUptime>) -> Result<(), PodNotReady> {
    let condition = find_ready_condition(pod).ok_or(PodNotReady::NoReadyCondition)?;
    let ready_since = condition["lastTransitionTime"]
        .as_str()
        .and_then(|time| time.parse().ok());

    if let Some(kubelet) = kubelet
        && let Some(ready_since) = ready_since
        && kubelet.may_be_outdated(ready_since)
    {
        return Err(PodNotReady::Unconfirmed);
    }
    Ok(())
}

fn find_ready_condition(pod: &Value) -> Option<&Value> {
    let conditions = pod["status"]["conditions"].as_array()?;
    conditions
        .iter()
        .find(|condition| condition["type"] == "Ready" && condition["status"] == "True")
}

/// Checks that the node's etcd member is a voter. It is asked itself, since it only answers once it serves clients.
async fn check_is_voter(node: &Node) -> Result<(), String> {
    let members = member_list(node, QUERY_TIMEOUT)
        .await
        .map_err(|error| format!("etcd: {error}"))?;

    match Member::find_for_node(&members, &node.name, node.address)
        .filter(|member| member.has_started())
    {
        None => Err("etcd has no started member at its address".into()),
        Some(member) if member.is_learner => Err("its etcd member is a learner".into()),
        Some(_) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_image_of_a_ci_build_has_its_version() {
        let image = "registry.k8s.io/kube-apiserver:v1.37.0-rc.0.12_0123456789abcd";

        assert!(has_tag(image, "v1.37.0-rc.0.12+0123456789abcd"));
        assert!(!has_tag(image, "v1.37.0-rc.0.12+fedcba98765432") && !has_tag(image, "v1.37.0"));
    }

    #[test]
    fn a_pod_is_ready_when_it_says_so() {
        assert!(check_pod_ready(&pod_with_ready_status("True"), None).is_ok());
        assert!(check_pod_ready(&pod_with_ready_status("False"), None).is_err());
        assert!(check_pod_ready(&json!({}), None).is_err());
    }

    fn pod_with_ready_status(status: &str) -> Value {
        json!({"status": {"conditions": [{"type": "Ready", "status": status}]}})
    }

    #[test]
    fn a_status_from_the_previous_kubelet_does_not_count() {
        // 2026-12-02T09:00:00Z is 1796202000
        let pod = json!({"status": {"conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": "2026-12-02T09:00:00Z"}]}});

        for (started_at, now, is_ready, case) in [
            (
                1_796_201_990,
                1_796_202_005,
                true,
                "reported by this kubelet",
            ),
            (
                1_796_202_001,
                1_796_202_005,
                false,
                "reported by the kubelet before",
            ),
            (
                1_796_202_001,
                1_796_202_031,
                true,
                "this kubelet has had time to report a change",
            ),
        ] {
            let result = check_pod_ready(&pod, Some(KubeletUptime { started_at, now }));
            assert_eq!(result.is_ok(), is_ready, "{case}");
        }
    }
}
