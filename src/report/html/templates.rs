//! Fills in the templates, which are compiled into the program.

use std::io;

use minijinja::value::{Serde, Value};
use minijinja::{AutoEscape, Environment, UndefinedBehavior};
use serde::Serialize;

use crate::text::style::make_printable;

const TEMPLATES: [(&str, &str); 8] = [
    ("page.html", include_str!("page.html")),
    ("index.html", include_str!("index.html")),
    ("compare.html", include_str!("compare.html")),
    ("search.html", include_str!("search.html")),
    ("base.html", include_str!("base.html")),
    ("timeline.html", include_str!("timeline.html")),
    ("plots.html", include_str!("plots.html")),
    ("style.css", include_str!("style.css")),
];

/// Fills in the template of this name with `data`. It only fails if the two do not match, which is
/// a bug in joinder.
pub(super) fn render_template(name: &str, data: &impl Serialize) -> io::Result<Vec<u8>> {
    let html = template_environment().and_then(|environment| {
        environment
            .get_template(name)?
            .render(Value::from(Serde(data)))
    });

    match html {
        Ok(html) => Ok(html.into_bytes()),
        Err(error) => Err(io::Error::other(format!("cannot render {name}: {error:#}"))),
    }
}

/// Sets up the template engine with all templates. An undefined variable is an error, and values
/// are escaped for HTML everywhere except in the style sheet.
fn template_environment() -> Result<Environment<'static>, minijinja::Error> {
    let mut environment = Environment::empty();
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    environment.set_auto_escape_callback(|name| match name {
        "style.css" => AutoEscape::None,
        _ => AutoEscape::Html,
    });

    // The formatter prints each value. In text, it makes control characters and invisible characters
    // visible before escaping it. A value that is marked as safe is HTML already, and stays as it is.
    environment.set_formatter(|output, state, value| match value.as_str() {
        Some(text) if !value.is_safe() => {
            minijinja::escape_formatter(output, state, &Value::from(make_printable(text)))
        }
        _ => minijinja::escape_formatter(output, state, value),
    });

    for (name, source) in TEMPLATES {
        environment.add_template(name, source)?;
    }
    Ok(environment)
}
