//! kinder's workflow language, `version: 1`: YAML 1.1, Go templates, imports, and tasks that are processes. It accepts what kinder
//! accepts, and reports all errors together with their places, as in version 2.

mod decode;
mod duration;
mod imports;
mod load;
mod merge;
mod traps;
pub(super) mod tree;

pub(super) use decode::task_timeout;
pub use duration::parse_go_duration;
pub use load::{plan_workflow_file, plan_workflow_text};
