//! How a joining node finds the cluster: the `discovery` of kubeadm's document, and its files.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::{self, PemObject};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use thiserror::Error;
use x509_parser::error::X509Error;

use super::overrides::DiscoveryMode;
use crate::node::{NodeFile, path};

/// The files contain credentials.
const FILE_MODE: u32 = 0o600;

/// Discovery settings, the same for all joins of a cluster.
#[derive(Clone, Debug)]
pub struct Discovery {
    /// `discovery` in `JoinConfiguration`.
    pub document: Value,
    /// Files to write into the joining node.
    pub files: Vec<NodeFile>,
}

/// What discovery needs to know of the cluster.
#[derive(Clone, Copy, Debug)]
pub struct DiscoveryInput<'a> {
    /// `IP:PORT`.
    pub endpoint: &'a str,
    /// The bootstrap token.
    pub token: &'a str,
    /// The cluster's CA; empty before `kubeadm init`.
    pub ca: &'a [u8],
    /// The administrator's kubeconfig, if the mode needs it; empty before `kubeadm init`.
    pub admin_kubeconfig: &'a str,
}

/// Why the cluster's CA or the administrator's kubeconfig cannot be used for discovery.
#[derive(Debug, Error)]
pub enum DiscoveryError {
    #[error("{}: {}", path::CLUSTER_CA, .0)]
    CaNotPem(#[from] pem::Error),
    #[error("{}: {}", path::CLUSTER_CA, .0)]
    CaNotX509(#[from] x509_parser::nom::Err<X509Error>),
    #[error("{}: {}", path::ADMIN_CONF, .0)]
    KubeconfigNotYaml(#[source] Box<serde_saphyr::Error>),
    #[error("{}: {}", path::ADMIN_CONF, .0)]
    CredentialsNotBase64(#[from] base64::DecodeError),
    #[error("{} names no certificate", path::ADMIN_CONF)]
    NoCredentials,
}

impl DiscoveryMode {
    pub fn needs_admin_kubeconfig(self) -> bool {
        matches!(
            self,
            Self::FileWithEmbeddedCertificates | Self::FileWithExternalCertificates
        )
    }
}

impl Discovery {
    /// Builds the `discovery` of kubeadm's `JoinConfiguration` for this mode, and the files that it refers to.
    pub fn new(mode: DiscoveryMode, input: &DiscoveryInput<'_>) -> Result<Self, DiscoveryError> {
        match mode {
            DiscoveryMode::Token => Self::by_token(input),
            DiscoveryMode::File => Ok(Self::by_file_without_credentials(input)),
            DiscoveryMode::FileWithToken => Ok(Self::by_file_with_token(input)),
            DiscoveryMode::FileWithEmbeddedCertificates => {
                Self::by_file_with_embedded_certificates(input)
            }
            DiscoveryMode::FileWithExternalCertificates => {
                Self::by_file_with_external_certificates(input)
            }
        }
    }

    /// Discovery by bootstrap token. The cluster's CA is pinned by its hash, unless `kubeadm init` has not created it yet.
    fn by_token(input: &DiscoveryInput<'_>) -> Result<Self, DiscoveryError> {
        let mut bootstrap_token =
            json!({"token": input.token, "apiServerEndpoint": input.endpoint});
        if input.ca.is_empty() {
            bootstrap_token["unsafeSkipCAVerification"] = json!(true);
        } else {
            bootstrap_token["caCertHashes"] = json!([ca_hash(input.ca)?]);
        }

        Ok(Self {
            document: json!({"bootstrapToken": bootstrap_token, "tlsBootstrapToken": input.token}),
            files: Vec::new(),
        })
    }

    fn by_file_without_credentials(input: &DiscoveryInput<'_>) -> Self {
        let mut discovery = Self::by_file(input, None);
        discovery.document["tlsBootstrapToken"] = json!(input.token);
        discovery
    }

    fn by_file_with_token(input: &DiscoveryInput<'_>) -> Self {
        let user = format!("    token: {}\n", input.token);
        Self::by_file(input, Some(&user))
    }

    fn by_file_with_embedded_certificates(
        input: &DiscoveryInput<'_>,
    ) -> Result<Self, DiscoveryError> {
        let Credentials { cert, key } = Credentials::from_kubeconfig(input.admin_kubeconfig)?;
        let user = format!("    client-certificate-data: {cert}\n    client-key-data: {key}\n");
        Ok(Self::by_file(input, Some(&user)))
    }

    /// kubeadm's discovery by a kubeconfig that does not embed the administrator's certificate and key, but refers to two files. These are
    /// written into the joining node too.
    fn by_file_with_external_certificates(
        input: &DiscoveryInput<'_>,
    ) -> Result<Self, DiscoveryError> {
        let embedded = Credentials::from_kubeconfig(input.admin_kubeconfig)?;
        let cert_path = path::DISCOVERY_CLIENT_CERT;
        let key_path = path::DISCOVERY_CLIENT_KEY;
        let cert_file = NodeFile::new(cert_path, FILE_MODE, BASE64.decode(embedded.cert)?);
        let key_file = NodeFile::new(key_path, FILE_MODE, BASE64.decode(embedded.key)?);

        // indented for their place below `user:` in the kubeconfig
        let user_lines =
            format!("    client-certificate: {cert_path}\n    client-key: {key_path}\n");
        let mut discovery = Self::by_file(input, Some(&user_lines));
        discovery.files.extend([cert_file, key_file]);
        Ok(discovery)
    }

    /// Lets a joining node find the cluster and trust it (kubeadm's "discovery") through a kubeconfig that is written
    /// into the node.
    fn by_file(input: &DiscoveryInput<'_>, credentials_yaml: Option<&str>) -> Self {
        let kubeconfig = render_kubeconfig(input, credentials_yaml);
        Self {
            document: json!({"file": {"kubeConfigPath": path::DISCOVERY_KUBECONFIG}}),
            files: vec![NodeFile::new(
                path::DISCOVERY_KUBECONFIG,
                FILE_MODE,
                kubeconfig,
            )],
        }
    }
}

/// A CA's entry in `caCertHashes`: SHA-256 of its public key in DER.
fn ca_hash(pem: &[u8]) -> Result<String, DiscoveryError> {
    let der = CertificateDer::from_pem_slice(pem)?;
    let (_trailing_bytes, certificate) = x509_parser::parse_x509_certificate(&der)?;

    let digest = Sha256::digest(certificate.public_key().raw);
    Ok(format!("sha256:{digest:x}"))
}

/// Writes a kubeconfig with the cluster's CA and endpoint. `user` holds the indented YAML lines of a user's credentials; without it, the
/// kubeconfig has neither a user nor a context.
fn render_kubeconfig(input: &DiscoveryInput<'_>, user: Option<&str>) -> String {
    let ca = BASE64.encode(input.ca);
    let endpoint = input.endpoint;

    match user {
        None => format!(
            r#"apiVersion: v1
kind: Config
clusters:
- name: ""
  cluster:
    certificate-authority-data: {ca}
    server: https://{endpoint}
"#
        ),
        // the name `x` only links the cluster, the context and the user
        Some(user) => format!(
            "apiVersion: v1
kind: Config
clusters:
- name: x
  cluster:
    certificate-authority-data: {ca}
    server: https://{endpoint}
contexts:
- name: x
  context:
    cluster: x
    user: x
current-context: x
users:
- name: x
  user:
{user}"
        ),
    }
}

/// A client's certificate and key, in base64.
#[derive(Default)]
struct Credentials {
    cert: String,
    key: String,
}

impl Credentials {
    /// Reads the embedded certificate and key of a kubeconfig's first user. Before `kubeadm init` the
    /// kubeconfig is empty, which gives empty credentials.
    fn from_kubeconfig(kubeconfig: &str) -> Result<Self, DiscoveryError> {
        if kubeconfig.is_empty() {
            return Ok(Self::default());
        }

        let parsed: Value = serde_saphyr::from_str(kubeconfig)
            .map_err(|error| DiscoveryError::KubeconfigNotYaml(Box::new(error)))?;
        let first_user = &parsed["users"][0]["user"];
        let cert = first_user["client-certificate-data"]
            .as_str()
            .ok_or(DiscoveryError::NoCredentials)?;
        let key = first_user["client-key-data"]
            .as_str()
            .ok_or(DiscoveryError::NoCredentials)?;

        Ok(Self {
            cert: cert.to_owned(),
            key: key.to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ADMIN: &str = "users:\n- name: a\n  user:\n    client-certificate-data: Q0VSVA==\n    client-key-data: S0VZ\n";
    const INPUT: DiscoveryInput<'static> = DiscoveryInput {
        endpoint: "10.0.0.2:6443",
        token: "abcdef.0123",
        ca: b"CA",
        admin_kubeconfig: ADMIN,
    };

    #[test]
    fn each_mode_has_the_credentials_in_its_name() {
        for (mode, in_document, file_count, in_kubeconfig) in [
            (
                DiscoveryMode::File,
                "tlsBootstrapToken",
                1,
                "server: https://10.0.0.2:6443",
            ),
            (
                DiscoveryMode::FileWithToken,
                "kubeConfigPath",
                1,
                "token: abcdef.0123",
            ),
            (
                DiscoveryMode::FileWithEmbeddedCertificates,
                "kubeConfigPath",
                1,
                "client-key-data: S0VZ",
            ),
            (
                DiscoveryMode::FileWithExternalCertificates,
                "kubeConfigPath",
                3,
                "client-key: /kinder/discovery-client-key.pem",
            ),
        ] {
            let Discovery { document, files } = Discovery::new(mode, &INPUT).expect("made");

            assert!(
                document.to_string().contains(in_document),
                "{mode:?}: {document}"
            );
            assert_eq!(files.len(), file_count, "{mode:?}");

            let kubeconfig = String::from_utf8_lossy(&files[0].contents);
            assert!(kubeconfig.contains(in_kubeconfig), "{mode:?}: {kubeconfig}");
            assert_eq!(
                kubeconfig.contains("abcdef"),
                mode == DiscoveryMode::FileWithToken,
                "{mode:?}"
            );
            serde_saphyr::from_str::<Value>(&kubeconfig).expect("YAML");
        }

        let external =
            Discovery::new(DiscoveryMode::FileWithExternalCertificates, &INPUT).expect("made");
        assert_eq!(external.files[1].path, "/kinder/discovery-client-cert.pem");
        assert_eq!(external.files[1].contents, b"CERT");
    }

    #[test]
    fn before_there_is_a_ca_it_is_not_verified() {
        let input = DiscoveryInput { ca: b"", ..INPUT };

        let discovery = Discovery::new(DiscoveryMode::Token, &input).expect("made");

        assert_eq!(
            discovery.document["bootstrapToken"]["unsafeSkipCAVerification"],
            true
        );
    }

    #[test]
    fn a_ca_or_kubeconfig_without_a_certificate_is_refused() {
        let error = Discovery::new(DiscoveryMode::Token, &INPUT).expect_err("no certificate");
        assert!(error.to_string().starts_with("/etc/kubernetes/pki/ca.crt"));

        let input = DiscoveryInput {
            admin_kubeconfig: "users: []",
            ..INPUT
        };
        assert!(Discovery::new(DiscoveryMode::FileWithEmbeddedCertificates, &input).is_err());
    }
}
