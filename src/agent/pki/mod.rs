//! Certificate authorities and the certificates that they sign: for etcd clients, for the fault proxy, and for members of etcd alone.
//! Does not know where files are stored.

mod authority;
mod key;
mod leaf;

pub use authority::{Authority, IssuedCertificate, PkiError};
pub use key::KeyError;
pub(super) use key::parse_key;
pub use leaf::{CertificateSpec, KeyUsage};
