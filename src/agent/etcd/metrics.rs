//! The etcd metrics that joinder uses, parsed from the Prometheus text format.

use std::collections::BTreeMap;

use crate::event::upstream::etcd::metric;
use crate::event::{EtcdMetrics, MemberId};

const LEADER_CHANGES: &str = "etcd_server_leader_changes_seen_total";
const PROPOSALS: &str = "etcd_server_proposals_committed_total";
/// etcd's largest bucket for fsync is about 8 s. A bound above this limit is nonsense, and could overflow as a duration.
const MAX_BUCKET_SECONDS: f64 = 86_400.0;

/// Extracts the metrics that joinder uses from the text of etcd's `/metrics`.
///
/// A metric that is missing or invalid counts as zero, because etcd's versions differ, and a member that has not started has
/// only a few.
pub(in crate::agent) fn parse_metrics(text: &str) -> EtcdMetrics {
    let mut metrics = EtcdMetrics::default();
    let mut fsync_buckets = Vec::new();
    let mut connections_by_peer: BTreeMap<MemberId, f64> = BTreeMap::new();

    for line in text.lines().filter_map(MetricLine::parse) {
        match line.name {
            // This has a line for each peer, whose id is in the label `Remote`.
            metric::ACTIVE_PEERS => {
                if let Some(peer) = line.parse_label("Remote") {
                    connections_by_peer.insert(peer, line.value);
                }
            }
            // These two have a line for each peer too, and are added up.
            metric::PEER_SENT => {
                metrics.peer_sent_bytes = metrics.peer_sent_bytes.saturating_add(line.count());
            }
            metric::PEER_RECEIVED => {
                metrics.peer_received_bytes =
                    metrics.peer_received_bytes.saturating_add(line.count());
            }
            metric::DB_SIZE => metrics.db_size = line.count(),
            LEADER_CHANGES => metrics.leader_changes = line.count(),
            PROPOSALS => metrics.proposals = line.count(),
            // The durations of fsync are a histogram, whose lines have these suffixes.
            _ if line.has_name(metric::FSYNC, "_bucket") => fsync_buckets.extend(line.to_bucket()),
            _ if line.has_name(metric::FSYNC, "_count") => metrics.fsyncs = line.count(),
            _ => {}
        }
    }

    // `active_peers` is empty both if the metric is missing and if no peer is connected. This flag distinguishes the two.
    metrics.lacks_active_peers = connections_by_peer.is_empty();
    connections_by_peer.retain(|_, connections| *connections > 0.0);
    metrics.active_peers = connections_by_peer.into_keys().collect();

    metrics.fsync_p99 = percentile_99(&fsync_buckets, metrics.fsyncs);
    metrics
}

/// `name{labels} value`.
struct MetricLine<'a> {
    name: &'a str,
    labels: &'a str,
    value: f64,
}

impl<'a> MetricLine<'a> {
    /// Parses a line of the Prometheus text format, `name{labels} value`. `None` if it is invalid, or not a metric of etcd itself.
    fn parse(line: &'a str) -> Option<Self> {
        if !line.starts_with("etcd_") {
            return None;
        }

        let (series, value) = line.rsplit_once(' ')?;
        let (name, labels) = series.split_once('{').unwrap_or((series, ""));
        Some(Self {
            name,
            labels: labels.trim_end_matches('}'),
            value: value.parse().ok()?,
        })
    }

    fn has_name(&self, base_name: &str, suffix: &str) -> bool {
        self.name.strip_prefix(base_name) == Some(suffix)
    }

    /// Interprets this line as a bucket of a histogram, whose upper bound is in the label `le`. Returns `None` if the
    /// bound is not a plausible number of seconds, as in the bucket `+Inf`.
    fn to_bucket(&self) -> Option<Bucket> {
        let upper_bound: f64 = self.parse_label("le")?;
        if !(0.0..=MAX_BUCKET_SECONDS).contains(&upper_bound) {
            return None;
        }
        Some(Bucket {
            upper_bound,
            count: self.count(),
        })
    }

    /// Parses the value of the label `name="value"`. Returns `None` if the label is missing or its value is not a valid
    /// `T`.
    fn parse_label<T: std::str::FromStr>(&self, name: &str) -> Option<T> {
        let value = self.labels.split(',').find_map(|label| {
            let quoted = label.strip_prefix(name)?.strip_prefix('=')?;
            quoted.strip_prefix('"')?.strip_suffix('"')
        })?;
        value.parse().ok()
    }

    /// The value as a whole number; 0 if it is negative or not finite.
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a counter of bytes or events, below 2^53"
    )]
    fn count(&self) -> u64 {
        if self.value.is_finite() && self.value > 0.0 {
            self.value as u64
        } else {
            0
        }
    }
}

/// A bucket of a histogram: how many values are at most its bound.
struct Bucket {
    upper_bound: f64,
    count: u64,
}

/// Estimates the 99th percentile of a Prometheus histogram of `total` values, as the upper bound of the smallest bucket that
/// includes 99 % of them. `None` if there are no values, or no finite buckets.
fn percentile_99(buckets: &[Bucket], total: u64) -> Option<f64> {
    if total == 0 {
        return None;
    }

    let mut finite_buckets: Vec<&Bucket> = buckets
        .iter()
        .filter(|bucket| bucket.upper_bound.is_finite())
        .collect();
    finite_buckets.sort_by(|left, right| left.upper_bound.total_cmp(&right.upper_bound));

    let required_count = total - total / 100;
    for bucket in &finite_buckets {
        if bucket.count >= required_count {
            return Some(bucket.upper_bound);
        }
    }

    // Only the bucket `+Inf` has enough values. JSON has no infinity, so twice the largest finite bound stands for it.
    finite_buckets
        .last()
        .map(|largest| largest.upper_bound * 2.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// From etcd 3.6.16, started by kubeadm 1.36.3 as a single member. The lines about peers are synthetic, in the form that etcd writes.
    const REAL_METRICS: &str = include_str!("metrics.txt");

    #[test]
    fn the_metrics_of_a_real_member_are_parsed() {
        let metrics = parse_metrics(REAL_METRICS);
        assert_eq!(metrics.active_peers, [MemberId(0xc5fb_9a23_95c2_a7a1)]);
        assert_eq!(
            (metrics.peer_sent_bytes, metrics.peer_received_bytes),
            (1_425_322, 3_080)
        );
        assert_eq!((metrics.fsyncs, metrics.fsync_p99), (588, Some(0.032)));
        assert_eq!(
            (metrics.db_size, metrics.leader_changes, metrics.proposals),
            (991_232, 1, 623)
        );
    }

    #[test]
    fn missing_and_invalid_metrics_count_as_zero() {
        let nothing = EtcdMetrics {
            lacks_active_peers: true,
            ..EtcdMetrics::default()
        };
        assert_eq!(parse_metrics(""), nothing);
        assert_eq!(
            parse_metrics(
                "etcd_network_active_peers{Remote=\"xyz\"} 1\netcd_mvcc_db_total_size_in_bytes\n\u{0}\n"
            ),
            nothing
        );
        assert!(
            !parse_metrics("etcd_network_active_peers{Remote=\"ab\"} 0").lacks_active_peers,
            "it has lost its peer"
        );
    }

    #[test]
    fn the_99th_percentile_is_the_bound_of_its_bucket() {
        let usual = [(0.001, 98), (0.002, 99), (f64::INFINITY, 100)].map(bucket);
        assert_eq!(percentile_99(&usual, 100), Some(0.002));
        assert_eq!(
            percentile_99(&usual[..1], 100),
            Some(0.002),
            "slower than all that it counts"
        );
        assert_eq!(percentile_99(&usual, 0), None, "before the first");

        let slow = [(0.001, 1), (f64::INFINITY, 100)].map(bucket);
        assert_eq!(percentile_99(&slow, 100), Some(0.002));
    }

    #[test]
    fn a_bucket_with_an_impossible_bound_is_ignored() {
        for bound in ["1.7e308", "-1", "NaN"] {
            let name = metric::FSYNC;
            let text = format!("{name}_bucket{{le=\"{bound}\"}} 1\n{name}_count 100\n");

            assert_eq!(parse_metrics(&text).fsync_p99, None, "{bound}");
        }
    }

    fn bucket((upper_bound, count): (f64, u64)) -> Bucket {
        Bucket { upper_bound, count }
    }
}
