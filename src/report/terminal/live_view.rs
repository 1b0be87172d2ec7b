//! The live view: permanent lines above, and below them the current state, updated up to four times a second.

use std::io::Write;

use console::Term;
use indicatif::{MultiProgress, ProgressBar, ProgressDrawTarget, ProgressStyle};

use super::live_frame::Size;

/// Updates per second.
const HZ: u8 = 4;

/// A terminal on standard error.
pub(crate) struct Live {
    term: Term,
    all: MultiProgress,
    // One bar with all lines: separate bars would be drawn one by one, and mix old and new state.
    bar: ProgressBar,
}

impl Live {
    pub(crate) fn new() -> Self {
        let all = MultiProgress::with_draw_target(ProgressDrawTarget::stderr_with_hz(HZ));
        let bar = all.add(ProgressBar::new_spinner());
        if let Ok(style) = ProgressStyle::with_template("{msg}") {
            bar.set_style(style);
        }
        Self {
            term: Term::stderr(),
            all,
            bar,
        }
    }

    /// The current size; the user may resize the terminal during a run.
    pub(crate) fn size(&self) -> Size {
        let (rows, columns) = self.term.size();
        Size {
            columns: columns.into(),
            rows: rows.into(),
        }
    }

    /// Prints permanent lines above the changing ones.
    pub(crate) fn say(&self, text: &str) {
        // Not `println`: it pads lines with spaces, which look wrong after resizing and when copied.
        // A write error is ignored: the artifacts contain everything.
        self.all
            .suspend(|| drop(std::io::stderr().lock().write_all(text.as_bytes())));
    }

    /// Shows the current state.
    pub(crate) fn draw(&self, lines: String) {
        self.bar.set_message(lines);
    }

    /// Removes the changing lines.
    pub(crate) fn close(&self) {
        self.bar.finish_and_clear();
        let _ = self.all.clear();
    }
}
