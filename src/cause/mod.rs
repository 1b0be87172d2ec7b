//! Names the cause of a failed kubeadm command. The causes themselves are data: one file for each, in `causes/`.
//!
//! ```text
//! pasted text ──entries──▶ lines ──patterns──┐
//! member lists, configurations, ─────────────┼──▶ Clues ──diagnose──▶ Diagnosis
//! what a run has collected ──────▶ facts ────┘
//! ```
//!
//! Pure, apart from reading the text that it is given.

mod catalog;
mod clues;
mod diagnose;
mod diagnosis;
#[cfg(test)]
mod doc_page;
mod etcdctl;
mod fact;
mod log_entries;
mod member_facts;
mod pattern;
mod repair;
mod run_facts;
mod template;
#[cfg(test)]
mod tests;

pub(crate) use clues::{Clues, Source};
pub(crate) use diagnose::diagnose;
pub(crate) use diagnosis::{Diagnosis, Finding, Row};
pub(crate) use fact::{Fact, FactKind};
pub(crate) use run_facts::collect_clues;
