//! `run --pause-on-failure`: where it can work, and the user's answers.

use std::io::{self, IsTerminal};
use std::thread;

use nix::sys::termios::{FlushArg, tcflush};
use nix::unistd::{getpgrp, tcgetpgrp};
use tokio::sync::oneshot;

use super::exit::UsageError;
use super::stderr;
use joinder_checks::plan::Plan;
use joinder_model::event::PauseChoice;
use joinder_run::runner::is_kinder_workflow;

/// A pause that nobody sees would hold a CI job until its timeout.
pub fn check_can_pause(plans: &[&Plan]) -> Result<(), UsageError> {
    if let Some(plan) = plans.iter().find(|plan| is_kinder_workflow(plan)) {
        return Err(UsageError(format!(
            "--pause-on-failure needs a workflow of version 2; convert {} with `joinder migrate`",
            plan.file
        )));
    }
    if !io::stdin().is_terminal() || !io::stderr().is_terminal() {
        return Err(UsageError(
            "--pause-on-failure needs a terminal as standard input and standard error; without one, use --retain to keep the cluster"
                .to_owned(),
        ));
    }
    // The kernel stops a background process that reads its terminal.
    if tcgetpgrp(io::stdin()).is_ok_and(|foreground| foreground != getpgrp()) {
        return Err(UsageError(
            "--pause-on-failure cannot read the terminal from the background; run joinder in the foreground, as with `timeout --foreground`, \
             or use --retain to keep the cluster"
                .to_owned(),
        ));
    }
    Ok(())
}

/// Reads lines until one names a choice. The end of the input means to clean up.
pub(super) async fn read_choice(choices: &[PauseChoice]) -> PauseChoice {
    // What was typed during the run is no answer to this question.
    let _ = tcflush(io::stdin(), FlushArg::TCIFLUSH);

    while let Some(answer) = read_line().await {
        if let Some(choice) = choices.iter().find(|choice| choice.is_meant_by(&answer)) {
            return *choice;
        }
        let keys: Vec<&str> = choices.iter().map(|choice| choice.key()).collect();
        stderr::print(&format!(
            "The run is paused. Type one of {}, and press Enter.",
            keys.join(", ")
        ));
    }
    PauseChoice::CleanUp
}

/// A read cannot be cancelled, and tokio would wait for one of its own at the exit.
async fn read_line() -> Option<String> {
    let (sender, receiver) = oneshot::channel();
    thread::spawn(move || {
        let line = io::BufRead::split(io::stdin().lock(), b'\n').next();
        sender.send(line.and_then(Result::ok))
    });
    let line = receiver.await.ok()??;
    Some(String::from_utf8_lossy(&line).into_owned())
}
