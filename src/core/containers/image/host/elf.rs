//! Reads from a Linux program which processor it is for, and whether it needs shared libraries.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use thiserror::Error;

/// Enough for the file header and the program headers.
const HEADER_BYTES: u64 = 4096;

// Offsets and values as in `elf(5)`, 64-bit little-endian.
const MAGIC_64_BIT_LITTLE_ENDIAN: [u8; 6] = [0x7f, b'E', b'L', b'F', 2, 1];
const MACHINE_OFFSET: usize = 18;
const TABLE_POSITION_OFFSET: usize = 32;
const ENTRY_SIZE_OFFSET: usize = 54;
const ENTRY_COUNT_OFFSET: usize = 56;
/// The type of the program header that names the dynamic loader.
const PT_INTERP: u32 = 3;
const EM_PPC64: u16 = 21;
const EM_S390: u16 = 22;
const EM_X86_64: u16 = 62;
const EM_AARCH64: u16 = 183;
const EM_RISCV: u16 = 243;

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

    /// Parses the first bytes of a program. `None` if they are not the header of a 64-bit little-endian ELF file.
    fn parse(file_start: &[u8]) -> Option<Self> {
        if !file_start.starts_with(&MAGIC_64_BIT_LITTLE_ENDIAN) {
            return None;
        }

        let arch = match read_u16(file_start, MACHINE_OFFSET)? {
            EM_X86_64 => "amd64",
            EM_AARCH64 => "arm64",
            EM_RISCV => "riscv64",
            EM_PPC64 => "ppc64le",
            EM_S390 => "s390x",
            _ => "another architecture",
        };
        // Only a dynamically linked program names an interpreter, which loads its libraries.
        let is_dynamic = program_header_types(file_start)?.contains(&PT_INTERP);
        Some(Self { arch, is_dynamic })
    }
}

/// Returns the type of each entry in an ELF file's table of program headers. The type is the first field of an entry.
///
/// Entries beyond the end of `file_start` are skipped. Returns `None` if it is too short to say where the table is.
fn program_header_types(file_start: &[u8]) -> Option<Vec<u32>> {
    let table_position = usize::try_from(read_u64(file_start, TABLE_POSITION_OFFSET)?).ok()?;
    let entry_size = usize::from(read_u16(file_start, ENTRY_SIZE_OFFSET)?);
    let entry_count = usize::from(read_u16(file_start, ENTRY_COUNT_OFFSET)?);

    let table = file_start.get(table_position..).unwrap_or_default();
    let mut types = Vec::new();
    for index in 0..entry_count {
        let entry_offset = index * entry_size;
        if let Some(entry_type) = read_u32(table, entry_offset) {
            types.push(entry_type);
        }
    }
    Some(types)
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
        const FILE_HEADER_BYTES: u8 = 64;
        const ENTRY_BYTES: u8 = 56;
        const INTERPRETER_TYPE: u8 = 3;
        const LOADED_SEGMENT_TYPE: u8 = 1;

        let mut header = vec![0; usize::from(FILE_HEADER_BYTES + ENTRY_BYTES)];
        header[..MAGIC_64_BIT_LITTLE_ENDIAN.len()].copy_from_slice(&MAGIC_64_BIT_LITTLE_ENDIAN);
        header[MACHINE_OFFSET] = machine;
        header[TABLE_POSITION_OFFSET] = FILE_HEADER_BYTES;
        header[ENTRY_SIZE_OFFSET] = ENTRY_BYTES;
        header[ENTRY_COUNT_OFFSET] = 1;
        header[usize::from(FILE_HEADER_BYTES)] = if is_dynamic {
            INTERPRETER_TYPE
        } else {
            LOADED_SEGMENT_TYPE
        };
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
