//! Splits pasted text into the entries that programs have written: it undoes colours, quote marks, line numbers, wrapped lines, and the escapes of Ansible and JSON.

use std::borrow::Cow;
use std::io::{self, BufRead, Read};

use super::ansible::AnsibleDecoder;
use super::line_origin::{AttributedLine, JournalPrefix, MAX_PREFIX_BYTES};
use joinder_model::event::failure::Program;
use joinder_model::event::upstream::kubeadm::parse_phase;
use joinder_system::terminal::without_colours;

/// A longer line is read in pieces.
const MAX_LINE_BYTES: u64 = 4 << 20;

/// No further line is joined to an entry of this size.
const MAX_JOINED_BYTES: usize = 8 << 10;

/// The journal has no output of kubeadm under these names.
const COMPONENT_UNITS: [&str; 5] = ["kubelet", "etcd", "containerd", "crio", "dockerd"];

const LINE_NUMBER_SEPARATORS: [&str; 5] = ["\t", ": ", ":", " | ", " │ "];

/// The byte that begins a terminal's code for a colour.
const ANSI_ESCAPE: u8 = b'\x1b';

/// Ansible prints each stream twice: as a text, and under these keys as a list of lines.
const ANSIBLE_LINE_LISTS: [&str; 2] = ["\"stderr_lines\": [\"", "\"stdout_lines\": [\""];

/// One message, which may have several lines.
#[derive(Debug, Default)]
pub(crate) struct Entry {
    pub(crate) text: String,
    pub(crate) kind: EntryKind,
    pub(crate) node: Option<String>,
    /// Whether `node` is from its own first line, and not from a heading above it.
    pub(crate) names_node: bool,
    /// The line of the file in which it begins, counted from 1.
    pub(crate) line_number: usize,
}

impl Entry {
    /// As in `F0512 09:32:58`, also after a prefix.
    pub(crate) fn is_fatal_klog_line(&self) -> bool {
        let bytes = self.text.as_bytes();
        let prefix = &bytes[..bytes.len().min(MAX_PREFIX_BYTES)];
        self.kind == EntryKind::ComponentLog
            && memchr::memchr_iter(b'F', prefix).any(|start| is_klog_header(&bytes[start..]))
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum EntryKind {
    #[default]
    Other,
    /// etcd has logged it, so it is not an error of kubeadm even if the words are the same.
    EtcdLog,
    /// Another program than kubeadm has logged it.
    ComponentLog,
    /// A line that kubeadm logs while it works, such as a failed attempt that it will repeat.
    RetryLog,
    /// kubeadm announces a step, so its attempts at the previous one have succeeded.
    Progress,
}

impl EntryKind {
    /// A file can mix the output of several programs, and only some entries are recognised by their format.
    pub(crate) fn may_be_from(self, program: Program) -> bool {
        match self {
            Self::EtcdLog => program == Program::Etcd,
            Self::ComponentLog => program != Program::Kubeadm,
            Self::Other | Self::RetryLog | Self::Progress => true,
        }
    }
}

/// Calls `on_line` with each line of a text, and with the number of that line. A line with the escape `\n`, as Ansible
/// prints it, counts as several lines with the same number.
pub(crate) fn read_lines(
    mut text: impl BufRead,
    mut on_line: impl FnMut(&str, usize),
) -> io::Result<()> {
    let mut bytes = Vec::new();
    let mut line_number = 1;
    let mut ansible = AnsibleDecoder::default();
    let mut on_decoded_line =
        |line: &str, number| split_escaped_lines(line, |line| on_line(line, number));

    loop {
        bytes.clear();
        text.by_ref()
            .take(MAX_LINE_BYTES)
            .read_until(b'\n', &mut bytes)?;
        if bytes.is_empty() {
            ansible.finish(&mut on_decoded_line);
            return Ok(());
        }

        let mut file_line = decode_utf8_lossy(&bytes);
        if memchr::memchr(ANSI_ESCAPE, &bytes).is_some() {
            file_line = without_colours(&file_line).into();
        }
        let line = without_quote_marks(file_line.trim_end_matches(['\n', '\r']));
        ansible.read_line(without_line_number(line), line_number, &mut on_decoded_line);

        // A line that is longer than the limit arrives in pieces, which share its number.
        if bytes.ends_with(b"\n") {
            line_number += 1;
        }
    }
}

/// Removes the `> ` of a quoted mail or of Markdown, however deep the quote is.
fn without_quote_marks(mut line: &str) -> &str {
    while let Some(quoted) = line.trim_start().strip_prefix('>') {
        line = quoted.strip_prefix(' ').unwrap_or(quoted);
    }
    line
}

/// Removes the number that `cat -n`, `grep -n` or an editor has put before a line.
fn without_line_number(line: &str) -> &str {
    let from_number = line.trim_start();
    let after_number = from_number.trim_start_matches(|c: char| c.is_ascii_digit());
    let has_number = after_number.len() < from_number.len();
    let is_time = after_number
        .strip_prefix(':')
        .is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()));

    let mut separators = LINE_NUMBER_SEPARATORS.iter();
    match separators.find_map(|separator| after_number.strip_prefix(separator)) {
        Some(text) if has_number && !is_time => text,
        _ => line,
    }
}

/// Gives the same result as `String::from_utf8_lossy`, but is faster for valid UTF-8.
fn decode_utf8_lossy(bytes: &[u8]) -> Cow<'_, str> {
    match str::from_utf8(bytes) {
        Ok(text) => Cow::Borrowed(text),
        Err(_) => String::from_utf8_lossy(bytes),
    }
}

/// Calls `on_line` with each line that one line of a file holds. Ansible, for example, prints `first\nsecond`.
fn split_escaped_lines(file_line: &str, mut on_line: impl FnMut(&str)) {
    // Most lines have no escape, colour or carriage return, and need no further work.
    let is_plain = memchr::memchr3(b'\\', ANSI_ESCAPE, b'\r', file_line.as_bytes()).is_none();
    if is_plain {
        on_line(file_line);
        return;
    }

    for line in unescape(file_line).split(['\n', '\r']) {
        on_line(without_line_number(line));
    }
}

/// Removes colours. In a line that has the escape `\n`, also turns `\n` into a line feed and `\t` into a space.
fn unescape(line: &str) -> Cow<'_, str> {
    let has_colours = memchr::memchr(ANSI_ESCAPE, line.as_bytes()).is_some();
    let line = if has_colours {
        Cow::from(without_colours(line))
    } else {
        Cow::from(line)
    };

    let has_escaped_line_feed = memchr::memmem::find(line.as_bytes(), br"\n").is_some();
    if !has_escaped_line_feed {
        return line;
    }

    // Such a line may be a piece of Ansible's JSON, which has the output of a command twice.
    let line = without_ansible_duplicates(line.into_owned()).replace(r#""stdout": ""#, "\n\n");
    line.replace(r"\n", "\n").replace(r"\t", " ").into()
}

/// Ansible repeats `stdout` and `stderr` as `"stdout_lines": […]` and `"stderr_lines": […]`. This replaces those lists
/// by a line break, so that no message counts twice.
fn without_ansible_duplicates(mut line: String) -> String {
    for key in ANSIBLE_LINE_LISTS {
        if let Some(start) = line.find(key)
            && let Some(end) = find_end_of_list(&line, start)
        {
            line.replace_range(start..end, "\n");
        }
    }
    line
}

/// The position after the list of JSON strings that is open at `start`.
fn find_end_of_list(line: &str, start: usize) -> Option<usize> {
    const LIST_END: &str = "\"]";

    for (offset, _) in line[start..].match_indices(LIST_END) {
        let quote = start + offset;
        let is_escaped = line[..quote].ends_with('\\');
        if !is_escaped {
            return Some(quote + LIST_END.len());
        }
    }
    None
}

/// Joins lines to entries. A line continues the previous one unless it begins as entries do.
#[derive(Default)]
pub(crate) struct EntryJoiner {
    current: Entry,
}

impl EntryJoiner {
    /// Adds the next line of a log, in which one entry can span several lines. If this line shows that the previous
    /// entry has ended, `on_entry` is called with that entry.
    pub(crate) fn push(
        &mut self,
        line: &AttributedLine<'_>,
        line_number: usize,
        on_entry: impl FnOnce(&Entry),
    ) {
        let AttributedLine {
            text: line,
            node,
            names_node,
            is_heading,
        } = *line;
        let has_other_origin =
            is_heading || (node.is_some() && node != self.current.node.as_deref());
        let new_entry_kind = kind_of_entry_begun_by(line);
        let is_blank = line.trim_start().is_empty();
        let is_entry_full = self.current.text.len() > MAX_JOINED_BYTES;

        let has_entry_ended =
            new_entry_kind.is_some() || is_blank || is_entry_full || has_other_origin;
        let is_in_log_line = matches!(
            self.current.kind,
            EntryKind::RetryLog | EntryKind::ComponentLog
        );
        if has_entry_ended {
            // This leaves `self.current.text` empty.
            self.flush(on_entry);
        } else if is_in_log_line && is_stack_trace_or_hint(line) {
            // A stack trace follows kubeadm's final error, so that error was joined to the log line above it.
            self.split_error_from_log_line(on_entry);
        }

        let is_first_line_of_entry = self.current.text.is_empty();
        if is_first_line_of_entry {
            self.current.kind = new_entry_kind.unwrap_or(EntryKind::Other);
            self.current.line_number = line_number;
            self.current.node = node.map(str::to_owned);
            self.current.names_node = names_node;
        }

        if !is_blank {
            self.current.text.push_str(line);
            self.current.text.push('\n');
        }
    }

    /// Splits the current entry after its first line. `on_entry` gets that log line, and the rest becomes the current
    /// entry.
    ///
    /// The rest is kubeadm's error. It has no prefix, so it was taken for a continuation of the log line.
    fn split_error_from_log_line(&mut self, on_entry: impl FnOnce(&Entry)) {
        let second_line_start = self.current.text.find('\n').map_or(0, |index| index + 1);
        let error = Entry {
            text: self.current.text.split_off(second_line_start),
            kind: EntryKind::Other,
            node: self.current.node.clone(),
            names_node: false,
            line_number: self.current.line_number + 1,
        };

        self.flush(on_entry);
        self.current = error;
    }

    pub(crate) fn flush(&mut self, on_entry: impl FnOnce(&Entry)) {
        if !self.current.text.is_empty() {
            on_entry(&self.current);
            self.current.text.clear();
        }
    }
}

/// Whether a line is part of the stack trace after kubeadm's error, or the hint in its place.
pub(crate) fn is_stack_trace_or_hint(line: &str) -> bool {
    line.contains("k8s.io/kubernetes/cmd/kubeadm/") || line.contains("To see the stack trace")
}

/// Returns the kind of the entry that a line begins, or `None` if the line may be the rest of a wrapped line.
pub(crate) fn kind_of_entry_begun_by(line: &str) -> Option<EntryKind> {
    let journal_unit = JournalPrefix::parse(line).map(|prefix| prefix.unit);
    if journal_unit.is_some_and(|unit| COMPONENT_UNITS.contains(&unit)) {
        return Some(EntryKind::ComponentLog);
    }

    // Tools such as journald put a prefix of unknown length before the entry.
    let possible_starts = 0..line.len().min(MAX_PREFIX_BYTES);
    for start in possible_starts {
        if let Some(kind) = kind_of_entry_at(line, start) {
            return Some(kind);
        }
    }

    // A message of any other form also begins an entry if it follows `cloud-init[812]: `, or begins with `error: `.
    if journal_unit.is_some() || line.starts_with("error: ") {
        return Some(EntryKind::Other);
    }
    None
}

/// Returns the kind of the entry that begins at byte `start` of a line, if an entry begins there.
fn kind_of_entry_at(line: &str, start: usize) -> Option<EntryKind> {
    let (before, rest) = line.as_bytes().split_at(start);

    // This runs for many bytes of every line, so the first byte selects the one check that can succeed.
    match rest.first()? {
        // klog begins a line with its level, as in `I0512 09:32:58`. kubeadm logs its retries at the level Info.
        b'I' if is_klog_header(rest) => Some(EntryKind::RetryLog),
        // It also logs warnings, but not those of a watch, and nothing at the levels Error and Fatal.
        b'W' if is_klog_header(rest) && !line.contains("reflector.go") => Some(EntryKind::Other),
        b'W' | b'E' | b'F' if is_klog_header(rest) => Some(EntryKind::ComponentLog),
        // `error execution phase …`, or `Error: …`
        b'e' | b'E' if begins_error(rest) => Some(EntryKind::Other),
        b'T' if rest.starts_with(b"This node has joined") => Some(EntryKind::Progress),
        b'{' if is_json_log(&line[start..]) => Some(kind_of_json_entry(line)),
        b'[' if is_empty_or_ends_with_space(before) || is_start_of_stdout(before) => {
            kind_of_labelled_entry(&line[start..])
        }
        _ => None,
    }
}

fn is_empty_or_ends_with_space(text: &[u8]) -> bool {
    matches!(text.last(), None | Some(b' ' | b'\t'))
}

/// In a result of Ansible that was too damaged to be decoded.
fn is_start_of_stdout(before: &[u8]) -> bool {
    before.ends_with(b"\"stdout\": \"") || before.ends_with(b"stdout: '")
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
    text.starts_with("{\"level\"")
        || text.starts_with("{\"ts\"")
        || text.starts_with("{\\\"level\\\"")
}

/// Tells a failed request of etcd's client, which kubeadm uses, from a line of etcd's server. Both log JSON in the same
/// format, so the client is recognised by its `retry_interceptor`.
fn kind_of_json_entry(line: &str) -> EntryKind {
    if memchr::memmem::find(line.as_bytes(), b"retry_interceptor").is_some() {
        EntryKind::RetryLog
    } else {
        EntryKind::EtcdLog
    }
}

/// Classifies a line of kubeadm that begins with a label in brackets, such as `[certs]` or `[ERROR Port-6443]`. Returns
/// `None` if the label is neither a phase nor a failed check.
fn kind_of_labelled_entry(text: &str) -> Option<EntryKind> {
    if text.starts_with("[ERROR ") || text.starts_with("[WARNING ") {
        return Some(EntryKind::Other);
    }

    match parse_phase(text)? {
        // kubeadm repeats these while it waits, so they do not show that it has got further.
        "discovery" | "kubelet-check" | "control-plane-check" | "api-check" => {
            Some(EntryKind::Other)
        }
        _ => Some(EntryKind::Progress),
    }
}
