//! The JSON Schema of workflows, as a stock validator reads it.

use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::files::files_below;
use crate::language;
use crate::markdown::root;
use crate::schema::SCHEMA;

/// All shipped workflows, except those in kinder's language.
fn workflows() -> Vec<PathBuf> {
    let mut files = files_below(&root().join("workflows"));
    files.retain(|path| !path.starts_with(root().join("workflows/kinder")));
    files
}

fn read_yaml(path: &Path) -> Value {
    let text = std::fs::read_to_string(path).expect("read");
    serde_saphyr::from_str(&text).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn validator() -> jsonschema::Validator {
    jsonschema::validator_for(&language::schema()).expect("a schema")
}

#[test]
fn every_shipped_workflow_is_valid_and_names_the_schema_for_editors() {
    let validator = validator();
    for path in workflows() {
        let errors: Vec<String> = validator
            .iter_errors(&read_yaml(&path))
            .map(|error| format!("{}: {error}", error.instance_path()))
            .collect();
        assert!(errors.is_empty(), "{}: {errors:#?}", path.display());

        let text = std::fs::read_to_string(&path).expect("read");
        let first_line = text.lines().next().unwrap_or_default();
        let Some(schema_path) = first_line.strip_prefix("# yaml-language-server: $schema=") else {
            panic!("{}: no schema in its first line", path.display())
        };
        let target = path.with_file_name(schema_path);
        assert_eq!(
            target.canonicalize().expect("there"),
            root().join(SCHEMA).canonicalize().expect("there"),
            "{}",
            path.display()
        );
    }
}

/// What the schema can know: keys, types, words, patterns, one step a task.
#[test]
fn files_that_the_schema_can_know_to_be_bad_are_refused_by_it() {
    let validator = validator();
    for name in [
        "unknown-key",
        "unknown-key-in-cluster",
        "unknown-order",
        "unknown-selector",
        "duration-without-unit",
        "size-without-unit",
        "two-steps",
        "no-step",
        "no-tasks",
        "wrong-type",
        "number-in-words",
        "value-missing",
        "no-version",
        "list-at-the-top",
        "step-of-a-later-version",
        "demand-that-is-none",
        "unknown-bound",
    ] {
        assert!(
            !validator.is_valid(&read_yaml(&root().join(format!("tests/bad/{name}.yaml")))),
            "{name}"
        );
    }
}

#[test]
fn a_template_may_stand_wherever_a_value_is_typed() {
    let text = "version: 2\nmatrix: {n: [1, 3], order: [serial]}\ncluster: {controlPlanes: '{{ .vars.n }}', discovery: '{{ .vars.d }}'}\ntasks:\n- name: join\n  timeout: '{{ .vars.t }}'\n  force: '{{ .vars.f }}'\n  join: {nodes: '{{ .vars.s }}', order: '{{ .vars.order }}'}\n  expect: {members: {voters: '{{ .vars.n }}'}, nodes: {ready: {min: '{{ .vars.n }}'}}}\n";
    let workflow: Value = serde_saphyr::from_str(text).expect("YAML");
    let errors: Vec<String> = validator()
        .iter_errors(&workflow)
        .map(|error| format!("{}: {error}", error.instance_path()))
        .collect();

    assert!(errors.is_empty(), "{errors:#?}");
}
