//! What joinder knows of a run, without any container: the [`workflow`] that describes it, each [`event`] in it, and the
//! [`state`] that follows from the events.
//!
//! [`record`] stores the events of a run, and [`ledger`] one line for each round. [`text`] has the styles and the quoting with
//! which they are shown.

pub mod event;
pub mod ledger;
pub mod record;
pub mod retired_keys;
pub mod state;
pub mod text;
pub mod workflow;
