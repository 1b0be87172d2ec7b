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

pub(super) use advertised::reach_neighbour;
pub(super) use error::InspectError;
pub use node::InspectOptions;
pub(super) use node::inspect_node;

use retry::retry;
