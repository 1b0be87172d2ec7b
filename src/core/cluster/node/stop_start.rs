//! Stops and restarts a node, like a machine.

use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::boot::{BOOT_TIMEOUT, boot_wait_options};
use super::connection::{ContainerProblem, Node};
use super::node_error::Result;
use crate::lifecycle::unfreeze::unfreeze_during;
use joinder_model::event::Role;
use joinder_system::wait::{Attempt, wait};

impl Node {
    /// Stops the container as [`Node::stop_container`] does, starts it again, and waits until containerd and the agent answer. Returns how
    /// the container had ended.
    ///
    /// # Errors
    /// If the engine fails, or the node does not stop or boot in time; the container may then be stopped.
    pub async fn restart(
        &self,
        grace: Option<Duration>,
        stop: &CancellationToken,
    ) -> Result<ContainerProblem> {
        let end_state = self.stop_container(grace, stop).await?;
        self.start_container(stop).await?;
        Ok(end_state)
    }

    /// Stops the container, and waits until the engine reports that it no longer runs. It gets `grace` to shut down; with `None` it is
    /// killed immediately.
    ///
    /// Returns why the container no longer runs, such as "exited with code 137".
    pub async fn stop_container(
        &self,
        grace: Option<Duration>,
        cancel: &CancellationToken,
    ) -> Result<ContainerProblem> {
        // A process that waits for a throttled disk cannot be killed, so the limit is lifted first. If that fails, the
        // node is down already.
        let _ = self.lift_disk_limit().await;

        let _filters = self.packet_filters.lock().await;
        let container = self.engine.inspect_container(&self.name).await?;
        unfreeze_during(&container.id, self.end_container(grace, cancel)).await
    }

    async fn end_container(
        &self,
        grace: Option<Duration>,
        cancel: &CancellationToken,
    ) -> Result<ContainerProblem> {
        match grace {
            Some(grace) => self.engine.stop_container(&self.name, grace).await?,
            None => self.engine.signal_container(&self.name, "SIGKILL").await?,
        }

        // Until the engine has noticed the end, it would ignore a request to start the container again.
        self.wait_for_container_end(cancel).await
    }

    /// Waits until the engine reports that the container no longer runs, and returns its state then. This is the first half of a reboot, so
    /// it has the time limit of a boot.
    async fn wait_for_container_end(&self, stop: &CancellationToken) -> Result<ContainerProblem> {
        let condition = format!("end of container {}", self.name);
        let wait_options = boot_wait_options(stop);

        Ok(wait(condition, &wait_options, || self.poll_end_state()).await?)
    }

    /// Stops the container without time to shut down, like a power failure, and returns how it has ended.
    pub async fn kill_container(&self, stop: &CancellationToken) -> Result<ContainerProblem> {
        let no_grace = None;
        self.stop_container(no_grace, stop).await
    }

    async fn poll_end_state(&self) -> Attempt<ContainerProblem> {
        match self.container_problem().await {
            Ok(Some(end_state)) => Attempt::Done(end_state),
            Ok(None) => Attempt::NotYet("it still runs".into()),
            Err(error) => Attempt::Never(error.to_string()),
        }
    }

    /// Starts a stopped container, and waits until containerd and the agent answer.
    pub async fn start_container(&self, stop: &CancellationToken) -> Result<()> {
        let mut filters = self.packet_filters.lock().await;
        self.engine.start_container(&self.name).await?;
        self.reconnect_and_restore(&mut filters, BOOT_TIMEOUT)
            .await?;
        drop(filters);

        if self.role != Role::Etcd {
            self.wait_for_containerd(stop).await?;
        }
        Ok(())
    }

    pub async fn pause(&self) -> Result<()> {
        let _filters = self.packet_filters.lock().await;
        Ok(self.engine.pause_container(&self.name).await?)
    }

    pub async fn resume(&self) -> Result<()> {
        let mut filters = self.packet_filters.lock().await;
        self.engine.resume_container(&self.name).await?;
        Ok(self.apply_pending_changes(&mut filters).await?)
    }
}
