//! The bounds for one measure of one component, and how measurements are judged against them.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::str::FromStr;
use std::time::Duration;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;
use serde::de::{self, Deserializer};

use super::unmeasured::{MeasurementQuery, Unmeasured};
use crate::expect::{CheckContext, Component, Conclusion, JudgeContext, TimeScope};
use joinder_model::event::Verdict;
use joinder_model::state::Measure;
use joinder_model::workflow::{Bounds, Comparable, DurationSpec, Percent, Size};

/// Measurements by node, in bytes or microseconds.
type ValuesByNode = BTreeMap<String, u64>;

/// Which nodes' amounts count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Of")]
pub enum NodeScope {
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
    /// The period that is checked. Default: `step`.
    #[serde(default, rename = "over")]
    pub time_scope: TimeScope,
    /// Which nodes' amounts count.
    #[serde(default, rename = "of")]
    pub node_scope: NodeScope,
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
    Absolute(T),
    Percentage(Percent),
}

impl<T> Limit<T> {
    fn absolute(self) -> Option<T> {
        match self {
            Self::Absolute(amount) => Some(amount),
            Self::Percentage(_) => None,
        }
    }

    fn percentage(self) -> Option<Percent> {
        match self {
            Self::Absolute(_) => None,
            Self::Percentage(percent) => Some(percent),
        }
    }
}

impl<'de, T: FromStr<Err: Display>> Deserialize<'de> for Limit<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        if text.trim_end().ends_with('%') {
            text.parse()
                .map(Self::Percentage)
                .map_err(de::Error::custom)
        } else {
            text.parse().map(Self::Absolute).map_err(de::Error::custom)
        }
    }
}

impl<T: JsonSchema> JsonSchema for Limit<T> {
    fn schema_name() -> Cow<'static, str> {
        format!("Limit_{}", T::schema_name()).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let amount = generator.subschema_for::<T>();
        let percent = generator.subschema_for::<Percent>();
        json_schema!({"description": "An amount; with ratioTo a percentage", "anyOf": [amount, percent]})
    }
}

/// The type of an amount.
pub trait Unit: Comparable + Display {
    fn from_measurement(value: u64) -> Self;
}

impl Unit for Size {
    fn from_measurement(bytes: u64) -> Self {
        Self(bytes)
    }
}

impl Unit for DurationSpec {
    fn from_measurement(microseconds: u64) -> Self {
        Self(Duration::from_micros(microseconds))
    }
}

/// An [`Amount`] of any unit.
pub(super) trait MeasureBounds {
    fn has_ratio_to(&self) -> bool;

    fn check(&self, context: &mut CheckContext<'_, '_>);

    fn describe_bounds(&self) -> String;

    /// The bounds, with the nodes and the time that they are for.
    fn describe(&self) -> String;

    /// The measurements that the bounds are about.
    fn query<'a>(
        &self,
        component: Component,
        measure: Measure,
        context: &JudgeContext<'a>,
    ) -> MeasurementQuery<'a>;

    fn judge(
        &self,
        component: Component,
        measure: Measure,
        context: &JudgeContext<'_>,
    ) -> Conclusion;
}

impl<T: Unit> MeasureBounds for Amount<T> {
    fn has_ratio_to(&self) -> bool {
        self.ratio_to.is_some()
    }

    /// Reports mistakes in a workflow's bounds for one measure, such as memory. They must be
    /// absolute amounts or, with `ratioTo`, percentages of the value before the task.
    fn check(&self, context: &mut CheckContext<'_, '_>) {
        match self.ratio_to {
            None => self.check_absolute_bounds(context),
            Some(RatioTo::Before) => self.check_percentage_bounds(context),
        }
    }

    fn describe_bounds(&self) -> String {
        match self.ratio_to {
            Some(RatioTo::Before) => format!("{} of what it was before", self.percentage_bounds()),
            None => self.absolute_bounds().to_string(),
        }
    }

    /// Describes the bounds, with the nodes and the time that they apply to.
    fn describe(&self) -> String {
        let nodes = match self.node_scope {
            NodeScope::Each => "on each node",
            NodeScope::Sum => "on all nodes together",
            NodeScope::Leader => "on the leader's node",
        };
        let time = match self.time_scope {
            TimeScope::Step => "",
            TimeScope::Run => ", since the start of the run",
        };
        format!("{} {nodes}{time}", self.describe_bounds())
    }

    fn query<'a>(
        &self,
        component: Component,
        measure: Measure,
        context: &JudgeContext<'a>,
    ) -> MeasurementQuery<'a> {
        MeasurementQuery {
            state: context.state,
            component,
            measure,
            range: context.covered_range(self.time_scope),
            step_ended: context.step_ended,
            needs_earlier_values: self.has_ratio_to(),
        }
    }

    /// Compares what was measured of one component with the bounds.
    fn judge(
        &self,
        component: Component,
        measure: Measure,
        context: &JudgeContext<'_>,
    ) -> Conclusion {
        let query = self.query(component, measure, context);
        self.judge_measurements(&Measurements::collect(&query, self.node_scope))
    }
}

impl<T: Unit> Amount<T> {
    /// Compares each node's measured value with the bounds, and merges the results. A node that was not measured
    /// makes the result inconclusive, unless a measured value fails.
    fn judge_measurements(&self, measurements: &Measurements) -> Conclusion {
        let mut node_conclusions = match self.ratio_to {
            None => self.judge_amounts(measurements),
            Some(RatioTo::Before) => self.judge_percentages(measurements),
        };

        let has_failed = node_conclusions
            .iter()
            .any(|node| node.verdict == Verdict::Fail);
        if !has_failed {
            for (node, reason) in &measurements.unmeasured {
                node_conclusions.push(Conclusion::inconclusive(format!("{node} {reason}")));
            }
        }

        if node_conclusions.is_empty() {
            return Conclusion::inconclusive(measurements.describe_missing_values());
        }
        Conclusion::merge_with_worst_verdict(&node_conclusions, ", ")
    }

    /// Compares each measured value with bounds such as `max: 300MiB`.
    fn judge_amounts(&self, measurements: &Measurements) -> Vec<Conclusion> {
        let mut conclusions = Vec::new();
        for (node, &value) in &measurements.values {
            let amount = T::from_measurement(value);
            let holds = measurements.meets_bounds(node, amount, self.absolute_bounds());
            let conclusion = Conclusion::pass_if(holds, format!("{node} {amount}"));
            conclusions.push(
                conclusion
                    .with_sentence(format!("{amount} on {node}"))
                    .on_nodes([node]),
            );
        }
        conclusions
    }

    /// Compares each measured value with bounds such as `max: 150%`, which refer to the value before the task. Nodes
    /// without such a value are left out.
    fn judge_percentages(&self, measurements: &Measurements) -> Vec<Conclusion> {
        let mut conclusions = Vec::new();
        for (node, &value) in &measurements.values {
            let Some(value_before_task) = measurements.base_for_percentage(node) else {
                continue;
            };
            let percent = percentage(value, value_before_task);
            let holds = measurements.meets_bounds(node, percent, self.percentage_bounds());

            let amount = T::from_measurement(value);
            let amount_before_task = T::from_measurement(value_before_task);
            // For example: `cp-1 150%, 100MiB before and 150MiB then`.
            let actual = format!("{node} {percent}, {amount_before_task} before and {amount} then");
            let sentence = format!(
                "{amount} on {node}, {percent} of the {amount_before_task} before the task"
            );
            conclusions.push(
                Conclusion::pass_if(holds, actual)
                    .with_sentence(sentence)
                    .on_nodes([node]),
            );
        }
        conclusions
    }

    /// Checks bounds that should be amounts, such as `max: 300MiB`. Percentages are only allowed with `ratioTo`,
    /// which says what they refer to.
    fn check_absolute_bounds(&self, context: &mut CheckContext<'_, '_>) {
        let has_percentage = [self.equals, self.min, self.max]
            .iter()
            .any(|limit| matches!(limit, Some(Limit::Percentage(_))));

        if has_percentage {
            context.report_with_help(
                "a percentage needs another amount",
                "add `ratioTo: before`, or write an amount",
            );
        } else if let Some(mistake) = self.absolute_bounds().invalid_reason() {
            context.report(mistake);
        }
    }

    /// Checks bounds that should be percentages of the value before the task, such as `max: 150%`.
    fn check_percentage_bounds(&self, context: &mut CheckContext<'_, '_>) {
        let has_absolute = [self.equals, self.min, self.max]
            .iter()
            .any(|limit| matches!(limit, Some(Limit::Absolute(_))));

        if has_absolute {
            context.report_with_help(
                "with `ratioTo` bounds are percentages",
                "write them as in `max: 150%`",
            );
        } else if self.time_scope == TimeScope::Run {
            // With `over: run`, the percentages would refer to a value from before the run.
            context
                .at_key("over")
                .report("there is no value before the run");
        } else if let Some(mistake) = self.percentage_bounds().invalid_reason() {
            context.report(mistake);
        }
    }

    fn absolute_bounds(&self) -> Bounds<T> {
        Bounds {
            equals: self.equals.and_then(Limit::absolute),
            min: self.min.and_then(Limit::absolute),
            max: self.max.and_then(Limit::absolute),
        }
    }

    fn percentage_bounds(&self) -> Bounds<Percent> {
        Bounds {
            equals: self.equals.and_then(Limit::percentage),
            min: self.min.and_then(Limit::percentage),
            max: self.max.and_then(Limit::percentage),
        }
    }
}

fn percentage(value: u64, base: u64) -> Percent {
    let percent = u128::from(value) * 100 / u128::from(base);
    Percent(u64::try_from(percent).unwrap_or(u64::MAX))
}

/// What was measured on the nodes that count. With `of: sum`, the values have one entry for all nodes.
struct Measurements {
    scope: NodeScope,
    values: ValuesByNode,
    /// The last values before the covered time.
    values_before_task: ValuesByNode,
    unmeasured: BTreeMap<String, Unmeasured>,
}

impl Measurements {
    /// Collects what was measured of one component during a task, such as etcd's memory.
    ///
    /// `scope` decides whether the nodes are kept apart, added up, or reduced to the one with etcd's
    /// leader.
    fn collect(query: &MeasurementQuery<'_>, scope: NodeScope) -> Self {
        let mut values = query.values_by_node();
        let mut values_before_task = query.earlier_values_by_node();
        let mut unmeasured = query.unmeasured_nodes();

        match scope {
            NodeScope::Each => {}
            NodeScope::Sum => {
                values = sum_up(&values);
                values_before_task = sum_up(&values_before_task);
            }
            NodeScope::Leader => {
                // `values_before_task` needs no filter: it is only read for the nodes in `values`.
                let leader = query.state.leader_at(query.range.end);
                values.retain(|node, _| leader.as_ref() == Some(node));
                unmeasured.retain(|node, _| leader.as_ref() == Some(node));
            }
        }
        Self {
            scope,
            values,
            values_before_task,
            unmeasured,
        }
    }

    /// Whether this value of a node meets the bounds. If measurements are missing, the true value may be higher, so
    /// only the upper bound is checked.
    fn meets_bounds<T: Comparable>(&self, node: &str, value: T, bounds: Bounds<T>) -> bool {
        if self.is_incomplete(node) {
            let upper_bound = bounds.equals.or(bounds.max);
            upper_bound.is_none_or(|max| value <= max)
        } else {
            bounds.contains(value)
        }
    }

    /// Says why there is no node whose value could be compared with the bounds.
    fn describe_missing_values(&self) -> &'static str {
        if self.values.is_empty() {
            "nothing was measured"
        } else {
            // There are values, but no earlier ones of which they could be a percentage.
            "nothing was measured before the step"
        }
    }

    /// Whether the true value for this node, or the true sum, may be higher than the measured one,
    /// because measurements are missing.
    fn is_incomplete(&self, node: &str) -> bool {
        match self.scope {
            NodeScope::Sum => !self.unmeasured.is_empty(),
            NodeScope::Each | NodeScope::Leader => self.unmeasured.contains_key(node),
        }
    }

    /// Returns the value from before the task that counts as 100 %, or `None` if it is missing or zero. If the nodes
    /// are summed up, `node` is the name of the one entry for their sum.
    fn base_for_percentage(&self, node: &str) -> Option<u64> {
        let any_node_lacks_earlier_value = self
            .unmeasured
            .values()
            .any(|reason| *reason == Unmeasured::NoEarlierValue);
        // A sum that lacks a node would be too low.
        if self.scope == NodeScope::Sum && any_node_lacks_earlier_value {
            return None;
        }

        match self.values_before_task.get(node) {
            None | Some(0) => None,
            Some(value) => Some(*value),
        }
    }
}

/// Replaces the values of the single nodes with one entry for their sum. Without values, the result
/// is empty too.
fn sum_up(values: &ValuesByNode) -> ValuesByNode {
    if values.is_empty() {
        return ValuesByNode::new();
    }
    ValuesByNode::from([("all nodes".to_owned(), values.values().sum())])
}
