//! The state of a run, built from its events. All other code reads the current state and its history here.
//!
//! The bus keeps the state of the current run. Replaying a recorded run gives the same state after each event.

mod apply;
mod bounded;
mod bus;
mod case;
mod client_history;
mod client_stats;
mod cluster;
mod describe_event;
mod explained_verdict;
mod fault_log;
#[cfg(test)]
pub(crate) mod fixture;
mod join_timeline;
mod join_tracker;
mod kubeadm_run;
mod learner_slot;
mod measurements;
mod member_history;
mod member_tracking;
mod nodes;
mod open_time_range;
mod run;
mod series;
mod task;
#[cfg(test)]
mod tests;

pub use bus::{Bus, Watcher};
pub use case::{Case, CaseStatus};
pub use client_history::{
    ClientHistory, FailedCall, RegisterCall, RegisterHistory, ThinnedWrites, WriteAttempt,
};
pub use client_stats::{CallSummary, ClientStats, RepeatedFailure};
pub use cluster::{ClusterState, Downtime, LeaderReport, LeaderTerm, ObservedSince, VoterReport};
pub use explained_verdict::{EvidenceLine, ExplainedVerdict};
pub use fault_log::{FaultHistory, FaultLog, ProxiedCallStats};
pub use join_timeline::JoinSpan;
pub use kubeadm_run::{KubeadmRun, SlotRefusals};
pub use measurements::{Measure, MeasuredSeries, Noise};
pub use member_history::{MemberHistory, Observation};
pub use nodes::{
    Activity, NodeMilestone, NodeState, OperationRecord, ReachedMilestone, RecordedSpan,
    StableValue,
};
pub use open_time_range::OpenTimeRange;
pub use run::{Note, RunEnd, RunInfo, RunState};
pub use task::{TaskRecord, TaskState};
