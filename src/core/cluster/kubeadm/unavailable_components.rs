//! Finds the etcd members, API servers and kubelets that should work, and do not.

use std::time::Duration;

use futures_util::future::join_all;

use super::failure_facts::FailureInspector;
use crate::node::Node;
use crate::{Cluster, member_status};
use joinder_model::event::failure::{Program, UnavailableComponent};
use joinder_model::event::{Event, Role};
use joinder_system::clock::Stamp;
use joinder_system::wait::timeout;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

const PRINT_IF_KUBELET_IS_DOWN: &str = include_str!("shell/print_if_kubelet_is_down.sh");

impl Cluster {
    /// The event that names them, with the facts that may show why; `None` if all work. Logs are read from `since` on.
    pub async fn inspect_unavailable_components(&self, since: Stamp) -> Option<Event> {
        let mut nodes = Vec::from_iter(&self.nodes);
        nodes.retain(|node| matches!(node.role, Role::ControlPlane | Role::Worker));
        let checks = nodes.iter().map(|node| self.find_unavailable_on(node));
        let components = join_all(checks).await.concat();

        // All control-plane nodes are asked anyway, and workers come last.
        let last = components.last()?;
        let node = nodes.iter().find(|node| node.name == last.node)?;
        let inspector = FailureInspector::of_cluster(self);
        let facts = inspector.collect_facts(node, since, Vec::new(), None).await;
        Some(Event::ComponentsUnavailable {
            components,
            facts: Some(Box::new(facts)),
        })
    }

    async fn find_unavailable_on(&self, node: &Node) -> Vec<UnavailableComponent> {
        let Ok(Ok(layout)) = timeout(ANSWER_TIMEOUT, node.layout()).await else {
            return Vec::new();
        };

        let mut programs = Vec::new();
        if !layout.etcd_manifest.is_empty() {
            let status = timeout(ANSWER_TIMEOUT, member_status(node)).await;
            if !matches!(status, Ok(Ok(status)) if status.knows_leader()) {
                programs.push(Program::Etcd);
            }
        }
        if !layout.api_server_manifest.is_empty() {
            let readiness = timeout(ANSWER_TIMEOUT, self.check_api_server(node)).await;
            if !matches!(readiness, Ok(Ok(()))) {
                programs.push(Program::ApiServer);
            }
        }

        let kubelet = node
            .run_script(PRINT_IF_KUBELET_IS_DOWN, &[], ANSWER_TIMEOUT)
            .await;
        if kubelet.is_ok_and(|output| !output.trim().is_empty()) {
            programs.push(Program::Kubelet);
        }

        programs
            .into_iter()
            .map(|program| UnavailableComponent {
                node: node.name.clone(),
                program,
            })
            .collect()
    }
}
