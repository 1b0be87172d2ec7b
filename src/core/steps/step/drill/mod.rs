//! `drill`: proves that the control plane survives the loss of each node. One file for each stage.

mod boot;
mod drill_step;
mod drilled_cluster;
mod last_error;
mod loss;
mod renewal;
mod takeover;
mod work;

pub use drill_step::Drill;
