//! From clues to a diagnosis. Start at `diagnose.rs`.

pub(crate) mod diagnose;
pub(crate) mod diagnosis;
pub(crate) mod history;
pub(crate) mod incident;
pub(crate) mod obstacles;
pub(crate) mod recorded_failure;
