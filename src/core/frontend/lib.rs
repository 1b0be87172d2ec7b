//! What all commands share: exit codes, the terminal, signals, common flags, and the checks of the machine.

pub mod arg_parsers;
pub mod args;
mod cli_frontend;
pub mod connect;
pub mod doctor;
pub mod dry_run;
mod exit;
pub mod invocation;
pub mod pause;
pub mod planned_addresses;
pub mod select_cases;
pub mod signals;
pub mod stderr;
pub mod stdout;

pub use args::OutputFormat;
pub use cli_frontend::CliFrontend;
pub use exit::{
    CommandResult, EnvironmentError, Exit, Failure, OutputError, UsageError, classify,
    describe_error,
};
pub use invocation::InvokedAs;
pub use signals::Signals;
