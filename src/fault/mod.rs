//! Faults: failures that are injected while a step runs.
//!
//! Each fault is one file in `kind/`, with one line in its table: the keys in a workflow, the checks before the run, the description, and
//! how it is injected, proven and healed. The files here are shared by all faults.
//!
//! `keys` has `id`, `on`, `do` and `until`; `check` validates them before the run; `armed` manages the faults of a task, `live` a single
//! one; `trigger` waits for events, and `proxies` in the nodes record and disturb kubeadm's calls to etcd. `guard`, `scripts` and
//! `processes` are helpers for the files in `kind/`.

mod armed;
mod check;
mod context;
mod guard;
mod kind;
mod lifecycle;
mod processes;
mod proxies;
mod registry;
mod scripts;
mod spec;
mod trigger;

// used by the files in `kind/`
use check::{Place, Target};
use context::FaultContext;
use guard::{COMMAND, Down, Guard, Refused, all, any_proof};
use processes::{Component, Effect, Processes, ended};
use registry::{Kind, calls};
use scripts::Scripts;
use spec::Until;

pub use armed::{Armed, Faults};
pub(crate) use check::{FaultPoints, check, check_standing};
pub use context::ArmError;
pub use spec::{Cause, EtcdCall, Fault};
