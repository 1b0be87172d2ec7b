//! Random words from the kernel, for ids and secrets. All functions fail if `/dev/urandom` cannot be read.

use std::fs::File;
use std::io::{self, Read};

/// Five bits for each character. Characters that look alike are not used.
const WORD_ALPHABET: &[u8] = b"abcdefghijkmnpqrstuvwxyz23456789";
const HEX_ALPHABET: &[u8] = b"0123456789abcdef";
const RUN_ID_LENGTH: usize = 8;

/// A random word of lower-case letters and digits.
pub fn word(length: usize) -> io::Result<String> {
    random_text(length, WORD_ALPHABET)
}

/// The id of a run, which is a label of everything that it creates.
pub fn run_id() -> io::Result<String> {
    word(RUN_ID_LENGTH)
}

/// Random bytes in hexadecimal.
pub fn hex(byte_count: usize) -> io::Result<String> {
    random_text(2 * byte_count, HEX_ALPHABET)
}

/// A random seed of 32 bits, short enough to type.
pub fn seed() -> io::Result<u64> {
    let mut bytes = [0; 4];
    fill_randomly(&mut bytes)?;
    Ok(u32::from_be_bytes(bytes).into())
}

/// A text of `length` characters, each chosen at random from `alphabet`.
fn random_text(length: usize, alphabet: &[u8]) -> io::Result<String> {
    let mut bytes = vec![0; length];
    fill_randomly(&mut bytes)?;

    let characters = bytes
        .into_iter()
        .map(|byte| char::from(alphabet[usize::from(byte) % alphabet.len()]));
    Ok(characters.collect())
}

fn fill_randomly(bytes: &mut [u8]) -> io::Result<()> {
    File::open("/dev/urandom")?.read_exact(bytes)
}
