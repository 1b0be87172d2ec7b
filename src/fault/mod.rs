//! Faults: failures that are injected while a step runs.
//!
//! Each fault is one file in `kind/`, with one line in its table: the keys in a workflow, the checks before the run, the description, and
//! how it is injected, proven and healed. The files here are shared by all faults.
//!
//! `spec` has `id`, `on`, `do` and `until`; `check` validates them before the run; `armed` manages the faults of a task, `lifecycle` a
//! single one; `trigger` waits for events, and `proxies` in the nodes record and disturb kubeadm's calls to etcd. `guard`, `scripts` and
//! `processes` are helpers for the files in `kind/`.

mod armed;
mod check;
mod context;
mod error;
mod guard;
mod kind;
mod lifecycle;
mod processes;
mod proxies;
mod registry;
mod scripts;
mod spec;
mod target;
mod trigger;

// used by the files in `kind/`
use check::CheckContext;
use context::FaultContext;
use error::{InjectError, NodeErrors, NotApplicable};
use guard::{COMMAND_TIMEOUT, Guard, Outage, heal_after_failure, join_proofs, join_results};
use processes::{Component, Signal, SignalledProcesses};
use registry::{CallDisturbance, FaultAction, describe_calls};
use scripts::{ScriptFailure, Scripts};
use spec::Until;
use target::Target;

pub use armed::{ArmedFaults, FaultManager};
pub(crate) use check::{FaultChecker, FaultPoints};
pub use error::ArmError;
pub use spec::{EtcdMethod, Fault, TriggerCause};
