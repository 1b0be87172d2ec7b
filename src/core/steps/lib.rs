//! What the tasks of a workflow can do: each [`step`] and [`fault`] has its own file, and a line in a table.

pub mod fault;
pub mod step;
