//! Builds states and judges them, for the tests of expectations.

use std::time::Duration;

use super::{Expectation, JudgeContext, RunningVersions};
use joinder_cluster::Topology;
use joinder_model::event::{
    EtcdMetrics, EtcdSample, Event, EventRecord, Evidence, Judgement, Member, MemberId, Verdict,
};
use joinder_model::state::ClusterState;
use joinder_model::workflow::{Bounds, ClusterSpec, DurationSpec};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

pub(super) fn at_ms(ms: u64) -> Stamp {
    Stamp {
        mono: ms * 1_000_000,
        wall: jiff::Timestamp::UNIX_EPOCH,
    }
}

pub(super) fn at_second(second: u64) -> Stamp {
    at_ms(second * 1_000)
}

pub(super) fn between_ms(start: u64, end: u64) -> TimeRange {
    TimeRange::new(at_ms(start), at_ms(end))
}

pub(super) fn between_seconds(start: u64, end: u64) -> TimeRange {
    TimeRange::new(at_second(start), at_second(end))
}

pub(super) fn seconds(seconds: u64) -> DurationSpec {
    DurationSpec(Duration::from_secs(seconds))
}

pub(super) fn at_most(max: DurationSpec) -> Bounds<DurationSpec> {
    Bounds {
        equals: None,
        min: None,
        max: Some(max),
    }
}

pub(super) fn at_least(min: DurationSpec) -> Bounds<DurationSpec> {
    Bounds {
        equals: None,
        min: Some(min),
        max: None,
    }
}

pub(super) fn strings(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}

/// The voter `cp-ID`.
pub(super) fn voter(id: u64) -> Member {
    Member {
        id: MemberId(id),
        name: format!("cp-{id}"),
        ..Member::default()
    }
}

/// A sample without a member list, a status or an error.
pub(super) fn empty_sample(time: Stamp) -> EtcdSample {
    EtcdSample {
        observed_at: time,
        members: None,
        status: None,
        error: None,
        ms_since_last_list: None,
        samples_taken: 1,
        samples_missed: 0,
    }
}

pub(super) fn apply_event(state: &mut ClusterState, seq: u64, time: Stamp, event: Event) {
    state.apply(&EventRecord { seq, time, event });
}

/// Records that 99 % of the fsyncs of `cp-1` took up to this many seconds.
pub(super) fn record_fsync_time(state: &mut ClusterState, time: Stamp, seconds: f64) {
    let metrics = EtcdMetrics {
        fsync_p99: Some(seconds),
        ..EtcdMetrics::default()
    };
    state.measurements.record_metrics("cp-1", time, &metrics);
}

/// Calls `read` with the context in which a task's expectations are judged. The task ran during
/// `task_time`, in the default cluster, whose name is `joinder`.
pub(super) fn with_context<T>(
    state: &ClusterState,
    task_time: TimeRange,
    evidence: &[Evidence],
    read: impl FnOnce(&JudgeContext<'_>) -> T,
) -> T {
    let no_name_override = None;
    let topology =
        Topology::from_spec(&ClusterSpec::default(), no_name_override).expect("a cluster");
    read(&JudgeContext {
        state,
        topology: &topology,
        versions: RunningVersions::default(),
        window: task_time,
        step_ended: task_time.end,
        evidence,
    })
}

pub(super) fn judge_all(
    expectation: &dyn Expectation,
    state: &ClusterState,
    task: TimeRange,
) -> Vec<Judgement> {
    with_context(state, task, &[], |context| expectation.judge(context))
}

/// Judges the expectation for a task that took this time, and returns its first verdict.
pub(super) fn judge_first(
    expectation: &dyn Expectation,
    state: &ClusterState,
    task: TimeRange,
    evidence: &[Evidence],
) -> Judgement {
    with_context(state, task, evidence, |context| expectation.judge(context)).remove(0)
}

pub(super) fn verdicts_of(judgements: &[Judgement]) -> Vec<Verdict> {
    judgements
        .iter()
        .map(|judgement| judgement.verdict)
        .collect()
}

#[track_caller]
pub(super) fn assert_judgement(judgement: &Judgement, verdict: Verdict, actual: &str) {
    assert_eq!(
        (judgement.verdict, judgement.actual.as_str()),
        (verdict, actual)
    );
}

#[track_caller]
pub(super) fn assert_mentions(judgement: &Judgement, text: &str) {
    assert!(judgement.actual.contains(text), "{}", judgement.actual);
}
