//! joinder's own clients, as they run in a node: their settings, their rate, their calls and their watches.

mod api_lister;
mod api_watch;
mod config_map_register;
mod config_maps;
mod etcd_watch;
mod final_read;
mod finished_call;
mod load_spec;
mod marker_writer;
mod member_connection;
mod preload;
mod scheduler;
mod watch_source;
mod watcher;

pub(super) use api_lister::list_regularly;
pub(super) use final_read::read_final_state;
pub use load_spec::{LoadClient, LoadSpec, WatchStart, WatchedKeys, WatcherSpec};
pub(super) use marker_writer::write_markers;
pub(super) use member_connection::MemberError;
pub(super) use preload::preload;
pub(super) use scheduler::run_client;
pub(super) use watcher::run_watcher;
