//! What `build.rs` has found out about this build.

/// The commit that a release build was made from, with `-changed` if the sources differ from it.
pub(crate) const COMMIT: Option<&str> = option_env!("JOINDER_COMMIT");
/// Such as `x86_64-unknown-linux-gnu`.
pub(crate) const TARGET: &str = env!("JOINDER_TARGET");
