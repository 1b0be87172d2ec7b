//! Feeds a recorded run to the judge, with the plan that the record contains.

mod old_record;
mod replayer;

pub use replayer::Replay;
