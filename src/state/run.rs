//! The state of a run: its cases, and the current cluster.

use std::time::Duration;

use super::{Case, CaseStatus, ClusterState};
use crate::event::{Event, EventRecord};
use crate::sys::clock::Stamp;

/// Maximum number of notes and warnings that are kept.
const MAX_NOTES: usize = 200;

/// The state of a run after the events so far.
#[derive(Clone, Debug, Default)]
pub struct RunState {
    pub began: Option<Stamp>,
    /// Its id, joinder's version, the engine.
    pub info: Option<(String, String, String)>,
    pub finished_cases: Vec<Case>,
    pub current_case: Option<Case>,
    /// The index among the finished cases of the one that the last event ended.
    just_ended_index: Option<usize>,
    /// Exit code and duration.
    pub finished: Option<(u8, Duration)>,
    /// The time that displayed times are relative to: the start of the run or, with several cases, of the current case.
    pub time_origin: Option<Stamp>,
    /// The current cluster, or the last one.
    pub cluster: ClusterState,
    /// The earlier clusters of the case.
    pub earlier_clusters: Vec<ClusterState>,
    /// Notes and warnings of the case: time, whether it is a warning, and text.
    pub notes: Vec<(Stamp, bool, String)>,
    pub dropped_notes: usize,
    is_cluster_removed: bool,
}

impl RunState {
    /// Applies an event; returns the events that follow from it. In a recorded run, those are part of the recording.
    pub fn apply(&mut self, entry: &EventRecord) -> Vec<Event> {
        let run_began = *self.began.get_or_insert(entry.time);
        let time_origin = *self.time_origin.get_or_insert(run_began);
        self.just_ended_index = None;

        if let Some(case) = &mut self.current_case {
            case.apply(entry, time_origin);
        }

        match &entry.event {
            Event::RunStarted {
                run_id,
                joinder_version,
                engine,
                ..
            } => self.info = Some((run_id.clone(), joinder_version.clone(), engine.clone())),
            Event::CaseStarted { case_count, .. } => {
                let time_origin = if *case_count > 1 {
                    entry.time
                } else {
                    run_began
                };
                self.begin_case(entry, time_origin);
            }
            // a workflow can create another cluster after it has deleted one
            Event::NodeUp { .. } if self.is_cluster_removed => self.begin_another_cluster(),
            Event::Cleaned { .. } => self.is_cluster_removed = true,
            Event::CaseFinished { .. } => self.close_case(entry.time),
            Event::RunFinished {
                exit_code,
                duration,
            } => {
                self.finished = Some((*exit_code, *duration));
                self.close_case(entry.time);
            }
            Event::Note { text } | Event::Warning { text } => self.record_note(entry, text),
            _ => {}
        }

        self.cluster.apply(entry)
    }

    /// The case that the last event ended.
    pub fn just_ended(&self) -> Option<&Case> {
        self.finished_cases.get(self.just_ended_index?)
    }

    /// All cases, the current one last.
    pub fn cases(&self) -> impl Iterator<Item = &Case> {
        self.finished_cases.iter().chain(&self.current_case)
    }

    /// How many cases ended with this result.
    pub fn count_cases(&self, result: CaseStatus) -> usize {
        self.finished_cases
            .iter()
            .filter(|case| case.status() == result)
            .count()
    }

    /// The clusters of the case, in order.
    pub fn clusters(&self) -> impl Iterator<Item = &ClusterState> {
        self.earlier_clusters.iter().chain([&self.cluster])
    }

    fn begin_case(&mut self, entry: &EventRecord, time_origin: Stamp) {
        self.close_case(entry.time);

        self.time_origin = Some(time_origin);
        self.current_case = Case::from_start_event(entry);
        self.cluster = ClusterState {
            time_origin: self.time_origin,
            ..ClusterState::default()
        };
        self.earlier_clusters.clear();

        // notes from before the first case belong to it
        if !self.finished_cases.is_empty() {
            self.notes.clear();
        }
    }

    fn close_case(&mut self, time: Stamp) {
        let Some(mut case) = self.current_case.take() else {
            return;
        };
        case.close(time);
        self.just_ended_index = Some(self.finished_cases.len());
        self.finished_cases.push(case);
    }

    fn record_note(&mut self, entry: &EventRecord, text: &str) {
        if self.notes.len() >= MAX_NOTES {
            self.dropped_notes += 1;
            return;
        }

        let is_warning = matches!(entry.event, Event::Warning { .. });
        self.notes.push((entry.time, is_warning, text.to_owned()));
    }

    /// Replaces the cluster's state. The old one is kept, since invariants are judged over all clusters of a case.
    fn begin_another_cluster(&mut self) {
        let next = ClusterState {
            time_origin: self.time_origin,
            patience: self.cluster.patience,
            join_count: self.cluster.join_count,
            has_kubeadm: self.cluster.has_kubeadm,
            max_voters: self.cluster.max_voters,
            ..ClusterState::default()
        };

        let previous = std::mem::replace(&mut self.cluster, next);
        self.earlier_clusters.push(previous);
        self.is_cluster_removed = false;
    }
}
