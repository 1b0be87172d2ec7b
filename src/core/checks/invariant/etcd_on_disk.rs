//! The etcd of a control plane that has joined keeps its data on the node's disk.
//!
//! Reason: a member that loses its data with its container cannot start again.

use super::{
    AfterJoin, InspectedJoin, InvariantInfo, JoinCheck, NoVerdict, Policy, Rule, RuleContext,
    RuleResult, Symptom, Violation,
};
use joinder_model::event::inspection::StoredFile;
use joinder_model::event::{EventRecord, FindingKind};

pub(super) const INFO: InvariantInfo = InvariantInfo {
    requirement: "a joined control-plane node's etcd keeps its data on the node's disk",
    evidence: "the database and the log that the process has open, followed through the mounts of its container to the node; before the cluster ends, whether those of any control-plane node's voter are deleted",
    tolerance: "memory, if the first control-plane node uses that too",
    inconclusive_if: "etcd's files could not be found",
    etcd_flags: &["data-dir"],
    ..InvariantInfo::DEFAULTS
};

pub(super) const POLICY: Policy = Policy::of_inspection(FindingKind::Flaw);

/// What is below these folders is removed with its pod or container.
const REMOVED_WITH_POD: [&str; 3] = [
    "/var/lib/kubelet/pods/",
    "/var/lib/containerd/",
    "/run/containerd/",
];
const IN_MEMORY: [&str; 2] = ["tmpfs", "ramfs"];

#[derive(Default)]
pub(super) struct EtcdOnDisk(AfterJoin<DataOnDisk>);

impl Rule for EtcdOnDisk {
    fn check_event(
        &mut self,
        record: &EventRecord,
        context: &RuleContext,
    ) -> Result<(), Violation> {
        // No busy machine deletes a file.
        let result = self.0.check_event(record, context);
        result.map_err(|violation| violation.with_symptom(Symptom::WrongAnswer))
    }

    fn final_result(&self, context: &RuleContext) -> RuleResult {
        self.0.final_result(context)
    }
}

struct DataOnDisk;

impl JoinCheck for DataOnDisk {
    /// Reports each data file of the joined node's etcd that would be lost with its container or in
    /// a reboot.
    fn find_flaws(join: &InspectedJoin<'_>) -> Result<Vec<String>, NoVerdict> {
        join.require_stacked_etcd()?;

        let mut flaws = Vec::new();
        for file in join.inspection.etcd_storage.as_ref()? {
            let unsafe_place = match &file.node_path {
                // `file.path` is the path in the container. There is only one on the node if the file is in a mounted
                // volume.
                None => "inside its container".to_owned(),
                Some(path) if is_removed_with_pod(path) => {
                    format!("in {path}, which is removed with its pod")
                }
                // Memory is accepted if the first control plane uses it too, because then it is intended.
                Some(path) if is_in_memory(file) && !is_configured_for_memory(join)? => {
                    format!("in {path}, which is in memory")
                }
                Some(_) => continue,
            };
            flaws.push(format!("etcd keeps {} {unsafe_place}", file.path));
        }
        Ok(flaws)
    }

    fn is_first_node_flawed(join: &InspectedJoin<'_>) -> bool {
        let Ok(pair) = join.pair_with_first_control_plane() else {
            return false;
        };
        let inspection = pair.first;
        Self::find_flaws(&InspectedJoin {
            inspection,
            ..*join
        })
        .is_ok_and(|it| !it.is_empty())
    }
}

fn is_removed_with_pod(path: &str) -> bool {
    REMOVED_WITH_POD
        .iter()
        .any(|folder| path.starts_with(folder))
}

fn is_in_memory(file: &StoredFile) -> bool {
    IN_MEMORY.contains(&file.file_system.as_str())
}

/// Whether the first control plane keeps all of etcd's files in memory too. Then that is intended:
/// test clusters often put `dataDir` on a tmpfs, to be faster.
fn is_configured_for_memory(join: &InspectedJoin<'_>) -> Result<bool, NoVerdict> {
    let first = join.pair_with_first_control_plane()?.first;
    let files = first.etcd_storage.as_ref()?;
    Ok(files.iter().all(is_in_memory))
}

#[cfg(test)]
mod tests {
    use crate::invariant::Invariant;
    use crate::invariant::event_fixture::EventFixture;
    use joinder_model::event::{Event, ProbeFailure, Verdict};

    #[test]
    fn an_overload_explains_an_unreachable_peer_but_no_deleted_database() {
        for (invariant, expected) in [
            (Invariant::Reachable, Verdict::Inconclusive),
            (Invariant::EtcdOnDisk, Verdict::Fail),
        ] {
            let events = EventFixture::three_voters();
            let began = events.now();
            let starved = Event::MachineStarved {
                began,
                runnable: 48,
                cpus: 2,
                quota: None,
            };
            let probed = Event::Probed {
                invariant: invariant.check_id(),
                began,
                result: Err(ProbeFailure::broken_on("cp-1", "it fails")),
                nodes: vec!["cp-1".into()],
            };

            let events = events.repeat_samples(10).publish(starved).publish(probed);

            assert_eq!(events.verdict(invariant), expected);
        }
    }
}
