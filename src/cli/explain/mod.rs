//! `joinder explain`: names the cause of a failed join from what people have.

mod explain_command;
mod recorded_run;
mod texts;

pub(super) use explain_command::{ExplainArgs, explain};
