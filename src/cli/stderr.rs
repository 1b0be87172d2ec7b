//! Messages on standard error.

use std::io::Write;

use super::{Ended, Exit, Failure, InvokedAs};
use crate::report::printable;

/// Shows why a command failed, and returns its exit code.
pub(super) fn exit(ended: Ended) -> Exit {
    ended.unwrap_or_else(|Failure(exit, text)| {
        say(&text);
        exit
    })
}

/// The exit code of a removal. Prints what could not be removed.
pub(super) fn after_removal(left: &[String]) -> Exit {
    if left.is_empty() {
        return Exit::Passed;
    }
    say(&format!("error: could not remove {}", left.join("; ")));
    Exit::Left
}

/// Writes one or more lines.
pub(super) fn say(text: &str) {
    let _ = writeln!(
        std::io::stderr().lock(),
        "{}",
        printable(&InvokedAs::look().words(text))
    );
}
