//! Turns the output of a task's command into events.

use joinder_model::event::Event;
use joinder_model::state::Bus;
use joinder_system::process::Pipe;
use joinder_system::secret::{LineRedactor, Redactor};

/// Publishes the output of one command, without secrets.
pub(super) struct OutputPublisher<'a> {
    events: &'a Bus,
    task_index: usize,
    /// Empty for a command on this machine.
    node_name: &'a str,
    // Each stream has its own redactor, because a secret may span several lines of it.
    stdout_redactor: LineRedactor<'a>,
    stderr_redactor: LineRedactor<'a>,
}

impl<'a> OutputPublisher<'a> {
    pub(super) fn new(
        events: &'a Bus,
        task_index: usize,
        node_name: &'a str,
        redactor: &'a Redactor,
    ) -> Self {
        Self {
            events,
            task_index,
            node_name,
            stdout_redactor: redactor.lines(),
            stderr_redactor: redactor.lines(),
        }
    }

    /// Masks the secrets in a line of a command's output, and publishes it as an event. `continues` means that `text` is only a piece
    /// of a long line, whose rest comes with the next call.
    pub(super) fn publish(&mut self, pipe: Pipe, text: &str, continues: bool) {
        let redactor = match pipe {
            Pipe::Out => &mut self.stdout_redactor,
            Pipe::Err => &mut self.stderr_redactor,
        };
        self.events.publish(Event::Output {
            task_index: self.task_index,
            node: self.node_name.to_owned(),
            is_stderr: pipe == Pipe::Err,
            line: redactor.redact_piece(text, continues),
        });
    }
}
