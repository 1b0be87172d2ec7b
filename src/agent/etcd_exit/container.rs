//! The ends of etcd's container, from the events of the CRI. The messages have only the fields of `runtime/v1/api.proto` that are needed.

use prost::Message;

use super::{Exit, LogTail};
use crate::cri::{self, CriError};
use joinder_system::clock::Stamp;

const SOCKET: &str = "/run/containerd/containerd.sock";
const CONTAINER_STOPPED_EVENT: i32 = 2;
const OUT_OF_MEMORY_REASON: &str = "OOMKilled";
/// The container has ended while the runtime did not run, as with its node.
const UNKNOWN_REASON: &str = "Unknown";

#[derive(Message)]
struct ContainerEvent {
    #[prost(string, tag = "1")]
    container_id: String,
    #[prost(int32, tag = "2")]
    event_type: i32,
    /// Of all containers of the pod.
    #[prost(message, repeated, tag = "5")]
    statuses: Vec<ContainerStatus>,
}

#[derive(Message)]
struct ContainerStatus {
    #[prost(string, tag = "1")]
    id: String,
    #[prost(message, optional, tag = "2")]
    metadata: Option<ContainerMetadata>,
    /// In nanoseconds since 1970.
    #[prost(int64, tag = "6")]
    finished_at: i64,
    #[prost(int32, tag = "7")]
    exit_code: i32,
    #[prost(string, tag = "10")]
    reason: String,
    #[prost(string, tag = "15")]
    log_path: String,
}

#[derive(Message)]
struct ContainerMetadata {
    #[prost(string, tag = "1")]
    name: String,
}

/// Returns when the runtime ends the stream.
pub(super) async fn follow(report: &impl Fn(Exit)) -> Result<(), CriError> {
    cri::follow_container_events(SOCKET, |message| {
        let event = ContainerEvent::decode(message).unwrap_or_default();
        if let Some(exit) = event.into_exit_of_etcd() {
            report(exit);
        }
    })
    .await
}

impl ContainerEvent {
    fn into_exit_of_etcd(self) -> Option<Exit> {
        let mut statuses = self.statuses.into_iter();
        let status = statuses.find(|status| status.id == self.container_id)?;
        // A user's own pod may have a container of that name too.
        let is_member =
            status.metadata?.name == "etcd" && status.log_path.contains("/kube-system_etcd-");
        if self.event_type != CONTAINER_STOPPED_EVENT
            || !is_member
            || status.reason == UNKNOWN_REASON
        {
            return None;
        }

        let finished = jiff::Timestamp::from_nanosecond(status.finished_at.into()).ok()?;
        Some(Exit {
            time: Stamp::from_wall(finished),
            code: status.exit_code,
            is_out_of_memory: status.reason == OUT_OF_MEMORY_REASON,
            log: LogTail::read(&status.log_path),
        })
    }
}
