//! The last lines that etcd or another component has written.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};

use serde::Deserialize;

use joinder_model::event::upstream::etcd::{FATAL_LINE_PREFIXES, SHUTDOWN_MESSAGE, START_MESSAGE};
use joinder_model::event::upstream::klog;

/// A panic prints the stacks of all goroutines.
const MAX_BYTES: u64 = 512 << 10;
const MAX_MESSAGE_LENGTH: usize = 200;
const KEPT_LINES: usize = 30;
const MAX_KEPT_LINE_BYTES: usize = 2_000;

/// Empty if the log cannot be read.
#[derive(Clone, Debug, Default)]
pub(super) struct LogTail {
    lines: Vec<String>,
}

#[derive(Deserialize)]
struct Entry {
    level: String,
    msg: String,
    error: Option<String>,
}

impl LogTail {
    pub(super) fn read(path: &str) -> Self {
        let bytes = read_end(path).unwrap_or_default();
        Self::from_text(&String::from_utf8_lossy(&bytes))
    }

    /// One log may have the lines of several processes. Only those since the last start are kept.
    pub(super) fn from_text(text: &str) -> Self {
        let since_start = text.rfind(START_MESSAGE).map_or(0, |index| {
            text[..index].rfind('\n').map_or(0, |newline| newline + 1)
        });
        let lines = text[since_start..].lines().map(strip_runtime_prefix);
        Self {
            lines: lines.map(str::to_owned).collect(),
        }
    }

    pub(super) fn shows_shutdown(&self) -> bool {
        let mut lines = self.lines.iter();
        lines.any(|line| line.contains(SHUTDOWN_MESSAGE))
    }

    /// Whether the last line is one of etcd's own, and none is fatal.
    pub(super) fn ends_in_normal_operation(&self) -> bool {
        let last_line = self.lines.last().map_or("", String::as_str);
        serde_json::from_str::<Entry>(last_line).is_ok() && self.find_fatal_error().is_none()
    }

    pub(super) fn find_fatal_error(&self) -> Option<String> {
        let error = self.lines.iter().find_map(|line| describe_if_fatal(line));
        let error = error.map(|error| error.chars().take(MAX_MESSAGE_LENGTH).collect());
        error.or_else(|| self.find_last_error_of_component())
    }

    /// Kubernetes' components log an ordinary error before they exit.
    fn find_last_error_of_component(&self) -> Option<String> {
        let last_lines = self.last_lines();
        let mut entries = last_lines
            .iter()
            .rev()
            .filter_map(|line| klog::split_header(line));
        let (_level, text) = entries.find(|(level, _text)| matches!(level, 'E' | 'F'))?;
        Some(text.to_owned())
    }

    /// Long lines are left out, because a secret that is cut may no longer be recognised.
    pub(super) fn last_lines(&self) -> Vec<String> {
        let last = &self.lines[self.lines.len().saturating_sub(KEPT_LINES)..];
        let short = last.iter().filter(|line| line.len() <= MAX_KEPT_LINE_BYTES);
        short.cloned().collect()
    }
}

fn read_end(path: &str) -> io::Result<Vec<u8>> {
    let mut file = File::open(path)?;
    let start = file.metadata()?.len().saturating_sub(MAX_BYTES);
    file.seek(SeekFrom::Start(start))?;

    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// A container's lines begin with `TIME stderr F `.
fn strip_runtime_prefix(line: &str) -> &str {
    line.split_once(" stderr F ").map_or(line, |(_, text)| text)
}

fn describe_if_fatal(line: &str) -> Option<String> {
    let Ok(Entry { level, msg, error }) = serde_json::from_str(line) else {
        let is_fatal = FATAL_LINE_PREFIXES
            .iter()
            .any(|prefix| line.starts_with(prefix));
        return is_fatal.then(|| line.to_owned());
    };

    matches!(level.as_str(), "panic" | "fatal").then(|| match error {
        Some(error) => format!("{msg}: {error}"),
        None => msg,
    })
}
