//! The last lines of a kubeadm command, and what they show about its end.

use joinder_agent::Pipe;
use joinder_model::event::upstream::kubeadm;
use joinder_system::repeated_lines::{FoldedLine, FoldedLog};

/// How many of the last lines are searched for the error.
const MAX_RECENT_LINES: usize = 400;
/// The pieces of a line are joined until it has this many bytes.
const MAX_LINE_BYTES: usize = 256 << 10;

/// Ended by a signal that joinder did not send.
pub(super) const KILLED_MESSAGE: &str = "it was killed";

/// How kubeadm's process has ended.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Exit {
    Code(i32),
    /// By a signal that joinder did not send.
    Killed,
    /// By joinder.
    Stopped,
}

impl Exit {
    pub(super) fn code(self) -> Option<i32> {
        match self {
            Self::Code(code) => Some(code),
            Self::Killed | Self::Stopped => None,
        }
    }

    pub(super) fn has_error_code(self) -> bool {
        self.code().is_some_and(|code| code != 0)
    }
}

/// What is remembered of kubeadm's output, to explain a failure.
#[derive(Default)]
pub(super) struct Transcript {
    recent_lines: Vec<(Pipe, String)>,
    /// The streams whose last line continues in their next piece.
    unfinished_pipes: Vec<Pipe>,
    pub(super) current_phase: Option<String>,
}

impl Transcript {
    /// Adds a piece of kubeadm's standard output or standard error (`pipe`); only the last lines are kept.
    ///
    /// A long line arrives in several pieces, and `continues` says that more of it will follow on the same pipe. Such pieces are joined
    /// until the line has [`MAX_LINE_BYTES`].
    pub(super) fn append(&mut self, pipe: Pipe, piece: String, continues: bool) {
        match self.unfinished_line_mut(pipe) {
            Some(line) if line.len() < MAX_LINE_BYTES => line.push_str(&piece),
            // the previous line is full or finished, so the piece begins a new one
            Some(_) | None => self.recent_lines.push((pipe, piece)),
        }
        if self.recent_lines.len() > MAX_RECENT_LINES {
            self.recent_lines.remove(0);
        }

        self.set_line_unfinished(pipe, continues);
    }

    /// Records whether the next piece on this pipe belongs to the pipe's last line.
    fn set_line_unfinished(&mut self, pipe: Pipe, is_unfinished: bool) {
        self.unfinished_pipes.retain(|other| *other != pipe);
        if is_unfinished {
            self.unfinished_pipes.push(pipe);
        }
    }

    /// Returns the last line on this pipe if it is incomplete, so that the next piece can be appended to it.
    fn unfinished_line_mut(&mut self, pipe: Pipe) -> Option<&mut String> {
        if !self.unfinished_pipes.contains(&pipe) {
            return None;
        }
        for (line_pipe, line) in self.recent_lines.iter_mut().rev() {
            if *line_pipe == pipe {
                return Some(line);
            }
        }
        None
    }

    /// Finds kubeadm's error message in its last lines. If kubeadm was killed before it printed one, returns a message
    /// that says so.
    ///
    /// Returns `None` if kubeadm succeeded or printed no error. `exit` is `None` if the connection to the node was lost.
    pub(super) fn find_error(&self, exit: Option<Exit>) -> Option<String> {
        if exit == Some(Exit::Code(0)) {
            return None;
        }

        let message = kubeadm::find_error(&self.recent_lines);
        if message.is_none() && exit == Some(Exit::Killed) {
            return Some(KILLED_MESSAGE.to_owned());
        }
        message
    }

    pub(super) fn describe_stop(&self) -> String {
        let phase = kubeadm::describe_phase(self.current_phase.as_deref());
        format!("joinder has stopped it {phase}")
    }

    /// Returns the phase in which kubeadm has ended: the one that its error names, or else the last one that it announced.
    pub(super) fn final_phase(&self, error: Option<&str>) -> Option<String> {
        let failed_phase = error.and_then(kubeadm::failed_phase);
        failed_phase
            .or(self.current_phase.as_deref())
            .map(str::to_owned)
    }

    /// Returns kubeadm's last lines, with the repetitions of a line folded into one entry with a count.
    pub(super) fn folded_lines(&self) -> Vec<FoldedLine> {
        let mut log = FoldedLog::default();
        for (_, line) in &self.recent_lines {
            log.push(line, MAX_RECENT_LINES);
        }
        log.lines().cloned().collect()
    }

    pub(super) fn last_line(&self) -> &str {
        self.recent_lines.last().map_or("", |(_, line)| line)
    }
}
