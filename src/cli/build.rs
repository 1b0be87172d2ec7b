//! Packs the schema and the pages of `explain` into the binary, and records its target. Here, a change of these rebuilds no other crate.

#![expect(
    clippy::disallowed_methods,
    reason = "cargo speaks to a build script through the environment"
)]

#[path = "../core/system/build_packer.rs"]
mod packer;

use std::path::Path;
use std::{env, io};

const SCHEMA: &str = "schema/workflow.v2.json";

fn main() -> io::Result<()> {
    packer::pack_file(SCHEMA, Path::new(SCHEMA))?;
    packer::pack_file("recovery", Path::new("docs/guides/recovery.md"))?;
    packer::pack_file("etcd-rollback", Path::new("docs/guides/etcd-rollback.md"))?;

    let target = env::var("TARGET").unwrap_or_default();
    println!("cargo::rustc-env=JOINDER_TARGET={target}");
    Ok(())
}
