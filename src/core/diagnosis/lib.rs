//! Names the cause of a failed kubeadm command. The causes themselves are data: one file for each, in `causes/`.
//!
//! ```text
//! pasted text ──entries──▶ a section for each attempt ──┐
//! member lists, configurations ─────────────────────────┼──▶ Clues ──history──▶ an Incident for each open failure
//! what joinder has collected in nodes ──────▶ facts ────┘                        │
//!                                     Diagnosis ◀── causes and their corrections
//! ```
//!
//! Text cannot prove where kubeadm ran. So only the snapshot of a node leads to a reset or a removal: see `repairs/situation.rs`.
//!
//! Pure, apart from reading the text that it is given.

mod answer;
#[cfg(test)]
mod clean_up_tests;
#[cfg(test)]
mod doubt_tests;
mod facts;
mod input;
mod knowledge;
mod reasoning;
mod repairs;
mod row;
#[cfg(test)]
mod snapshot_tests;
#[cfg(test)]
mod tests;
mod unusual;

pub use facts::clues::Clues;
pub use facts::fact::{Fact, FactKind};
pub use facts::snapshot_facts::combine_with_snapshots;
pub use input::playbook_failure::describe_playbook_failure;
pub use input::section::Source;
pub use knowledge::manual::{describe_topic, topic_names};
pub use knowledge::message_part::describe_messages_containing;
pub use reasoning::diagnose::diagnose;
pub use reasoning::diagnosis::{Diagnosis, DiagnosisResult, ProvenCause};
pub use reasoning::obstacles::NodeReport;
pub use reasoning::recorded_failure::{
    diagnose_case, diagnose_error, diagnose_unavailable_components, list_unavailable_components,
};
pub use row::Row;
pub use unusual::new_errors::{ErrorSearch, LogSource, line_of_usual_error};
