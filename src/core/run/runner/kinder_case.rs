//! Runs a plan of version 1 by kinder's rules: one process after the other, and after a failure only forced tasks.
//!
//! Two things differ from kinder. Forced tasks also run after `--exit-on-task-error` and after a signal. A process gets SIGTERM before
//! SIGKILL; a second signal kills it immediately. Processes that a task leaves behind keep running, as with kinder: one may be a
//! container engine that the task has restarted.

use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::task::{TaskResult, publish_task_end, publish_task_start, stop_for_cleanup};
use super::watched_cluster::WatchContext;
use joinder_checks::judge::{CaseResult, CustomPrograms, LiveJudge};
use joinder_checks::plan::{Language, Plan, Step, Task};
use joinder_containers::image::is_executable_file;
use joinder_model::event::{Event, Outcome};
use joinder_model::state::Bus;
use joinder_steps::step::Cmd;
use joinder_system::env;
use joinder_system::process::{self, ProcessExit, ProcessResult, Program};
use joinder_system::secret::Redactor;
use joinder_system::stop::Stop;

/// Time between SIGTERM and SIGKILL.
const GRACE_PERIOD: Duration = Duration::from_secs(10);

/// Whether the workflow is in the language of the tool kinder (`version: 1`), and so only runs commands.
pub fn is_kinder_workflow(plan: &Plan) -> bool {
    matches!(plan.language, Language::V1 { .. })
}

/// Runs the tasks of a workflow in kinder's language one after the other, and reports each exactly
/// once. After a failure, a timeout or a signal, only tasks with `force: true` still run.
pub(super) async fn run_kinder_case(context: &WatchContext<'_>) -> CaseResult {
    let WatchContext {
        plan, events, stop, ..
    } = *context;
    for warning in plan.warnings() {
        events.warn(warning.clone());
    }

    // kinder's files cannot have `failFast`, so no violation requests this stop.
    let judge = LiveJudge::start(plan, CustomPrograms::default(), events, stop);
    let mut case = KinderCase {
        judge: &judge,
        env: plan.env.clone(),
        events,
        stop,
        // These tasks clean up, so the first Ctrl-C must not stop them.
        forced_tasks_stop: stop_for_cleanup(stop),
        interruption: None,
        output_readers: JoinSet::new(),
    };
    let run_tasks = async |job_variable: Option<_>| {
        case.env.extend(job_variable);
        for task in &plan.tasks {
            case.run_or_skip(task).await;
        }
    };
    let watched_tasks = Box::pin(context.watch_during(run_tasks));
    judge.record_signal_during(stop, watched_tasks).await;

    // A failure takes precedence over a Ctrl-C.
    let result = judge.finish();
    CaseResult {
        stopped: result.stopped && result.first_failure.is_none(),
        ..result
    }
}

/// Why only forced tasks still run. If several reasons apply, kinder reports the one that is
/// declared last here.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Interruption {
    Canceled,
    TimedOut,
    Failed,
}

impl Interruption {
    /// kinder's message for a task that is skipped for this reason.
    fn skip_reason(self) -> &'static str {
        match self {
            Self::Canceled => "skipping because task workflow was canceled by the user",
            Self::TimedOut => "skipping because a predecessor task timed-out",
            Self::Failed => "skipping because a predecessor task failed",
        }
    }
}

struct KinderCase<'a> {
    judge: &'a LiveJudge,
    env: Vec<(String, String)>,
    events: &'a Bus,
    stop: &'a Stop,
    /// Ends tasks with `force: true`: at the second Ctrl-C, or at the third if the second one was
    /// used to kill another task.
    forced_tasks_stop: Stop,
    interruption: Option<Interruption>,
    /// These keep reading the output of processes that tasks have left running.
    output_readers: JoinSet<()>,
}

impl KinderCase<'_> {
    async fn run_or_skip(&mut self, task: &Task) {
        // After Ctrl-C, `skip_reason` finds this interruption, and skips the tasks that are not forced.
        if self.stop.soft.is_cancelled() {
            self.record_interruption(Interruption::Canceled);
        }

        match self.skip_reason(task) {
            Some(reason) => {
                let result = TaskResult::skipped(reason);
                publish_task_end(task, &result, Duration::ZERO, self.events);
            }
            None => self.run_task(task).await,
        }
    }

    /// Remembers why the remaining tasks are skipped. Of several reasons, the most severe one is
    /// kept.
    fn record_interruption(&mut self, interruption: Interruption) {
        self.interruption = self.interruption.max(Some(interruption));
    }

    /// kinder's message if the task must be skipped; `None` if it runs. Tasks with `force: true`
    /// are only skipped after a repeated Ctrl-C.
    fn skip_reason(&self, task: &Task) -> Option<&'static str> {
        if !task.force {
            self.interruption.map(Interruption::skip_reason)
        } else if self.forced_tasks_stop.hard.is_cancelled() {
            Some("skipping because task workflow was canceled by the user twice")
        } else {
            None
        }
    }

    /// Runs the command of a task in a kinder workflow, and reports its start and its result. A
    /// failure is remembered, so that the following tasks are skipped.
    async fn run_task(&mut self, task: &Task) {
        publish_task_start(task, self.events);
        let started = Instant::now();
        let outcome = match self.resolve_command(task) {
            Ok(command) => self.run_command(task, &command).await,
            Err(error) => Outcome::NotStarted {
                reason: error.to_string(),
            },
        };

        // If a second Ctrl-C (`stop.hard`) has killed a task that is not forced, the forced ones must still clean up.
        if !task.force && self.stop.hard.is_cancelled() {
            self.let_forced_tasks_run_until_third_signal();
        }

        let mut result = TaskResult::decide(task, &outcome, self.judge);
        // kinder reports a task that was stopped as failed, which does not fail the case.
        result.fails_case |= outcome == Outcome::Stopped;
        publish_task_end(task, &result, started.elapsed(), self.events);
        if result.fails_case {
            self.record_failure(&result.outcome);
        }
    }

    /// Lets tasks with `force: true` run although the second Ctrl-C (`stop.hard`) has come. Only a
    /// third one (`stop.after_hard`) ends them.
    fn let_forced_tasks_run_until_third_signal(&mut self) {
        self.forced_tasks_stop = Stop {
            soft: self.stop.after_hard.child_token(),
            hard: self.stop.after_hard.clone(),
            ..self.stop.clone()
        };
    }

    /// Records that a task has failed, timed out or was stopped, so that the following tasks are
    /// skipped.
    fn record_failure(&mut self, outcome: &Outcome) {
        let interruption = match outcome {
            Outcome::TimedOut { .. } => Interruption::TimedOut,
            Outcome::Stopped => Interruption::Canceled,
            _ => Interruption::Failed,
        };
        self.record_interruption(interruption);
    }

    /// Turns the task's `cmd` step into a program that can be started. As in a shell, a name
    /// without `/` is searched in `PATH`.
    fn resolve_command(&self, task: &Task) -> Result<TaskCommand, StartError> {
        let Step::Cmd(Cmd {
            program, args, dir, ..
        }) = &task.step
        else {
            return Err(StartError::UnsupportedStep(task.step.key().to_owned()));
        };
        let path = if program.contains('/') {
            program.clone()
        } else {
            find_in_path(program)?.display().to_string()
        };

        Ok(TaskCommand {
            name: program.clone(),
            // Both output streams go to one file, as in kinder.
            program: Program {
                program: path,
                args: args.clone(),
                dir: dir.clone(),
                env: self.env.clone(),
                merge_streams: true,
            },
        })
    }

    /// Runs a task's command, and publishes its output without secrets. At the task's timeout the
    /// process gets SIGTERM, and after a grace period SIGKILL.
    async fn run_command(&mut self, task: &Task, command: &TaskCommand) -> Outcome {
        let events = self.events;
        let timeout = task.timeout.duration();
        // The program gets a stop token of its own, so that its timeout does not stop the whole run.
        let program_stop = self.stop_for(task).child();
        let redactor = Redactor::default();
        // A secret may be split between two pieces of the output, so this redactor remembers earlier pieces.
        let mut line_redactor = redactor.lines();

        // Processes that the command leaves in the background keep running, and `output_readers`
        // drains their output.
        let running = process::run_with_background(
            &command.program,
            GRACE_PERIOD,
            &program_stop,
            // A long line arrives in several pieces.
            |_pipe, piece, line_continues| {
                let text = line_redactor.redact_piece(&piece, line_continues);
                events.publish(output_event(task, text));
            },
            Some(&mut self.output_readers),
        );
        let ended = stop_at_timeout(running, timeout, &program_stop).await;

        warn_of_remaining_processes(&command.name, &ended.result, &redactor, events);
        if ended.timed_out {
            Outcome::TimedOut { timeout }
        } else {
            outcome_of_exit(ended.result.exit)
        }
    }

    /// The stop that the task obeys: one with `force: true` outlasts the first Ctrl-C.
    fn stop_for(&self, task: &Task) -> &Stop {
        if task.force {
            &self.forced_tasks_stop
        } else {
            self.stop
        }
    }
}

struct EndedProgram {
    result: ProcessResult,
    timed_out: bool,
}

/// Waits for a running program. If it has not ended after `timeout`, asks it to end through
/// `program_stop`, and waits until it has.
async fn stop_at_timeout(
    running: impl Future<Output = ProcessResult>,
    timeout: Duration,
    program_stop: &Stop,
) -> EndedProgram {
    tokio::pin!(running);
    tokio::select! {
        biased;
        result = &mut running => EndedProgram { result, timed_out: false },
        () = sleep(timeout) => {
            program_stop.soft.cancel();
            EndedProgram { result: running.await, timed_out: true }
        }
    }
}

/// The event for a line of a task's output. The command runs on this machine, so the event names no
/// node, and its two output streams are merged into one.
fn output_event(task: &Task, line: String) -> Event {
    Event::Output {
        task_index: task.index,
        node: String::new(),
        is_stderr: false,
        line,
    }
}

struct TaskCommand {
    /// The program as the workflow names it.
    name: String,
    program: Program,
}

#[derive(Debug, thiserror::Error)]
enum StartError {
    #[error("version 1 does not support the step {0}")]
    UnsupportedStep(String),
    #[error("there is no program {0:?} in PATH")]
    ProgramNotFound(String),
    #[error(
        "there is no program \"kinder\" in PATH: joinder can take its place: `ln -s \"$(command -v joinder)\" DIR/kinder`"
    )]
    KinderNotFound,
}

/// Finds a program in joinder's own `PATH`, even if the workflow sets another one.
fn find_in_path(program: &str) -> Result<PathBuf, StartError> {
    for folder in env::var("PATH").unwrap_or_default().split(':') {
        let path = Path::new(folder).join(program);
        if is_executable_file(&path) {
            return Ok(path);
        }
    }

    if program == "kinder" {
        Err(StartError::KinderNotFound)
    } else {
        Err(StartError::ProgramNotFound(program.to_owned()))
    }
}

/// Warns of the child processes that are still running after a task's program has ended. `redactor`
/// removes secrets from their command lines.
fn warn_of_remaining_processes(
    program: &str,
    result: &ProcessResult,
    redactor: &Redactor,
    events: &Bus,
) {
    if !result.leaked.is_empty() {
        let left_running = result.leaked.join(", ");
        events.warn(format!(
            "{program} leaves processes running: {}",
            redactor.redact(&left_running)
        ));
    }
    if !result.survivors.is_empty() {
        let unkillable = result.survivors.join(", ");
        events.warn(format!(
            "{program} LEFT processes that could not be ended: {}",
            redactor.redact(&unkillable)
        ));
    }
}

fn outcome_of_exit(exit: ProcessExit) -> Outcome {
    match exit {
        ProcessExit::Exited(0) => Outcome::Passed,
        ProcessExit::Exited(code) => Outcome::Failed {
            reason: format!("exit status {code}"),
        },
        ProcessExit::Signalled(_) => Outcome::Failed {
            reason: exit.to_string(),
        },
        ProcessExit::NotStarted(reason) => Outcome::NotStarted { reason },
        ProcessExit::Stopped => Outcome::Stopped,
    }
}
