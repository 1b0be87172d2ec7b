//! Packs the examples into the binary, and records the commit that it is built from.

#![expect(
    clippy::disallowed_methods,
    reason = "cargo speaks to a build script through the environment"
)]

#[path = "../system/build_packer.rs"]
mod packer;

use std::path::Path;
use std::process::Command;
use std::{env, io};

/// Example workflows that `joinder run join/parallel` finds in any folder.
const EXAMPLES: [&str; 11] = [
    "bugs",
    "capi",
    "cluster",
    "etcd",
    "explore",
    "faults",
    "join",
    "legacy",
    "lifecycle",
    "mistakes",
    "oracle",
];

fn main() -> io::Result<()> {
    // A debug build is not built again for each commit.
    if env::var("PROFILE").is_ok_and(|profile| profile == "release") {
        record_commit();
    }
    pack_examples()
}

fn pack_examples() -> io::Result<()> {
    let mut all = String::new();
    for group in EXAMPLES {
        let directory = Path::new("../../../workflows").join(group);
        all += &packer::yaml_files(&directory, &format!("{group}/"))?;
    }
    packer::pack("examples", all.as_bytes())
}

fn record_commit() {
    // The log of HEAD changes with each commit and each checkout.
    if let Some(log) = git(&["rev-parse", "--git-path", "logs/HEAD"])
        && Path::new(&log).exists()
    {
        println!("cargo::rerun-if-changed={log}");
    }
    println!("cargo::rerun-if-changed=../..");

    // What a ledger says about a commit must be true of that commit.
    let suffix = match git(&["diff", "--quiet", "HEAD", "--", "../.."]) {
        Some(_) => "",
        None => "-changed",
    };
    if let Some(commit) = git(&["rev-parse", "--short=12", "HEAD"]) {
        println!("cargo::rustc-env=JOINDER_COMMIT={commit}{suffix}");
    }
}

/// The output, if git succeeds.
fn git(args: &[&str]) -> Option<String> {
    let output = Command::new("git").args(args).output().ok()?;
    let text = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    output.status.success().then_some(text)
}
