//! joinder's own clients, as they run in a node: their settings, their rate and their calls.

mod config_map_register;
mod final_read;
mod finished_call;
mod load_spec;
mod member_connection;
mod preload;
mod scheduler;

pub(super) use final_read::read_final_state;
pub use load_spec::{LoadClient, LoadSpec};
pub(super) use member_connection::MemberError;
pub(super) use preload::preload;
pub(super) use scheduler::run_client;
