//! The output of `joinder watch`: updated in place on a terminal, else a block for each change, or lines of JSON.

use std::future::pending;
use std::io::{self, IsTerminal, Write};
use std::os::fd::AsFd;

use tokio::io::{Interest, Ready};
use tokio::net::unix::pipe;

use super::cluster_snapshot::ClusterSnapshot;
use super::live_view::{LiveView, TerminalSize};
use super::output_mode::{
    DisplayOptions, OutputMode, View, escape_ci_commands, escape_ci_commands_in_json,
};
use super::watch_table::render_table;
use joinder_model::text::style::paint_lines;

/// Wide enough for all columns of the table.
const ASSUMED_TERMINAL_SIZE: TerminalSize = TerminalSize {
    columns: 140,
    rows: 200,
};

pub struct WatchDisplay {
    format: Format,
    use_colour: bool,
}

enum Format {
    Live(LiveView),
    TableAfterTable(TablePrinter),
    Json,
}

/// Prints one table after another.
#[derive(Default)]
struct TablePrinter {
    last_printed: Option<Box<ClusterSnapshot>>,
}

impl TablePrinter {
    /// Prints a snapshot as a table, unless the cluster's status is the same as in the last table.
    fn print_if_changed(&mut self, snapshot: &ClusterSnapshot, use_colour: bool) -> io::Result<()> {
        if let Some(last) = &self.last_printed
            && last.has_same_status(snapshot)
        {
            return Ok(());
        }

        let separator = if self.last_printed.is_some() {
            "\n"
        } else {
            ""
        };
        let table = paint_lines(&render_table(snapshot, ASSUMED_TERMINAL_SIZE), use_colour);
        // A CI system must not take a text from the cluster for one of its log commands.
        write_stdout(&format!("{separator}{}\n", escape_ci_commands(&table)))?;
        self.last_printed = Some(Box::new(snapshot.clone()));
        Ok(())
    }
}

impl WatchDisplay {
    /// Chooses how `joinder watch` shows its snapshots of the cluster; `json` and `once` are its
    /// flags. They are printed as lines of JSON, as one table that is updated in place if the
    /// terminal can do that, or else as one table after another.
    pub fn detect(json: bool, once: bool) -> Self {
        // `joinder watch` has no verbose view.
        let mode = OutputMode::detect(DisplayOptions::default());
        let is_stdout_terminal = io::stdout().is_terminal();

        // `mode` only describes standard error, but the snapshots go to standard output.
        let can_update_in_place = mode.view == View::Live && is_stdout_terminal;

        let format = if json {
            Format::Json
        } else if can_update_in_place && !once {
            Format::Live(LiveView::new())
        } else {
            Format::TableAfterTable(TablePrinter::default())
        };
        Self {
            format,
            use_colour: mode.use_colour && is_stdout_terminal,
        }
    }

    /// Shows a snapshot in the chosen format.
    ///
    /// # Errors
    /// If standard output fails, for example because its reader is gone.
    pub fn show(&mut self, snapshot: &ClusterSnapshot) -> io::Result<()> {
        match &mut self.format {
            Format::Live(view) => {
                let table = render_table(snapshot, view.size());
                view.draw(paint_lines(&table, self.use_colour));
            }
            Format::Json => {
                let line = serde_json::to_string(snapshot)?;
                // GitHub Actions would take `##[` in a value for the start of a log command.
                write_stdout(&format!("{}\n", escape_ci_commands_in_json(&line)))?;
            }
            Format::TableAfterTable(printer) => {
                printer.print_if_changed(snapshot, self.use_colour)?;
            }
        }
        Ok(())
    }

    /// Removes the changing lines.
    pub fn close(self) {
        if let Format::Live(view) = self.format {
            view.close();
        }
    }
}

/// Ends when the reader of standard output is gone; never if that cannot be detected, as with a file.
pub async fn wait_for_closed_stdout() {
    wait_for_closed_pipe(io::stdout()).await;
}

/// Returns when the reader of the pipe that `writer` writes to has closed it. Never returns if
/// `writer` is something else, such as a file.
async fn wait_for_closed_pipe(writer: impl AsFd) {
    // The checked constructor would make the descriptor non-blocking, also for `writer`. Polling does not need that.
    let pipe = writer
        .as_fd()
        .try_clone_to_owned()
        .and_then(pipe::Sender::from_owned_fd_unchecked);
    let Ok(pipe) = pipe else {
        // A regular file, for example, cannot be polled.
        return pending().await;
    };

    // A pipe without a reader reports an error to its writers.
    let readiness = pipe.ready(Interest::ERROR).await;
    let is_closed = readiness.is_ok_and(Ready::is_error);
    if !is_closed {
        pending::<()>().await;
    }
}

fn write_stdout(text: &str) -> io::Result<()> {
    let mut stdout = io::stdout().lock();
    stdout.write_all(text.as_bytes())?;
    stdout.flush()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_reader_that_goes_is_noticed_though_nothing_is_written() {
        let (reader, writer) = io::pipe().expect("a pipe");
        let mut wait = Box::pin(wait_for_closed_pipe(writer));
        tokio::select! {
            biased;
            () = &mut wait => panic!("somebody reads"),
            () = tokio::task::yield_now() => {}
        }
        drop(reader);
        wait.await;
    }
}
