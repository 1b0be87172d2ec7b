//! One node container: its permissions and files, its start, and the connection to its agent.

mod agent_check;
mod boot;
mod clock_check;
mod connection;
mod copy;
mod copy_archive;
mod dry_run;
mod file_access;
mod initial_files;
mod linking;
mod node_error;
pub mod path;
mod permissions;
mod pod_network;
mod pod_network_access;
mod run_command;
mod stop_start;

pub use agent_check::check_agent_starts;
pub use boot::NodePlan;
pub use clock_check::ClockMismatch;
pub use connection::{ContainerProblem, Node, NodeIdentity};
pub use copy::{copy_from_container, copy_into_container};
pub use dry_run::{DryRunEngine, DryRunSink};
pub use initial_files::{
    FileOverrides, NodeFile, PatchFile, archive_with_agent, saved_file, slow_machine_patches,
};
pub use linking::{IS_STATIC, LinkingError, STATIC_INSTALL_COMMAND};
pub use node_error::NodeError;
pub use permissions::CAPABILITIES;
pub use pod_network::{PodNetwork, PodRoute};

pub use crate::event::Role;
