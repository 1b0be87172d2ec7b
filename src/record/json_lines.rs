//! Reads files with one JSON object per line: ledgers and `events.jsonl`.

use std::io::{self, BufRead, Read};

use crate::sys::secret;
use crate::text::style::shorten_middle;

/// joinder never writes longer lines.
const MAX_LINE_BYTES: u64 = 64 << 20;
/// serde quotes the value that it refuses, and lists all that it would accept.
const MAX_CAUSE_CHARS: usize = 160;

pub(crate) struct Line {
    /// Of a line that is too long, only the start, which is not valid JSON.
    pub(crate) bytes: Vec<u8>,
    /// Whether it ends with a line feed. The last line of a run that was killed may not.
    pub(crate) is_complete: bool,
}

/// `None` at the end of the file.
pub(crate) fn read_line(reader: &mut impl BufRead) -> io::Result<Option<Line>> {
    let mut bytes = Vec::new();
    let length = reader
        .by_ref()
        .take(MAX_LINE_BYTES)
        .read_until(b'\n', &mut bytes)?;
    if length == 0 {
        return Ok(None);
    }

    let mut is_complete = bytes.ends_with(b"\n");
    if !is_complete && bytes.len() as u64 == MAX_LINE_BYTES {
        is_complete = reader.skip_until(b'\n')? > 0;
    }
    Ok(Some(Line { bytes, is_complete }))
}

/// Why a line cannot be read, with the remedy if another program has reformatted the file.
pub(crate) fn describe_error(line: &[u8], error: &serde_json::Error) -> String {
    match line.trim_ascii() {
        _ if line.len() as u64 >= MAX_LINE_BYTES => format!(
            "it exceeds the limit of {} MiB for a line",
            MAX_LINE_BYTES >> 20
        ),
        [b'['] | [b'[', b'{' | b' ', ..] => {
            "it begins a JSON array; write one object per line: jq -c '.[]'".into()
        }
        [b'{'] => {
            "its object continues on the next line; write one object per line: jq -c .".into()
        }
        text if text.windows(3).any(|part| part == b"}\r{") => {
            r"its objects end with CR, not with a line feed: tr '\r' '\n'".into()
        }
        _ => {
            let position = format!(" at line {} column {}", error.line(), error.column());
            let message = error.to_string();
            let cause = message.strip_suffix(&position).unwrap_or(&message);
            shorten_middle(&secret::mask(cause), MAX_CAUSE_CHARS)
        }
    }
}
