//! Commands in containers, also with a terminal.

use bollard::container::LogOutput;
use bollard::exec::{CreateExecOptions, ResizeExecOptions, StartExecOptions, StartExecResults};
use futures_util::StreamExt;

use super::{DockerEngine, failed, on};
use crate::engine::api::{Exec, Fault, Pipe, Result};

impl DockerEngine {
    /// Starts a command in a container with additional variables (`NAME=VALUE`), and with a terminal if `tty` is set.
    ///
    /// # Errors
    /// As [`Runtime::exec`].
    pub async fn start_exec(
        &self,
        name: &str,
        argv: &[String],
        env: Vec<String>,
        tty: bool,
    ) -> Result<Exec> {
        let options = CreateExecOptions {
            attach_stdin: Some(true),
            attach_stdout: Some(true),
            attach_stderr: Some(true),
            tty: Some(tty),
            env: Some(env),
            cmd: Some(argv.to_vec()),
            ..Default::default()
        };
        let id = self.api.create_exec(name, options).await?.id;
        let options = StartExecOptions {
            tty,
            output_capacity: Some(64 * 1024),
            ..Default::default()
        };
        let StartExecResults::Attached { output, input } =
            self.api.start_exec(&id, Some(options)).await?
        else {
            return Err(failed(
                Fault::Other,
                "the engine did not attach to its output".into(),
            ));
        };
        let target = name.to_owned();
        let output = output.map(move |piece| match piece {
            Ok(LogOutput::StdErr { message }) => Ok((Pipe::Err, message)),
            Ok(piece) => Ok((Pipe::Out, piece.into_bytes())),
            Err(e) => Err(on("follow a command in container", &target)(e)),
        });
        Ok(Exec {
            id,
            input,
            output: output.boxed(),
        })
    }

    /// Sets the size of a command's terminal.
    ///
    /// # Errors
    /// The command has ended.
    pub async fn resize(&self, exec: &str, (rows, columns): (u16, u16)) -> Result<()> {
        Ok(self
            .api
            .resize_exec(
                exec,
                ResizeExecOptions {
                    height: rows,
                    width: columns,
                },
            )
            .await?)
    }
}
