//! The etcd of a control plane that has joined refuses clients and peers without a certificate.
//!
//! Reason: whoever can use etcd can read every Secret.

use super::{AfterJoin, InspectedJoin, InvariantInfo, JoinCheck, NoVerdict, Policy};
use joinder_model::event::FindingKind;

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "a joined control-plane node's etcd refuses a client and a peer without a certificate",
    evidence: "a request for `/version` without a certificate, with and without TLS, on each socket on which the process listens",
    inconclusive_if: "etcd's sockets could not be found, or did not respond",
    etcd_flags: &["client-cert-auth", "trusted-ca-file", "listen-client-urls"],
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy::of_inspection(FindingKind::Flaw);

pub(super) type EtcdAuth = AfterJoin<NeedsCertificate>;

pub(super) struct NeedsCertificate;

impl JoinCheck for NeedsCertificate {
    /// Reports each address at which the joined node's etcd answered a test request that had no
    /// client certificate.
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, NoVerdict> {
        join.require_stacked_etcd()?;

        let mut flaws = Vec::new();
        for listener in join.probes()?.listeners.as_ref()? {
            for scheme in &listener.served_anonymously {
                flaws.push(format!(
                    "etcd serves a request without a certificate at {scheme}://{}",
                    listener.address
                ));
            }
        }
        Ok(flaws)
    }
}
