//! Evaluates the templates that only insert values, as most do. The template engine starts a thread for each text that it parses, which
//! takes far longer.

use super::TemplateValues;
use crate::workflow::limits::TEMPLATE_OUTPUT_LIMIT;

/// The text with each `{{ .vars.NAME }}` and `{{ .env.NAME }}` replaced by its value. `None` if it needs the engine: it has any other
/// action, or an error.
pub(super) fn substitute_names(text: &str, values: &TemplateValues) -> Option<String> {
    let mut output = String::new();
    let mut rest = text;

    while let Some((literal, after_opening)) = rest.split_once("{{") {
        let (action, after_action) = after_opening.split_once("}}")?;
        output += literal;
        output += look_up_value(action.trim_matches(' '), values)?;
        if output.len() > TEMPLATE_OUTPUT_LIMIT.max {
            return None;
        }
        rest = after_action;
    }

    output += rest;
    (output.len() <= TEMPLATE_OUTPUT_LIMIT.max).then_some(output)
}

/// The value of an action that is exactly `.vars.NAME` or `.env.NAME`.
fn look_up_value<'a>(action: &str, values: &'a TemplateValues) -> Option<&'a str> {
    let (map, name) = match action.strip_prefix(".vars.") {
        Some(name) => (&values.vars, name),
        None => (&values.env, action.strip_prefix(".env.")?),
    };

    let is_identifier = name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    if !is_identifier {
        return None;
    }
    map.get(name).map(String::as_str)
}
