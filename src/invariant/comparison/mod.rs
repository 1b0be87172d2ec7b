//! Compares a control plane that has joined with the first one. Only names, addresses, keys, and what configuration or patches asked for may
//! differ.

mod documents;
mod fields;
mod nodes;
mod patches;

pub(super) use documents::AllowedDifferences;
pub(super) use fields::FieldPath;
pub(super) use nodes::{
    ChangedSetting, Comparison, describe_difference, describe_set_difference, file_name,
};
