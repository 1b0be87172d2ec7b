//! Which samples a verdict rests on: all those of a long task, none from before it, and one from after its step.

use super::Resources;
use crate::expect::fixture::{
    apply_event, assert_judgement, at_second, between_seconds, with_context,
};
use crate::expect::{Expectation, JudgeContext};
use joinder_model::event::{EtcdMetrics, Event, Judgement, NodeChange, ResourceUsage, Verdict};
use joinder_model::state::ClusterState;

const NODE: &str = "cp-1";
const STEP_BEGAN: u64 = 100;
const SHORT_STEP_ENDED: u64 = 110;
const MIB: u64 = 1 << 20;

/// A task that waits for two seconds after its step, and the samples of its one node.
struct SampledTask {
    state: ClusterState,
    step_ended: u64,
}

impl SampledTask {
    fn ending_at(step_ended: u64) -> Self {
        Self {
            state: ClusterState::default(),
            step_ended,
        }
    }

    /// A short task whose etcd had 6 MiB a second before the end of the step.
    fn with_stale_sample() -> Self {
        let mut task = Self::ending_at(SHORT_STEP_ENDED);
        task.sample_all(STEP_BEGAN - 1, 6 * MIB);
        task.sample_all(SHORT_STEP_ENDED - 1, 6 * MIB);
        task
    }

    fn apply(&mut self, second: u64, event: Event) {
        apply_event(&mut self.state, second, at_second(second), event);
    }

    /// The component uses a tenth of a CPU.
    fn sample_usage(&mut self, second: u64, component: &str, rss: u64) {
        let event = Event::UsageSampled {
            node: NODE.into(),
            component: component.into(),
            observed_at: at_second(second),
            usage: ResourceUsage {
                cpu_us: second * 100_000,
                rss,
                ..ResourceUsage::default()
            },
        };
        self.apply(second, event);
    }

    /// The database is as large as the memory, and etcd sends 1 KiB per second.
    fn sample_all(&mut self, second: u64, bytes: u64) {
        self.sample_usage(second, "etcd", bytes);
        self.sample_usage(second, "node", bytes);

        let event = Event::MetricsSampled {
            node: NODE.into(),
            observed_at: at_second(second),
            metrics: EtcdMetrics {
                peer_sent_bytes: second << 10,
                db_size: bytes,
                ..EtcdMetrics::default()
            },
        };
        self.apply(second, event);
    }

    /// `amounts` are bounds for etcd, written as in a workflow.
    fn read<T>(&self, amounts: &str, read: impl FnOnce(&Resources, &JudgeContext<'_>) -> T) -> T {
        let expected = Resources {
            etcd: Some(serde_saphyr::from_str(amounts).expect("bounds")),
            ..Resources::default()
        };
        let window = between_seconds(STEP_BEGAN, self.step_ended + 2);
        with_context(&self.state, window, &[], |context| {
            let context = JudgeContext {
                step_ended: at_second(self.step_ended),
                ..*context
            };
            read(&expected, &context)
        })
    }

    fn judge(&self, amounts: &str) -> Judgement {
        self.read(amounts, Resources::judge).remove(0)
    }

    fn has_all_samples(&self, amounts: &str) -> bool {
        self.read(amounts, Resources::has_all_samples)
    }

    #[track_caller]
    fn assert_verdict(&self, amounts: &str, verdict: Verdict) {
        let judgement = self.judge(amounts);
        assert_eq!(judgement.verdict, verdict, "{amounts}: {judgement:?}");
    }
}

#[test]
fn a_leak_is_measured_exactly_in_a_task_of_any_length() {
    for (minutes, percent) in [(5, 150), (60, 700), (120, 1_300)] {
        // etcd has 30 MiB before the task, and then leaks 3 MiB a minute.
        let seconds = minutes * 60;
        let last_second = STEP_BEGAN + seconds - 1;
        let mut task = SampledTask::ending_at(last_second);
        for second in 1..=last_second {
            let leaked = (second + 1).saturating_sub(STEP_BEGAN) * 3 * MIB / 60;
            task.sample_all(second, 30 * MIB + leaked);
        }

        for amounts in [
            format!("rss: {{equals: {}MiB}}", 30 + 3 * minutes),
            format!("rss: {{equals: {percent}%, ratioTo: before}}"),
            format!("dbSize: {{equals: {percent}%, ratioTo: before}}"),
            format!("cpuSeconds: {{equals: {}ms}}", seconds * 100),
            format!("cpuSeconds: {{equals: {}ms, over: run}}", last_second * 100),
            format!("peerBytes: {{equals: {seconds}KiB}}"),
            format!("peerBytes: {{equals: {last_second}KiB, over: run}}"),
        ] {
            task.assert_verdict(&amounts, Verdict::Pass);
        }
        task.assert_verdict("rss: {max: 149%, ratioTo: before}", Verdict::Fail);
    }
}

#[test]
fn a_peak_before_a_long_task_only_counts_over_the_run() {
    let mut task = SampledTask::ending_at(3_600);
    for second in 1..=3_600 {
        let is_peak = second == STEP_BEGAN - 2;
        let mebibytes = if is_peak { 900 } else { 30 + second % 2 };
        task.sample_all(second, mebibytes * MIB);
    }

    task.assert_verdict("rss: {equals: 31MiB}", Verdict::Pass);
    task.assert_verdict("rss: {equals: 100%, ratioTo: before}", Verdict::Pass);
    task.assert_verdict("rss: {equals: 900MiB, over: run}", Verdict::Pass);
}

#[test]
fn a_stale_sample_is_inconclusive_until_a_fresh_one_arrives() {
    let mut task = SampledTask::with_stale_sample();
    assert_judgement(
        &task.judge("rss: {max: 30MiB}"),
        Verdict::Inconclusive,
        "cp-1 6MiB, cp-1 was not measured after the step",
    );

    let broken_by_fresh_sample = [
        "rss: {max: 30MiB}",
        "rss: {max: 30MiB, over: run}",
        "rss: {max: 30MiB, of: sum}",
        "rss: {max: 150%, ratioTo: before}",
        "cpuSeconds: {max: 1s}",
        "peerBytes: {max: 10KiB}",
        "dbSize: {max: 30MiB}",
    ];
    for amounts in broken_by_fresh_sample {
        task.assert_verdict(amounts, Verdict::Inconclusive);
        assert!(!task.has_all_samples(amounts), "{amounts}");
    }
    task.assert_verdict("rss: {min: 30MiB}", Verdict::Inconclusive);

    task.sample_all(SHORT_STEP_ENDED + 1, 60 * MIB);
    for amounts in broken_by_fresh_sample {
        task.assert_verdict(amounts, Verdict::Fail);
        assert!(task.has_all_samples(amounts), "{amounts}");
    }
    task.assert_verdict("rss: {min: 30MiB}", Verdict::Pass);
}

#[test]
fn a_stale_sample_above_the_limit_fails_and_the_task_still_waits() {
    let task = SampledTask::with_stale_sample();
    assert_judgement(&task.judge("rss: {max: 5MiB}"), Verdict::Fail, "cp-1 6MiB");
    assert!(!task.has_all_samples("rss: {max: 5MiB}"));
}

#[test]
fn a_sample_after_the_task_is_not_used() {
    let mut task = SampledTask::with_stale_sample();
    task.sample_all(SHORT_STEP_ENDED + 3, 60 * MIB);
    task.assert_verdict("rss: {max: 30MiB}", Verdict::Inconclusive);
}

#[test]
fn fresh_usage_does_not_stand_for_fresh_metrics() {
    let mut task = SampledTask::with_stale_sample();
    task.sample_usage(SHORT_STEP_ENDED + 1, "etcd", 6 * MIB);
    task.sample_usage(SHORT_STEP_ENDED + 1, "node", 6 * MIB);

    task.assert_verdict("rss: {max: 30MiB}", Verdict::Pass);
    task.assert_verdict("dbSize: {max: 30MiB}", Verdict::Inconclusive);
}

#[test]
fn the_amounts_of_an_ended_process_and_of_a_removed_node_are_final() {
    let mut ended = SampledTask::with_stale_sample();
    ended.sample_usage(SHORT_STEP_ENDED + 1, "node", MIB);

    let mut removed = SampledTask::with_stale_sample();
    let removal = Event::NodeChanged {
        node: NODE.into(),
        change: NodeChange::Removed,
    };
    removed.apply(SHORT_STEP_ENDED, removal);

    for task in [ended, removed] {
        for amounts in ["rss: {max: 30MiB}", "dbSize: {max: 30MiB}"] {
            task.assert_verdict(amounts, Verdict::Pass);
            assert!(task.has_all_samples(amounts), "{amounts}");
        }
    }
}
