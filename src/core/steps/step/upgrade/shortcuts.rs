//! Shortens the kubelet's waits while kubeadm replaces the static pods of a fast cluster.
//!
//! The kubelet gives the old pod 30 s to end, tries to start the new one only every 10 s, and for etcd waits 34 s more
//! (docs/findings/kubelet-mirror-pod-wait.md). Each pod gets its shortcut once, so a rollback takes its usual course.

use std::time::Duration;

use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use joinder_cluster::node::{Node, NodeError, path};
use joinder_model::state::Bus;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
const COMMAND_TIMEOUT: Duration = Duration::from_mins(2);
const REPLACE_STATIC_POD: &str = include_str!("shell/replace_static_pod.sh");

const COMPONENTS: [&str; 4] = [
    "etcd",
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
];
/// kubeadm writes neither, so a manifest that has one says how the user wants the pod to end.
const SHUTDOWN_SETTINGS: [&str; 2] = ["terminationGracePeriodSeconds", "--shutdown-"];

/// A static pod as it was before the upgrade.
struct OldPod {
    component: &'static str,
    manifest: String,
    container_id: String,
}

/// Awaits `kubeadm`, and meanwhile hurries each static pod whose manifest it replaces.
pub(super) async fn with_shortcuts<T>(
    node: &Node,
    events: &Bus,
    kubeadm: impl Future<Output = T>,
) -> T {
    let mut pods = Vec::new();
    for component in COMPONENTS {
        // An external etcd has no manifest.
        if let Ok(pod) = OldPod::read(node, component).await
            && pod.allows_shortcut()
        {
            pods.push(pod);
        }
    }

    let kubeadm_ended = CancellationToken::new();
    let run_kubeadm = async {
        let result = kubeadm.await;
        kubeadm_ended.cancel();
        result
    };
    let replace_pods = async {
        while let Some(pod) = kubeadm_ended
            .run_until_cancelled(take_next_outdated(node, &mut pods))
            .await
        {
            pod.replace(node, events).await;
        }
    };
    let (result, ()) = tokio::join!(run_kubeadm, replace_pods);
    result
}

async fn take_next_outdated(node: &Node, pods: &mut Vec<OldPod>) -> OldPod {
    loop {
        for index in 0..pods.len() {
            if pods[index].is_outdated(node).await {
                return pods.remove(index);
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}

impl OldPod {
    async fn read(node: &Node, component: &'static str) -> Result<Self, NodeError> {
        let manifest = read_manifest(node, component).await?;
        let name = format!("^{component}$");
        let container_id = node
            .run(
                &["crictl", "ps", "--quiet", "--name", &name],
                COMMAND_TIMEOUT,
            )
            .await?;
        Ok(Self {
            component,
            manifest,
            container_id: container_id.trim().to_owned(),
        })
    }

    fn allows_shortcut(&self) -> bool {
        let has_own_shutdown = SHUTDOWN_SETTINGS
            .iter()
            .any(|setting| self.manifest.contains(setting));
        !has_own_shutdown && self.container_id.lines().count() == 1
    }

    async fn is_outdated(&self, node: &Node) -> bool {
        let manifest = read_manifest(node, self.component).await;
        manifest.is_ok_and(|manifest| manifest != self.manifest)
    }

    async fn replace(&self, node: &Node, events: &Bus) {
        let subject = format!("{} on {}", self.component, node.name);
        let args = [self.component, &self.container_id];
        match node
            .run_script(REPLACE_STATIC_POD, &args, COMMAND_TIMEOUT)
            .await
        {
            Ok(_) => events.note(format!(
                "fast: stopped the old {subject}, and restarted the kubelet"
            )),
            Err(error) => events.warn(format!("fast: no shortcut for {subject}: {error}")),
        }
    }
}

async fn read_manifest(node: &Node, component: &str) -> Result<String, NodeError> {
    let file = format!("{}/manifests/{component}.yaml", path::KUBERNETES_DIR);
    Ok(node.run(&["cat", &file], COMMAND_TIMEOUT).await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_whose_shutdown_the_user_has_configured_is_left_to_the_kubelet() {
        for (manifest, container_id, is_allowed) in [
            ("- --secure-port=6443", "a1", true),
            ("- --shutdown-delay-duration=20s", "a1", false),
            ("terminationGracePeriodSeconds: 90", "a1", false),
            ("- --secure-port=6443", "", false),
        ] {
            let pod = OldPod {
                component: "kube-apiserver",
                manifest: manifest.to_owned(),
                container_id: container_id.to_owned(),
            };

            assert_eq!(pod.allows_shortcut(), is_allowed, "{manifest}");
        }
    }
}
