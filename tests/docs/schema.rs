//! The committed JSON Schema of workflows.

use crate::language;
use crate::markdown::root;

/// Where the schema is committed, below the root.
pub(crate) const SCHEMA: &str = "schema/workflow.v2.json";

#[test]
#[expect(
    clippy::disallowed_methods,
    reason = "JOINDER_UPDATE makes the test write the file"
)]
fn the_committed_schema_is_up_to_date() {
    let path = root().join(SCHEMA);
    let generated = language::schema_text();
    if std::env::var_os("JOINDER_UPDATE").is_some() {
        std::fs::write(&path, &generated).expect("written");
    }
    let committed = std::fs::read_to_string(&path).unwrap_or_default();

    assert!(
        committed == generated,
        "{SCHEMA} is out of date: JOINDER_UPDATE=1 cargo test --test docs up_to_date"
    );
}
