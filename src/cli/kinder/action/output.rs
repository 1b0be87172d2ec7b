//! The output of an action: nodes' commands on standard output, joinder's messages on standard error.

use tokio::sync::mpsc;

use crate::cli::{stderr, stdout};
use crate::event::{Entry, Event};
use crate::report;

/// Prints events until the bus is closed; with `several` nodes in parallel, lines carry the node's name.
/// A dry run prints only the plan.
pub(crate) async fn show(mut entry: mpsc::UnboundedReceiver<Entry>, several: bool, dry_run: bool) {
    while let Some(entry) = entry.recv().await {
        let is_plan = matches!(entry.event, Event::Note { .. } | Event::Warning { .. });
        // phases also arrive as output lines
        if matches!(entry.event, Event::KubeadmPhase { .. }) || (dry_run && !is_plan) {
            continue;
        }
        if let Event::KubeadmLine { node, line, .. } | Event::Output { node, line, .. } =
            &entry.event
        {
            let node = if several {
                format!("{node}: ")
            } else {
                String::new()
            };
            // a reader that stops early (`| head`) must not stop the action
            let _ = stdout::document(&format!("{node}{line}\n"));
        } else if let Event::KubeadmStarted { node, argv } = &entry.event {
            stderr::say(&format!("{node} $ {}", crate::sys::shell::line(argv)));
        } else if let Some(line) = report::words(&entry) {
            let line = line.trim_start_matches(' ');
            if dry_run {
                let _ = stdout::write(&format!("{line}\n"));
            } else {
                stderr::say(line);
            }
        }
    }
}
