//! One node container: its permissions and files, its start, and the connection to its agent.

mod agent_check;
mod boot;
mod clock;
mod commands;
mod connection;
mod copy;
mod dry_run;
mod error;
mod file_access;
mod files;
mod linking;
mod pack;
pub mod path;
mod permissions;
mod pod_network;
mod pod_range;
mod restart;

pub use agent_check::check_agent_starts;
pub use boot::NodePlan;
pub use clock::ClockMismatch;
pub use connection::{Node, NodeIdentity};
pub use copy::{copy_from_container, copy_into_container};
pub use dry_run::{DryRunEngine, DryRunSink};
pub use error::NodeError;
pub use files::{FileOverrides, NodeFile, archive_with_agent, saved_file, slow_machine_patches};
pub use linking::{IS_STATIC, LinkingError, STATIC_INSTALL_COMMAND};
pub use permissions::CAPABILITIES;
pub use pod_network::{PodNetwork, PodRoute};

pub use crate::event::Role;
