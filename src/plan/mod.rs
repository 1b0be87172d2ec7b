//! Makes plans from a file: one for each case, with tasks that are checked against each other.

mod case_planner;
mod client_load;
mod etcd_only;
mod file_planner;
mod known_bad;
mod suggest;
mod task;
mod task_checker;
mod types;

pub use case_planner::Workflow;
pub(crate) use file_planner::{ArtifactsLocation, OtherLanguage, plan_file, plan_text};
pub use file_planner::{PlanOptions, PlannedFile};
pub use task::{Group, Step, Task};
pub use types::Plan;
pub(crate) use types::{Language, UnsupportedPlan};
