//! Which trials run next, and how long the rest of a search takes.

use std::time::Duration;

use tokio::time::Instant;

use super::baseline::Baseline;
use super::explored_task::Subject;
use super::fault_trials::Trial;
use super::grouping::Grouping;
use super::progress::{Progress, Status};
use super::series::plan_series;
use super::trial_group::TrialGroup;
use super::workflows::Recording;

/// This bounds what a run keeps in memory, and the size of its report.
const MAX_GROUPS_PER_BATCH: usize = 20;
/// The estimate for a task of the good runs, until the first one has ended.
const ASSUMED_TASK_TIME: Duration = Duration::from_secs(30);

/// Trials of one subject that share a cluster.
pub(super) struct Batch {
    pub(super) subject: Subject,
    pub(super) baseline: Baseline,
    pub(super) groups: Vec<TrialGroup>,
}

/// How many of the first `groups` can run one after the other on the same cluster.
///
/// A killed leader is the last: the kubelet would delay each further restart, and the undo would meet an API server that is
/// still reconnecting, which makes `kubeadm reset` lose the quorum.
pub(super) fn count_groups_for_one_cluster(groups: &[TrialGroup]) -> usize {
    let leader_kill = groups
        .iter()
        .position(|group| group.combined().fault.kind.kills_leader());
    let count = leader_kill.map_or(groups.len(), |index| index + 1);
    count.min(MAX_GROUPS_PER_BATCH)
}

impl Progress<'_> {
    /// Picks the trials that this job runs next on one cluster. They all inject their faults into the same task.
    pub(super) fn next_batch(&self) -> Option<Batch> {
        let mut trials = self.pending_trials();
        trials.retain(|trial| self.is_assigned_to_this_job(trial));
        let (subject, baseline) = self.task_and_baseline_of(trials.first()?)?;

        let mut groups = self.group_trials(&subject, &baseline, &trials);
        if subject.can_be_undone() {
            groups.truncate(count_groups_for_one_cluster(&groups));
        } else {
            groups = plan_series(&subject, groups);
        }
        Some(Batch {
            subject,
            baseline,
            groups,
        })
    }

    fn group_trials(
        &self,
        subject: &Subject,
        baseline: &Baseline,
        trials: &[Trial],
    ) -> Vec<TrialGroup> {
        let grouping = Grouping {
            subject,
            baseline,
            journal: self.journal(),
            method: self.options.method,
        };
        grouping.group(trials)
    }

    /// Returns the trials that still have to run: first those that were not tried, and then the undecided trials that
    /// get another attempt.
    fn pending_trials(&self) -> Vec<Trial> {
        let journal = self.journal();
        let mut pending = self.trials.clone();
        pending.retain(|trial| {
            trial.fits_in_workflow()
                && journal.needs_attempt(trial)
                && !journal.has_pending_parts(trial)
        });
        pending.sort_by_cached_key(|trial| journal.attempts_of(trial).len());
        pending
    }

    /// Estimates how long these trials take if they pass, and are divided between all parallel jobs.
    fn expected_time(&self, trials: &[Trial]) -> Duration {
        let mut total = Duration::ZERO;
        for subject in self.options.subjects {
            let Some(baseline) = self.journal().baselines.get(&subject.name) else {
                continue;
            };
            for group in self.group_trials(subject, baseline, trials) {
                total += group.expected_time(baseline);
            }
        }

        let job_count = u32::try_from(self.options.part.count).unwrap_or(u32::MAX);
        total / job_count
    }

    pub(super) fn describe_remaining_work(&self) -> String {
        let pending = self.pending_trials();
        if pending.is_empty() {
            return format!("all {} trials have run", self.count_schedulable_trials());
        }
        format!(
            "{} points, {} trials; the {} that are left take about {}, and failures and their confirmation add to that",
            self.list_points().len(),
            self.count_schedulable_trials(),
            pending.len(),
            in_minutes(self.expected_time(&pending))
        )
    }

    /// Returns the beginning of a line of progress: `[12/66, 9 min left]`.
    pub(super) fn format_counter(&self) -> String {
        let pending = self.pending_trials();
        let total = self.count_schedulable_trials();
        format!(
            "[{}/{total}, {} left]",
            total - pending.len(),
            in_minutes(self.expected_time(&pending))
        )
    }

    /// A combination of faults is neither done nor due while its parts may still explain its failure.
    fn count_schedulable_trials(&self) -> usize {
        self.trials
            .iter()
            .filter(|trial| !self.journal().has_pending_parts(trial))
            .count()
    }

    /// Returns `TRIAL: passed` for a trial that has just ended.
    pub(super) fn format_result(&self, trial: &Trial) -> String {
        let result = match self.status(trial) {
            Status::NotTried => "not tried".to_owned(),
            Status::Passed => "passed".to_owned(),
            Status::Undecided(reason) => format!("undecided ({reason})"),
            Status::Suspect(symptom) => symptom.severity.label().to_uppercase(),
            Status::Finding(index) if !self.findings[index].is_confirmed => {
                self.findings[index].severity().label().to_uppercase()
            }
            // It has failed in the same way as a bug that is already confirmed.
            Status::Finding(index) => format!("the same as {}", self.findings[index].name()),
        };
        format!("{trial}: {result}")
    }
}

/// How far the good runs are. Until they have ended, the number of trials is not known.
pub(super) struct RecordingProgress {
    began: Instant,
    started_tasks: u32,
    total_tasks: u32,
}

impl RecordingProgress {
    pub(super) fn new(recording: &Recording, cluster_count: usize) -> Self {
        let tasks_per_cluster = recording.workflow["tasks"].as_array().map_or(0, Vec::len);
        Self {
            began: Instant::now(),
            started_tasks: 0,
            total_tasks: u32::try_from(tasks_per_cluster * cluster_count).unwrap_or(u32::MAX),
        }
    }

    /// Counts a task, and returns its line of progress.
    pub(super) fn start_task(&mut self, name: &str) -> String {
        let average = self.began.elapsed().checked_div(self.started_tasks);
        let remaining_tasks = self.total_tasks.saturating_sub(self.started_tasks);
        let time_left = average.unwrap_or(ASSUMED_TASK_TIME) * remaining_tasks;

        self.started_tasks += 1;
        format!(
            "[baseline {}/{}, {} left] {name}",
            self.started_tasks,
            self.total_tasks,
            in_minutes(time_left)
        )
    }
}

fn in_minutes(duration: Duration) -> String {
    format!("{} min", duration.as_secs().div_ceil(60))
}
