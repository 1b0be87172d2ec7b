//! Packs the examples into the binary.

#[path = "../system/build_packer.rs"]
mod packer;

use std::io;
use std::path::Path;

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
    let mut all = String::new();
    for group in EXAMPLES {
        let directory = Path::new("../../../workflows").join(group);
        all += &packer::yaml_files(&directory, &format!("{group}/"))?;
    }
    packer::pack("examples", all.as_bytes())
}
