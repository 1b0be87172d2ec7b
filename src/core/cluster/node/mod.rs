//! One node container: its permissions and files, its start, and the connection to its agent.

mod agent_check;
mod boot;
mod clock_check;
mod connection;
mod copy;
mod copy_archive;
mod disks;
mod dry_run;
mod dynamic_linking;
mod file_access;
mod initial_files;
mod node_error;
mod packet_filter;
mod packet_filter_access;
pub mod path;
mod permissions;
mod pod_network;
mod pod_network_access;
mod run_command;
mod stop_start;

pub(super) use agent_check::{HELPER_CONTAINER_ROLE, NAME_SUFFIX_LENGTH};
pub use agent_check::{check_agent_starts, find_netem_problem};
pub(crate) use boot::NodePlan;
pub(crate) use clock_check::ClockMismatch;
pub(crate) use connection::NodeIdentity;
pub use connection::{ContainerProblem, Node};
pub use copy::{copy_from_container, copy_into_container};
pub(crate) use copy_archive::check_can_pack;
pub(super) use disks::disk_files;
pub use dry_run::DryRunEngine;
pub use dynamic_linking::{IS_STATIC, STATIC_INSTALL_COMMAND};
pub use initial_files::slow_machine_patches;
pub use initial_files::{FileOverrides, PatchFile};
pub(crate) use initial_files::{NodeFile, archive_with_agent, saved_file};
pub use node_error::NodeError;
pub use packet_filter::PacketFilter;
pub use permissions::CAPABILITIES;
pub(crate) use pod_network::{PodNetwork, PodRoute};

pub use joinder_model::event::Role;
