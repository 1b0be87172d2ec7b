//! The state of a run: its cases, and the current cluster.

use std::time::Duration;

use super::{Case, CaseEnd, ClusterState};
use crate::event::{Entry, Event};
use crate::sys::clock::Stamp;

/// Maximum number of notes and warnings that are kept.
const MAX_NOTES: usize = 200;

/// The state of a run after the events so far.
#[derive(Clone, Debug, Default)]
// RENAME: RunState
pub struct State {
    pub began: Option<Stamp>,
    /// Its id, joinder's version, the engine.
    // RENAME: info
    pub about: Option<(String, String, String)>,
    // RENAME: finished_cases
    pub done: Vec<Case>,
    // RENAME: current_case
    pub case: Option<Case>,
    /// The index among the finished cases of the one that the last event ended.
    just_ended_index: Option<usize>,
    /// Exit code and duration.
    pub finished: Option<(u8, Duration)>,
    /// The time that displayed times are relative to: the start of the run or, with several cases, of the current case.
    // RENAME: time_origin
    pub zero: Option<Stamp>,
    /// The current cluster, or the last one.
    pub cluster: ClusterState,
    /// The earlier clusters of the case.
    pub earlier_clusters: Vec<ClusterState>,
    /// Notes and warnings of the case: time, whether it is a warning, and text.
    pub notes: Vec<(Stamp, bool, String)>,
    // RENAME: dropped_notes
    pub more_notes: usize,
    is_cluster_removed: bool,
}

impl State {
    /// Applies an event; returns the events that follow from it. In a recorded run, those are part of the recording.
    pub fn apply(&mut self, entry: &Entry) -> Vec<Event> {
        let run_began = *self.began.get_or_insert(entry.at);
        let time_origin = *self.zero.get_or_insert(run_began);
        self.just_ended_index = None;

        if let Some(case) = &mut self.case {
            case.apply(entry, time_origin);
        }

        match &entry.event {
            Event::RunStarted {
                run: run_id,
                joinder: joinder_version,
                engine,
                ..
            } => self.about = Some((run_id.clone(), joinder_version.clone(), engine.clone())),
            Event::CaseStarted { of: case_count, .. } => {
                let time_origin = if *case_count > 1 { entry.at } else { run_began };
                self.begin_case(entry, time_origin);
            }
            // a workflow can create another cluster after it has deleted one
            Event::NodeUp { .. } if self.is_cluster_removed => self.begin_another_cluster(),
            Event::Cleaned { .. } => self.is_cluster_removed = true,
            Event::CaseFinished { .. } => self.close_case(entry.at),
            Event::RunFinished {
                exit: exit_code,
                took: duration,
            } => {
                self.finished = Some((*exit_code, *duration));
                self.close_case(entry.at);
            }
            Event::Note { text } | Event::Warning { text } => self.record_note(entry, text),
            _ => {}
        }

        self.cluster.apply(entry)
    }

    /// The case that the last event ended.
    pub fn just_ended(&self) -> Option<&Case> {
        self.done.get(self.just_ended_index?)
    }

    /// All cases, the current one last.
    pub fn cases(&self) -> impl Iterator<Item = &Case> {
        self.done.iter().chain(&self.case)
    }

    /// How many cases ended with this result.
    // RENAME: count_cases
    pub fn count(&self, result: CaseEnd) -> usize {
        self.done.iter().filter(|case| case.end() == result).count()
    }

    /// The clusters of the case, in order.
    pub fn clusters(&self) -> impl Iterator<Item = &ClusterState> {
        self.earlier_clusters.iter().chain([&self.cluster])
    }

    fn begin_case(&mut self, entry: &Entry, time_origin: Stamp) {
        self.close_case(entry.at);

        self.zero = Some(time_origin);
        self.case = Case::from_start_event(entry);
        self.cluster = ClusterState {
            time_origin: self.zero,
            ..ClusterState::default()
        };
        self.earlier_clusters.clear();

        // notes from before the first case belong to it
        if !self.done.is_empty() {
            self.notes.clear();
        }
    }

    fn close_case(&mut self, time: Stamp) {
        let Some(mut case) = self.case.take() else {
            return;
        };
        case.close(time);
        self.just_ended_index = Some(self.done.len());
        self.done.push(case);
    }

    fn record_note(&mut self, entry: &Entry, text: &str) {
        if self.notes.len() >= MAX_NOTES {
            self.more_notes += 1;
            return;
        }

        let is_warning = matches!(entry.event, Event::Warning { .. });
        self.notes.push((entry.at, is_warning, text.to_owned()));
    }

    /// Replaces the cluster's state. The old one is kept, since invariants are judged over all clusters of a case.
    fn begin_another_cluster(&mut self) {
        let next = ClusterState {
            time_origin: self.zero,
            patience: self.cluster.patience,
            joins: self.cluster.joins,
            has_kubeadm: self.cluster.has_kubeadm,
            most_voters: self.cluster.most_voters,
            ..ClusterState::default()
        };

        let previous = std::mem::replace(&mut self.cluster, next);
        self.earlier_clusters.push(previous);
        self.is_cluster_removed = false;
    }
}
