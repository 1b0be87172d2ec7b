//! Checksums of files, as they are published next to them.

use std::fmt::Write as _;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use sha2::digest::DynDigest;
use sha2::{Sha256, Sha512};

/// The hash function of a checksum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Sha256 = 256,
    Sha512 = 512,
}

/// In the order in which they are tried.
pub(crate) const KINDS: [Kind; 2] = [Kind::Sha256, Kind::Sha512];

impl Kind {
    /// The extension after the file's name.
    pub(crate) fn ending(self) -> String {
        format!(".sha{}", self as u16)
    }

    pub(crate) fn words(self) -> String {
        format!("SHA-{}", self as u16)
    }

    pub(crate) fn hash(self) -> Box<dyn DynDigest + Send> {
        match self {
            Self::Sha256 => Box::new(Sha256::default()),
            Self::Sha512 => Box::new(Sha512::default()),
        }
    }

    /// The checksum of a file.
    pub(crate) fn of(self, path: &Path) -> io::Result<String> {
        let (mut file, mut hash, mut piece) = (File::open(path)?, self.hash(), vec![0; 1 << 20]);
        loop {
            match file.read(&mut piece)? {
                0 => return Ok(hex(hash)),
                n => hash.update(&piece[..n]),
            }
        }
    }
}

/// The expected checksum of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Sum {
    pub(crate) kind: Kind,
    digest: String,
    /// The file that contains it.
    from: String,
}

impl Sum {
    /// Reads the text of `from`: the digest, optionally followed by the file's name.
    pub(crate) fn read(kind: Kind, from: &str, text: &str) -> Result<Self, String> {
        let digest = text
            .trim_start_matches('\u{feff}')
            .split_whitespace()
            .next()
            .unwrap_or_default()
            .to_ascii_lowercase();
        let length = kind.hash().output_size() * 2;
        if digest.len() == length && digest.bytes().all(|b| b.is_ascii_hexdigit()) {
            return Ok(Self {
                kind,
                digest,
                from: from.to_owned(),
            });
        }
        let begin: String = text.trim().chars().take(40).collect();
        Err(format!("{from} holds no {}: {begin:?}", kind.words()))
    }

    /// Compares the digest.
    pub(crate) fn check(&self, what: &str, digest: &str) -> Result<(), String> {
        if self.digest == digest {
            return Ok(());
        }
        let kind = self.kind.words();
        Err(format!(
            "the {kind} of {what} is {digest}, and {} says {}",
            self.from, self.digest
        ))
    }
}

pub(crate) fn hex(hash: Box<dyn DynDigest + Send>) -> String {
    hash.finalize()
        .iter()
        .fold(String::new(), |mut text, byte| {
            let _ = write!(text, "{byte:02x}");
            text
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The digest of `abc`, from FIPS 180-4's examples.
    const ABC: &str = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";

    #[test]
    fn a_file_is_what_its_sum_says_or_the_difference_is_told() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("kubeadm");
        std::fs::write(&path, "abc").expect("written");
        let sum = Sum::read(
            Kind::Sha256,
            "kubeadm.sha256",
            &format!("\u{feff}{}  kubeadm\r\n", ABC.to_uppercase()),
        )
        .expect("a sum");
        sum.check("kubeadm", &Kind::Sha256.of(&path).expect("read"))
            .expect("the same");
        std::fs::write(&path, "abd").expect("written");
        let told = sum
            .check("kubeadm", &Kind::Sha256.of(&path).expect("read"))
            .expect_err("another");
        assert!(
            told.contains("the SHA-256 of kubeadm is a52d")
                && told.contains(&format!("kubeadm.sha256 says {ABC}")),
            "{told}"
        );
        assert_eq!(Kind::Sha512.of(&path).expect("read").len(), 128);
    }

    #[test]
    fn what_is_no_sum_is_told() {
        for text in [
            "",
            "<html>not found</html>",
            &ABC[1..],
            &ABC.replace('b', "x"),
        ] {
            assert!(
                Sum::read(Kind::Sha256, "x", text)
                    .is_err_and(|why| why.contains("holds no SHA-256")),
                "{text}"
            );
        }
        assert!(Sum::read(Kind::Sha512, "x", ABC).is_err());
    }
}
