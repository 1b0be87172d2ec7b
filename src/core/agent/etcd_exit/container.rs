//! The ends of the control plane's containers, from the events of the CRI. The messages have only the fields of `runtime/v1/api.proto` that are needed.

use std::collections::BTreeMap;

use nix::sys::signal::Signal;
use prost::Message;

use super::{Exit, LogTail, SIGNAL_BASE};
use crate::cgroup::CgroupFs;
use crate::cri::{self, CriError};
use crate::static_pod::find_static_pod_uid;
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

/// Reports the name and the exit of each container of a static pod. Returns when the runtime ends the stream.
pub(super) async fn follow(report: &impl Fn(String, Exit)) -> Result<(), CriError> {
    let mut oom_kills = OomKills::from_now_on(CgroupFs::of_node());
    cri::follow_container_events(SOCKET, |message| {
        let event = ContainerEvent::decode(message).unwrap_or_default();
        if let Some((name, exit)) = event.into_exit(&mut oom_kills) {
            report(name, exit);
        }
    })
    .await
}

/// With cgroup v2, systemd can remove a container's cgroup before containerd has seen its OOM kill. The cgroups above it remain.
struct OomKills {
    node: CgroupFs,
    count_at_start: u64,
    /// By the UID of the pod.
    explained_counts: BTreeMap<String, u64>,
}

impl OomKills {
    fn from_now_on(node: CgroupFs) -> Self {
        Self {
            count_at_start: node.count_oom_kills(),
            explained_counts: BTreeMap::new(),
            node,
        }
    }

    /// Whether the pod has had a kill since the last call for it.
    fn take_new_kill(&mut self, pod_uid: &str) -> bool {
        let count = self
            .node
            .find_pod(pod_uid)
            .map_or(0, |pod| pod.count_oom_kills());
        let earlier_count = self.explained_counts.insert(pod_uid.to_owned(), count);
        count > earlier_count.unwrap_or(0) && self.node.count_oom_kills() > self.count_at_start
    }
}

impl ContainerEvent {
    fn into_exit(self, oom_kills: &mut OomKills) -> Option<(String, Exit)> {
        let mut statuses = self.statuses.into_iter();
        let status = statuses.find(|status| status.id == self.container_id)?;
        if self.event_type != CONTAINER_STOPPED_EVENT || status.reason == UNKNOWN_REASON {
            return None;
        }
        // The log is `…/POD_DIRECTORY/CONTAINER/0.log`.
        let pod_uid = find_static_pod_uid(status.log_path.rsplit('/').nth(2)?)?;

        let finished = jiff::Timestamp::from_nanosecond(status.finished_at.into()).ok()?;
        let has_new_kill = oom_kills.take_new_kill(pod_uid);
        let is_killed = status.exit_code == SIGNAL_BASE + Signal::SIGKILL as i32;
        let exit = Exit {
            time: Stamp::from_wall(finished),
            code: status.exit_code,
            is_out_of_memory: status.reason == OUT_OF_MEMORY_REASON || (is_killed && has_new_kill),
            log: LogTail::read(&status.log_path),
        };
        Some((status.metadata?.name, exit))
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
    fn the_end_of_an_applications_etcd_is_not_reported() {
        let cgroups = folder_with(&[]);
        let mut event = stopped(137, "Error");
        event.statuses[0].log_path =
            "/made-up/kube-system_etcd-0_0b7f3c1a-52de-4c0e-9a41-7d2f6e8b1c35/etcd/0.log".into();

        assert!(
            event
                .into_exit(&mut OomKills::from_now_on(CgroupFs::new(cgroups.path())))
                .is_none()
        );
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
            // nor does it together with one in another pod
            (4, 1, 137, "Error", false),
            // as with cgroup v1, whose counts leave out the cgroups below
            (3, 1, 137, "OOMKilled", true),
        ] {
            for (group, count) in [("", in_node), (POD, in_pod)] {
                let file = cgroups.path().join(group).join("memory.events");
                std::fs::write(file, format!("oom 9\noom_kill {count}\n")).unwrap();
            }

            let exit = stopped(code, reason).into_exit(&mut oom_kills);

            let end = exit.unwrap().1.classify();
            assert_eq!(
                end == ProcessEnd::OutOfMemory,
                is_oom_kill,
                "{in_node}: {end}"
            );
        }
    }
}
