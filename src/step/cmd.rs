//! `cmd`: runs a program on this machine.

use std::path::{PathBuf, absolute};
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::{CaseContext, PlannedCluster, Prerequisite, Result, RunStep, StepError, TaskContext};
use crate::cluster::Topology;
use crate::event::Event;
use crate::fault::{EtcdMethod, StepActivity};
use crate::sys::process::{self, Pipe, ProcessExit, ProcessResult, Program};
use crate::sys::secret::Redactor;
use crate::sys::shell;
use crate::workflow::{ARTIFACTS_PLACEHOLDER, Findings, KeyPath};

/// Time between SIGTERM and SIGKILL.
const GRACE_PERIOD: Duration = Duration::from_secs(10);

/// Runs a program on the machine where joinder runs.
///
/// ```yaml
/// - name: list the pods
///   cmd: bash
///   args: [-c, 'kubectl --kubeconfig "$ARTIFACTS/kubeconfig" get pods -A']
/// ```
///
/// The program has joinder's environment, the `env` of the file, and `ARTIFACTS`: the folder of the case's artifacts. `{{ .env.ARTIFACTS
/// }}` is the same folder. There is no shell and no standard input. The output goes to `task-NN-NAME-log.txt` in the artifacts.
///
/// Fails with any exit code except 0. Processes that the program leaves in the background are killed, with a warning.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Cmd {
    /// The program: a path, or a name that is looked up in `PATH`.
    #[serde(rename = "cmd")]
    pub program: String,
    /// Its arguments.
    #[serde(default)]
    pub args: Vec<String>,
    /// The folder to run it in. Default: joinder's own.
    pub dir: Option<PathBuf>,
}

impl RunStep for Cmd {
    fn prerequisite(&self) -> Prerequisite {
        Prerequisite::Nothing
    }

    fn describe(&self) -> String {
        let argv = std::iter::once(&self.program).chain(&self.args);
        format!("run {}", shell::abbreviated_command_line(argv))
    }

    fn fault_points(&self, _: &Topology) -> Option<StepActivity> {
        // The program may run kubeadm, so a fault can wait for any call to etcd.
        Some(StepActivity {
            calls: EtcdMethod::ALL,
            ..StepActivity::default()
        })
    }

    fn check(&self, path: &KeyPath, _: &mut PlannedCluster, findings: &mut Findings<'_>) {
        if self.program.contains(char::is_whitespace) && !self.program.contains('/') {
            let message = format!(
                "`cmd` must be only a program, but {:?} contains arguments",
                self.program
            );
            findings.report_with_help(path, message, "put the arguments into `args: [..]`");
        }
    }

    /// Runs the program on this machine, and publishes each line of its output as an event, without secrets.
    async fn run(&self, context: &CaseContext, task: &TaskContext<'_>) -> Result<()> {
        let program = self.program_with_artifacts_dir(context);
        let redactor = context.redactor();
        let mut stdout_redactor = redactor.lines();
        let mut stderr_redactor = redactor.lines();

        let result = process::run(
            &program,
            GRACE_PERIOD,
            task.stop,
            |pipe, text, continues| {
                let line = match pipe {
                    Pipe::Out => stdout_redactor.apply_to_piece(&text, continues),
                    Pipe::Err => stderr_redactor.apply_to_piece(&text, continues),
                };
                context.events.publish(Event::Output {
                    task_index: task.index,
                    node: String::new(),
                    is_stderr: pipe == Pipe::Err,
                    line,
                });
            },
        )
        .await;

        if !result.leaked.is_empty() {
            context.events.warn(format!(
                "{} left processes running, which joinder killed: {}",
                redactor.apply(&program.program),
                redactor.apply(&result.leaked.join(", "))
            ));
        }
        check_exit(&program, result, &redactor)
    }
}

impl Cmd {
    /// The program to run, with the artifacts folder filled in: in place of its placeholder in the program's path, arguments and
    /// working folder, and as the variable `ARTIFACTS`. The folder is not known yet when the workflow is planned.
    fn program_with_artifacts_dir(&self, context: &CaseContext) -> Program {
        let mut command = Program {
            program: self.program.clone(),
            args: self.args.clone(),
            dir: self.dir.clone(),
            env: context.env.clone(),
            merge_streams: false,
        };
        let Some(Ok(artifacts_dir)) = context.artifacts_dir().map(absolute) else {
            return command;
        };

        let artifacts = artifacts_dir.display().to_string();
        let fill_in = |text: &str| text.replace(ARTIFACTS_PLACEHOLDER, &artifacts);
        command.program = fill_in(&command.program);
        for arg in &mut command.args {
            *arg = fill_in(arg);
        }
        if let Some(dir) = &mut command.dir {
            *dir = fill_in(&dir.to_string_lossy()).into();
        }

        // Later variables override earlier ones, so the workflow's `env` can still set another value.
        command.env.insert(0, ("ARTIFACTS".to_owned(), artifacts));
        command
    }
}

/// Turns the way in which the program has ended into the step's result. The step passes if the exit code is 0, and all processes
/// that the program left in the background could be killed (`survivors` are those that could not).
fn check_exit(program: &Program, result: ProcessResult, redactor: &Redactor) -> Result<()> {
    let mut argv = program.args.clone();
    argv.insert(0, program.program.clone());
    let command = redactor.apply(&argv.join(" "));

    match result.exit {
        ProcessExit::NotStarted(reason) => Err(StepError::NotStarted {
            command,
            reason: redactor.apply(&reason),
        }),
        ProcessExit::Stopped if result.survivors.is_empty() => Err(StepError::Stopped),
        ProcessExit::Exited(0) if result.survivors.is_empty() => Ok(()),
        ProcessExit::Exited(0) | ProcessExit::Stopped => Err(StepError::Failed(format!(
            "{command} has ended, but these processes of it could not be killed: {}",
            redactor.apply(&result.survivors.join(", "))
        ))),
        exit @ (ProcessExit::Exited(_) | ProcessExit::Signalled(_)) => {
            Err(StepError::failed(command, exit))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_failure_shows_a_secret() {
        let redactor = Redactor::new(["hunter2".to_owned()]);
        let program = Program {
            program: "login".to_owned(),
            args: vec!["hunter2".to_owned()],
            ..Program::default()
        };

        for exit in [
            ProcessExit::NotStarted("no folder hunter2".to_owned()),
            ProcessExit::Stopped,
            ProcessExit::Exited(0),
            ProcessExit::Exited(1),
        ] {
            let result = ProcessResult {
                exit,
                leaked: Vec::new(),
                survivors: vec!["4711 (login hunter2)".to_owned()],
            };

            let error = check_exit(&program, result, &redactor).expect_err("it fails");

            let message = error.to_string();
            assert!(message.contains("login"), "{message}");
            assert!(!message.contains("hunter2"), "{message}");
        }
    }
}
