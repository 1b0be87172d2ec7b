//! May the next control plane join now ([`advise`]), and how will joins end ([`predict`])? Both follow kubeadm's and etcd's rules by
//! version, from what was seen of a cluster. Pure. `docs/reference/predictions.md` lists the rules and some predictions.

mod advice;
#[cfg(test)]
mod doc_tables;
mod prediction;
mod rules;
mod situation;
#[cfg(test)]
mod tests;

pub use advice::{Advice, Answer, Finding, advise};
pub use prediction::{Bounds, Failure, Prediction, predict};
pub use rules::{RULES, Rule};
pub use situation::{Asked, Reply, Situation};
