//! Messages on standard error.

use std::fmt::Display;
use std::io::{self, Write};

use super::exit::{CommandResult, Exit};
use super::invocation::InvokedAs;
use joinder_report::sanitize_for_output;

/// Prints one or more lines.
pub fn print(text: &str) {
    let text = InvokedAs::detect().adapt_text(text);
    let _ = writeln!(io::stderr().lock(), "{}", sanitize_for_output(&text));
}

pub fn warn(warning: impl Display) {
    print(&format!("warning: {warning}"));
}

pub fn warn_each(warnings: &[String]) {
    for warning in warnings {
        warn(warning);
    }
}

/// Prints why a command failed, if it did, and returns its exit code.
pub fn report_result(result: CommandResult) -> Exit {
    match result {
        Ok(exit) => exit,
        Err(failure) => {
            print(&failure.message);
            failure.exit
        }
    }
}

/// Prints what could not be removed, and returns the exit code of the removal.
pub fn report_leftovers(leftovers: &[String]) -> Exit {
    if leftovers.is_empty() {
        return Exit::Passed;
    }
    print(&format!("error: could not remove {}", leftovers.join("; ")));
    Exit::Leftovers
}
