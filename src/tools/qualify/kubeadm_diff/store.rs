//! Keeps observations for later calls, as compressed JSON.

use std::io::{self, Read, Write};
use std::path::Path;

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use joinder_system::file::write_atomic;
use serde::Serialize;
use serde::de::DeserializeOwned;

pub(super) fn load<T: DeserializeOwned>(path: &Path) -> io::Result<T> {
    let mut json = String::new();
    GzDecoder::new(std::fs::File::open(path)?).read_to_string(&mut json)?;
    Ok(serde_json::from_str(&json)?)
}

pub(super) fn save(path: &Path, value: &impl Serialize) -> io::Result<()> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(&serde_json::to_vec(value)?)?;
    write_atomic(path, &encoder.finish()?, 0o644)
}
