//! The state of one case: what was planned, its tasks, and its result.

use std::collections::BTreeMap;
use std::time::Duration;

use super::explained_verdict::EvidenceLog;
use super::{
    CaseHistory, ExplainedVerdict, HealthLog, KubeadmFailure, Pause, RoundFigures,
    STARVATION_CHECK, Starvation, TaskRecord, WatchRecord, node_names,
};
use crate::event::failure::{FailureFacts, InstallerMistake, UnavailableComponent};
use crate::event::{
    CasePlan, ConfigAdaptation, DrillReport, Event, EventRecord, Evidence, INVARIANTS_TASK,
    INVARIANTS_TASK_INDEX, Judgement, Operation, RefusedTraffic, SavedLogs, TaskPlan, UsedImage,
    Verdict, WatchNotice,
};
use joinder_system::clock::Stamp;

/// Each cluster overloads a small machine for some seconds when it starts.
const MIN_REPORTED_STARVATION: Duration = Duration::from_secs(15);

#[derive(Clone, Debug, Default)]
pub struct Case {
    /// Counts from 1.
    pub index: usize,
    /// How many cases the run has.
    pub case_count: usize,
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
    pub matrix_values: Vec<(String, String)>,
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
    pub customizations: Vec<String>,
    /// Identifies the contents of the files among `customizations`.
    pub(crate) inputs_id: Option<String>,
    /// Whether the waits around kubeadm were shortened (`--fast`).
    pub is_fast: bool,
    pub has_fast_upgrades: bool,
    /// The names of the invariants that its workflow turns off.
    pub invariants_off: Vec<String>,
    /// Variables set on the command line.
    pub vars: Vec<(String, String)>,
    /// What it was run from. Of the cases that have ended, only the failed ones keep it.
    pub recorded_plan: Option<Box<CasePlan>>,
    /// How its cluster differs from the user's configuration file, if it has one.
    pub config: Option<Box<ConfigAdaptation>>,

    pub began: Stamp,
    /// The time that its displayed times are relative to.
    pub time_origin: Stamp,
    pub history: CaseHistory,
    pub tasks: Vec<TaskRecord>,
    pub pauses: Vec<Pause>,
    pub drills: Vec<DrillReport>,
    /// The cluster's name, with which its nodes' names begin, once it is created.
    pub cluster_name: Option<String>,
    /// The cluster that its commands create, if joinder watches one.
    pub watch: Option<WatchRecord>,
    /// Of the watched clusters.
    pub health: HealthLog,
    /// Total time of each kind of operation on the whole cluster.
    pub operation_durations: BTreeMap<Operation, Duration>,
    /// Verdicts on its invariants so far.
    pub invariants: Vec<ExplainedVerdict>,
    /// The kubeadm commands that have exited with an error, also as expected.
    pub kubeadm_failures: Vec<KubeadmFailure>,
    pub installer_mistakes: Vec<RecordedMistake>,
    pub unavailable_at_failure: Vec<UnavailableComponent>,
    /// What the nodes knew while those components were down.
    pub facts_at_failure: Option<Box<FailureFacts>>,
    /// `None` if none were saved, and in records up to joinder 0.6.0.
    pub saved_logs: Option<SavedLogs>,
    /// When these three were collected. Without `failFast`, that can be long after a violation.
    pub inspection_time: Option<Stamp>,
    /// What offline nodes were refused until the first failure.
    pub refused_traffic: Vec<RefusedTraffic>,
    /// How many other clusters have run next to its own; `None` if that is not known.
    pub neighbours: Option<usize>,
    pub starvation: Starvation,
    /// Empty until it has ended.
    pub figures: RoundFigures,
    /// Resources that could not be removed.
    pub leftovers: Vec<String>,
    /// What was wrong with the record that it was read from. Such a case does not pass.
    pub record_damage: Option<String>,
    /// `None` until it has ended.
    pub duration: Option<Duration>,
    /// `None` until its end is published.
    recorded_end: Option<RecordedEnd>,
    first_failure: Option<String>,
    /// Whether it was recorded by a version that does not distinguish missing evidence from evidence that is not collected.
    is_old_record: bool,
    pub(super) evidence: EvidenceLog,
}

/// The part of [`Event::CaseFinished`] that does not follow from the tasks.
#[derive(Clone, Copy, Debug, Default)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "any combination can be recorded"
)]
struct RecordedEnd {
    /// Whether a signal stopped it before anything had failed.
    stopped: bool,
    failed: bool,
    inconclusive: bool,
    has_leftovers: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CaseStatus {
    /// A task or an expectation failed.
    Failed,
    /// It was stopped before anything failed.
    Stopped,
    /// Something could not be observed, or not well enough.
    Inconclusive,
    /// It passed, but something could not be removed.
    PassedWithLeftovers,
    Passed,
}

#[derive(Clone, Debug)]
pub struct RecordedMistake {
    pub time: Stamp,
    pub node: String,
    pub mistake: InstallerMistake,
}

impl Case {
    /// Builds the state of a case by copying what the event that starts it says; `None` if `entry` is not [`Event::CaseStarted`].
    pub(super) fn from_start_event(entry: &EventRecord, time_origin: Stamp) -> Option<Self> {
        let Event::CaseStarted {
            index,
            case_count,
            case: name,
            language,
            matrix_values,
            repeat_command,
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

        let customizations = plan.customizations();
        // only records from old versions of joinder lack `requires_evidence`
        let is_old_record = !plan.requires_evidence;

        Some(Self {
            index,
            case_count,
            name,
            repeat_command,
            folder,
            file,
            summary,
            language,
            matrix_values,
            round,
            rounds,
            seed,
            image,
            kubernetes,
            etcd,
            recorded_plan: Some(plan.clone()),
            node_image: plan.node_image.map(|image| *image),
            upgrade_image: plan.upgrade_image.map(|image| *image),
            customizations,
            inputs_id: plan.inputs_id,
            is_fast: plan.is_fast,
            has_fast_upgrades: plan.has_fast_upgrades,
            invariants_off: plan.invariants_off,
            watch: plan.watch.map(WatchRecord::new),
            vars,
            is_old_record,
            began: entry.time,
            time_origin,
            tasks: tasks
                .into_iter()
                .map(|task| TaskRecord::new(task, 1))
                .collect(),
            ..Self::default()
        })
    }

    /// The result of the case so far. It is also available while the case runs, and if its record breaks off.
    pub fn status(&self) -> CaseStatus {
        let recorded_end = self.recorded_end.unwrap_or_else(|| RecordedEnd {
            // The judge has not decided the case yet.
            failed: self.tasks.iter().any(TaskRecord::failed),
            inconclusive: self.count_verdicts(Verdict::Inconclusive) > 0,
            ..RecordedEnd::default()
        });
        let has_unfinished_task = self.tasks.iter().any(TaskRecord::is_unfinished);
        let has_leftovers = recorded_end.has_leftovers || !self.leftovers.is_empty();

        if recorded_end.stopped {
            CaseStatus::Stopped
        } else if self.has_timed_out_by_starvation() {
            CaseStatus::Inconclusive
        } else if recorded_end.failed {
            CaseStatus::Failed
        } else if has_unfinished_task {
            // the case still runs, or its record breaks off; there is no separate status for that
            CaseStatus::Stopped
        } else if recorded_end.inconclusive || self.record_damage.is_some() {
            CaseStatus::Inconclusive
        } else if has_leftovers {
            CaseStatus::PassedWithLeftovers
        } else {
            CaseStatus::Passed
        }
    }

    /// Whether a signal has stopped it before anything had failed.
    pub fn was_stopped_by_signal(&self) -> bool {
        self.recorded_end.is_some_and(|end| end.stopped)
    }

    /// Whether its failures do not count, because they are only timeouts on an overloaded machine.
    pub fn has_timed_out_by_starvation(&self) -> bool {
        self.invariants_with(Verdict::Inconclusive)
            .any(|check| check.judgement.name.is_invariant(STARVATION_CHECK))
    }

    /// Whether its figures are shown next to those of other rounds or cases.
    pub fn is_compared(&self) -> bool {
        self.rounds > 1 || !self.matrix_values.is_empty()
    }

    /// Whether its times are longer than usual.
    pub fn was_overloaded(&self) -> bool {
        self.has_timed_out_by_starvation() || self.starvation.duration() >= MIN_REPORTED_STARVATION
    }

    /// The task or invariant for which it has failed, once it has ended.
    pub fn first_failure(&self) -> Option<&str> {
        self.first_failure.as_deref()
    }

    pub fn name_without_round(&self) -> &str {
        if self.rounds <= 1 {
            return &self.name;
        }

        let suffix = format!(" round {}", self.round);
        self.name.strip_suffix(&suffix).unwrap_or(&self.name)
    }

    /// A node's name without the cluster's name before it: `control-plane-2` for `joinder-control-plane-2`. Other names stay as they are.
    pub fn short_node_name<'a>(&self, name: &'a str) -> &'a str {
        if let Some(cluster) = &self.cluster_name
            && let Some(rest) = name.strip_prefix(cluster)
            && let Some(short_name) = rest.strip_prefix('-')
            && !short_name.is_empty()
        {
            short_name
        } else {
            name
        }
    }

    /// `text` without the cluster's name in the names of its nodes, because it can differ between runs.
    pub fn strip_cluster_name(&self, text: &str) -> String {
        match &self.cluster_name {
            Some(cluster) => node_names::strip_cluster_name(text, cluster),
            None => text.to_owned(),
        }
    }

    /// The command that runs it again, if it was made from a user's file.
    pub fn repeat_command(&self) -> Option<&str> {
        if self.repeat_command.is_empty() {
            None
        } else {
            Some(&self.repeat_command)
        }
    }

    pub fn invariants_with(&self, verdict: Verdict) -> impl Iterator<Item = &ExplainedVerdict> {
        self.invariants
            .iter()
            .filter(move |invariant| invariant.judgement.verdict == verdict)
    }

    /// The invariants of a cluster that is only watched, if they would have this verdict.
    pub fn unenforced_invariants_with(
        &self,
        verdict: Verdict,
    ) -> impl Iterator<Item = &ExplainedVerdict> {
        self.invariants
            .iter()
            .filter(move |invariant| invariant.judgement.unenforced == Some(verdict))
    }

    /// Number of expectations with this verdict.
    pub fn count_verdicts(&self, verdict: Verdict) -> usize {
        self.tasks
            .iter()
            .flat_map(|task| &task.verdicts)
            .filter(|expectation| expectation.judgement.verdict == verdict)
            .count()
    }

    pub(super) fn apply(&mut self, entry: &EventRecord) {
        match &entry.event {
            Event::TaskStarted { index, name } => {
                self.get_or_insert_task(*index, name).start(entry.time);
            }
            Event::TaskFinished {
                index,
                name,
                outcome,
                counts_as_failure,
                duration,
            } => {
                let task = self.get_or_insert_task(*index, name);
                task.finish(entry.time, outcome.clone(), *counts_as_failure, *duration);
            }
            Event::Output {
                task_index,
                node,
                line,
                ..
            } => {
                let unknown_name = "";
                let task = self.get_or_insert_task(*task_index, unknown_name);
                task.record_output(node, line);
            }
            Event::Judged {
                task_index,
                task_name,
                judgement,
            } => self.record_judgement(*task_index, task_name, judgement, entry.time),
            Event::CaseFinished {
                failed_task,
                inconclusive,
                has_leftovers,
                stopped,
                duration,
                ..
            } => {
                self.recorded_end = Some(RecordedEnd {
                    stopped: *stopped,
                    failed: failed_task.is_some(),
                    inconclusive: *inconclusive,
                    has_leftovers: *has_leftovers,
                });
                self.first_failure.clone_from(failed_task);
                self.duration = Some(*duration);
            }
            Event::Paused { .. } | Event::Resumed { .. } => self.record_pause(entry),
            Event::InstallerErred { node, mistake } => {
                self.installer_mistakes.push(RecordedMistake {
                    time: entry.time,
                    node: node.clone(),
                    mistake: *mistake,
                });
            }
            Event::ComponentsUnavailable { components, facts } => {
                self.unavailable_at_failure.clone_from(components);
                self.facts_at_failure.clone_from(facts);
                self.inspection_time = Some(entry.time);
            }
            Event::FailureInspected { node, facts } => {
                self.kubeadm_failures.push(KubeadmFailure {
                    time: entry.time,
                    node: node.clone(),
                    facts: facts.clone(),
                });
            }
            Event::Drilled { report } => self.drills.push(report.clone()),
            Event::TrafficRefused { refused } => self.refused_traffic.clone_from(refused),
            Event::ConfigAdapted { adaptation } => self.config = Some(adaptation.clone()),
            Event::LogsSaved { logs } => {
                self.saved_logs = Some(logs.clone());
                self.inspection_time.get_or_insert(entry.time);
            }
            Event::Evidence {
                task_index,
                evidence: Evidence::StepEnded { failures, .. },
            } => {
                let unknown_name = "";
                let task = self.get_or_insert_task(*task_index, unknown_name);
                task.record_step_failures(failures);
            }
            Event::Watched { notice } => self.record_watch_notice(notice, entry.time),
            Event::MachineStarved { .. } => self.starvation.apply(entry),
            Event::NeighboursCounted { clusters } => self.neighbours = Some(*clusters),
            Event::Cleaned { leftovers, .. } => self.leftovers.clone_from(leftovers),
            Event::OperationFinished {
                operation,
                target,
                duration,
                ..
            } => self.record_operation(*operation, target, *duration),
            _ => {}
        }
    }

    /// Ends the case, even if its end was not published.
    pub(super) fn close(&mut self, time: Stamp) {
        self.duration.get_or_insert(time.since(self.began));
        if self.status() != CaseStatus::Failed {
            self.recorded_plan = None;
        }
        self.evidence = EvidenceLog::default();
    }

    pub fn wraps_command(&self) -> bool {
        self.watch.iter().any(|watch| watch.plan.wraps_command())
    }

    pub fn has_wrapped_command_failed(&self) -> bool {
        self.watch.iter().any(WatchRecord::has_command_failed)
    }

    fn record_watch_notice(&mut self, notice: &WatchNotice, time: Stamp) {
        let Some(watch) = &mut self.watch else {
            return;
        };
        watch.apply(notice, time);

        if let WatchNotice::Attached {
            image, kubernetes, ..
        } = notice
        {
            self.cluster_name = watch.clusters.last().map(|last| last.cluster.clone());
            self.image.clone_from(image);
            self.kubernetes.clone_from(kubernetes);
        }
    }

    /// Turns a judgement into a verdict that describes the events it cites, and adds that to its task or to the
    /// invariants of the case.
    fn record_judgement(
        &mut self,
        task_index: usize,
        task_name: &str,
        judgement: &Judgement,
        time: Stamp,
    ) {
        let verdict = self.evidence.explain(judgement, time, self.time_origin);

        // the invariants belong to no task of the workflow, so their events carry a placeholder index and name
        let is_about_invariant =
            task_index == INVARIANTS_TASK_INDEX && task_name == INVARIANTS_TASK;
        if is_about_invariant {
            self.record_invariant_verdict(verdict);
        } else {
            self.get_or_insert_task(task_index, task_name)
                .record_verdict(verdict);
        }
    }

    fn record_invariant_verdict(&mut self, mut verdict: ExplainedVerdict) {
        // old records say "inconclusive" where "not applicable" is meant
        if self.is_old_record {
            verdict.judgement = verdict.judgement.adjust_for_old_record();
        }
        self.invariants.push(verdict);
    }

    /// Records a finished operation on `target`, which is the name of the cluster or of a node. The durations of
    /// operations on the whole cluster are added up by kind, and the cluster's name is remembered.
    fn record_operation(&mut self, operation: Operation, target: &str, duration: Duration) {
        // this operation is on the whole cluster, so its target is the cluster's name
        if operation == Operation::CreateNodes {
            self.cluster_name = Some(target.to_owned());
        }

        // the target of `Init` is usually one node, but is the cluster if that is an etcd without Kubernetes
        let is_init_of_cluster =
            operation == Operation::Init && self.cluster_name.as_deref() == Some(target);
        if operation.is_cluster_wide() || is_init_of_cluster {
            *self.operation_durations.entry(operation).or_default() += duration;
        }
    }

    /// The last attempt of the task with that index. If the plan of the case has none, a task with this name and without a time limit is added.
    fn get_or_insert_task(&mut self, index: usize, name: &str) -> &mut TaskRecord {
        if let Some(position) = self.tasks.iter().rposition(|task| task.plan.index == index) {
            return &mut self.tasks[position];
        }

        let plan = TaskPlan {
            index,
            name: name.to_owned(),
            timeout: Duration::MAX,
            ..TaskPlan::default()
        };
        let position = self.tasks.len();
        self.tasks.push(TaskRecord::new(plan, 1));
        &mut self.tasks[position]
    }
}
