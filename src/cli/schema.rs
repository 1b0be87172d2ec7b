//! `joinder schema`: prints the JSON Schema of workflows, for editors.
//!
//! The committed file is used, because generating it takes 0.2 MB of code that only tests need.

use anyhow::Context;

use super::{Ended, Exit, stdout};
use crate::sys::packed::packed;

pub(super) fn schema() -> Ended {
    let schema = packed!("schema/workflow.v2.json")
        .text()
        .context("cannot unpack the schema from joinder");
    stdout::verbatim(&schema.map_err(|error| Exit::Unexpected.because(error))?)
}
