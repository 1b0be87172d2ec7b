//! Passes a program's output on as it comes: byte for byte, except for its secrets.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use crate::env;
use crate::secret::{LineRedactor, Redactor, mask, remember};

/// All that a pipe holds.
const CHUNK_BYTES: usize = 64 << 10;
/// A longer line is masked in parts.
const MAX_LINE_BYTES: usize = 1 << 20;
/// After this time, a line without an end is taken for a prompt or a progress bar.
const UNFINISHED_LINE_DELAY: Duration = Duration::from_millis(50);
/// GitHub's runner takes such a line out of the log, and masks its value in all later steps.
const GITHUB_MASK_COMMAND: &str = "::add-mask::";
const KEPT_LINES: usize = 20;
const MAX_KEPT_LINE_BYTES: usize = 1_000;

/// Copies until `input` ends, `output` is closed, or `end` is cancelled and the pipe was read once more. Returns the last lines.
pub(super) async fn relay(
    mut input: impl AsyncRead + Unpin,
    mut output: impl AsyncWrite + Unpin,
    end: &CancellationToken,
) -> Vec<String> {
    let redactor = Redactor::default();
    let mut stream = MaskedStream::new(redactor.lines());
    let mut chunk = vec![0; CHUNK_BYTES];
    let mut unfinished_line_due: Option<Instant> = None;

    let mut is_last_read = false;
    while !is_last_read {
        is_last_read = end.is_cancelled();
        let due = unfinished_line_due.unwrap_or_else(Instant::now);
        let bytes = tokio::select! {
            biased;
            read = input.read(&mut chunk) => {
                let Ok(length @ 1..) = read else { break };
                unfinished_line_due.get_or_insert(Instant::now() + UNFINISHED_LINE_DELAY);
                stream.feed(&chunk[..length])
            }
            () = end.cancelled() => break,
            () = sleep_until(due), if unfinished_line_due.is_some() => {
                unfinished_line_due = None;
                stream.take_unfinished_line()
            }
        };
        // The program then gets SIGPIPE, as it would without joinder.
        if output.write_all(&bytes).await.is_err() || output.flush().await.is_err() {
            break;
        }
    }

    let _ = output.write_all(&stream.end_line()).await;
    let _ = output.flush().await;
    stream.last_lines.into()
}

struct MaskedStream<'a> {
    redactor: LineRedactor<'a>,
    /// The line whose end has not come yet.
    line: Vec<u8>,
    /// What was passed on for it.
    shown: Vec<u8>,
    last_lines: VecDeque<String>,
    is_on_github: bool,
}

impl<'a> MaskedStream<'a> {
    fn new(redactor: LineRedactor<'a>) -> Self {
        Self {
            redactor,
            line: Vec::new(),
            shown: Vec::new(),
            last_lines: VecDeque::new(),
            is_on_github: env::var("GITHUB_ACTIONS").as_deref() == Some("true"),
        }
    }

    /// Returns what to pass on for the lines that end in `chunk`.
    fn feed(&mut self, chunk: &[u8]) -> Vec<u8> {
        let mut output = Vec::with_capacity(chunk.len());
        for part in chunk.split_inclusive(|byte| *byte == b'\n') {
            self.line.extend_from_slice(part);
            if part.ends_with(b"\n") {
                output.extend(self.end_line());
            } else if self.line.len() > MAX_LINE_BYTES {
                let last_word_start = find_end_of_safe_part(&self.line);
                let is_one_word = last_word_start == 0;
                let cut = if is_one_word {
                    self.line.len()
                } else {
                    last_word_start
                };
                let rest = self.line.split_off(cut);
                output.extend(self.end_line());
                self.line = rest;
            }
        }
        output
    }

    fn end_line(&mut self) -> Vec<u8> {
        let line = std::mem::take(&mut self.line);
        let masked = if self.is_mask_command(&line) {
            remember(String::from_utf8_lossy(&line[GITHUB_MASK_COMMAND.len()..]).trim());
            line
        } else {
            let masked = mask_line(&line, &mut self.redactor);
            self.keep_if_short(&masked);
            masked
        };

        let output = self.without_shown_part(&masked).to_vec();
        self.shown.clear();
        output
    }

    /// Returns what can be passed on already of the line without an end.
    fn take_unfinished_line(&mut self) -> Vec<u8> {
        if self.is_mask_command(&self.line) {
            return Vec::new();
        }
        let safe_part = &self.line[..find_end_of_safe_part(&self.line)];
        let masked = mask_line(safe_part, &mut self.redactor.clone());

        let output = self.without_shown_part(&masked).to_vec();
        if !output.is_empty() {
            self.shown = masked;
        }
        output
    }

    fn is_mask_command(&self, line: &[u8]) -> bool {
        self.is_on_github && line.starts_with(GITHUB_MASK_COMMAND.as_bytes())
    }

    fn without_shown_part<'m>(&self, masked: &'m [u8]) -> &'m [u8] {
        let pairs = masked.iter().zip(&self.shown);
        &masked[pairs.take_while(|(new, shown)| new == shown).count()..]
    }

    fn keep_if_short(&mut self, line: &[u8]) {
        if !(1..=MAX_KEPT_LINE_BYTES).contains(&line.len()) {
            return;
        }
        if self.last_lines.len() == KEPT_LINES {
            self.last_lines.pop_front();
        }
        let text = String::from_utf8_lossy(line);
        self.last_lines.push_back(text.trim_end().to_owned());
    }
}

/// A line without secrets keeps its bytes, even if they are no text.
fn mask_line(line: &[u8], redactor: &mut LineRedactor<'_>) -> Vec<u8> {
    let text = String::from_utf8_lossy(line);
    let content = text.trim_end_matches(['\r', '\n']);
    let redacted = redactor.redact(content);
    let masked = mask(&redacted);

    if masked == content {
        line.to_vec()
    } else {
        [&masked, &text[content.len()..]].concat().into_bytes()
    }
}

/// The last word may be the beginning of a secret, unless it ends a prompt, ends in the dots of a wait, or has only marks.
fn find_end_of_safe_part(line: &[u8]) -> usize {
    let last_space = line.iter().rposition(u8::is_ascii_whitespace);
    let word_start = last_space.map_or(0, |index| index + 1);
    let word = &line[word_start..];

    let ends_prompt = word.last().is_some_and(|byte| b":?>]".contains(byte));
    if ends_prompt || word.ends_with(b"..") || !word.iter().any(u8::is_ascii_alphanumeric) {
        line.len()
    } else {
        word_start
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What is passed on after each chunk if a pause follows it, and at the end.
    fn pass_on(chunks: &[&[u8]]) -> Vec<Vec<u8>> {
        let redactor = Redactor::default();
        let mut stream = MaskedStream::new(redactor.lines());
        let mut outputs = Vec::new();
        for chunk in chunks {
            outputs.push([stream.feed(chunk), stream.take_unfinished_line()].concat());
        }
        outputs.push(stream.end_line());
        outputs
    }

    #[test]
    fn output_without_secrets_keeps_its_bytes_however_it_is_cut() {
        let long_line = "a word, ".repeat(MAX_LINE_BYTES / 4);
        let short = "\x1b[32mgrün\x1b[0m\r\n10%\r20%\r\n::group::a\n\nno newline".as_bytes();
        let binary = b"a \xff\xfe\0 b\n\xc3";

        for (text, chunk_size) in [
            (short, 1),
            (short, 5),
            (binary, 2),
            (long_line.as_bytes(), 700_000),
        ] {
            let chunks: Vec<&[u8]> = text.chunks(chunk_size).collect();
            assert!(
                pass_on(&chunks).concat() == text,
                "in chunks of {chunk_size}"
            );
        }
    }

    #[test]
    fn prompts_and_dots_do_not_wait_for_the_end_of_their_line() {
        for text in [
            "Continue? [y/N] ",
            "Name:",
            "....",
            "Waiting for pods..",
            "••",
        ] {
            assert_eq!(pass_on(&[text.as_bytes()])[0], text.as_bytes());
        }
    }

    #[test]
    fn a_secret_is_masked_wherever_the_output_pauses() {
        let line = b"kubeadm join --token abcdef.0123456789abcdef --v=5\r\n";

        for cut in 0..line.len() {
            let (front, back) = line.split_at(cut);
            let output = String::from_utf8(pass_on(&[front, back]).concat()).unwrap();
            assert!(!output.contains("0123"), "{output}");
            assert!(output.ends_with(" --v=5\r\n"), "{output}");
        }
    }
}
