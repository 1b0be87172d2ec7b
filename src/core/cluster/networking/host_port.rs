//! The ports on the host's 127.0.0.1 that lead to API servers.

use std::net::Ipv4Addr;

use tokio::net::TcpListener;

use crate::lifecycle::create_error::CreateError;
use crate::node::NodeError;
use joinder_containers::engine::{ContainerEngine, EngineErrorKind};

const MAX_REPLACEMENTS: usize = 5;

/// A container's port on the host. A port that was free can be taken before the container starts; then another one is tried.
pub(crate) struct HostPort {
    pub(crate) number: u16,
    replacements: usize,
}

impl HostPort {
    pub(crate) fn new(number: u16) -> Self {
        Self {
            number,
            replacements: 0,
        }
    }

    /// Handles an `error` from starting a container. If it says that this port is taken, removes the container and
    /// switches to another port, so that the caller can try again.
    ///
    /// # Errors
    /// `error` itself if it has another cause, or if too many ports were tried.
    pub(crate) async fn switch_if_taken_or_fail(
        &mut self,
        error: CreateError,
        container: &str,
        engine: &dyn ContainerEngine,
    ) -> Result<(), CreateError> {
        if !is_port_taken(&error) || self.replacements >= MAX_REPLACEMENTS {
            return Err(error);
        }

        self.replacements += 1;
        engine.remove_container(container).await?;
        self.number = free_port().await?;
        Ok(())
    }
}

fn is_port_taken(error: &CreateError) -> bool {
    match error {
        CreateError::Node(NodeError::Engine(error)) | CreateError::Engine(error) => {
            error.has_kind(EngineErrorKind::PortTaken)
        }
        _ => false,
    }
}

pub(crate) async fn free_port() -> Result<u16, CreateError> {
    Ok(free_ports(1).await?[0])
}

/// Finds `count` different ports that are free on 127.0.0.1. The engine is not left to choose them, because it would choose others each
/// time that a container restarts.
pub(crate) async fn free_ports(count: usize) -> Result<Vec<u16>, CreateError> {
    // all listeners stay open until the last port is found, because a released port could be found twice
    let mut listeners = Vec::new();
    let mut ports = Vec::new();
    for _ in 0..count {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
            .await
            .map_err(CreateError::NoFreePort)?;
        let address = listener.local_addr().map_err(CreateError::NoFreePort)?;

        ports.push(address.port());
        listeners.push(listener);
    }
    Ok(ports)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[tokio::test]
    async fn no_port_is_given_twice() {
        let ports = free_ports(500).await.expect("there are more");

        let distinct: BTreeSet<u16> = ports.into_iter().collect();
        assert_eq!(distinct.len(), 500);
    }
}
