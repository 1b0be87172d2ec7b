//! The lanes of a case on one time axis: its tasks, the marks for its failure, and the legend. `cluster_lanes.rs` draws the others.

use std::time::Duration;

use serde::Serialize;

use super::badge::StatusClass;
use super::cluster_lanes::ClusterPainter;
use super::css_class;
use super::lanes::{LANE_GAP, LOW_LANE_HEIGHT, LabelStyle, Lanes, TALL_LANE_HEIGHT, assign_rows};
use super::time_axis::{Scale, ZOOM_LEVELS};
use crate::case_queries::{all_verdicts, has_step_passed};
use joinder_model::event::{Judgement, Verdict};
use joinder_model::state::{Case, ClusterState, ExplainedVerdict, RunState, TaskRecord};
use joinder_model::text::Account;
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// In place of a zoom level, for a text that fits at none of them.
const NO_ZOOM_FITS: u32 = 0;

/// Explains the bars during which a new member waited for etcd's publish timeout (docs/findings/etcd-publish-timeout.md).
const PUBLISH_TIMEOUT_EXPLANATION: &str = "publish timeout: a new etcd member serves clients only after it has seen its own name published. After etcd has \
    compacted its log, the new member receives that within a snapshot, does not notice, and publishes again after 7s. Until then it may be promoted \
    and its metrics work, but clients wait, and kube-apiserver on the same node cannot start.";

/// CSS classes of bars, and what they mean.
const LEGEND: [(&str, &str); 25] = [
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
    (css_class::MEMBER_ADDED, "added, not started"),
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
    (css_class::CALL_FAILED, "call failed"),
    (css_class::STALE_ANSWERS, "stale lists"),
    (css_class::CALL_RESULT_UNKNOWN, "call with unknown result"),
];

/// The serialized names are those that `timeline.html` reads.
#[derive(Serialize)]
pub(super) struct Timeline {
    height: u32,
    #[serde(flatten)]
    lanes: Lanes,
    events: Vec<EventMark>,
    events_y: u32,
    marks: Vec<EvidenceMark>,
    marks_y: u32,
    #[serde(rename = "scales")]
    ticks_by_zoom: [(u32, Vec<(String, String)>); ZOOM_LEVELS.len()],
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
        scale: Scale,
    ) -> Self {
        let mut lanes = Lanes::new(scale);
        draw_tasks(&mut lanes, case, scale);

        // Leave empty lanes, into which the HTML template draws the marks.
        let events = place_account_events(case, account, scale);
        let events_y = lanes.next_y();
        if !events.is_empty() {
            lanes.start_lane("before the failure", LabelStyle::Heading, LOW_LANE_HEIGHT);
        }
        let marks = evidence_marks(case, scale);
        let marks_y = lanes.next_y();
        if !marks.is_empty() {
            lanes.start_lane("evidence", LabelStyle::Heading, LOW_LANE_HEIGHT);
        }

        for cluster in run.clusters() {
            ClusterPainter::new(&mut lanes, cluster, case, scale).draw();
        }

        Self {
            height: lanes.total_height(),
            legend: legend_for(&lanes),
            explanations: explanations_for(&lanes),
            lanes,
            events,
            events_y,
            marks,
            marks_y,
            ticks_by_zoom: ZOOM_LEVELS.map(|zoom| (zoom, scale.ticks(zoom))),
            // `run.cluster` is the last of `run.clusters()`.
            not_recorded: list_not_recorded(&run.cluster),
            description: format!(
                "{} nodes over {:.0} seconds; the tables below contain the same data",
                run.cluster.nodes.len(),
                scale.length_in_seconds()
            ),
        }
    }
}

/// A numbered circle for an event of the account.
#[derive(Serialize)]
struct EventMark {
    x: String,
    /// How many circles it moves to the right of its time, so that it does not hide earlier ones.
    shift: usize,
    title: String,
}

fn place_account_events(case: &Case, account: Option<&Account>, scale: Scale) -> Vec<EventMark> {
    const CIRCLES_PER_WIDTH: f64 = 80.0;
    let min_distance = scale.length_in_seconds() / CIRCLES_PER_WIDTH;

    let events = account.map_or(&[][..], |account| &account.events);
    let mut marks = Vec::new();
    for (index, event) in events.iter().enumerate() {
        let time = case
            .time_origin
            .after(Duration::from_secs_f64(event.seconds));
        let earlier = events[..index].iter();
        marks.push(EventMark {
            x: scale.x_percent(time),
            shift: earlier
                .filter(|other| event.seconds - other.seconds < min_distance)
                .count(),
            title: event.text.clone(),
        });
    }
    marks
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

/// Left edge and width of tasks as background bands; tasks of a group are covered by the group's band.
pub(super) fn task_bands(case: &Case, scale: Scale) -> Vec<(String, String)> {
    let mut bands = Vec::new();
    for StartedTask { task, range } in started_tasks(case, scale) {
        if task.plan.group.is_none() {
            bands.push((scale.x_percent(range.start), scale.width_percent(range)));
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

/// Draws the lane with one bar for each task that has started. Tasks that overlap in time get
/// separate rows.
fn draw_tasks(lanes: &mut Lanes, case: &Case, scale: Scale) {
    lanes.start_lane("tasks", LabelStyle::Heading, TALL_LANE_HEIGHT);

    let tasks = started_tasks(case, scale);
    let rows = assign_rows(tasks.iter().map(|started| started.range));
    for (StartedTask { task, range }, row) in tasks.into_iter().zip(rows) {
        let tooltip = format!("task {}: {}", task.plan.name, task.plan.summary);
        lanes.select_row(row);
        lanes.add_bar(range, task_class(task), &task.plan.name, &tooltip);
    }
    lanes.add_space(LANE_GAP);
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

/// A sample that a verdict refers to.
#[derive(Serialize)]
struct EvidenceMark {
    seq: u64,
    x: String,
    class: StatusClass,
    title: String,
    /// The smallest zoom level at which its number fits before the next mark; 0 if none.
    #[serde(rename = "z")]
    text_zoom: u32,
}

impl EvidenceMark {
    /// Places the mark for a sample on the timeline, labelled with the sequence number of its event.
    fn new(sample: &CitedSample<'_>, next_mark_time: Stamp, scale: Scale) -> Self {
        let seq = sample.seq;
        let label_with_margin = format!(" {seq}");
        // The page hides the label until it is zoomed in so far that the label fits before the next mark.
        let room_for_label = TimeRange::new(sample.time, next_mark_time);
        let min_zoom = scale.zoom_to_fit(&label_with_margin, room_for_label);

        let tooltip = format!(
            "event {seq} at {}: {}\nshows: {}",
            scale.format_time(sample.time),
            sample.text,
            sample.judgement.name
        );
        Self {
            seq,
            x: scale.x_percent(sample.time),
            class: StatusClass::for_verdict(sample.judgement.verdict),
            title: tooltip,
            text_zoom: min_zoom.unwrap_or(NO_ZOOM_FITS),
        }
    }
}

/// A mark on the timeline for each sample of the cluster that a verdict is based on, earliest first.
fn evidence_marks(case: &Case, scale: Scale) -> Vec<EvidenceMark> {
    let samples = cited_samples(case);

    let mut marks = Vec::new();
    for (index, sample) in samples.iter().enumerate() {
        let next_mark_time = match samples.get(index + 1) {
            Some(next) => next.time,
            None => scale.end(),
        };
        marks.push(EvidenceMark::new(sample, next_mark_time, scale));
    }
    marks
}

/// A sample that a verdict is based on.
struct CitedSample<'a> {
    time: Stamp,
    /// The sequence number of its event.
    seq: u64,
    text: String,
    judgement: &'a Judgement,
}

/// The samples of the cluster's state that the case's problems are based on, earliest first. A
/// sample that several verdicts cite is listed once, with the first of them.
fn cited_samples(case: &Case) -> Vec<CitedSample<'_>> {
    let mut samples: Vec<CitedSample<'_>> = all_verdicts(case)
        .filter(|check| check.judgement.verdict > Verdict::Pass)
        .flat_map(samples_cited_by)
        .collect();
    samples.sort_by_key(|sample| (sample.time, sample.seq));
    samples.dedup_by_key(|sample| (sample.time, sample.seq));
    samples
}

/// The events that are the evidence for the result of one check, as far as their time is known.
fn samples_cited_by(check: &ExplainedVerdict) -> Vec<CitedSample<'_>> {
    let mut samples = Vec::new();
    for evidence in &check.evidence {
        // Without a description, the event has no time at which it could be drawn.
        let Some((time, text)) = &evidence.description else {
            continue;
        };
        samples.push(CitedSample {
            time: *time,
            seq: evidence.seq,
            text: text.to_string(),
            judgement: &check.judgement,
        });
    }
    samples
}
