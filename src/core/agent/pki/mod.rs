//! Certificate authorities and the certificates that they sign: for etcd clients, for the fault proxy, and for members of etcd alone.
//! Does not know where files are stored.

mod authority;
mod certificate_spec;
mod private_key;
mod trust;

pub use authority::{Authority, IssuedCertificate, PkiError};
pub use certificate_spec::{CertificateSpec, KeyUsage};
pub(super) use private_key::parse_key;
pub use trust::{Distrust, check_trust};
