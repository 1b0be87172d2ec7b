//! Splits pasted text into the entries that programs have written: it undoes colours, wrapped lines, and the escapes of Ansible and JSON.

use std::borrow::Cow;
use std::io::{self, BufRead, Read};

use crate::event::upstream::kubeadm::parse_phase;
use crate::sys::terminal::without_colours;

/// A longer line is read in pieces.
const MAX_LINE_BYTES: u64 = 4 << 20;

/// No further line is joined to an entry of this size.
const MAX_JOINED_BYTES: usize = 8 << 10;

/// What journald, cloud-init, Terraform and others put before a line is shorter.
const MAX_PREFIX_BYTES: usize = 120;

/// Ansible prints each stream twice: as a text, and under these keys as a list of lines.
const ANSIBLE_LINE_LISTS: [&str; 2] = ["\"stderr_lines\": [\"", "\"stdout_lines\": [\""];

/// One message, which may have several lines.
#[derive(Debug, Default)]
pub(super) struct Entry {
    pub(super) text: String,
    pub(super) kind: EntryKind,
    /// The line of the file in which it begins, counted from 1.
    pub(super) line_number: usize,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum EntryKind {
    #[default]
    Other,
    /// etcd has logged it, so it is not an error of kubeadm even if the words are the same.
    EtcdLog,
    /// A line that kubeadm logs while it works, such as a failed attempt that it will repeat.
    Attempt,
    /// kubeadm announces a step, so its attempts at the previous one have succeeded.
    Progress,
}

/// Calls `on_line` with each line of a text and its number. A line of the file can hold several, as in Ansible's output.
pub(super) fn read_lines(
    mut text: impl BufRead,
    mut on_line: impl FnMut(&str, usize),
) -> io::Result<()> {
    let mut bytes = Vec::new();
    let mut line_number = 1;

    while text
        .by_ref()
        .take(MAX_LINE_BYTES)
        .read_until(b'\n', &mut bytes)?
        > 0
    {
        let line = match str::from_utf8(&bytes) {
            Ok(line) => Cow::Borrowed(line),
            Err(_) => String::from_utf8_lossy(&bytes),
        };
        let line = line.trim_end_matches(['\n', '\r']);

        if memchr::memchr3(b'\\', b'\x1b', b'\r', line.as_bytes()).is_some() {
            for part in unescape(line).split(['\n', '\r']) {
                on_line(part, line_number);
            }
        } else {
            on_line(line, line_number);
        }

        line_number += usize::from(bytes.ends_with(b"\n"));
        bytes.clear();
    }

    Ok(())
}

/// Removes colours. If the line has an escaped line feed (`\n`), also turns each into a real one and each `\t` into a
/// space, and drops Ansible's lists of lines, which would make every message count twice.
fn unescape(line: &str) -> Cow<'_, str> {
    let mut line = Cow::Borrowed(line);
    if memchr::memchr(b'\x1b', line.as_bytes()).is_some() {
        line = without_colours(&line).into();
    }

    if memchr::memmem::find(line.as_bytes(), br"\n").is_none() {
        return line;
    }

    let mut line = line.into_owned();
    for key in ANSIBLE_LINE_LISTS {
        if let Some(start) = line.find(key)
            && let Some(end) = find_end_of_list(&line, start)
        {
            line.replace_range(start..end, "\n");
        }
    }

    line.replace(r"\n", "\n").replace(r"\t", " ").into()
}

/// The position after the list of JSON strings that is open at `start`.
fn find_end_of_list(line: &str, start: usize) -> Option<usize> {
    let mut ends = line[start..]
        .match_indices("\"]")
        .map(|(offset, _)| start + offset);
    let end = ends.find(|end| !line[..*end].ends_with('\\'))?;

    Some(end + "\"]".len())
}

/// Joins lines to entries. A line continues the previous one unless it begins as entries do.
#[derive(Default)]
pub(super) struct EntryJoiner {
    current: Entry,
}

impl EntryJoiner {
    /// Adds a line. If it begins an entry, `on_entry` gets the previous one.
    pub(super) fn push(
        &mut self,
        line: &str,
        line_number: usize,
        mut on_entry: impl FnMut(&Entry),
    ) {
        let kind = kind_of_entry_begun_by(line);
        let is_blank = line.trim_start().is_empty();

        if kind.is_some() || is_blank || self.current.text.len() > MAX_JOINED_BYTES {
            self.flush(on_entry);
        } else if self.current.kind == EntryKind::Attempt && follows_error(line) {
            self.flush_first_line(&mut on_entry);
        }

        if self.current.text.is_empty() {
            self.current.kind = kind.unwrap_or_default();
            self.current.line_number = line_number;
        }

        if !is_blank {
            self.current.text.push_str(line);
            self.current.text.push('\n');
        }
    }

    /// Passes on the first line of the current entry, and keeps the other lines as a new entry.
    ///
    /// kubeadm's error can begin without any mark. It is then joined to the log line before it, and only the stack
    /// trace or the hint that follows shows that it is an error.
    fn flush_first_line(&mut self, on_entry: impl FnOnce(&Entry)) {
        let end = self.current.text.find('\n').map_or(0, |index| index + 1);
        let error = Entry {
            text: self.current.text.split_off(end),
            kind: EntryKind::Other,
            line_number: self.current.line_number + 1,
        };

        self.flush(on_entry);
        self.current = error;
    }

    pub(super) fn flush(&mut self, on_entry: impl FnOnce(&Entry)) {
        if !self.current.text.is_empty() {
            on_entry(&self.current);
            self.current.text.clear();
        }
    }
}

/// Whether a line is part of the stack trace after kubeadm's error, or the hint in its place.
fn follows_error(line: &str) -> bool {
    line.contains("k8s.io/kubernetes/cmd/kubeadm/") || line.contains("To see the stack trace")
}

/// The kind of the entry that a line begins, after any prefix; `None` if it may be the rest of a wrapped line.
pub(super) fn kind_of_entry_begun_by(line: &str) -> Option<EntryKind> {
    let bytes = line.as_bytes();
    let mut has_journal_prefix = false;

    for (index, byte) in bytes.iter().enumerate().take(MAX_PREFIX_BYTES) {
        match byte {
            b'I' if is_klog_header(&bytes[index..]) => return Some(EntryKind::Attempt),
            b'W' | b'E' | b'F' if is_klog_header(&bytes[index..]) => return Some(EntryKind::Other),
            b'e' | b'E' if begins_error(&bytes[index..]) => {
                return Some(EntryKind::Other);
            }
            b'T' if bytes[index..].starts_with(b"This node has joined") => {
                return Some(EntryKind::Progress);
            }
            b'{' if is_json_log(&line[index..]) => return Some(kind_of_json_entry(line)),
            b'[' if index == 0 || bytes[index - 1] == b' ' || bytes[index - 1] == b'\t' => {
                if let Some(kind) = kind_of_labelled_entry(&line[index..]) {
                    return Some(kind);
                }
            }
            b']' if index > 0 && bytes[index - 1].is_ascii_digit() => {
                has_journal_prefix |= bytes[index..].starts_with(b"]: ");
            }
            _ => {}
        }
    }

    let is_error = line.starts_with("error: ");
    (has_journal_prefix || is_error).then_some(EntryKind::Other)
}

/// As kubeadm and the other components begin the error with which they exit.
fn begins_error(text: &[u8]) -> bool {
    text.starts_with(b"error execution phase") || text.starts_with(b"Error: ")
}

/// As in `I0512 09:32:58`.
fn is_klog_header(text: &[u8]) -> bool {
    match text.first_chunk::<9>() {
        Some([_level, date @ .., b' ', _, _, b':']) => date.iter().all(u8::is_ascii_digit),
        _ => false,
    }
}

fn is_json_log(text: &str) -> bool {
    text.starts_with("{\"level\"") || text.starts_with("{\\\"level\\\"")
}

/// Tells a failed request of etcd's client, which kubeadm uses, from a line of etcd's server. Both log JSON in the same
/// format, so the client is recognised by its `retry_interceptor`.
fn kind_of_json_entry(line: &str) -> EntryKind {
    if memchr::memmem::find(line.as_bytes(), b"retry_interceptor").is_some() {
        EntryKind::Attempt
    } else {
        EntryKind::EtcdLog
    }
}

/// Returns the kind of an entry that begins with a label in brackets, or `None` if the label is neither a phase of
/// kubeadm nor that of a failed check.
fn kind_of_labelled_entry(text: &str) -> Option<EntryKind> {
    if text.starts_with("[ERROR ") || text.starts_with("[WARNING ") {
        return Some(EntryKind::Other);
    }

    match parse_phase(text)? {
        // These repeat while kubeadm waits.
        "discovery" | "kubelet-check" | "control-plane-check" | "api-check" => {
            Some(EntryKind::Other)
        }
        _ => Some(EntryKind::Progress),
    }
}
