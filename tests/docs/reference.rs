//! The reference pages that are made of the comments in the sources.

use std::path::Path;

use joinder_checks::expect::Expectations;
use serde_json::{Value, json};

use crate::language;

const STEPS: &str = "docs/reference/steps.md";

const FAULTS: &str = "docs/reference/faults.md";

const FAULTS_HEAD: &str = "# Faults

<!-- Made from the comments in src/core/steps/fault: JOINDER_UPDATE=1 cargo test --test docs up_to_date -->

What can be broken on purpose while a task of a [workflow](../workflows.md) runs. See also [how faults are injected](fault-injection.md).
";

const STEPS_HEAD: &str = "# Steps

<!-- Made from the comments in src/core/steps/step: JOINDER_UPDATE=1 cargo test --test docs up_to_date -->

A task of a [workflow](../workflows.md) has exactly one of these steps. One without settings is written as `init: {}`. Relative paths begin at the
directory in which joinder was started. Durations and sizes need a unit, as in `500ms`, `1h30m` or `300MiB`.
";

const EXPECTATIONS: &str = "docs/reference/expectations.md";

const EXPECTATIONS_HEAD: &str = "# Expectations

<!-- Made from the comments in src/core/checks/expect: JOINDER_UPDATE=1 cargo test --test docs up_to_date -->

The keys of `expect` in a task of a [workflow](../workflows.md#expectations). Each is a check that runs after the step. It passes, fails, or is
inconclusive if joinder could not collect the evidence.
";

const FILE: &str = "docs/reference/file.md";

const FILE_HEAD: &str = "# The workflow file

<!-- Made from the comments in src/core/run/planner and src/core/model/workflow/value: JOINDER_UPDATE=1 cargo test --test docs up_to_date -->

The keys of a [workflow](../workflows.md). Durations and sizes need a unit, as in `500ms`, `1h30m` or `300MiB`.
";

/// The keys of a map of which exactly one is required, such as the steps of a task.
fn alternative_keys(definition: &Value) -> Vec<&str> {
    let alternatives = definition["oneOf"].as_array().expect("alternatives");
    alternatives
        .iter()
        .filter_map(|alternative| alternative["required"][0].as_str())
        .collect()
}

/// One line with a link to the section of each key.
fn links_to_sections(keys: &[&str]) -> String {
    let links: Vec<String> = keys
        .iter()
        .map(|key| format!("[`{key}`](#{})", key.to_lowercase()))
        .collect();
    links.join(" · ")
}

#[test]
fn the_page_of_the_file_is_up_to_date() {
    let types = language::types();
    let defs = &types["$defs"];

    // Steps have their own page, and so have `args` and `dir`, which belong to the step `cmd`.
    let mut step_keys = alternative_keys(&defs["Task"]);
    step_keys.retain(|key| *key != "expect");
    step_keys.extend(["args", "dir"]);
    let mut task_without_steps = defs["Task"].clone();
    let properties = task_without_steps["properties"]
        .as_object_mut()
        .expect("keys");
    for key in step_keys {
        properties.remove(key);
    }
    task_without_steps["oneOf"] = json!([]);

    let file_table = language::table(&types, defs);
    let task_table = language::table(&task_without_steps, defs);
    let page = format!(
        "{FILE_HEAD}{file_table}\nKeys of a task in `tasks`, next to its [step](steps.md):\n{task_table}"
    );
    assert_page_is_up_to_date(FILE, &page);
}

#[test]
fn the_page_of_steps_is_up_to_date() {
    let types = language::types();
    let mut keys = alternative_keys(&types["$defs"]["Task"]);
    keys.retain(|key| !matches!(*key, "import" | "expect"));

    let links = links_to_sections(&keys);
    let sections = language::sections(&types, "Task", &keys, &["allowEmpty"]);

    assert_page_is_up_to_date(STEPS, &format!("{STEPS_HEAD}\n{links}\n{sections}"));
}

#[test]
fn the_page_of_expectations_is_up_to_date() {
    let links = links_to_sections(Expectations::KEYS);
    let sections = language::sections(
        &language::types(),
        "Expectations",
        Expectations::KEYS,
        &["over", "when"],
    );

    assert_page_is_up_to_date(
        EXPECTATIONS,
        &format!("{EXPECTATIONS_HEAD}\n{links}\n{sections}"),
    );
}

#[test]
fn the_page_of_faults_is_up_to_date() {
    let types = language::types();
    let defs = &types["$defs"];
    let keys = alternative_keys(&defs["Action"]);

    let fault_table = language::table(&defs["Fault"], defs);
    let links = links_to_sections(&keys);
    let trigger_table = language::table(&defs["Trigger"], defs);
    let sections = language::sections(&types, "Action", &keys, &["what"]);

    let page = format!(
        "{FAULTS_HEAD}{fault_table}\nKeys of `do`: {links}\n\n## Triggers\n{trigger_table}{sections}"
    );
    assert_page_is_up_to_date(FAULTS, &page);
}

/// Asserts that a page has this text. With `JOINDER_UPDATE` it writes the page first.
#[expect(
    clippy::disallowed_methods,
    reason = "JOINDER_UPDATE makes the test write the file"
)]
pub(crate) fn assert_page_is_up_to_date(page: &str, text: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(page);
    if std::env::var_os("JOINDER_UPDATE").is_some() {
        std::fs::create_dir_all(path.parent().expect("a folder")).expect("made");
        std::fs::write(&path, text).expect("written");
    }
    let committed = std::fs::read_to_string(&path).unwrap_or_default();
    assert!(
        committed == text,
        "{page} is out of date: JOINDER_UPDATE=1 cargo test --test docs up_to_date"
    );
}
