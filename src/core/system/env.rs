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
    user_cache_dir().join("joinder")
}

/// The folder in which all of the user's programs keep their caches.
fn user_cache_dir() -> PathBuf {
    if let Some(configured) = var("XDG_CACHE_HOME").map(PathBuf::from)
        && configured.is_absolute()
    {
        return configured;
    }
    match var("HOME") {
        Some(home) => PathBuf::from(home).join(".cache"),
        None => std::env::temp_dir(),
    }
}

/// Whether this is a CI job (`CI` is set to anything but `false` or `0`).
pub fn in_ci() -> bool {
    is_enabled("CI")
}

/// Whether a variable is set to anything but a word for "no".
pub fn is_enabled(name: &str) -> bool {
    var(name)
        .is_some_and(|value| !["0", "false", "no", "off"].contains(&value.to_lowercase().as_str()))
}
