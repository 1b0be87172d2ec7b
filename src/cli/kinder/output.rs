//! What `joinder test workflow` prints on standard output, as kinder does.

use std::io::IsTerminal;
use std::time::Duration;

use tokio::sync::mpsc;

use crate::cli::{stderr, stdout};
use crate::event::{Entry, Event, Outcome};
use crate::plan::Plan;
use crate::report::KinderLines;

/// Prints kinder's lines on standard output until the bus closes. On a terminal, joinder's own view is shown instead.
pub(crate) async fn console(mut events: mpsc::UnboundedReceiver<Entry>) -> Tally {
    let mut lines = KinderLines::default();
    let mut tally = Tally::default();
    let shown = !std::io::stdout().is_terminal();
    while let Some(Entry { event, .. }) = events.recv().await {
        tally.count(&event);
        let text = lines.apply(&event);
        if shown && !text.is_empty() {
            // A reader that is gone does not change the result.
            let _ = stdout::write(&text);
        }
    }
    tally
}

/// The output of `--dry-run` when called as kinder.
pub(crate) fn dry_run(plan: &Plan) -> String {
    for warning in &plan.topology.warnings {
        stderr::say(&format!("warning: {warning}"));
    }
    plan.outline().iter().map(KinderLines::begin).collect()
}

/// Number of tasks, as in kinder's last lines.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    all: usize,
    passed: usize,
    failed: usize,
    skipped: usize,
}

impl Tally {
    fn count(&mut self, event: &Event) {
        if let Event::CaseStarted { tasks, .. } = event {
            self.all += tasks.len();
        }
        if let Event::TaskFinished {
            outcome, counts, ..
        } = event
        {
            match outcome {
                Outcome::Skipped { .. } => self.skipped += 1,
                Outcome::Stopped => self.failed += 1,
                _ if *counts => self.failed += 1,
                _ => self.passed += 1,
            }
        }
    }

    /// kinder's last lines. A run only succeeds if its record is `whole`.
    pub(crate) fn closing(&self, took: Duration, whole: bool) -> String {
        let Self {
            all,
            passed,
            failed,
            skipped,
        } = self;
        let word = if *failed == 0 && passed + skipped == *all && whole {
            "SUCCESS!"
        } else {
            "FAIL!"
        };
        format!(
            "Ran {} of {all} tasks in {:.3} seconds\n{word} -- {passed} tasks Passed | {failed} Failed | {skipped} Skipped\n\nsee junit_runner.xml and task logs files for more details\n\n",
            passed + failed,
            took.as_secs_f64()
        )
    }
}
