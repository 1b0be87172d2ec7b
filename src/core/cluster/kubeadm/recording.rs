//! Turns one run of kubeadm into events, whoever has started it.

use tokio::time::Instant;

use super::transcript::{Exit, Transcript};
use crate::node::Node;
use joinder_agent::Pipe;
use joinder_model::event::Event;
use joinder_model::event::upstream::kubeadm;
use joinder_model::state::Bus;
use joinder_system::clock::Stamp;
use joinder_system::secret::{LineRedactor, Redactor};

pub(super) struct Recording<'a> {
    events: &'a Bus,
    node: &'a Node,
    pid: Option<u32>,
    began: Instant,
    /// It keeps the values of secret variables, which expectations may search for. They are masked on publishing.
    line_redactor: LineRedactor<'a>,
    transcript: Transcript,
}

impl<'a> Recording<'a> {
    /// Publishes kubeadm's start. There is a `pid` if joinder has not started it itself.
    pub(super) fn start(
        events: &'a Bus,
        redactor: &'a Redactor,
        node: &'a Node,
        pid: Option<u32>,
        argv: Vec<String>,
    ) -> Self {
        events.publish(Event::KubeadmStarted {
            node: node.name.clone(),
            pid,
            argv,
        });
        Self {
            events,
            node,
            pid,
            began: Instant::now(),
            line_redactor: redactor.lines_to_judge(),
            transcript: Transcript::default(),
        }
    }

    /// Publishes a line without the cluster's secrets. A long line arrives in pieces, of which all but the last one `continues`.
    pub(super) fn add_line(&mut self, pipe: Pipe, time: Stamp, raw_text: &str, continues: bool) {
        let line = self.line_redactor.redact_piece(raw_text, continues);
        // phases look like `[certs]`, so the raw text is used: `[redacted]` would be taken for a phase
        self.publish_new_phase(raw_text, time);
        self.events.publish(Event::KubeadmLine {
            node: self.node.name.clone(),
            pid: self.pid,
            observed_at: time,
            line: line.clone(),
        });
        self.transcript.append(pipe, line, continues);
    }

    /// Publishes kubeadm's end, with the phase and the error message that its output shows. `exit` is `None` if it is unknown.
    pub(super) fn finish(self, exit: Option<Exit>) -> Transcript {
        let error = self.transcript.find_error(exit);
        self.events.publish(Event::KubeadmFinished {
            node: self.node.name.clone(),
            pid: self.pid,
            exit_code: exit.and_then(Exit::code),
            phase: self.transcript.final_phase(error.as_deref()),
            error,
            duration: self.began.elapsed(),
        });
        self.transcript
    }

    fn publish_new_phase(&mut self, line: &str, time: Stamp) {
        let Some(phase) = kubeadm::parse_phase(line) else {
            return;
        };
        if self.transcript.current_phase.as_deref() == Some(phase) {
            return;
        }

        self.transcript.current_phase = Some(phase.to_owned());
        self.events.publish(Event::KubeadmPhase {
            node: self.node.name.clone(),
            pid: self.pid,
            observed_at: time,
            phase: phase.to_owned(),
        });
    }
}
