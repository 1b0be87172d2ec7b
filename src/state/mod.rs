//! The state of a run, built from its events. All other code reads the current state and its history here.
//!
//! The bus keeps the state of the current run. Replaying a recorded run gives the same state after each event.

mod apply;
mod bus;
mod client_history;
mod client_stats;
mod cluster;
mod describe_event;
mod faults;
#[cfg(test)]
pub(crate) mod fixture;
mod join_timeline;
mod joins;
mod kubeadm;
mod learner_slot;
mod members;
mod nodes;
mod run;
mod series;
#[cfg(test)]
mod tests;
mod usage;

pub use client_history::{History, Probe, Register, RegisterCall};
pub use client_stats::{Client, Kept as KeptCall};
pub use cluster::{ClusterState, Down, LeaderTerm, Life, Sight, Since};
pub use faults::{Calls, Fault, Faults};
pub use join_timeline::{Passage, Stretch};
pub use kubeadm::{KubeadmRun, Step};
pub use nodes::{Activity, Held, NodeState};
pub use run::{Case, CaseEnd, Seen, Shown, State, Task, TaskState};
pub use usage::{Measure, Noise};

use client_stats::Silence;
use cluster::Led;
use usage::Measures;

pub use bus::{Bus, Watcher};
