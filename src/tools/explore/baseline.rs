//! What all good runs of a task have in common. Trials are made from it, and compared with it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeBounds;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::explored_task::Subject;
use super::point::{CallPoint, Point, is_write};
use super::point_names::{CallNames, Visit, trace_calls_and_phases};
use super::symptom::gist;
use super::task_log::{NodeCall, TaskLog};
use joinder_checks::expect::ExpectedState;
use joinder_model::event::cluster_facts::file_fact_of;
use joinder_model::event::{ClusterFacts, Server};
use joinder_system::clock::Stamp;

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
    pub(super) logs: Vec<TaskLog>,
    /// The cluster before the task, and after it was undone.
    pub(super) facts_before: Vec<ClusterFacts>,
    pub(super) time_between_runs: Duration,
    pub(super) initial_kubernetes: String,
    pub(super) why_api_calls_unwatched: Option<String>,
    pub(super) last_run_folder: String,
    pub(super) folders_of_failed_clusters: Vec<String>,
}

impl GoodRuns {
    fn kubernetes_after_task(&self) -> &str {
        let recorded = self.logs.iter().find_map(|log| log.kubernetes.as_deref());
        recorded.unwrap_or(&self.initial_kubernetes)
    }

    fn facts_after(&self) -> Vec<ClusterFacts> {
        self.logs
            .iter()
            .filter_map(|log| log.facts.clone())
            .collect()
    }

    fn gists_of_warnings(&self) -> BTreeSet<String> {
        let warnings = self.logs.iter().flat_map(|log| &log.warnings);
        warnings.map(|text| gist(text)).collect()
    }

    fn longest_duration(&self) -> Duration {
        let durations = self.logs.iter().map(|log| log.duration);
        durations.max().unwrap_or_default()
    }
}

impl Baseline {
    /// Sums up several fault-free runs of the explored task: which calls kubeadm makes, and which state the cluster has
    /// before and afterwards.
    pub(super) fn new(subject: &Subject, runs: &GoodRuns) -> Self {
        let logs = &runs.logs;
        // The name of a call is stable if it has no random part, and so is the same in each run.
        let stable_names = intersect_all(logs.iter().map(exact_call_names));
        let names = CallNames {
            cluster_name: &subject.cluster_name,
            stable_names: &stable_names,
        };

        let traces: Vec<Vec<Visit>> = logs
            .iter()
            .map(|log| trace_calls_and_phases(log, &names))
            .collect();

        let calls_of_first_run = match traces.first() {
            Some(trace) => calls_in(trace).cloned().collect(),
            None => Vec::new(),
        };
        let calls_of_any_run = traces.iter().flat_map(|trace| calls_in(trace));

        let mut before = common_state(&runs.facts_before);
        let mut after = common_state(&runs.facts_after());
        forget_contents_of_untouched_nodes(&mut before, &mut after);

        Self {
            initial_kubernetes: runs.initial_kubernetes.clone(),
            kubernetes: runs.kubernetes_after_task().to_owned(),
            points: common_points(&traces),
            calls: calls_of_first_run,
            usual_calls: calls_of_any_run.map(name_and_last_write).collect(),
            writes: common_writes(logs, &names),
            usual_warnings: runs.gists_of_warnings(),
            before,
            after,
            duration: runs.longest_duration(),
            preparation: runs.time_between_runs,
            api_calls_unwatched: runs.why_api_calls_unwatched.clone(),
            failed_runs: runs.folders_of_failed_clusters.clone(),
            stable_names,
        }
    }

    /// Whether the good runs show that this kubeadm does not make the call, so that no fault there can take effect.
    pub(super) fn never_reaches(&self, point: &Point) -> bool {
        let Point::Call(call) = point else {
            return false;
        };
        self.api_calls_unwatched.is_none() && !self.calls.contains(call)
    }

    pub(super) fn position_of(&self, point: &Point) -> Option<usize> {
        self.points.iter().position(|other| other == point)
    }

    pub(super) fn has_calls_from_several_nodes(&self) -> bool {
        self.calls
            .windows(2)
            .any(|pair| pair[0].node != pair[1].node)
    }

    /// Returns the calls in `period` that kubeadm has only made because of a fault.
    ///
    /// A call in `log` is unusual if no fault-free run has made it after the same preceding write. If kubeadm repeats
    /// such a call, it is listed once.
    pub(super) fn unusual_calls(
        &self,
        subject: &Subject,
        log: &TaskLog,
        period: impl RangeBounds<Stamp>,
    ) -> Vec<CallPoint> {
        let names = CallNames {
            cluster_name: &subject.cluster_name,
            stable_names: &self.stable_names,
        };
        let mut trace = trace_calls_and_phases(log, &names);
        trace.retain(|visit| period.contains(&visit.time));
        calls_in(&trace)
            .filter(|call| call.is_first_since_write())
            .filter(|call| !self.usual_calls.contains(&name_and_last_write(call)))
            .cloned()
            .collect()
    }
}

fn name_and_last_write(point: &CallPoint) -> (String, Option<String>) {
    (point.call.clone(), point.last_write.clone())
}

fn exact_call_names(log: &TaskLog) -> BTreeSet<String> {
    log.calls
        .iter()
        .map(|made| made.call.method.clone())
        .collect()
}

fn calls_in(trace: &[Visit]) -> impl Iterator<Item = &CallPoint> {
    trace.iter().filter_map(|visit| visit.point.as_call())
}

/// Returns the calls and phases that every run has reached, in the order of the first run. Each of the `traces` lists
/// those of one run.
///
/// Polls, which kubeadm repeats while it waits, are left out because their number varies.
fn common_points(traces: &[Vec<Visit>]) -> Vec<Point> {
    let Some(first_trace) = traces.first() else {
        return Vec::new();
    };

    let mut points = Vec::new();
    for Visit { point, .. } in first_trace {
        let occurrences: Vec<&Visit> = traces
            .iter()
            .filter_map(|trace| find_visit(trace, point))
            .collect();
        let is_in_every_run = occurrences.len() == traces.len();
        // On a busy machine, a pause can make an ordinary call look like a poll in a single run.
        let is_poll_in_every_run = occurrences.iter().all(|visit| visit.is_poll);
        if is_in_every_run && !is_poll_in_every_run {
            points.push(point.clone());
        }
    }
    points
}

fn find_visit<'a>(trace: &'a [Visit], point: &Point) -> Option<&'a Visit> {
    trace.iter().find(|visit| visit.point == *point)
}

/// Returns the writes to the API server that have succeeded in every run, each with its lowest count in any run.
fn common_writes(logs: &[TaskLog], names: &CallNames<'_>) -> BTreeMap<String, usize> {
    let Some((first_log, later_logs)) = logs.split_first() else {
        return BTreeMap::new();
    };

    let mut lowest_counts = count_successful_api_writes(first_log, names);
    for log in later_logs {
        let counts = count_successful_api_writes(log, names);
        lowest_counts.retain(|call, _| counts.contains_key(call));
        for (call, lowest) in &mut lowest_counts {
            *lowest = counts[call].min(*lowest);
        }
    }
    lowest_counts
}

/// Counts how often each write to the API server, such as `create jobs`, has succeeded in one run.
fn count_successful_api_writes(log: &TaskLog, names: &CallNames<'_>) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    for NodeCall { call, .. } in &log.calls {
        let name = names.name_without_variable_part(call);
        if name.server() == Server::ApiServer && is_write(&name) && call.has_succeeded() {
            *counts.entry(name.to_string()).or_default() += 1;
        }
    }
    counts
}

/// Builds the expected state from several samples of the cluster. A fact that every sample has is required, and one
/// that only some have is allowed. Each source of facts, such as etcd or a node, is treated separately.
fn common_state(samples: &[ClusterFacts]) -> ExpectedState {
    let mut state = ExpectedState::default();
    let Some(ClusterFacts(first_sample)) = samples.first() else {
        return state;
    };

    for source in first_sample.keys() {
        // A sample in which the source has not answered is left out.
        let fact_sets: Vec<BTreeSet<String>> = samples
            .iter()
            .filter_map(|sample| sample.reported_by(source))
            .cloned()
            .collect();
        if fact_sets.is_empty() {
            continue;
        }

        let all_facts: BTreeSet<String> = fact_sets.iter().flatten().cloned().collect();
        let required = intersect_all(fact_sets.into_iter());
        let allowed = all_facts.difference(&required).cloned().collect();
        state.has.insert(source.clone(), required);
        state.may_have.insert(source.clone(), allowed);
    }
    state
}

/// A node has hundreds of facts about contents, which a workflow would repeat for each trial. A task that changes no fact, such as a
/// renewal, must keep them all.
fn forget_contents_of_untouched_nodes(before: &mut ExpectedState, after: &mut ExpectedState) {
    if before.has == after.has {
        return;
    }
    for (source, facts_before) in &mut before.has {
        if let Some(facts_after) = after.has.get_mut(source)
            && facts_after == facts_before
        {
            facts_before.retain(|fact| file_fact_of(fact).is_none());
            facts_after.clone_from(facts_before);
        }
    }
}

fn intersect_all(sets: impl Iterator<Item = BTreeSet<String>>) -> BTreeSet<String> {
    sets.reduce(|left, right| &left & &right)
        .unwrap_or_default()
}
