//! What all good runs of a task have in common. Trials are made from it, and compared with it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::point::{CallPoint, Point, is_write};
use super::subject::Subject;
use super::symptom::gist;
use super::task_log::TaskLog;
use super::trace::{CallNames, Visit, visits};
use crate::event::{ClusterFacts, Server};
use crate::expect::ExpectedState;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Baseline {
    /// The version of Kubernetes that the cluster is created with.
    pub(super) initial_kubernetes: String,
    /// The version whose kubeadm runs in the task.
    pub(super) kubernetes: String,
    /// In the order of a run.
    pub(super) points: Vec<Point>,
    /// All calls of one good run, also its polls.
    pub(super) calls: Vec<CallPoint>,
    /// The calls that any good run has made, each with the write before it.
    usual_calls: BTreeSet<(String, Option<String>)>,
    stable_names: BTreeSet<String>,
    /// The writes to the API server that have succeeded in each good run, and how often at least. Those to etcd show in its member list.
    pub(super) writes: BTreeMap<String, usize>,
    /// The gist of each warning that a good run has printed.
    pub(super) usual_warnings: BTreeSet<String>,
    pub(super) before: ExpectedState,
    pub(super) after: ExpectedState,
    /// How long the task takes.
    pub(super) duration: Duration,
    /// How long it takes until the task can run again: to undo it, or to set up another cluster.
    pub(super) preparation: Duration,
    /// Why it lacks the calls to the API server, if it does.
    pub(super) api_calls_unwatched: Option<String>,
    /// The folders of runs that have failed although they had no fault.
    #[serde(default)]
    pub(super) failed_runs: Vec<String>,
}

/// What was recorded.
#[derive(Default)]
pub(super) struct GoodRuns {
    pub(super) tasks: Vec<TaskLog>,
    /// The cluster before the task, and after it was undone.
    pub(super) facts_before: Vec<ClusterFacts>,
    pub(super) preparation: Duration,
    pub(super) initial_kubernetes: String,
    pub(super) api_calls_unwatched: Option<String>,
    /// The folder of the last good run, and those of the runs that had to be repeated.
    pub(super) last_run: String,
    pub(super) failed_runs: Vec<String>,
}

impl Baseline {
    pub(super) fn new(subject: &Subject, runs: &GoodRuns) -> Self {
        let logs = &runs.tasks;
        let stable_names = common(logs.iter().map(|log| {
            log.calls
                .iter()
                .map(|made| made.call.method.clone())
                .collect()
        }));
        let names = CallNames {
            cluster_name: &subject.cluster_name,
            stable: &stable_names,
        };
        let traces: Vec<Vec<Visit>> = logs.iter().map(|log| visits(log, &names)).collect();
        let facts_after: Vec<ClusterFacts> =
            logs.iter().filter_map(|log| log.facts.clone()).collect();
        let version_after = logs.iter().find_map(|log| log.kubernetes.clone());

        Self {
            initial_kubernetes: runs.initial_kubernetes.clone(),
            kubernetes: version_after.unwrap_or_else(|| runs.initial_kubernetes.clone()),
            points: common_points(&traces),
            calls: traces
                .iter()
                .take(1)
                .flat_map(|trace| calls_in(trace))
                .cloned()
                .collect(),
            usual_calls: traces
                .iter()
                .flat_map(|trace| calls_in(trace))
                .map(name_and_place)
                .collect(),
            writes: common_writes(logs, &names),
            usual_warnings: logs
                .iter()
                .flat_map(|log| &log.warnings)
                .map(|text| gist(text))
                .collect(),
            before: common_state(&runs.facts_before),
            after: common_state(&facts_after),
            duration: logs
                .iter()
                .map(|log| log.duration)
                .max()
                .unwrap_or_default(),
            preparation: runs.preparation,
            api_calls_unwatched: runs.api_calls_unwatched.clone(),
            failed_runs: runs.failed_runs.clone(),
            stable_names,
        }
    }

    pub(super) fn has_several_callers(&self) -> bool {
        self.calls
            .windows(2)
            .any(|pair| pair[0].node != pair[1].node)
    }

    /// The first of each kind of call in `log` that no good run has made at that place.
    pub(super) fn unusual_calls(&self, subject: &Subject, log: &TaskLog) -> Vec<CallPoint> {
        let names = CallNames {
            cluster_name: &subject.cluster_name,
            stable: &self.stable_names,
        };
        calls_in(&visits(log, &names))
            .filter(|point| point.nth == 1 && !self.usual_calls.contains(&name_and_place(point)))
            .cloned()
            .collect()
    }
}

fn name_and_place(point: &CallPoint) -> (String, Option<String>) {
    (point.call.clone(), point.since.clone())
}

fn calls_in(trace: &[Visit]) -> impl Iterator<Item = &CallPoint> {
    trace.iter().filter_map(|visit| match &visit.point {
        Point::Call(call) => Some(call),
        Point::Phase { .. } => None,
    })
}

/// Returns the points that every run has reached, in the order of the first run.
///
/// A call is left out only if it counts as a poll in every run. Polls are recognized by the pause before them, and on a
/// busy machine an ordinary call can follow a long pause too.
fn common_points(traces: &[Vec<Visit>]) -> Vec<Point> {
    let first_trace = traces.first().into_iter().flatten();
    let mut points: Vec<Point> = first_trace.map(|visit| visit.point.clone()).collect();
    points.retain(|point| {
        let in_each_run: Option<Vec<&Visit>> = traces
            .iter()
            .map(|trace| trace.iter().find(|visit| visit.point == *point))
            .collect();
        in_each_run.is_some_and(|visits| visits.iter().any(|visit| !visit.is_poll))
    });
    points
}

/// Returns the writes to the API server that have succeeded in every run, each with its lowest count in any run.
fn common_writes(logs: &[TaskLog], names: &CallNames<'_>) -> BTreeMap<String, usize> {
    let by_run: Vec<_> = logs.iter().map(|log| count_writes(log, names)).collect();
    let mut writes = by_run.first().cloned().unwrap_or_default();
    for (call, count) in &mut writes {
        let counts = by_run.iter().map(|run| run.get(call).copied().unwrap_or(0));
        *count = counts.min().unwrap_or(0);
    }
    writes.retain(|_, count| *count > 0);
    writes
}

fn count_writes(log: &TaskLog, names: &CallNames<'_>) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    for made in &log.calls {
        let name = names.generalize(&made.call);
        if name.server() == Server::ApiServer && is_write(&name) && made.call.has_succeeded() {
            *counts.entry(name.to_string()).or_default() += 1;
        }
    }
    counts
}

/// Requires the facts that all answers of a source have, and allows those that some have.
fn common_state(samples: &[ClusterFacts]) -> ExpectedState {
    let mut state = ExpectedState::default();
    for source in samples.iter().take(1).flat_map(|sample| sample.0.keys()) {
        let answers: Vec<_> = samples
            .iter()
            .filter_map(|sample| sample.of(source))
            .collect();
        if answers.is_empty() {
            continue;
        }

        let required = common(answers.iter().copied().cloned());
        let optional = answers.iter().flat_map(|facts| facts.difference(&required));
        state
            .may_have
            .insert(source.clone(), optional.cloned().collect());
        state.has.insert(source.clone(), required);
    }
    state
}

fn common(sets: impl Iterator<Item = BTreeSet<String>>) -> BTreeSet<String> {
    sets.reduce(|left, right| &left & &right)
        .unwrap_or_default()
}
