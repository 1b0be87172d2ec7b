//! `resources`: the resource use of nodes' components.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::str::FromStr;
use std::time::Duration;

use async_trait::async_trait;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;
use serde::de::{self, Deserializer};

use super::unmeasured::{Coverage, Unmeasured};
use super::{Ask, Check, Expectation, Over, Seen};
use crate::event::{Judgement, Verdict};
use crate::state::Measure;
use crate::workflow::{Comparable, Compare, Percent, Size, Span, When};

/// How long to wait until each node has been measured in a short task.
const MEASUREMENT_TIMEOUT: Duration = Duration::from_secs(3);

/// Which nodes' amounts count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Of {
    /// Each node separately.
    #[default]
    Each,
    /// The sum of all nodes.
    Sum,
    /// The node whose member is etcd's leader at the end.
    Leader,
}

/// Bounds for an amount, the time that is covered, and which nodes count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[serde(bound(deserialize = "T: FromStr<Err: std::fmt::Display>"))]
pub struct Amount<T> {
    /// Exactly this.
    pub equals: Option<Limit<T>>,
    /// At least.
    pub min: Option<Limit<T>>,
    /// At most.
    pub max: Option<Limit<T>>,
    /// The bounds are percentages, as in `150%`, of this amount. Not for `cpuSeconds` and `peerBytes`, and not with `over: run`.
    pub ratio_to: Option<RatioTo>,
    /// The time that is covered.
    #[serde(default)]
    pub over: Over,
    /// Which nodes' amounts count.
    #[serde(default)]
    pub of: Of,
}

impl<T: Comparable> Amount<T> {
    fn select<U>(&self, kind: fn(Limit<T>) -> Option<U>) -> Compare<U> {
        Compare {
            equals: self.equals.and_then(kind),
            min: self.min.and_then(kind),
            max: self.max.and_then(kind),
        }
    }

    /// The absolute bounds.
    fn bounds(&self) -> Compare<T> {
        self.select(|limit| {
            if let Limit::Is(amount) = limit {
                Some(amount)
            } else {
                None
            }
        })
    }

    /// The bounds in percent.
    fn ratios(&self) -> Compare<Percent> {
        self.select(|limit| {
            if let Limit::Times(percent) = limit {
                Some(percent)
            } else {
                None
            }
        })
    }
}

/// What percentages refer to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RatioTo {
    /// The last value before the task.
    Before,
}

/// A bound: an amount, or with `ratioTo` a percentage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Limit<T> {
    /// An amount.
    Is(T),
    /// A percentage.
    Times(Percent),
}

impl<'de, T: FromStr<Err: std::fmt::Display>> Deserialize<'de> for Limit<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let text = String::deserialize(from)?;
        if text.trim_end().ends_with('%') {
            return text.parse().map(Self::Times).map_err(de::Error::custom);
        }
        text.parse().map(Self::Is).map_err(de::Error::custom)
    }
}

impl<T: JsonSchema> JsonSchema for Limit<T> {
    fn schema_name() -> Cow<'static, str> {
        format!("Limit_{}", T::schema_name()).into()
    }
    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let (amount, percent) = (
            generator.subschema_for::<T>(),
            generator.subschema_for::<Percent>(),
        );
        json_schema!({"description": "An amount; with ratioTo a percentage", "anyOf": [amount, percent]})
    }
}

/// How much memory, CPU time, network and disk the components of nodes use.
///
/// ```yaml
/// - name: join
///   join: {}
///   expect:
///     resources:
///       node: {workingSet: {max: 2GiB}, peak: {max: 4GiB}}
///       etcd:
///         rss: {max: 300MiB, of: each}
///         cpuSeconds: {max: 30s, of: sum}
///         peerBytes: {max: 256MiB, of: leader}
///         dbSize: {max: 64MiB, over: run}
///         workingSet: {max: 200%, ratioTo: before}
///         fsyncP99: {max: 500ms}
///       kube-apiserver: {rss: {max: 1GiB}}
/// ```
///
/// Measured in each node once per second. Inconclusive if a node that runs the component was not measured, or if etcd lacks the metric. With
/// `ratioTo`, nodes on which the component starts during the task are left out.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Resources {
    /// All processes in the node.
    pub node: Option<Amounts>,
    /// etcd.
    pub etcd: Option<Amounts>,
    /// The API server.
    pub kube_apiserver: Option<Amounts>,
    /// The kubelet.
    pub kubelet: Option<Amounts>,
    /// Judge it only with these versions. Default: any.
    pub when: Option<When>,
}

impl Resources {
    /// The components with bounds, by name.
    pub fn each(&self) -> impl Iterator<Item = (&'static str, &Amounts)> {
        let all = [
            ("node", &self.node),
            ("etcd", &self.etcd),
            ("kube-apiserver", &self.kube_apiserver),
            ("kubelet", &self.kubelet),
        ];
        all.into_iter()
            .filter_map(|(name, amounts)| Some((name, amounts.as_ref()?)))
    }
}

/// Bounds for one component.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Amounts {
    /// The largest resident anonymous memory.
    pub rss: Option<Amount<Size>>,
    /// The largest working set: memory without idle page cache, as the kubelet counts it.
    pub working_set: Option<Amount<Size>>,
    /// The largest memory use since the component started, including page cache.
    pub peak: Option<Amount<Size>>,
    /// CPU time used.
    pub cpu_seconds: Option<Amount<Span>>,
    /// Only for etcd: bytes sent to and received from other members.
    pub peer_bytes: Option<Amount<Size>>,
    /// Only for etcd: the largest database size.
    pub db_size: Option<Amount<Size>>,
    /// Only for etcd: the 99th percentile of the write-ahead log's fsync duration.
    #[serde(rename = "fsyncP99")]
    pub fsync_p99: Option<Amount<Span>>,
}

#[async_trait(?Send)]
impl Expectation for Resources {
    fn when(&self) -> Option<&When> {
        self.when.as_ref()
    }

    fn check(&self, at: &mut Check<'_, '_>) {
        if self.each().next().is_none() {
            at.wrong_with(
                "`resources` expects nothing",
                "add node, etcd, kube-apiserver or kubelet",
            );
        }
        for (component, amounts) in self.each() {
            if at.nodes.is_etcd_alone() && component.starts_with("kube") {
                at.key(component).wrong(format!(
                    "there is no {component}, because this cluster has only etcd"
                ));
            }
            amounts.check(component, &mut at.key(component));
        }
    }

    fn describe(&self) -> String {
        let parts = self.each().map(|(component, amounts)| {
            let all = amounts
                .each()
                .map(|(key, _, amount)| format!("{key} {}", amount.limits()));
            format!("{component}: {}", all.collect::<Vec<_>>().join(", "))
        });
        parts.collect::<Vec<_>>().join("; ")
    }

    async fn gather(&self, ask: &Ask<'_>) {
        ask.until_seen(MEASUREMENT_TIMEOUT, |seen| {
            self.judge(seen)
                .iter()
                .all(|judgement| judgement.verdict != Verdict::Inconclusive)
        })
        .await;
    }

    fn judge(&self, seen: &Seen<'_>) -> Vec<Judgement> {
        let all = self.each().flat_map(|(component, amounts)| {
            amounts
                .each()
                .map(move |(key, measure, amount)| amount.judge(component, key, measure, seen))
        });
        all.collect()
    }
}

impl Amounts {
    /// The amounts with bounds, by key.
    fn each(&self) -> impl Iterator<Item = (&'static str, Measure, &dyn Bounded)> {
        fn any<T: Unit>(amount: Option<&Amount<T>>) -> Option<&dyn Bounded> {
            amount.map(|amount| amount as &dyn Bounded)
        }
        let all = [
            ("rss", Measure::Rss, any(self.rss.as_ref())),
            (
                "workingSet",
                Measure::WorkingSet,
                any(self.working_set.as_ref()),
            ),
            ("peak", Measure::Peak, any(self.peak.as_ref())),
            ("cpuSeconds", Measure::Cpu, any(self.cpu_seconds.as_ref())),
            (
                "peerBytes",
                Measure::PeerBytes,
                any(self.peer_bytes.as_ref()),
            ),
            ("dbSize", Measure::DbSize, any(self.db_size.as_ref())),
            ("fsyncP99", Measure::FsyncP99, any(self.fsync_p99.as_ref())),
        ];
        all.into_iter()
            .filter_map(|(key, measure, amount)| Some((key, measure, amount?)))
    }

    fn check(&self, component: &str, at: &mut Check<'_, '_>) {
        if self.each().next().is_none() {
            at.wrong_with("no bounds given", "add rss, workingSet, peak or cpuSeconds; for etcd also peerBytes, dbSize or fsyncP99");
        }
        for (key, measure, amount) in self.each() {
            let at = &mut at.key(key);
            amount.check(at);
            if amount.is_ratio() && measure.is_counter() {
                at.key("ratioTo").wrong(format!(
                    "`{key}` is counted during the task, so there is no earlier value"
                ));
            }
            if component != "etcd"
                && matches!(
                    measure,
                    Measure::PeerBytes | Measure::DbSize | Measure::FsyncP99
                )
            {
                at.wrong(format!("only etcd has `{key}`"));
            }
        }
    }
}

/// An amount that is made from what was measured: bytes or microseconds.
trait Unit: Comparable + Display {
    fn of(measured: u64) -> Self;
}

impl Unit for Size {
    fn of(bytes: u64) -> Self {
        Self(bytes)
    }
}

impl Unit for Span {
    fn of(us: u64) -> Self {
        Self(Duration::from_micros(us))
    }
}

/// An [`Amount`] of any unit.
trait Bounded {
    fn is_ratio(&self) -> bool;
    fn check(&self, at: &mut Check<'_, '_>);
    /// The bounds as text.
    fn limits(&self) -> String;
    fn judge(&self, component: &str, key: &str, measure: Measure, seen: &Seen<'_>) -> Judgement;
}

/// Whether a value breaks its bounds. Of a value that may be higher than measured, only the upper bound can be judged.
fn breaks<T: Comparable>(bounds: Compare<T>, value: T, may_be_higher: bool) -> bool {
    if may_be_higher {
        bounds.equals.or(bounds.max).is_some_and(|max| value > max)
    } else {
        !bounds.holds(value)
    }
}

/// Judges the values by node, or their sum. `before`: the values that percentages refer to.
fn judge_values<T: Unit>(
    wanted: &Amount<T>,
    values: &BTreeMap<String, u64>,
    before: Option<&BTreeMap<String, u64>>,
    unmeasured: &BTreeMap<String, Unmeasured>,
) -> (Verdict, String) {
    let is_sum = wanted.of == Of::Sum;
    let sum_before_is_unknown = is_sum
        && unmeasured
            .values()
            .any(|why| *why == Unmeasured::NoEarlierValue);

    let (mut fails, mut parts) = (false, Vec::new());
    for (node, value) in values {
        let amount = T::of(*value);
        let may_be_higher = unmeasured.contains_key(node) || is_sum && !unmeasured.is_empty();

        match before.map(|before| {
            before
                .get(node)
                .copied()
                .filter(|before| *before > 0 && !sum_before_is_unknown)
        }) {
            None => {
                fails |= breaks(wanted.bounds(), amount, may_be_higher);
                parts.push(format!("{node} {amount}"));
            }
            Some(Some(before)) => {
                let percent = Percent(
                    u64::try_from(u128::from(*value) * 100 / u128::from(before))
                        .unwrap_or(u64::MAX),
                );
                fails |= breaks(wanted.ratios(), percent, may_be_higher);
                parts.push(format!(
                    "{node} {percent}, {} before and {amount} then",
                    T::of(before)
                ));
            }
            // the component has started during the task, or the node is among the unmeasured ones
            Some(None) => {}
        }
    }

    let verdict = Verdict::of(fails, !parts.is_empty() && unmeasured.is_empty());
    if !fails {
        parts.extend(unmeasured.iter().map(|(node, why)| format!("{node} {why}")));
    }
    if parts.is_empty() {
        parts.push(
            if values.is_empty() {
                "nothing was measured"
            } else {
                "nothing was measured before the step"
            }
            .to_owned(),
        );
    }
    (verdict, parts.join(", "))
}

impl<T: Unit> Bounded for Amount<T> {
    fn is_ratio(&self) -> bool {
        self.ratio_to.is_some()
    }

    fn check(&self, at: &mut Check<'_, '_>) {
        let has = |percentage| {
            [self.equals, self.min, self.max]
                .into_iter()
                .flatten()
                .any(|l| matches!(l, Limit::Times(_)) == percentage)
        };
        match self.ratio_to {
            None if has(true) => at.wrong_with(
                "a percentage needs another amount",
                "add `ratioTo: before`, or write an amount",
            ),
            Some(_) if has(false) => at.wrong_with(
                "with `ratioTo` bounds are percentages",
                "write them as in `max: 150%`",
            ),
            Some(RatioTo::Before) if self.over == Over::Run => {
                at.key("over").wrong("there is no value before the run")
            }
            _ => {
                if let Some(why) = if self.is_ratio() {
                    self.ratios().wrong()
                } else {
                    self.bounds().wrong()
                } {
                    at.wrong(why);
                }
            }
        }
    }

    fn limits(&self) -> String {
        match self.ratio_to {
            Some(RatioTo::Before) => format!("{} of what it was before", self.ratios()),
            None => self.bounds().to_string(),
        }
    }

    fn judge(&self, component: &str, key: &str, measure: Measure, seen: &Seen<'_>) -> Judgement {
        let record = seen.state;
        let (from, to) = seen.window.over(self.over);
        let whose = |all: BTreeMap<String, u64>| -> BTreeMap<String, u64> {
            match self.of {
                Of::Sum if !all.is_empty() => {
                    BTreeMap::from([("all nodes".to_owned(), all.values().sum())])
                }
                Of::Each | Of::Sum => all,
                Of::Leader => {
                    let leader = record.leader_at(to);
                    all.into_iter()
                        .filter(|(node, _)| leader.as_ref() == Some(node))
                        .collect()
                }
            }
        };
        let meant = whose(record.measures.of(component, measure, from, to));
        let before = self
            .ratio_to
            .map(|_| whose(record.measures.before(component, measure, from)));
        let coverage = Coverage {
            state: record,
            component,
            measure,
            from,
            to,
            needs_earlier: self.is_ratio(),
        };
        let mut unmeasured = coverage.unmeasured_nodes();
        if self.of == Of::Leader {
            unmeasured.retain(|node, _| record.leader_at(to).as_ref() == Some(node));
        }
        let (verdict, saw) = judge_values(self, &meant, before.as_ref(), &unmeasured);

        let of = match self.of {
            Of::Each => " on each node",
            Of::Sum => " on all nodes together",
            Of::Leader => " on the leader's node",
        };
        let over = if self.over == Over::Run {
            ", since the start of the run"
        } else {
            ""
        };
        let wanted = format!("{}{of}{over}", self.limits());
        Judgement {
            name: format!("resources {component} {key}"),
            verdict,
            wanted,
            saw,
            evidence: Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{EtcdMetrics, EtcdSample, Member, MemberId, MemberStatus, Usage};
    use crate::expect::registry::test;
    use crate::state::ClusterState;
    use crate::sys::clock::Stamp;

    fn at(s: u64) -> Stamp {
        Stamp {
            mono: s * 1_000_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        }
    }

    /// Two nodes, the second of which is the leader: at most 100 and 200 MiB in the step, more before it.
    fn record() -> ClusterState {
        let mut record = ClusterState::default();
        for (node, factor) in [("cp-1", 1), ("cp-2", 2)] {
            for (s, rss) in [(1, 500), (11, 90), (12, 100)] {
                let usage = Usage {
                    cpu_us: s * factor * 1_000_000,
                    rss: (rss * factor) << 20,
                    ..Usage::default()
                };
                record.measures.used(node, "etcd", at(s), &usage);
            }
            let metrics = EtcdMetrics {
                fsync_p99: Some(0.004),
                db_size: 1 << 20,
                ..EtcdMetrics::default()
            };
            record.measures.metrics(node, at(12), &metrics);
        }
        let member = |id, name: &str| Member {
            id: MemberId(id),
            name: name.into(),
            ..Member::default()
        };
        let status = Some(MemberStatus {
            id: MemberId(1),
            leader: MemberId(2),
            term: 2,
            ..MemberStatus::default()
        });
        let members = Some(vec![member(1, "cp-1"), member(2, "cp-2")]);
        record.sample(
            1,
            "cp-1",
            &EtcdSample {
                seen: at(12),
                members,
                status,
                error: None,
                gap_ms: None,
                looks: 1,
                missed: 0,
            },
        );
        record
    }

    fn verdict(amounts: Amounts) -> (Verdict, String) {
        let wanted = Resources {
            etcd: Some(amounts),
            ..Resources::default()
        };
        let judged = test::judge(&wanted, &record(), (at(10), at(20))).remove(0);
        (judged.verdict, judged.saw)
    }

    fn rss(max: u64, over: Over, of: Of) -> Amounts {
        let amount = Amount {
            equals: None,
            min: None,
            max: Some(Limit::Is(Size(max << 20))),
            ratio_to: None,
            over,
            of,
        };
        Amounts {
            rss: Some(amount),
            ..Amounts::default()
        }
    }

    #[test]
    fn bounds_hold_for_each_for_the_sum_and_for_the_leader() {
        assert_eq!(
            verdict(rss(200, Over::Step, Of::Each)),
            (Verdict::Pass, "cp-1 100MiB, cp-2 200MiB".into())
        );
        assert_eq!(
            verdict(rss(199, Over::Step, Of::Each)).0,
            Verdict::Fail,
            "one of them"
        );
        assert_eq!(
            verdict(rss(300, Over::Step, Of::Sum)),
            (Verdict::Pass, "all nodes 300MiB".into())
        );
        assert_eq!(verdict(rss(299, Over::Step, Of::Sum)).0, Verdict::Fail);
        assert_eq!(
            verdict(rss(200, Over::Step, Of::Leader)),
            (Verdict::Pass, "cp-2 200MiB".into())
        );
        assert_eq!(verdict(rss(199, Over::Step, Of::Leader)).0, Verdict::Fail);
    }

    #[test]
    fn the_run_has_more_than_the_step() {
        assert_eq!(
            verdict(rss(999, Over::Run, Of::Each)).0,
            Verdict::Fail,
            "1000 MiB before the step"
        );
        assert_eq!(verdict(rss(1_000, Over::Run, Of::Each)).0, Verdict::Pass);
    }

    #[test]
    fn counters_are_what_was_used_meanwhile_and_units_are_kept() {
        let amount = |max| Amount {
            equals: None,
            min: None,
            max: Some(Limit::Is(Span(max))),
            ratio_to: None,
            over: Over::Step,
            of: Of::Each,
        };
        let cpu = |s| Amounts {
            cpu_seconds: Some(amount(Duration::from_secs(s))),
            ..Amounts::default()
        };
        assert_eq!(
            verdict(cpu(22)),
            (Verdict::Pass, "cp-1 11.0s, cp-2 22.0s".into())
        );
        assert_eq!(verdict(cpu(21)).0, Verdict::Fail);
        let fsync = |ms| Amounts {
            fsync_p99: Some(amount(Duration::from_millis(ms))),
            ..Amounts::default()
        };
        assert_eq!(
            verdict(fsync(4)),
            (Verdict::Pass, "cp-1 4ms, cp-2 4ms".into())
        );
        assert_eq!(verdict(fsync(3)).0, Verdict::Fail);
    }

    #[test]
    fn ratios_are_to_the_last_value_before_the_step() {
        let of = |max, of| {
            let max = Some(Limit::Times(Percent(max)));
            let rss = Some(Amount {
                equals: None,
                min: None,
                max,
                ratio_to: Some(RatioTo::Before),
                over: Over::Step,
                of,
            });
            verdict(Amounts {
                rss,
                ..Amounts::default()
            })
        };
        // 500 and 1000 MiB before the step, 100 and 200 during it
        let saw =
            "cp-1 20%, 500MiB before and 100MiB then, cp-2 20%, 1000MiB before and 200MiB then";
        assert_eq!(of(20, Of::Each), (Verdict::Pass, saw.into()));
        assert_eq!(of(19, Of::Each).0, Verdict::Fail);
        assert_eq!(
            of(20, Of::Sum),
            (
                Verdict::Pass,
                "all nodes 20%, 1.4GiB before and 300MiB then".into()
            )
        );
        assert_eq!(of(19, Of::Leader).0, Verdict::Fail);
        // cp-2's database was only measured during the step
        let max = Some(Limit::Times(Percent(1)));
        let db_size = Some(Amount {
            equals: None,
            min: None,
            max,
            ratio_to: Some(RatioTo::Before),
            over: Over::Step,
            of: Of::Each,
        });
        let db_size = Amounts {
            db_size,
            ..Amounts::default()
        };
        assert_eq!(
            verdict(db_size),
            (
                Verdict::Inconclusive,
                "nothing was measured before the step".into()
            )
        );
    }

    #[test]
    fn what_nobody_measured_is_inconclusive() {
        let peak = Amounts {
            peak: rss(1, Over::Step, Of::Each).rss,
            ..Amounts::default()
        };
        assert_eq!(
            verdict(peak),
            (Verdict::Inconclusive, "cp-1 was not measured".into())
        );
        assert_eq!(
            verdict(Amounts {
                peak: rss(1, Over::Step, Of::Sum).rss,
                ..Amounts::default()
            })
            .0,
            Verdict::Inconclusive
        );
    }
}
