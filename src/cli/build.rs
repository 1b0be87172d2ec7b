//! Packs the schema and the pages of `explain` into the binary, and records what it is built from. Here, a change of these rebuilds no other crate.

#![expect(
    clippy::disallowed_methods,
    reason = "cargo speaks to a build script through the environment"
)]

#[path = "../core/system/build_packer.rs"]
mod packer;

use std::path::Path;
use std::process::Command;
use std::{env, io};

const SCHEMA: &str = "schema/workflow.v2.json";

fn main() -> io::Result<()> {
    packer::pack_file(SCHEMA, Path::new(SCHEMA))?;
    packer::pack_file("recovery", Path::new("docs/guides/recovery.md"))?;
    packer::pack_file("etcd-rollback", Path::new("docs/guides/etcd-rollback.md"))?;

    let target = env::var("TARGET").unwrap_or_default();
    println!("cargo::rustc-env=JOINDER_TARGET={target}");
    // A debug build is not built again for each commit.
    if env::var("PROFILE").is_ok_and(|profile| profile == "release") {
        record_commit();
    }
    Ok(())
}

fn record_commit() {
    // The log of HEAD changes with each commit and each checkout.
    if let Some(log) = git(&["rev-parse", "--git-path", "logs/HEAD"])
        && Path::new(&log).exists()
    {
        println!("cargo::rerun-if-changed={log}");
    }
    println!("cargo::rerun-if-changed=src");

    // What a ledger says about a commit must be true of that commit.
    let suffix = match git(&["diff", "--quiet", "HEAD", "--", "src"]) {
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
