//! Resource usage of components over time, and how reliable the measurements were.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::series::Series;
use crate::event::{EtcdMetrics, EtcdSample, Usage};
use crate::sys::clock::{Stamp, human};

/// Measured times are unreliable if more than this part of the samples was missed: on 2 cores, about 5 % are while others join.
const MISSED: (u64, u64) = (1, 4);
/// Slower fsyncs mean that the disk is busy with something else; etcd recommends 10 ms (its hardware guide).
const SLOW: Duration = Duration::from_millis(250);

/// A measured quantity of a component.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Measure {
    /// CPU time in microseconds, a counter.
    Cpu,
    /// Resident anonymous memory in bytes.
    Rss,
    /// Memory without inactive page cache (the kubelet's working set), in bytes.
    WorkingSet,
    /// Peak memory in bytes.
    Peak,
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
pub struct Measures {
    all: BTreeMap<(String, String, Measure), Series>,
    /// The last usage of each component, by node and component.
    latest: BTreeMap<(String, String), Latest>,
    /// Running totals of samples made and missed, by node, while its member answered.
    looks: BTreeMap<String, (u64, u64, Series, Series)>,
    /// Nodes whose members did not answer the last sample.
    silent: BTreeSet<String>,
}

/// The last usage of a component.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Latest {
    /// When it was measured.
    pub seen: Stamp,
    /// The usage.
    pub usage: Usage,
    /// CPU time per elapsed time since the previous measurement, so 1 is one full core; `None` for the first.
    pub cores: Option<f64>,
}

/// Why measured times are unreliable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Noise {
    /// The reason.
    pub words: String,
    /// Whether a slow disk may explain long times. If not, only samples were missed.
    pub slow_disk: bool,
}

impl Measures {
    /// Adds a component's usage.
    pub fn used(&mut self, node: &str, component: &str, seen: Stamp, usage: &Usage) {
        let key = (node.to_owned(), component.to_owned());
        let before = self
            .latest
            .get(&key)
            .filter(|latest| latest.usage.cpu_us <= usage.cpu_us && latest.seen < seen);
        let cores = before.map(|latest| {
            let used = Duration::from_micros(usage.cpu_us - latest.usage.cpu_us);
            used.as_secs_f64() / seen.since(latest.seen).as_secs_f64()
        });
        self.latest.insert(
            key,
            Latest {
                seen,
                usage: *usage,
                cores,
            },
        );
        let mut push = |measure, value| self.push(node, component, measure, seen, value);
        push(Measure::Cpu, usage.cpu_us);
        for (measure, value) in [
            (Measure::Rss, usage.rss),
            (Measure::WorkingSet, usage.working_set),
            (Measure::Peak, usage.memory_peak),
        ] {
            // the kernel reports 0 for values that it does not know
            if value > 0 {
                push(measure, value);
            }
        }
    }

    /// Adds etcd's metrics.
    pub fn metrics(&mut self, node: &str, seen: Stamp, metrics: &EtcdMetrics) {
        let mut push = |measure, value| self.push(node, "etcd", measure, seen, value);
        push(
            Measure::PeerBytes,
            metrics.peer_sent.saturating_add(metrics.peer_received),
        );
        // no database is empty: the metric is missing
        if metrics.db_size > 0 {
            push(Measure::DbSize, metrics.db_size);
        }
        if let Some(p99) = metrics.fsync_p99 {
            let micros = Duration::try_from_secs_f64(p99.max(0.0))
                .unwrap_or(Duration::MAX)
                .as_micros();
            push(Measure::FsyncP99, u64::try_from(micros).unwrap_or(u64::MAX));
        }
    }

    /// Counts made and missed samples of a member. Samples without an answer are no sign of noise: the member may be stopped.
    /// Neither is the first answer after that, which may have waited until the member served.
    pub fn looked(&mut self, node: &str, sample: &EtcdSample) {
        let was_silent = self.silent.remove(node);
        if sample.error.is_some() {
            self.silent.insert(node.to_owned());
        }
        let (looks, missed, made, late) = self.looks.entry(node.to_owned()).or_default();
        if sample.error.is_none() && !was_silent {
            *looks += sample.looks;
            *missed += sample.missed;
            made.push(sample.seen, *looks);
            late.push(sample.seen, *missed);
        }
    }

    /// A component's last value before that time, by node.
    pub fn before(&self, component: &str, measure: Measure, at: Stamp) -> BTreeMap<String, u64> {
        let series = self
            .all
            .iter()
            .filter(|((_, c, m), _)| c == component && *m == measure);
        series
            .filter_map(|((node, ..), series)| Some((node.clone(), series.before(at)?)))
            .collect()
    }

    /// The nodes on which a component was measured shortly before that time.
    pub fn running_before(&self, component: &str, at: Stamp, within: Duration) -> BTreeSet<String> {
        let since = Stamp {
            mono: at
                .mono
                .saturating_sub(u64::try_from(within.as_nanos()).unwrap_or(u64::MAX)),
            ..at
        };
        self.of(component, Measure::Cpu, since, at)
            .into_keys()
            .collect()
    }

    /// The last usage of a node's components, by name.
    pub fn latest(&self, node: &str) -> impl Iterator<Item = (&str, &Latest)> {
        self.latest
            .iter()
            .filter(move |((of, _), _)| of == node)
            .map(|((_, component), latest)| (component.as_str(), latest))
    }

    /// Forgets the last usage of a removed node.
    pub(super) fn gone(&mut self, node: &str) {
        self.latest.retain(|(of, _), _| of != node);
    }

    /// A component's amount in that time, by node: the maximum of a level, the growth of a counter.
    pub fn of(
        &self,
        component: &str,
        measure: Measure,
        from: Stamp,
        to: Stamp,
    ) -> BTreeMap<String, u64> {
        let series = self
            .all
            .iter()
            .filter(|((_, c, m), _)| c == component && *m == measure);
        let amounts = series.filter_map(|((node, ..), series)| {
            let amount = if measure.is_counter() {
                series.grown(from, to)
            } else {
                series.most(from, to)
            };
            Some((node.clone(), amount?))
        });
        amounts.collect()
    }

    /// Why times measured between `from` and `to` are unreliable, if so: too many missed samples, or a disk that was slow before.
    pub fn noise(&self, from: Stamp, to: Stamp) -> Option<Noise> {
        let missed = self.missed(from, to).map(|noise| noise.words);
        let fsyncs = self
            .all
            .iter()
            .filter(|((_, _, measure), _)| *measure == Measure::FsyncP99);
        let slow = fsyncs.filter_map(|((node, ..), series)| {
            Some((node, Duration::from_micros(series.before(from)?)))
        });
        let slow = slow
            .max_by_key(|(_, p99)| *p99)
            .filter(|(_, p99)| *p99 > SLOW);
        let slow_disk = slow.is_some();
        let disk = |(node, p99)| {
            format!(
                "the disk was slow before anything was done: 99 % of etcd's fsyncs on {node} took up to {}",
                human(p99)
            )
        };
        let words: Vec<String> = missed.into_iter().chain(slow.map(disk)).collect();
        (!words.is_empty()).then(|| Noise {
            words: words.join(", and "),
            slow_disk,
        })
    }

    /// Whether too many samples were missed between `from` and `to`, because the machine was busy.
    pub fn missed(&self, from: Stamp, to: Stamp) -> Option<Noise> {
        self.looks.iter().find_map(|(node, (_, _, made, late))| {
            let (made, late) = (
                made.grown(from, to).unwrap_or(0),
                late.grown(from, to).unwrap_or(0),
            );
            let many = late * MISSED.1 > (made + late) * MISSED.0;
            let words = || {
                format!(
                    "{late} of {} samples of etcd on {node} could not be taken in time",
                    made + late
                )
            };
            many.then(|| Noise {
                words: words(),
                slow_disk: false,
            })
        })
    }

    /// Everything measured on a node: component, quantity, and values over time; growth per second for counters.
    pub fn over_time(
        &self,
        node: &str,
    ) -> impl Iterator<Item = (&str, Measure, Vec<(Stamp, f64)>)> {
        let own = self.all.iter().filter(move |((of, ..), _)| of == node);
        own.map(|((_, component, measure), series)| {
            (
                component.as_str(),
                *measure,
                if measure.is_counter() {
                    series.rates()
                } else {
                    series.levels()
                },
            )
        })
    }

    fn push(&mut self, node: &str, component: &str, measure: Measure, seen: Stamp, value: u64) {
        self.all
            .entry((node.to_owned(), component.to_owned(), measure))
            .or_default()
            .push(seen, value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(s: u64) -> Stamp {
        Stamp {
            mono: s * 1_000_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        }
    }

    fn looks(s: u64, looks: u64, missed: u64) -> EtcdSample {
        EtcdSample {
            seen: at(s),
            members: None,
            status: None,
            error: None,
            gap_ms: None,
            looks,
            missed,
        }
    }

    #[test]
    fn amounts_are_by_node_and_kind() {
        let mut measures = Measures::default();
        for (s, cpu_us, rss) in [(1, 1_000, 50), (2, 3_000, 70), (3, 4_000, 60)] {
            measures.used(
                "cp-1",
                "etcd",
                at(s),
                &Usage {
                    cpu_us,
                    rss,
                    ..Usage::default()
                },
            );
        }
        assert_eq!(
            measures.of("etcd", Measure::Rss, at(0), at(9)),
            [("cp-1".to_owned(), 70)].into()
        );
        assert_eq!(
            measures.of("etcd", Measure::Cpu, at(2), at(3)),
            [("cp-1".to_owned(), 3_000)].into()
        );
        assert!(
            measures.of("etcd", Measure::Peak, at(0), at(9)).is_empty(),
            "the kernel reported none"
        );
        assert!(
            measures
                .of("kubelet", Measure::Rss, at(0), at(9))
                .is_empty()
        );
    }

    #[test]
    fn many_missed_looks_are_noise_in_their_own_time_only() {
        let mut measures = Measures::default();
        for (s, made, missed) in [(1, 20, 1), (2, 10, 10), (3, 20, 0)] {
            measures.looked("cp-1", &looks(s, made, missed));
        }
        measures.looked(
            "cp-2",
            &EtcdSample {
                error: Some("refused".into()),
                ..looks(3, 1, 60)
            },
        );
        let said = measures.noise(at(2), at(2)).map(|noise| noise.words);
        assert_eq!(
            said.as_deref(),
            Some("10 of 20 samples of etcd on cp-1 could not be taken in time")
        );
        assert_eq!(measures.noise(at(3), at(3)), None);
        measures.looked("cp-2", &looks(4, 1, 7));
        assert_eq!(
            measures.noise(at(4), at(4)),
            None,
            "it was the first answer after a silence"
        );
        measures.looked("cp-2", &looks(5, 1, 7));
        assert!(measures.noise(at(5), at(5)).is_some());
    }

    #[test]
    fn a_slow_disk_counts_only_as_it_was_before() {
        let mut measures = Measures::default();
        let metrics = |p99| EtcdMetrics {
            fsync_p99: Some(p99),
            ..EtcdMetrics::default()
        };
        measures.metrics("cp-1", at(1), &metrics(0.512));
        measures.metrics("cp-1", at(5), &metrics(1.024));
        let said = measures.noise(at(2), at(9)).expect("noise").words;
        assert!(said.contains("fsyncs on cp-1 took up to 512ms"), "{said}");
        assert_eq!(
            measures.noise(at(1), at(9)),
            None,
            "the task itself made the disk slow"
        );
    }
}
