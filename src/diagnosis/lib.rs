//! Names the cause of a failed kubeadm command. The causes themselves are data: one file for each, in `causes/`.
//!
//! ```text
//! pasted text ──entries──▶ a section for each attempt ──┐
//! member lists, configurations ─────────────────────────┼──▶ Clues ──history──▶ an Incident for each open failure
//! what joinder has collected in nodes ──────▶ facts ────┘                        │
//!                                     Diagnosis ◀── causes and their corrections
//! ```
//!
//! Text cannot prove where kubeadm ran. So only the snapshot of a node leads to a reset or a removal: see `situation.rs`.
//!
//! `new_errors.rs` knows no causes. It finds what is unusual in the logs of a failed run.
//!
//! Pure, apart from reading the text that it is given.

mod ansible;
mod answer;
mod attempt;
mod catalog;
mod clean_up;
#[cfg(test)]
mod clean_up_tests;
mod clues;
mod diagnose;
mod diagnosis;
#[cfg(test)]
mod doc_page;
#[cfg(test)]
mod doubt_tests;
mod error_message;
mod error_quote;
mod etcdctl;
mod fact;
mod history;
mod incident;
mod instruction;
mod join_state;
mod known_bugs;
mod line_origin;
mod log_entries;
mod manual;
mod member_facts;
mod member_warning;
mod message_part;
mod new_errors;
mod node_rows;
mod obstacles;
mod pattern;
mod playbook_failure;
mod recorded_failure;
mod repair;
mod row;
mod run_facts;
mod search;
mod section;
mod shell_block;
mod situation;
mod snapshot_facts;
#[cfg(test)]
mod snapshot_tests;
mod stored_facts;
mod template;
#[cfg(test)]
mod tests;

pub use clues::Clues;
pub use diagnose::diagnose;
pub use diagnosis::{Diagnosis, Finding, ProvenCause};
pub use fact::{Fact, FactKind};
pub use manual::{describe_topic, topic_names};
pub use message_part::describe_messages_containing;
pub use new_errors::{ErrorSearch, LogSource, line_of_usual_error};
pub use obstacles::NodeReport;
pub use playbook_failure::describe_playbook_failure;
pub use recorded_failure::{
    diagnose_case, diagnose_error, diagnose_unavailable_components, list_unavailable_components,
};
pub use row::Row;
pub use section::Source;
pub use snapshot_facts::combine_with_snapshots;
