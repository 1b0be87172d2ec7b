//! Go templates in texts, as used by kinder's files: `{{ .vars.X }}`, `{{ .env.X }}`, `{{ if … }}…{{ end }}`, and Go's own functions.
//!
//! Names are checked before a template is evaluated, since the engine writes `<no value>` for unknown ones.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, HashMap};

use gtmpl_ng::error::{ErrorContext, ExecError, ParseError};
use gtmpl_ng::{Context, FuncError, Function, Limits, Template, Value};

use super::cluster_values::insert_cluster_values;
use super::comparison::add_strict_comparisons;
use super::references::{
    Action, Namespace, QuoteTracker, Reference, contains_template, find_indexed_names,
    find_references, may_use_any_name,
};
use super::substitute::try_substitute_names;
use super::unknown_name::TemplateSource;
use super::{ReleaseLabels, TemplateValues, UnknownNames};
use crate::workflow::file::{Position, Problem, Sources, should_stop_checking};
use crate::workflow::limits::{
    OVERHEAD_BYTES_PER_VALUE, TEMPLATE_DEPTH_LIMIT, TEMPLATE_OUTPUT_LIMIT,
};

/// The engine's output for a missing value.
const NO_VALUE: &str = "<no value>";
/// Marks the engine's error for an unknown name that is used: errors only pass through it as texts.
const UNKNOWN_NAME_MARKER: &str = "joinder:unknown-name";
/// Of the values that are copied for one template, this much is not counted, so that the size of an ordinary environment never decides
/// whether a file is accepted.
const UNCOUNTED_COPY_BYTES: usize = 64 << 10;

thread_local! {
    // The engine only accepts plain functions, which cannot capture values.
    static CURRENT_RELEASE_LABELS: RefCell<ReleaseLabels> = RefCell::default();
}

/// Evaluates a Go template, such as `{{ .vars.x }}`, that stands at `position` of a workflow file. Returns `None`
/// after an error, which is added to `problems`, or if the earlier `problems` end the checking of the file.
pub fn render_template(
    text: &str,
    position: Position,
    values: &TemplateValues,
    sources: &Sources,
    problems: &mut Vec<Problem>,
) -> Option<String> {
    if should_stop_checking(problems) {
        return None;
    }

    let template = TemplateSource {
        text,
        position,
        sources,
    };
    match evaluate(template, values) {
        Ok(output) => Some(output),
        Err(new_problems) => {
            problems.extend(new_problems);
            None
        }
    }
}

/// Evaluates a template, and checks the limits on its depth and its output.
fn evaluate(source: TemplateSource<'_>, values: &TemplateValues) -> Result<String, Vec<Problem>> {
    if is_too_deep(source.text) {
        return Err(vec![TEMPLATE_DEPTH_LIMIT.exceeded_at(source.position)]);
    }

    // Neither way of evaluating below knows `.cluster`, so write its values into the text first.
    let text = match &values.cluster {
        Some(cluster) => Cow::Owned(insert_cluster_values(source, cluster)?),
        None => Cow::Borrowed(source.text),
    };
    let source = TemplateSource {
        text: &text,
        ..source
    };

    // Most templates only insert values, which is much faster without the template engine.
    let output = match try_substitute_names(source.text, values) {
        Some(output) => output,
        None => evaluate_with_engine(source, values)?,
    };
    check_output(&output, source)?;
    Ok(output)
}

/// Evaluates a Go template with the full template engine. If it uses names that have no value, there is one error for each of them.
/// Any other failure gives a single error.
fn evaluate_with_engine(
    source: TemplateSource<'_>,
    values: &TemplateValues,
) -> Result<String, Vec<Problem>> {
    let text = source.text;
    let references = find_references(text);
    // The evaluation only finds unknown names in the branches that it takes, so check all branches beforehand.
    if values.unknown_names == UnknownNames::RejectAlways {
        let problems = source.find_unknown_names(&references, values);
        if !problems.is_empty() {
            return Err(problems);
        }
    }

    let template = parse_template(source)?;
    charge_for_copying_values(source, values)?;
    let context = Context::from(build_context(text, &references, values));

    // The template's function `resolve` needs the labels, to turn one such as `ci/latest` into a version.
    let result = with_release_labels(&values.labels, || template.render(&context));
    result.map_err(|error| explain_render_error(&error, source, &references, values))
}

/// Turns the error with which the engine has stopped evaluating a template into errors for the user. If the cause is a
/// name without a value, each such name among the template's `references` gets an error.
fn explain_render_error(
    error: &ExecError,
    source: TemplateSource<'_>,
    references: &[Reference],
    values: &TemplateValues,
) -> Vec<Problem> {
    let engine_error = error.to_string();
    if engine_error.contains(UNKNOWN_NAME_MARKER) {
        source.find_unknown_names(references, values)
    } else {
        let context = error.as_structured().map(|error| &error.context);
        vec![evaluation_problem(
            locate_error(context, source),
            &engine_error,
        )]
    }
}

/// Calls `render` while the template function `resolve` can look up release labels such as `ci/latest`. The engine only accepts
/// functions that capture nothing, so the labels are passed in a thread-local variable.
fn with_release_labels<T>(labels: &ReleaseLabels, render: impl FnOnce() -> T) -> T {
    CURRENT_RELEASE_LABELS.set(labels.clone());
    let result = render();
    CURRENT_RELEASE_LABELS.take();
    result
}

/// Parses a Go template, with a limit on its output and with the extra function `resolve`, which looks up a release.
fn parse_template(source: TemplateSource<'_>) -> Result<Template, Problem> {
    let mut template =
        Template::with_limits(Limits::default().with_output_bytes(TEMPLATE_OUTPUT_LIMIT.max));
    template.add_func("resolve", resolve_label);
    // The engine differs from Go for a missing key, and in comparing values of different types.
    template.add_func("index", index_or_empty);
    add_strict_comparisons(&mut template);

    // The engine misreads a string that ends in an escaped backslash.
    let Err(error) = template.parse(escape_final_backslashes(source.text)) else {
        return Ok(template);
    };

    let context = match &error {
        ParseError::WithContext(context, _) => Some(context),
        _ => None,
    };
    Err(evaluation_problem(
        locate_error(context, source),
        &error.to_string(),
    ))
}

/// In a template of several lines, the one that the engine's error names. Otherwise the position of the whole template.
fn locate_error(context: Option<&ErrorContext>, source: TemplateSource<'_>) -> Position {
    let TemplateSource {
        text,
        position,
        sources,
    } = source;
    context
        .filter(|_| text.contains('\n'))
        .and_then(|context| sources.locate_line(text, position, context.line))
        .unwrap_or(position)
}

/// Limits the memory that is copied for the templates of a file.
///
/// Most templates only get the values that they name. But one that may use any value, as `{{ range .vars }}` does, gets a copy of
/// all vars and of the whole environment. The size of that copy is added to the file's total here, which has a limit.
fn charge_for_copying_values(
    source: TemplateSource<'_>,
    values: &TemplateValues,
) -> Result<(), Problem> {
    if !may_use_any_name(source.text) {
        return Ok(());
    }

    let all_values = values.vars.iter().chain(&values.env);
    let bytes: usize = all_values
        .map(|(name, value)| name.len() + value.len() + OVERHEAD_BYTES_PER_VALUE)
        .sum();
    // The first bytes are free, so that the size of an ordinary environment never decides whether a file is accepted.
    let counted_bytes = bytes.saturating_sub(UNCOUNTED_COPY_BYTES);
    source
        .sources
        .charge_copy_budget(counted_bytes, source.position)
        .map_err(|problem| problem.with_help("name the values that it uses, as in `.vars.NAME`"))
}

/// Checks the output of a template. Fails if the template has used a value that does not exist, or if this output takes
/// the total of all templates above its limit.
fn check_output(output: &str, source: TemplateSource<'_>) -> Result<(), Problem> {
    // like Go, the engine writes `<no value>` for a missing value instead of failing
    if output.contains(NO_VALUE) && !source.text.contains(NO_VALUE) {
        return Err(evaluation_problem(
            source.position,
            "it uses a value that does not exist; use `.vars.NAME` or `.env.NAME`",
        ));
    }
    source
        .sources
        .charge_output_budget(output.len(), source.position)
}

/// The template function `resolve`, as in `{{ resolve "ci/latest" }}`: the version of Kubernetes that a release label stands for.
fn resolve_label(args: &[Value]) -> Result<Value, FuncError> {
    let [Value::String(label)] = args else {
        return Err(FuncError::Generic(
            "resolve takes one argument, the label".into(),
        ));
    };

    // `with_release_labels` has set these for the template that is being evaluated.
    let labels = CURRENT_RELEASE_LABELS.with_borrow(Clone::clone);
    let version = labels
        .resolve(label)
        .map_err(|error| FuncError::Generic(error.to_string()))?;
    Ok(Value::String(version))
}

/// Implements the template function `index`. Like Go's, it returns an empty text if a map of texts lacks the key.
fn index_or_empty(args: &[Value]) -> Result<Value, FuncError> {
    match gtmpl_ng::funcs::index(args)? {
        Value::NoValue => Ok(Value::String(String::new())),
        value => Ok(value),
    }
}

fn fail_as_unknown_name(_: &[Value]) -> Result<Value, FuncError> {
    Err(FuncError::Generic(UNKNOWN_NAME_MARKER.into()))
}

/// Builds the data that the Go template `text` is evaluated with: a map with the keys `vars` and `env`.
///
/// The engine would silently accept a name that has no value. So each of the `references` that has no value is bound to
/// a function that fails when it is evaluated.
fn build_context(text: &str, references: &[Reference], values: &TemplateValues) -> Value {
    // Only the values that the template may use are copied, because copying all of them for each template is slow.
    let used_names = UsedNames::of_template(text, references);
    let mut vars = used_names.select_from(&values.vars);
    let mut env = used_names.select_from(&values.env);
    let mut root = HashMap::new();

    for reference in references {
        let map = match reference.namespace {
            Some(Namespace::Vars) => &mut vars,
            Some(Namespace::Env) => &mut env,
            // The name has neither `.vars` nor `.env` before it.
            None => &mut root,
        };
        let failing_function = Value::Function(Function {
            f: fail_as_unknown_name,
        });
        map.entry(reference.name.clone())
            .or_insert(failing_function);
    }

    root.insert("vars".to_owned(), Value::Map(vars));
    root.insert("env".to_owned(), Value::Map(env));
    Value::Map(root)
}

/// The names whose values a template needs. Knowing them saves copying the whole environment for each template.
enum UsedNames<'a> {
    Any,
    Only(BTreeSet<&'a str>),
}

impl<'a> UsedNames<'a> {
    fn of_template(text: &'a str, references: &'a [Reference]) -> Self {
        if may_use_any_name(text) {
            return Self::Any;
        }
        let mut names: BTreeSet<&str> = find_indexed_names(text).collect();
        names.extend(references.iter().map(|reference| reference.name.as_str()));
        Self::Only(names)
    }

    /// Returns the entries of `values` that the template uses, converted for the template engine.
    fn select_from(&self, values: &BTreeMap<String, String>) -> HashMap<String, Value> {
        match self {
            Self::Any => values.iter().map(to_engine_entry).collect(),
            Self::Only(names) => names
                .iter()
                .filter_map(|name| values.get_key_value(*name))
                .map(to_engine_entry)
                .collect(),
        }
    }
}

fn to_engine_entry((name, value): (&String, &String)) -> (String, Value) {
    (name.clone(), Value::String(value.clone()))
}

/// Works around a bug of the template engine, which misreads a string that ends in an escaped backslash: it takes the closing quote of
/// `"a\\"` for an escaped one. In each `{{ … }}`, such a string is rewritten to the equivalent `"a\x5c"`.
fn escape_final_backslashes(text: &str) -> String {
    let mut rewritten = String::new();
    let mut rest = text;
    while let Some(start) = rest.find("{{") {
        let end = Action::scan(rest, start + "{{".len()).end;
        rewritten += &rest[..start];
        rewritten += &escape_final_backslashes_in_action(&rest[start..end]);
        rest = &rest[end..];
    }
    rewritten + rest
}

/// Rewrites each string in one `{{ … }}` that ends in an escaped backslash, `"a\\"`, to the equivalent `"a\x5c"`. The template engine
/// misreads the first form. Everything else is copied.
fn escape_final_backslashes_in_action(action: &str) -> String {
    let mut rewritten = String::new();
    let mut quotes = QuoteTracker::default();
    let mut characters = action.chars().peekable();

    while let Some(character) = characters.next() {
        // `quotes` has only seen the characters before this one.
        let is_second_backslash = character == '\\' && quotes.is_after_backslash_in_string();
        let is_before_quote = characters.peek() == Some(&'"');
        if is_second_backslash && is_before_quote {
            // With the first backslash, which is already copied, this makes `\x5c`.
            rewritten += "x5c";
        } else {
            rewritten.push(character);
        }
        quotes.advance(character);
    }
    rewritten
}

/// Whether the text is nested too deeply for the engine.
fn is_too_deep(text: &str) -> bool {
    if !contains_template(text) {
        return false;
    }
    parenthesis_depth(text) > TEMPLATE_DEPTH_LIMIT.max
        || count_blocks(text) > TEMPLATE_DEPTH_LIMIT.max
}

/// The deepest nesting of parentheses anywhere in the text.
fn parenthesis_depth(text: &str) -> usize {
    let mut depth: usize = 0;
    let mut max_depth = 0;
    for character in text.chars() {
        match character {
            '(' => depth += 1,
            ')' => depth = depth.saturating_sub(1),
            _ => {}
        }
        max_depth = max_depth.max(depth);
    }
    max_depth
}

/// How many actions open a block or a branch.
fn count_blocks(text: &str) -> usize {
    let mut count = 0;
    for opening in ["{{", "{{ ", "{{- "] {
        for keyword in ["if", "range", "with", "else", "block", "define"] {
            count += text.matches(&format!("{opening}{keyword}")).count();
        }
    }
    count
}

fn evaluation_problem(position: Position, engine_error: &str) -> Problem {
    let explanation = explain_engine_error(engine_error);
    let message = format!("this template cannot be evaluated: {explanation}");
    Problem {
        exceeds_limit: is_output_limit_error(engine_error),
        ..Problem::at(position, message)
    }
}

/// Returns whether an error of the template engine is about too much output. Such an error is recognised by the limit
/// that it quotes.
fn is_output_limit_error(engine_error: &str) -> bool {
    engine_error.contains(&TEMPLATE_OUTPUT_LIMIT.max.to_string())
}

/// Turns an error of the template engine, such as `template: :1:20:0:unexpected EOF`, into a message for the user. Its position is
/// removed, because it does not match the file, and common mistakes are explained.
fn explain_engine_error(error: &str) -> String {
    let message = error
        .trim_start_matches("template:")
        .trim_start_matches(|c: char| c == ':' || c.is_ascii_digit() || c.is_whitespace());

    match message {
        "unexpected EOF" => {
            "it is incomplete: every `{{ if` needs an `{{ end }}`, every `{{` a `}}`".into()
        }
        "function vars not defined" => {
            "`vars` is not a function: write `.vars.NAME`, with a leading dot".into()
        }
        "function env not defined" => {
            "`env` is not a function: write `.env.NAME`, with a leading dot".into()
        }
        _ if is_output_limit_error(message) => TEMPLATE_OUTPUT_LIMIT.exceeded_message(),
        _ => message.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn string_map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs
            .iter()
            .map(|&(name, value)| (name.to_owned(), value.to_owned()))
            .collect()
    }

    /// The output, or the messages of the problems.
    fn render_with(text: &str, values: &TemplateValues) -> Result<String, Vec<String>> {
        let mut problems = Vec::new();
        let position = Position::start_of_file(0);
        let output = render_template(text, position, values, &Sources::default(), &mut problems);
        output.ok_or_else(|| {
            problems
                .into_iter()
                .map(|problem| problem.message)
                .collect()
        })
    }

    fn render(text: &str) -> Result<String, Vec<String>> {
        let values = TemplateValues {
            vars: string_map(&[("a", "1"), ("list", "x"), ("none", "")]),
            env: string_map(&[("HOME", "/h")]),
            ..TemplateValues::default()
        };
        render_with(text, &values)
    }

    fn look_up_ci_label(label: &str) -> Result<String, Box<dyn std::error::Error + Send + Sync>> {
        if label.starts_with("ci/") {
            Ok("v1.37.0-alpha.1+abc".to_owned())
        } else {
            Err(format!("no label {label}").into())
        }
    }

    #[test]
    fn what_kinders_files_use_is_rendered() {
        for (text, expected) in [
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
            assert_eq!(render(text), Ok(expected.to_owned()), "{text}");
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
            assert!(render(&text).expect_err("too deep")[0].contains("depth of a template"));
        }
    }

    #[test]
    fn every_unknown_name_is_reported() {
        assert_eq!(
            render("{{ .vars.b }} {{ .env.NOPE }} {{ if .vars.c }}{{ end }}"),
            Err(vec![
                "there is no var `b`".into(),
                "there is no environment variable `NOPE`".into(),
                "there is no var `c`".into()
            ])
        );
        assert_eq!(render("{{ .a }}"), Err(vec!["there is no `.a`".into()]));
        assert_eq!(
            render("{{range .items}}{{.metadata.name}}{{end}}"),
            Err(vec!["there is no `.items`".into()])
        );
        assert_eq!(
            render("{{ `{{range .items}}` }}"),
            Ok("{{range .items}}".into())
        );
        assert!(
            render("{{ range .vars }}{{ .x }}{{ end }}").is_err(),
            "a text has no fields"
        );
        assert_eq!(render("{{ with .vars.a }}{{ . }}{{ end }}"), Ok("1".into()));
        assert!(
            render("{{ .vars.a").is_err()
                && render("{{ nosuch }}").is_err()
                && render("{{ if }}").is_err()
        );
    }

    #[test]
    fn a_text_is_not_compared_with_a_number_or_a_boolean() {
        for (comparison, advice) in [
            (r#"eq "3" 3"#, r#"write "3" in quotes"#),
            (r#"ne false "false""#, r#"write "false" in quotes"#),
            (r#"gt "10" 9"#, r#"write "9" in quotes"#),
        ] {
            let errors = render(&format!("{{{{ {comparison} }}}}")).expect_err(comparison);

            assert!(errors[0].contains(advice), "{errors:?}");
        }
    }

    /// Compares with Go's own template engine. Its error messages may differ from ours.
    #[test]
    fn templates_come_out_as_gos_engine_writes_them() {
        #[derive(serde::Deserialize)]
        struct Row {
            template: String,
            #[serde(rename = "written")]
            output: Option<String>,
        }

        let rows: Vec<Row> = serde_json::from_str(include_str!(
            "../../../../../tests/data/kinder/templates.json"
        ))
        .expect("JSON");
        assert!(rows.len() > 100);
        let values = TemplateValues {
            cluster: None,
            vars: string_map(&[
                ("a", "1"),
                ("b", "two"),
                ("empty", ""),
                ("list", "x,y"),
                ("n", "3"),
            ]),
            env: string_map(&[("HOME", "/h"), ("ARTIFACTS", "/art")]),
            labels: ReleaseLabels::new(look_up_ci_label),
            unknown_names: UnknownNames::RejectIfEvaluated,
        };

        let mut differences = Vec::new();
        for row in rows {
            let output = render_with(&row.template, &values).ok();
            if output != row.output {
                differences.push(format!(
                    "{}: {output:?}, Go: {:?}",
                    row.template, row.output
                ));
            }
        }
        assert_eq!(differences, Vec::<String>::new());
    }

    proptest::proptest! {
        #![proptest_config(joinder_system::arbitrary::seeded())]

        #[test]
        fn a_value_is_inserted_as_it_is_and_never_evaluated(text in joinder_system::arbitrary::texts(), tail in "(\\{\\{ \\.vars\\.b \\}\\})?") {
            let value = text + &tail;
            let values = TemplateValues { vars: [("a".to_owned(), value.clone())].into(), ..TemplateValues::default() };
            assert_eq!(render_with("<{{ .vars.a }}>", &values).ok(), Some(format!("<{value}>")));
        }

        #[test]
        fn an_unknown_name_is_never_an_empty_text(name in "x[a-z_]{0,8}", action in "|if |with |print ") {
            let end = if ["if ", "with "].contains(&action.as_str()) { "{{ end }}" } else { "" };
            assert!(render(&format!("{{{{ {action}.vars.{name} }}}}{end}")).is_err());
        }
    }

    #[test]
    fn too_much_output_is_refused_by_the_name_of_the_limit() {
        let errors = render(&r#"{{ printf "%900000d" 1 }}"#.repeat(2)).expect_err("too long");
        assert!(errors[0].contains(TEMPLATE_OUTPUT_LIMIT.name), "{errors:?}");
    }

    #[test]
    fn no_template_is_evaluated_after_a_limit_or_too_many_mistakes() {
        let position = Position::start_of_file(0);
        let (values, sources) = (TemplateValues::default(), Sources::default());
        let mistake = Problem::at(position, "a mistake");

        for (mut problems, is_evaluated) in [
            (vec![mistake.clone(); 99], true),
            (vec![mistake; 100], false),
            (vec![TEMPLATE_DEPTH_LIMIT.exceeded_at(position)], false),
        ] {
            let output = render_template("{{ 1 }}", position, &values, &sources, &mut problems);
            assert_eq!(output.is_some(), is_evaluated);
        }
    }

    #[test]
    fn substitution_gives_what_the_engine_gives() {
        let values = TemplateValues {
            vars: string_map(&[("a_1", "{{ x }}")]),
            env: string_map(&[("HOME", "/h")]),
            ..TemplateValues::default()
        };
        for text in ["", " }} \n", "é {{.vars.a_1}}} {{  .env.HOME }}\n"] {
            let source = TemplateSource {
                text,
                position: Position::start_of_file(0),
                sources: &Sources::default(),
            };
            let expected = evaluate_with_engine(source, &values).expect("evaluated");
            assert_eq!(try_substitute_names(text, &values), Some(expected));
        }
    }
}
