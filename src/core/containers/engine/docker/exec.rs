//! Commands in containers, also with a terminal.

use bollard::container::LogOutput;
use bollard::exec::{CreateExecOptions, ResizeExecOptions, StartExecOptions, StartExecResults};
use futures_util::{StreamExt, TryStreamExt};

use super::DockerEngine;
use crate::engine::api::{Exec, OutputChunk, Pipe};
use crate::engine::error::{EngineError, EngineErrorKind, Result};

const OUTPUT_BUFFER_BYTES: usize = 64 * 1024;

/// The size of a terminal, in characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TerminalSize {
    pub rows: u16,
    pub columns: u16,
}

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

        let container_name = container.to_owned();
        let chunks = output.map_ok(convert_chunk).map_err(move |error| {
            EngineError::from(error).with_action("follow a command in container", &container_name)
        });
        Ok(Exec {
            id,
            input,
            output: chunks.boxed(),
        })
    }

    /// Sets the size of the terminal of a running command. Fails if the command has ended.
    pub async fn resize_terminal(&self, exec_id: &str, size: TerminalSize) -> Result<()> {
        let options = ResizeExecOptions {
            height: size.rows,
            width: size.columns,
        };
        Ok(self.api.resize_exec(exec_id, options).await?)
    }
}

fn convert_chunk(chunk: LogOutput) -> OutputChunk {
    let pipe = match chunk {
        LogOutput::StdErr { .. } => Pipe::Err,
        _ => Pipe::Out,
    };
    OutputChunk {
        pipe,
        bytes: chunk.into_bytes(),
    }
}
