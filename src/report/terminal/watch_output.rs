//! The output of `joinder watch`: updated in place on a terminal, else a block for each change, or lines of JSON.

use std::future::pending;
use std::io::{self, IsTerminal, Write};
use std::os::fd::AsFd;

use tokio::io::{Interest, Ready};
use tokio::net::unix::pipe::Sender;

use super::live_frame::Size;
use super::live_view::Live;
use super::mode::{Around, View, harmless, harmless_json, mode};
use super::watch_table::Board;
use crate::text::style::painted;

/// Without a terminal, the full width is used.
const WIDE: Size = Size {
    columns: 140,
    rows: 200,
};

/// Where the state is shown.
pub struct Screen {
    way: Way,
    colour: bool,
}

enum Way {
    Live(Live),
    /// What the last block contained, to detect changes.
    Blocks(Option<String>),
    Json,
}

impl Screen {
    /// Detects the terminal; with `once` or `json`, nothing is updated in place.
    pub fn look(json: bool, once: bool) -> Self {
        let mode = mode(&Around::look(), false);
        let out = io::stdout().is_terminal();
        let way = match mode.view {
            _ if json => Way::Json,
            View::Live if !once && out => Way::Live(Live::new()),
            _ => Way::Blocks(None),
        };
        Self {
            way,
            colour: mode.colour && out,
        }
    }

    /// Shows the state if it has changed.
    ///
    /// # Errors
    /// If standard output fails, for example because its reader is gone.
    pub fn show(&mut self, board: &Board) -> io::Result<()> {
        match &mut self.way {
            Way::Live(live) => live.draw(painted(&board.lines(live.size()), self.colour)),
            Way::Json => {
                let line = serde_json::to_string(board).map_err(io::Error::from)?;
                write(&format!("{}\n", harmless_json(&line)))?;
            }
            Way::Blocks(last) => {
                let essence = board.essence();
                if last.as_ref() != Some(&essence) {
                    let gap = if last.is_some() { "\n" } else { "" };
                    write(&format!(
                        "{gap}{}\n",
                        harmless(&painted(&board.lines(WIDE), self.colour))
                    ))?;
                    *last = Some(essence);
                }
            }
        }
        Ok(())
    }

    /// Removes the changing lines.
    pub fn close(self) {
        if let Way::Live(live) = self.way {
            live.close();
        }
    }
}

/// Ends when the reader of standard output is gone; never if that cannot be detected, as with a file.
pub async fn reader_gone() {
    gone(io::stdout()).await;
}

async fn gone(out: impl AsFd) {
    // only used to detect that; output is written elsewhere, and may block
    if let Ok(out) = out
        .as_fd()
        .try_clone_to_owned()
        .and_then(Sender::from_owned_fd_unchecked)
        && out.ready(Interest::ERROR).await.is_ok_and(Ready::is_error)
    {
        return;
    }
    pending::<()>().await;
}

fn write(text: &str) -> io::Result<()> {
    let mut out = io::stdout().lock();
    out.write_all(text.as_bytes())?;
    out.flush()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_reader_that_goes_is_noticed_though_nothing_is_written() {
        let (reader, writer) = io::pipe().expect("a pipe");
        let mut waits = Box::pin(gone(writer));
        tokio::select! {
            biased;
            () = &mut waits => panic!("somebody reads"),
            () = tokio::task::yield_now() => {}
        }
        drop(reader);
        waits.await;
    }
}
