//! Fixed secrets for clusters whose nodes join in separate runs of joinder. They are kinder's, so nothing has to be stored, and
//! scripts for kinder work. Such a cluster is only for tests.

use joinder_cluster::Secrets;

/// The bootstrap token.
pub(super) const TOKEN: &str = "abcdef.0123456789abcdef";

/// The key that uploaded certificates are encrypted with.
pub(super) fn certificate_key() -> String {
    "0123456789".repeat(6) + "0123"
}

pub(super) fn kinder_secrets() -> Secrets {
    Secrets {
        token: TOKEN.to_owned(),
        certificate_key: certificate_key(),
    }
}
