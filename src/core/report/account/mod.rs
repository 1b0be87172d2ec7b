//! Builds the one account of a failed case that every format shows.
//!
//! `failures` chooses the first failure, `sentence` words it, `events` finds what came before it, `components` quotes the logs, and
//! `cause` adds what the diagnosis proves.

mod build;
mod cause;
mod components;
mod events;
mod failures;
mod old_ledger;
mod refused_traffic;
mod sentence;

pub use build::{account_of, diagnoses_of_account};
pub(crate) use build::{account_of_known_failure, account_of_pause, describe_briefly};
pub(crate) use components::quoted_errors;
pub(crate) use failures::{Failure, list_failures};
pub use old_ledger::account_of_reason;
pub(crate) use sentence::describe_failed_check;
