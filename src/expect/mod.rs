//! Expectations: conditions that a task checks after its step. One file each, and one line in the table below.
//!
//! `invariant/` contains what must always hold.

mod ask;
mod calls;
mod check;
mod failure;
mod invariant;
mod join_output;
mod joined;
mod joins;
mod kept;
mod known;
mod leader;
mod linear;
mod logs;
mod lost_writes;
mod members;
mod nodes;
mod noise;
mod oracle;
mod order;
mod progress;
mod promotion;
mod quorum;
mod register;
mod resources;
mod seen;
mod stale_reads;
mod table;
mod time;
mod unmeasured;
mod write_gap;

pub(crate) use ask::Ask;
pub(crate) use check::{Check, StepKind};
pub use failure::{Assessment, FailedPart, Failure};
pub use invariant::{About, CaseSetup, Invariance, Invariant, InvariantVerdict, Invariants};
pub use joined::{Residues, advice};
pub use joins::Joins;
pub use known::{Affected, Build, Builds, FailedTask, KnownBad};
pub(crate) use known::{BESIDES_KNOWN_BUG, KNOWN_BAD};
pub use members::Members;
pub use nodes::NodesReady;
pub use seen::{Over, Seen, Window};

use ask::{READY, SETTLE};
use table::Expectation;

table::expectations! {
    "members" members::Members,
    "promotion" promotion::Promotion,
    "nodes" nodes::NodesReady,
    "joins" joins::Joins,
    "leader" leader::Leader,
    "order" order::Moments,
    "resources" resources::Resources,
    "time" time::Time,
    "logs" logs::Logs,
    "writeGap" write_gap::WriteGap,
    "lostWrites" lost_writes::LostWrites,
    "staleReads" stale_reads::StaleReads,
    "calls" calls::CallCounts,
    "progress" progress::Progress,
}
