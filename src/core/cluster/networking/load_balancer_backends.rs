//! Decides which API servers get connections from the load balancer.

use std::net::SocketAddr;
use std::sync::Arc;

use super::load_balancer::Backends;
use crate::agent_client::AgentError;
use crate::node::{Node, NodeError, path};
use crate::query::api_queries::ReadyzError;
use crate::running_cluster::Cluster;
use joinder_model::event::Role;
use joinder_model::workflow::Endpoint;
use joinder_system::wait::{Attempt, WaitOptions, wait};

impl Cluster {
    /// Waits until the node's API server is ready, then adds the node to the backends of the load balancer, if there is one.
    pub async fn add_backend_when_ready(
        &self,
        node: &Node,
        wait_options: &WaitOptions,
    ) -> Result<(), NodeError> {
        self.wait_for_api_server(node, wait_options).await?;
        self.add_ready_backend(node).await
    }

    pub async fn wait_for_api_server(
        &self,
        node: &Node,
        wait_options: &WaitOptions,
    ) -> Result<(), NodeError> {
        let condition = format!("API server of {}", node.name);
        Ok(wait(condition, wait_options, || self.poll_api_server(node)).await?)
    }

    /// Adds the node to the backends of the load balancer, if there is one, with the port in its API server's manifest.
    pub async fn add_ready_backend(&self, node: &Node) -> Result<(), NodeError> {
        if self.load_balancer.is_some() {
            self.add_backend(node, node.layout().await?.api_port())
                .await?;
        }
        Ok(())
    }

    /// Adds a control plane to the load balancer's backends before kubeadm runs on it, if the load balancer only checks
    /// TCP connections. This imitates how most people set up theirs. Does nothing for other load balancers or nodes.
    pub async fn add_backend_in_advance(&self, node: &Node) -> Result<(), NodeError> {
        let options = self.network.options;
        if options.endpoint == Endpoint::TcpLoadBalancer && node.role == Role::ControlPlane {
            self.add_backend(node, options.api_port).await?;
        }
        Ok(())
    }

    /// Adds all control planes to the backends, for an installer that may set up any of them. Health checks skip the others.
    pub async fn add_all_backends(&self) -> Result<(), NodeError> {
        let Some(load_balancer) = &self.load_balancer else {
            return Ok(());
        };
        let add_missing = |backends: &mut Backends| {
            for node in self.control_planes() {
                let address = SocketAddr::new(node.address, self.network.options.api_port);
                backends.entry(node.name.clone()).or_insert(address);
            }
        };
        Ok(load_balancer.update_backends(add_missing).await?)
    }

    async fn add_backend(&self, node: &Node, port: u16) -> Result<(), NodeError> {
        if let Some(load_balancer) = &self.load_balancer {
            load_balancer
                .update_backends(|backends| {
                    backends.insert(node.name.clone(), SocketAddr::new(node.address, port));
                })
                .await?;
        }
        Ok(())
    }

    /// Checks once whether the node's API server is ready. Gives up the wait if the connection to the node's agent is lost.
    async fn poll_api_server(&self, node: &Node) -> Attempt<()> {
        match self.check_api_server(node).await {
            Ok(()) => Attempt::Done(()),
            Err(error @ ReadyzError::Agent(AgentError::Lost { .. })) => {
                Attempt::Never(error.to_string())
            }
            Err(error) => Attempt::NotYet(error.to_string()),
        }
    }

    /// Removes the node from the backends of the load balancer, if there is one.
    pub async fn remove_backend(&self, node: &Node) -> Result<(), NodeError> {
        if let Some(load_balancer) = &self.load_balancer {
            load_balancer
                .update_backends(|backends| {
                    backends.remove(&node.name);
                })
                .await?;
        }
        Ok(())
    }

    /// The control planes on which kubeadm has written the API server's manifest, whether that server is ready or not.
    pub async fn nodes_with_api_server(&self) -> Result<Vec<Arc<Node>>, NodeError> {
        let mut nodes = Vec::new();
        for node in self.control_planes() {
            let manifest = node.read_file_if_exists(path::API_SERVER_MANIFEST).await?;
            if manifest.is_some() {
                nodes.push(node.clone());
            }
        }
        Ok(nodes)
    }

    /// Sets the load balancer's backends to the control planes that have an API server, ready or not, and returns their names.
    /// Returns `None` if the cluster has no load balancer.
    pub async fn sync_backends(&self) -> Result<Option<Vec<String>>, NodeError> {
        let Some(load_balancer) = &self.load_balancer else {
            return Ok(None);
        };

        let mut new_backends = Backends::new();
        for node in self.nodes_with_api_server().await? {
            let port = node.layout().await?.api_port();
            new_backends.insert(node.name.clone(), SocketAddr::new(node.address, port));
        }
        load_balancer
            .update_backends(|backends| backends.clone_from(&new_backends))
            .await?;
        Ok(Some(new_backends.into_keys().collect()))
    }
}
