//! Finds out whether a CPU quota above the nodes holds them back.
//!
//! A workflow's own limits excuse nothing, so a quota on or in a node does not count, nor one that is set or changed during the case.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use joinder_containers::engine::{ContainerEngine, label};
use joinder_model::event::ThrottlingQuota;
use joinder_model::state::{LatestUsage, RunState};
use joinder_system::clock::Stamp;
use joinder_system::cpu_quota::{CpuCgroups, CpuQuota, QuotaWatch};
use joinder_system::wait::timeout;

const LIST_TIMEOUT: Duration = Duration::from_secs(5);

/// By node.
type NodeUsage = BTreeMap<String, LatestUsage>;

pub(super) struct ThrottlingMonitor {
    cgroups: CpuCgroups,
    quotas: QuotaWatch,
    /// An engine puts all its containers into the same cgroup.
    parent_of_nodes: Option<PathBuf>,
    previous_usage: NodeUsage,
}

impl ThrottlingMonitor {
    pub(crate) fn start(cgroups: CpuCgroups, now: Stamp) -> Self {
        Self {
            quotas: cgroups.watch_quotas(now),
            cgroups,
            parent_of_nodes: None,
            previous_usage: NodeUsage::new(),
        }
    }

    /// The quota that has throttled the nodes for most of the time since the last call. `container_ids` is only awaited if
    /// something was throttled.
    pub(super) async fn measure(
        &mut self,
        now: Stamp,
        usage: NodeUsage,
        container_ids: impl Future<Output = Vec<String>>,
    ) -> Option<ThrottlingQuota> {
        let exhausted = self.quotas.take_exhausted_quotas(now);
        let is_a_node_throttled = usage.iter().any(|(node, current)| {
            let previous = self.previous_usage.get(node);
            previous.is_some_and(|previous| was_throttled_between(previous, current))
        });
        self.previous_usage = usage;
        if exhausted.is_empty() && !is_a_node_throttled {
            return None;
        }

        if self.parent_of_nodes.is_none() {
            let ids = container_ids.await;
            self.parent_of_nodes = ids.iter().find_map(|id| self.cgroups.find_parent_of(id));
        }
        let above_nodes = match &self.parent_of_nodes {
            Some(parent) => self.cgroups.list_quotas_of(parent),
            None => Vec::new(),
        };
        if above_nodes.is_empty() {
            return is_a_node_throttled.then_some(ThrottlingQuota::Hidden);
        }

        let tightest = above_nodes
            .into_iter()
            .filter(|quota| exhausted.contains(quota))
            .min_by_key(CpuQuota::millicpus)?;
        Some(ThrottlingQuota::Visible {
            cgroup: tightest.cgroup.display().to_string(),
            millicpus: tightest.millicpus(),
        })
    }
}

/// Empty if the engine does not answer; the next measurement asks again.
pub(super) async fn list_container_ids(
    engine: &dyn ContainerEngine,
    cluster_name: &str,
) -> Vec<String> {
    let Ok(Ok(containers)) = timeout(LIST_TIMEOUT, engine.list_containers(&[])).await else {
        return Vec::new();
    };
    containers
        .into_iter()
        .filter(|container| {
            label::find_membership(&container.labels).is_some_and(|it| it.cluster == cluster_name)
        })
        .map(|container| container.id)
        .collect()
}

pub(super) fn read_node_usage(state: &RunState) -> NodeUsage {
    let mut usage = NodeUsage::new();
    for node in state.cluster.nodes.keys() {
        let mut components = state.cluster.measurements.latest_usage(node);
        if let Some((_, total)) = components.find(|(component, _)| *component == "node") {
            usage.insert(node.clone(), *total);
        }
    }
    usage
}

/// Whether a node was held back for most of the time. The kernel adds up all CPUs, so it must also have waited longer than it has run.
fn was_throttled_between(previous: &LatestUsage, current: &LatestUsage) -> bool {
    let (Some(before), Some(after)) = (previous.usage.throttled_us, current.usage.throttled_us)
    else {
        return false;
    };
    let waited = Duration::from_micros(after.saturating_sub(before));
    let ran = Duration::from_micros(current.usage.cpu_us.saturating_sub(previous.usage.cpu_us));
    waited > ran && waited > current.observed_at.since(previous.observed_at) / 2
}

#[cfg(test)]
mod tests {
    use joinder_model::event::ResourceUsage;
    use joinder_system::cpu_quota::test_support::CgroupVersion;

    use super::*;

    const ID: &str = "0123456789abcdef";
    const NODE: &str = "ci/docker/docker-0123456789abcdef.scope";
    const POD_IN_NODE: &str = "ci/docker/docker-0123456789abcdef.scope/kubepods";

    /// A cgroup has a quota of 0.25 CPUs for two seconds, which are 20 periods.
    #[derive(Clone, Copy, Debug)]
    struct Scenario {
        cgroup: &'static str,
        millicpus_at_start: Option<u64>,
        throttled_periods: u64,
        is_node_visible: bool,
        /// As the node reports it, which has run for 500 ms.
        node_wait_millis: u64,
    }

    const THROTTLED: Scenario = Scenario {
        cgroup: "ci/docker",
        millicpus_at_start: Some(250),
        throttled_periods: 19,
        is_node_visible: true,
        node_wait_millis: 0,
    };

    impl Scenario {
        /// Its size, or `hidden`.
        async fn find_quota(self, version: CgroupVersion) -> Option<String> {
            let directory = tempfile::tempdir().unwrap();
            let mount = directory.path();
            if self.is_node_visible {
                version.write(mount, NODE, None, 0);
            }
            version.write(mount, self.cgroup, self.millicpus_at_start, 400);
            let start = Stamp::default();
            let mut monitor = ThrottlingMonitor::start(CpuCgroups::mounted_at(mount), start);
            let ids = async || vec![ID.to_owned()];
            assert_eq!(
                monitor.measure(start, usage(start, 0, 0), ids()).await,
                None
            );

            version.write(mount, self.cgroup, Some(250), 400 + self.throttled_periods);
            let end = start.after(Duration::from_secs(2));
            let quota = monitor.measure(end, usage(end, 500, self.node_wait_millis), ids());
            Some(match quota.await? {
                ThrottlingQuota::Visible { cgroup, millicpus } => {
                    assert!(cgroup.ends_with(self.cgroup), "{cgroup}");
                    format!("{millicpus}m")
                }
                ThrottlingQuota::Hidden => "hidden".to_owned(),
            })
        }

        async fn assert_finds(self, expected: Option<&str>) {
            for version in CgroupVersion::ALL {
                let quota = self.find_quota(version).await;
                assert_eq!(quota.as_deref(), expected, "{version:?} {self:?}");
            }
        }
    }

    fn usage(observed_at: Stamp, cpu_millis: u64, wait_millis: u64) -> NodeUsage {
        let usage = ResourceUsage {
            cpu_us: cpu_millis * 1_000,
            throttled_us: Some(wait_millis * 1_000),
            ..ResourceUsage::default()
        };
        let latest = LatestUsage {
            observed_at,
            usage,
            cores: None,
        };
        [("cp1".to_owned(), latest)].into()
    }

    #[tokio::test]
    async fn only_a_quota_above_the_nodes_counts() {
        for cgroup in ["ci/docker", "ci", ""] {
            Scenario {
                cgroup,
                ..THROTTLED
            }
            .assert_finds(Some("250m"))
            .await;
        }
        for cgroup in [NODE, POD_IN_NODE, "ci/other-job"] {
            Scenario {
                cgroup,
                ..THROTTLED
            }
            .assert_finds(None)
            .await;
        }
    }

    #[tokio::test]
    async fn a_quota_that_is_seldom_used_up_does_not_count() {
        let scenario = Scenario {
            throttled_periods: 10,
            ..THROTTLED
        };

        scenario.assert_finds(None).await;
    }

    #[tokio::test]
    async fn a_quota_that_is_set_or_lowered_during_the_case_does_not_count() {
        for millicpus_at_start in [None, Some(2_000)] {
            let scenario = Scenario {
                millicpus_at_start,
                node_wait_millis: 3_000,
                ..THROTTLED
            };

            scenario.assert_finds(None).await;
        }
    }

    #[tokio::test]
    async fn from_another_container_only_the_nodes_show_a_quota() {
        for (node_wait_millis, expected) in [(3_000, Some("hidden")), (900, None)] {
            let scenario = Scenario {
                cgroup: "",
                is_node_visible: false,
                node_wait_millis,
                ..THROTTLED
            };

            scenario.assert_finds(expected).await;
        }
    }
}
