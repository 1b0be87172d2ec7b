//! The state of a run: its cases, and the current cluster.

use std::time::Duration;

use super::{Case, ClusterState, RoundFigures, WatchedClusterState};
use crate::event::{Event, EventRecord, WatchNotice};
use joinder_system::clock::Stamp;

/// Maximum number of notes and warnings that are kept.
const MAX_NOTES: usize = 200;

/// What the first event says about a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RunInfo {
    pub id: String,
    pub joinder_version: String,
    pub commit: Option<String>,
    /// The container engine.
    pub engine: String,
}

/// What the last event says about a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunEnd {
    pub exit_code: u8,
    pub duration: Duration,
}

/// A note or a warning for the user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    pub time: Stamp,
    pub is_warning: bool,
    pub text: String,
}

/// Judging and reporting each need a large history that the other does not.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Purpose {
    #[default]
    Any,
    /// The events that verdicts cite have no descriptions.
    Judging,
    /// Of the clients' calls, only what has gone wrong is kept.
    Reporting,
}

/// The state of a run after the events so far.
#[derive(Clone, Debug, Default)]
pub struct RunState {
    purpose: Purpose,
    pub began: Option<Stamp>,
    pub info: Option<RunInfo>,
    pub finished_cases: Vec<Case>,
    pub current_case: Option<Case>,
    /// The index among the finished cases of the one that the last event ended.
    just_ended_case_index: Option<usize>,
    pub finished: Option<RunEnd>,
    /// Whether its cases have run apart, so that their times cannot be compared with the run's.
    pub is_merged: bool,
    /// The time that displayed times are relative to: the start of the run or, with several cases, of the current case.
    pub time_origin: Option<Stamp>,
    /// The current cluster, or the last one.
    pub cluster: ClusterState,
    /// The earlier clusters of the case.
    pub earlier_clusters: Vec<ClusterState>,
    /// Notes and warnings of the case.
    pub notes: Vec<Note>,
    pub dropped_notes: usize,
    is_cluster_removed: bool,
}

impl RunState {
    pub fn only_for(purpose: Purpose) -> Self {
        Self {
            purpose,
            ..Self::default()
        }
    }

    /// Updates the run, its current case and its cluster with the next event.
    ///
    /// Returns the events that can be derived from it, such as a member's promotion from a sample. A live run publishes them; a replay
    /// ignores them, because the record already contains them.
    pub fn apply(&mut self, entry: &EventRecord) -> Vec<Event> {
        let run_began = *self.began.get_or_insert(entry.time);
        // Times are displayed from this moment on. If there are several cases, `apply_run_event` moves it to each start.
        self.time_origin.get_or_insert(run_began);
        // a case only counts as just ended until the next event
        self.just_ended_case_index = None;

        if let Some(case) = &mut self.current_case {
            if self.purpose != Purpose::Judging {
                case.evidence.record(entry);
            }
            case.apply(entry);
        }
        self.apply_run_event(entry, run_began);
        let derived_events = self.cluster.apply(entry);
        if let Some(case) = &mut self.current_case {
            case.history.record(entry, &self.cluster);
            if case.watch.is_some() {
                case.health.record(&entry.event, &self.cluster);
            }
        }
        derived_events
    }

    /// Applies an event that begins or ends the run, a case or a cluster, and keeps notes; other events are ignored.
    fn apply_run_event(&mut self, entry: &EventRecord, run_began: Stamp) {
        match &entry.event {
            Event::RunStarted {
                run_id,
                joinder_version,
                commit,
                engine,
                ..
            } => {
                self.info = Some(RunInfo {
                    id: run_id.clone(),
                    joinder_version: joinder_version.clone(),
                    commit: commit.clone(),
                    engine: engine.clone(),
                });
            }
            // the following cases were recorded separately, and are being merged into one run
            Event::MergingStarted => self.is_merged = true,
            Event::CaseStarted { case_count, .. } => {
                // in a run with several cases or merged ones, the displayed times start from zero in each case
                let new_time_origin = if *case_count > 1 || self.is_merged {
                    entry.time
                } else {
                    run_began
                };
                self.begin_case(entry, new_time_origin);
            }
            // a workflow can create another cluster after it has deleted one
            Event::NodeUp { .. } if self.is_cluster_removed => self.begin_another_cluster(),
            Event::Watched {
                notice: WatchNotice::Attached { .. },
            } if !self.cluster.nodes.is_empty() => self.begin_another_watched_cluster(),
            Event::Cleaned { .. } => self.is_cluster_removed = true,
            Event::CaseFinished { .. } => self.close_case(entry.time),
            Event::RunFinished {
                exit_code,
                duration,
            } => {
                self.finished = Some(RunEnd {
                    exit_code: *exit_code,
                    duration: *duration,
                });
                self.close_case(entry.time);
            }
            Event::Paused { reason, .. } => {
                self.record_note(
                    entry,
                    &format!("paused for a repair by hand, because {reason}"),
                );
            }
            Event::Resumed { choice } => {
                self.record_note(
                    entry,
                    &format!("end of the pause: {}", choice.description()),
                );
            }
            Event::Note { text } | Event::Warning { text } => self.record_note(entry, text),
            _ => {}
        }
    }

    /// The case that the last event ended.
    pub fn just_ended(&self) -> Option<&Case> {
        self.finished_cases.get(self.just_ended_case_index?)
    }

    /// All cases, the current one last.
    pub fn cases(&self) -> impl Iterator<Item = &Case> {
        self.finished_cases.iter().chain(&self.current_case)
    }

    pub fn last_case_mut(&mut self) -> Option<&mut Case> {
        self.current_case
            .as_mut()
            .or(self.finished_cases.last_mut())
    }

    /// The clusters of the case, in order.
    pub fn clusters(&self) -> impl Iterator<Item = &ClusterState> {
        self.earlier_clusters.iter().chain([&self.cluster])
    }

    /// Ends the previous case, and starts the one that `entry` announces, with an empty cluster. `time_origin` is the
    /// moment that is displayed as `0.0s` from now on.
    fn begin_case(&mut self, entry: &EventRecord, time_origin: Stamp) {
        self.close_case(entry.time);

        self.time_origin = Some(time_origin);
        self.current_case = Case::from_start_event(entry, time_origin);
        self.cluster = self.empty_cluster();
        self.earlier_clusters.clear();
        self.is_cluster_removed = false;

        // the first case keeps the notes from the start of the run
        let is_first_case = self.finished_cases.is_empty();
        if !is_first_case {
            self.notes.clear();
        }
    }

    fn empty_cluster(&self) -> ClusterState {
        let mut cluster = ClusterState {
            time_origin: self.time_origin,
            ..ClusterState::default()
        };
        cluster.client_history.keeps_only_problems = self.purpose == Purpose::Reporting;
        cluster
    }

    /// Moves the current case, if there is one, to the finished cases.
    fn close_case(&mut self, time: Stamp) {
        let Some(mut case) = self.current_case.take() else {
            return;
        };
        case.close(time);
        case.figures = RoundFigures {
            new_members: self
                .clusters()
                .flat_map(ClusterState::measure_new_members)
                .collect(),
            write_gap_ms: self.cluster.longest_write_gap_ms(),
            is_overloaded: case.was_overloaded(),
        };
        self.just_ended_case_index = Some(self.finished_cases.len());
        self.finished_cases.push(case);
    }

    /// Keeps the `text` of a note or warning event. Beyond [`MAX_NOTES`], they are only counted.
    fn record_note(&mut self, entry: &EventRecord, text: &str) {
        if self.notes.len() >= MAX_NOTES {
            self.dropped_notes += 1;
            return;
        }

        let is_warning = matches!(entry.event, Event::Warning { .. });
        self.notes.push(Note {
            time: entry.time,
            is_warning,
            text: text.to_owned(),
        });
    }

    /// Starts an empty state for a cluster that the case creates after deleting one. Settings and totals of the case carry over. The
    /// old state is kept, since invariants are judged over all clusters of a case.
    fn begin_another_cluster(&mut self) {
        let next = ClusterState {
            timeout_factor: self.cluster.timeout_factor,
            join_count: self.cluster.join_count,
            has_kubeadm: self.cluster.has_kubeadm,
            max_voters: self.cluster.max_voters,
            ..self.empty_cluster()
        };

        let previous = std::mem::replace(&mut self.cluster, next);
        self.earlier_clusters.push(previous);
        self.is_cluster_removed = false;
    }

    /// Each cluster of a job is judged by itself, so no total carries over.
    fn begin_another_watched_cluster(&mut self) {
        let next = ClusterState {
            timeout_factor: self.cluster.timeout_factor,
            watched: Some(WatchedClusterState::after(&self.cluster)),
            ..self.empty_cluster()
        };
        let previous = std::mem::replace(&mut self.cluster, next);
        if !previous.is_older_than_job() {
            self.earlier_clusters.push(previous);
        }
    }
}
