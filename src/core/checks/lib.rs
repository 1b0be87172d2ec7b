//! What a case must show, and whether it has: expectations ([`expect`]) after a task, [`invariant`]s throughout, and the [`judge`].
//!
//! Each expectation and invariant has its own file, and a line in a table. The judge holds the events of a case against its [`plan`].

pub mod expect;
pub mod invariant;
pub mod judge;
pub mod plan;
