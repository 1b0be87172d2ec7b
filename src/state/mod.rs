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
mod faults;
#[cfg(test)]
pub(crate) mod fixture;
mod join_timeline;
mod join_tracker;
mod kubeadm;
mod learner_slot;
mod member_history;
mod members;
mod nodes;
mod run;
mod series;
mod task;
#[cfg(test)]
mod tests;
mod usage;

pub use bus::{Bus, Watcher};
pub use case::{Case, CaseStatus};
pub use client_history::{ClientHistory, RegisterCall, RegisterHistory, WriteAttempt};
pub use client_stats::{CallSummary, ClientStats};
pub use cluster::{ClusterState, Downtime, LeaderTerm, ObservedSince};
pub use explained_verdict::{EvidenceLine, ExplainedVerdict};
pub use faults::{FaultHistory, FaultLog, ProxiedCallStats};
pub use join_timeline::JoinSpan;
pub use kubeadm::KubeadmRun;
pub use member_history::{MemberHistory, Observation};
pub use nodes::{Activity, NodeMilestone, NodeState, StableValue};
pub use run::RunState;
pub use task::{TaskRecord, TaskState};
pub use usage::{Measure, Noise};
