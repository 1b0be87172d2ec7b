//! kinder's workflow language, `version: 1`: YAML 1.1, Go templates, imports, and tasks that are processes. It accepts what kinder
//! accepts, and reports all errors together with their places, as in version 2.
//!
//! What YAML 1.1 and Go templates produce is compared with tables that Go's own libraries wrote (`tests/data/kinder`).

mod decode;
mod imports;
mod merge_keys;
mod misread_values;
mod planning;
pub mod tree;

pub use decode::timeout_in_version_1;
pub use planning::{plan_workflow_file, plan_workflow_text};
