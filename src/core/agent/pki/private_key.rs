//! Converts private keys: kubeadm writes PKCS#1 (RSA) or SEC1 (ECDSA), and the signing library needs PKCS#8.

use rcgen::KeyPair;
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
use thiserror::Error;
use yasna::DERWriter;
use yasna::models::ObjectIdentifier;

/// `rsaEncryption` (RFC 8017, A.1).
const RSA_OID: &[u64] = &[1, 2, 840, 113_549, 1, 1, 1];
/// `id-ecPublicKey` (RFC 5480, 2.1.1).
const ECDSA_OID: &[u64] = &[1, 2, 840, 10_045, 2, 1];
/// The curve of kubeadm's `ECDSA-P256`.
const P256_OID: &[u64] = &[1, 2, 840, 10_045, 3, 1, 7];
/// The curve of `ECDSA-P384`, since kubeadm 1.36.
const P384_OID: &[u64] = &[1, 3, 132, 0, 34];

#[derive(Clone, Copy)]
enum Algorithm {
    Rsa,
    Ecdsa { curve: &'static [u64] },
}

impl Algorithm {
    /// Writes the `AlgorithmIdentifier`: the algorithm's OID, then its parameters.
    fn write_identifier(self, writer: DERWriter<'_>) {
        let oid = ObjectIdentifier::from_slice;
        writer.write_sequence(|fields| match self {
            Self::Rsa => {
                fields.next().write_oid(&oid(RSA_OID));
                fields.next().write_null();
            }
            Self::Ecdsa { curve } => {
                fields.next().write_oid(&oid(ECDSA_OID));
                fields.next().write_oid(&oid(curve));
            }
        });
    }
}

#[derive(Debug, Error)]
pub enum KeyError {
    #[error(transparent)]
    Pem(#[from] pem::Error),
    #[error("a key of an unknown form")]
    UnknownFormat,
    #[error(transparent)]
    Rejected(#[from] rcgen::Error),
}

/// Parses a private key in PEM: PKCS#8, PKCS#1 (RSA) or SEC1 (ECDSA). kubeadm writes the last two, which are converted, because the
/// signing library reads only PKCS#8.
pub(crate) fn parse_key(pem: &[u8]) -> Result<KeyPair, KeyError> {
    let key_pair = match PrivateKeyDer::from_pem_slice(pem)? {
        PrivateKeyDer::Pkcs8(key) => KeyPair::try_from(&key),
        PrivateKeyDer::Pkcs1(key) => {
            KeyPair::try_from(&to_pkcs8(Algorithm::Rsa, key.secret_pkcs1_der()))
        }
        PrivateKeyDer::Sec1(key) => parse_sec1_key(key.secret_sec1_der()),
        _ => return Err(KeyError::UnknownFormat),
    };
    Ok(key_pair?)
}

/// Parses an ECDSA key. Its curve is not read from the key; instead, both curves that kubeadm uses are tried.
fn parse_sec1_key(der: &[u8]) -> Result<KeyPair, rcgen::Error> {
    KeyPair::try_from(&to_pkcs8(Algorithm::Ecdsa { curve: P256_OID }, der))
        .or_else(|_| KeyPair::try_from(&to_pkcs8(Algorithm::Ecdsa { curve: P384_OID }, der)))
}

/// Converts a key to PKCS#8, which is the DER sequence of the version 0, the algorithm and the key (RFC 5208, 5).
fn to_pkcs8(algorithm: Algorithm, key: &[u8]) -> PrivatePkcs8KeyDer<'static> {
    let der = yasna::construct_der(|writer| {
        writer.write_sequence(|fields| {
            fields.next().write_u8(0);
            algorithm.write_identifier(fields.next());
            fields.next().write_bytes(key);
        });
    });
    der.into()
}
