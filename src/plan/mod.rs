//! Makes plans from a file: one for each case, with tasks that are checked against each other.

mod case;
mod check;
mod client_load;
mod etcd_only;
mod expand;
mod known_bad;
mod suggest;
mod task;
mod types;

pub use case::Workflow;
pub use expand::{ArtifactsLocation, PlanOptions, PlannedFile};
pub(crate) use expand::{OtherLanguage, plan_file, plan_text};
pub use task::{Group, Step, Task};
pub use types::{Language, Plan};
