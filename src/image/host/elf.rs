//! Reads from a Linux program which processor it is for, and whether it needs shared libraries.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use thiserror::Error;

/// Enough for the file header and the program headers.
const HEADER_BYTES: u64 = 4096;

// Offsets and values as in `elf(5)`, 64-bit little-endian.
const MAGIC: [u8; 6] = [0x7f, b'E', b'L', b'F', 2, 1];
const MACHINE_OFFSET: usize = 18;
const TABLE_POSITION_OFFSET: usize = 32;
const ENTRY_SIZE_OFFSET: usize = 54;
const ENTRY_COUNT_OFFSET: usize = 56;
/// The type of the program header that names the dynamic loader.
const PT_INTERP: u32 = 3;

#[derive(Debug, Error)]
pub(super) enum ElfError {
    #[error(transparent)]
    Unreadable(#[from] io::Error),
    #[error("no 64-bit little-endian ELF header")]
    InvalidHeader,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Elf {
    /// With Go's names.
    pub(super) arch: &'static str,
    pub(super) is_dynamic: bool,
}

impl Elf {
    pub(super) fn read(path: &Path) -> Result<Self, ElfError> {
        let mut header = Vec::new();
        File::open(path)?
            .take(HEADER_BYTES)
            .read_to_end(&mut header)?;
        Self::parse(&header).ok_or(ElfError::InvalidHeader)
    }

    fn parse(header: &[u8]) -> Option<Self> {
        if !header.starts_with(&MAGIC) {
            return None;
        }

        let arch = match read_u16(header, MACHINE_OFFSET)? {
            62 => "amd64",
            183 => "arm64",
            243 => "riscv64",
            21 => "ppc64le",
            22 => "s390x",
            _ => "another architecture",
        };
        Some(Self {
            arch,
            is_dynamic: has_interpreter(header)?,
        })
    }
}

/// Searches the table of program headers. `None` if the file header is cut off.
fn has_interpreter(header: &[u8]) -> Option<bool> {
    let table_position = usize::try_from(read_u64(header, TABLE_POSITION_OFFSET)?).ok()?;
    let entry_size = usize::from(read_u16(header, ENTRY_SIZE_OFFSET)?);
    let entry_count = usize::from(read_u16(header, ENTRY_COUNT_OFFSET)?);

    let table = header.get(table_position..).unwrap_or_default();
    Some((0..entry_count).any(|index| read_u32(table, index * entry_size) == Some(PT_INTERP)))
}

fn read_u16(bytes: &[u8], offset: usize) -> Option<u16> {
    Some(u16::from_le_bytes(*bytes.get(offset..)?.first_chunk()?))
}

fn read_u32(bytes: &[u8], offset: usize) -> Option<u32> {
    Some(u32::from_le_bytes(*bytes.get(offset..)?.first_chunk()?))
}

fn read_u64(bytes: &[u8], offset: usize) -> Option<u64> {
    Some(u64::from_le_bytes(*bytes.get(offset..)?.first_chunk()?))
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(crate) const AMD64: u8 = 62;
    pub(crate) const ARM64: u8 = 183;

    /// A file header and one program header.
    pub(crate) fn program_headers(machine: u8, is_dynamic: bool) -> Vec<u8> {
        let mut header = vec![0; 64 + 56];
        header[..MAGIC.len()].copy_from_slice(&MAGIC);
        header[18] = machine;
        header[32] = 64;
        header[54] = 56;
        header[56] = 1;
        header[64] = if is_dynamic { 3 } else { 1 };
        header
    }

    #[test]
    fn the_header_gives_architecture_and_linking() {
        let static_amd64 = program_headers(AMD64, false);
        let dynamic_arm64 = program_headers(ARM64, true);

        assert_eq!(
            Elf::parse(&static_amd64),
            Some(Elf {
                arch: "amd64",
                is_dynamic: false
            })
        );
        assert_eq!(
            Elf::parse(&dynamic_arm64),
            Some(Elf {
                arch: "arm64",
                is_dynamic: true
            })
        );
        assert_eq!(Elf::parse(b"#!/bin/sh\n"), None);
        assert_eq!(Elf::parse(&static_amd64[..20]), None);
    }
}
