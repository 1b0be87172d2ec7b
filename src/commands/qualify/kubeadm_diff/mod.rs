//! Compares two builds of kubeadm: runs the same scenarios with both, without a cluster, and compares what they write and send.
//!
//! `scenarios/*.yaml` and a build's `--help` give the scenarios. The scripts in `node/` run each in a container and return a record,
//! which becomes an observation without keys, times and versions. The observations of both builds give a report. Start at `run.rs`.
//! `cluster_steps.rs` adds observations from real clusters.

mod accepted;
mod binary_check;
mod block_header;
mod change_diff;
mod change_table;
mod changed_lines;
mod changes;
mod cluster_steps;
mod condition;
mod coverage;
mod difference;
mod edit;
mod error;
mod error_text;
mod example;
mod expand;
mod field_path;
mod grouping;
mod help;
mod host_facts;
mod kubeadm_output;
mod minor_versions;
mod new_tag;
mod observation;
mod observe;
mod pairs;
mod placeholders;
mod places;
mod problems;
mod progress;
mod record;
mod reduce;
mod release;
mod repeat;
mod report;
mod requests;
mod rewording;
mod run;
mod scenario;
mod scenario_runner;
mod session;
mod settings;
mod store;
mod suite;
#[cfg(test)]
mod tests;

pub(crate) use accepted::AcceptedChanges;
pub(crate) use binary_check::{BinaryCheck, OLDEST_COMPARED_MINOR};
pub(crate) use changed_lines::ChangedLines;
pub(super) use cluster_steps::{StepRecorder, steps_path};
pub(crate) use error::DiffError;
pub(crate) use example::ScenarioId;
pub(crate) use report::{DiffReport, Gate, GateScope};
pub(crate) use run::DiffRunner;
pub(crate) use session::KubeadmBuild;
