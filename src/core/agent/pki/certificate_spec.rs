//! The contents of a certificate that is not a CA.

use std::net::IpAddr;
use std::time::Duration;

use jiff::Timestamp;
use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rcgen::{CertificateParams, DnType, KeyPair, KeyUsagePurpose};

/// Certificates are valid from before now, since clocks differ; kubeadm does the same (kubernetes/kubernetes#118922).
pub(super) const BACKDATING: Duration = Duration::from_mins(5);
const DEFAULT_LIFETIME: Duration = Duration::from_hours(24);

/// What a certificate may authenticate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyUsage {
    Client,
    /// As etcd's members need between each other.
    ServerAndClient,
}

/// A certificate to be signed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateSpec {
    pub common_name: String,
    pub organization: Option<String>,
    pub dns_names: Vec<String>,
    pub addresses: Vec<IpAddr>,
    pub usage: KeyUsage,
    pub not_before: Timestamp,
    pub not_after: Timestamp,
}

impl CertificateSpec {
    /// Valid for a day, from five minutes ago, without DNS names and addresses.
    pub fn new(common_name: &str, usage: KeyUsage) -> Self {
        let now = Timestamp::now();
        Self {
            common_name: common_name.to_owned(),
            organization: None,
            dns_names: Vec::new(),
            addresses: Vec::new(),
            usage,
            not_before: now - BACKDATING,
            not_after: now + DEFAULT_LIFETIME,
        }
    }

    /// A request for this certificate, in PEM. Its new key is discarded, so nobody can use the result.
    pub fn to_signing_request(&self) -> Result<String, rcgen::Error> {
        let mut params = CertificateParams::default();
        params.distinguished_name = self.params()?.distinguished_name;
        params.serialize_request(&KeyPair::generate()?)?.pem()
    }

    /// Converts this description for the certificate library. Fails if a certificate cannot contain one of the names.
    pub(super) fn params(&self) -> Result<CertificateParams, rcgen::Error> {
        let mut alternative_names = self.dns_names.clone();
        alternative_names.extend(self.addresses.iter().map(ToString::to_string));
        let mut params = CertificateParams::new(alternative_names)?;
        params
            .distinguished_name
            .push(DnType::CommonName, self.common_name.as_str());

        if let Some(organization) = &self.organization {
            params
                .distinguished_name
                .push(DnType::OrganizationName, organization.as_str());
        }
        params.key_usages = vec![
            KeyUsagePurpose::DigitalSignature,
            KeyUsagePurpose::KeyEncipherment,
        ];
        params.extended_key_usages = match self.usage {
            KeyUsage::Client => vec![ClientAuth],
            KeyUsage::ServerAndClient => vec![ServerAuth, ClientAuth],
        };
        params.use_authority_key_identifier_extension = true;

        params.not_before = to_date_time(self.not_before);
        params.not_after = to_date_time(self.not_after);
        Ok(params)
    }
}

/// Converts a time for the certificate library.
pub(super) fn to_date_time(timestamp: Timestamp) -> time::OffsetDateTime {
    time::OffsetDateTime::UNIX_EPOCH + time::Duration::seconds(timestamp.as_second())
}
