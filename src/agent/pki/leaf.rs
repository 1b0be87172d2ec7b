//! The contents of a certificate that is not a CA.

use std::net::IpAddr;
use std::time::Duration;

use jiff::Timestamp;
use rcgen::{CertificateParams, DnType, ExtendedKeyUsagePurpose, KeyUsagePurpose};

/// Certificates are valid from before now, since clocks differ; kubeadm does the same (kubernetes/kubernetes#118922).
const BACKDATED: Duration = Duration::from_mins(5);

/// What a certificate may be used for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Usage {
    /// Authentication of a client.
    Client,
    /// Authentication of a server and of a client, as etcd's members need between each other.
    Both,
}

/// A certificate to be signed.
#[derive(Clone, Debug)]
pub struct Leaf {
    /// Common name.
    pub name: String,
    /// DNS names that it is valid for.
    pub dns: Vec<String>,
    /// Addresses that it is valid for.
    pub addresses: Vec<IpAddr>,
    /// What it may be used for.
    pub usage: Usage,
    /// Valid from.
    pub from: Timestamp,
    /// Valid until.
    pub until: Timestamp,
}

impl Leaf {
    /// Valid for a day, from five minutes ago, without names and addresses.
    pub fn new(name: &str, usage: Usage) -> Self {
        let now = Timestamp::now();
        let (from, until) = (now - BACKDATED, now + Duration::from_hours(24));
        Self {
            name: name.to_owned(),
            dns: Vec::new(),
            addresses: Vec::new(),
            usage,
            from,
            until,
        }
    }

    pub(super) fn params(&self) -> Result<CertificateParams, rcgen::Error> {
        let names = self
            .dns
            .iter()
            .cloned()
            .chain(self.addresses.iter().map(ToString::to_string));
        let mut params = CertificateParams::new(names.collect::<Vec<_>>())?;
        params
            .distinguished_name
            .push(DnType::CommonName, self.name.as_str());
        params.key_usages = vec![
            KeyUsagePurpose::DigitalSignature,
            KeyUsagePurpose::KeyEncipherment,
        ];
        params.extended_key_usages = match self.usage {
            Usage::Client => vec![ExtendedKeyUsagePurpose::ClientAuth],
            Usage::Both => vec![
                ExtendedKeyUsagePurpose::ServerAuth,
                ExtendedKeyUsagePurpose::ClientAuth,
            ],
        };
        params.use_authority_key_identifier_extension = true;
        params.not_before = moment(self.from);
        params.not_after = moment(self.until);
        Ok(params)
    }
}

/// Converts a time for the certificate library.
pub(super) fn moment(at: Timestamp) -> time::OffsetDateTime {
    time::OffsetDateTime::UNIX_EPOCH + time::Duration::seconds(at.as_second())
}
