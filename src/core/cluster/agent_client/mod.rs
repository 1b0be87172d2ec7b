//! The host's end of the connection to the agent in a node.

mod host_connection;
mod remote_process;

pub(crate) use host_connection::Agent;
pub use host_connection::{AgentError, Replies};
pub use remote_process::{ProcessEvent, RemoteProcess};
