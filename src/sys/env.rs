//! The only place that reads environment variables.
#![expect(
    clippy::disallowed_methods,
    reason = "this file is the owner of the environment"
)]

use std::collections::BTreeMap;
use std::path::PathBuf;

/// A variable's value; `None` when unset, empty or not UTF-8.
pub fn var(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// All variables that are valid UTF-8.
pub fn all_vars() -> BTreeMap<String, String> {
    std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .collect()
}

/// `$XDG_CACHE_HOME/joinder`, or `~/.cache/joinder`, or a folder below the temporary folder.
pub fn cache_dir() -> PathBuf {
    let base = var("XDG_CACHE_HOME")
        .map(PathBuf::from)
        .filter(|path| path.is_absolute())
        .or_else(|| var("HOME").map(|home| PathBuf::from(home).join(".cache")))
        .unwrap_or_else(std::env::temp_dir);
    base.join("joinder")
}

/// Whether this is a CI job (`CI` is set to anything but `false` or `0`).
pub fn in_ci() -> bool {
    var("CI").is_some_and(|value| value != "false" && value != "0")
}
