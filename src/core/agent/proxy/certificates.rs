//! Certificates with which kubeadm accepts the proxy as its server, and the server accepts it as kubeadm. The cluster's CAs sign them.

use std::net::IpAddr;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{VerifierBuilderError, WebPkiClientVerifier};
use rustls::{ClientConfig, ServerConfig};
use thiserror::Error;

use super::traffic::AuthorityFiles;
use crate::file_error::{FileError, read_file};
use crate::pki::{Authority, CertificateSpec, IssuedCertificate, KeyUsage, PkiError};
use crate::tls::{self, Identity, TlsError};
use joinder_system::lock;

const COMMON_NAME: &str = "joinder-proxy";
/// Far below the lifetime of a certificate.
const MAX_AGE_FOR_REUSE: Duration = Duration::from_hours(1);
/// gRPC clients require it.
pub(super) const HTTP2_PROTOCOL: &[u8] = b"h2";

#[derive(Debug, Error)]
pub(super) enum CertificateError {
    #[error(transparent)]
    Read(#[from] FileError),
    #[error(transparent)]
    Pki(#[from] PkiError),
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error(transparent)]
    Verifier(#[from] VerifierBuilderError),
    #[error(
        "the proxy can only pass on a client certificate with a common name and at most one organization"
    )]
    UnusualSubject,
}

/// The TLS settings for both sides of one connection.
pub(super) struct ProxyTls {
    pub(super) as_member: Arc<ServerConfig>,
    pub(super) as_client: Arc<ClientConfig>,
}

impl ProxyTls {
    /// Signs two certificates with etcd's CA in `ca_dir`: one with which the proxy appears to kubeadm as the member at
    /// `member_address`, and one with which it calls that member.
    ///
    /// They cannot be made in advance: kubeadm fetches the CA during the join, and after a reset it may be another cluster's.
    pub(super) fn issue(ca_dir: &Path, member_address: IpAddr) -> Result<Self, CertificateError> {
        let authority = read_authority(ca_dir)?;

        // kubeadm connects to the member by its address, so the certificate must be valid for that address.
        let member = authority.issue(&CertificateSpec {
            addresses: vec![member_address],
            ..CertificateSpec::new(COMMON_NAME, KeyUsage::ServerAndClient)
        })?;
        let client = authority.issue(&CertificateSpec::new(COMMON_NAME, KeyUsage::Client))?;

        Ok(Self {
            as_member: Arc::new(server_config(&member)?),
            as_client: Arc::new(client_config(authority.cert().as_bytes(), &client)?),
        })
    }
}

/// Makes the TLS settings for connections to the API server.
pub(super) struct ApiTls {
    authority: Authority,
    issued: IssuedCertificates,
}

/// Signing with an RSA key takes milliseconds, which would delay the first call of each connection. Clones share the list.
#[derive(Clone, Default)]
pub(super) struct IssuedCertificates {
    cache: Arc<Mutex<Vec<SignedSpec>>>,
}

struct SignedSpec {
    ca_cert: String,
    spec: CertificateSpec,
    issued: IssuedCertificate,
}

impl SignedSpec {
    /// Returns whether this cached certificate can be used instead of signing the `wanted` one with `authority`.
    fn can_be_reused_for(&self, wanted: &CertificateSpec, authority: &Authority) -> bool {
        let wanted_with_cached_times = CertificateSpec {
            not_before: self.spec.not_before,
            not_after: self.spec.not_after,
            ..wanted.clone()
        };
        let differs_only_in_times = wanted_with_cached_times == self.spec;
        // Both have the same lifetime, so the distance between their ends is the age of the cached certificate.
        let is_recent = self.spec.not_after + MAX_AGE_FOR_REUSE > wanted.not_after;
        let has_same_ca = self.ca_cert == authority.cert();

        differs_only_in_times && is_recent && has_same_ca
    }
}

impl IssuedCertificates {
    /// Returns a cached certificate that matches `spec`, or else signs a new one with `authority` and caches it.
    fn find_or_issue(
        &self,
        authority: &Authority,
        spec: CertificateSpec,
    ) -> Result<IssuedCertificate, PkiError> {
        let mut cache = lock(&self.cache);
        if let Some(signed) = cache
            .iter()
            .find(|signed| signed.can_be_reused_for(&spec, authority))
        {
            return Ok(signed.issued.clone());
        }

        let issued = authority.issue(&spec)?;
        cache.push(SignedSpec {
            ca_cert: authority.cert().to_owned(),
            spec,
            issued: issued.clone(),
        });
        Ok(issued)
    }
}

impl ApiTls {
    /// Loads the cluster's CA from `ca_dir`. A joining node does not have those files at first, and then the CA that
    /// the host has sent is used. The node's own files are preferred, because the CA may have changed since the
    /// host sent it.
    ///
    /// `issued` is the cache of the certificates that the proxy has already signed.
    pub(super) fn load(
        from_host: Option<&AuthorityFiles>,
        ca_dir: &Path,
        issued: IssuedCertificates,
    ) -> Result<Self, CertificateError> {
        let authority = match read_authority(ca_dir) {
            Ok(authority) => authority,
            Err(read_error) => {
                let files = from_host.ok_or(read_error)?;
                Authority::from_pem(&files.cert, files.key.as_bytes())?
            }
        };
        Ok(Self { authority, issued })
    }

    /// Returns the TLS settings with which the proxy appears to kubeadm as the API server `name`. Like the real API
    /// server, it asks for a client certificate but does not require one.
    pub(super) fn as_api_server(
        &self,
        name: &ServerName<'_>,
    ) -> Result<ServerConfig, CertificateError> {
        let identity = self.server_identity(name)?;
        let mut config = ServerConfig::builder()
            .with_client_cert_verifier(self.optional_client_verifier()?)
            .with_single_cert(identity.chain, identity.key)
            .map_err(TlsError::from)?;
        config.alpn_protocols = vec![HTTP2_PROTOCOL.to_vec()];
        Ok(config)
    }

    /// Returns a certificate from the cluster's CA for the server `name`, together with its key.
    fn server_identity(&self, name: &ServerName<'_>) -> Result<Identity, CertificateError> {
        let spec = CertificateSpec {
            // The name may also be an IP address, which the certificate library recognises.
            dns_names: vec![name.to_str().into_owned()],
            ..CertificateSpec::new(COMMON_NAME, KeyUsage::ServerAndClient)
        };
        let issued = self.issued.find_or_issue(&self.authority, spec)?;
        Ok(Identity::from_pem(
            issued.cert.as_bytes(),
            issued.key.as_bytes(),
        )?)
    }

    /// Returns a verifier that accepts clients with a certificate from the cluster's CA, and clients without any.
    fn optional_client_verifier(&self) -> Result<Arc<dyn ClientCertVerifier>, CertificateError> {
        let roots = tls::trusted_roots(self.authority.cert().as_bytes())?;
        let verifier = WebPkiClientVerifier::builder(Arc::new(roots))
            .allow_unauthenticated()
            .build()?;
        Ok(verifier)
    }

    /// Returns the TLS settings with which the proxy appears to the API server as kubeadm. If kubeadm has `presented` a
    /// certificate, the proxy uses one for the same user and group. Otherwise it sends no certificate either.
    pub(super) fn as_kubeadm(
        &self,
        presented: Option<&CertificateDer<'_>>,
    ) -> Result<ClientConfig, CertificateError> {
        let ca = self.authority.cert().as_bytes();
        if let Some(certificate) = presented {
            let spec = with_same_subject(certificate).ok_or(CertificateError::UnusualSubject)?;
            let issued = self.issued.find_or_issue(&self.authority, spec)?;
            return Ok(client_config(ca, &issued)?);
        }

        let mut config = ClientConfig::builder()
            .with_root_certificates(tls::trusted_roots(ca)?)
            .with_no_client_auth();
        config.alpn_protocols = vec![HTTP2_PROTOCOL.to_vec()];
        Ok(config)
    }
}

fn read_authority(ca_dir: &Path) -> Result<Authority, CertificateError> {
    let cert = read_file(ca_dir.join("ca.crt"))?;
    let key = read_file(ca_dir.join("ca.key"))?;
    Ok(Authority::from_pem(&String::from_utf8_lossy(&cert), &key)?)
}

/// Describes a new client certificate for the same user and group as `certificate`. The API server takes the common
/// name as the user, and the organization as the group.
///
/// Returns `None` if the certificate cannot be parsed, has no common name, or has more than one organization.
fn with_same_subject(certificate: &CertificateDer<'_>) -> Option<CertificateSpec> {
    let (_trailing_bytes, parsed) = x509_parser::parse_x509_certificate(certificate).ok()?;
    let subject = parsed.subject();
    let user = subject.iter_common_name().next()?.as_str().ok()?;

    let groups: Vec<_> = subject.iter_organization().collect();
    let organization = match groups.as_slice() {
        [] => None,
        [group] => Some(group.as_str().ok()?.to_owned()),
        _ => return None,
    };
    Some(CertificateSpec {
        organization,
        ..CertificateSpec::new(user, KeyUsage::Client)
    })
}

fn server_config(issued: &IssuedCertificate) -> Result<ServerConfig, TlsError> {
    let identity = Identity::from_pem(issued.cert.as_bytes(), issued.key.as_bytes())?;
    // The proxy does not authenticate its clients, because etcd decides who may connect.
    let mut config = ServerConfig::builder()
        .with_no_client_auth()
        .with_single_cert(identity.chain, identity.key)?;
    config.alpn_protocols = vec![HTTP2_PROTOCOL.to_vec()];
    Ok(config)
}

fn client_config(ca: &[u8], issued: &IssuedCertificate) -> Result<ClientConfig, TlsError> {
    let mut config = tls::authenticated_client(ca, issued.cert.as_bytes(), issued.key.as_bytes())?;
    config.alpn_protocols = vec![HTTP2_PROTOCOL.to_vec()];
    Ok(config)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_is_only_used_again_for_the_same_user_and_the_same_ca() {
        let [first_ca, second_ca] =
            ["first", "second"].map(|name| Authority::generate(name).unwrap());
        let certificates = IssuedCertificates::default();
        let cert_of = |ca, user| {
            certificates
                .find_or_issue(ca, CertificateSpec::new(user, KeyUsage::Client))
                .unwrap()
                .cert
        };

        let admin = cert_of(&first_ca, "admin");

        assert_eq!(cert_of(&first_ca, "admin"), admin);
        assert_ne!(cert_of(&first_ca, "node"), admin);
        assert_ne!(cert_of(&second_ca, "admin"), admin);
    }
}
