//! The tree of one case, with all templates evaluated.

use super::{Complete, Values, template};
use crate::workflow::file::{Node, Problem, Sources, Style, Text, Value};

/// Kept in `cmd` tasks for the folder of the case's artifacts, which only exists when they run.
pub(crate) const ARTIFACTS: &str = "{{ .env.ARTIFACTS }}";

/// Evaluates a file's tree with the values of one case.
pub(crate) fn written_out(
    whole: &Complete,
    values: &Values,
    sources: &Sources,
    problems: &mut Vec<Problem>,
) -> Node {
    let mut root = whole.root.clone();
    let mut of_process = values.clone();
    if !whole.env.contains_key("ARTIFACTS") {
        of_process.env.insert("ARTIFACTS".into(), ARTIFACTS.into());
    }
    for key in [
        "summary",
        "cluster",
        "load",
        "knownBad",
        "invariants",
        "tasks",
    ] {
        if let Some(node) = root.get_mut(key) {
            write_out(node, values, &of_process, sources, problems);
        }
    }
    root
}

/// Evaluates all templates in a tree. The reader decides the type of the result: `"{{ .vars.n }}"` can be a number.
/// `of_process`: the values for tasks that start a process, since only they can use the folder for artifacts.
fn write_out(
    node: &mut Node,
    values: &Values,
    of_process: &Values,
    sources: &Sources,
    problems: &mut Vec<Problem>,
) {
    let place = node.place;
    match &mut node.value {
        Value::Scalar(Text { text, style }) => {
            if template::is_one(text) {
                match template::expand(text, place, values, sources) {
                    Ok(written) => (*text, *style) = (written, Style::Written),
                    Err(all) => {
                        *style = Style::Broken;
                        problems.extend(all);
                    }
                }
            }
        }
        Value::List(items) => items
            .iter_mut()
            .for_each(|item| write_out(item, values, of_process, sources, problems)),
        Value::Map(entries) => {
            let is_process = entries.iter().any(|entry| entry.key == "cmd");
            for entry in entries {
                let is_own = is_process && ["cmd", "args", "dir"].contains(&entry.key.as_str());
                write_out(
                    &mut entry.node,
                    if is_own { of_process } else { values },
                    of_process,
                    sources,
                    problems,
                );
            }
        }
    }
}
