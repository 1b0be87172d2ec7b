//! A fake engine, fake nodes, and a run over both.

mod agent;
mod failing_calls;
mod finished_run;
mod kubernetes;
mod plans;
mod rig;
mod store;

pub(crate) use agent::{Behavior, HiddenEvidence, Nodes, PROBE_TOKEN};
pub(crate) use failing_calls::{
    ALL_FAILURE_MODES, REFUSE, count_calls_before_deletion, every_call,
};
pub(crate) use finished_run::FinishedRun;
pub(crate) use joinder_containers::engine::fake as engine;
pub(crate) use plans::{
    numbered, plan, plan_after_join, plan_after_join_of_size, plan_without_cluster, selector,
    standard_plan, task, wait_for_time,
};
pub(crate) use rig::{Rig, image_file};
