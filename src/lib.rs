//! joinder grows real kubeadm control planes in containers, watches etcd while they join, and judges what it saw.
//!
//! `ARCHITECTURE.md` says what is in each folder; `tests/layout.rs` holds which may import which.

// so that the fake engine can name this crate from here and from `tests`
#[cfg(test)]
extern crate self as joinder;

pub mod agent;
pub mod cli;
pub mod cluster;
pub mod engine;
pub mod event;
pub mod expect;
pub mod fault;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
pub mod image;
pub mod invariant;
pub mod kinder;
pub mod kubeadm;
pub mod ledger;
pub mod plan;
pub mod qualify;
pub mod record;
pub mod report;
pub mod runner;
pub mod state;
pub mod step;
pub mod sys;
pub mod text;
pub mod workflow;
