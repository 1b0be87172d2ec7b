//! Inspects a control plane after kubeadm has set it up: reads what kubeadm wrote, and tries what has to work. The invariants judge it.

mod advertised;
mod api_objects;
mod certificate;
mod connect;
mod error;
mod etcd_process;
mod files;
mod inputs;
mod kubeconfig;
mod node;
mod retry;

pub(super) use advertised::reach;
pub use node::InspectOptions;
pub(super) use node::inspect;

use error::InspectError;
use retry::retry;
