//! Stops and restarts a node, like a machine.

use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::boot::{BOOT_TIMEOUT, boot_patience};
use super::connection::Node;
use super::error::{NodeError, Result};
use crate::event::Role;
use crate::sys::wait::{Attempt, wait};

impl Node {
    /// Stops the container, starts it again, and waits until containerd and the agent answer. With `grace` the container gets time to
    /// stop, without it is killed immediately. Returns how it ended: `has exited with code 137`.
    ///
    /// # Errors
    /// The engine's, or [`NodeError::Boot`]; the container may then be stopped.
    pub async fn restart(
        &self,
        grace: Option<Duration>,
        stop: &CancellationToken,
    ) -> Result<String> {
        let end_state = self.stop_container(grace, stop).await?;
        self.start_container(stop).await?;
        Ok(end_state)
    }

    /// Stops the container as [`Node::restart`] does, and does not start it again.
    pub async fn stop_container(
        &self,
        grace: Option<Duration>,
        stop: &CancellationToken,
    ) -> Result<String> {
        match grace {
            Some(grace) => self.runtime.stop_container(&self.name, grace).await?,
            None => self.runtime.signal_container(&self.name, "SIGKILL").await?,
        }

        // the engine ignores a start that comes before it has noticed the end
        let condition = format!("end of container {}", self.name);
        wait(condition, &boot_patience(stop), || self.poll_end_state())
            .await
            .map_err(|error| NodeError::Boot {
                wait: error,
                log: String::new(),
            })
    }

    async fn poll_end_state(&self) -> Attempt<String> {
        match self.container_problem().await {
            Ok(Some(end_state)) => Attempt::Done(end_state),
            Ok(None) => Attempt::NotYet("it still runs".into()),
            Err(error) => Attempt::Never(error.to_string()),
        }
    }

    /// Starts a stopped container, and waits until containerd and the agent answer.
    pub async fn start_container(&self, stop: &CancellationToken) -> Result<()> {
        self.runtime.start_container(&self.name).await?;
        self.reconnect(BOOT_TIMEOUT).await?;

        if self.role != Role::Etcd {
            self.wait_for_containerd(stop).await?;
        }
        Ok(())
    }

    pub async fn pause(&self) -> Result<()> {
        Ok(self.runtime.pause_container(&self.name).await?)
    }

    pub async fn resume(&self) -> Result<()> {
        Ok(self.runtime.resume_container(&self.name).await?)
    }
}
