//! What `build.rs` has found out about this build.

/// The commit that a release build was made from, with `-changed` if the sources differ from it.
pub const COMMIT: Option<&str> = option_env!("JOINDER_COMMIT");
