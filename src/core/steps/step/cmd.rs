//! `cmd`: runs a program on this machine.

use std::io;
use std::path::{PathBuf, absolute};
use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::command_env::CommandEnv;
use super::command_kubeconfig::CommandKubeconfig;
use super::command_output::OutputPublisher;
use super::shell_words::{Words, split_commands};
use super::{CaseContext, PlannedCluster, Prerequisite, Result, RunStep, StepError, TaskContext};
use crate::fault::{EtcdMethod, StepActivity};
use joinder_cluster::Topology;
use joinder_cluster::watched::publish_notice;
use joinder_model::event::WatchNotice;
use joinder_model::workflow::expand::escape_templates;
use joinder_model::workflow::{ARTIFACTS_PLACEHOLDER, Findings, KeyPath};
use joinder_system::process::{self, ProcessExit, ProcessResult, Program};
use joinder_system::secret::Redactor;
use joinder_system::shell;

/// Time between SIGTERM and SIGKILL.
const GRACE_PERIOD: Duration = Duration::from_secs(10);
const USE_ARGS: &str = "put the arguments into `args: [..]`";

/// Runs a command on the machine where joinder runs.
///
/// ```yaml
/// - name: list the pods
///   cmd: kubectl
///   args: [get, pods, -A]
/// ```
///
/// The command has joinder's environment, the `env` of the file, and `ARTIFACTS`: the directory of the case's artifacts. `{{ .env.ARTIFACTS
/// }}` is the same directory. There is no shell and no standard input. The output goes to `task-NN-NAME-log.txt` in the artifacts.
///
/// If the workflow creates nodes, `KUBECONFIG` leads to the test cluster, also before `init`, unless the file's `env` sets it. joinder tells
/// `sudo` to keep that variable. `{{ .env.KUBECONFIG }}` is an error, because it would name your own cluster. In a workflow without nodes, the
/// command keeps your `KUBECONFIG`.
///
/// Fails with any exit code except 0. Processes that the command leaves in the background are killed, with a warning.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Cmd {
    /// The executable: a path, or a name that is looked up in `PATH`.
    #[serde(rename = "cmd")]
    pub program: String,
    /// Its arguments.
    #[serde(default)]
    pub args: Vec<String>,
    /// The directory to run it in. Default: the current directory, not that of the workflow.
    pub dir: Option<PathBuf>,
    /// Whether it is the command of `joinder run -- COMMAND`.
    #[serde(skip)]
    pub is_wrapped: bool,
}

#[async_trait(?Send)]
impl RunStep for Cmd {
    fn prerequisite(&self) -> Prerequisite {
        Prerequisite::Nothing
    }

    fn describe(&self) -> String {
        let argv = std::iter::once(&self.program).chain(&self.args);
        format!("run {}", shell::abbreviated_command_line(argv))
    }

    fn kubeadm_activity(&self, _: &Topology) -> Option<StepActivity> {
        // The program may run kubeadm, so a fault can wait for any call to etcd.
        Some(StepActivity {
            etcd_calls: EtcdMethod::ALL,
            ..StepActivity::default()
        })
    }

    fn check(&self, path: &KeyPath, _: &mut PlannedCluster, findings: &mut Findings<'_>) {
        if self.has_arguments_in_program() {
            let message = format!(
                "`cmd` must be only a program, but {:?} contains arguments",
                self.program
            );
            findings.report_with_help(path, message, USE_ARGS);
        }
    }

    async fn run(&self, context: &CaseContext, task: &TaskContext<'_>) -> Result<()> {
        if self.is_wrapped {
            Box::pin(self.run_wrapped(context)).await
        } else if context.creates_nodes() {
            Box::pin(self.run_against_test_cluster(context, task)).await
        } else {
            self.run_with_env(context, task, &context.env).await
        }
    }
}

impl Cmd {
    /// A path may contain spaces, and may not exist until an earlier task has run. So this is only true if it is clear.
    fn has_arguments_in_program(&self) -> bool {
        let Some((first_word, _)) = self.program.split_once(char::is_whitespace) else {
            return false;
        };
        let is_file = |path: &str| self.dir.clone().unwrap_or_default().join(path).is_file();

        let has_flag = self.program.contains(" -");
        !is_file(&self.program) && (!self.program.contains('/') || has_flag || is_file(first_word))
    }

    /// The program and its arguments, among which may be a shell script.
    pub fn unquoted_line(&self) -> String {
        format!("{} {}", self.program, self.args.join(" "))
    }

    /// The same command as a workflow has to write it, where `{{` would begin a template.
    pub fn with_escaped_templates(&self) -> Self {
        Self {
            program: escape_templates(&self.program),
            args: self.args.iter().map(|arg| escape_templates(arg)).collect(),
            ..self.clone()
        }
    }

    pub fn words(&self) -> Words {
        let words = std::iter::once(&self.program).chain(&self.args);
        words.cloned().collect()
    }

    pub(super) fn simple_commands(&self) -> Vec<Words> {
        split_commands(self.words())
    }

    /// joinder never sees its output, and so can neither damage nor leak it.
    async fn run_wrapped(&self, context: &CaseContext) -> Result<()> {
        let program = Program {
            program: self.program.clone(),
            args: self.args.clone(),
            env: context.env.clone(),
            ..Program::default()
        };
        let ended = process::run_wrapped(&program).await;
        let notice = WatchNotice::CommandEnded {
            exit_code: ended.code,
            was_interrupted: ended.was_interrupted,
        };
        publish_notice(&context.events, notice);

        let result = ProcessResult::without_leftovers(ended.exit);
        check_exit(&program, result, &context.redactor())
    }

    async fn run_against_test_cluster(
        &self,
        context: &CaseContext,
        task: &TaskContext<'_>,
    ) -> Result<()> {
        let file_error =
            |error: io::Error| StepError::failed("cannot write the command's kubeconfig", error);
        let mut env = CommandEnv::new(context).map_err(file_error)?;

        // This file outlasts the task, and so does a command's change to it, such as that of the namespace.
        if let Some(path) = context.saved_kubeconfig() {
            env.use_kubeconfig(&path, context);
            return self.run_with_env(context, task, env.variables()).await;
        }

        let mut kubeconfig = CommandKubeconfig::write(env.dir(), context)
            .await
            .map_err(file_error)?;
        env.use_kubeconfig(&kubeconfig.path, context);
        let command = self.run_with_env(context, task, env.variables());
        kubeconfig.keep_current_during(context, command).await
    }

    /// Runs the program on this machine, and publishes each line of its output as an event, without secrets. Warns of processes
    /// that the program has left running in the background. `env` is added to joinder's own environment.
    pub(super) async fn run_with_env(
        &self,
        context: &CaseContext,
        task: &TaskContext<'_>,
        env: &[(String, String)],
    ) -> Result<()> {
        let program = self.program_with_artifacts_dir(context, env);
        let redactor = context.redactor();
        // The program runs on this machine, so its output belongs to no node.
        let node_name = "";
        let mut output = OutputPublisher::new(&context.events, task.index, node_name, &redactor);

        let result = process::run(
            &program,
            GRACE_PERIOD,
            task.stop,
            |pipe, text, continues| {
                output.publish(pipe, &text, continues);
            },
        )
        .await;

        if !result.leaked.is_empty() {
            context.events.warn(format!(
                "{} left processes running, which joinder killed: {}",
                redactor.redact(&program.program),
                redactor.redact(&result.leaked.join(", "))
            ));
        }
        check_exit(&program, result, &redactor)
    }

    /// The program to run. If the case has a folder for artifacts (its logs and reports), the program is told where that is.
    fn program_with_artifacts_dir(
        &self,
        context: &CaseContext,
        env: &[(String, String)],
    ) -> Program {
        let mut program = Program {
            program: self.program.clone(),
            args: self.args.clone(),
            dir: self.dir.clone(),
            env: env.to_vec(),
            merge_streams: false,
        };
        if let Some(dir) = context.artifacts_dir()
            && let Ok(absolute_dir) = absolute(dir)
        {
            set_artifacts_dir(&mut program, &absolute_dir.display().to_string());
        }
        program
    }
}

/// Tells a program the folder for artifacts, which was not known yet when the workflow was planned. The folder replaces its placeholder
/// in the program's path, arguments and working folder, and becomes the environment variable `ARTIFACTS`.
fn set_artifacts_dir(command: &mut Program, artifacts_dir: &str) {
    command.program = command
        .program
        .replace(ARTIFACTS_PLACEHOLDER, artifacts_dir);
    for arg in &mut command.args {
        *arg = arg.replace(ARTIFACTS_PLACEHOLDER, artifacts_dir);
    }
    if let Some(dir) = &mut command.dir {
        *dir = dir
            .to_string_lossy()
            .replace(ARTIFACTS_PLACEHOLDER, artifacts_dir)
            .into();
    }

    // It goes first in the list, so that an `ARTIFACTS` in the workflow's `env` overrides it.
    command
        .env
        .insert(0, ("ARTIFACTS".to_owned(), artifacts_dir.to_owned()));
}

/// Fails unless the program has exited with code 0. Also fails if it has left processes behind that could not be
/// killed.
fn check_exit(program: &Program, result: ProcessResult, redactor: &Redactor) -> Result<()> {
    // The task shows its arguments. They may be a whole script, which would hide the exit code.
    let command = redactor.redact(&program.program);

    match result.exit {
        ProcessExit::Exited(0) => check_no_survivors(&command, &result.survivors, redactor),
        ProcessExit::Exited(_) | ProcessExit::Signalled(_) => {
            Err(StepError::Failed(result.exit.to_string()))
        }
        ProcessExit::Stopped => {
            check_no_survivors(&command, &result.survivors, redactor)?;
            Err(StepError::Stopped)
        }
        ProcessExit::NotStarted(mut reason) => {
            if command.contains(' ') {
                reason = format!("{reason}; if `cmd` is more than a path, {USE_ARGS}");
            }
            let reason = redactor.redact(&reason);
            Err(StepError::NotStarted { command, reason })
        }
    }
}

fn check_no_survivors(command: &str, survivors: &[String], redactor: &Redactor) -> Result<()> {
    if survivors.is_empty() {
        return Ok(());
    }
    Err(StepError::Failed(format!(
        "{command} has ended, but these processes of it could not be killed: {}",
        redactor.redact(&survivors.join(", "))
    )))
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
            assert!(
                message.contains("login") || message == "exit code 1",
                "{message}"
            );
            assert!(!message.contains("hunter2"), "{message}");
        }
    }

    #[test]
    fn a_path_with_a_space_that_does_not_start_gets_a_hint() {
        for (path, has_hint) in [("./built-later all", true), ("./built-later", false)] {
            let program = Program {
                program: path.to_owned(),
                ..Program::default()
            };
            let result = ProcessResult::without_leftovers(ProcessExit::NotStarted("no".into()));

            let error = check_exit(&program, result, &Redactor::new([])).expect_err("it fails");

            assert_eq!(error.to_string().contains(USE_ARGS), has_hint, "{error}");
        }
    }
}
