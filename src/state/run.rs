//! The state of a run: its cases with their tasks and verdicts, and the current cluster.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use super::{ClusterState, describe_event};
use crate::event::{
    Entry, Event, INVARIANTS, Judgement, Outcome, TaskPlan, UsedImage, Verdict, Work,
};
use crate::sys::clock::Stamp;

/// Last lines of output that are kept of each task.
const TAIL: usize = 20;

/// Maximum number of notes and warnings that are kept.
const MOST_NOTES: usize = 200;

/// The state of a run after the events so far.
#[derive(Clone, Debug, Default)]
pub struct State {
    /// When it began.
    pub began: Option<Stamp>,
    /// Its id, joinder's version, the engine.
    pub about: Option<(String, String, String)>,
    /// The cases that ended.
    pub done: Vec<Case>,
    /// The current case.
    pub case: Option<Case>,
    /// The index in `done` of the case that the last event ended.
    ended: Option<usize>,
    /// Exit code and duration.
    pub finished: Option<(u8, Duration)>,
    /// The time that displayed times are relative to: the begin of the run or, with several cases, of the current case.
    pub zero: Option<Stamp>,
    /// The current cluster, or the last one.
    pub cluster: ClusterState,
    /// The earlier clusters of the case.
    pub earlier: Vec<ClusterState>,
    /// Notes and warnings of the case: time, whether it is a warning, and text.
    pub notes: Vec<(Stamp, bool, String)>,
    /// Number of notes that were dropped.
    pub more_notes: usize,
    /// Whether the cluster was removed.
    removed: bool,
}

impl State {
    /// Applies an event; returns the events that follow from it. In a recorded run, those are part of the recording.
    pub fn apply(&mut self, entry: &Entry) -> Vec<Event> {
        let began = *self.began.get_or_insert(entry.at);
        let zero = *self.zero.get_or_insert(began);
        self.ended = None;
        if let Some(case) = &mut self.case {
            case.apply(entry, zero);
        }
        match &entry.event {
            Event::RunStarted {
                run,
                joinder,
                engine,
                ..
            } => self.about = Some((run.clone(), joinder.clone(), engine.clone())),
            Event::CaseStarted { of, .. } => {
                self.close(entry.at);
                self.zero = Some(if *of > 1 { entry.at } else { began });
                self.case = Case::begin(entry);
                self.cluster = ClusterState {
                    zero: self.zero,
                    ..ClusterState::default()
                };
                self.earlier.clear();
                // notes from before the first case belong to it
                if self.done.is_empty() {
                    self.notes.truncate(MOST_NOTES)
                } else {
                    self.notes.clear()
                }
            }
            // a workflow can create another cluster after it has deleted one
            Event::NodeUp { .. } if self.removed => self.begin_another_cluster(),
            Event::Cleaned { .. } => self.removed = true,
            Event::CaseFinished { .. } => self.close(entry.at),
            Event::RunFinished { exit, took } => {
                self.finished = Some((*exit, *took));
                self.close(entry.at);
            }
            Event::Warning { text } => self.note(entry.at, true, text),
            Event::Note { text } => self.note(entry.at, false, text),
            _ => {}
        }
        self.cluster.apply(entry)
    }

    /// The case that the last event ended.
    pub fn just_ended(&self) -> Option<&Case> {
        self.done.get(self.ended?)
    }

    /// All cases, the current one last.
    pub fn cases(&self) -> impl Iterator<Item = &Case> {
        self.done.iter().chain(&self.case)
    }

    /// How many cases ended with this result.
    pub fn count(&self, end: CaseEnd) -> usize {
        self.done.iter().filter(|case| case.end() == end).count()
    }

    /// The clusters of the case, in order.
    pub fn clusters(&self) -> impl Iterator<Item = &ClusterState> {
        self.earlier.iter().chain([&self.cluster])
    }

    fn close(&mut self, at: Stamp) {
        let Some(mut case) = self.case.take() else {
            return;
        };
        case.close(at);
        self.ended = Some(self.done.len());
        self.done.push(case);
    }

    fn note(&mut self, at: Stamp, is_warning: bool, text: &str) {
        if self.notes.len() < MOST_NOTES {
            self.notes.push((at, is_warning, text.to_owned()));
        } else {
            self.more_notes += 1;
        }
    }

    /// Replaces the cluster's state. The old one is kept, since invariants are judged over all clusters of a case.
    fn begin_another_cluster(&mut self) {
        let ClusterState {
            patience,
            joins,
            has_kubeadm,
            most_voters,
            ..
        } = self.cluster;
        let next = ClusterState {
            zero: self.zero,
            patience,
            joins,
            has_kubeadm,
            most_voters,
            ..ClusterState::default()
        };
        self.earlier
            .push(std::mem::replace(&mut self.cluster, next));
        self.removed = false;
    }
}

/// One case.
#[derive(Clone, Debug, Default)]
pub struct Case {
    /// Counts from 1.
    pub index: usize,
    /// How many cases the run has.
    pub of: usize,
    /// Unique in the run.
    pub name: String,
    /// The command that runs it again; may be empty.
    repeat: String,
    /// The folder of its artifacts below the run's folder; empty for the run's folder itself.
    pub folder: String,
    /// Its file, as the user named it.
    pub file: String,
    /// Its summary.
    pub summary: String,
    /// The language version of its file: 1 is kinder's.
    pub language: u32,
    /// Its matrix values.
    pub choice: Vec<(String, String)>,
    /// The round of the case, from 1.
    pub round: u32,
    /// The maximum number of rounds.
    pub rounds: u32,
    /// The seed for everything random in it.
    pub seed: u64,
    /// The node image.
    pub image: String,
    /// Version of Kubernetes in the image.
    pub kubernetes: String,
    /// Version of etcd in the image.
    pub etcd: String,
    /// What tells the node image from others; `None` in old records.
    pub node_image: Option<UsedImage>,
    /// The image that the last step `upgrade` goes to.
    pub upgrade_image: Option<UsedImage>,
    /// Programs that the user provided instead of the image's, and the time limits if `--patience` extended them.
    pub custom: Vec<String>,
    /// Variables set on the command line.
    pub vars: Vec<(String, String)>,
    /// When it began.
    pub began: Stamp,
    /// Its tasks in order.
    pub tasks: Vec<Task>,
    /// The cluster's name, with which its nodes' names begin, once it is created.
    pub cluster: Option<String>,
    /// Total time of each kind of work on the whole cluster.
    pub works: BTreeMap<Work, Duration>,
    /// Verdicts on its invariants so far.
    pub invariants: Vec<Seen>,
    /// Resources that could not be removed.
    pub left: Vec<String>,
    /// How long it took, once it has ended.
    pub took: Option<Duration>,
    flags: Flags,
    /// Whether a signal stopped it before anything had failed.
    stopped: bool,
    /// Whether it was recorded by a version that did not tell missing evidence from evidence that is not collected.
    is_old_record: bool,
    samples: Samples,
}

/// The part of [`Event::CaseFinished`] that does not follow from the tasks.
#[derive(Clone, Copy, Debug, Default)]
struct Flags {
    failed: bool,
    /// `None` until the case has been decided.
    inconclusive: Option<bool>,
    left: bool,
}

/// Samples that verdicts may refer to. Member lists repeat, so each is stored once.
#[derive(Clone, Debug, Default)]
struct Samples {
    by_number: BTreeMap<u64, (Stamp, Arc<str>)>,
    texts: BTreeSet<Arc<str>>,
    last_list: Option<u64>,
}

/// One task.
#[derive(Clone, Debug)]
pub struct Task {
    /// The plan.
    pub plan: TaskPlan,
    /// Its progress.
    pub state: TaskState,
    /// The verdicts on its expectations.
    pub verdicts: Vec<Seen>,
    /// Its last lines of output.
    pub tail: VecDeque<String>,
    /// When it began and ended, if known.
    pub ran: Option<(Stamp, Option<Stamp>)>,
}

/// The progress of a task.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TaskState {
    /// It has not started.
    Waiting,
    /// It is running.
    Running {
        /// Since when.
        began: Stamp,
    },
    /// It has ended.
    Ended {
        /// The result.
        outcome: Outcome,
        /// Whether this makes the case fail.
        counts: bool,
        /// How long it took.
        took: Duration,
    },
}

/// A verdict and the samples that show it, in words.
#[derive(Clone, Debug)]
pub struct Seen {
    /// The verdict.
    pub judgement: Judgement,
    /// The samples.
    pub shown: Vec<Shown>,
    /// The time that the times of its samples are relative to.
    zero: Stamp,
}

impl Seen {
    /// The samples in words, one per line.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        self.shown.iter().map(|Shown { seq, sample, last }| {
            let last = if *last { "last seen: " } else { "" };
            match sample {
                Some((at, text)) => format!(
                    "{last}event {seq} at {:.1}s: {text}",
                    at.since(self.zero).as_secs_f64()
                ),
                None => format!("event {seq}"),
            }
        })
    }
}

/// A sample that shows a verdict.
#[derive(Clone, Debug)]
pub struct Shown {
    /// The number of its event.
    pub seq: u64,
    /// When it was taken and what it shows; `None` for an event that cannot be put into words.
    pub sample: Option<(Stamp, Arc<str>)>,
    /// Whether it is only the last sample before the verdict, which the verdict does not refer to.
    pub last: bool,
}

/// The result of a case.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CaseEnd {
    /// A task or an expectation failed.
    Failed,
    /// It was stopped before anything failed.
    Stopped,
    /// Something could not be observed, or not well enough.
    Inconclusive,
    /// It passed, but something could not be removed.
    Left,
    /// It passed.
    Passed,
}

impl Case {
    /// Ends the case, even if its end was not published.
    pub(super) fn close(&mut self, at: Stamp) {
        self.took.get_or_insert(at.since(self.began));
        self.samples = Samples::default();
    }

    pub(super) fn begin(entry: &Entry) -> Option<Self> {
        let Event::CaseStarted {
            index,
            of,
            case: name,
            language,
            choice,
            repeat,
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
        Some(Self {
            index,
            of,
            name,
            repeat,
            folder,
            file,
            summary,
            language,
            choice,
            round,
            rounds,
            seed,
            image,
            kubernetes,
            etcd,
            node_image: plan.node_image.map(|image| *image),
            upgrade_image: plan.upgrade_image.map(|image| *image),
            custom: plan
                .replaced
                .into_iter()
                .chain((plan.patience > 1).then(|| format!("limits × {}", plan.patience)))
                .collect(),
            vars,
            is_old_record: !plan.requires_evidence,
            began: entry.at,
            tasks: tasks.into_iter().map(Task::planned).collect(),
            ..Self::default()
        })
    }

    /// Its name without the round.
    pub fn base(&self) -> &str {
        let round = format!(" round {}", self.round);
        self.name
            .strip_suffix(&round)
            .filter(|_| self.rounds > 1)
            .unwrap_or(&self.name)
    }

    /// Applies an event; displayed times are relative to `zero`.
    pub(super) fn apply(&mut self, entry: &Entry, zero: Stamp) {
        if let Some(text) = describe_event::words(&entry.event) {
            self.samples.keep(entry, &text);
        }
        match &entry.event {
            Event::TaskStarted { index, name } => {
                let task = self.task(*index, name);
                task.state = TaskState::Running { began: entry.at };
                task.ran = Some((entry.at, None));
            }
            Event::TaskFinished {
                index,
                name,
                outcome,
                counts,
                took,
            } => {
                let task = self.task(*index, name);
                task.state = TaskState::Ended {
                    outcome: outcome.clone(),
                    counts: *counts,
                    took: *took,
                };
                task.ran = task.ran.map(|(began, _)| (began, Some(entry.at)));
            }
            Event::Output {
                index, node, line, ..
            } => {
                let task = self.task(*index, "");
                if task.tail.len() == TAIL {
                    task.tail.pop_front();
                }
                task.tail.push_back(if node.is_empty() {
                    line.clone()
                } else {
                    format!("{node}: {line}")
                });
            }
            Event::Judged {
                index,
                task,
                judgement,
            } => {
                let seen = Seen {
                    judgement: judgement.clone(),
                    shown: self.samples.shown(judgement),
                    zero,
                };
                match (index, task.as_str()) {
                    (0, INVARIANTS) if self.is_old_record => {
                        self.invariants.push(Seen {
                            judgement: seen.judgement.of_old_record(),
                            ..seen
                        });
                    }
                    (0, INVARIANTS) => self.invariants.push(seen),
                    _ => self.task(*index, task).judged(seen),
                }
            }
            Event::CaseFinished {
                failed,
                inconclusive,
                left,
                stopped,
                took,
                ..
            } => {
                self.flags = Flags {
                    failed: failed.is_some(),
                    inconclusive: Some(*inconclusive),
                    left: *left,
                };
                self.stopped = *stopped;
                self.took = Some(*took);
            }
            Event::Cleaned { left, .. } => self.left.clone_from(left),
            Event::Worked { work, on, took, .. } => {
                if *work == Work::CreateNodes {
                    self.cluster = Some(on.clone());
                }
                // without Kubernetes, all founding members are created in one step
                if work.is_of_cluster()
                    || (*work == Work::Init && self.cluster.as_ref() == Some(on))
                {
                    *self.works.entry(*work).or_default() += *took;
                }
            }
            _ => {}
        }
    }

    /// The task with that number; one that was not planned is added.
    fn task(&mut self, index: usize, name: &str) -> &mut Task {
        let at = self
            .tasks
            .iter()
            .position(|task| task.plan.index == index)
            .unwrap_or_else(|| {
                let plan = TaskPlan {
                    index,
                    name: name.to_owned(),
                    limit: Duration::MAX,
                    ..TaskPlan::default()
                };
                self.tasks.push(Task::planned(plan));
                self.tasks.len() - 1
            });
        &mut self.tasks[at]
    }

    /// Its result so far.
    pub fn end(&self) -> CaseEnd {
        let any = |wanted: fn(&Task) -> bool| self.tasks.iter().any(wanted);
        if self.stopped {
            CaseEnd::Stopped
        } else if self.flags.failed || any(Task::failed) {
            CaseEnd::Failed
        } else if any(Task::stopped) {
            CaseEnd::Stopped
        } else if self
            .flags
            .inconclusive
            .unwrap_or_else(|| self.verdicts(Verdict::Inconclusive) > 0)
        {
            CaseEnd::Inconclusive
        } else if self.flags.left || !self.left.is_empty() {
            CaseEnd::Left
        } else {
            CaseEnd::Passed
        }
    }

    /// A node's name without the cluster's.
    pub fn short<'a>(&self, name: &'a str) -> &'a str {
        let rest = self
            .cluster
            .as_deref()
            .and_then(|cluster| name.strip_prefix(cluster)?.strip_prefix('-'));
        rest.filter(|rest| !rest.is_empty()).unwrap_or(name)
    }

    /// `text` without the cluster's name, which can differ between runs.
    pub fn without_cluster(&self, text: &str) -> String {
        self.cluster.as_ref().map_or_else(
            || text.to_owned(),
            |cluster| text.replace(&format!("{cluster}-"), ""),
        )
    }

    /// The command that runs it again, if it was made from a user's file.
    pub fn repeat(&self) -> Option<&str> {
        Some(self.repeat.as_str()).filter(|command| !command.is_empty())
    }

    /// Invariants with this verdict.
    pub fn invariants(&self, verdict: Verdict) -> impl Iterator<Item = &Seen> {
        self.invariants
            .iter()
            .filter(move |seen| seen.judgement.verdict == verdict)
    }

    /// Number of expectations with this verdict.
    pub fn verdicts(&self, verdict: Verdict) -> usize {
        self.tasks
            .iter()
            .flat_map(|task| &task.verdicts)
            .filter(|seen| seen.judgement.verdict == verdict)
            .count()
    }
}

impl Task {
    fn planned(plan: TaskPlan) -> Self {
        Self {
            plan,
            state: TaskState::Waiting,
            verdicts: Vec::new(),
            tail: VecDeque::new(),
            ran: None,
        }
    }

    /// Whether it makes the case fail.
    pub fn failed(&self) -> bool {
        matches!(self.state, TaskState::Ended { counts: true, .. })
    }

    /// Whether it was stopped before its end.
    pub fn stopped(&self) -> bool {
        match &self.state {
            TaskState::Waiting | TaskState::Running { .. } => true,
            TaskState::Ended { outcome, .. } => *outcome == Outcome::Stopped,
        }
    }

    /// Why its step failed, if it did.
    pub fn trouble(&self) -> Option<String> {
        let TaskState::Ended { outcome, .. } = &self.state else {
            return None;
        };
        let reason = outcome.reason()?;
        Some(if let Outcome::NotStarted { .. } = outcome {
            format!("it could not be started: {reason}")
        } else {
            reason
        })
    }

    /// Adds a verdict. If it fails after the task's end, as for a fault that lasts until the run's end, the task counts as failed.
    fn judged(&mut self, seen: Seen) {
        if let TaskState::Ended { counts, .. } = &mut self.state {
            *counts |= seen.judgement.verdict == Verdict::Fail;
        }
        self.verdicts.push(seen);
    }

    /// Whether its failed verdicts are ignored.
    pub fn forgiven(&self) -> bool {
        matches!(self.state, TaskState::Ended { counts: false, .. })
    }
}

impl Samples {
    fn keep(&mut self, entry: &Entry, text: &str) {
        let text: Arc<str> = self
            .texts
            .get(text)
            .cloned()
            .unwrap_or_else(|| Arc::from(text));
        self.texts.insert(text.clone());
        if let Event::Etcd { sample, .. } = &entry.event
            && sample.members.is_some()
        {
            self.last_list = Some(entry.seq);
        }
        self.by_number
            .insert(entry.seq, (describe_event::seen(entry), text));
    }

    /// The samples that a verdict refers to. A verdict on the member list without any is shown with the last list seen before it: the list
    /// that it is based on was requested separately and is in no event.
    fn shown(&self, judgement: &Judgement) -> Vec<Shown> {
        let shown = |seq: u64, last| Shown {
            seq,
            sample: self.by_number.get(&seq).cloned(),
            last,
        };
        if judgement.evidence.is_empty()
            && judgement.name == "members"
            && judgement.verdict != Verdict::Pass
        {
            return self
                .last_list
                .map(|seq| shown(seq, true))
                .into_iter()
                .collect();
        }
        judgement
            .evidence
            .iter()
            .map(|seq| shown(*seq, false))
            .collect()
    }
}
