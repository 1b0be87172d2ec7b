//! Prints from a thread of its own, so that a reader who stalls holds up neither the record nor the events behind it.

use std::fmt::Write as _;
use std::io::Write;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};

use super::live_view::LiveView;
use joinder_system::lock;

/// Further lines are left out until the reader has caught up.
const MAX_BACKLOG_BYTES: usize = 8 << 20;

pub struct Printer {
    backlog: Arc<Mutex<Backlog>>,
    wake_up: SyncSender<()>,
    thread: JoinHandle<()>,
}

#[derive(Default)]
struct Backlog {
    text: String,
    omitted_lines: usize,
    /// Only the newest frame of the live view is drawn.
    frame: Option<String>,
}

impl Printer {
    pub fn for_lines(mut output: impl Write + Send + 'static) -> Self {
        // A write error is ignored, because the artifacts contain everything.
        Self::start(move |backlog| drop(output.write_all(backlog.text.as_bytes())))
    }

    pub(crate) fn for_live_view(view: LiveView) -> Self {
        Self::start(move |backlog| {
            if !backlog.text.is_empty() {
                view.print_above(&backlog.text);
            }
            if let Some(frame) = backlog.frame {
                view.draw(frame);
            }
        })
    }

    fn start(mut write: impl FnMut(Backlog) + Send + 'static) -> Self {
        let backlog = Arc::new(Mutex::new(Backlog::default()));
        let (wake_up, wake_ups) = sync_channel(1);

        let shared_backlog = Arc::clone(&backlog);
        let thread = thread::spawn(move || {
            for () in wake_ups {
                let mut backlog = std::mem::take(&mut *lock(&shared_backlog));
                backlog.mention_omitted_lines();
                write(backlog);
            }
        });
        Self {
            backlog,
            wake_up,
            thread,
        }
    }

    pub fn print(&self, text: &str) {
        if !text.is_empty() {
            self.update(|backlog| backlog.add(text));
        }
    }

    /// For the few lines without which a user or a CI system would wait forever.
    pub(crate) fn print_despite_backlog(&self, text: &str) {
        self.update(|backlog| backlog.text.push_str(text));
    }

    pub(crate) fn draw(&self, frame: String) {
        self.update(|backlog| backlog.frame = Some(frame));
    }

    /// Waits until the reader has taken the backlog.
    pub fn finish(self) {
        drop(self.wake_up);
        let _ = self.thread.join();
    }

    fn update(&self, change: impl FnOnce(&mut Backlog)) {
        change(&mut lock(&self.backlog));
        // If the channel is full, the thread will come for the backlog anyway.
        let _ = self.wake_up.try_send(());
    }
}

impl Backlog {
    fn add(&mut self, text: &str) {
        if self.text.len() < MAX_BACKLOG_BYTES {
            self.text.push_str(text);
        } else {
            self.omitted_lines += text.lines().count();
        }
    }

    fn mention_omitted_lines(&mut self) {
        if self.omitted_lines > 0 {
            let _ = writeln!(
                self.text,
                "warning: {} lines are left out here, because the output was not read in time; the artifacts have them",
                self.omitted_lines
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;

    #[test]
    fn a_reader_who_stalls_gets_the_first_lines_and_the_number_of_the_others() {
        let line = format!("{}\n", "y".repeat(1_023));
        let line_count = 4 * MAX_BACKLOG_BYTES / line.len();
        let (reader, writer) = io::pipe().expect("a pipe");
        let printer = Printer::for_lines(writer);

        for _ in 0..line_count {
            printer.print(&line);
        }
        let reading = thread::spawn(|| io::read_to_string(reader));
        printer.finish();

        let text = reading.join().expect("ended").expect("read");
        let printed = text.matches(&line).count();
        let omitted: usize = text
            .lines()
            .filter_map(|line| line.strip_prefix("warning: ")?.split(' ').next())
            .map(|count| count.parse::<usize>().expect("a number"))
            .sum();
        assert!(printed <= line_count * 3 / 4, "{printed} lines were kept");
        assert_eq!(printed + omitted, line_count);
    }
}
