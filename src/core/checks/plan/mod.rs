//! One case as the judge and the runner see it: its tasks, what they expect, and the harm that they intend.

mod breaks;
mod intents;
mod task;
mod types;

pub use breaks::Breaks;
pub use intents::PlannedIntent;
pub use task::{Group, Step, Task};
pub use types::{Language, Plan, UnsupportedPlan, VersionChange};
