//! Stops and restarts a node, like a machine.

use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::boot::{BOOT, Node, NodeError, Result};
use crate::event::Role;
use crate::sys::wait::{Attempt, Patience, wait};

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
        let how = self.end(grace, stop).await?;
        self.begin(stop).await?;
        Ok(how)
    }

    /// Stops the container as [`Node::restart`] does, and does not start it again.
    ///
    /// # Errors
    /// As [`Node::restart`].
    pub async fn end(&self, grace: Option<Duration>, stop: &CancellationToken) -> Result<String> {
        match grace {
            Some(grace) => self.runtime.stop(&self.name, grace).await?,
            None => self.runtime.signal(&self.name, "SIGKILL").await?,
        }
        // the engine ignores a start that comes before it has noticed the end
        let patience = Patience {
            limit: BOOT,
            every: Duration::from_millis(50),
            stop: stop.clone(),
        };
        let ended = wait(
            format!("end of container {}", self.name),
            &patience,
            || async {
                match self.trouble().await {
                    Ok(Some(how)) => Attempt::Done(how),
                    Ok(None) => Attempt::NotYet("it still runs".into()),
                    Err(e) => Attempt::Never(e.to_string()),
                }
            },
        );
        ended.await.map_err(|wait| NodeError::Boot {
            wait,
            log: String::new(),
        })
    }

    /// Starts a stopped container, and waits until containerd and the agent answer.
    ///
    /// # Errors
    /// As [`Node::restart`].
    pub async fn begin(&self, stop: &CancellationToken) -> Result<()> {
        self.runtime.start(&self.name).await?;
        self.renew(BOOT).await?;
        if self.role == Role::Etcd {
            return Ok(());
        }
        self.until_containerd(stop).await
    }

    /// Pauses the container.
    ///
    /// # Errors
    /// The engine's.
    pub async fn pause(&self) -> Result<()> {
        Ok(self.runtime.pause(&self.name).await?)
    }

    /// Resumes the container.
    ///
    /// # Errors
    /// The engine's.
    pub async fn resume(&self) -> Result<()> {
        Ok(self.runtime.resume(&self.name).await?)
    }
}
