//! Each row of `compatibility.md` names a test or a fixture that exists.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use crate::files::files_below;

/// The name of the function that this line begins, if it is a private one, as tests are.
fn function_name(line: &str) -> Option<&str> {
    let signature = line
        .trim()
        .trim_start_matches("async ")
        .strip_prefix("fn ")?;
    signature.split('(').next()
}

/// The names of all private functions in `src/` and `tests/`, and of the files in `tests/bad/v1`.
fn known_names() -> BTreeSet<String> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));

    let mut names = BTreeSet::new();
    for path in [
        files_below(&root.join("src")),
        files_below(&root.join("tests")),
    ]
    .concat()
    {
        if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).expect("UTF-8");
            names.extend(text.lines().filter_map(function_name).map(str::to_owned));
        } else if path.starts_with(root.join("tests/bad/v1")) {
            let stem = path.file_stem().expect("a name");
            names.insert(stem.to_string_lossy().into_owned());
        }
    }
    names
}

/// The rows of the tables whose first column is `what`. The page's other tables have other columns.
fn compatibility_rows(page: &str) -> Vec<&str> {
    let mut rows = Vec::new();
    let mut is_in_table = false;
    for line in page.lines() {
        if line.starts_with("| what |") {
            is_in_table = true;
        } else if !line.starts_with('|') {
            is_in_table = false;
        } else if is_in_table && line.starts_with("| ") {
            rows.push(line);
        }
    }
    rows
}

#[test]
fn every_row_names_what_holds_it() {
    let known_names = known_names();

    let mut checked_rows = 0;
    for row in compatibility_rows(include_str!("compatibility.md")) {
        let without_escaped_bars = row.replace("\\|", "¦");
        let cells: Vec<&str> = without_escaped_bars.split('|').map(str::trim).collect();
        let [_, what, kind, _, test, _] = cells[..] else {
            panic!("not four columns: {row}")
        };

        assert!(
            ["same", "fixed", "new", "not yet", "none"].contains(&kind),
            "{what}: {kind:?}"
        );
        if kind == "none" && test.is_empty() {
            continue;
        }
        assert!(
            known_names.contains(test.trim_matches('`')),
            "{what}: there is no test {test}"
        );
        checked_rows += 1;
    }

    assert!(checked_rows > 60, "{checked_rows}");
}
