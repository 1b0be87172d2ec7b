//! Evaluates the templates that only insert values, as most do. The template engine starts a thread for each text that it parses, which
//! takes far longer.

use super::TemplateValues;
use super::references::Namespace;
use crate::workflow::limits::TEMPLATE_OUTPUT_LIMIT;

/// A fast path for the most common templates: returns the text with each `{{ .vars.NAME }}` and `{{ .env.NAME }}` replaced by its
/// value.
///
/// Returns `None` for anything else, which the caller then gives to the full template engine: a `{{` that is not closed, other code
/// between the braces, an unknown name, or too much output.
pub(super) fn try_substitute_names(text: &str, values: &TemplateValues) -> Option<String> {
    let mut output = String::new();
    let mut rest = text;

    while let Some((literal, after_opening)) = rest.split_once("{{") {
        let (code, after_closing) = after_opening.split_once("}}")?;
        let value = look_up_value(code.trim_matches(' '), values)?;
        output += literal;
        output += value;
        if output.len() > TEMPLATE_OUTPUT_LIMIT.max {
            return None;
        }
        rest = after_closing;
    }

    output += rest;
    if output.len() > TEMPLATE_OUTPUT_LIMIT.max {
        return None;
    }
    Some(output)
}

/// The value that the code between `{{` and `}}` stands for, if that is exactly `.vars.NAME` or `.env.NAME`. Returns `None` for any
/// other code, and for an unknown name.
fn look_up_value<'a>(action: &str, values: &'a TemplateValues) -> Option<&'a str> {
    let (namespace, name) = action.strip_prefix('.')?.split_once('.')?;
    let namespace = Namespace::from_name(namespace)?;
    if !is_simple_identifier(name) {
        return None;
    }
    values.in_namespace(namespace).get(name).map(String::as_str)
}

fn is_simple_identifier(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}
