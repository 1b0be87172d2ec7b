//! Renders HTML. The templates are compiled into the program.

use std::io;

use minijinja::value::{Serde, Value};
use minijinja::{AutoEscape, Environment, UndefinedBehavior};
use serde::Serialize;
use serde_json::json;

use super::view::{ending, view};
use crate::event::Verdict;
use crate::state::{Case, State};
use crate::sys::clock::human;
use crate::text::style::plain;

const TEMPLATES: [(&str, &str); 7] = [
    ("page.html", include_str!("page.html")),
    ("index.html", include_str!("index.html")),
    ("compare.html", include_str!("compare.html")),
    ("base.html", include_str!("base.html")),
    ("timeline.html", include_str!("timeline.html")),
    ("plots.html", include_str!("plots.html")),
    ("style.css", include_str!("style.css")),
];

/// File name of a case's page, and of the list of cases.
pub(in crate::report) const FILE: &str = "report.html";
pub(in crate::report) const INDEX: &str = "index.html";

/// The page of a case that has ended or was interrupted.
///
/// # Errors
/// If a template does not match its data, which is a bug in joinder.
pub(in crate::report) fn page(run: &State, case: &Case) -> io::Result<Vec<u8>> {
    render("page.html", &view(run, case))
}

/// The page of a run with several cases, each with its verdicts and a link to its page, worst first.
///
/// # Errors
/// As [`page`].
pub(in crate::report) fn index(run: &State) -> io::Result<Vec<u8>> {
    let mut cases: Vec<&Case> = run.cases().collect();
    cases.sort_by_key(|case| (case.end(), case.index));
    let row = |case: &&Case| {
        json!({
            "end": ending(case),
            "name": case.name,
            // `./` makes any folder name a relative link
            "link": format!("./{}/{FILE}", case.folder),
            "pass": case.verdicts(Verdict::Pass),
            "fail": case.verdicts(Verdict::Fail),
            "inconclusive": case.verdicts(Verdict::Inconclusive),
            "known": case.verdicts(Verdict::Known),
            "took": case.took.map(human).unwrap_or_default(),
        })
    };
    let of = cases.first().map_or(0, |case| case.of);
    let id = run.about.as_ref().map_or("", |about| about.0.as_str());
    let end = run.finished.map_or_else(
        || "not finished".to_owned(),
        |(exit, took)| format!("exit code {exit} after {}", human(took)),
    );
    let sentence = format!("{} of {of} cases ran; {end}.", cases.len());
    render(
        "index.html",
        &json!({"title": format!("run {id}"), "sentence": sentence, "cases": cases.iter().map(row).collect::<Vec<_>>()}),
    )
}

pub(super) fn render(name: &str, view: &impl Serialize) -> io::Result<Vec<u8>> {
    let mut env = Environment::empty();
    env.set_undefined_behavior(UndefinedBehavior::Strict);
    env.set_auto_escape_callback(|name| {
        if name == "style.css" {
            AutoEscape::None
        } else {
            AutoEscape::Html
        }
    });
    // Control characters and invisible characters are made visible before escaping.
    env.set_formatter(
        |out, state, value| match value.as_str().filter(|_| !value.is_safe()) {
            Some(text) => minijinja::escape_formatter(out, state, &Value::from(plain(text))),
            None => minijinja::escape_formatter(out, state, value),
        },
    );
    let rendered = TEMPLATES
        .iter()
        .try_for_each(|(name, source)| env.add_template(name, source))
        .and_then(|()| env.get_template(name)?.render(Value::from(Serde(view))));
    rendered
        .map(String::into_bytes)
        .map_err(|e| io::Error::other(format!("cannot render {name}: {e:#}")))
}
