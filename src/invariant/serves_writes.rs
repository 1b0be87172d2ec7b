//! The API server and the etcd of a control plane that has joined each serve a write.

use super::{AfterJoin, InspectedJoin, InvariantInfo, JoinCheck, Unjudged};

pub(super) const INFO: InvariantInfo = InvariantInfo {
    title: "serves-writes",
    requirement: "a joined control plane's API server and its etcd each serve a write",
    evidence: "a write of the key `joinder/probe` to its member, and of the ConfigMap `joinder-probe` to its API server, with its own credentials",
    tolerance: "10 s; no answer while a fault stops processes or disturbs the network",
    inconclusive_if: "the node could not be asked, or there was no answer on a busy machine",
    origin: "`/readyz` does not write, and a load balancer hides one API server that cannot",
    needs_inspection: true,
    ..InvariantInfo::DEFAULTS
};

pub(super) type ServesWrites = AfterJoin<Writes>;

pub(super) struct Writes;

impl JoinCheck for Writes {
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, Unjudged> {
        let probes = join.probes()?;

        let mut unanswered = Vec::new();
        if !join.context.setup.has_external_etcd
            && let Err(error) = &probes.etcd_write
        {
            unanswered.push(format!("its etcd does not serve a write: {error}"));
        }
        if let Err(error) = &probes.api_write {
            unanswered.push(format!("its API server does not serve a write: {error}"));
        }

        if unanswered.is_empty() {
            Ok(Vec::new())
        } else {
            Err(Unjudged::NoAnswer(unanswered))
        }
    }
}
