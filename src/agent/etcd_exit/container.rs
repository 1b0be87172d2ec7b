//! The ends of etcd's container, from the events of the CRI. The messages have only the fields of `runtime/v1/api.proto` that are needed.

use nix::sys::signal::Signal;
use prost::Message;

use super::{Exit, LogTail, SIGNAL_BASE};
use crate::cgroup::CgroupFs;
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
    let mut oom_kills = OomKills::from_now_on(CgroupFs::of_node());
    cri::follow_container_events(SOCKET, |message| {
        let event = ContainerEvent::decode(message).unwrap_or_default();
        if let Some(exit) = event.into_exit_of_etcd(&mut oom_kills) {
            report(exit);
        }
    })
    .await
}

/// With cgroup v2, systemd can remove a container's cgroup before containerd has seen its OOM kill. The cgroups above it remain.
struct OomKills {
    node: CgroupFs,
    earlier_count: u64,
}

impl OomKills {
    fn from_now_on(node: CgroupFs) -> Self {
        Self {
            earlier_count: node.count_oom_kills(),
            node,
        }
    }

    /// Whether the node has had a kill since the last call, and not only in other pods.
    fn take_new_kill(&mut self, pod_uid: &str) -> bool {
        let count = self.node.count_oom_kills();
        let has_new_kill = count > std::mem::replace(&mut self.earlier_count, count);
        has_new_kill && (self.node.find_pod(pod_uid)).is_some_and(|pod| pod.count_oom_kills() > 0)
    }
}

/// Takes `…/NAMESPACE_POD_UID/CONTAINER/0.log`.
fn find_pod_uid(log_path: &str) -> Option<&str> {
    log_path.rsplit('/').nth(2)?.rsplit('_').next()
}

impl ContainerEvent {
    fn into_exit_of_etcd(self, oom_kills: &mut OomKills) -> Option<Exit> {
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
        let has_new_kill =
            find_pod_uid(&status.log_path).is_some_and(|uid| oom_kills.take_new_kill(uid));
        let is_killed = status.exit_code == SIGNAL_BASE + Signal::SIGKILL as i32;
        Some(Exit {
            time: Stamp::from_wall(finished),
            code: status.exit_code,
            is_out_of_memory: status.reason == OUT_OF_MEMORY_REASON || (is_killed && has_new_kill),
            log: LogTail::read(&status.log_path),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::procfs_reader::tests::folder_with;
    use joinder_model::event::ProcessEnd;

    const POD: &str = "kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod5e1f.slice";

    fn stopped(exit_code: i32, reason: &str) -> ContainerEvent {
        let status = ContainerStatus {
            metadata: Some(ContainerMetadata {
                name: "etcd".into(),
            }),
            exit_code,
            reason: reason.into(),
            log_path: "/made-up/kube-system_etcd-cp1_5e1f/etcd/0.log".into(),
            ..ContainerStatus::default()
        };
        ContainerEvent {
            event_type: CONTAINER_STOPPED_EVENT,
            statuses: vec![status],
            ..ContainerEvent::default()
        }
    }

    #[test]
    fn an_oom_kill_that_containerd_has_missed_is_found_in_the_cgroup_of_the_pod() {
        let controllers_of_pod = format!("{POD}/cgroup.controllers");
        let cgroups = folder_with(&[("cgroup.controllers", ""), (&controllers_of_pod, "")]);
        let mut oom_kills = OomKills::from_now_on(CgroupFs::new(cgroups.path()));

        for (in_node, in_pod, code, reason, is_oom_kill) in [
            // in another pod
            (1, 0, 137, "Error", false),
            (2, 1, 137, "Error", true),
            // that kill explains no later one
            (2, 1, 137, "Error", false),
            (3, 1, 1, "Error", false),
            // as with cgroup v1, whose counts leave out the cgroups below
            (3, 1, 137, "OOMKilled", true),
        ] {
            for (group, count) in [("", in_node), (POD, in_pod)] {
                let file = cgroups.path().join(group).join("memory.events");
                std::fs::write(file, format!("oom 9\noom_kill {count}\n")).unwrap();
            }

            let exit = stopped(code, reason).into_exit_of_etcd(&mut oom_kills);

            let end = exit.unwrap().classify();
            assert_eq!(
                end == ProcessEnd::OutOfMemory,
                is_oom_kill,
                "{in_node}: {end}"
            );
        }
    }
}
