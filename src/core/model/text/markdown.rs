//! Quoting for GitHub's Markdown. Each function shows its text as the terminal would.

use std::fmt::Write as _;

use super::style::{display_width, fit_to_width, make_printable, one_line};

const MIN_SPAN_BACKTICKS: usize = 1;
const MIN_BLOCK_BACKTICKS: usize = 3;

/// Escapes a text so that Markdown shows it literally in a paragraph, heading, list item or table cell.
pub fn escape_markdown(text: &str) -> String {
    let text = make_printable(text);
    let mut escaped = String::with_capacity(text.len());

    for (index, c) in text.char_indices() {
        let before = &text[..index];
        let after = &text[index + c.len_utf8()..];

        match c {
            '\n' => escaped += "<br>",
            '<' => escaped += "&lt;",
            '>' => escaped += "&gt;",
            '&' => escaped += "&amp;",
            _ if needs_numeric_entity(before, c, after) => {
                let _ = write!(escaped, "&#{};", u32::from(c));
            }
            _ if is_markup(before, c, after) => escaped.extend(['\\', c]),
            _ => escaped.push(c),
        }
    }
    escaped
}

/// Whether the character `c` must be written in the form `&#64;`, given the text before and after it.
fn needs_numeric_entity(before: &str, c: char, after: &str) -> bool {
    let links_to_user_or_issue = c == '@' || c == '#';
    // White space at the start or end of the text would begin a code block, or break the emphasis around the text.
    let is_space_at_edge = c.is_whitespace() && (before.is_empty() || after.is_empty());

    links_to_user_or_issue || is_space_at_edge
}

/// Whether Markdown would read the character `c` as markup, given the text before and after it.
fn is_markup(before: &str, c: char, after: &str) -> bool {
    match c {
        // At the start of a line, these begin a list or underline a heading.
        '-' | '+' | '=' => before.is_empty(),
        // GitHub turns `https://…` and `www.…` into links, in which it would show the backslashes of other escapes.
        ':' => after.starts_with("//"),
        '.' if before.ends_with("www") => true,
        '.' => is_dot_of_list_number(before, after),
        _ => "\\`*_{}[]()!|~$".contains(c),
    }
}

/// Whether a dot between these two texts would begin a numbered list, as in `1. item`.
fn is_dot_of_list_number(before: &str, after: &str) -> bool {
    before.bytes().all(|byte| byte.is_ascii_digit()) && (after.is_empty() || after.starts_with(' '))
}

/// Formats a text as inline code, on one line. In a table, use [`code_cell`] instead.
pub fn code_span(code: &str) -> String {
    let code = one_line(code);
    // Markdown has no empty code span, and would show the padding of one that has only spaces.
    if code.trim_matches(' ').is_empty() {
        return escape_markdown(&code);
    }

    // A backtick at the edge would merge with the fence, and Markdown may drop a space at the edge.
    let needs_padding = code.starts_with(['`', ' ']) || code.ends_with(['`', ' ']);
    let padding = if needs_padding { " " } else { "" };
    let fence = backtick_fence(&code, MIN_SPAN_BACKTICKS);
    format!("{fence}{padding}{code}{padding}{fence}")
}

/// Formats a text as inline code for a table cell, in which `|` must be escaped.
pub fn code_cell(code: &str) -> String {
    code_span(code).replace('|', "\\|")
}

/// Formats a text as a fenced code block. The result must be placed at the start of a line.
pub fn code_block(code: &str) -> String {
    let code = make_printable(code);
    let fence = backtick_fence(&code, MIN_BLOCK_BACKTICKS);
    format!("{fence}\n{code}\n{fence}\n")
}

/// A part of a page that the reader opens with a click. `summary` is plain text. Empty if `body` is.
pub fn folded(summary: &str, body: &str) -> String {
    if body.trim().is_empty() {
        return String::new();
    }
    let summary = one_line(summary).replace('&', "&amp;").replace('<', "&lt;");
    format!(
        "\n<details><summary>{summary}</summary>\n\n{}\n\n</details>\n",
        body.trim()
    )
}

/// The backticks to put around `code`: at least `min_length`, and more than the code itself has in a row.
fn backtick_fence(code: &str, min_length: usize) -> String {
    let longest_run = code.split(|c| c != '`').map(str::len).max().unwrap_or(0);
    "`".repeat(min_length.max(longest_run + 1))
}

/// A table that is also readable as plain text. The first row is its head, and the cells are Markdown already.
pub fn aligned_table(rows: &[Vec<String>]) -> String {
    let column_count = rows.first().map_or(0, Vec::len);
    let width_of = |column: usize| rows.iter().map(|row| display_width(&row[column])).max();
    let widths: Vec<usize> = (0..column_count).filter_map(width_of).collect();

    let mut text = String::new();
    for (index, row) in rows.iter().enumerate() {
        let cells = row.iter().zip(&widths);
        let cells: Vec<String> = cells
            .map(|(cell, width)| fit_to_width(cell, *width))
            .collect();
        let _ = writeln!(text, "| {} |", cells.join(" | "));
        if index == 0 {
            let rules: Vec<String> = widths.iter().map(|width| "-".repeat(width + 2)).collect();
            let _ = writeln!(text, "|{}|", rules.join("|"));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use pulldown_cmark::{Event, Options, Parser};

    use super::*;
    use joinder_system::arbitrary::check_texts;

    const PLACEHOLDER: &str = "PLACEHOLDER";
    const TABLE: &str = "| a | b |\n|---|---|\n| PLACEHOLDER | end |\n";

    /// The elements of a document, and its text.
    fn parse(document: &str) -> (Vec<String>, String) {
        let options = Options::ENABLE_TABLES
            | Options::ENABLE_STRIKETHROUGH
            | Options::ENABLE_TASKLISTS
            | Options::ENABLE_MATH;
        let mut elements = Vec::new();
        let mut text = String::new();
        for event in Parser::new_ext(document, options) {
            match event {
                Event::Text(part) | Event::Code(part) => text += &part,
                Event::InlineHtml(tag) if &*tag == "<br>" => text.push('\n'),
                other => elements.push(format!("{other:?}")),
            }
        }
        (elements, text)
    }

    /// In place of the placeholder, `quoted` must show `expected` and change nothing else.
    fn assert_literal(template: &str, quoted: &str, expected: &str) {
        let (elements, text) = parse(template);
        let document = template.replace(PLACEHOLDER, quoted);
        assert_eq!(
            parse(&document),
            (elements, text.replace(PLACEHOLDER, expected)),
            "{document}"
        );
    }

    #[test]
    fn any_text_stays_text() {
        check_texts(2_000, |text| {
            let quoted = escape_markdown(text);
            let expected = make_printable(text);
            assert_literal(TABLE, &quoted, &expected);
            assert!(
                !quoted.replace("\\://", "").contains("://") && !quoted.contains("www."),
                "GitHub finds a link in {quoted}"
            );

            // an empty element is no element
            if !expected.is_empty() && expected != "\n" {
                for template in [
                    "PLACEHOLDER\n\nend",
                    "- PLACEHOLDER\n- end",
                    "- **PLACEHOLDER** end",
                    "#### PLACEHOLDER\nend",
                ] {
                    assert_literal(template, &quoted, &expected);
                }
            }
        });
    }

    #[test]
    fn any_code_stays_code() {
        check_texts(2_000, |code| {
            assert_literal("run PLACEHOLDER again", &code_span(code), &one_line(code));
            assert_literal(TABLE, &code_cell(code), &one_line(code));

            let (elements, text) = parse(&format!("{}end", code_block(code)));
            assert_eq!(
                (elements, text),
                (
                    parse("```\nx\n```\nend").0,
                    format!("{}\nend", make_printable(code))
                )
            );
        });
    }
}
