//! Compares a control plane that has joined with the first one. Only names, addresses, keys, and what configuration or patches asked for may
//! differ.
//!
//! A list of correct values would be a copy of kubeadm, for each of its versions. The agent only describes a node; the
//! invariants judge the description, so that a record can be judged again.

mod allowed_differences;
mod control_plane_pair;
mod fields;
mod patches;

pub(super) use allowed_differences::AllowedDifferences;
pub(super) use control_plane_pair::{
    ChangedSetting, ControlPlanePair, advertised_address, describe_set_difference, short_path,
};
pub(super) use fields::FieldPath;
