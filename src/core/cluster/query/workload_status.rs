//! What runs on a node after kubeadm has changed it, as any API server and the etcd members report it.
//!
//! kubeadm ends with a restart of the kubelet. Until the new kubelet has probed its pods, the API servers show their state from before:
//! a pod that has been Ready for longer than the kubelet has run may not be Ready now.

use std::time::Duration;

use jiff::Timestamp;
use serde_json::Value;
use thiserror::Error;

use super::api_queries::ApiError;
use super::etcd_queries::{EtcdQueryError, member_list};
use crate::node::Node;
use crate::running_cluster::Cluster;
use joinder_model::event::{Member, Role};

/// Static pods of a control plane, in addition to etcd's.
pub(crate) const KUBERNETES_COMPONENTS: [&str; 3] = [
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
];

const KUBELET_UPTIME_SCRIPT: &str = include_str!("../shell/kubelet_uptime.sh");
/// After this time a kubelet has reported on each pod: it probes every ten seconds.
const KUBELET_REPORT_SECONDS: i64 = 30;
const QUERY_TIMEOUT: Duration = Duration::from_secs(10);

/// Why a node does not run what it should, or why that is not known.
#[derive(Debug, Error)]
pub enum WorkloadError {
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error("its Node object is not Ready")]
    NodeNotReady,
    #[error("{component}: {reason}")]
    PodNotReady {
        component: &'static str,
        reason: PodNotReady,
    },
    #[error("{component} still runs {image:?}")]
    OtherImage {
        component: &'static str,
        image: String,
    },
    #[error("etcd: {0}")]
    Etcd(#[from] EtcdQueryError),
    #[error("etcd has no started member at its address")]
    NoStartedMember,
    #[error("its etcd member is a learner")]
    Learner,
}

impl Cluster {
    /// Checks that the node works after a change: its Node object is Ready, and on a control plane its static pods are Ready and its
    /// stacked etcd member is a started voter.
    pub async fn check_node_settled(&self, node: &Node) -> Result<(), WorkloadError> {
        let readiness = self.node_readiness().await?;
        if !readiness.ready.contains(&node.name) {
            return Err(WorkloadError::NodeNotReady);
        }

        if node.role == Role::ControlPlane {
            self.check_static_pods_ready(node).await?;
            if self.has_member(node) {
                check_is_voter(node).await?;
            }
        }
        Ok(())
    }

    /// Checks that each static pod of a control plane is Ready.
    async fn check_static_pods_ready(&self, node: &Node) -> Result<(), WorkloadError> {
        let mut components = KUBERNETES_COMPONENTS.to_vec();
        let runs_etcd = self.has_member(node);
        if runs_etcd {
            components.push("etcd");
        }

        // Just after a restart of the kubelet, a pod may still be Ready from before.
        let kubelet_uptime = KubeletUptime::read(node).await;
        let node_name = self.node_object_name(node).await?;
        for component in components {
            let pod = self.get_static_pod(component, &node_name).await?;
            if let Err(reason) = check_pod_ready(&pod, kubelet_uptime) {
                return Err(WorkloadError::PodNotReady { component, reason });
            }
        }
        Ok(())
    }

    /// Checks that the API server, the controller manager and the scheduler of a control plane run images with `kubernetes_tag`.
    /// The image of etcd is only checked if `etcd_tag` is given and the node has an etcd member.
    pub async fn check_image_tags(
        &self,
        node: &Node,
        kubernetes_tag: &str,
        etcd_tag: Option<&str>,
    ) -> Result<(), WorkloadError> {
        let node_name = self.node_object_name(node).await?;

        for component in KUBERNETES_COMPONENTS {
            self.check_image_tag(component, &node_name, kubernetes_tag)
                .await?;
        }
        if let Some(etcd_tag) = etcd_tag
            && self.has_member(node)
        {
            self.check_image_tag("etcd", &node_name, etcd_tag).await?;
        }
        Ok(())
    }

    /// Checks that the running container of one static pod has an image with this tag.
    async fn check_image_tag(
        &self,
        component: &'static str,
        node_name: &str,
        expected_tag: &str,
    ) -> Result<(), WorkloadError> {
        let pod = self.get_static_pod(component, node_name).await?;
        let first_container = &pod["status"]["containerStatuses"][0];
        let image = first_container["image"].as_str().unwrap_or_default();

        if !has_tag(image, expected_tag) {
            return Err(WorkloadError::OtherImage {
                component,
                image: image.to_owned(),
            });
        }
        Ok(())
    }

    /// The version that the node's kubelet reports.
    pub async fn kubelet_version(&self, node: &Node) -> Result<String, ApiError> {
        let name = self.node_object_name(node).await?;
        let object = self.get_json(&format!("/api/v1/nodes/{name}")).await?;

        let version = object["status"]["nodeInfo"]["kubeletVersion"].as_str();
        Ok(version.unwrap_or_default().to_owned())
    }

    /// Whether the node is meant to run an etcd member. Workers are not, and neither are control planes that use an external etcd.
    pub fn has_member(&self, node: &Node) -> bool {
        node.role.has_member() && self.external_etcd.is_none()
    }

    /// Reads the mirror pod of a static pod, which the kubelet names after the component and the Node object.
    pub(crate) async fn get_static_pod(
        &self,
        component: &str,
        node_name: &str,
    ) -> Result<Value, ApiError> {
        let path = format!("/api/v1/namespaces/kube-system/pods/{component}-{node_name}");
        self.get_json(&path).await
    }
}

/// When a kubelet was started and what time it is, both in seconds since 1970 by the node's clock.
#[derive(Clone, Copy, Debug)]
struct KubeletUptime {
    started_at: i64,
    now: i64,
}

impl KubeletUptime {
    /// Asks systemd in the node when it started the kubelet. Returns `None` if that fails.
    async fn read(node: &Node) -> Option<Self> {
        let output = node
            .run_script(KUBELET_UPTIME_SCRIPT, &[], QUERY_TIMEOUT)
            .await
            .ok()?;
        Self::parse(&output)
    }

    /// Parses the line `STARTED_AT NOW`, both in seconds since 1970. Returns `None` for any other text.
    fn parse(line: &str) -> Option<Self> {
        let (started_at, now) = line.trim().split_once(' ')?;
        Some(Self {
            started_at: started_at.parse().ok()?,
            now: now.parse().ok()?,
        })
    }

    /// Whether a pod's status from this time may be wrong: an earlier kubelet reported it, and the current one has not yet had the time
    /// to correct it.
    fn has_yet_to_confirm_status_from(self, reported_at: Timestamp) -> bool {
        let is_from_earlier_kubelet = reported_at.as_second() < self.started_at;
        let has_just_started = self.now - self.started_at < KUBELET_REPORT_SECONDS;
        is_from_earlier_kubelet && has_just_started
    }
}

/// Whether the image has the tag that kubeadm derives from this version. The version of a CI build contains `+`, which a tag cannot,
/// so kubeadm writes `_`.
fn has_tag(image: &str, version: &str) -> bool {
    image.ends_with(&format!(":{}", version.replace('+', "_")))
}

/// Why a static pod does not count as Ready.
#[derive(Debug, Error)]
pub enum PodNotReady {
    #[error("its pod is not Ready")]
    ReadyConditionNotTrue,
    #[error(
        "its pod was Ready before the kubelet restarted, and the new kubelet has not confirmed it yet"
    )]
    Unconfirmed,
}

/// Checks that a pod is Ready. A kubelet that has just restarted has not probed its pods yet, so a status from before
/// the restart does not count at first.
fn check_pod_ready(pod: &Value, kubelet: Option<KubeletUptime>) -> Result<(), PodNotReady> {
    let condition = find_true_ready_condition(pod).ok_or(PodNotReady::ReadyConditionNotTrue)?;
    let ready_since = condition["lastTransitionTime"]
        .as_str()
        .and_then(|time| time.parse().ok());

    // If either time is unknown, the status is trusted.
    if let Some(kubelet) = kubelet
        && let Some(ready_since) = ready_since
        && kubelet.has_yet_to_confirm_status_from(ready_since)
    {
        return Err(PodNotReady::Unconfirmed);
    }
    Ok(())
}

fn find_true_ready_condition(pod: &Value) -> Option<&Value> {
    let conditions = pod["status"]["conditions"].as_array()?;
    conditions
        .iter()
        .find(|condition| condition["type"] == "Ready" && condition["status"] == "True")
}

/// Checks that the node's etcd member is a started voter. The member itself is asked for the list, because an answer also shows that it
/// serves clients.
async fn check_is_voter(node: &Node) -> Result<(), WorkloadError> {
    let members = member_list(node, QUERY_TIMEOUT).await?;
    let member = Member::find_for_node(&members, &node.name, node.address)
        .ok_or(WorkloadError::NoStartedMember)?;

    if !member.has_started() {
        return Err(WorkloadError::NoStartedMember);
    }
    if member.is_learner {
        return Err(WorkloadError::Learner);
    }
    Ok(())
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
