//! Compares two builds of kubeadm: runs the same scenarios with both, without a cluster, and compares what they write and send.
//!
//! `scenarios/*.yaml` and a build's `--help` give the scenarios. The scripts in `node/` run each in a container and return a record,
//! which becomes an observation without keys, times and versions. The observations of both builds give a report. Start at `run.rs`.
//! `cluster_steps.rs` adds observations from real clusters.
//!
//! What the scenarios vary:
//! - Facts about the host come from a trace of kubeadm: each path that it looks at is created or removed, each service is started or
//!   stopped, and files that it reads, such as `/proc/swaps`, get other contents.
//! - Settings vary one at a time, and in combinations that cover all pairs of values. A combination that shows a change is reduced to
//!   the settings that it needs, whose positions follow its ID: `5c1e07a9:3,17`.
//! - Most scenarios choose ECDSA keys, which are quicker to create than kubeadm's default.
//! - An upgrade starts from the same build's files, labelled with the previous version.
//!
//! Each of these is one change: similar edits of one field in any document; a new tag of an image; a new or removed item of a list;
//! files that are now written, deleted or left alone in the same scenarios; an error or a preflight check in all commands; the printed
//! lines of one command.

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
