//! The fields of `-o json`. Those of 3386907 include all that 65aaddb has. `workflows.rs` covers `run --list`.

use serde_json::Value;

use super::support::{FIRST, Folder, SECOND, lost_fields, parse_json};

/// Compares with what 3386907 printed.
fn assert_keeps_fields(name: &str, today: &Value) {
    let released = parse_json(&SECOND.read(&format!("json/{name}.json")));
    let lost = lost_fields(&released, today);
    assert!(lost.is_empty(), "{name} has lost {lost:?}: {today:#}");
}

/// Checks `-o json` and `-o yaml` of a command.
fn assert_output_keeps_fields(folder: &Folder, name: &str, arguments: &str, exit_code: i32) {
    let json = folder.joinder(&format!("{arguments} -o json"), exit_code).stdout;
    assert_keeps_fields(name, &parse_json(&json));

    let yaml = folder.joinder(&format!("{arguments} -o yaml"), exit_code).stdout;
    assert_keeps_fields(name, &serde_saphyr::from_str(&yaml).expect("YAML"));
}

#[test]
fn commands_without_an_engine_keep_their_fields() {
    let folder = FIRST.unpack();
    assert_output_keeps_fields(&folder, "get-runs", "get runs tests/data", 0);
    assert_output_keeps_fields(&folder, "get-runs", "get artifacts tests/data", 0);
    assert_output_keeps_fields(&folder, "get-workflows", "get workflows", 0);
    assert_output_keeps_fields(&folder, "doctor", "doctor", 4);
}
