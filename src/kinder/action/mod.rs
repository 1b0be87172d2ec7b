//! kinder's actions on an existing cluster: kubeadm's commands, and what belongs around them. Each is one file, built from the
//! steps of workflows.

mod certs;
mod config;
mod context;
mod dispatch;
mod error;
mod external_ca;
mod info;
mod init;
mod join;
mod load_balancer;
mod pod_subnet;
mod reset;
mod secrets;
mod smoke;
mod upgrade;

pub use context::ActionOptions;
pub use dispatch::{KinderAction, run_action};
pub use error::{ActionError, CommandFailure, Refusal, SmokeFailure};

use context::ActionContext;
use error::Result;
