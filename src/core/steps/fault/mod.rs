//! Faults: failures that are injected while a step runs.
//!
//! Each fault is one file in `kind/`, with one line in its table: the keys in a workflow, the checks before the run, the description, and
//! how it is injected, proven and healed. The files here are shared by all faults.
//!
//! `workflow_keys` has `id`, `on`, `do` and `until`; `checker` validates them before the run; `armed` manages the faults of a task,
//! `lifecycle` a single one; `event_counter` waits for events, and `proxies` in the nodes record and disturb kubeadm's calls.
//! `guard`, `disk`, `partition_rules`, `scripts` and `processes` are helpers for the files in `kind/`.

mod action_trait;
mod armed;
mod call_selector;
mod checker;
mod component;
mod disk;
mod event_counter;
mod fault_context;
mod fault_errors;
mod guard;
mod kind;
mod lifecycle;
mod once;
mod partition_rules;
mod phase_name;
mod processes;
mod proxies;
mod scripts;
mod shaped_nodes;
mod target;
mod workflow_keys;

// used by the files in `kind/`
use action_trait::{CallDisturbance, FaultAction, TrafficControl, describe_calls};
use checker::CheckContext;
use fault_context::FaultContext;
use fault_errors::{InjectError, NodeErrors, NotApplicable};
use guard::{COMMAND_TIMEOUT, Guard, heal_after_failure, join_proofs, join_results};
use processes::{Signal, SignalledProcesses};
use scripts::{ScriptFailure, Scripts};
use target::Target;
use workflow_keys::Until;

pub use armed::{ArmedFaults, FaultClusters, FaultManager, TaskVerdict};
pub use call_selector::CallSelector;
pub(crate) use call_selector::EtcdMethod;
pub(crate) use checker::StepDriver;
pub use checker::{FaultChecker, StepActivity};
pub(crate) use component::Component;
pub(crate) use fault_errors::ArmError;
pub use once::remaining_faults;
pub use phase_name::explain_unknown_phase;
pub(crate) use processes::{list_and_signal, list_processes};
pub use workflow_keys::{Fault, TriggerCause, TriggerEvent};
