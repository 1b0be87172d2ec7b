//! Packs the files of the causes into the binary.

#[path = "../system/build_packer.rs"]
mod packer;

use std::io;
use std::path::Path;

fn main() -> io::Result<()> {
    let causes = packer::yaml_files(Path::new("causes"), "")?;
    packer::pack("causes", causes.as_bytes())
}
