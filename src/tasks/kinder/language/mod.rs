//! kinder's workflow language, `version: 1`: YAML 1.1, Go templates, imports, and tasks that are processes. It accepts what kinder
//! accepts, and reports all errors together with their places, as in version 2.

mod decode;
mod imports;
mod merge_keys;
mod misread_values;
mod planning;
pub(super) mod tree;

pub(super) use decode::timeout_in_version_1;
pub use planning::{plan_workflow_file, plan_workflow_text};
