//! Whether a holder of some CAs accepts a certificate.

use thiserror::Error;
use x509_parser::pem::Pem;

#[derive(Debug, Error, PartialEq, Eq)]
pub enum Distrust {
    #[error("it is not a certificate")]
    Unreadable,
    #[error("it is signed by an unknown authority")]
    UnknownAuthority,
    #[error("its CA has expired or is not yet valid")]
    AuthorityNotValid,
    #[error("it has expired or is not yet valid")]
    NotValid,
}

/// Checks the signature and the validity of the first certificate in PEM, against each CA of a bundle.
pub fn check_trust(certificate: &[u8], authorities: &[u8]) -> Result<(), Distrust> {
    let first_block = Pem::iter_from_buffer(certificate)
        .next()
        .and_then(Result::ok);
    let certificate = first_block.as_ref().and_then(|pem| pem.parse_x509().ok());
    let certificate = certificate.ok_or(Distrust::Unreadable)?;

    let blocks: Vec<Pem> = Pem::iter_from_buffer(authorities)
        .map_while(Result::ok)
        .collect();
    let mut issuers: Vec<_> = blocks.iter().flat_map(Pem::parse_x509).collect();
    issuers.retain(|ca| certificate.verify_signature(Some(ca.public_key())).is_ok());

    if issuers.is_empty() {
        Err(Distrust::UnknownAuthority)
    } else if !issuers.iter().any(|ca| ca.validity().is_valid()) {
        Err(Distrust::AuthorityNotValid)
    } else if !certificate.validity().is_valid() {
        Err(Distrust::NotValid)
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pki::{Authority, CertificateSpec, KeyUsage};

    #[test]
    fn a_valid_certificate_of_any_ca_in_the_bundle_is_trusted() {
        let [own, other] = ["ca", "ca"].map(|name| Authority::generate(name).unwrap());
        let spec = CertificateSpec::new("client", KeyUsage::Client);
        let valid = own.issue(&spec).unwrap().cert;
        let expired = CertificateSpec {
            not_after: spec.not_before,
            ..spec
        };
        let expired = own.issue(&expired).unwrap().cert;
        let bundle = [other.cert(), own.cert()].concat();

        for (certificate, authorities, expected) in [
            (&*valid, &*bundle, Ok(())),
            (&valid, other.cert(), Err(Distrust::UnknownAuthority)),
            (&expired, &bundle, Err(Distrust::NotValid)),
            ("", &bundle, Err(Distrust::Unreadable)),
        ] {
            let result = check_trust(certificate.as_bytes(), authorities.as_bytes());
            assert_eq!(result, expected);
        }
    }
}
