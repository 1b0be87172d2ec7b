//! Runs a plan of version 1 by kinder's rules: one process after the other, and after a failure only forced tasks.
//!
//! Two things differ from kinder. Forced tasks also run after `--exit-on-task-error` and after a signal. A process gets SIGTERM before
//! SIGKILL; a second signal kills it immediately. Processes that a task leaves behind keep running, as with kinder: one may be a
//! container engine that the task has restarted.

use std::path::Path;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::event::{Event, Outcome};
use crate::image::executable;
use crate::plan::{Plan, Step, Task};
use crate::runner::{CaseResult, cleanup};
use crate::state::Bus;
use crate::step::Cmd;
use crate::sys;
use crate::sys::process::{self, End, Program};
use crate::sys::redact::Redactor;
use crate::sys::stop::Stop;

/// Time between SIGTERM and SIGKILL.
const GRACE: Duration = Duration::from_secs(10);

/// Runs all tasks and reports each exactly once.
pub async fn run_v1(plan: &Plan, events: &Bus, stop: &Stop) -> CaseResult {
    let mut result = CaseResult::default();
    // these keep reading the output of processes that tasks have left running
    let mut others = JoinSet::new();
    // why only forced tasks still run
    let mut over = Over::default();
    // the second signal ends cleanup; or the third, if an ordinary task was still ending at the second
    let mut cleaning = cleanup(stop);
    for warning in &plan.topology.warnings {
        events.warn(warning.clone());
    }
    for task in &plan.tasks {
        over.canceled |= stop.soft.is_cancelled();
        let reason = match task.force {
            true if cleaning.hard.is_cancelled() => {
                Some("skipping because task workflow was canceled by the user twice")
            }
            true => None,
            false => over.reason(),
        };
        if let Some(reason) = reason {
            publish(
                task,
                &Outcome::Skipped {
                    reason: reason.into(),
                },
                false,
                Duration::ZERO,
                events,
            );
            continue;
        }
        events.publish(Event::TaskStarted {
            index: task.index,
            name: task.name.clone(),
        });
        let began = Instant::now();
        let own = if task.force { &cleaning } else { stop };
        let outcome = run_one(task, &plan.env, own, events, &mut others).await;
        if !task.force && stop.hard.is_cancelled() {
            cleaning = Stop {
                soft: stop.last.child_token(),
                hard: stop.last.clone(),
                ..stop.clone()
            };
        }
        let counts = counts(&outcome, task.ignore_error);
        publish(task, &outcome, counts, began.elapsed(), events);
        if !counts {
            continue;
        }
        // the exit code reports a stop; the task has not failed
        if outcome != Outcome::Stopped {
            result.failed.get_or_insert_with(|| task.name.clone());
        }
        match outcome {
            Outcome::TimedOut { .. } => over.timed_out = true,
            Outcome::Stopped => over.canceled = true,
            _ => over.failed = true,
        }
    }
    result.stopped = result.failed.is_none() && stop.soft.is_cancelled();
    result
}

/// What has happened so far that makes ordinary tasks be skipped.
#[derive(Debug, Default)]
struct Over {
    failed: bool,
    timed_out: bool,
    canceled: bool,
}

impl Over {
    /// Why an ordinary task is skipped, in kinder's words and order of precedence.
    fn reason(&self) -> Option<&'static str> {
        let reasons = [
            (self.failed, "skipping because a predecessor task failed"),
            (
                self.timed_out,
                "skipping because a predecessor task timed-out",
            ),
            (
                self.canceled,
                "skipping because task workflow was canceled by the user",
            ),
        ];
        reasons
            .into_iter()
            .find_map(|(is, reason)| is.then_some(reason))
    }
}

/// `ignoreError` covers only a non-zero exit code, not a program that could not be started, a timeout or a stop.
fn counts(outcome: &Outcome, ignore_error: bool) -> bool {
    match outcome {
        Outcome::Passed | Outcome::Skipped { .. } => false,
        Outcome::Failed { .. } => !ignore_error,
        Outcome::NotStarted { .. } | Outcome::TimedOut { .. } | Outcome::Stopped => true,
    }
}

fn publish(task: &Task, outcome: &Outcome, counts: bool, took: Duration, events: &Bus) {
    events.publish(Event::TaskFinished {
        index: task.index,
        name: task.name.clone(),
        outcome: outcome.clone(),
        counts,
        took,
    });
}

async fn run_one(
    task: &Task,
    env: &[(String, String)],
    stop: &Stop,
    events: &Bus,
    others: &mut JoinSet<()>,
) -> Outcome {
    let Step::Cmd(cmd) = &task.step else {
        return Outcome::NotStarted {
            reason: format!("version 1 does not support the step {}", task.step.key()),
        };
    };
    let program = match program(cmd, env) {
        Ok(program) => program,
        Err(reason) => return Outcome::NotStarted { reason },
    };
    let part = stop.part();
    let redact = Redactor::default();
    let mut lines = redact.lines();
    let hear = |_, line: String, more| {
        let line = lines.piece(&line, more);
        events.publish(Event::Output {
            index: task.index,
            node: String::new(),
            error: false,
            line,
        });
    };
    let running = process::follow(&program, GRACE, &part, hear, Some(others));
    tokio::pin!(running);
    let mut late = false;
    let ran = tokio::select! {
        biased;
        ran = &mut running => ran,
        () = sleep(task.timeout.0) => {
            late = true;
            part.soft.cancel();
            running.await
        }
    };
    for (what, all) in [
        ("leaves processes running", &ran.leaked),
        ("LEFT processes that could not be ended", &ran.left),
    ] {
        if !all.is_empty() {
            events.warn(format!(
                "{} {what}: {}",
                cmd.program,
                redact.apply(&all.join(", "))
            ));
        }
    }
    match ran.end {
        _ if late => Outcome::TimedOut {
            limit: task.timeout.0,
        },
        End::Exited(0) => Outcome::Passed,
        End::Exited(code) => Outcome::Failed {
            reason: format!("exit status {code}"),
        },
        End::Signalled(_) => Outcome::Failed {
            reason: ran.end.to_string(),
        },
        End::NotStarted(reason) => Outcome::NotStarted { reason },
        End::Stopped => Outcome::Stopped,
    }
}

/// The program, with both output streams in one file, as in kinder. It is looked up in joinder's `PATH`, even if the file sets another.
fn program(cmd: &Cmd, env: &[(String, String)]) -> Result<Program, String> {
    let Cmd {
        mut program,
        args,
        dir,
    } = cmd.clone();
    if !program.contains('/') {
        let path = sys::env::var("PATH").unwrap_or_default();
        let found = path
            .split(':')
            .map(|dir| Path::new(dir).join(&program))
            .find(|path| executable(path));
        let help = ": joinder can take its place: `ln -s \"$(command -v joinder)\" DIR/kinder`";
        let help = if program == "kinder" { help } else { "" };
        program = found
            .ok_or_else(|| format!("there is no program {program:?} in PATH{help}"))?
            .display()
            .to_string();
    }
    Ok(Program {
        program,
        args,
        dir,
        env: env.to_vec(),
        joined: true,
    })
}
