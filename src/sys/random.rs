//! Random words from the kernel, for ids and secrets.

use std::fs::File;
use std::io::{self, Read};

/// `n` random bytes.
///
/// # Errors
/// When `/dev/urandom` cannot be read.
pub fn bytes(n: usize) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; n];
    File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(bytes)
}

/// A random word of `n` lower-case letters and digits, with five bits each. Characters that look alike are not used.
///
/// # Errors
/// As [`bytes`].
pub fn word(n: usize) -> io::Result<String> {
    text(n, b"abcdefghijkmnpqrstuvwxyz23456789")
}

/// `n` random bytes in hexadecimal.
///
/// # Errors
/// As [`bytes`].
pub fn hex(n: usize) -> io::Result<String> {
    text(2 * n, b"0123456789abcdef")
}

fn text(n: usize, alphabet: &[u8]) -> io::Result<String> {
    Ok(bytes(n)?
        .into_iter()
        .map(|b| char::from(alphabet[usize::from(b) % alphabet.len()]))
        .collect())
}

/// A random seed of 32 bits, short enough to type.
///
/// # Errors
/// As [`bytes`].
pub fn seed() -> io::Result<u64> {
    Ok(bytes(4)?
        .into_iter()
        .fold(0, |seed, byte| seed << 8 | u64::from(byte)))
}
