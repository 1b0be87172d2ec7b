//! `cmd`: runs a program on this machine.

use std::path::{PathBuf, absolute};
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::{Needs, Result, RunStep, Shape, StepError, TaskContext, World};
use crate::cluster::Topology;
use crate::event::Event;
use crate::fault::{EtcdCall, FaultPoints};
use crate::sys::process::{self, End, Pipe, Program};
use crate::sys::shell;
use crate::workflow::{ARTIFACTS, Findings, Path};

/// Time between SIGTERM and SIGKILL.
const GRACE: Duration = Duration::from_secs(10);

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
    fn needs(&self) -> Needs {
        Needs::Nothing
    }

    fn describe(&self) -> String {
        format!(
            "run {}",
            shell::short([&self.program].into_iter().chain(&self.args))
        )
    }

    fn fault_points(&self, _: &Topology) -> Option<FaultPoints> {
        // any program may call kubeadm
        Some(FaultPoints {
            calls: EtcdCall::ALL,
            ..FaultPoints::default()
        })
    }

    fn check(&self, at: &Path, _: &mut Shape, findings: &mut Findings<'_>) {
        if self.program.contains(char::is_whitespace) && !self.program.contains('/') {
            let what = format!(
                "`cmd` must be only a program, but {:?} contains arguments",
                self.program
            );
            findings.wrong_with(at, what, "put the arguments into `args: [..]`");
        }
    }

    async fn run(&self, world: &World, task: &TaskContext<'_>) -> Result<()> {
        let redact = world.redactor();
        let (mut out, mut err) = (redact.lines(), redact.lines());
        let program = self.program(world);
        let ran = process::run(&program, GRACE, task.stop, |pipe, line, more| {
            let line = match pipe {
                Pipe::Out => out.piece(&line, more),
                Pipe::Err => err.piece(&line, more),
            };
            world.events.publish(Event::Output {
                index: task.index,
                node: String::new(),
                error: pipe == Pipe::Err,
                line,
            });
        });
        let ran = ran.await;
        if !ran.leaked.is_empty() {
            world.events.warn(format!(
                "{} left processes running, which joinder killed: {}",
                program.program,
                redact.apply(&ran.leaked.join(", "))
            ));
        }
        let what = [&program.program]
            .into_iter()
            .chain(&program.args)
            .cloned()
            .collect::<Vec<_>>()
            .join(" ");
        match ran.end {
            End::NotStarted(why) => Err(StepError::NotStarted { what, why }),
            End::Stopped if ran.left.is_empty() => Err(StepError::Stopped),
            End::Exited(0) if ran.left.is_empty() => Ok(()),
            End::Exited(0) | End::Stopped => {
                let left = ran.left.join(", ");
                Err(StepError::Failed(format!(
                    "{what} has ended, but these processes of it could not be killed: {left}"
                )))
            }
            end @ (End::Exited(_) | End::Signalled(_)) => {
                Err(StepError::Failed(format!("{}: {end}", redact.apply(&what))))
            }
        }
    }
}

impl Cmd {
    /// Adds the artifacts folder, which is only known at run time.
    fn program(&self, world: &World) -> Program {
        let artifacts = world
            .artifacts()
            .and_then(|dir| absolute(dir).ok())
            .map(|dir| dir.display().to_string());
        let fill = |text: &str| {
            artifacts
                .as_ref()
                .map_or_else(|| text.to_owned(), |dir| text.replace(ARTIFACTS, dir))
        };
        Program {
            program: fill(&self.program),
            args: self.args.iter().map(|arg| fill(arg)).collect(),
            dir: self
                .dir
                .as_ref()
                .map(|dir| fill(&dir.display().to_string()).into()),
            // variables from the file come later, so they override this one
            env: artifacts
                .iter()
                .map(|dir| ("ARTIFACTS".to_owned(), dir.clone()))
                .chain(world.env.iter().cloned())
                .collect(),
            joined: false,
        }
    }
}
