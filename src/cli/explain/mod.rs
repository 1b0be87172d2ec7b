//! `joinder explain`: names the cause of a failed join from what people have.

mod explain_command;
mod input_files;
mod live_node;
mod recorded_run;
mod topics;

pub(super) use explain_command::{ExplainArgs, explain};
