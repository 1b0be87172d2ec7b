//! kubeadm's errors, shortened for a row of a table. Each command puts its context before the cause, so the end matters most.

use joinder_model::text::markdown::code_cell;
use joinder_model::text::style::{one_line, shorten_middle};

use super::edit::without_variable_parts;

const MAX_ERROR_CHARS: usize = 200;
const CLAUSE_SEPARATOR: &str = ": ";

/// In Markdown.
pub(super) fn quote_error(error: &str) -> String {
    let error = one_line(error);
    let mut tail = error.as_str();
    while tail.len() > MAX_ERROR_CHARS
        && let Some((_context, rest)) = tail.split_once(CLAUSE_SEPARATOR)
        && rest.len() > MAX_ERROR_CHARS / 2
    {
        tail = rest;
    }
    code_cell(&shorten_middle(tail, MAX_ERROR_CHARS))
}

/// "OLD → NEW" in Markdown, without the clauses that both begin or end with.
pub(super) fn quote_changed_error(old: &str, new: &str) -> String {
    let [old, new] = [old, new].map(|error| error.split(CLAUSE_SEPARATOR).collect::<Vec<_>>());
    let is_same =
        |(old, new): &(&&str, &&str)| without_variable_parts(old) == without_variable_parts(new);

    // Each keeps at least one clause.
    let max_count = old.len().min(new.len()) - 1;
    let from_start = old.iter().zip(&new).take(max_count);
    let start_count = from_start.take_while(is_same).count();
    let from_end = old.iter().rev().zip(new.iter().rev());
    let end_count = from_end
        .take(max_count - start_count)
        .take_while(is_same)
        .count();

    let [old, new] = [old, new].map(|clauses| {
        quote_error(&clauses[start_count..clauses.len() - end_count].join(CLAUSE_SEPARATOR))
    });
    format!("{old} → {new}")
}
