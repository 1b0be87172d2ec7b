//! A certificate authority: an existing one, read from its files, or a new one.

use std::time::Duration;

use jiff::Timestamp;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose};
use thiserror::Error;

use super::certificate_spec::{BACKDATING, CertificateSpec, to_date_time};
use super::private_key::{KeyError, parse_key};

const CA_LIFETIME: Duration = Duration::from_hours(24 * 365);

#[derive(Debug, Error)]
pub enum PkiError {
    #[error(
        "the private key cannot be used: {0}; RSA (PKCS#1 or PKCS#8) and ECDSA (SEC1 or PKCS#8, P-256 or P-384) can"
    )]
    Key(#[source] KeyError),
    #[error("the CA's certificate cannot be used: {0}")]
    Authority(#[source] rcgen::Error),
    #[error("cannot sign a certificate for {common_name:?}: {source}")]
    Sign {
        common_name: String,
        source: rcgen::Error,
    },
}

/// A CA that can sign certificates.
pub struct Authority {
    cert: String,
    issuer: Issuer<'static, KeyPair>,
}

#[derive(Clone, Debug)]
pub struct IssuedCertificate {
    /// In PEM.
    pub cert: String,
    /// The private key, in PKCS#8 PEM.
    pub key: String,
}

impl Authority {
    /// Reads a CA's certificate and key, as kubeadm writes them: `etcd/ca.crt` and `etcd/ca.key`.
    pub fn from_pem(cert: &str, key: &[u8]) -> Result<Self, PkiError> {
        let key = parse_key(key).map_err(PkiError::Key)?;
        let issuer = Issuer::from_ca_cert_pem(cert, key).map_err(PkiError::Authority)?;
        Ok(Self {
            cert: cert.to_owned(),
            issuer,
        })
    }

    /// Makes a new CA that is valid for a year.
    pub fn generate(common_name: &str) -> Result<Self, PkiError> {
        Self::self_signed(common_name).map_err(|source| PkiError::Sign {
            common_name: common_name.to_owned(),
            source,
        })
    }

    /// Its certificate, in PEM.
    pub fn cert(&self) -> &str {
        &self.cert
    }

    /// Its private key, in PKCS#8 PEM.
    #[cfg(test)]
    pub(crate) fn key(&self) -> String {
        self.issuer.key().serialize_pem()
    }

    /// Signs a certificate with a new P-256 key.
    ///
    /// # Errors
    /// If a certificate cannot contain one of the names.
    pub fn issue(&self, leaf: &CertificateSpec) -> Result<IssuedCertificate, PkiError> {
        self.sign_with_new_key(leaf)
            .map_err(|source| PkiError::Sign {
                common_name: leaf.common_name.clone(),
                source,
            })
    }

    fn self_signed(common_name: &str) -> Result<Self, rcgen::Error> {
        let key = KeyPair::generate()?;
        let params = ca_params(common_name);
        let cert = params.self_signed(&key)?.pem();

        let issuer = Issuer::new(params, key);
        Ok(Self { cert, issuer })
    }

    fn sign_with_new_key(&self, leaf: &CertificateSpec) -> Result<IssuedCertificate, rcgen::Error> {
        let key = KeyPair::generate()?;
        let cert = leaf.params()?.signed_by(&key, &self.issuer)?;
        Ok(IssuedCertificate {
            cert: cert.pem(),
            key: key.serialize_pem(),
        })
    }
}

/// The contents of a new CA's certificate. It is valid from some minutes ago, because clocks differ.
fn ca_params(common_name: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params
        .distinguished_name
        .push(DnType::CommonName, common_name);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![
        KeyUsagePurpose::KeyCertSign,
        KeyUsagePurpose::CrlSign,
        KeyUsagePurpose::DigitalSignature,
    ];

    let now = Timestamp::now();
    params.not_before = to_date_time(now - BACKDATING);
    params.not_after = to_date_time(now + CA_LIFETIME);
    params
}

#[cfg(test)]
mod tests {
    use rustls::pki_types::CertificateDer;
    use rustls::pki_types::pem::PemObject;
    use x509_parser::prelude::{FromDer, X509Certificate};

    use super::*;
    use crate::pki::KeyUsage;

    fn read_fixture(name: &str) -> String {
        let path = format!(
            "{}/../../../tests/data/pki/{name}",
            env!("CARGO_MANIFEST_DIR")
        );
        std::fs::read_to_string(path).expect("a file of the tests")
    }

    fn to_der(pem: &str) -> CertificateDer<'static> {
        CertificateDer::from_pem_slice(pem.as_bytes()).expect("PEM")
    }

    /// Checks with an independent library.
    fn assert_signed_by(cert: &str, ca: &str) {
        let cert_der = to_der(cert);
        let ca_der = to_der(ca);
        let (_, cert) = X509Certificate::from_der(&cert_der).expect("DER");
        let (_, ca) = X509Certificate::from_der(&ca_der).expect("DER");

        assert_eq!(cert.issuer(), ca.subject());
        cert.verify_signature(Some(ca.public_key()))
            .expect("signed by it");
    }

    #[test]
    fn keys_as_kubeadm_and_openssl_write_them_can_sign() {
        for (kind, heading) in [
            ("rsa", "BEGIN RSA PRIVATE KEY"),
            ("p256", "BEGIN EC PRIVATE KEY"),
            ("p384", "BEGIN EC PRIVATE KEY"),
        ] {
            let cert = read_fixture(&format!("{kind}.crt"));
            let key = read_fixture(&format!("{kind}.key"));
            assert!(key.contains(heading), "{kind}");

            let authority = Authority::from_pem(&cert, key.as_bytes()).expect(kind);
            let issued = authority
                .issue(&CertificateSpec::new("joinder", KeyUsage::Client))
                .expect(kind);
            assert_signed_by(&issued.cert, &cert);
        }
    }

    #[test]
    fn a_generated_authority_signs_for_names_addresses_and_times() {
        let generated = Authority::generate("joinder-etcd").expect("generated");
        let ca_cert = generated.cert().to_owned();
        let read_again =
            Authority::from_pem(&ca_cert, generated.key().as_bytes()).expect("valid PEM");
        let leaf = CertificateSpec {
            addresses: vec!["10.0.0.2".parse().expect("an address")],
            dns_names: vec!["localhost".into()],
            not_before: "2030-01-01T00:00:00Z".parse().expect("a time"),
            not_after: "2031-01-01T00:00:00Z".parse().expect("a time"),
            ..CertificateSpec::new("member", KeyUsage::ServerAndClient)
        };

        for authority in [generated, read_again] {
            let issued = authority.issue(&leaf).expect("signed");
            assert_signed_by(&issued.cert, &ca_cert);

            let der = to_der(&issued.cert);
            let (_, cert) = X509Certificate::from_der(&der).expect("DER");
            let validity = cert.validity();
            assert_eq!(validity.not_before.timestamp(), leaf.not_before.as_second());
            assert_eq!(validity.not_after.timestamp(), leaf.not_after.as_second());

            let names = cert.subject_alternative_name().expect("valid");
            assert_eq!(names.expect("present").value.general_names.len(), 2);
        }
    }

    #[test]
    fn an_unusable_key_or_certificate_is_named_with_the_supported_formats() {
        let dsa_key = b"-----BEGIN DSA PRIVATE KEY-----\n";
        let error = Authority::from_pem(&read_fixture("rsa.crt"), dsa_key)
            .err()
            .expect("no usable key");
        assert!(
            error.to_string().contains("RSA (PKCS#1 or PKCS#8)"),
            "{error}"
        );

        let result = Authority::from_pem("no certificate", read_fixture("rsa.key").as_bytes());
        assert!(matches!(result, Err(PkiError::Authority(_))));
    }
}
