//! May the next control plane join now ([`advise`]), and how will joins end ([`predict`])? Both follow kubeadm's and etcd's rules by
//! version, from what was seen of a cluster. Pure. `rules.rs` lists the rules.
//!
//! Predictions are committed before they are run (`workflows/oracle/README.md`). Where no rule applies, nothing is
//! predicted.

mod advice;
mod advice_checks;
mod connection_check;
#[cfg(test)]
mod doc_tables;
mod prediction;
mod predictor;
mod rules;
mod situation;
#[cfg(test)]
mod situation_tests;
mod unpredictable;

pub use advice::{Advice, AdviceReason, Answer};
pub(crate) use advice_checks::advise;
pub use prediction::Prediction;
pub use predictor::predict;
pub(crate) use situation::{ControlPlaneProbe, MemberReply, Situation};
pub(crate) use unpredictable::UnknownLearnerLimit;
pub use unpredictable::Unpredictable;
