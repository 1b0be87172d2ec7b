//! Compressed files in the program: it is copied to each node, so size matters.

use std::io::{self, Read};

use flate2::read::DeflateDecoder;

/// A file of the repository, compressed by `build_packer.rs`.
#[derive(Debug, Clone, Copy)]
pub struct Packed(pub &'static [u8]);

/// What the `build.rs` of the calling crate has packed under this name.
#[macro_export]
macro_rules! packed {
    ($file:literal) => {
        $crate::packed::Packed(include_bytes!(concat!(env!("OUT_DIR"), "/", $file, ".z")))
    };
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PackedFile {
    /// Its path in the packed folder, without the extension.
    pub name: String,
    pub text: String,
}

impl Packed {
    /// The file's text.
    ///
    /// # Errors
    /// If the program file is damaged.
    pub fn text(self) -> io::Result<String> {
        let mut text = String::new();
        DeflateDecoder::new(self.0).read_to_string(&mut text)?;
        Ok(text)
    }

    /// Unpacks a packed folder into its files, sorted by name. The list is empty if the program file is damaged.
    pub fn files(self) -> Vec<PackedFile> {
        let text = self.text().unwrap_or_default();
        // Names and texts alternate, each ended by a zero byte.
        let mut parts = text.split_terminator('\0').map(str::to_owned);

        let mut files = Vec::new();
        while let Some(name) = parts.next()
            && let Some(text) = parts.next()
        {
            files.push(PackedFile { name, text });
        }
        files
    }
}
