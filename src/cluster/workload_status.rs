//! What runs on a node after kubeadm has changed it, as any API server and the etcd members report it.
//!
//! kubeadm ends with a restart of the kubelet. Until the new kubelet has probed its pods, the API servers show their state from before:
//! a pod that has been Ready for longer than the kubelet has run may not be Ready now.

use std::time::Duration;

use jiff::Timestamp;
use serde_json::Value;

use super::etcd_queries::member_list;
use super::running::Cluster;
use crate::cluster::node::{Node, Role};
use crate::event::Member;

/// Static pods of a control plane, in addition to etcd's.
const COMPONENTS: [&str; 3] = [
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
];

/// When the kubelet was started, and what time it is, in seconds since 1970.
const KUBELET: &str = r#"since=$(systemctl show kubelet -P ActiveEnterTimestamp --timestamp=unix); echo "${since#@} $(date +%s)""#;
/// After this time a kubelet has reported on each pod: it probes every ten seconds.
const SAID_ALL: i64 = 30;
/// Timeout of one question.
const ASK: Duration = Duration::from_secs(10);

impl Cluster {
    /// Checks that the node is Ready, its static pods are Ready, and its etcd member is a started voter.
    ///
    /// # Errors
    /// What is not so.
    pub async fn settled(&self, node: &Node) -> Result<(), String> {
        if !self.ready_nodes().await?.0.contains(&node.name) {
            return Err("its Node object is not Ready".into());
        }
        if node.role != Role::ControlPlane {
            return Ok(());
        }
        let kubelet = Kubelet::of(node).await;
        let name = self.node_object_name(node).await?;
        for component in COMPONENTS
            .into_iter()
            .chain(self.has_member(node).then_some("etcd"))
        {
            let pod = self.pod(component, &name).await?;
            pod_is_ready(&pod, kubelet).map_err(|e| format!("{component}: {e}"))?;
        }
        if self.has_member(node) {
            is_voter(node).await
        } else {
            Ok(())
        }
    }

    /// Checks that the node's static pods run images with these tags; `etcd`: `None` for any.
    ///
    /// # Errors
    /// What runs instead.
    pub async fn runs(
        &self,
        node: &Node,
        kubernetes: &str,
        etcd: Option<&str>,
    ) -> Result<(), String> {
        let etcd = etcd
            .filter(|_| self.has_member(node))
            .map(|tag| ("etcd", tag));
        let name = self.node_object_name(node).await?;
        for (component, tag) in COMPONENTS
            .map(|component| (component, kubernetes))
            .into_iter()
            .chain(etcd)
        {
            let pod = self.pod(component, &name).await?;
            let image = pod["status"]["containerStatuses"][0]["image"]
                .as_str()
                .unwrap_or_default();
            if !has_tag(image, tag) {
                return Err(format!("{component} still runs {image:?}"));
            }
        }
        Ok(())
    }

    /// The version that the node's kubelet reports.
    ///
    /// # Errors
    /// Why it is unknown.
    pub async fn kubelet_version(&self, node: &Node) -> Result<String, String> {
        let name = self.node_object_name(node).await?;
        let body = self.ask_api(&format!("/api/v1/nodes/{name}")).await?;
        let object: Value = serde_json::from_str(&body).map_err(|e| e.to_string())?;
        Ok(object["status"]["nodeInfo"]["kubeletVersion"]
            .as_str()
            .unwrap_or_default()
            .to_owned())
    }

    /// Does the node run a member of the cluster's own etcd?
    pub fn has_member(&self, node: &Node) -> bool {
        node.role.has_member() && self.external_etcd.is_none()
    }

    /// A static pod as an API server has it.
    async fn pod(&self, component: &str, node_object: &str) -> Result<Value, String> {
        let body = self
            .ask_api(&format!(
                "/api/v1/namespaces/kube-system/pods/{component}-{node_object}"
            ))
            .await?;
        serde_json::from_str(&body).map_err(|e| e.to_string())
    }
}

/// How long a node's kubelet has been running.
#[derive(Clone, Copy, Debug)]
struct Kubelet {
    since: i64,
    now: i64,
}

impl Kubelet {
    /// `None` if the node cannot tell.
    async fn of(node: &Node) -> Option<Self> {
        let said = node.script(KUBELET, &[], ASK).await.ok()?;
        let (since, now) = said.trim().split_once(' ')?;
        Some(Self {
            since: since.parse().ok()?,
            now: now.parse().ok()?,
        })
    }
}

/// A CI build has `+` in its version. Tags cannot have that, so kubeadm writes `_`.
fn has_tag(image: &str, version: &str) -> bool {
    image.ends_with(&format!(":{}", version.replace('+', "_")))
}

fn pod_is_ready(pod: &Value, kubelet: Option<Kubelet>) -> Result<(), String> {
    let conditions = pod["status"]["conditions"]
        .as_array()
        .map(Vec::as_slice)
        .unwrap_or_default();
    let Some(ready) = conditions
        .iter()
        .find(|condition| condition["type"] == "Ready" && condition["status"] == "True")
    else {
        return Err("its pod is not Ready".into());
    };
    let since = ready["lastTransitionTime"]
        .as_str()
        .and_then(|at| at.parse::<Timestamp>().ok())
        .map(Timestamp::as_second);
    match (kubelet, since) {
        (Some(kubelet), Some(since)) if since < kubelet.since && kubelet.now - kubelet.since < SAID_ALL => {
            Err("its pod was Ready before the kubelet restarted, and the new kubelet has not confirmed it yet".into())
        }
        _ => Ok(()),
    }
}

/// Checks that the node's etcd member is a voter. It is asked itself, since it only answers once it serves clients.
async fn is_voter(node: &Node) -> Result<(), String> {
    let members = member_list(node, ASK)
        .await
        .map_err(|saw| format!("etcd: {saw}"))?;
    match Member::of_node(&members, &node.name, node.address).filter(|member| member.started()) {
        None => Err("etcd has no started member at its address".into()),
        Some(member) if member.learner => Err("its etcd member is a learner".into()),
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
        let pod =
            |status: &str| json!({"status": {"conditions": [{"type": "Ready", "status": status}]}});
        let is = |pod: &Value| pod_is_ready(pod, None).is_ok();
        assert!(is(&pod("True")) && !is(&pod("False")) && !is(&json!({})));
    }

    #[test]
    fn what_the_kubelet_before_has_said_is_not_taken_for_what_this_one_says() {
        // 2026-12-02T09:00:00Z is 1796202000
        let pod = json!({"status": {"conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": "2026-12-02T09:00:00Z"}]}});
        let is = |since, now| pod_is_ready(&pod, Some(Kubelet { since, now })).is_ok();
        assert!(is(1_796_201_990, 1_796_202_005), "reported by this kubelet");
        assert!(
            !is(1_796_202_001, 1_796_202_005),
            "reported by the kubelet before"
        );
        assert!(
            is(1_796_202_001, 1_796_202_031),
            "this kubelet has had time to report a change"
        );
    }
}
