//! The account of a failed case: what broke, and what came before it. All formats show these rows.

use std::fmt::Write as _;

use serde::{Deserialize, Serialize};

use super::style::{display_width, make_printable, shorten_middle, truncate_to_width, wrap_words};

/// With a label of up to 12 columns and a space, a line has 100.
const TEXT_WIDTH: usize = 87;
/// That of [`Account::to_text`].
const LABEL_WIDTH: usize = 9;
/// A longer text is cut off.
const MAX_LINES_OF_TEXT: usize = 2;
/// The same for the most telling error of the logs.
const MAX_LINES_OF_FIRST_QUOTE: usize = 3;
/// An event may have a short script.
const MAX_LINES_OF_EVENT: usize = 12;
/// Tells a command from prose.
const COMMAND_INDENT: &str = "   ";

/// `docs/reference/artifacts.md` describes its keys. Only `headline` is never empty.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Account {
    pub task: String,
    /// Set if the harm began in one of several tasks, of which `task` is the last.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub first_task: String,
    /// What broke, and where.
    pub headline: String,
    /// Of the control plane of a watched cluster.
    pub health: Vec<String>,
    pub details: Vec<String>,
    /// The nodes that the failure is about.
    pub nodes: Vec<String>,
    /// The earliest first.
    pub events: Vec<AccountEvent>,
    /// kubeadm's own words.
    pub error: Vec<String>,
    /// The end of what the task's command has printed.
    pub output: Vec<String>,
    /// The components that did not work, one entry for each node.
    pub down: Vec<String>,
    /// The same with their states. The accounts in ledgers of joinder 0.6.0 have none.
    pub status: Vec<String>,
    /// The errors in the logs that are new since the cluster was last healthy.
    pub logged: Vec<String>,
    /// What offline nodes were refused, and how to allow it.
    pub offline: Vec<String>,
    pub cause: Vec<String>,
    pub evidence: Vec<String>,
    /// The names of the other failures.
    pub also: Vec<String>,
    /// What the workflow or an invariant asks for.
    pub check: String,
    /// `FILE:LINE` of the check.
    pub location: Option<String>,
    /// Sentences, and indented commands.
    pub next: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AccountEvent {
    pub seconds: f64,
    /// Its number in `events.jsonl`; `None` for a task or a check.
    pub seq: Option<u64>,
    pub text: String,
}

/// A line for a terminal. Only the first line of a row has its label.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccountLine {
    pub label: &'static str,
    pub text: String,
    /// A command to copy, or kubeadm's error. These are never wrapped or cut.
    pub is_verbatim: bool,
}

impl Account {
    pub const HEADLINE_LABEL: &str = "FAIL";

    /// The task and the headline.
    pub fn title(&self) -> String {
        if self.task.is_empty() {
            self.headline.clone()
        } else if self.first_task.is_empty() {
            format!("{}: {}", self.task, self.headline)
        } else {
            let (first, last) = (&self.first_task, &self.task);
            format!(
                "in one of the tasks {first:?} to {last:?}: {}",
                self.headline
            )
        }
    }

    /// All that may quote the workflow or a program's output.
    pub fn texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let rows = [
            &mut self.health,
            &mut self.details,
            &mut self.error,
            &mut self.output,
            &mut self.status,
            &mut self.logged,
            &mut self.offline,
            &mut self.cause,
            &mut self.evidence,
            &mut self.also,
            &mut self.next,
        ];
        [
            &mut self.task,
            &mut self.first_task,
            &mut self.headline,
            &mut self.check,
        ]
        .into_iter()
        .chain(rows.into_iter().flatten())
        .chain(self.events.iter_mut().map(|event| &mut event.text))
    }

    pub fn lines(&self) -> Vec<AccountLine> {
        let mut layout = Layout::default();
        layout.add_wrapped(Self::HEADLINE_LABEL, &[self.title()]);
        layout.add_row(
            "",
            self.details.iter().flat_map(|detail| wrap_detail(detail)),
            false,
        );
        layout.add_wrapped("health", &self.health);
        layout.add_row(
            if self.health.is_empty() { "" } else { "events" },
            self.events.iter().flat_map(AccountEvent::to_lines),
            false,
        );
        layout.add_row("error", self.error.iter().cloned(), true);
        layout.add_cut("output", self.output.iter().cloned());
        if self.status.is_empty() {
            layout.add_cut("down", join_unless_empty(&self.down));
        } else {
            layout.add_wrapped("status", &[self.status.join("; ")]);
        }
        layout.add_quotes(&self.logged);
        layout.add_wrapped("offline", &self.offline);
        layout.add_wrapped("cause", &self.cause);
        layout.add_wrapped("evidence", &self.evidence);
        layout.add_cut("also", join_unless_empty(&self.also));
        layout.add_check(&self.check, self.location.as_deref());
        layout.add_next(&self.next);
        layout.lines
    }

    /// The number of its lines, apart from commands and kubeadm's error.
    pub fn height(&self) -> usize {
        self.lines().iter().filter(|line| !line.is_verbatim).count()
    }

    /// Its lines in two columns, without a line feed after the last.
    pub fn to_text(&self) -> String {
        let mut text = String::new();
        for line in self.lines() {
            let _ = writeln!(text, "{:LABEL_WIDTH$}{}", line.label, line.text);
        }
        text.trim_end().to_owned()
    }
}

impl AccountEvent {
    fn to_lines(&self) -> Vec<String> {
        let time = format!("{:5.1}s  ", self.seconds);
        let lines = wrap_at(TEXT_WIDTH - time.len(), &self.text, MAX_LINES_OF_EVENT);

        let indent = " ".repeat(time.len());
        let starts = std::iter::once(&time).chain(std::iter::repeat(&indent));
        starts
            .zip(lines)
            .map(|(start, line)| format!("{start}{line}"))
            .collect()
    }
}

#[derive(Default)]
struct Layout {
    lines: Vec<AccountLine>,
}

impl Layout {
    fn add_row(
        &mut self,
        label: &'static str,
        texts: impl IntoIterator<Item = String>,
        is_verbatim: bool,
    ) {
        let labels = std::iter::once(label).chain(std::iter::repeat(""));
        for (label, text) in labels.zip(texts) {
            let text = make_printable(&text);
            self.lines.push(AccountLine {
                label,
                text,
                is_verbatim,
            });
        }
    }

    fn add_cut(&mut self, label: &'static str, texts: impl IntoIterator<Item = String>) {
        self.add_row(label, texts.into_iter().map(|text| cut(&text)), false);
    }

    fn add_wrapped(&mut self, label: &'static str, texts: &[String]) {
        self.add_row(
            label,
            texts.iter().flat_map(|text| wrap(text, MAX_LINES_OF_TEXT)),
            false,
        );
    }

    fn add_quotes(&mut self, quotes: &[String]) {
        let limits =
            std::iter::once(MAX_LINES_OF_FIRST_QUOTE).chain(std::iter::repeat(MAX_LINES_OF_TEXT));
        let lines = quotes
            .iter()
            .zip(limits)
            .flat_map(|(quote, limit)| wrap_quote(quote, limit));
        self.add_row("logged", lines, false);
    }

    /// The location stays whole, so that an editor can open it.
    fn add_check(&mut self, check: &str, location: Option<&str>) {
        let Some(location) = location else {
            return self.add_row("check", wrap(check, MAX_LINES_OF_TEXT), false);
        };
        let both = format!("{}   {location}", cut(check));
        if display_width(&both) <= TEXT_WIDTH {
            self.add_row("check", [both], false);
        } else {
            self.add_row("check", [cut(check), location.to_owned()], false);
        }
    }

    /// Nothing is cut, because the end of a step may be its condition.
    fn add_next(&mut self, steps: &[String]) {
        let mut label = "next";
        for step in steps {
            if step.starts_with(COMMAND_INDENT) {
                self.add_row(label, [step.clone()], true);
            } else {
                self.add_row(label, wrap(step, usize::MAX), false);
            }
            label = "";
        }
    }
}

fn join_unless_empty(items: &[String]) -> Option<String> {
    (!items.is_empty()).then(|| items.join(", "))
}

fn cut(text: &str) -> String {
    truncate_to_width(
        &make_printable(&text.replace(['\n', '\t'], " ")),
        TEXT_WIDTH,
    )
}

/// The reason often comes last, behind a URL. So long words are shortened before the end is cut off.
fn wrap_detail(detail: &str) -> Vec<String> {
    const MAX_LINES: usize = 3;
    const MAX_WORD_WIDTH: usize = 50;

    let whole = wrap(detail, usize::MAX);
    if whole.len() <= MAX_LINES_OF_TEXT {
        return whole;
    }
    let words: Vec<String> = detail
        .split_whitespace()
        .map(|word| truncate_to_width(word, MAX_WORD_WIDTH))
        .collect();
    wrap(&words.join(" "), MAX_LINES)
}

/// An error often ends with its reason, so the middle is left out.
fn wrap_quote(quote: &str, max_lines: usize) -> Vec<String> {
    let lengths = (1..=max_lines * TEXT_WIDTH).rev();
    lengths
        .map(|max_chars| wrap(&shorten_middle(quote, max_chars), usize::MAX))
        .find(|lines| lines.len() <= max_lines)
        .unwrap_or_default()
}

fn wrap(text: &str, max_lines: usize) -> Vec<String> {
    wrap_at(TEXT_WIDTH, text, max_lines)
}

/// Breaks a text between its words. What does not fit into `max_lines` is cut off.
fn wrap_at(width: usize, text: &str, max_lines: usize) -> Vec<String> {
    let text = make_printable(text);
    let words: Vec<&str> = text.split_whitespace().collect();
    if words.is_empty() {
        return Vec::new();
    }

    let mut lines = wrap_words(&words.join(" "), width);
    if lines.len() > max_lines {
        let rest = lines.split_off(max_lines - 1).join(" ");
        lines.push(rest);
    }
    lines
        .iter()
        .map(|line| truncate_to_width(line, width))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_commands_and_kubeadms_error_are_wider_than_the_screen() {
        let long = "many short words ".repeat(30);
        let account = Account {
            headline: long.clone(),
            details: vec!["x".repeat(300)],
            error: vec![long.clone()],
            check: long.clone(),
            next: vec![long.clone(), format!("{COMMAND_INDENT}{long}")],
            ..Account::default()
        };

        let lines = account.lines();

        let wide = lines
            .iter()
            .filter(|line| display_width(&line.text) > TEXT_WIDTH);
        assert_eq!(
            wide.map(|line| line.is_verbatim).collect::<Vec<_>>(),
            [true, true]
        );
        assert_eq!(account.height(), 2 + 1 + 2 + 6);
    }
}
