//! Runs joinder in the repository's root, without an engine.

use std::path::Path;
use std::process::{Command, Output};

use serde_json::Value;

/// Less than an hour after the facts in `tests/data` were saved.
const CLOCK: &str = "2026-12-27T20:30:00Z";

pub(crate) fn command(args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_joinder"));
    command
        .args(args)
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .env("DOCKER_HOST", "unix:///nonexistent/engine.sock")
        .env("JOINDER_RELEASES", "/nonexistent/releases")
        .env("JOINDER_TEST_CLOCK", CLOCK)
        .env("COLUMNS", "100");
    command
}

pub(crate) fn joinder(args: &[&str]) -> Output {
    command(args).output().expect("joinder starts")
}

pub(crate) fn stdout_of(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

pub(crate) fn stderr_of(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// Standard output, parsed as JSON.
pub(crate) fn json_of(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout).expect("JSON")
}

/// A path as an argument of a command.
pub(crate) fn path_arg(path: &Path) -> &str {
    path.to_str().expect("UTF-8")
}

#[track_caller]
pub(crate) fn assert_exit_code(output: &Output, code: i32) {
    assert_eq!(output.status.code(), Some(code), "{}", stderr_of(output));
}
