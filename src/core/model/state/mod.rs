//! The state of a run, built from its events. All other code reads the current state and its history here.
//!
//! The bus keeps the state of the current run. Replaying a recorded run gives the same state after each event.

mod api_server_history;
mod apply;
mod bounded_queue;
mod case;
mod case_history;
mod client_history;
mod client_stats;
mod cluster;
mod coverage;
mod damage_evidence;
mod denials;
mod describe_event;
mod ended_voters;
mod event_bus;
mod explained_verdict;
mod fault_log;
#[cfg(any(test, feature = "test-support"))]
pub mod fixture;
mod health_log;
mod intended_state;
mod intent_tracking;
mod intents;
mod join_timeline;
mod join_tracker;
mod kubeadm_failure;
mod kubeadm_run;
mod last_healthy;
mod learner_slot;
mod measurements;
mod member_cost;
mod member_damage;
mod member_history;
mod member_tracking;
mod node_names;
mod nodes;
mod open_time_range;
mod packed_rows;
mod pause;
mod playbook_log;
mod read_checker;
mod run;
mod split;
mod starvation;
mod task;
#[cfg(test)]
mod tests;
mod time_series;
mod watch_record;
mod watched_cluster;
mod watcher_positions;
mod write_gaps;

pub use api_server_history::{ListOutcome, ListPeriod};
pub use case::{Case, CaseStatus, RecordedMistake};
pub use case_history::{CaseHistory, ChangeKind, ClusterChange, CommandEnd, KubeadmCommand};
pub use client_history::most_frequent_cause;
pub use client_history::{
    ClientHistory, RegisterCall, RegisterHistory, UniqueWrites, WriteAttempt,
};
pub use client_stats::{CallSummary, ClientStats, RepeatedFailure};
pub use cluster::{ClusterState, LeaderTerm, ObservedSince, UnwatchedMember};
pub use coverage::{MAX_TIME_WITHOUT_WRITE, Silence};
pub use denials::{Denial, Denials};
pub use event_bus::Bus;
pub use explained_verdict::{EvidenceLine, ExplainedVerdict};
pub(crate) use fault_log::FaultLog;
pub use fault_log::{ProxiedCallStats, RecordedCall};
pub use health_log::{ContainerEnd, HealthLog, SlowPeriod, Slowness};
pub use intents::{Intent, Intents};
pub use join_timeline::JoinSpan;
pub use kubeadm_failure::KubeadmFailure;
pub use kubeadm_run::KubeadmRun;
pub use learner_slot::describe_slot_wait;
pub use measurements::{LatestUsage, Measure, MeasuredSeries, Noise};
pub use member_cost::{Figure, MemberCost, RoundFigures, TIME_TO_NEXT_USAGE};
pub use member_history::{MemberHistory, Observation};
pub(crate) use nodes::OperationRecord;
pub use nodes::{Activity, CurrentActivity, NodeMilestone, NodeState, RecordedSpan, StableValue};
pub use open_time_range::OpenTimeRange;
pub use pause::Pause;
pub use playbook_log::{FailedPlaybookTask, PlaybookLog};
pub use read_checker::{Acknowledgement, StaleRead};
pub use run::RunState;
pub use run::{Note, Purpose, RunEnd};
pub use split::{Split, SplitKind};
pub use starvation::{STARVATION_CHECK, Starvation};
pub use task::{TaskRecord, TaskState};
pub use watch_record::{Attachment, WatchRecord};
pub use watched_cluster::{FollowedLog, WatchedClusterState};
pub use write_gaps::{Gap, GapParts, NoWrites, WriteGaps, find_gaps, ranges_between};
