//! The etcd metrics that joinder uses, parsed from the Prometheus text format.

use std::collections::BTreeMap;

use joinder_model::event::upstream::etcd::metric;
use joinder_model::event::{EtcdMetrics, MemberId};

const LEADER_CHANGES: &str = "etcd_server_leader_changes_seen_total";
const SLOW_REQUESTS: &str = "etcd_server_slow_apply_total";
const PENDING_PROPOSALS: &str = "etcd_server_proposals_pending";
const PROPOSALS: &str = "etcd_server_proposals_committed_total";
/// etcd's largest bucket for fsync is about 8 s. A bound above this limit is nonsense, and could overflow as a duration.
const MAX_BUCKET_SECONDS: f64 = 86_400.0;

/// Extracts the metrics that joinder uses from the text of etcd's `/metrics`.
///
/// A metric that is missing or invalid counts as zero, because etcd's versions differ, and a member that has not started has
/// only a few.
pub(crate) fn parse_metrics(text: &str) -> EtcdMetrics {
    let lines = MetricLines::parse(text);
    let fsyncs = lines.value_of(&format!("{}_count", metric::FSYNC));
    let fsync_buckets = lines.buckets(&format!("{}_bucket", metric::FSYNC));
    let connections_by_peer = lines.connections_by_peer();
    let is_peer_metric_missing = connections_by_peer.is_empty();

    EtcdMetrics {
        db_size: lines.value_of(metric::DB_SIZE),
        leader_changes: lines.value_of(LEADER_CHANGES),
        proposals: lines.value_of(PROPOSALS),
        peer_sent_bytes: lines.sum_over_peers(metric::PEER_SENT),
        peer_received_bytes: lines.sum_over_peers(metric::PEER_RECEIVED),
        active_peers: connected_peers(&connections_by_peer).collect(),
        lacks_active_peers: is_peer_metric_missing,
        fsyncs,
        fsync_seconds: Some(lines.seconds_of(&format!("{}_sum", metric::FSYNC))),
        pending_proposals: lines.value_of(PENDING_PROPOSALS),
        slow_requests: lines.value_of(SLOW_REQUESTS),
        fsync_p99: percentile_99(&fsync_buckets, fsyncs),
    }
}

fn connected_peers(
    connections_by_peer: &BTreeMap<MemberId, f64>,
) -> impl Iterator<Item = MemberId> {
    connections_by_peer
        .iter()
        .filter(|(_, connections)| **connections > 0.0)
        .map(|(peer, _)| *peer)
}

/// The valid lines of etcd's own metrics.
struct MetricLines<'a> {
    lines: Vec<MetricLine<'a>>,
}

impl<'a> MetricLines<'a> {
    fn parse(text: &'a str) -> Self {
        Self {
            lines: text.lines().filter_map(MetricLine::parse).collect(),
        }
    }

    fn named(&self, name: &str) -> impl Iterator<Item = &MetricLine<'a>> {
        self.lines.iter().filter(move |line| line.name == name)
    }

    /// The value of a metric that has a single line; 0 if it is missing.
    fn value_of(&self, name: &str) -> u64 {
        self.named(name).last().map_or(0, MetricLine::count)
    }

    fn seconds_of(&self, name: &str) -> f64 {
        let mut values = self.named(name).map(|line| line.value);
        values.find(|seconds| seconds.is_finite()).unwrap_or(0.0)
    }

    /// The total of a metric that has a line for each peer.
    fn sum_over_peers(&self, name: &str) -> u64 {
        self.named(name)
            .map(MetricLine::count)
            .fold(0, u64::saturating_add)
    }

    fn buckets(&self, name: &str) -> Vec<Bucket> {
        self.named(name).filter_map(MetricLine::to_bucket).collect()
    }

    /// Reads the lines of [`metric::ACTIVE_PEERS`], each of which has a peer's id in the label `Remote`.
    fn connections_by_peer(&self) -> BTreeMap<MemberId, f64> {
        let mut connections = BTreeMap::new();
        for line in self.named(metric::ACTIVE_PEERS) {
            if let Some(peer) = line.parse_label("Remote") {
                connections.insert(peer, line.value);
            }
        }
        connections
    }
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

/// Estimates the 99th percentile of a Prometheus histogram of `total` values, as the upper bound of the smallest bucket
/// that includes 99 % of them. `None` if there are no values, or no finite buckets.
fn percentile_99(buckets: &[Bucket], total: u64) -> Option<f64> {
    if total == 0 {
        return None;
    }

    // This is 99 % of `total`, rounded up.
    let required_count = total - total / 100;
    let sorted_buckets = sorted_finite_buckets(buckets);
    for bucket in &sorted_buckets {
        // A bucket's count includes the values of all smaller buckets.
        if bucket.count >= required_count {
            return Some(bucket.upper_bound);
        }
    }

    // Only the bucket `+Inf` has enough values. JSON has no infinity, so twice the largest finite bound stands for it.
    let largest = sorted_buckets.last()?;
    Some(largest.upper_bound * 2.0)
}

fn sorted_finite_buckets(buckets: &[Bucket]) -> Vec<&Bucket> {
    let mut finite: Vec<&Bucket> = buckets
        .iter()
        .filter(|bucket| bucket.upper_bound.is_finite())
        .collect();
    finite.sort_by(|left, right| left.upper_bound.total_cmp(&right.upper_bound));
    finite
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
            fsync_seconds: Some(0.0),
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
