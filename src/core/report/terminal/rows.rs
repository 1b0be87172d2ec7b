//! Lines with a label in their first column, as in the summary.

use joinder_model::text::Account;
use joinder_model::text::style::{StyledLine, Tone};

/// Width of the first column, which says what a line is about.
pub(super) const LABEL_WIDTH: usize = 12;

/// All lines of `text` start to the right of the labels.
pub(super) fn labelled_line(tone: Tone, label: &str, text: &str) -> StyledLine {
    let indent = " ".repeat(LABEL_WIDTH + 1);
    let text = text.replace('\n', &format!("\n{indent}"));
    StyledLine::new(tone, format!("{label:<LABEL_WIDTH$} {text}"))
}

pub(super) fn account_lines(account: &Account) -> impl Iterator<Item = StyledLine> {
    account.lines().into_iter().map(|line| {
        let tone = match line.label {
            Account::HEADLINE_LABEL => Tone::Bad,
            "cause" => Tone::Warning,
            _ => Tone::Plain,
        };
        labelled_line(tone, line.label, &line.text)
    })
}
