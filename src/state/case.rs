//! The state of one case: what was planned, its tasks, and its result.

use std::collections::BTreeMap;
use std::time::Duration;

use super::explained_verdict::EvidenceLog;
use super::{Seen, Task};
use crate::event::{Entry, Event, INVARIANTS, Judgement, TaskPlan, UsedImage, Verdict, Work};
use crate::sys::clock::Stamp;

#[derive(Clone, Debug, Default)]
pub struct Case {
    /// Counts from 1.
    pub index: usize,
    /// How many cases the run has.
    // RENAME: case_count
    pub of: usize,
    /// Unique in the run.
    pub name: String,
    /// Empty if it was not made from a file.
    repeat_command: String,
    /// The folder of its artifacts below the run's folder; empty for the run's folder itself.
    pub folder: String,
    /// Its file, as the user named it.
    pub file: String,
    pub summary: String,
    /// The language version of its file: 1 is kinder's.
    pub language: u32,
    // RENAME: matrix_values
    pub choice: Vec<(String, String)>,
    /// Counts from 1.
    pub round: u32,
    /// The maximum number of rounds.
    pub rounds: u32,
    /// The seed for everything random in it.
    pub seed: u64,
    /// The name of the node image.
    pub image: String,
    /// Version of Kubernetes in the image.
    pub kubernetes: String,
    /// Version of etcd in the image.
    pub etcd: String,
    /// What distinguishes the node image from others; `None` in old records.
    pub node_image: Option<UsedImage>,
    /// The image that the last step `upgrade` goes to.
    pub upgrade_image: Option<UsedImage>,
    /// Programs that the user provided instead of the image's, and the time limits if `--patience` extended them.
    // RENAME: customizations
    pub custom: Vec<String>,
    /// Variables set on the command line.
    pub vars: Vec<(String, String)>,

    pub began: Stamp,
    pub tasks: Vec<Task>,
    /// The cluster's name, with which its nodes' names begin, once it is created.
    // RENAME: cluster_name
    pub cluster: Option<String>,
    /// Total time of each kind of operation on the whole cluster.
    // RENAME: operation_durations
    pub works: BTreeMap<Work, Duration>,
    /// Verdicts on its invariants so far.
    pub invariants: Vec<Seen>,
    /// Resources that could not be removed.
    // RENAME: leftovers
    pub left: Vec<String>,
    /// `None` until it has ended.
    // RENAME: duration
    pub took: Option<Duration>,
    /// `None` until its end is published.
    conclusion: Option<Conclusion>,
    /// Whether it was recorded by a version that does not distinguish missing evidence from evidence that is not collected.
    is_old_record: bool,
    evidence: EvidenceLog,
}

/// The part of [`Event::CaseFinished`] that does not follow from the tasks.
#[derive(Clone, Copy, Debug, Default)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "any combination can be recorded"
)]
struct Conclusion {
    /// Whether a signal stopped it before anything had failed.
    stopped: bool,
    failed: bool,
    inconclusive: bool,
    has_leftovers: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
// RENAME: CaseStatus
pub enum CaseEnd {
    /// A task or an expectation failed.
    Failed,
    /// It was stopped before anything failed.
    Stopped,
    /// Something could not be observed, or not well enough.
    Inconclusive,
    /// It passed, but something could not be removed.
    // RENAME: PassedWithLeftovers
    Left,
    Passed,
}

impl Case {
    /// `None` if this is not [`Event::CaseStarted`].
    pub(super) fn from_start_event(entry: &Entry) -> Option<Self> {
        let Event::CaseStarted {
            index,
            of: case_count,
            case: name,
            language,
            choice: matrix_values,
            repeat: repeat_command,
            folder,
            file,
            summary,
            tasks,
            round,
            rounds,
            seed,
            vars,
            image,
            kubernetes,
            etcd,
            plan,
        } = entry.event.clone()
        else {
            return None;
        };

        let mut customizations = plan.replaced;
        if plan.patience > 1 {
            customizations.push(format!("limits × {}", plan.patience));
        }

        Some(Self {
            index,
            of: case_count,
            name,
            repeat_command,
            folder,
            file,
            summary,
            language,
            choice: matrix_values,
            round,
            rounds,
            seed,
            image,
            kubernetes,
            etcd,
            node_image: plan.node_image.map(|image| *image),
            upgrade_image: plan.upgrade_image.map(|image| *image),
            custom: customizations,
            vars,
            is_old_record: !plan.requires_evidence,
            began: entry.at,
            tasks: tasks.into_iter().map(Task::new).collect(),
            ..Self::default()
        })
    }

    /// Its result so far.
    // RENAME: status
    pub fn end(&self) -> CaseEnd {
        let conclusion = self.conclusion.unwrap_or_default();

        if conclusion.stopped {
            CaseEnd::Stopped
        } else if conclusion.failed || self.tasks.iter().any(Task::failed) {
            CaseEnd::Failed
        } else if self.tasks.iter().any(Task::stopped) {
            CaseEnd::Stopped
        } else if self.is_inconclusive() {
            CaseEnd::Inconclusive
        } else if conclusion.has_leftovers || !self.left.is_empty() {
            CaseEnd::Left
        } else {
            CaseEnd::Passed
        }
    }

    fn is_inconclusive(&self) -> bool {
        match self.conclusion {
            Some(conclusion) => conclusion.inconclusive,
            None => self.verdicts(Verdict::Inconclusive) > 0,
        }
    }

    // RENAME: name_without_round
    pub fn base(&self) -> &str {
        if self.rounds <= 1 {
            return &self.name;
        }

        let suffix = format!(" round {}", self.round);
        self.name.strip_suffix(&suffix).unwrap_or(&self.name)
    }

    /// A node's name without the cluster's.
    // RENAME: short_node_name
    pub fn short<'a>(&self, name: &'a str) -> &'a str {
        if let Some(cluster) = &self.cluster
            && let Some(rest) = name.strip_prefix(cluster)
            && let Some(short_name) = rest.strip_prefix('-')
            && !short_name.is_empty()
        {
            short_name
        } else {
            name
        }
    }

    /// `text` without the cluster's name, which can differ between runs.
    // RENAME: strip_cluster_name
    pub fn without_cluster(&self, text: &str) -> String {
        match &self.cluster {
            Some(cluster) => text.replace(&format!("{cluster}-"), ""),
            None => text.to_owned(),
        }
    }

    /// The command that runs it again, if it was made from a user's file.
    // RENAME: repeat_command
    pub fn repeat(&self) -> Option<&str> {
        if self.repeat_command.is_empty() {
            None
        } else {
            Some(&self.repeat_command)
        }
    }

    // RENAME: invariants_with
    pub fn invariants(&self, verdict: Verdict) -> impl Iterator<Item = &Seen> {
        self.invariants
            .iter()
            .filter(move |invariant| invariant.judgement.verdict == verdict)
    }

    /// Number of expectations with this verdict.
    // RENAME: count_verdicts
    pub fn verdicts(&self, verdict: Verdict) -> usize {
        self.tasks
            .iter()
            .flat_map(|task| &task.verdicts)
            .filter(|expectation| expectation.judgement.verdict == verdict)
            .count()
    }

    /// Applies an event; displayed times are relative to `time_origin`.
    pub(super) fn apply(&mut self, entry: &Entry, time_origin: Stamp) {
        self.evidence.record(entry);

        match &entry.event {
            Event::TaskStarted { index, name } => self.task_mut(*index, name).start(entry.at),
            Event::TaskFinished {
                index,
                name,
                outcome,
                counts: counts_as_failure,
                took: duration,
            } => {
                let task = self.task_mut(*index, name);
                task.finish(entry.at, outcome.clone(), *counts_as_failure, *duration);
            }
            Event::Output {
                index: task_index,
                node,
                line,
                ..
            } => self.task_mut(*task_index, "").record_output(node, line),
            Event::Judged {
                index: task_index,
                task: task_name,
                judgement,
            } => self.record_judgement(*task_index, task_name, judgement, time_origin),
            Event::CaseFinished {
                failed: failed_task,
                inconclusive,
                left: has_leftovers,
                stopped,
                took: duration,
                ..
            } => {
                self.conclusion = Some(Conclusion {
                    stopped: *stopped,
                    failed: failed_task.is_some(),
                    inconclusive: *inconclusive,
                    has_leftovers: *has_leftovers,
                });
                self.took = Some(*duration);
            }
            Event::Cleaned {
                left: leftovers, ..
            } => self.left.clone_from(leftovers),
            Event::Worked {
                work: operation,
                on: target,
                took: duration,
                ..
            } => self.record_operation(*operation, target, *duration),
            _ => {}
        }
    }

    /// Ends the case, even if its end was not published.
    pub(super) fn close(&mut self, time: Stamp) {
        self.took.get_or_insert(time.since(self.began));
        self.evidence = EvidenceLog::default();
    }

    fn record_judgement(
        &mut self,
        task_index: usize,
        task_name: &str,
        judgement: &Judgement,
        time_origin: Stamp,
    ) {
        let mut verdict = self.evidence.explain(judgement, time_origin);

        let is_invariant = task_index == 0 && task_name == INVARIANTS;
        if is_invariant {
            if self.is_old_record {
                verdict.judgement = verdict.judgement.of_old_record();
            }
            self.invariants.push(verdict);
        } else {
            self.task_mut(task_index, task_name).record_verdict(verdict);
        }
    }

    fn record_operation(&mut self, operation: Work, target: &str, duration: Duration) {
        if operation == Work::CreateNodes {
            self.cluster = Some(target.to_owned());
        }

        // without Kubernetes, all founding members are created in one step
        let is_init_of_cluster = operation == Work::Init && self.cluster.as_deref() == Some(target);
        if operation.is_cluster_wide() || is_init_of_cluster {
            *self.works.entry(operation).or_default() += duration;
        }
    }

    /// The task with that index; one that was not planned is added.
    fn task_mut(&mut self, index: usize, name: &str) -> &mut Task {
        if let Some(position) = self.tasks.iter().position(|task| task.plan.index == index) {
            return &mut self.tasks[position];
        }

        let plan = TaskPlan {
            index,
            name: name.to_owned(),
            limit: Duration::MAX,
            ..TaskPlan::default()
        };
        let position = self.tasks.len();
        self.tasks.push(Task::new(plan));
        &mut self.tasks[position]
    }
}
