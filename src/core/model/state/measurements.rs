//! Resource usage of components over time, and how reliable the measurements were.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::Starvation;
use super::time_series::Series;
use crate::event::{EtcdMetrics, EtcdSample, ResourceUsage};
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::time_range::TimeRange;

/// Measured times are unreliable if more samples were missed: on 2 cores, about 5 % are while others join.
const MAX_MISSED_PERCENT: u128 = 25;
/// Slower fsyncs mean that the disk is busy with something else; etcd recommends 10 ms (its hardware guide).
const MAX_FSYNC_P99: Duration = Duration::from_millis(250);

/// A measured quantity of a component.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Measure {
    /// CPU time in microseconds, a counter.
    Cpu,
    /// Resident anonymous memory in bytes.
    Rss,
    /// Memory without inactive page cache (the kubelet's working set), in bytes.
    WorkingSet,
    /// In bytes.
    PeakMemory,
    /// Bytes sent to and received from peers, a counter.
    PeerBytes,
    /// Size of the database in bytes.
    DbSize,
    /// 99th percentile of the fsync durations in microseconds.
    FsyncP99,
}

impl Measure {
    /// Whether it is a counter, whose amount in a time is its growth.
    pub fn is_counter(self) -> bool {
        matches!(self, Self::Cpu | Self::PeerBytes)
    }
}

/// Values over time by node, component and measure.
#[derive(Clone, Debug, Default)]
pub struct Measurements {
    series: BTreeMap<SeriesKey, Series>,
    /// By node, then by component.
    latest_usage: BTreeMap<String, BTreeMap<String, LatestUsage>>,
    /// By node.
    sample_counts: BTreeMap<String, SampleCounts>,
    pub starvation: Starvation,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct SeriesKey {
    node: String,
    component: String,
    measure: Measure,
}

impl SeriesKey {
    fn new(node: &str, component: &str, measure: Measure) -> Self {
        Self {
            node: node.to_owned(),
            component: component.to_owned(),
            measure,
        }
    }
}

/// Running totals of a member's samples that were taken and missed while it answered.
#[derive(Clone, Debug, Default)]
struct SampleCounts {
    total_taken: u64,
    total_missed: u64,
    taken: Series,
    missed: Series,
    last_sample_failed: bool,
}

impl SampleCounts {
    fn taken_in(&self, range: TimeRange) -> u128 {
        self.taken.growth_in(range).unwrap_or(0).into()
    }

    fn missed_in(&self, range: TimeRange) -> u128 {
        self.missed.growth_in(range).unwrap_or(0).into()
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct LatestUsage {
    pub observed_at: Stamp,
    pub usage: ResourceUsage,
    /// CPU time per elapsed time since the previous measurement, so 1 is one full core; `None` for the first.
    pub cores: Option<f64>,
}

impl LatestUsage {
    /// How many cores the component used on average from this measurement to the `next`, taken at `time`. `None` if no time has passed,
    /// or if the CPU counter went down because the component restarted.
    fn average_cores_until(&self, time: Stamp, next: &ResourceUsage) -> Option<f64> {
        if time <= self.observed_at {
            return None;
        }

        let cpu_time = Duration::from_micros(next.cpu_us.checked_sub(self.usage.cpu_us)?);
        Some(cpu_time.as_secs_f64() / time.since(self.observed_at).as_secs_f64())
    }
}

/// One quantity of one component over time.
#[derive(Clone, Debug)]
pub struct MeasuredSeries<'a> {
    pub component: &'a str,
    pub measure: Measure,
    series: &'a Series,
}

impl MeasuredSeries<'_> {
    /// The values to draw; for a counter, its growth per second. The times are only valid on the monotonic clock.
    pub fn points(&self) -> Vec<(Stamp, f64)> {
        if self.measure.is_counter() {
            self.series.rates()
        } else {
            self.series.levels()
        }
    }
}

/// Why measured times are unreliable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Noise {
    pub description: String,
    /// Whether a slow disk may explain long times. If not, only samples were missed.
    pub slow_disk: bool,
}

impl Measurements {
    /// Records a reading of a component's CPU and memory.
    pub fn record_usage(
        &mut self,
        node: &str,
        component: &str,
        time: Stamp,
        usage: &ResourceUsage,
    ) {
        self.update_latest_usage(node, component, time, usage);

        self.series_mut(node, component, Measure::Cpu)
            .push(time, usage.cpu_us);
        for (measure, bytes) in [
            (Measure::Rss, usage.rss),
            (Measure::WorkingSet, usage.working_set),
            (Measure::PeakMemory, usage.memory_peak),
        ] {
            // the kernel reports 0 for values that it does not know
            if bytes > 0 {
                self.series_mut(node, component, measure).push(time, bytes);
            }
        }
    }

    /// Replaces a component's latest reading, and works out how many cores it has used since the previous one.
    fn update_latest_usage(
        &mut self,
        node: &str,
        component: &str,
        time: Stamp,
        usage: &ResourceUsage,
    ) {
        let usage_by_component = self.latest_usage.entry(node.to_owned()).or_default();
        let cores = match usage_by_component.get(component) {
            Some(previous) => previous.average_cores_until(time, usage),
            None => None,
        };
        let latest = LatestUsage {
            observed_at: time,
            usage: *usage,
            cores,
        };
        usage_by_component.insert(component.to_owned(), latest);
    }

    /// Adds a reading of an etcd member's own metrics to the values over time of its node.
    pub fn record_metrics(&mut self, node: &str, time: Stamp, metrics: &EtcdMetrics) {
        let peer_bytes = metrics
            .peer_sent_bytes
            .saturating_add(metrics.peer_received_bytes);
        self.series_mut(node, "etcd", Measure::PeerBytes)
            .push(time, peer_bytes);

        // a size of 0 means that etcd did not report the metric
        if metrics.db_size > 0 {
            self.series_mut(node, "etcd", Measure::DbSize)
                .push(time, metrics.db_size);
        }
        if let Some(seconds) = metrics.fsync_p99 {
            self.series_mut(node, "etcd", Measure::FsyncP99)
                .push(time, to_micros(seconds));
        }
    }

    /// Adds up how often a node's member was sampled, and how many samples were missed because the machine was busy. A
    /// node only sends some of its samples, and `sample` has both counts for the time since the previous one.
    pub fn count_samples(&mut self, node: &str, sample: &EtcdSample) {
        let counts = self.sample_counts.entry(node.to_owned()).or_default();
        let has_failed = sample.error.is_some();
        let follows_failure = counts.last_sample_failed;
        counts.last_sample_failed = has_failed;
        // A stopped member delays samples too, up to its first answer. That says nothing about the machine.
        if has_failed || follows_failure {
            return;
        }

        counts.total_taken += sample.samples_taken;
        counts.total_missed += sample.samples_missed;

        // the totals are also kept over time, so that the counts of any period can be looked up
        counts.taken.push(sample.observed_at, counts.total_taken);
        counts.missed.push(sample.observed_at, counts.total_missed);
    }

    pub(super) fn forget_latest_usage(&mut self, node: &str) {
        self.latest_usage.remove(node);
    }

    /// The last usage of a node's components, by name.
    pub fn latest_usage(&self, node: &str) -> impl Iterator<Item = (&str, &LatestUsage)> {
        let components = self.latest_usage.get(node).into_iter().flatten();
        components.map(|(component, latest)| (component.as_str(), latest))
    }

    /// A component's last value before that time, by node.
    pub fn values_before(
        &self,
        component: &str,
        measure: Measure,
        time: Stamp,
    ) -> BTreeMap<String, u64> {
        let mut values = BTreeMap::new();
        for (node, series) in self.series_by_node(component, measure) {
            if let Some(value) = series.value_before(time) {
                values.insert(node.to_owned(), value);
            }
        }
        values
    }

    /// What a component used in that time, by node: the growth of a counter such as CPU time, or the maximum of any other measure.
    /// Nodes on which it was not measured in that time are left out.
    pub fn amounts_between(
        &self,
        component: &str,
        measure: Measure,
        range: TimeRange,
    ) -> BTreeMap<String, u64> {
        let mut amounts = BTreeMap::new();
        for (node, series) in self.series_by_node(component, measure) {
            let amount = if measure.is_counter() {
                series.growth_in(range)
            } else {
                series.max_in(range)
            };
            if let Some(amount) = amount {
                amounts.insert(node.to_owned(), amount);
            }
        }
        amounts
    }

    /// Whether this measure of a component was sampled on the node in that time.
    pub fn has_sample_in(
        &self,
        node: &str,
        component: &str,
        measure: Measure,
        range: TimeRange,
    ) -> bool {
        let series = self.series.get(&SeriesKey::new(node, component, measure));
        series.is_some_and(|series| series.has_sample_in(range))
    }

    /// The nodes on which a component was running at most `within` before `time`. A reading of its CPU time counts as proof of that.
    pub fn nodes_running_before(
        &self,
        component: &str,
        time: Stamp,
        within: Duration,
    ) -> BTreeSet<String> {
        let recent_past = TimeRange::new(time.before(within), time);
        let cpu_time_by_node = self.amounts_between(component, Measure::Cpu, recent_past);
        cpu_time_by_node.into_keys().collect()
    }

    /// Everything that was measured on a node, for plots.
    pub fn over_time(&self, node: &str) -> impl Iterator<Item = MeasuredSeries<'_>> {
        let series_of_node = self.series.iter().filter(move |(key, _)| key.node == node);
        series_of_node.map(|(key, series)| MeasuredSeries {
            component: &key.component,
            measure: key.measure,
            series,
        })
    }

    /// Why durations that were measured during `range` are unreliable: the machine was busy, the disk was slow, or
    /// both. `None` if they are reliable.
    pub fn find_unreliability(&self, range: TimeRange) -> Option<Noise> {
        let busy_machine = self.detect_busy_machine(range);
        // only the disk's speed before `range` counts, because what is measured may itself slow the disk down
        let Some(disk_description) = self.describe_slow_disk(range.start) else {
            return busy_machine;
        };

        let description = match busy_machine {
            Some(busy_machine) => format!("{}, and {disk_description}", busy_machine.description),
            None => disk_description,
        };
        Some(Noise {
            description,
            slow_disk: true,
        })
    }

    /// joinder samples etcd at a fixed rate, and misses samples if the machine is too busy. Durations measured then are unreliable
    /// ("noisy"). Describes the starvation during `range`, or else the first node that has missed too many samples.
    pub fn detect_busy_machine(&self, range: TimeRange) -> Option<Noise> {
        if self.starvation.is_severe_during(range) {
            return Some(Noise {
                description: self.starvation.describe(),
                slow_disk: false,
            });
        }

        for (node, counts) in &self.sample_counts {
            let missed = counts.missed_in(range);
            let total = missed + counts.taken_in(range);
            let has_missed_too_many = missed * 100 > total * MAX_MISSED_PERCENT;
            if has_missed_too_many {
                return Some(Noise {
                    description: format!(
                        "{missed} of {total} samples of etcd on {node} could not be taken in time"
                    ),
                    slow_disk: false,
                });
            }
        }
        None
    }

    /// Describes the slowest disk, if it was already too slow when measuring began. A disk is judged by the 99th
    /// percentile of etcd's fsync durations.
    fn describe_slow_disk(&self, measuring_began: Stamp) -> Option<String> {
        let micros_by_node = self.values_before("etcd", Measure::FsyncP99, measuring_began);
        let (node, micros) = micros_by_node
            .into_iter()
            .max_by_key(|(_, micros)| *micros)?;

        let slowest = Duration::from_micros(micros);
        if slowest <= MAX_FSYNC_P99 {
            return None;
        }
        Some(format!(
            "the disk was slow before anything was done: 99 % of etcd's fsyncs on {node} took up to {}",
            human_duration(slowest)
        ))
    }

    fn series_by_node(
        &self,
        component: &str,
        measure: Measure,
    ) -> impl Iterator<Item = (&str, &Series)> {
        self.series
            .iter()
            .filter(move |(key, _)| key.component == component && key.measure == measure)
            .map(|(key, series)| (key.node.as_str(), series))
    }

    fn series_mut(&mut self, node: &str, component: &str, measure: Measure) -> &mut Series {
        let key = SeriesKey::new(node, component, measure);
        self.series.entry(key).or_default()
    }
}

/// Converts seconds from etcd's metrics without panicking: a negative number or NaN becomes 0, and a huge one `u64::MAX`.
fn to_micros(seconds: f64) -> u64 {
    let duration = Duration::try_from_secs_f64(seconds.max(0.0)).unwrap_or(Duration::MAX);
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::fixture::{at_seconds, between_seconds, empty_sample};

    fn fsync_metrics(p99: f64) -> EtcdMetrics {
        EtcdMetrics {
            fsync_p99: Some(p99),
            ..EtcdMetrics::default()
        }
    }

    fn sample(second: u64, taken: u64, missed: u64) -> EtcdSample {
        EtcdSample {
            samples_taken: taken,
            samples_missed: missed,
            ..empty_sample(at_seconds(second))
        }
    }

    #[test]
    fn amounts_are_by_node_and_kind() {
        let mut measurements = Measurements::default();
        for (second, cpu_us, rss) in [(1, 1_000, 50), (2, 3_000, 70), (3, 4_000, 60)] {
            measurements.record_usage(
                "cp-1",
                "etcd",
                at_seconds(second),
                &ResourceUsage {
                    cpu_us,
                    rss,
                    ..ResourceUsage::default()
                },
            );
        }
        assert_eq!(
            measurements.amounts_between("etcd", Measure::Rss, between_seconds(0, 9)),
            [("cp-1".to_owned(), 70)].into()
        );
        assert_eq!(
            measurements.amounts_between("etcd", Measure::Cpu, between_seconds(2, 3)),
            [("cp-1".to_owned(), 3_000)].into()
        );
        assert!(
            measurements
                .amounts_between("etcd", Measure::PeakMemory, between_seconds(0, 9))
                .is_empty(),
            "the kernel reported none"
        );
        assert!(
            measurements
                .amounts_between("kubelet", Measure::Rss, between_seconds(0, 9))
                .is_empty()
        );
    }

    #[test]
    fn many_missed_samples_are_noise_only_at_their_time() {
        let mut measurements = Measurements::default();
        for (second, taken, missed) in [(1, 20, 1), (2, 10, 10), (3, 20, 0)] {
            measurements.count_samples("cp-1", &sample(second, taken, missed));
        }
        measurements.count_samples(
            "cp-2",
            &EtcdSample {
                error: Some("refused".into()),
                ..sample(3, 1, 60)
            },
        );
        let description = measurements
            .find_unreliability(between_seconds(2, 2))
            .map(|noise| noise.description);
        assert_eq!(
            description.as_deref(),
            Some("10 of 20 samples of etcd on cp-1 could not be taken in time")
        );
        assert_eq!(measurements.find_unreliability(between_seconds(3, 3)), None);
        measurements.count_samples("cp-2", &sample(4, 1, 7));
        assert_eq!(
            measurements.find_unreliability(between_seconds(4, 4)),
            None,
            "it was the first answer after a silence"
        );
        measurements.count_samples("cp-2", &sample(5, 1, 7));
        assert!(
            measurements
                .find_unreliability(between_seconds(5, 5))
                .is_some()
        );
    }

    #[test]
    fn a_slow_disk_counts_only_as_it_was_before() {
        let mut measurements = Measurements::default();

        measurements.record_metrics("cp-1", at_seconds(1), &fsync_metrics(0.512));
        measurements.record_metrics("cp-1", at_seconds(5), &fsync_metrics(1.024));
        let description = measurements
            .find_unreliability(between_seconds(2, 9))
            .expect("noise")
            .description;
        assert!(
            description.contains("fsyncs on cp-1 took up to 512ms"),
            "{description}"
        );
        assert_eq!(
            measurements.find_unreliability(between_seconds(1, 9)),
            None,
            "the task itself made the disk slow"
        );
    }
}
