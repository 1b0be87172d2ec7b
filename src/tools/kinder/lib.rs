//! The commands for users of kinder: `do`, `test e2e`, image variants and `migrate`, and kinder's output.

pub mod action;
pub mod e2e;
pub mod migrate;
pub mod variant;
pub mod workflow_output;
