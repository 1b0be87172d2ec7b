//! A fake engine, nodes that play their part, and a run over both.

mod agent;
#[expect(unreachable_pub, reason = "the crate's own tests use this file too")]
pub(crate) mod engine;
mod kubernetes;
mod rig;
mod store;

pub(crate) use agent::{Blindness, Nodes, Script};
pub(crate) use rig::{Ran, Rig, alone, numbered, plan, task, with, with_size, workflow};
