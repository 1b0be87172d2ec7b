//! The reference pages that are made of the comments in the sources.

use std::path::Path;

use joinder::expect::Expectations;
use serde_json::json;

use crate::language;

const STEPS: &str = "docs/reference/steps.md";

const FAULTS: &str = "docs/reference/faults.md";

const FAULTS_HEAD: &str = "# Faults

<!-- Made from the comments in src/fault: JOINDER_UPDATE=1 cargo test --test docs up_to_date -->

What can be broken on purpose while a task of a [workflow](../workflows.md) runs. See also [how faults are injected](fault-injection.md).
";

const HEAD: &str = "# Steps

<!-- Made from the comments in src/step: JOINDER_UPDATE=1 cargo test --test docs up_to_date -->

A task of a [workflow](../workflows.md) has exactly one of these steps. One without settings is written as `init: {}`. Relative paths begin at the
folder in which joinder was started. A duration has its unit, as `500ms`, `20s` or `1h30m`; so has a size, as `512B` or `300MiB`.
";

const EXPECTATIONS: &str = "docs/reference/expectations.md";

const EXPECTATIONS_HEAD: &str = "# Expectations

<!-- Made from the comments in src/expect: JOINDER_UPDATE=1 cargo test --test docs up_to_date -->

The keys of `expect` in a task of a [workflow](../workflows.md#expectations). They are judged after the step, and all of them must hold. One that could
not be seen is inconclusive: it has neither passed nor failed.
";

const FILE: &str = "docs/reference/file.md";

const FILE_HEAD: &str = "# The workflow file

<!-- Made from the comments in src/plan and src/workflow/value: JOINDER_UPDATE=1 cargo test --test docs up_to_date -->

The keys of a [workflow](../workflows.md). A duration has its unit, as `500ms`, `20s` or `1h30m`; so has a size, as `512B` or `300MiB`.
";

#[test]
fn the_page_of_the_file_is_up_to_date() {
    let types = language::types();
    let defs = &types["$defs"];
    let steps = defs["Task"]["oneOf"]
        .as_array()
        .expect("steps")
        .iter()
        .filter_map(|way| way["required"][0].as_str());
    let mut task = defs["Task"].clone();
    let keys = task["properties"].as_object_mut().expect("keys");
    // `args` and `dir` belong to the step `cmd`
    for key in steps.filter(|key| *key != "expect").chain(["args", "dir"]) {
        keys.remove(key);
    }
    task["oneOf"] = json!([]);
    let tables = language::table(&types, defs)
        + "\nKeys of a task in `tasks`, next to its [step](steps.md):\n"
        + &language::table(&task, defs);
    up_to_date(FILE, &format!("{FILE_HEAD}{tables}"));
}

#[test]
fn the_page_of_steps_is_up_to_date() {
    let types = language::types();
    let steps = types["$defs"]["Task"]["oneOf"].as_array().expect("steps");
    let keys: Vec<&str> = steps
        .iter()
        .filter_map(|way| way["required"][0].as_str())
        .filter(|key| !matches!(*key, "import" | "expect"))
        .collect();
    let list: Vec<String> = keys
        .iter()
        .map(|key| format!("[`{key}`](#{key})"))
        .collect();
    up_to_date(
        STEPS,
        &format!(
            "{HEAD}\n{}\n{}",
            list.join(" · "),
            language::sections(&types, "Task", &keys)
        ),
    );
}

#[test]
fn the_page_of_expectations_is_up_to_date() {
    let keys = Expectations::KEYS;
    let list: Vec<String> = keys
        .iter()
        .map(|key| format!("[`{key}`](#{})", key.to_lowercase()))
        .collect();
    let sections = language::sections(&language::types(), "Expectations", keys);
    up_to_date(
        EXPECTATIONS,
        &format!("{EXPECTATIONS_HEAD}\n{}\n{sections}", list.join(" · ")),
    );
}

#[test]
fn the_page_of_faults_is_up_to_date() {
    let types = language::types();
    let defs = &types["$defs"];
    let ways = defs["Action"]["oneOf"].as_array().expect("faults");
    let keys: Vec<&str> = ways
        .iter()
        .filter_map(|way| way["required"][0].as_str())
        .collect();
    let list: Vec<String> = keys
        .iter()
        .map(|key| format!("[`{key}`](#{})", key.to_lowercase()))
        .collect();
    let (fault, trigger) = (
        language::table(&defs["Fault"], defs),
        language::table(&defs["Trigger"], defs),
    );
    let sections = language::sections(&types, "Action", &keys);
    up_to_date(
        FAULTS,
        &format!(
            "{FAULTS_HEAD}{fault}\nKeys of `do`: {}\n\n## Triggers\n{trigger}{sections}",
            list.join(" · ")
        ),
    );
}

#[expect(
    clippy::disallowed_methods,
    reason = "JOINDER_UPDATE makes the test write the file"
)]
fn up_to_date(page: &str, text: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(page);
    if std::env::var_os("JOINDER_UPDATE").is_some() {
        std::fs::create_dir_all(path.parent().expect("a folder")).expect("made");
        std::fs::write(&path, text).expect("written");
    }
    let there = std::fs::read_to_string(&path).unwrap_or_default();
    assert!(
        there == text,
        "{page} is out of date: JOINDER_UPDATE=1 cargo test --test docs up_to_date"
    );
}
