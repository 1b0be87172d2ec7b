//! Inspects a control plane after kubeadm has set it up: reads what kubeadm wrote, and tries what has to work. The invariants judge it.
//!
//! After kubeadm has failed, `failure_facts` collects what can show why.

mod advertised_urls;
mod api_objects;
mod api_survey;
mod certificate;
mod component_logs;
mod control_plane;
mod etcd_process;
mod failure_facts;
mod inspect_error;
mod installation;
mod kubeadm_files;
mod kubeadm_inputs;
mod kubeconfig;
mod node_snapshot;
mod probe_connection;
mod retry;
mod single_probe;
mod static_pods;

pub(super) use advertised_urls::reach_neighbour;
pub(super) use api_survey::survey_api;
pub use api_survey::{ApiSurvey, FailedList};
pub use certificate::{fingerprint_key, name_key_algorithm, parse_first_certificate};
pub use control_plane::InspectOptions;
pub(super) use control_plane::inspect_node;
pub(super) use failure_facts::collect_node_facts;
pub(super) use inspect_error::InspectError;
pub use node_snapshot::take_snapshot;
pub use single_probe::Probe;
pub(super) use single_probe::ProbeError;

use retry::retry;
