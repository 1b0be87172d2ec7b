//! `resources`: the resource use of nodes' components.

mod amount;
#[cfg(test)]
mod sample_tests;
mod unmeasured;

use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use self::amount::{Amount, MeasureBounds, Unit};
use super::{CheckContext, Component, Expectation, GatherContext, JudgeContext};
use joinder_model::event::{CheckId, ExpectationKey, Judgement};
use joinder_model::state::Measure;
use joinder_model::workflow::{DurationSpec, Size, When};

/// How long to wait for a sample from after the step. Nodes send one each second.
const MEASUREMENT_TIMEOUT: Duration = Duration::from_secs(3);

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
/// Measured in each node once per second. Inconclusive if no sample arrives within 3 s after the step, or if etcd lacks the metric. An amount
/// that is already too high fails in any case. With `ratioTo`, nodes on which the component starts during the task are left out.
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
    /// Check it only with these versions. Default: any.
    pub when: Option<When>,
}

impl Resources {
    /// Returns the components for which the workflow gives bounds, each with its bounds.
    fn bounds_by_component(&self) -> impl Iterator<Item = (Component, &Amounts)> {
        let components = [
            (Component::Node, &self.node),
            (Component::Etcd, &self.etcd),
            (Component::KubeApiserver, &self.kube_apiserver),
            (Component::Kubelet, &self.kubelet),
        ];
        components
            .into_iter()
            .filter_map(|(component, bounds)| Some((component, bounds.as_ref()?)))
    }

    /// Whether waiting for more samples is of no use. A failure is conclusive at once, but its
    /// amount is only complete with a sample from after the step.
    fn has_all_samples(&self, context: &JudgeContext<'_>) -> bool {
        for (component, component_bounds) in self.bounds_by_component() {
            for (measure, bounds) in component_bounds.by_measure() {
                let query = bounds.query(component, measure, context);
                if query.awaits_fresh_sample() {
                    return false;
                }
            }
        }
        self.is_conclusive(context)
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
    pub cpu_seconds: Option<Amount<DurationSpec>>,
    /// Only for etcd: bytes sent to and received from other members.
    pub peer_bytes: Option<Amount<Size>>,
    /// Only for etcd: the largest database size.
    pub db_size: Option<Amount<Size>>,
    /// Only for etcd: the 99th percentile of the write-ahead log's fsync duration.
    #[serde(rename = "fsyncP99")]
    pub fsync_p99: Option<Amount<DurationSpec>>,
}

#[async_trait(?Send)]
impl Expectation for Resources {
    fn when(&self) -> Option<&When> {
        self.when.as_ref()
    }

    /// Reports mistakes in a workflow's `resources` before the run.
    fn check(&self, context: &mut CheckContext<'_, '_>) {
        if self.bounds_by_component().next().is_none() {
            context.report_with_help(
                "`resources` expects nothing",
                "add node, etcd, kube-apiserver or kubelet",
            );
        }

        for (component, component_bounds) in self.bounds_by_component() {
            context.require_component(component);
            component_bounds.check(component, &mut context.at_key(component.as_str()));
        }
    }

    fn describe(&self) -> String {
        let descriptions: Vec<String> = self
            .bounds_by_component()
            .map(|(component, bounds)| format!("{component}: {}", bounds.describe()))
            .collect();
        descriptions.join("; ")
    }

    /// Waits briefly until each node has been measured after the step, because much can happen in
    /// the interval between two measurements.
    async fn gather(&self, context: &GatherContext<'_>) {
        context
            .wait_until(MEASUREMENT_TIMEOUT, |current| self.has_all_samples(current))
            .await;
    }

    /// Returns one verdict for each measure of each component that has bounds.
    fn judge(&self, context: &JudgeContext<'_>) -> Vec<Judgement> {
        let mut judgements = Vec::new();
        for (component, component_bounds) in self.bounds_by_component() {
            for (measure, bounds) in component_bounds.by_measure() {
                let subject = format!("{component} {}", key_of(measure));
                let name = CheckId::expectation_of(ExpectationKey::Resources, subject);
                let mut conclusion = bounds.judge(component, measure, context);
                if let Some(amount) = &mut conclusion.sentence {
                    *amount = format!(
                        "the {} of {component} is {amount}",
                        describe_measure(measure)
                    );
                }
                judgements.push(conclusion.into_judgement(name, bounds.describe()));
            }
        }
        judgements
    }
}

impl Amounts {
    /// Returns the measures for which the workflow gives bounds, each with its bounds. Some bounds
    /// are sizes and some are durations, so they are returned as trait objects.
    fn by_measure(&self) -> impl Iterator<Item = (Measure, &dyn MeasureBounds)> {
        let entries = [
            entry_if_given(Measure::Rss, self.rss.as_ref()),
            entry_if_given(Measure::WorkingSet, self.working_set.as_ref()),
            entry_if_given(Measure::PeakMemory, self.peak.as_ref()),
            entry_if_given(Measure::Cpu, self.cpu_seconds.as_ref()),
            entry_if_given(Measure::PeerBytes, self.peer_bytes.as_ref()),
            entry_if_given(Measure::DbSize, self.db_size.as_ref()),
            entry_if_given(Measure::FsyncP99, self.fsync_p99.as_ref()),
        ];
        entries.into_iter().flatten()
    }

    /// Reports mistakes in the bounds for one component.
    fn check(&self, component: Component, context: &mut CheckContext<'_, '_>) {
        if self.by_measure().next().is_none() {
            context.report_with_help(
                "no bounds given",
                "add rss, workingSet, peak or cpuSeconds; \
                 for etcd also peerBytes, dbSize or fsyncP99",
            );
        }

        for (measure, bounds) in self.by_measure() {
            check_bounds_of_measure(
                component,
                measure,
                bounds,
                &mut context.at_key(key_of(measure)),
            );
        }
    }

    fn describe(&self) -> String {
        let descriptions: Vec<String> = self
            .by_measure()
            .map(|(measure, bounds)| format!("{} {}", key_of(measure), bounds.describe_bounds()))
            .collect();
        descriptions.join(", ")
    }
}

/// Reports mistakes in the bounds for one measure of one component, such as etcd's `rss`.
fn check_bounds_of_measure(
    component: Component,
    measure: Measure,
    bounds: &dyn MeasureBounds,
    context: &mut CheckContext<'_, '_>,
) {
    bounds.check(context);

    let key = key_of(measure);
    if bounds.has_ratio_to() && measure.is_counter() {
        context.at_key("ratioTo").report(format!(
            "`{key}` is counted during the task, so there is no earlier value"
        ));
    }
    if is_metric_of_etcd(measure) && component != Component::Etcd {
        context.report(format!("only etcd has `{key}`"));
    }
}

fn is_metric_of_etcd(measure: Measure) -> bool {
    matches!(
        measure,
        Measure::PeerBytes | Measure::DbSize | Measure::FsyncP99
    )
}

/// Pairs a measure with its bounds as a trait object, if the workflow gives any.
fn entry_if_given<T: Unit>(
    measure: Measure,
    bounds: Option<&Amount<T>>,
) -> Option<(Measure, &dyn MeasureBounds)> {
    let bounds: &dyn MeasureBounds = bounds?;
    Some((measure, bounds))
}

fn describe_measure(measure: Measure) -> &'static str {
    match measure {
        Measure::Rss => "resident memory",
        Measure::WorkingSet => "working set",
        Measure::PeakMemory => "peak memory",
        Measure::Cpu => "CPU time",
        Measure::PeerBytes => "traffic to peers",
        Measure::DbSize => "database size",
        Measure::FsyncP99 => "99th percentile of fsync",
    }
}

/// The key of a measure in workflows.
fn key_of(measure: Measure) -> &'static str {
    match measure {
        Measure::Rss => "rss",
        Measure::WorkingSet => "workingSet",
        Measure::PeakMemory => "peak",
        Measure::Cpu => "cpuSeconds",
        Measure::PeerBytes => "peerBytes",
        Measure::DbSize => "dbSize",
        Measure::FsyncP99 => "fsyncP99",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::expect::fixture::{
        assert_judgement, at_second, between_seconds, empty_sample, judge_first, voter,
    };
    use joinder_model::event::{
        EtcdMetrics, EtcdSample, MemberId, MemberStatus, ResourceUsage, Verdict,
    };
    use joinder_model::state::ClusterState;

    /// Two nodes, the second of which is the leader: at most 100 and 200 MiB in the step, 500 and 1000 MiB before it.
    fn measured_state() -> ClusterState {
        let mut state = ClusterState::default();
        for (node, factor) in [("cp-1", 1), ("cp-2", 2)] {
            for (second, mebibytes) in [(1, 500), (11, 90), (12, 100)] {
                let usage = ResourceUsage {
                    cpu_us: second * factor * 1_000_000,
                    rss: (mebibytes * factor) << 20,
                    ..ResourceUsage::default()
                };
                state
                    .measurements
                    .record_usage(node, "etcd", at_second(second), &usage);
            }

            let metrics = EtcdMetrics {
                fsync_p99: Some(0.004),
                db_size: 1 << 20,
                ..EtcdMetrics::default()
            };
            state
                .measurements
                .record_metrics(node, at_second(12), &metrics);
        }

        let status = MemberStatus {
            id: MemberId(1),
            leader: Some(MemberId(2)),
            term: 2,
            ..MemberStatus::default()
        };
        let sample = EtcdSample {
            members: Some(vec![voter(1), voter(2)]),
            status: Some(status),
            ..empty_sample(at_second(12))
        };
        state.apply_sample(1, "cp-1", &sample);
        state
    }

    /// Judges bounds for etcd, written as in a workflow.
    fn judge(amounts: &str) -> Judgement {
        let expected = Resources {
            etcd: Some(serde_saphyr::from_str(amounts).expect("bounds")),
            ..Resources::default()
        };
        judge_first(&expected, &measured_state(), between_seconds(10, 12), &[])
    }

    #[test]
    fn bounds_hold_for_each_node_for_the_sum_and_for_the_leader() {
        assert_judgement(
            &judge("rss: {max: 200MiB}"),
            Verdict::Pass,
            "cp-1 100MiB, cp-2 200MiB",
        );
        assert_eq!(judge("rss: {max: 199MiB}").verdict, Verdict::Fail);

        assert_judgement(
            &judge("rss: {max: 300MiB, of: sum}"),
            Verdict::Pass,
            "all nodes 300MiB",
        );
        assert_eq!(judge("rss: {max: 299MiB, of: sum}").verdict, Verdict::Fail);

        assert_judgement(
            &judge("rss: {max: 200MiB, of: leader}"),
            Verdict::Pass,
            "cp-2 200MiB",
        );
        assert_eq!(
            judge("rss: {max: 199MiB, of: leader}").verdict,
            Verdict::Fail
        );
    }

    #[test]
    fn over_the_run_values_before_the_step_count() {
        assert_eq!(
            judge("rss: {max: 999MiB, over: run}").verdict,
            Verdict::Fail
        );
        assert_eq!(
            judge("rss: {max: 1000MiB, over: run}").verdict,
            Verdict::Pass
        );
    }

    #[test]
    fn counters_count_their_growth_and_times_are_shown_as_times() {
        assert_judgement(
            &judge("cpuSeconds: {max: 22s}"),
            Verdict::Pass,
            "cp-1 11.0s, cp-2 22.0s",
        );
        assert_eq!(judge("cpuSeconds: {max: 21s}").verdict, Verdict::Fail);

        assert_judgement(
            &judge("fsyncP99: {max: 4ms}"),
            Verdict::Pass,
            "cp-1 4ms, cp-2 4ms",
        );
        assert_eq!(judge("fsyncP99: {max: 3ms}").verdict, Verdict::Fail);
    }

    #[test]
    fn ratios_are_to_the_last_value_before_the_step() {
        assert_judgement(
            &judge("rss: {max: 20%, ratioTo: before}"),
            Verdict::Pass,
            "cp-1 20%, 500MiB before and 100MiB then, cp-2 20%, 1000MiB before and 200MiB then",
        );
        assert_eq!(
            judge("rss: {max: 19%, ratioTo: before}").verdict,
            Verdict::Fail
        );
        assert_judgement(
            &judge("rss: {max: 20%, ratioTo: before, of: sum}"),
            Verdict::Pass,
            "all nodes 20%, 1.4GiB before and 300MiB then",
        );
        assert_eq!(
            judge("rss: {max: 19%, ratioTo: before, of: leader}").verdict,
            Verdict::Fail
        );

        // The databases were only measured during the step.
        assert_judgement(
            &judge("dbSize: {max: 1%, ratioTo: before}"),
            Verdict::Inconclusive,
            "nothing was measured before the step",
        );
    }

    #[test]
    fn what_was_not_measured_is_inconclusive() {
        assert_judgement(
            &judge("peak: {max: 1MiB}"),
            Verdict::Inconclusive,
            "cp-1 was not measured",
        );
        assert_eq!(
            judge("peak: {max: 1MiB, of: sum}").verdict,
            Verdict::Inconclusive
        );
    }
}
