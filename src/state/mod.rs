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
pub use case::{Case, CaseEnd};
pub use client_history::{History, Probe, Register, RegisterCall};
pub use client_stats::{Client, KeptCall};
pub use cluster::{ClusterState, Downtime, LeaderTerm, Since};
pub use explained_verdict::{Seen, Shown};
pub use faults::{Calls, FaultHistory, FaultLog};
pub use join_timeline::Stretch;
pub use kubeadm::KubeadmRun;
pub use member_history::{Life, Sight};
pub use nodes::{Activity, Held, NodeState, Step};
pub use run::State;
pub use task::{Task, TaskState};
pub use usage::{Measure, Noise};
