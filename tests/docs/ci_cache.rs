//! `.ci/run` keeps compiled crates from one clone to the next, and never uses a stale one.

use std::fs::{self, File};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, SystemTime};

use joinder_system::file::write_atomic;

use crate::markdown::root;

const MANIFEST: &str = "[package]\nname = \"tiny\"\nedition = \"2024\"\n";
const LOCK_FILE: &str = "version = 4\n[[package]]\nname = \"tiny\"\nversion = \"0.0.0\"\n";
const TEST_SCRIPT: &str = "#!/bin/sh\nls *.txt\nexec cargo run --offline --target host-tuple\n";

/// Runs `.ci/run` in a new clone of a project that prints `word`, and has the file `WORD.txt`. Returns the output, and whether it was compiled.
fn run_in_new_clone(cache: &Path, word: &str, wrapper: &str) -> (String, bool) {
    let clone = tempfile::tempdir().expect("a directory");
    for (name, text) in [
        (
            ".ci/run",
            &*fs::read_to_string(root().join(".ci/run")).expect("read"),
        ),
        ("Cargo.toml", MANIFEST),
        ("Cargo.lock", LOCK_FILE),
        (
            "src/main.rs",
            &format!("fn main() {{ println!(\"{word}\"); }}"),
        ),
        ("scripts/test", TEST_SCRIPT),
        ("scripts/support/rustc-with-clippy", wrapper),
        (&format!("{word}.txt"), ""),
    ] {
        let path = clone.path().join(name);
        fs::create_dir_all(path.parent().expect("a directory")).expect("created");
        write_atomic(&path, text.as_bytes(), 0o755).expect("written");
        // Older than anything that was compiled.
        set_modified(&path, SystemTime::UNIX_EPOCH + Duration::from_secs(1));
    }

    let output = Command::new("bash")
        .arg(clone.path().join(".ci/run"))
        .env("XDG_CACHE_HOME", cache)
        .env("CARGO_TERM_QUIET", "false")
        .env_remove("RUSTC_WORKSPACE_WRAPPER")
        .output()
        .expect("the script starts");
    assert!(output.status.success(), "{output:?}");
    let was_compiled = String::from_utf8_lossy(&output.stderr).contains("Compiling");
    (
        String::from_utf8_lossy(&output.stdout).into_owned(),
        was_compiled,
    )
}

fn set_modified(path: &Path, time: SystemTime) {
    File::open(path)
        .and_then(|file| file.set_modified(time))
        .expect("changed");
}

#[test]
fn a_crate_is_compiled_again_exactly_if_it_may_have_changed() {
    let cache = tempfile::tempdir().expect("a directory");

    for (word, wrapper, is_compiled) in [
        ("one", "a", true),
        ("one", "a", false),
        ("two", "a", true),
        ("one", "a", true),
        ("one", "b", true),
        ("one", "b", false),
    ] {
        let expected = (format!("{word}.txt\n{word}\n"), is_compiled);
        assert_eq!(run_in_new_clone(cache.path(), word, wrapper), expected);
    }
}

#[test]
fn what_was_compiled_while_the_clock_was_ahead_is_not_trusted() {
    let cache = tempfile::tempdir().expect("a directory");
    run_in_new_clone(cache.path(), "one", "a");
    let postdate = Command::new("find")
        .arg(cache.path().join("joinder/ci-target"))
        .args(["-exec", "touch", "--date=tomorrow", "{}", "+"])
        .status();
    assert!(postdate.expect("find starts").success());

    let (output, _) = run_in_new_clone(cache.path(), "two", "a");

    assert_eq!(output, "two.txt\ntwo\n");
}
