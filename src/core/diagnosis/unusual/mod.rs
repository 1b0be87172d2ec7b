//! Finds what is unusual in the logs of a failed run. It knows no causes.

pub(crate) mod error_message;
pub(crate) mod new_errors;
