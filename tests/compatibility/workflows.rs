//! The workflow files, the keys of workflows, the examples, and the inputs of the GitHub action and of the reusable workflow.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::{Map, Value};

use super::support::{
    FIFTH, FOURTH, Folder, RELEASES, SECOND, SIXTH, THIRD, parse_json, read_text,
};

/// These expect more nodes than they have, on purpose, and so have gained a warning.
const IMPOSSIBLE: [&str; 2] = [
    "workflows/breaks/members.yaml",
    "workflows/breaks/nodes.yaml",
];

#[test]
fn every_released_workflow_has_the_same_cases_and_tasks() {
    for release in RELEASES {
        let listed = parse_json(
            &release
                .unpack()
                .joinder("run workflows --list -o json", 0)
                .stdout,
        );
        let cases = listed.as_array().expect("a list");
        let released_cases: Vec<Value> = release
            .read("cases.jsonl.gz")
            // A typo in a warning.
            .replace("loss of 1 voters", "loss of 1 voter")
            .lines()
            .map(parse_json)
            .collect();

        assert_eq!(cases.len(), released_cases.len(), "{release:?}");
        for (case, mut released) in cases.iter().zip(released_cases) {
            if IMPOSSIBLE.iter().any(|file| case["file"] == *file) {
                released["warnings"] = case["warnings"].clone();
            }
            assert!(
                contains(case, &released),
                "{release:?} has {released}\nand today {case}"
            );
        }
    }
}

/// Has `new` all values of `old`? Objects may have more keys.
fn contains(new: &Value, old: &Value) -> bool {
    match (new, old) {
        (Value::Object(new), Value::Object(old)) => old
            .iter()
            .all(|(key, old)| new.get(key).is_some_and(|new| contains(new, old))),
        (Value::Array(new), Value::Array(old)) => {
            new.len() == old.len() && new.iter().zip(old).all(|(new, old)| contains(new, old))
        }
        _ => new == old,
    }
}

#[test]
fn workflows_in_the_style_of_kinders_ci_are_planned() {
    for release in RELEASES {
        let folder = release.unpack();
        folder.write("releases/ci/latest.txt", "v1.38.0-alpha.0+def");
        folder.write("releases/ci/latest-1.36.txt", "v1.36.9-rc.0+abc");

        for name in ["regular-1.36", "skew-1.36-on-latest"] {
            folder.joinder(
                &format!("test workflow tests/data/kinder/workflows/{name}.yaml --dry-run"),
                0,
            );
        }
    }
}

#[test]
fn every_released_example_runs_by_its_name() {
    let folder = Folder::new();

    for release in RELEASES {
        let names = release.read("examples.txt");
        assert!(names.lines().count() > 50);
        folder.joinder(&format!("run --dry-run {names}"), 0);
    }

    folder.joinder("run faults/crash-all --var kubernetes=v1.36.3 --dry-run", 0);
}

#[test]
fn every_released_key_and_word_of_a_workflow_is_in_the_schema() {
    let today = schema_keys(&Folder::new().joinder("schema", 0).stdout);
    for release in RELEASES {
        let released = schema_keys(&release.unpack().read("schema/workflow.v2.json"));
        assert!(released.len() > 1000, "only {} keys", released.len());

        let lost: Vec<&String> = released.difference(&today).collect();
        assert!(lost.is_empty(), "{release:?}: {lost:#?}");
    }
}

/// All keys, as in `.tasks.join.order`, and their words, as in `.tasks.join.order="serial"`.
fn schema_keys(schema: &str) -> BTreeSet<String> {
    let root = parse_json(schema);
    let mut walker = SchemaWalker {
        root: &root,
        open_references: Vec::new(),
        keys: BTreeSet::new(),
    };
    walker.walk(&root, "");
    walker.keys
}

struct SchemaWalker<'a> {
    root: &'a Value,
    /// A group of tasks has tasks, so references form a circle.
    open_references: Vec<&'a str>,
    keys: BTreeSet<String>,
}

impl<'a> SchemaWalker<'a> {
    /// Collects the keys and words that `schema` allows at `path` of a workflow, and below it.
    fn walk(&mut self, schema: &'a Value, path: &str) {
        if let Some(reference) = schema["$ref"].as_str()
            && !self.open_references.contains(&reference)
        {
            let definition = self
                .root
                .pointer(reference.trim_start_matches('#'))
                .expect("a definition");
            self.open_references.push(reference);
            self.walk(definition, path);
            self.open_references.pop();
        }

        // Alternatives, the items of a list and the values of a free map add nothing to the path.
        for keyword in ["anyOf", "oneOf", "allOf"] {
            for alternative in schema[keyword].as_array().into_iter().flatten() {
                self.walk(alternative, path);
            }
        }
        for keyword in ["items", "additionalProperties"] {
            if let Some(inner) = schema.get(keyword) {
                self.walk(inner, path);
            }
        }

        for (key, property) in schema["properties"].as_object().into_iter().flatten() {
            let key_path = format!("{path}.{key}");
            self.walk(property, &key_path);
            self.keys.insert(key_path);
        }

        let enum_words = schema["enum"].as_array().into_iter().flatten();
        for word in enum_words.chain(schema.get("const")) {
            self.keys.insert(format!("{path}={word}"));
        }
    }
}

#[test]
fn released_configuration_files_are_planned() {
    let folder = THIRD.unpack();
    for name in ["kind", "kubeadm-v1beta3", "kubeadm-v1beta4"] {
        folder.joinder(
            &format!("create cluster --config tests/data/configs/{name}.yaml --dry-run"),
            0,
        );
    }
}

fn inputs_at(pointer: &str, yaml: &str) -> Map<String, Value> {
    let file: Value = serde_saphyr::from_str(yaml).expect("YAML");
    file.pointer(pointer)
        .and_then(Value::as_object)
        .expect("inputs")
        .clone()
}

#[test]
fn the_action_and_the_reusable_workflow_keep_their_inputs_and_require_no_new_one() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    for (release, file, pointer, count) in [
        (SECOND, "action.yml", "/inputs", 3),
        (THIRD, "action.yml", "/inputs", 3),
        (FOURTH, "action.yml", "/inputs", 3),
        (FIFTH, "action.yml", "/inputs", 3),
        (SIXTH, "action.yml", "/inputs", 3),
        (
            SIXTH,
            ".github/workflows/parts.yml",
            "/on/workflow_call/inputs",
            6,
        ),
        (
            FIFTH,
            ".github/workflows/parts.yml",
            "/on/workflow_call/inputs",
            6,
        ),
        (
            FOURTH,
            ".github/workflows/parts.yml",
            "/on/workflow_call/inputs",
            6,
        ),
        (
            THIRD,
            ".github/workflows/parts.yml",
            "/on/workflow_call/inputs",
            6,
        ),
    ] {
        let released = inputs_at(pointer, &release.unpack().read(file));
        let today = inputs_at(pointer, &read_text(&root.join(file)));

        assert_eq!(released.len(), count);
        for (name, input) in &released {
            for key in ["default", "type"] {
                assert_eq!(
                    today.get(name).map(|input| &input[key]),
                    Some(&input[key]),
                    "{file}: {name}"
                );
            }
        }
        for (name, input) in &today {
            let was_required = released
                .get(name)
                .is_some_and(|input| input["required"] == true);
            assert!(was_required || input["required"] != true, "{file}: {name}");
        }
    }
}
