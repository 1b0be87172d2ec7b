//! The commands that read workflows without running them.

pub(crate) mod get_workflows;
pub(crate) mod lint;
pub(crate) mod schema;
pub(crate) mod workflow_keys;
