//! What is generated from the types of the workflow language: the JSON Schema, and tables for the reference pages.

mod json_schema;
mod tables;

pub(crate) use json_schema::{schema, schema_text, types};
pub(crate) use tables::{sections, table};
