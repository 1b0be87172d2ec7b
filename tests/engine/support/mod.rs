//! A fake engine, fake nodes, and a run over both.

mod agent;
#[expect(unreachable_pub, reason = "the crate's own tests use this file too")]
pub(crate) mod engine;
mod kubernetes;
mod rig;
mod store;

pub(crate) use agent::{Blindness, Nodes, Script};
pub(crate) use rig::{
    FinishedRun, Rig, numbered, plan, plan_after_join, plan_after_join_of_size,
    plan_without_cluster, task, workflow,
};
