//! The text of an error, kept in case no rule knows it.

use super::log_entries::is_stack_trace_or_hint;
use crate::knowledge::pattern::Pattern;
use joinder_system::secret;

const MAX_BYTES: usize = 4_000;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ErrorQuote {
    /// Still with its secrets: most quotes are never shown, and masking is slow.
    text: String,
}

impl ErrorQuote {
    /// Quotes the line of an entry in which `pattern` begins.
    pub(crate) fn of_line_with(entry: &str, pattern: &Pattern) -> Self {
        Self::of_first_line(from_line_with(entry, pattern))
    }

    pub(crate) fn of_first_line(entry: &str) -> Self {
        let mut quote = Self::default();
        quote.add(entry.lines().next().unwrap_or_default());
        quote
    }

    pub(crate) fn contains(&self, other: &Self) -> bool {
        self.text.contains(other.text.trim_end())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.text.is_empty()
    }

    /// Adds the lines of an entry up to its stack trace.
    pub(crate) fn add(&mut self, entry: &str) {
        for (index, line) in entry.lines().enumerate() {
            let room = MAX_BYTES.saturating_sub(self.text.len());
            if room == 0 || (index > 0 && is_stack_trace_or_hint(line)) {
                return;
            }
            self.text.push_str(cut_between_words(line.trim(), room));
            self.text.push('\n');
        }
    }

    /// Adds an entry from the line in which `pattern` begins.
    pub(crate) fn add_from(&mut self, entry: &str, pattern: &Pattern) {
        self.add(from_line_with(entry, pattern));
    }

    /// Adds an entry if it has the reasons that the error announces, which kubeadm prints after an empty line.
    pub(crate) fn add_if_continued_by(&mut self, entry: &str) {
        if self.text.trim_end().ends_with(':') || entry.trim_start().starts_with("- ") {
            self.add(entry);
        }
    }

    pub(crate) fn masked_lines(&self) -> Vec<String> {
        let masked = secret::mask(&self.text);
        masked
            .lines()
            .filter(|line| !line.is_empty())
            .map(str::to_owned)
            .collect()
    }
}

/// Returns the whole entry if the pattern's text is wrapped or escaped in it.
fn from_line_with<'a>(entry: &'a str, pattern: &Pattern) -> &'a str {
    let position = entry.find(&pattern.text).unwrap_or(0);
    let line_start = entry[..position].rfind('\n').map_or(0, |end| end + 1);
    &entry[line_start..]
}

/// Half a secret would not be recognised and masked.
fn cut_between_words(line: &str, max_bytes: usize) -> &str {
    if line.len() <= max_bytes {
        return line;
    }
    let start = &line[..line.floor_char_boundary(max_bytes)];
    &start[..start.rfind(' ').unwrap_or(0)]
}
