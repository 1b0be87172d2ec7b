//! Reads files with one JSON object per line: ledgers and `events.jsonl`.

use std::io::{self, BufRead, Read};

use crate::text::style::shorten_middle;
use joinder_system::secret;
use joinder_system::size::human_size;

/// joinder never writes longer lines.
const MAX_LINE_BYTES: u64 = 64 * 1_024 * 1_024;
/// serde quotes the value that it refuses, and lists all that it would accept.
const MAX_CAUSE_CHARS: usize = 160;

pub(crate) struct Line {
    /// Of a line that is too long, only the start, which is not valid JSON.
    pub(crate) bytes: Vec<u8>,
    /// Whether it ends with a line feed. The last line of a run that was killed may not.
    pub(crate) is_complete: bool,
}

/// Reads the next line, or returns `None` at the end of the file. If the line is longer than [`MAX_LINE_BYTES`], only
/// its start is kept.
pub(crate) fn read_line(reader: &mut impl BufRead) -> io::Result<Option<Line>> {
    let mut bytes = Vec::new();
    let length = reader
        .by_ref()
        .take(MAX_LINE_BYTES)
        .read_until(b'\n', &mut bytes)?;
    if length == 0 {
        return Ok(None);
    }

    let is_complete = if bytes.ends_with(b"\n") {
        true
    } else if bytes.len() as u64 == MAX_LINE_BYTES {
        // Reading has stopped at the limit. The line is only incomplete if the file ends there too.
        let skipped_bytes = reader.skip_until(b'\n')?;
        skipped_bytes > 0
    } else {
        // The file ends in the middle of the line, as when its writer was killed.
        false
    };
    Ok(Some(Line { bytes, is_complete }))
}

/// Says why a line of a JSON-lines file cannot be read, in a short text without secrets.
pub(crate) fn describe_error(line: &[u8], error: &serde_json::Error) -> String {
    if line.len() as u64 >= MAX_LINE_BYTES {
        return format!(
            "it exceeds the limit of {} for a line",
            human_size(MAX_LINE_BYTES)
        );
    }
    if let Some(explanation) = explain_reformatting(line.trim_ascii()) {
        return explanation.to_owned();
    }

    let cause = message_without_position(error);
    shorten_middle(&secret::mask(&cause), MAX_CAUSE_CHARS)
}

/// serde has only seen one line of the file, so the line number in its message would be wrong.
fn message_without_position(error: &serde_json::Error) -> String {
    let position = format!(" at line {} column {}", error.line(), error.column());
    let message = error.to_string();
    message
        .strip_suffix(&position)
        .unwrap_or(&message)
        .to_owned()
}

/// Checks whether a line shows that its JSON-lines file was reformatted: turned into an array, pretty-printed, or
/// given other line endings. If so, returns a message that says how to undo that. `line` must already be trimmed.
fn explain_reformatting(line: &[u8]) -> Option<&'static str> {
    let begins_array = line == b"[" || line.starts_with(b"[{") || line.starts_with(b"[ ");
    let is_pretty_printed = line == b"{";
    let has_cr_between_objects = memchr::memmem::find(line, b"}\r{").is_some();

    if begins_array {
        Some("it begins a JSON array; write one object per line: jq -c '.[]'")
    } else if is_pretty_printed {
        Some("its object continues on the next line; write one object per line: jq -c .")
    } else if has_cr_between_objects {
        Some(r"its objects end with CR, not with a line feed: tr '\r' '\n'")
    } else {
        None
    }
}
