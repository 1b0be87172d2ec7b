//! `joinder schema`: prints the JSON Schema of workflows for editors, or describes one key.
//!
//! The committed file is used, because generating it takes 0.2 MB of code that only tests need.

use anyhow::Context;

use super::workflow_keys::WorkflowKeys;
use joinder_frontend::{CommandResult, Exit, Failure, UsageError, stdout};
use joinder_system::packed;

pub(crate) fn print_schema() -> CommandResult {
    stdout::print_verbatim(&unpack_schema()?)
}

pub(crate) fn print_key(path: &str) -> CommandResult {
    let description = workflow_keys()?
        .describe(path)
        .map_err(|error| UsageError(error.to_string()))?;
    stdout::print_verbatim(&description)
}

pub(crate) fn is_workflow_key(path: &str) -> bool {
    workflow_keys().is_ok_and(|keys| keys.describe(path).is_ok())
}

fn workflow_keys() -> Result<WorkflowKeys, Failure> {
    let schema = serde_json::from_str(&unpack_schema()?)?;
    Ok(WorkflowKeys { schema })
}

fn unpack_schema() -> Result<String, Failure> {
    packed!("schema/workflow.v2.json")
        .text()
        .context("cannot unpack the schema from joinder")
        .map_err(|error| Exit::Unexpected.because(error))
}
