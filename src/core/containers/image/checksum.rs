//! Checksums of files, as they are published next to them.

use std::fmt::{self, Write as _};
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use sha2::digest::DynDigest;
use sha2::{Sha256, Sha512};
use thiserror::Error;

const READ_CHUNK_BYTES: usize = 1 << 20;
/// How much of an invalid checksum file an error shows.
const EXCERPT_CHARS: usize = 40;

pub(super) type Hasher = Box<dyn DynDigest + Send>;

#[derive(Debug, Error)]
pub enum ChecksumError {
    #[error(
        "{checksum_file} holds no {algorithm}: {excerpt:?}; get it again, or use another source"
    )]
    Malformed {
        checksum_file: String,
        algorithm: Algorithm,
        excerpt: String,
    },
    #[error(
        "the {algorithm} of {file} is {actual}, and {checksum_file} says {expected}; one of them is damaged or outdated: get both again, or use another source"
    )]
    Mismatch {
        algorithm: Algorithm,
        file: String,
        actual: String,
        checksum_file: String,
        expected: String,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Algorithm {
    Sha256,
    Sha512,
}

impl Algorithm {
    /// In the order in which they are tried.
    pub(super) const ALL: [Self; 2] = [Self::Sha256, Self::Sha512];

    /// Returns the suffix that is appended to a file's name to get the name of its checksum file.
    pub(super) fn file_suffix(self) -> &'static str {
        match self {
            Self::Sha256 => ".sha256",
            Self::Sha512 => ".sha512",
        }
    }

    pub(super) fn hasher(self) -> Hasher {
        match self {
            Self::Sha256 => Box::new(Sha256::default()),
            Self::Sha512 => Box::new(Sha512::default()),
        }
    }

    /// Whether `text` is hexadecimal, and as long as this algorithm's digests.
    fn is_hex_digest(self, text: &str) -> bool {
        const DIGITS_PER_BYTE: usize = 2;

        let expected_digits = self.hasher().output_size() * DIGITS_PER_BYTE;
        text.len() == expected_digits && text.bytes().all(|byte| byte.is_ascii_hexdigit())
    }

    /// Reads a file in chunks, and returns its digest in hexadecimal.
    pub(super) fn hash_file(self, path: &Path) -> io::Result<String> {
        let mut file = File::open(path)?;
        let mut hasher = self.hasher();
        let mut buffer = vec![0; READ_CHUNK_BYTES];

        loop {
            match file.read(&mut buffer)? {
                0 => return Ok(hex_digest(hasher)),
                length => hasher.update(&buffer[..length]),
            }
        }
    }
}

impl fmt::Display for Algorithm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sha256 => f.write_str("SHA-256"),
            Self::Sha512 => f.write_str("SHA-512"),
        }
    }
}

/// The expected digest of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Checksum {
    pub(super) algorithm: Algorithm,
    digest: String,
    /// The file that it was read from.
    published_in: String,
}

impl Checksum {
    /// Parses the `text` of a checksum file, as `sha256sum` writes it: the digest in hexadecimal, optionally followed
    /// by the file's name. `checksum_file` is the path or URL for errors.
    pub(super) fn parse(
        algorithm: Algorithm,
        checksum_file: &str,
        text: &str,
    ) -> Result<Self, ChecksumError> {
        let without_bom = text.trim_start_matches('\u{feff}');
        let digest = without_bom.split_whitespace().next().unwrap_or_default();

        if !algorithm.is_hex_digest(digest) {
            return Err(ChecksumError::Malformed {
                checksum_file: checksum_file.to_owned(),
                algorithm,
                excerpt: text.trim().chars().take(EXCERPT_CHARS).collect(),
            });
        }

        Ok(Self {
            algorithm,
            digest: digest.to_ascii_lowercase(),
            published_in: checksum_file.to_owned(),
        })
    }

    pub(super) fn matches(&self, digest: &str) -> bool {
        self.digest == digest
    }

    /// Fails unless `digest`, which was computed from a file, is the expected one. `file` names that file in the error.
    pub(super) fn verify(&self, file: &str, digest: &str) -> Result<(), ChecksumError> {
        if self.matches(digest) {
            return Ok(());
        }
        Err(ChecksumError::Mismatch {
            algorithm: self.algorithm,
            file: file.to_owned(),
            actual: digest.to_owned(),
            checksum_file: self.published_in.clone(),
            expected: self.digest.clone(),
        })
    }
}

pub(super) fn hex_digest(hasher: Hasher) -> String {
    let mut hex = String::new();
    for byte in hasher.finalize() {
        let _ = write!(hex, "{byte:02x}");
    }
    hex
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The digest of `abc`, from FIPS 180-4's examples.
    const ABC_SHA256: &str = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";

    #[test]
    fn a_file_matches_its_checksum_or_the_error_has_both_digests() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("kubeadm");
        let text = format!("\u{feff}{}  kubeadm\r\n", ABC_SHA256.to_uppercase());
        let checksum = Checksum::parse(Algorithm::Sha256, "kubeadm.sha256", &text).unwrap();

        std::fs::write(&path, "abc").unwrap();
        let digest = Algorithm::Sha256.hash_file(&path).unwrap();
        checksum.verify("kubeadm", &digest).unwrap();

        std::fs::write(&path, "abd").unwrap();
        let digest = Algorithm::Sha256.hash_file(&path).unwrap();
        let error = checksum.verify("kubeadm", &digest).unwrap_err().to_string();
        assert!(error.contains("the SHA-256 of kubeadm is a52d"), "{error}");
        assert!(
            error.contains(&format!("kubeadm.sha256 says {ABC_SHA256}")),
            "{error}"
        );
        assert!(
            error.ends_with("get both again, or use another source"),
            "{error}"
        );

        assert_eq!(Algorithm::Sha512.hash_file(&path).unwrap().len(), 128);
    }

    #[test]
    fn a_malformed_checksum_is_refused() {
        let too_short = &ABC_SHA256[1..];
        let not_hexadecimal = ABC_SHA256.replace('b', "x");

        for text in ["", "<html>not found</html>", too_short, &not_hexadecimal] {
            let error = Checksum::parse(Algorithm::Sha256, "x", text).expect_err(text);
            assert!(error.to_string().contains("holds no SHA-256"), "{text}");
        }
        assert!(Checksum::parse(Algorithm::Sha512, "x", ABC_SHA256).is_err());
    }
}
