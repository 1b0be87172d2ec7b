//! Which nodes a selector of a workflow stands for.

pub(crate) mod selector_plan;
pub(crate) mod selector_running;
pub(crate) mod selector_term;
