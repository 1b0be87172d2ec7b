//! What joinder reports: events, outcomes, verdicts and observations as plain types.
//!
//! All output is made from events. Users store them, so a key or tag never changes with the name in Rust.

mod call;
mod case_plan;
mod evidence;
mod fault;
pub mod inspection;
mod join_preconditions;
mod node;
mod notice;
mod observation;
mod secrets;
mod span;
mod types;
pub mod upstream;
mod verdict;
pub mod write_ids;

pub use call::{CallEnd, ClientCall, Kept, Op};
pub use case_plan::{CasePlan, TaskPlan, UsedImage};
pub use evidence::{Evidence, Readiness};
pub use fault::{EtcdCall, FaultMoment};
pub use inspection::{Collected, Inspection, NotCollected};
pub use join_preconditions::{Before, Limits, Own};
pub use node::{NodeChange, Role};
pub use notice::{EtcdWord, Notice};
pub use observation::{
    EtcdMetrics, EtcdSample, Member, MemberId, MemberStatus, Usage, address_of, describe_members,
};
pub use span::SpanKind;
pub use types::{Entry, Event, Moment, Work};
pub use verdict::{Judgement, Outcome, StepFailure, Verdict};

/// Version of the event stream's format, in its first event. Increased when readers have to change.
// RENAME: EVENT_FORMAT
pub const FORMAT: u32 = 4;
/// The oldest format that can still be read. Format 3 has `undecided` for `inconclusive`.
// RENAME: OLDEST_EVENT_FORMAT
pub const OLDEST_FORMAT: u32 = 3;

/// The task name, with number 0, in [`Event::Judged`] for invariants: they belong to the whole case.
// RENAME: INVARIANTS_TASK
pub const INVARIANTS: &str = "invariants";
