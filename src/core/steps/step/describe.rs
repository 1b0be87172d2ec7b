//! Optional parts of the line that describes a step.

use std::fmt::Display;

/// The value after its prefix, such as ` of cp2`; empty if there is no value.
pub(super) fn prefixed_or_empty(prefix: &str, value: Option<impl Display>) -> String {
    match value {
        Some(value) => format!("{prefix}{value}"),
        None => String::new(),
    }
}

/// The clause for the key `fails` of a step; empty if the step must succeed.
pub(super) fn describe_expected_failure(error_text: Option<&str>) -> String {
    match error_text {
        Some(text) => format!(", which fails with {text:?}"),
        None => String::new(),
    }
}
