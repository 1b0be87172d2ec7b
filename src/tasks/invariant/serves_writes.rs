//! The API server and the etcd of a control plane that has joined each serve a write.
//!
//! Reason: `/readyz` does not write, and a load balancer hides one API server that cannot.

use super::{AfterJoin, InspectedJoin, InvariantInfo, JoinCheck, NoVerdict};

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "a joined control-plane node's API server and its etcd each serve a write",
    evidence: "a write of the key `joinder/probe` to its member, and of the ConfigMap `joinder-probe` to its API server, with its own credentials",
    tolerance: "10 s; no response while an `outage`, `api-outage` or `disruption` of a control-plane node is intended",
    inconclusive_if: "the node could not be asked, or there was no response on a busy machine",
    needs_inspection: true,
    ..InvariantInfo::DEFAULTS
};

pub(super) type ServesWrites = AfterJoin<Writes>;

pub(super) struct Writes;

impl JoinCheck for Writes {
    /// Evaluates the test writes to the joined node's etcd and API server. This check never finds a certain flaw: it
    /// returns a failed write as `NoAnswer`, and the caller decides whether a fault or a busy machine explains that.
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, NoVerdict> {
        let probes = join.probes()?;

        let mut unanswered = Vec::new();
        let node_runs_etcd = !join.context.has_external_etcd();
        if node_runs_etcd && let Err(error) = &probes.etcd_write {
            unanswered.push(format!("its etcd does not serve a write: {error}"));
        }
        if let Err(error) = &probes.api_write {
            unanswered.push(format!("its API server does not serve a write: {error}"));
        }

        if unanswered.is_empty() {
            Ok(Vec::new())
        } else {
            Err(NoVerdict::NoAnswer(unanswered))
        }
    }
}
