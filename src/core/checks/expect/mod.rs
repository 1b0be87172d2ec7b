//! Expectations: conditions that a task checks after its step. One file each, and one line in the table below.
//!
//! What must always hold is in [`crate::invariant`].

mod calls;
mod changes;
mod check_context;
mod component;
mod conclusion;
mod duration_verdict;
mod expectation;
mod failed_calls;
mod failure;
mod final_read;
#[cfg(test)]
mod fixture;
mod gather_context;
mod join_results;
mod joins;
mod judge_context;
mod known_bad;
mod leader;
mod linearizability;
mod logs;
mod lost_writes;
mod members;
mod missing_join_lines;
mod nodes;
mod oracle;
mod order;
mod progress;
mod promotion;
mod resources;
mod stale_reads;
mod state;
mod time;
mod watched_cluster;
mod write_gap;

pub use check_context::CheckContext;
pub(crate) use check_context::StepKind;
pub use failure::{Assessment, FailedPart, Failure};
pub use final_read::RECOVERY_TIME;
pub use gather_context::GatherContext;
pub use join_results::{Residues, describe_residues};
pub use joins::Joins;
pub use judge_context::{JudgeContext, RunningVersions};
pub use known_bad::{Affected, Build, Builds, FailedTask, KnownBad, TaskPass};
pub(crate) use logs::list_log_queries;
pub(crate) use lost_writes::find_lost_writes;
pub use members::Members;
pub use nodes::NodesReady;
pub use state::{Difference, ExpectedState, describe_differences};
pub use write_gap::WriteGap;

use component::Component;
use conclusion::Conclusion;
use expectation::Expectation;
use gather_context::{READY_TIMEOUT, SETTLE_TIMEOUT};
use judge_context::TimeScope;

expectation::expectations! {
    "members" Members => members::Members,
    "promotion" Promotion => promotion::Promotion,
    "nodes" Nodes => nodes::NodesReady,
    "joins" Joins => joins::Joins,
    "leader" Leader => leader::Leader,
    "order" Order => order::ExpectedOrder,
    "resources" Resources => resources::Resources,
    "time" Time => time::Time,
    "logs" Logs => logs::Logs,
    "writeGap" WriteGap => write_gap::WriteGap,
    "lostWrites" LostWrites => lost_writes::LostWrites,
    "staleReads" StaleReads => stale_reads::StaleReads,
    "calls" Calls => calls::CallCounts,
    "progress" Progress => progress::Progress,
    "state" State => state::ExpectedState,
    "changes" Changes => changes::Changes,
    "failedCalls" FailedCalls => failed_calls::FailedCalls,
}
