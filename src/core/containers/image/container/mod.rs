//! Work in temporary containers: commands, builds by the engine's builder, and the removal of what they leave.

pub(super) mod dockerfile;
pub(super) mod dockerfile_writer;
pub(super) mod exec;
pub(super) mod temporary;
