//! A fake of the agent in each node. It speaks the real protocol.

mod calls;
mod clients;
mod faults;
mod inspection;
mod kubeadm;
mod nodes;
mod programs;
mod scripts;
mod serve;

pub(crate) use clients::PROBE_TOKEN;
pub(crate) use nodes::{Behavior, HiddenEvidence, Nodes};
