//! Compresses the files that `packed.rs` unpacks. It is a module of each build script that packs files, not of this crate.

#![allow(dead_code, reason = "each build script uses a part")]
#![expect(
    clippy::disallowed_methods,
    reason = "cargo speaks to a build script through the environment"
)]

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::write::DeflateEncoder;

/// Packs a file, for `packed!(name)`.
pub(crate) fn pack_file(name: &str, file: &Path) -> io::Result<()> {
    println!("cargo::rerun-if-changed={}", file.display());
    let text = std::fs::read(file)
        .map_err(|error| io::Error::other(format!("{}: {error}", file.display())))?;
    pack(name, &text)
}

/// Names and texts of the YAML files in a folder, each ended by a zero byte. `prefix` is put before each name.
pub(crate) fn yaml_files(folder: &Path, prefix: &str) -> io::Result<String> {
    println!("cargo::rerun-if-changed={}", folder.display());
    let mut files: Vec<PathBuf> = std::fs::read_dir(folder)?
        .flatten()
        .map(|file| file.path())
        .filter(|path| path.extension().is_some_and(|ending| ending == "yaml"))
        .collect();
    files.sort();

    let mut all = String::new();
    for file in files {
        let text = std::fs::read_to_string(&file)?;
        // the schema's relative path is only right in the repository
        let text = if text.starts_with("# yaml-language-server") {
            text.split_once('\n').map_or("", |(_, rest)| rest)
        } else {
            &text
        };

        let name = file.file_stem().unwrap_or_default().to_string_lossy();
        all.extend([prefix, &name, "\0", text, "\0"]);
    }
    Ok(all)
}

/// Packs a text, for `packed!(name)`.
pub(crate) fn pack(name: &str, text: &[u8]) -> io::Result<()> {
    let mut encoder = DeflateEncoder::new(Vec::new(), Compression::best());
    encoder.write_all(text)?;

    let out = PathBuf::from(std::env::var("OUT_DIR").map_err(io::Error::other)?);
    let packed = out.join(format!("{name}.z"));
    std::fs::create_dir_all(packed.parent().unwrap_or(&out))?;
    std::fs::write(packed, encoder.finish()?)
}
