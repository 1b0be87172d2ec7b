//! Makes plans from a file: one for each case, with tasks that are checked against each other.

mod case_planner;
mod client_load;
mod cluster_checks;
mod cluster_planner;
mod cluster_values;
mod cluster_watch;
mod drills;
mod external_etcd;
mod faults;
mod file_planner;
mod ignored_settings;
mod installers;
mod join_flags;
mod known_bad;
mod kubeadm_documents;
mod options;
mod private_values;
mod substitutions;
mod suggest;
mod task_checker;
mod task_lines;
mod unused_values;
mod upgrades;
mod wrapped_command;

pub use case_planner::Workflow;
pub(crate) use cluster_checks::is_valid_mount;
pub use cluster_planner::{
    ClusterError, ClusterInputs, ClusterPlan, plan_cluster, set_pod_subnets,
};
pub(crate) use cluster_watch::{plan_cluster_watch, rename_unused_nodes};
pub use file_planner::PlannedFile;
pub use file_planner::plan_text;
pub(crate) use file_planner::{OtherLanguage, plan_file};
pub use options::PlanOptions;
pub use options::{
    ArtifactsLocation, ClusterFlags, ETCD_VERSION_VAR, OFFLINE_VARIABLE, VERSION_VAR, WatchFlags,
};
pub use wrapped_command::plan_wrapped_command;
