//! Damage to etcd that the state of a cluster proves.

use super::{Finding, FindingKind, Incident, Judgement, Verdict};

/// Damage for which there is positive evidence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    pub incident: Incident,
    /// A sentence for the user.
    pub description: String,
    /// Whether it has left etcd without a quorum for good.
    pub ends_quorum: bool,
    /// The numbers of the events that show it.
    pub evidence: Vec<u64>,
}

impl Damage {
    pub fn to_judgement(&self) -> Judgement {
        let expected = "no lasting damage to etcd";
        let name = self.incident.harm.check_id();
        let kind = if self.ends_quorum {
            FindingKind::LostQuorum
        } else {
            FindingKind::Damage
        };
        let finding = Finding {
            harm: Some(self.incident.harm),
            harmed_nodes: self.incident.nodes.clone(),
            ..Finding::new(kind, self.incident.time)
        };
        let sentence = format!("etcd has lost its quorum for good\n{}", self.description);
        Judgement {
            evidence: self.evidence.clone(),
            nodes: self.incident.nodes.clone(),
            sentence: self.ends_quorum.then_some(sentence),
            finding: Some(Box::new(finding)),
            ..Judgement::new(name, Verdict::Fail, expected, &self.description)
        }
    }
}
