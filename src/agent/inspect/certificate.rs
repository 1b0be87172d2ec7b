//! What certificates and keys say, without the keys themselves.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use jiff::Timestamp;
use rcgen::PublicKeyData;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, SubjectPublicKeyInfoDer};
use sha2::{Digest, Sha256};
use x509_parser::prelude::{AttributeTypeAndValue, GeneralName, ParsedExtension, X509Certificate};
use x509_parser::public_key::PublicKey;

use super::InspectError;
use crate::agent::pki;
use crate::event::inspection::Certificate;

/// Hexadecimal digits of a fingerprint: enough to tell the keys of a cluster apart.
const FINGERPRINT_DIGITS: usize = 16;

/// The certificates in a PEM file, at least one. `written`: when the file was written.
pub(super) fn parse_all(pem: &[u8], written: Timestamp) -> Result<Vec<Certificate>, InspectError> {
    let mut all = Vec::new();
    for der in CertificateDer::pem_slice_iter(pem) {
        let der = der.map_err(invalid)?;
        let (_, certificate) = x509_parser::parse_x509_certificate(&der).map_err(invalid)?;
        all.push(describe(&certificate, written)?);
    }
    if all.is_empty() {
        Err(invalid("the file holds no certificate"))
    } else {
        Ok(all)
    }
}

/// The fingerprint of the public key that belongs to a private one; `None` if its algorithm is not known here.
pub(super) fn private_key(pem: &[u8]) -> Result<Option<String>, InspectError> {
    PrivateKeyDer::from_pem_slice(pem).map_err(invalid)?;
    Ok(pki::read_key(pem)
        .ok()
        .map(|pair| fingerprint(&pair.subject_public_key_info())))
}

/// The fingerprint of a public key.
pub(super) fn public_key(pem: &[u8]) -> Result<String, InspectError> {
    Ok(fingerprint(
        &SubjectPublicKeyInfoDer::from_pem_slice(pem).map_err(invalid)?,
    ))
}

fn describe(
    certificate: &X509Certificate<'_>,
    written: Timestamp,
) -> Result<Certificate, InspectError> {
    let not_after =
        Timestamp::from_second(certificate.validity().not_after.timestamp()).map_err(invalid)?;
    let mut description = Certificate {
        common_name: texts(certificate.subject().iter_common_name())
            .pop_first()
            .unwrap_or_default(),
        organizations: texts(certificate.subject().iter_organization()),
        names: BTreeSet::new(),
        usages: BTreeSet::new(),
        key_type: key_type(certificate),
        public_key: fingerprint(certificate.public_key().raw),
        key_id: None,
        issuer_key_id: None,
        not_before: Timestamp::from_second(certificate.validity().not_before.timestamp())
            .map_err(invalid)?,
        not_after,
        lifetime: Duration::from_secs(
            not_after
                .duration_since(written)
                .as_secs()
                .try_into()
                .unwrap_or(0),
        ),
    };
    for extension in certificate.extensions() {
        add_extension(&mut description, extension.parsed_extension());
    }
    Ok(description)
}

fn add_extension(certificate: &mut Certificate, extension: &ParsedExtension<'_>) {
    let usages = match extension {
        ParsedExtension::KeyUsage(usage) => {
            vec![
                ("digital signature", usage.digital_signature()),
                ("signing certificates", usage.key_cert_sign()),
            ]
        }
        ParsedExtension::ExtendedKeyUsage(usage) => {
            vec![
                ("server auth", usage.server_auth),
                ("client auth", usage.client_auth),
                ("any purpose", usage.any),
            ]
        }
        ParsedExtension::BasicConstraints(constraints) => vec![("CA", constraints.ca)],
        ParsedExtension::SubjectAlternativeName(names) => {
            return certificate
                .names
                .extend(names.general_names.iter().filter_map(name));
        }
        ParsedExtension::SubjectKeyIdentifier(id) => {
            return certificate.key_id = Some(fingerprint(id.0));
        }
        ParsedExtension::AuthorityKeyIdentifier(id) => {
            return certificate.issuer_key_id =
                id.key_identifier.as_ref().map(|id| fingerprint(id.0));
        }
        _ => return,
    };
    certificate.usages.extend(
        usages
            .into_iter()
            .filter(|(_, is_allowed)| *is_allowed)
            .map(|(usage, _)| usage.to_owned()),
    );
}

fn name(name: &GeneralName<'_>) -> Option<String> {
    match name {
        GeneralName::DNSName(name) => Some(name.to_lowercase()),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(*bytes).map(IpAddr::from);
            v4.or_else(|_| <[u8; 16]>::try_from(*bytes).map(IpAddr::from))
                .ok()
                .map(|address| address.to_string())
        }
        _ => None,
    }
}

fn key_type(certificate: &X509Certificate<'_>) -> String {
    match certificate.public_key().parsed() {
        Ok(PublicKey::RSA(key)) => format!("RSA-{}", key.key_size()),
        Ok(PublicKey::EC(key)) => format!("ECDSA-P{}", key.key_size()),
        _ => certificate.public_key().algorithm.algorithm.to_id_string(),
    }
}

fn texts<'a>(attributes: impl Iterator<Item = &'a AttributeTypeAndValue<'a>>) -> BTreeSet<String> {
    attributes
        .filter_map(|attribute| attribute.as_str().ok())
        .map(str::to_owned)
        .collect()
}

fn fingerprint(bytes: &[u8]) -> String {
    let mut digest = format!("{:x}", Sha256::digest(bytes));
    digest.truncate(FINGERPRINT_DIGITS);
    digest
}

fn invalid(error: impl std::fmt::Display) -> InspectError {
    InspectError::Pem(error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_and_its_key_have_the_same_fingerprint() {
        for (name, key_type) in [
            ("rsa", "RSA-2048"),
            ("p256", "ECDSA-P256"),
            ("p384", "ECDSA-P384"),
        ] {
            let read = |extension| {
                std::fs::read(format!(
                    "{}/tests/data/pki/{name}.{extension}",
                    env!("CARGO_MANIFEST_DIR")
                ))
                .expect("read")
            };
            let certificate = parse_all(&read("crt"), Timestamp::UNIX_EPOCH)
                .expect("a certificate")
                .remove(0);
            assert_eq!(certificate.key_type, key_type);
            assert_eq!(
                private_key(&read("key")).expect("a key"),
                Some(certificate.public_key)
            );
        }
    }
}
