//! `joinder do`, kinder's actions on an existing cluster: kubeadm's commands, and what belongs around them. Each is one file, built from the
//! steps of workflows.

mod args;
mod cluster_info;
mod context;
mod copy_certs;
mod dispatch;
mod do_command;
mod error;
mod external_ca;
mod init;
mod join;
mod kubeadm_config;
mod load_balancer;
mod node_comparison;
mod pod_subnet;
mod printer;
mod reset;
mod secrets;
mod smoke_test;
mod upgrade;

pub use args::Do;
pub use context::ActionOptions;
pub use dispatch::{KinderAction, run_action};
pub use do_command::run_do;
pub use error::ActionError;
pub(crate) use error::{CommandFailure, Refusal, SmokeFailure};

use context::ActionContext;
use error::Result;
