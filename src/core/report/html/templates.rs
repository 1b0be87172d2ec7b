//! Fills in the templates, which are compiled into the program.

use std::io;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use minijinja::value::{Serde, Value};
use minijinja::{AutoEscape, Environment, UndefinedBehavior};
use serde::Serialize;
use sha2::{Digest as _, Sha256};

use joinder_model::text::style::make_printable;

const TEMPLATES: [(&str, &str); 8] = [
    ("page.html", include_str!("page.html")),
    ("index.html", include_str!("index.html")),
    ("comparison.html", include_str!("comparison.html")),
    ("search.html", include_str!("search.html")),
    ("base.html", include_str!("base.html")),
    ("timeline.html", include_str!("timeline.html")),
    ("plots.html", include_str!("plots.html")),
    ("style.css", include_str!("style.css")),
];
const SCRIPT: &str = include_str!("timeline.js");

/// Fills in the template of this name with `data`. It only fails if the two do not match, which is
/// a bug in joinder.
pub(super) fn render_template(name: &str, data: &impl Serialize) -> io::Result<Vec<u8>> {
    match render_html(name, data) {
        Ok(html) => Ok(html.into_bytes()),
        Err(error) => Err(io::Error::other(format!("cannot render {name}: {error:#}"))),
    }
}

fn render_html(template_name: &str, data: &impl Serialize) -> Result<String, minijinja::Error> {
    let environment = template_environment()?;
    let template = environment.get_template(template_name)?;
    template.render(Value::from(Serde(data)))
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

    environment.set_formatter(|output, state, value| {
        minijinja::escape_formatter(output, state, &make_value_printable(value))
    });

    // The content security policy lets only the script with this hash run.
    let script_hash = BASE64_STANDARD.encode(Sha256::digest(SCRIPT));
    environment.add_global("script", Value::from_safe_string(SCRIPT.into()));
    environment.add_global("script_hash", Value::from_safe_string(script_hash));

    environment.add_filter("split_at_code", split_at_code);
    environment.add_filter("seconds", |seconds: f64| format!("{seconds:.1}s"));

    for (name, source) in TEMPLATES {
        environment.add_template(name, source)?;
    }
    Ok(environment)
}

/// Splits a text at its backticks, so that every second piece is code. A text with an unpaired backtick stays whole.
fn split_at_code(text: &str) -> Vec<String> {
    if text.matches('`').count().is_multiple_of(2) {
        text.split('`').map(str::to_owned).collect()
    } else {
        vec![text.to_owned()]
    }
}

/// Makes control characters and invisible characters visible if the value is text. A value that is
/// marked as safe is HTML already, and stays as it is.
fn make_value_printable(value: &Value) -> Value {
    match value.as_str() {
        Some(text) if !value.is_safe() => Value::from(make_printable(text)),
        _ => value.clone(),
    }
}
