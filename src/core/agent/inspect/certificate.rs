//! What certificates and keys say, without the keys themselves.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use jiff::Timestamp;
use rcgen::PublicKeyData;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, SubjectPublicKeyInfoDer};
use sha2::{Digest, Sha256};
use x509_parser::prelude::{
    AttributeTypeAndValue, GeneralName, KeyIdentifier, ParsedExtension, X509Certificate,
};
use x509_parser::public_key::PublicKey;
use x509_parser::time::ASN1Time;

use super::InspectError;
use crate::pki;
use joinder_model::event::inspection::Certificate;
use joinder_system::clock::Stamp;

/// Hexadecimal digits of a fingerprint: enough to tell the keys of a cluster apart.
const FINGERPRINT_DIGITS: usize = 16;

/// Describes each certificate in a PEM file. A file without certificates is an error.
pub(super) fn parse_certificates(
    pem: &[u8],
    file_written_at: Timestamp,
) -> Result<Vec<Certificate>, InspectError> {
    let mut certificates = Vec::new();
    for der in CertificateDer::pem_slice_iter(pem) {
        let der = der.map_err(InspectError::invalid_pem)?;
        let (_trailing_bytes, certificate) =
            x509_parser::parse_x509_certificate(&der).map_err(InspectError::invalid_pem)?;
        certificates.push(describe_certificate(&certificate, file_written_at)?);
    }

    if certificates.is_empty() {
        return Err(InspectError::invalid_pem("the file holds no certificate"));
    }
    Ok(certificates)
}

/// Returns the fingerprint of the public key that belongs to a private key in PEM. Returns `None` if the key's
/// algorithm is not supported, and an error if `pem` is not a private key at all.
pub(super) fn fingerprint_private_key(pem: &[u8]) -> Result<Option<String>, InspectError> {
    // This only checks the format, to tell an invalid file from an unsupported algorithm.
    PrivateKeyDer::from_pem_slice(pem).map_err(InspectError::invalid_pem)?;

    let key_pair = pki::parse_key(pem).ok();
    Ok(key_pair.map(|pair| fingerprint(&pair.subject_public_key_info())))
}

pub(super) fn fingerprint_public_key(pem: &[u8]) -> Result<String, InspectError> {
    let key = SubjectPublicKeyInfoDer::from_pem_slice(pem).map_err(InspectError::invalid_pem)?;
    Ok(fingerprint(&key))
}

/// The fingerprint of a public or private key in PEM, or `None` if it is invalid or not supported.
pub fn fingerprint_key(pem: &[u8]) -> Option<String> {
    fingerprint_public_key(pem)
        .ok()
        .or_else(|| fingerprint_private_key(pem).ok()?)
}

/// Describes the first certificate in PEM, with its lifetime from now on. Returns `None` if it is invalid.
pub fn parse_first_certificate(pem: &[u8]) -> Option<Certificate> {
    parse_certificates(pem, Stamp::now().wall)
        .ok()?
        .into_iter()
        .next()
}

/// Extracts the fields of a certificate that joinder checks.
fn describe_certificate(
    certificate: &X509Certificate<'_>,
    file_written_at: Timestamp,
) -> Result<Certificate, InspectError> {
    let subject = certificate.subject();
    let not_after = to_timestamp(certificate.validity().not_after)?;
    let not_before = to_timestamp(certificate.validity().not_before)?;

    // The lifetime is not counted from `not_before`, because kubeadm may copy that time from the CA's certificate.
    let time_until_expiry = not_after.duration_since(file_written_at);
    // A certificate that had expired before its file was written has the lifetime 0.
    let lifetime_seconds = u64::try_from(time_until_expiry.as_secs()).unwrap_or(0);

    let mut description = Certificate {
        common_name: attribute_texts(subject.iter_common_name())
            .pop_first()
            .unwrap_or_default(),
        organizations: attribute_texts(subject.iter_organization()),
        // These two and the key ids are filled in from the extensions below.
        alt_names: BTreeSet::new(),
        usages: BTreeSet::new(),
        key_type: key_type(certificate),
        public_key: fingerprint(certificate.public_key().raw),
        key_id: None,
        issuer_key_id: None,
        not_before,
        not_after,
        lifetime: Duration::from_secs(lifetime_seconds),
    };
    for extension in certificate.extensions() {
        add_extension(&mut description, extension.parsed_extension());
    }
    Ok(description)
}

fn to_timestamp(time: ASN1Time) -> Result<Timestamp, InspectError> {
    Timestamp::from_second(time.timestamp()).map_err(InspectError::invalid_pem)
}

/// Copies what an X.509 extension says into the description of its certificate: usages, alternative names or key ids. Other
/// extensions are ignored.
fn add_extension(certificate: &mut Certificate, extension: &ParsedExtension<'_>) {
    match extension {
        ParsedExtension::KeyUsage(usage) => {
            add_usage_if(usage.digital_signature(), "digital signature", certificate);
            add_usage_if(usage.key_cert_sign(), "signing certificates", certificate);
        }
        ParsedExtension::ExtendedKeyUsage(usage) => {
            add_usage_if(usage.server_auth, "server auth", certificate);
            add_usage_if(usage.client_auth, "client auth", certificate);
            add_usage_if(usage.any, "any purpose", certificate);
        }
        ParsedExtension::BasicConstraints(constraints) => {
            add_usage_if(constraints.ca, "CA", certificate);
        }
        ParsedExtension::SubjectAlternativeName(alternatives) => {
            let names = alternatives.general_names.iter().filter_map(describe_name);
            certificate.alt_names.extend(names);
        }
        ParsedExtension::SubjectKeyIdentifier(id) => {
            certificate.key_id = Some(fingerprint_key_id(id));
        }
        ParsedExtension::AuthorityKeyIdentifier(authority) => {
            certificate.issuer_key_id = authority.key_identifier.as_ref().map(fingerprint_key_id);
        }
        _ => {}
    }
}

fn fingerprint_key_id(KeyIdentifier(bytes): &KeyIdentifier<'_>) -> String {
    fingerprint(bytes)
}

fn add_usage_if(is_allowed: bool, usage: &str, certificate: &mut Certificate) {
    if is_allowed {
        certificate.usages.insert(usage.to_owned());
    }
}

/// Formats a certificate's alternative name if it is a DNS name or an IP address. Returns `None` for other kinds of
/// names.
fn describe_name(name: &GeneralName<'_>) -> Option<String> {
    match name {
        GeneralName::DNSName(name) => Some(name.to_lowercase()),
        GeneralName::IPAddress(bytes) => Some(parse_address(bytes)?.to_string()),
        _ => None,
    }
}

fn parse_address(bytes: &[u8]) -> Option<IpAddr> {
    if let Ok(v4) = <[u8; 4]>::try_from(bytes) {
        return Some(v4.into());
    }
    <[u8; 16]>::try_from(bytes).ok().map(IpAddr::from)
}

/// The algorithm and size of a certificate's key in kubeadm's spelling, such as `RSA-2048`; for other algorithms, their OID.
fn key_type(certificate: &X509Certificate<'_>) -> String {
    match certificate.public_key().parsed() {
        Ok(PublicKey::RSA(key)) => format!("RSA-{}", key.key_size()),
        Ok(PublicKey::EC(key)) => format!("ECDSA-P{}", key.key_size()),
        _ => name_key_algorithm(&certificate.public_key().algorithm.algorithm.to_id_string()),
    }
}

/// kubeadm's name of the algorithm with this OID (RFC 9881), or else the OID.
pub fn name_key_algorithm(oid: &str) -> String {
    let name = match oid {
        "2.16.840.1.101.3.4.3.17" => "ML-DSA-44",
        "2.16.840.1.101.3.4.3.18" => "ML-DSA-65",
        "2.16.840.1.101.3.4.3.19" => "ML-DSA-87",
        other => other,
    };
    name.to_owned()
}

fn attribute_texts<'a>(
    attributes: impl Iterator<Item = &'a AttributeTypeAndValue<'a>>,
) -> BTreeSet<String> {
    attributes
        .filter_map(|attribute| attribute.as_str().ok())
        .map(str::to_owned)
        .collect()
}

/// The first hexadecimal digits of the SHA-256 of these bytes.
fn fingerprint(bytes: &[u8]) -> String {
    let mut digest = format!("{:x}", Sha256::digest(bytes));
    digest.truncate(FINGERPRINT_DIGITS);
    digest
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_fixture(name: &str) -> Vec<u8> {
        let path = format!(
            "{}/../../../tests/data/pki/{name}",
            env!("CARGO_MANIFEST_DIR")
        );
        std::fs::read(path).expect("a file of the tests")
    }

    #[test]
    fn a_certificate_and_its_key_have_the_same_fingerprint() {
        for (name, key_type) in [
            ("rsa", "RSA-2048"),
            ("p256", "ECDSA-P256"),
            ("p384", "ECDSA-P384"),
        ] {
            let cert = read_fixture(&format!("{name}.crt"));
            let key = read_fixture(&format!("{name}.key"));

            let certificate = parse_certificates(&cert, Timestamp::UNIX_EPOCH)
                .expect("a certificate")
                .remove(0);

            assert_eq!(certificate.key_type, key_type);
            assert_eq!(
                fingerprint_private_key(&key).expect("a key"),
                Some(certificate.public_key)
            );
        }
    }
}
