//! One call that reports everything in a node except its member's answers: usage once a second, and events as they happen.
//!
//! CPU and memory belong to a process, and to its control group only if it is alone in it. On cgroup v1 systemd does not
//! account the kubelet's CPU time.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::OptionFuture;
use tokio::time::{Instant, sleep, sleep_until};

use super::cgroup::CgroupFs;
use super::etcd::parse_metrics;
use super::etcd_exit::follow_etcd_exits;
use super::etcd_log::EtcdLog;
use super::etcd_manifest::ManifestWatcher;
use super::etcd_settings::EtcdSettings;
use super::http_client::{self, HttpError, HttpResponse};
use super::kubelet_log::follow_kubelet_log;
use super::node_layout::NodeLayout;
use super::node_registration::follow_registration;
use super::procfs_reader::{Component, ProcFs};
use super::protocol::{CallResult, NodeSampling, Responder};
use joinder_model::event::{EtcdMetrics, Notice, ResourceUsage};
use joinder_system::clock::Stamp;

/// The components that are measured separately.
const COMPONENTS: [&str; 3] = ["etcd", "kube-apiserver", "kubelet"];
const FILE_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Reports to the host, forever, what happens in this node: its resource usage, events in etcd's manifest and log, the exits of the
/// control plane, and the kubelet's registration and certificate request.
pub(super) async fn sample_node(sampling: NodeSampling, responder: &Responder) {
    let exits = (!sampling.ignores_exits).then(|| follow_etcd_exits(responder));
    let min_poll_interval = if sampling.is_sparse {
        sampling.interval
    } else {
        Duration::ZERO
    };
    tokio::join!(
        sample_usage(sampling.interval, responder),
        follow_etcd_files(
            sampling.log,
            FILE_POLL_INTERVAL.max(min_poll_interval),
            responder
        ),
        OptionFuture::from(exits),
        follow_registration(&sampling.node, min_poll_interval, responder),
        follow_kubelet_log(responder)
    );
}

pub(super) async fn fetch_etcd_metrics() -> Result<HttpResponse, HttpError> {
    let layout = NodeLayout::of_this_node();
    let mut address = layout.etcd_metrics_address();
    if layout.etcd_manifest.is_empty()
        && let Some(member) = EtcdSettings::of_running_member()
    {
        address = member.metrics_address().unwrap_or(address);
    }
    http_client::get_without_tls(&address.to_string(), "/metrics").await
}

/// Reports at each `interval`, forever, the resource usage of the node and of its components (etcd, API server, kubelet), etcd's
/// metrics, and each start of a component.
async fn sample_usage(interval: Duration, responder: &Responder) {
    let cgroups = CgroupFs::of_node();
    let proc = ProcFs::of_node();
    let mut components = ComponentTracker::default();

    loop {
        let start = Instant::now();
        for component_start in components.detect_starts(&proc) {
            component_start.report(responder);
        }

        let usage = read_usage(&cgroups, &proc, &components.running);
        let time = Stamp::now();
        let metrics = read_etcd_metrics().await;
        responder.send(CallResult::NodeSample {
            time,
            usage,
            metrics,
        });

        sleep_until(start + interval).await;
    }
}

/// The resource usage of each running component by its name, and that of the whole node under the key `node`.
fn read_usage(
    cgroups: &CgroupFs,
    proc: &ProcFs,
    components: &[Component],
) -> BTreeMap<String, ResourceUsage> {
    let mut usage = BTreeMap::new();
    if let Ok(total) = cgroups.node_usage(proc) {
        usage.insert("node".to_owned(), total);
    }
    for component in components {
        usage.insert(
            component.name.clone(),
            cgroups.component_usage(proc, component),
        );
    }
    usage
}

/// Unchanged metrics are reported too, because only that shows that they still hold.
async fn read_etcd_metrics() -> Option<EtcdMetrics> {
    let Ok(HttpResponse { status: 200, body }) = fetch_etcd_metrics().await else {
        return None;
    };
    Some(parse_metrics(&body))
}

/// Which components run, and how often each has started.
#[derive(Default)]
struct ComponentTracker {
    running: Vec<Component>,
    start_counts: BTreeMap<String, u32>,
}

struct ComponentStart {
    component: Component,
    /// Including this start.
    count: u32,
}

impl ComponentStart {
    fn report(self, responder: &Responder) {
        let start_time = self.component.start_time();
        let notice = Notice::ProcessStarted {
            component: self.component.name.clone(),
            start_count: self.count,
        };
        responder.send_notice(start_time, notice);

        if self.component.name == "etcd"
            && let Some(settings) = EtcdSettings::of_process(self.component.pid)
        {
            let config = settings.to_config();
            responder.send_notice(start_time, Notice::EtcdConfigured { config });
        }
    }
}

impl ComponentTracker {
    /// Updates which components are running, and returns those that have started since the last call. `/proc` is only searched
    /// while a component is missing.
    fn detect_starts(&mut self, proc: &ProcFs) -> Vec<ComponentStart> {
        self.running.retain(|component| proc.is_running(component));
        let missing: Vec<&str> = COMPONENTS
            .into_iter()
            .filter(|name| !self.is_tracked(name))
            .collect();
        if missing.is_empty() {
            return Vec::new();
        }

        // A component's child process can have the same name, so the oldest process is taken.
        proc.find_oldest(&missing)
            .into_iter()
            .map(|component| self.record_start(component))
            .collect()
    }

    fn record_start(&mut self, component: Component) -> ComponentStart {
        let count = self.start_counts.entry(component.name.clone()).or_default();
        *count += 1;
        self.running.push(component.clone());
        ComponentStart {
            component,
            count: *count,
        }
    }

    fn is_tracked(&self, name: &str) -> bool {
        self.running.iter().any(|component| component.name == name)
    }
}

/// Reports, forever, each new `--initial-cluster` in etcd's manifest, and the events in etcd's log. Without `log_file`, the log of
/// etcd's pod is followed.
async fn follow_etcd_files(log_file: Option<String>, interval: Duration, responder: &Responder) {
    let mut manifest = ManifestWatcher::of_node();
    let mut log = match log_file {
        Some(path) => EtcdLog::in_file(path),
        None => EtcdLog::of_node(),
    };

    loop {
        if let Some(notice) = manifest.detect_change() {
            responder.send_notice(Stamp::now(), notice);
        }
        for entry in log.read_new_entries() {
            responder.send_notice(entry.time, entry.notice);
        }
        sleep(interval).await;
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::procfs_reader::tests::{folder_with, stat_started_at};

    fn detect_starts(tracker: &mut ComponentTracker, proc: &ProcFs) -> Vec<(String, u32)> {
        let starts = tracker.detect_starts(proc).into_iter();
        starts
            .map(|start| (start.component.name, start.count))
            .collect()
    }

    #[test]
    fn each_start_of_a_component_is_reported_once() {
        let dir = folder_with(&[("10/comm", "kubelet\n"), ("10/stat", &stat_started_at(700))]);
        let proc = ProcFs::new(dir.path());
        let mut tracker = ComponentTracker::default();
        assert_eq!(
            detect_starts(&mut tracker, &proc),
            [("kubelet".to_owned(), 1)]
        );
        assert_eq!(detect_starts(&mut tracker, &proc), []);

        fs::write(dir.path().join("10/stat"), stat_started_at(900)).expect("written");
        assert_eq!(
            detect_starts(&mut tracker, &proc),
            [("kubelet".to_owned(), 2)]
        );

        fs::remove_dir_all(dir.path().join("10")).expect("removed");
        assert_eq!(detect_starts(&mut tracker, &proc), []);
    }
}
