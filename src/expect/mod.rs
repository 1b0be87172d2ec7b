//! Expectations: conditions that a task checks after its step. One file each, and one line in the table below.
//!
//! What must always hold is in [`crate::invariant`].

mod calls;
mod check;
mod component;
mod conclusion;
mod failure;
mod final_read;
#[cfg(test)]
mod fixture;
mod gather_context;
mod join_output;
mod join_results;
mod joins;
mod judge_context;
mod known_bad;
mod leader;
mod linearizability;
mod logs;
mod lost_writes;
mod members;
mod nodes;
mod noise;
mod oracle;
mod order;
mod progress;
mod promotion;
mod register;
mod registry;
mod resources;
mod stale_reads;
mod time;
mod write_gap;

pub(crate) use check::{CheckContext, StepKind};
pub use failure::{Assessment, FailedPart, Failure};
pub(crate) use gather_context::GatherContext;
pub use join_results::{Residues, describe_residues};
pub use joins::Joins;
pub use judge_context::{JudgeContext, TaskWindow};
pub use known_bad::{Affected, Build, Builds, FailedTask, KnownBad};
pub(crate) use known_bad::{BESIDES_KNOWN_BUG, KNOWN_BAD_PREFIX};
pub use members::Members;
pub use nodes::NodesReady;

use component::Component;
use conclusion::Conclusion;
use gather_context::{READY_TIMEOUT, SETTLE_TIMEOUT};
use judge_context::TimeScope;
use registry::Expectation;

registry::expectations! {
    "members" members::Members,
    "promotion" promotion::Promotion,
    "nodes" nodes::NodesReady,
    "joins" joins::Joins,
    "leader" leader::Leader,
    "order" order::ExpectedOrder,
    "resources" resources::Resources,
    "time" time::Time,
    "logs" logs::Logs,
    "writeGap" write_gap::WriteGap,
    "lostWrites" lost_writes::LostWrites,
    "staleReads" stale_reads::StaleReads,
    "calls" calls::CallCounts,
    "progress" progress::Progress,
}
