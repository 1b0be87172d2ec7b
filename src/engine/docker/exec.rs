//! Commands in containers, also with a terminal.

use bollard::container::LogOutput;
use bollard::exec::{CreateExecOptions, ResizeExecOptions, StartExecOptions, StartExecResults};
use bytes::Bytes;
use futures_util::StreamExt;

use super::DockerEngine;
use crate::engine::api::{Exec, Pipe};
use crate::engine::error::{EngineError, EngineErrorKind, Result};

const OUTPUT_BUFFER_BYTES: usize = 64 * 1024;

impl DockerEngine {
    /// Starts a command in a container with additional variables (`NAME=VALUE`), and with a terminal if `tty` is set.
    pub async fn start_exec(
        &self,
        container: &str,
        argv: &[String],
        env: Vec<String>,
        tty: bool,
    ) -> Result<Exec> {
        let create_options = CreateExecOptions {
            attach_stdin: Some(true),
            attach_stdout: Some(true),
            attach_stderr: Some(true),
            tty: Some(tty),
            env: Some(env),
            cmd: Some(argv.to_vec()),
            ..Default::default()
        };
        let id = self.api.create_exec(container, create_options).await?.id;

        let start_options = StartExecOptions {
            tty,
            output_capacity: Some(OUTPUT_BUFFER_BYTES),
            ..Default::default()
        };
        let started = self.api.start_exec(&id, Some(start_options)).await?;
        let StartExecResults::Attached { output, input } = started else {
            let message = "the engine did not attach to its output".to_owned();
            return Err(EngineError::new(EngineErrorKind::Other, message));
        };

        let container = container.to_owned();
        let output =
            output.map(move |chunk| match chunk {
                Ok(chunk) => Ok(pipe_and_bytes(chunk)),
                Err(error) => Err(EngineError::from(error)
                    .with_action("follow a command in container", &container)),
            });
        Ok(Exec {
            id,
            input,
            output: output.boxed(),
        })
    }

    /// Fails if the command has ended.
    pub async fn resize_terminal(&self, exec_id: &str, (rows, columns): (u16, u16)) -> Result<()> {
        let options = ResizeExecOptions {
            height: rows,
            width: columns,
        };
        Ok(self.api.resize_exec(exec_id, options).await?)
    }
}

fn pipe_and_bytes(chunk: LogOutput) -> (Pipe, Bytes) {
    match chunk {
        LogOutput::StdErr { message } => (Pipe::Err, message),
        other => (Pipe::Out, other.into_bytes()),
    }
}
