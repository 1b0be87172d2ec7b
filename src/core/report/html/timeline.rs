//! The lanes of a case on one time axis: its tasks, the marks for its failure, and the legend. `cluster_lanes.rs` draws the others.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::Serialize;

use super::cluster_lanes::ClusterPainter;
use super::css_class;
use super::findings::Failures;
use super::lanes::{Item, LabelStyle, Lane, Lanes};
use super::time_axis::{Position, Scale};
use crate::case_queries::has_step_passed;
use crate::periods::{join_spans, learner_period, span_range};
use joinder_model::state::{Case, ClusterState, RunState, TaskRecord};
use joinder_model::text::Account;
use joinder_system::time_range::TimeRange;

/// Explains the bars during which a new member waited for etcd's publish timeout (docs/findings/etcd-publish-timeout.md).
const PUBLISH_TIMEOUT_EXPLANATION: &str = "publish timeout: a new etcd member serves clients only after it has seen its own name published. After etcd has \
    compacted its log, the new member receives that within a snapshot, does not notice, and publishes again after 7s. Until then it may be promoted \
    and its metrics work, but clients wait, and kube-apiserver on the same node cannot start.";

/// CSS classes of bars, and what they mean.
const LEGEND: [(&str, &str); 26] = [
    (css_class::FAULT_WAITING, "fault waiting for its trigger"),
    (css_class::FAULT_ACTIVE, "fault active"),
    (css_class::NO_LEADER, "no leader"),
    (css_class::NODE_START, "create and boot"),
    (css_class::PHASE_PREFLIGHT, "preflight"),
    (
        css_class::PHASE_PREPARATION,
        "certificates, kubeconfigs, manifests",
    ),
    (css_class::PHASE_KUBELET, "kubelet"),
    (css_class::PHASE_ETCD, "etcd"),
    (css_class::PHASE_WAIT, "waiting for the control plane"),
    (css_class::PHASE_FINISH, "marks, tokens, addons"),
    (css_class::PHASE_OTHER, "other phases"),
    (
        css_class::WAITING_FOR_LEARNER_SLOT,
        "waiting for the learner slot",
    ),
    (css_class::MEMBER_ADDED, "learner, not started"),
    (css_class::MEMBER_LEARNER, "learner"),
    (css_class::MEMBER_VOTER, "voter"),
    (
        css_class::NEW_CLUSTER,
        "a new cluster in place of the old one",
    ),
    (css_class::MEMBER_NOT_ANSWERING, "etcd does not respond"),
    (css_class::PUBLISH_TIMEOUT, "etcd's publish timeout"),
    (css_class::JOIN_SPAN, "span"),
    (css_class::JOIN_SPAN_SLOT_WAIT, "span: slot-wait"),
    (css_class::CALLS_SUCCEED, "calls succeed"),
    (css_class::NO_CALL_SUCCEEDS, "no call succeeds"),
    (css_class::NO_CALL_ENDS, "no call ends"),
    (css_class::CALL_FAILED, "call failed"),
    (css_class::STALE_ANSWERS, "stale lists"),
    (css_class::CALL_RESULT_UNKNOWN, "call with unknown result"),
];

/// The serialized names are those that `timeline.html` reads.
#[derive(Serialize)]
pub(super) struct Timeline {
    /// In seconds.
    length: f64,
    lanes: Vec<Lane>,
    /// Those of all lanes, the earliest first.
    items: Vec<Item>,
    /// The tasks, as a background.
    bands: Vec<Position>,
    /// From the first join to the last.
    joins: Option<Position>,
    /// Only the classes that occur.
    legend: Vec<(&'static str, &'static str)>,
    #[serde(rename = "explains")]
    explanations: Vec<&'static str>,
    #[serde(rename = "missing")]
    not_recorded: Vec<&'static str>,
    /// For screen readers.
    #[serde(rename = "about")]
    description: String,
}

impl Timeline {
    /// Lays out the timeline of a case as horizontal lanes below each other: the tasks, the events of its
    /// account, the evidence for its problems, and the lanes of each cluster.
    pub(super) fn new(
        run: &RunState,
        case: &Case,
        account: Option<&Account>,
        failures: &Failures,
        scale: Scale,
    ) -> Self {
        let mut lanes = Lanes::new(scale);
        draw_tasks(&mut lanes, case, scale);
        draw_account_events(&mut lanes, case, account);
        draw_evidence(&mut lanes, failures);
        for cluster in run.clusters() {
            ClusterPainter::new(&mut lanes, cluster, case, scale).draw();
        }

        let (legend, explanations) = (legend_for(&lanes), explanations_for(&lanes));
        let (lanes, items) = lanes.finish();
        Self {
            length: scale.length_in_seconds(),
            lanes,
            items,
            bands: task_bands(case, scale),
            joins: time_of_joins(run, scale).map(|range| scale.position(range)),
            legend,
            explanations,
            // `run.cluster` is the last of `run.clusters()`.
            not_recorded: list_not_recorded(&run.cluster),
            description: format!(
                "{} nodes over {:.0} seconds; the list of events below has all its bars and marks",
                run.cluster.nodes.len(),
                scale.length_in_seconds()
            ),
        }
    }
}

fn draw_account_events(lanes: &mut Lanes, case: &Case, account: Option<&Account>) {
    lanes.start_lane("before the failure", LabelStyle::Heading);
    let events = account.iter().flat_map(|account| &account.events);
    for (number, event) in (1..).zip(events) {
        let since_origin = Duration::from_secs_f64(event.seconds);
        lanes.add_circle(number, case.time_origin.after(since_origin), &event.text);
    }
}

/// A sample that several findings cite is drawn once, in the colour of the first.
fn draw_evidence(lanes: &mut Lanes, failures: &Failures) {
    lanes.start_lane("evidence", LabelStyle::Heading);
    let mut drawn = BTreeSet::new();
    for finding in failures.all() {
        for sample in &finding.samples {
            if let Some(time) = sample.time
                && drawn.insert(&sample.id)
            {
                let text = match sample.seq {
                    Some(seq) => format!("{} (event {seq})", sample.text),
                    None => sample.text.clone(),
                };
                lanes.add_diamond(Some(&sample.id), time, finding.badge.class.into(), &text);
            }
        }
    }
}

/// Without kubeadm, a join is the time of a learner.
fn time_of_joins(run: &RunState, scale: Scale) -> Option<TimeRange> {
    let nodes = run.clusters().flat_map(|cluster| cluster.nodes.values());
    let spans = nodes.flat_map(join_spans).map(span_range);
    let members = run.clusters().flat_map(|cluster| cluster.members.values());
    let learners =
        members.filter_map(|member| Some(learner_period(member)?.ending_by(scale.end())));

    spans
        .chain(learners)
        .reduce(|all, next| TimeRange::new(all.start.min(next.start), all.end.max(next.end)))
}

/// The entries of the legend whose colours occur in these lanes.
fn legend_for(lanes: &Lanes) -> Vec<(&'static str, &'static str)> {
    LEGEND
        .into_iter()
        .filter(|(class, _meaning)| lanes.has_bar_of_class(class))
        .collect()
}

/// The paragraphs below the legend, which explain unusual bars in these lanes.
fn explanations_for(lanes: &Lanes) -> Vec<&'static str> {
    if lanes.has_bar_of_class(css_class::PUBLISH_TIMEOUT) {
        vec![PUBLISH_TIMEOUT_EXPLANATION]
    } else {
        Vec::new()
    }
}

/// Tasks of a group are covered by the group's band.
fn task_bands(case: &Case, scale: Scale) -> Vec<Position> {
    let mut bands = Vec::new();
    for StartedTask { task, range } in started_tasks(case, scale) {
        if task.plan.group.is_none() {
            bands.push(scale.position(range));
        }
    }
    bands
}

struct StartedTask<'a> {
    task: &'a TaskRecord,
    /// For a task that has not ended, it reaches to the end of the case.
    range: TimeRange,
}

fn started_tasks(case: &Case, scale: Scale) -> Vec<StartedTask<'_>> {
    let mut started = Vec::new();
    for task in &case.tasks {
        if let Some(run_time) = task.run_time {
            let range = run_time.ending_by(scale.end());
            started.push(StartedTask { task, range });
        }
    }
    started
}

/// Names the kinds of data that were not recorded, so that the page can say why they are not drawn.
fn list_not_recorded(cluster: &ClusterState) -> Vec<&'static str> {
    let has_join_timings = cluster.nodes.values().any(|node| !node.spans.is_empty());
    let has_run_kubeadm = cluster
        .nodes
        .values()
        .any(|node| !node.kubeadm_runs.is_empty());

    let mut missing = Vec::new();
    // Timings of joins are only expected where kubeadm has run.
    if has_run_kubeadm && !has_join_timings {
        missing.push("spans of the joins");
    }
    if cluster.clients.is_empty() {
        missing.push("client calls (write gaps are unknown)");
    }
    if cluster.terms.is_empty() {
        missing.push("leaders and terms");
    }
    missing
}

fn draw_tasks(lanes: &mut Lanes, case: &Case, scale: Scale) {
    lanes.start_lane("tasks", LabelStyle::Heading);
    for StartedTask { task, range } in started_tasks(case, scale) {
        let description = format!("{}: {}", task.plan.name, task.plan.summary);
        lanes.add_bar(range, task_class(task), &task.plan.name, &description);
    }
    for pause in &case.pauses {
        let range = pause.time.ending_by(scale.end());
        lanes.add_bar(
            range,
            css_class::PAUSE,
            "paused",
            "the run waits for the user",
        );
    }
}

fn task_class(task: &TaskRecord) -> &'static str {
    if task.failed() {
        css_class::TASK_FAILED
    } else if has_step_passed(task) {
        css_class::TASK_PASSED
    } else {
        css_class::TASK_UNDECIDED
    }
}
