//! Go templates in texts, as used by kinder's files: `{{ .vars.X }}`, `{{ .env.X }}`, `{{ if … }}…{{ end }}`, and Go's own functions.
//!
//! Names are checked before a template is evaluated, since the engine writes `<no value>` for unknown ones.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};

use gtmpl_ng::{Context, FuncError, Function, Limits, Template, Value};

use super::labels::Labels;
use crate::workflow::file::{Place, Problem, Sources, suggestion};
use crate::workflow::limits::{ONE_TEMPLATE_OUTPUT, TEMPLATE_DEPTH};

/// The engine's output for a missing value.
const NO_VALUE: &str = "<no value>";

/// Marks the engine's error for an unknown name that is used.
const UNKNOWN: &str = "joinder:unknown-name";

/// The values that templates can use.
#[derive(Clone, Debug, Default)]
pub(crate) struct Values {
    pub(crate) vars: BTreeMap<String, String>,
    pub(crate) env: BTreeMap<String, String>,
    /// Looks up versions for `resolve`.
    pub(crate) labels: Labels,
    /// When an unknown name is an error.
    pub(crate) unknown: Unknown,
}

/// When an unknown name is an error.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Unknown {
    /// Anywhere in the text.
    #[default]
    Everywhere,
    /// Only if it is evaluated, like Go's `missingkey=error`: it may appear in a branch that is not taken.
    WhereAsked,
}

thread_local! {
    // The engine only accepts plain functions, which cannot capture values.
    static LABELS: RefCell<Labels> = RefCell::default();
}

/// `resolve "ci/latest"`: the version of a label.
fn resolve(args: &[Value]) -> Result<Value, FuncError> {
    let [Value::String(label)] = args else {
        return Err(FuncError::Generic(
            "resolve takes one argument, the label".into(),
        ));
    };
    let labels = LABELS.with_borrow(Clone::clone);
    labels
        .resolve(label)
        .map(Value::String)
        .map_err(FuncError::Generic)
}

/// Go's `index`: returns an empty text for a missing key in a map of texts.
fn index(args: &[Value]) -> Result<Value, FuncError> {
    let found = gtmpl_ng::funcs::index(args)?;
    Ok(if found == Value::NoValue {
        Value::String(String::new())
    } else {
        found
    })
}

/// The value of an unknown name.
fn unknown_name(_: &[Value]) -> Result<Value, FuncError> {
    Err(FuncError::Generic(UNKNOWN.into()))
}

/// A name that a template uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Asked {
    /// `vars`, `env`, or [`OTHER`].
    pub(super) kind: &'static str,
    pub(super) name: String,
    /// The position of its first byte in the text.
    pub(super) at: usize,
}

/// The kind of a name that begins with neither `.vars` nor `.env`.
const OTHER: &str = "";

/// Whether a text contains a template.
pub(crate) fn is_one(text: &str) -> bool {
    text.contains("{{")
}

/// The names `.vars.X` and `.env.X` in all actions, in order, and other names, `.X`, which are invalid. Names in quotes are ignored, and
/// so are names within `range` and `with`, where the dot has another meaning.
pub(crate) fn names(text: &str) -> Vec<Asked> {
    let mut names = Vec::new();
    let mut rest = 0;
    // whether each open block changes the meaning of the dot
    let mut blocks: Vec<bool> = Vec::new();
    while let Some(open) = text[rest..].find("{{") {
        let start = rest + open + 2;
        let (own, end) = action(text, start);
        names.extend(
            own.into_iter()
                .filter(|asked| asked.kind != OTHER || !blocks.contains(&true)),
        );
        match text[start..end]
            .trim_start_matches(['-', ' '])
            .split([' ', '}', '-'])
            .next()
        {
            Some("range" | "with") => blocks.push(true),
            Some("if" | "block" | "define") => blocks.push(false),
            Some("end") => drop(blocks.pop()),
            _ => {}
        }
        rest = end;
    }
    names
}

/// The names in the action that begins at `start`, and its end: the first `}}` outside quotes.
fn action(text: &str, start: usize) -> (Vec<Asked>, usize) {
    let mut names = Vec::new();
    let mut quote = None;
    let mut escaped = false;
    let mut before = ' ';
    for (at, c) in text[start..].char_indices() {
        let at = start + at;
        match quote {
            Some(_) if escaped => escaped = false,
            Some('"' | '\'') if c == '\\' => escaped = true,
            Some(open) if c == open => quote = None,
            None if matches!(c, '"' | '`' | '\'') => quote = Some(c),
            None if text[at..].starts_with("}}") => return (names, at),
            None if c == '.' && !(before.is_alphanumeric() || before == '_' || before == ')') => {
                let word = |text: &str| {
                    text.chars()
                        .take_while(|c| c.is_alphanumeric() || *c == '_')
                        .collect::<String>()
                };
                let root = word(&text[at + 1..]);
                match (root.as_str(), text[at + 1 + root.len()..].strip_prefix('.')) {
                    ("vars", Some(name)) => names.push(Asked {
                        kind: "vars",
                        name: word(name),
                        at,
                    }),
                    ("env", Some(name)) => names.push(Asked {
                        kind: "env",
                        name: word(name),
                        at,
                    }),
                    // `.` alone is all values, and `.vars` can be used in `range`
                    ("vars" | "env" | "", _) => {}
                    _ => names.push(Asked {
                        kind: OTHER,
                        name: root,
                        at,
                    }),
                }
            }
            _ => {}
        }
        before = c;
    }
    (names, text.len())
}

/// Evaluates a text.
///
/// # Errors
/// Unknown names, each with its own position if it can be found, and the engine's errors.
pub(crate) fn expand(
    text: &str,
    place: Place,
    values: &Values,
    sources: &Sources,
) -> Result<String, Vec<Problem>> {
    sources
        .add_template_output(0, place)
        .map_err(|problem| vec![problem])?;
    let asked = names(text);
    let unknown = || {
        asked
            .iter()
            .filter_map(|name| unknown(name, text, place, values, sources))
            .collect::<Vec<_>>()
    };
    if values.unknown == Unknown::Everywhere {
        let all = unknown();
        if !all.is_empty() {
            return Err(all);
        }
    }
    if is_too_deep(text) {
        return Err(vec![Problem::at(place, TEMPLATE_DEPTH.exceeded())]);
    }
    let mut template =
        Template::with_limits(Limits::default().with_output_bytes(ONE_TEMPLATE_OUTPUT.max));
    template.add_func("resolve", resolve);
    template.add_func("index", index);
    let wrong = |why: String| {
        vec![Problem::at(
            place,
            format!("this template cannot be evaluated: {}", teach(&why)),
        )]
    };
    template
        .parse(without_last_backslashes(text))
        .map_err(|e| wrong(e.to_string()))?;
    LABELS.set(values.labels.clone());
    let written = template.render(&Context::from(whole(
        values,
        &asked,
        may_use_any_name(text),
    )));
    LABELS.take();
    let written = written.map_err(|e| match e.to_string() {
        why if why.contains(UNKNOWN) => unknown(),
        why => wrong(why),
    })?;
    // The engine's output for `{{ .nothing }}`; a run must not continue with it.
    if written.contains(NO_VALUE) && !text.contains(NO_VALUE) {
        return Err(wrong(
            "it uses a value that does not exist; use `.vars.NAME` or `.env.NAME`".into(),
        ));
    }
    sources
        .add_template_output(written.len(), place)
        .map_err(|problem| vec![problem])?;
    Ok(written)
}

/// The engine takes the quote after an escaped backslash for an escaped quote, so `"a\\"` becomes `"a\x5c"`.
fn without_last_backslashes(text: &str) -> String {
    let mut rewritten = String::new();
    let mut rest = text;
    while let Some(open) = rest.find("{{") {
        let (_, end) = action(rest, open + 2);
        rewritten += &rest[..open];
        rewritten += &rewrite_strings(&rest[open..end]);
        rest = &rest[end..];
    }
    rewritten + rest
}

fn rewrite_strings(action: &str) -> String {
    let mut rewritten = String::new();
    let mut quote = None;
    let mut characters = action.chars().peekable();

    while let Some(character) = characters.next() {
        rewritten.push(character);
        match (quote, character) {
            (Some('"' | '\''), '\\') => match characters.next() {
                Some('\\') if quote == Some('"') && characters.peek() == Some(&'"') => {
                    rewritten += "x5c"
                }
                escaped => rewritten.extend(escaped),
            },
            (Some(open), _) if character == open => quote = None,
            (None, '"' | '`' | '\'') => quote = Some(character),
            _ => {}
        }
    }
    rewritten
}

/// Whether a template can reach values that it does not name, as with `index .vars "a-b"`, `range .env` or `.`.
fn may_use_any_name(text: &str) -> bool {
    text.split("{{").skip(1).any(|action| {
        let without_names = action.replace(".vars.", "").replace(".env.", "");
        let has_string = action.contains(['"', '`']);
        // `}}` in a string does not end the action
        let code = if has_string {
            &without_names
        } else {
            without_names.split("}}").next().unwrap_or_default()
        };
        code.contains(['.', '$'])
    })
}

/// The values by name: all, or only those that are asked for, which saves copying them for each template. Unknown names are functions that
/// fail when called: the engine itself would output nothing for them.
fn whole(values: &Values, asked: &[Asked], needs_all: bool) -> Value {
    let asked = asked.iter();
    let [mut vars, mut env]: [HashMap<String, Value>; 2] =
        [&values.vars, &values.env].map(|known| {
            let pairs: Vec<_> = if needs_all {
                known.iter().collect()
            } else {
                asked
                    .clone()
                    .filter_map(|asked| known.get_key_value(&asked.name))
                    .collect()
            };
            pairs
                .into_iter()
                .map(|(name, value)| (name.clone(), Value::String(value.clone())))
                .collect()
        });
    let mut all = HashMap::new();
    for name in asked {
        let of = match name.kind {
            "vars" => &mut vars,
            "env" => &mut env,
            _ => &mut all,
        };
        of.entry(name.name.clone())
            .or_insert(Value::Function(Function { f: unknown_name }));
    }
    all.insert("vars".to_owned(), Value::Map(vars));
    all.insert("env".to_owned(), Value::Map(env));
    Value::Map(all)
}

/// Whether the text is nested too deeply for the engine.
fn is_too_deep(text: &str) -> bool {
    let (mut open, mut most) = (0_usize, 0);
    for c in text.chars() {
        match c {
            '(' => open += 1,
            ')' => open = open.saturating_sub(1),
            _ => {}
        }
        most = most.max(open);
    }
    let count = |word: &str| text.matches(word).count();
    let blocks = ["if", "range", "with", "else", "block", "define"]
        .iter()
        .map(|word| {
            count(&format!("{{{{ {word}"))
                + count(&format!("{{{{{word}"))
                + count(&format!("{{{{- {word}"))
        })
        .sum::<usize>();
    is_one(text) && (most > TEMPLATE_DEPTH.max || blocks > TEMPLATE_DEPTH.max)
}

fn unknown(
    name: &Asked,
    text: &str,
    place: Place,
    values: &Values,
    sources: &Sources,
) -> Option<Problem> {
    if name.kind == OTHER {
        let whole = format!(".{}", name.name);
        let problem = Problem::at(
            narrow(&whole, name.at, text, place, sources),
            format!("there is no `{whole}`"),
        );
        return Some(problem.help(if values.vars.contains_key(&name.name) {
            format!("write `.vars.{}`", name.name)
        } else {
            "use `.vars.NAME` or `.env.NAME`; put braces that are meant for another program into backquotes: {{ `{{ .items }}` }}".into()
        }));
    }
    let known = if name.kind == "vars" {
        &values.vars
    } else {
        &values.env
    };
    if known.contains_key(&name.name) {
        return None;
    }
    let what = if name.kind == "vars" {
        "var"
    } else {
        "environment variable"
    };
    let whole = format!(".{}.{}", name.kind, name.name);
    let problem = Problem::at(
        narrow(&whole, name.at, text, place, sources),
        format!("there is no {what} `{}`", name.name),
    );
    if text[name.at + whole.len()..].starts_with('-') {
        return Some(problem.help(
            "a name ends at `-`: read this var with {{ index .vars \"NAME\" }}, or rename it",
        ));
    }
    Some(match (suggestion(&name.name, known.keys().map(String::as_str)), name.kind) {
        (Some(meant), _) => problem.help(format!("did you mean `{meant}`?")),
        (None, "vars") if known.is_empty() => problem.help("the file has no vars: add `vars: {NAME: VALUE}`, or a matrix"),
        (None, "vars") => problem.help(format!("vars are: {}", known.keys().cloned().collect::<Vec<_>>().join(", "))),
        (None, _) if name.name == "ARTIFACTS" => {
            problem.help("only `cmd`, `args` and `dir` can use it: the folder for artifacts is chosen when the run begins")
        }
        (None, _) => problem.help("set it, or give it a value under `env:`"),
    })
}

/// The position of a part of a text, if the file contains the text literally.
fn narrow(part: &str, at: usize, text: &str, place: Place, sources: &Sources) -> Place {
    let (_, file) = sources.get(place.file);
    let Some(from) = file.get(place.start..) else {
        return place;
    };
    // The nth occurrence in the text is also the nth in the file, unless there are escapes between.
    let nth = text[..at].matches(part).count();
    let reach = from.len().min(text.len() * 2 + 200);
    let reach = (reach..=from.len())
        .find(|end| from.is_char_boundary(*end))
        .unwrap_or(from.len());
    match from[..reach].match_indices(part).nth(nth) {
        Some((start, _)) => Place {
            file: place.file,
            start: place.start + start,
            end: place.start + start + part.len(),
        },
        None => place,
    }
}

/// The engine's error without its own positions, which do not match the file: `template: :1:20:0:unexpected EOF`.
fn teach(why: &str) -> String {
    let words = why
        .trim_start_matches("template:")
        .trim_start_matches(|c: char| c == ':' || c.is_ascii_digit() || c.is_whitespace());
    match words {
        "unexpected EOF" => {
            "it is incomplete: every `{{ if` needs an `{{ end }}`, every `{{` a `}}`".into()
        }
        "function vars not defined" => {
            "`vars` is not a function: write `.vars.NAME`, with a leading dot".into()
        }
        "function env not defined" => {
            "`env` is not a function: write `.env.NAME`, with a leading dot".into()
        }
        other if other.contains(&ONE_TEMPLATE_OUTPUT.max.to_string()) => {
            ONE_TEMPLATE_OUTPUT.exceeded()
        }
        other => other.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(text: &str) -> Result<String, Vec<String>> {
        let vars = [("a", "1"), ("list", "x"), ("none", "")]
            .map(|(k, v)| (k.to_owned(), v.to_owned()))
            .into();
        let env = [("HOME".to_owned(), "/h".to_owned())].into();
        let place = Place {
            file: 0,
            start: 0,
            end: 0,
        };
        expand(
            text,
            place,
            &Values {
                vars,
                env,
                ..Values::default()
            },
            &Sources::default(),
        )
        .map_err(|all| all.into_iter().map(|p| p.what).collect())
    }

    #[test]
    fn what_kinders_files_use_is_written_out() {
        for (text, want) in [
            ("{{ .vars.a }}", "1"),
            ("x{{.vars.a}}y{{- .env.HOME -}} z", "x1y/hz"),
            ("{{ if .vars.none }}full{{ else }}empty{{ end }}", "empty"),
            ("{{ if eq .vars.a \"1\" }}one{{ end }}", "one"),
            (
                "${x} '{print $2}' }}}} {% # %}",
                "${x} '{print $2}' }}}} {% # %}",
            ),
            ("{{ printf \"%s-%s\" .vars.a .vars.list }}", "1-x"),
            ("{{ `.vars.nothing }}` }}", ".vars.nothing }}"),
        ] {
            assert_eq!(written(text), Ok(want.to_owned()), "{text}");
        }
    }

    #[test]
    fn what_would_overflow_the_engines_stack_is_refused() {
        let deep = format!("{{{{ {}1{} }}}}", "(".repeat(600), ")".repeat(600));
        let long = format!(
            "{{{{ if false }}}}{}{{{{ end }}}}",
            "{{ else if true }}x".repeat(20_000)
        );
        for text in [deep, long] {
            assert!(written(&text).expect_err("too deep")[0].contains("depth of a template"));
        }
    }

    #[test]
    fn every_unknown_name_is_named() {
        assert_eq!(
            written("{{ .vars.b }} {{ .env.NOPE }} {{ if .vars.c }}{{ end }}"),
            Err(vec![
                "there is no var `b`".into(),
                "there is no environment variable `NOPE`".into(),
                "there is no var `c`".into()
            ])
        );
        assert_eq!(written("{{ .a }}"), Err(vec!["there is no `.a`".into()]));
        assert_eq!(
            written("{{range .items}}{{.metadata.name}}{{end}}"),
            Err(vec!["there is no `.items`".into()])
        );
        assert_eq!(
            written("{{ `{{range .items}}` }}"),
            Ok("{{range .items}}".into())
        );
        assert!(
            written("{{ range .vars }}{{ .x }}{{ end }}").is_err(),
            "a text has no fields"
        );
        assert_eq!(
            written("{{ with .vars.a }}{{ . }}{{ end }}"),
            Ok("1".into())
        );
        assert!(
            written("{{ .vars.a").is_err()
                && written("{{ nosuch }}").is_err()
                && written("{{ if }}").is_err()
        );
    }

    /// Compares with Go's own template engine. Its error messages may differ from ours.
    #[test]
    fn templates_come_out_as_gos_engine_writes_them() {
        #[derive(serde::Deserialize)]
        struct Row {
            template: String,
            written: Option<String>,
        }
        // A known difference of gtmpl-ng: it compares values of two kinds, which Go refuses.
        const OTHERWISE: [&str; 1] = ["{{ eq .vars.a 1 }}"];
        let rows: Vec<Row> =
            serde_json::from_str(include_str!("../../../tests/data/kinder/templates.json"))
                .expect("JSON");
        assert!(rows.len() > 100);
        let map = |all: &[(&str, &str)]| {
            all.iter()
                .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
                .collect()
        };
        let values = Values {
            vars: map(&[
                ("a", "1"),
                ("b", "two"),
                ("empty", ""),
                ("list", "x,y"),
                ("n", "3"),
            ]),
            env: map(&[("HOME", "/h"), ("ARTIFACTS", "/art")]),
            labels: Labels::new(|label| {
                let known = label
                    .starts_with("ci/")
                    .then(|| "v1.37.0-alpha.1+abc".to_owned());
                known.ok_or_else(|| format!("no label {label}"))
            }),
            unknown: Unknown::WhereAsked,
        };
        let place = Place {
            file: 0,
            start: 0,
            end: 0,
        };
        let differ: Vec<String> = rows
            .into_iter()
            .filter(|row| !OTHERWISE.contains(&row.template.as_str()))
            .filter_map(|row| {
                let ours = expand(&row.template, place, &values, &Sources::default()).ok();
                (ours != row.written)
                    .then(|| format!("{}: {ours:?}, Go: {:?}", row.template, row.written))
            })
            .collect();
        assert_eq!(differ, Vec::<String>::new());
    }

    proptest::proptest! {
        #![proptest_config(crate::sys::arbitrary::seeded())]

        #[test]
        fn a_value_is_inserted_as_it_is_and_never_evaluated(text in crate::sys::arbitrary::texts(), tail in "(\\{\\{ \\.vars\\.b \\}\\})?") {
            let value = text + &tail;
            let values = Values { vars: [("a".to_owned(), value.clone())].into(), ..Values::default() };
            let place = Place { file: 0, start: 0, end: 0 };
            assert_eq!(expand("<{{ .vars.a }}>", place, &values, &Sources::default()).ok(), Some(format!("<{value}>")));
        }

        #[test]
        fn an_unknown_name_is_never_an_empty_text(name in "x[a-z_]{0,8}", action in "|if |with |print ") {
            let end = if ["if ", "with "].contains(&action.as_str()) { "{{ end }}" } else { "" };
            assert!(written(&format!("{{{{ {action}.vars.{name} }}}}{end}")).is_err());
        }
    }

    #[test]
    fn too_much_output_is_refused_by_the_name_of_the_limit() {
        let errors = written(&r#"{{ printf "%900000d" 1 }}"#.repeat(2)).expect_err("too long");
        assert!(errors[0].contains(ONE_TEMPLATE_OUTPUT.name), "{errors:?}");
    }
}
