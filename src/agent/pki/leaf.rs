//! The contents of a certificate that is not a CA.

use std::net::IpAddr;
use std::time::Duration;

use jiff::Timestamp;
use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rcgen::{CertificateParams, DnType, KeyUsagePurpose};

/// Certificates are valid from before now, since clocks differ; kubeadm does the same (kubernetes/kubernetes#118922).
pub(super) const BACKDATING: Duration = Duration::from_mins(5);
const DEFAULT_LIFETIME: Duration = Duration::from_hours(24);

/// What a certificate may authenticate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
// RENAME: KeyUsage
pub enum Usage {
    Client,
    /// As etcd's members need between each other.
    // RENAME: ServerAndClient
    Both,
}

/// A certificate to be signed.
#[derive(Clone, Debug)]
// RENAME: CertificateSpec
pub struct Leaf {
    // RENAME: common_name
    pub name: String,
    // RENAME: dns_names
    pub dns: Vec<String>,
    pub addresses: Vec<IpAddr>,
    pub usage: Usage,
    // RENAME: not_before
    pub from: Timestamp,
    // RENAME: not_after
    pub until: Timestamp,
}

impl Leaf {
    /// Valid for a day, from five minutes ago, without DNS names and addresses.
    pub fn new(common_name: &str, usage: Usage) -> Self {
        let now = Timestamp::now();
        Self {
            name: common_name.to_owned(),
            dns: Vec::new(),
            addresses: Vec::new(),
            usage,
            from: now - BACKDATING,
            until: now + DEFAULT_LIFETIME,
        }
    }

    pub(super) fn params(&self) -> Result<CertificateParams, rcgen::Error> {
        let mut alternative_names = self.dns.clone();
        alternative_names.extend(self.addresses.iter().map(ToString::to_string));
        let mut params = CertificateParams::new(alternative_names)?;
        params
            .distinguished_name
            .push(DnType::CommonName, self.name.as_str());

        params.key_usages = vec![
            KeyUsagePurpose::DigitalSignature,
            KeyUsagePurpose::KeyEncipherment,
        ];
        params.extended_key_usages = match self.usage {
            Usage::Client => vec![ClientAuth],
            Usage::Both => vec![ServerAuth, ClientAuth],
        };
        params.use_authority_key_identifier_extension = true;

        params.not_before = to_date_time(self.from);
        params.not_after = to_date_time(self.until);
        Ok(params)
    }
}

/// Converts a time for the certificate library.
pub(super) fn to_date_time(timestamp: Timestamp) -> time::OffsetDateTime {
    time::OffsetDateTime::UNIX_EPOCH + time::Duration::seconds(timestamp.as_second())
}
