//! The live view: permanent lines above, and below them the current state, updated up to four times a second.

use std::io::Write;

use console::Term;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

const UPDATES_PER_SECOND: u8 = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TerminalSize {
    pub(super) columns: usize,
    pub(super) rows: usize,
}

impl TerminalSize {
    /// The last column stays free, because some terminals wrap when it is written.
    pub(super) fn usable_columns(self) -> usize {
        self.columns.saturating_sub(1)
    }
}

/// A terminal on standard error.
#[derive(Clone)]
pub(crate) struct LiveView {
    term: Term,
    // One bar with all lines: separate bars would be drawn one by one, and mix old and new state. A `MultiProgress` also panics once
    // the terminal is closed.
    bar: ProgressBar,
}

impl LiveView {
    /// Starts an area at the bottom of the terminal whose text can be replaced. It is a progress
    /// bar that shows nothing but its message, so that `indicatif` does the redrawing.
    pub(crate) fn new() -> Self {
        let target = ProgressDrawTarget::stderr_with_hz(UPDATES_PER_SECOND);
        let bar = ProgressBar::with_draw_target(None, target);
        if let Ok(style) = ProgressStyle::with_template("{msg}") {
            bar.set_style(style);
        }

        Self {
            term: Term::stderr(),
            bar,
        }
    }

    /// The current size; the user may resize the terminal during a run.
    pub(crate) fn size(&self) -> TerminalSize {
        let (rows, columns) = self.term.size();
        TerminalSize {
            columns: columns.into(),
            rows: rows.into(),
        }
    }

    /// Prints permanent lines above the changing ones.
    pub(crate) fn print_above(&self, text: &str) {
        // Not `println`: it pads lines with spaces, which look wrong after resizing and when copied.
        // A write error is ignored: the artifacts contain everything.
        self.bar
            .suspend(|| drop(std::io::stderr().lock().write_all(text.as_bytes())));
    }

    /// Replaces the changing lines.
    pub(crate) fn draw(&self, lines: String) {
        self.bar.set_message(lines);
    }

    /// Removes the changing lines.
    pub(crate) fn close(&self) {
        self.bar.finish_and_clear();
    }
}
