//! Watches the registers through this node's member.

use std::convert::Infallible;
use std::time::Duration;

use tokio::time::sleep;

use super::member_connection::MemberConnection;
use super::watch_source::{WatchEnd, WatchSource};
use crate::etcd::{EtcdAccess, EtcdClient};
use joinder_model::event::upstream::etcd::CallFailure;
use joinder_model::event::{WatchStep, write_ids};

const SHUTDOWN_CHECK_INTERVAL: Duration = Duration::from_millis(500);

pub(super) struct EtcdWatch {
    access: EtcdAccess,
    prefix: String,
}

impl EtcdWatch {
    pub(super) fn new(access: &EtcdAccess, prefix: &str) -> Self {
        Self {
            access: access.clone(),
            prefix: format!("{prefix}{}", write_ids::REGISTER_PREFIX),
        }
    }

    async fn connect(&self) -> Result<EtcdClient, WatchEnd> {
        let member = MemberConnection::new(&self.access, &self.prefix);
        member.client().await.map_err(WatchEnd::closed)
    }
}

impl WatchSource for EtcdWatch {
    async fn list(&self) -> Result<u64, WatchEnd> {
        let read = self.connect().await?.get(&self.prefix).await;
        Ok(read.map_err(WatchEnd::closed)?.revision)
    }

    async fn watch(
        &self,
        position: u64,
        on_step: &(impl Fn(WatchStep) + Sync),
    ) -> Result<Infallible, WatchEnd> {
        let client = self.connect().await?;
        let stream = client.watch_prefix(&self.prefix, position + 1).await;
        let mut stream = stream.map_err(WatchEnd::closed)?;

        let read_responses = async {
            loop {
                for step in stream.next_steps().await {
                    match step {
                        WatchStep::Expired => return WatchEnd::Expired,
                        WatchStep::Closed(reason) => return WatchEnd::Closed(reason),
                        step => on_step(step),
                    }
                }
            }
        };
        tokio::select! {
            end = read_responses => Err(end),
            end = wait_for_shutdown(&client) => Err(end),
        }
    }
}

/// etcd waits several seconds for open streams when it stops, and joinder's watch must not be the reason for that.
async fn wait_for_shutdown(client: &EtcdClient) -> WatchEnd {
    loop {
        sleep(SHUTDOWN_CHECK_INTERVAL).await;
        if let Err(error) = client.status().await
            && error.failure == CallFailure::NotSent
        {
            return WatchEnd::closed(error);
        }
    }
}
