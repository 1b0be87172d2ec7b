//! The output of an action: nodes' commands on standard output, joinder's messages on standard error.

use tokio::sync::mpsc;

use joinder_frontend::{stderr, stdout};
use joinder_model::event::{Event, EventRecord};
use joinder_system::shell;

/// Prints the events of an action. A reader that stops early (`| head`) does not stop the action.
#[derive(Clone, Copy)]
pub(super) struct ActionPrinter {
    /// Several nodes run at once, so each line begins with its node's name.
    pub(super) prefixes_node_name: bool,
    /// Only the plan is printed.
    pub(super) dry_run: bool,
}

impl ActionPrinter {
    /// Prints each event as it arrives, until the event bus is closed.
    pub(super) async fn print_events(self, mut events: mpsc::UnboundedReceiver<EventRecord>) {
        while let Some(entry) = events.recv().await {
            if self.dry_run {
                print_plan_line(&entry);
            } else {
                self.print_event(&entry);
            }
        }
    }

    /// Prints the output of commands in nodes to standard output, and all other events to standard error.
    fn print_event(self, entry: &EventRecord) {
        match &entry.event {
            // kubeadm's line that announces the phase is printed already, as a `KubeadmLine`.
            Event::KubeadmPhase { .. } => {}
            Event::KubeadmLine { node, line, .. } | Event::Output { node, line, .. } => {
                let text = if self.prefixes_node_name {
                    format!("{node}: {line}\n")
                } else {
                    format!("{line}\n")
                };
                let _ = stdout::print_document(&text);
            }
            Event::KubeadmStarted { node, argv, .. } => {
                stderr::print(&format!("{node} $ {}", shell::command_line(argv)));
            }
            _ => {
                if let Some(text) = joinder_report::verbose_event_text(entry) {
                    stderr::print(text.trim_start_matches(' '));
                }
            }
        }
    }
}

/// In a dry run, an action publishes what it would do as notes and warnings. This prints those, and ignores other events.
fn print_plan_line(entry: &EventRecord) {
    let is_part_of_plan = matches!(entry.event, Event::Note { .. } | Event::Warning { .. });
    if is_part_of_plan && let Some(text) = joinder_report::verbose_event_text(entry) {
        let _ = stdout::print_text(&format!("{}\n", text.trim_start_matches(' ')));
    }
}
