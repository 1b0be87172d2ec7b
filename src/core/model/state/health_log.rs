//! What may have made a job's own tests fail: times at which etcd was slow, and containers of the control plane that ended.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use super::ClusterState;
use super::bounded_queue::push_bounded;
use crate::event::upstream::etcd::{HEALTHY_FSYNC, STALLED_FSYNC};
use crate::event::{EndedContainer, EtcdMetrics, Event, Notice, Role, WatchNotice};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// etcd's limits are percentiles. Every cluster exceeds them for a moment, and no client times out in that time.
const MIN_SLOW_TIME: Duration = Duration::from_secs(5);
/// An idle cluster has seconds without any write.
const MAX_PAUSE_IN_SLOW_TIME: Duration = Duration::from_secs(2);
const MAX_ENTRIES: usize = 200;

#[derive(Clone, Debug, Default)]
pub struct HealthLog {
    pub ends: VecDeque<ContainerEnd>,
    /// Whether the record is from before joinder 0.9, which has none of this.
    pub is_old_record: bool,
    slow_periods: VecDeque<SlowPeriod>,
    /// The nodes of the current cluster's voters.
    voters: BTreeSet<String>,
    /// Those of its control-plane nodes on which none has been seen.
    pub nodes_without_api_server: BTreeSet<String>,
    /// Of the current cluster, by node.
    last_readings: BTreeMap<String, (Stamp, EtcdMetrics)>,
}

#[derive(Clone, Debug)]
pub struct ContainerEnd {
    pub time: Stamp,
    pub node: String,
    pub container: EndedContainer,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SlowPeriod {
    pub node: String,
    pub time: TimeRange,
    pub slowness: Slowness,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Slowness {
    /// Writes wait, and no fsync ends.
    Stall,
    /// With the highest average between two samples.
    Disk {
        fsync: Duration,
    },
    Requests {
        count: u64,
    },
}

impl Slowness {
    /// `None` if they are of different kinds.
    fn merge(self, later: Self) -> Option<Self> {
        match (self, later) {
            (Self::Stall, Self::Stall) => Some(Self::Stall),
            (Self::Disk { fsync }, Self::Disk { fsync: later }) => Some(Self::Disk {
                fsync: fsync.max(later),
            }),
            (Self::Requests { count }, Self::Requests { count: more }) => Some(Self::Requests {
                count: count.saturating_add(more),
            }),
            _ => None,
        }
    }
}

impl SlowPeriod {
    fn is_notable(&self) -> bool {
        self.time.duration() >= MIN_SLOW_TIME
            || matches!(self.slowness, Slowness::Disk { fsync } if fsync >= STALLED_FSYNC)
    }
}

impl HealthLog {
    pub fn slow_periods(&self) -> impl Iterator<Item = &SlowPeriod> {
        self.slow_periods
            .iter()
            .filter(|period| period.is_notable())
    }

    /// The nodes of the last cluster whose voters have never given their metrics; `None` if no voter is known.
    pub fn list_unmeasured_voters(&self) -> Option<Vec<&String>> {
        let unmeasured = self
            .voters
            .iter()
            .filter(|node| !self.last_readings.contains_key(*node));
        (!self.voters.is_empty()).then(|| unmeasured.collect())
    }

    /// `cluster` must already include the event.
    pub(super) fn record(&mut self, event: &Event, cluster: &ClusterState) {
        match event {
            Event::Watched {
                notice: WatchNotice::Attached { .. },
            } => {
                self.voters.clear();
                self.nodes_without_api_server.clear();
                self.last_readings.clear();
            }
            Event::NodeUp {
                node,
                role: Some(Role::ControlPlane),
                ..
            } => {
                self.nodes_without_api_server.insert(node.clone());
            }
            Event::UsageSampled {
                node, component, ..
            } if component == "kube-apiserver" => {
                self.nodes_without_api_server.remove(node);
            }
            Event::MemberMilestone { .. } => self.voters.extend(cluster.voter_nodes()),
            Event::MetricsSampled {
                node,
                observed_at,
                metrics,
            } => self.record_metrics(node, *observed_at, metrics),
            Event::Noticed {
                node,
                observed_at,
                notice: Notice::ContainerEnded { container },
            } => {
                let end = ContainerEnd {
                    time: *observed_at,
                    node: node.clone(),
                    container: container.clone(),
                };
                push_bounded(&mut self.ends, end, MAX_ENTRIES);
            }
            _ => {}
        }
    }

    fn record_metrics(&mut self, node: &str, time: Stamp, metrics: &EtcdMetrics) {
        self.is_old_record |= metrics.fsync_seconds.is_none();
        let reading = (time, metrics.clone());
        // The first reading also counts what was before the watch.
        let Some((last_time, last)) = self.last_readings.insert(node.to_owned(), reading) else {
            return;
        };
        let has_restarted = metrics.fsyncs < last.fsyncs;
        if has_restarted {
            return;
        }

        if metrics.pending_proposals > 0 && metrics.fsyncs == last.fsyncs {
            self.add_slow_time(node, TimeRange::new(last_time, time), Slowness::Stall);
        }
        if let Some(fsync) = average_fsync(&last, metrics).filter(|it| *it > HEALTHY_FSYNC) {
            // An fsync is only counted at its end.
            let start = last_time.min(time.before(fsync));
            self.add_slow_time(node, TimeRange::new(start, time), Slowness::Disk { fsync });
        }
        if let count @ 1.. = metrics.slow_requests.saturating_sub(last.slow_requests) {
            self.add_slow_time(
                node,
                TimeRange::new(last_time, time),
                Slowness::Requests { count },
            );
        }
    }

    fn add_slow_time(&mut self, node: &str, time: TimeRange, slowness: Slowness) {
        let is_recent =
            |period: &SlowPeriod| time.start.since(period.time.end) <= MAX_PAUSE_IN_SLOW_TIME;
        self.slow_periods
            .retain(|period| period.node != node || period.is_notable() || is_recent(period));

        for period in &mut self.slow_periods {
            if period.node == node
                && is_recent(period)
                && let Some(merged) = period.slowness.merge(slowness)
            {
                period.time.end = time.end;
                period.slowness = merged;
                return;
            }
        }
        let node = node.to_owned();
        push_bounded(
            &mut self.slow_periods,
            SlowPeriod {
                node,
                time,
                slowness,
            },
            MAX_ENTRIES,
        );
    }
}

/// `None` if there was no fsync between the two readings.
fn average_fsync(earlier: &EtcdMetrics, later: &EtcdMetrics) -> Option<Duration> {
    let count = later.fsyncs.checked_sub(earlier.fsyncs)?;
    let total = Duration::try_from_secs_f64(later.fsync_seconds? - earlier.fsync_seconds?).ok()?;
    total.checked_div(count.try_into().ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Stamp {
        Stamp::default().after(Duration::from_secs(seconds))
    }

    fn seconds_of(time: Stamp) -> u64 {
        time.since(at(0)).as_secs()
    }

    /// Each entry has the fsyncs of one second, the milliseconds of each, and the slow requests.
    fn find_slow_periods(seconds: &[(u32, u32, u64)]) -> Vec<(u64, u64, Slowness)> {
        let mut log = HealthLog::default();
        let mut metrics = EtcdMetrics {
            fsyncs: 9,
            fsync_seconds: Some(64.0),
            slow_requests: 900,
            ..EtcdMetrics::default()
        };
        log.record_metrics("cp", at(0), &metrics);

        for (second, &(count, millis, slow_requests)) in (1..).zip(seconds) {
            metrics.fsyncs += u64::from(count);
            metrics.fsync_seconds = metrics
                .fsync_seconds
                .map(|sum| sum + f64::from(count * millis) / 1000.0);
            metrics.slow_requests += slow_requests;
            log.record_metrics("cp", at(second), &metrics);
        }
        log.slow_periods()
            .map(|it| {
                (
                    seconds_of(it.time.start),
                    seconds_of(it.time.end),
                    it.slowness,
                )
            })
            .collect()
    }

    const FAST: (u32, u32, u64) = (125, 2, 0);
    const SLOW: (u32, u32, u64) = (4, 250, 0);
    const IDLE: (u32, u32, u64) = (0, 0, 0);

    #[test]
    fn short_bursts_and_the_time_before_the_watch_do_not_count() {
        assert_eq!(
            find_slow_periods(&[SLOW, (4, 250, 9), FAST, FAST, FAST, SLOW, SLOW, FAST]),
            []
        );
    }

    #[test]
    fn a_slow_time_outlasts_an_idle_second() {
        let disk = Slowness::Disk {
            fsync: Duration::from_millis(500),
        };
        assert_eq!(
            find_slow_periods(&[FAST, SLOW, SLOW, IDLE, (2, 500, 0), SLOW, FAST]),
            [(1, 6, disk)]
        );
        assert_eq!(
            find_slow_periods(&[(125, 2, 3); 6]),
            [(0, 6, Slowness::Requests { count: 18 })]
        );
    }

    #[test]
    fn a_stall_counts_before_it_ends_but_the_time_of_a_restart_does_not() {
        let mut log = HealthLog::default();
        let metrics = |fsyncs, slow_requests, pending_proposals| EtcdMetrics {
            fsyncs,
            slow_requests,
            pending_proposals,
            ..EtcdMetrics::default()
        };

        log.record_metrics("cp", at(0), &metrics(900, 0, 0));
        for second in 30..=36 {
            log.record_metrics("cp", at(second), &metrics(5, 1, 2));
        }

        let periods: Vec<_> = log
            .slow_periods()
            .map(|it| (it.time.start, it.slowness))
            .collect();
        assert_eq!(periods, [(at(30), Slowness::Stall)]);
    }

    #[test]
    fn one_stall_counts_from_its_beginning() {
        let disk = Slowness::Disk {
            fsync: Duration::from_secs(3),
        };
        assert_eq!(
            find_slow_periods(&[IDLE, IDLE, IDLE, (1, 3000, 0)]),
            [(1, 4, disk)]
        );
    }
}
