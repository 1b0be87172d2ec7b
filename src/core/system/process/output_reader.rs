//! Reads the output streams of a program, and reports their lines.

use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::process::{ChildStderr, ChildStdout};
use tokio::task::JoinSet;

use super::line_splitter::LineSplitter;
use super::program::Pipe;
use crate::wait::timeout;

/// After all processes have ended, remaining output arrives immediately; but a process that was not
/// found may hold the pipe open forever.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);
const CHUNK_BYTES: usize = 16 * 1024;

pub(super) struct OutputReader<F> {
    stdout: Stream<ChildStdout>,
    stderr: Stream<ChildStderr>,
    on_line: F,
}

impl<F: FnMut(Pipe, String, bool)> OutputReader<F> {
    pub(super) fn new(
        stdout: Option<ChildStdout>,
        stderr: Option<ChildStderr>,
        on_line: F,
    ) -> Self {
        Self {
            stdout: Stream::new(Pipe::Out, stdout),
            stderr: Stream::new(Pipe::Err, stderr),
            on_line,
        }
    }

    /// Reads the next chunk from either stream, and reports the lines that it completes. If both streams have ended, it waits
    /// forever.
    pub(super) async fn read_next(&mut self) {
        tokio::select! {
            chunk = self.stdout.read_chunk() => self.stdout.report(&chunk, &mut self.on_line),
            chunk = self.stderr.read_chunk() => self.stderr.report(&chunk, &mut self.on_line),
        }
    }

    /// Runs `work` to its end, and reads the program's output meanwhile, because a full pipe would keep a process from ending.
    pub(super) async fn read_during<T>(&mut self, work: impl Future<Output = T>) -> T {
        tokio::pin!(work);
        loop {
            tokio::select! {
                result = &mut work => return result,
                () = self.read_next() => {}
            }
        }
    }

    /// Hands both pipes to tasks that discard what they read, so that processes that still hold the pipes can go on writing.
    pub(super) fn discard_in_background(&mut self, tasks: &mut JoinSet<()>) {
        if let Some(stdout) = self.stdout.reader.take() {
            tasks.spawn(discard_until_closed(stdout));
        }
        if let Some(stderr) = self.stderr.reader.take() {
            tasks.spawn(discard_until_closed(stderr));
        }
    }

    /// Reports the remaining output, including last lines without a newline.
    pub(super) async fn finish(mut self) {
        let _ = timeout(DRAIN_TIMEOUT, self.read_to_end()).await;
        self.stdout.report_rest(&mut self.on_line);
        self.stderr.report_rest(&mut self.on_line);
    }

    async fn read_to_end(&mut self) {
        while self.stdout.reader.is_some() || self.stderr.reader.is_some() {
            self.read_next().await;
        }
    }
}

struct Stream<R> {
    pipe: Pipe,
    /// `None` after its end.
    reader: Option<R>,
    lines: LineSplitter,
}

impl<R: AsyncRead + Unpin> Stream<R> {
    fn new(pipe: Pipe, reader: Option<R>) -> Self {
        Self {
            pipe,
            reader,
            lines: LineSplitter::default(),
        }
    }

    /// Reads the next bytes. At the end of the stream, or after an error, it returns an empty chunk once. Later calls wait forever,
    /// so that a `select!` over both streams goes on with the other one.
    async fn read_chunk(&mut self) -> Vec<u8> {
        let Some(reader) = &mut self.reader else {
            return std::future::pending().await;
        };

        let mut chunk = vec![0; CHUNK_BYTES];
        let length = reader.read(&mut chunk).await.unwrap_or(0);
        if length == 0 {
            self.reader = None;
        }
        chunk.truncate(length);
        chunk
    }

    fn report(&mut self, chunk: &[u8], on_line: &mut impl FnMut(Pipe, String, bool)) {
        self.lines
            .feed(chunk, |line, continues| on_line(self.pipe, line, continues));
    }

    fn report_rest(&mut self, on_line: &mut impl FnMut(Pipe, String, bool)) {
        self.lines
            .flush(|line, continues| on_line(self.pipe, line, continues));
    }
}

async fn discard_until_closed(mut pipe: impl AsyncRead + Unpin) {
    let _ = tokio::io::copy(&mut pipe, &mut tokio::io::sink()).await;
}
